//! A host with its engine service, and the values of requests.

use std::fs::{self, DirBuilder, Permissions};
use std::os::fd::AsFd;
use std::os::unix::fs::{DirBuilderExt, PermissionsExt};
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};
use std::sync::atomic::{AtomicU32, Ordering};
use std::time::{Duration, Instant};

use engine_protocol::{
    Contents, EngineRequest, EngineResponse, EpochToken, GuestSetup, NicConfig, Password,
    RunConfig, Running, Usage,
};
use engines::Client;
use log_format::event::{EngineKind, Mac, PoolSite, Problem, ProblemCode, Stop, StoreKind};
use log_format::ids::{Epoch, RecoveryPointId, ServerId};
use rustix::fs::Uid;
use rustix::process::{Pid, Signal, kill_process};

use crate::init::init_below;
use crate::layout::Layout;

pub(crate) const PROGRAM: &str = env!("CARGO_BIN_EXE_engines-under-test");
pub(crate) const WORKSPACE: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/../..");
/// The id of the unprivileged user that the host process runs as.
pub(crate) const USER: u32 = 65_534;
pub(crate) const POOL: &str = "main";
/// Longest wait for a condition that must be reached: far more than a loaded machine needs.
const DEADLINE: Duration = Duration::from_secs(180);
/// The shortest and longest pause between two polls. Pauses grow, because many polls start
/// programs.
const POLL_PAUSES: (Duration, Duration) = (Duration::from_millis(20), Duration::from_millis(250));
/// What `ip netns exec` does to /sys: the cgroups are gone afterwards.
const REMOUNT_SYS_SCRIPT: &str =
    r#"umount --no-mtab --lazy /sys && mount --no-mtab -t sysfs sysfs /sys && exec "$@""#;

/// A folder that is removed when its test ends.
pub(crate) struct Scratch(pub(crate) PathBuf);

pub(crate) struct Host {
    pub(crate) client: Client,
    kind: StoreKind,
    service: Option<Child>,
    /// The process that keeps the namespaces and the ZFS daemon alive.
    namespace_holder: Child,
    pub(crate) scratch: Scratch,
}

/// Ends a test that needs root, and says so even if the harness captures output.
macro_rules! require_root {
    () => {
        if !rustix::process::geteuid().is_root() {
            return crate::host::not_run("virtual servers need root");
        }
    };
}
pub(crate) use require_root;

pub(crate) fn not_run(reason: &str) {
    crate::not_run::report("conformance", reason);
}

impl Scratch {
    pub(crate) fn new() -> Self {
        static COUNT: AtomicU32 = AtomicU32::new(0);
        let name = format!(
            "engines-{}-{}",
            std::process::id(),
            COUNT.fetch_add(1, Ordering::Relaxed)
        );
        let path = std::env::temp_dir().join(name);
        fs::create_dir(&path).unwrap();
        fs::set_permissions(&path, Permissions::from_mode(0o755)).unwrap();
        Self(path)
    }
}

impl Drop for Scratch {
    fn drop(&mut self) {
        let _ = fs::remove_dir_all(&self.0);
    }
}

impl Host {
    /// A host with one pool. Its service's folder is below one that only root may enter, and its
    /// path is too long for a socket's address.
    pub(crate) fn new(kind: StoreKind) -> Self {
        let scratch = Scratch::new();
        let root_only_folder = scratch.0.join("closed-and-long-".repeat(7));
        DirBuilder::new()
            .mode(0o700)
            .create(&root_only_folder)
            .unwrap();
        fs::create_dir(scratch.0.join("bin")).unwrap();
        let mut namespace_holder = Command::new("setpriv");
        namespace_holder.args(["--pdeathsig", "KILL"]);
        if kind == StoreKind::Zfs {
            namespace_holder
                .arg(format!("{WORKSPACE}/scripts/with-zfs.sh"))
                .args(["unshare", "--net"]);
        } else {
            namespace_holder.args(["unshare", "--net", "--mount"]);
        }
        let namespace_holder = namespace_holder
            .arg("cat")
            .stdin(Stdio::piped())
            .spawn()
            .unwrap();
        let name = format!("/proc/{}/comm", namespace_holder.id());
        let mut host = Self {
            client: Client::for_data_folder(&root_only_folder.join("data")),
            kind,
            service: None,
            namespace_holder,
            scratch,
        };
        wait_until("the namespaces exist", || {
            fs::read_to_string(&name).unwrap() == "cat\n"
        });
        host.start_engine_service(&[]);
        let site = if kind == StoreKind::Qcow2 {
            PoolSite::Default
        } else {
            PoolSite::Loop(1 << 30)
        };
        host.ok(EngineRequest::MakePool {
            name: POOL.to_owned(),
            kind,
            site,
        });
        host
    }

    /// Starts a service in a new mount namespace, and waits until the earlier one has ended.
    pub(crate) fn start_engine_service(&mut self, flags: &[&str]) {
        let mut command = self.command("unshare");
        command.args([
            "--mount",
            "--propagation",
            "slave",
            "setpriv",
            "--pdeathsig",
            "KILL",
        ]);
        // Start the service as `nohup … &` would. No guest may inherit the ignored signals.
        command.args(["env", "--ignore-signal=HUP,INT"]);
        if self.kind == StoreKind::Btrfs {
            command.args(["sh", "-c", REMOUNT_SYS_SCRIPT, "sh"]);
        }
        command
            .args([PROGRAM, "engines", "--user", &USER.to_string()])
            .args(flags);
        // `scripts/with-qemu-10.sh` chooses QEMU through the test's own PATH.
        let scratch = self.scratch.0.display();
        let inherited = std::env::var("PATH").unwrap();
        command.env("PATH", format!("{scratch}/bin:{inherited}:/usr/sbin:/sbin"));
        let service = command
            .arg("--directory")
            .arg(self.client.directory())
            .spawn()
            .unwrap();
        if let Some(mut earlier) = self.service.replace(service) {
            wait_until("the earlier service ends", || {
                earlier.try_wait().unwrap().is_some()
            });
        }
        wait_until("the service answers", || {
            self.execute(EngineRequest::Observe).is_ok()
        });
    }

    pub(crate) fn kill_service(&mut self) {
        if let Some(mut service) = self.service.take() {
            service.kill().unwrap();
            service.wait().unwrap();
        }
    }

    pub(crate) fn signal_service(&self, signal: Signal) {
        kill_process(Pid::from_child(self.service.as_ref().unwrap()), signal).unwrap();
    }

    pub(crate) fn has_service_ended(&mut self) -> bool {
        self.service
            .as_mut()
            .is_none_or(|service| service.try_wait().unwrap().is_some())
    }

    /// The PID of a process in this host's network.
    pub(crate) fn namespace_holder_id(&self) -> String {
        self.namespace_holder.id().to_string()
    }

    /// Builds a command that runs `program` on this host.
    pub(crate) fn command(&self, program: &str) -> Command {
        let mut command = Command::new("nsenter");
        command.args([
            "--net",
            "--mount",
            "--target",
            &self.namespace_holder.id().to_string(),
            program,
        ]);
        command
    }

    /// The output of a command line without quotes, which must succeed.
    pub(crate) fn run(&self, line: &str) -> String {
        output_of(self.command("env").args(line.split(' ')))
    }

    /// The output of a script that runs in the service's folder, among its mounts.
    pub(crate) fn beside_service(&self, script: &str) -> String {
        let mut command = Command::new("nsenter");
        command.args([
            "--mount",
            "--target",
            &self.service.as_ref().unwrap().id().to_string(),
        ]);
        output_of(
            command
                .args(["sh", "-c", &format!("cd \"$0\" && {script}")])
                .arg(self.client.directory()),
        )
    }

    /// Runs `work` in this host's network namespace, without root privileges.
    pub(crate) fn as_user<T: Send>(&self, work: impl FnOnce() -> T + Send) -> T {
        let network =
            fs::File::open(format!("/proc/{}/ns/net", self.namespace_holder.id())).unwrap();
        let inside = || {
            rustix::thread::move_into_link_name_space(network.as_fd(), None).unwrap();
            rustix::thread::set_thread_res_uid(Uid::ROOT, Uid::from_raw(USER), Uid::ROOT).unwrap();
            work()
        };
        std::thread::scope(|scope| scope.spawn(inside).join().unwrap())
    }

    pub(crate) fn reaches(&self, address: &str) -> bool {
        let mut ping = self.command("busybox");
        ping.args(["ping", "-c", "1", "-W", "1", address])
            .output()
            .unwrap()
            .status
            .success()
    }

    pub(crate) fn execute(&self, request: EngineRequest) -> Result<EngineResponse, Problem> {
        block_on(self.client.execute(request))
    }

    #[track_caller]
    pub(crate) fn ok(&self, request: EngineRequest) -> EngineResponse {
        self.execute(request).unwrap()
    }

    /// Asserts that the request fails with this code, and with a message that contains
    /// `expected_text`.
    #[track_caller]
    pub(crate) fn refuses(&self, request: EngineRequest, code: ProblemCode, expected_text: &str) {
        let problem = self.execute(request.clone()).unwrap_err();
        assert!(
            problem.code == code && problem.detail.contains(expected_text),
            "{request:?}: {problem:?}"
        );
    }

    /// Makes the volume of a container whose first process is this script.
    #[track_caller]
    pub(crate) fn make_script(&self, number: u8, script: &str, stop_signal: &str) {
        let config =
            serde_json::json!({"Cmd": ["/bin/sh", "-c", script], "StopSignal": stop_signal});
        self.ok(make_image(
            number,
            &Layout::of_busybox(config).write(&self.scratch.0),
        ));
    }

    #[track_caller]
    pub(crate) fn start(&self, number: u8) -> Running {
        let EngineResponse::Started(running) = self.ok(EngineRequest::Start(
            epoch_token(number),
            self.definition(number),
        )) else {
            panic!("another answer");
        };
        running
    }

    #[track_caller]
    pub(crate) fn stop(&self, number: u8, grace_seconds: u32) -> Option<Stop> {
        let EngineResponse::Stopped(stop) =
            self.ok(EngineRequest::Stop(epoch_token(number), grace_seconds))
        else {
            panic!("another answer");
        };
        stop
    }

    pub(crate) fn running(&self) -> Vec<Running> {
        let EngineResponse::Running(running) = self.ok(EngineRequest::Observe) else {
            panic!("another answer")
        };
        running
    }

    pub(crate) fn usage(&self, number: u8) -> Usage {
        let EngineResponse::Usage(usage) = self.ok(EngineRequest::Inspect(server(number))) else {
            panic!("another answer")
        };
        usage
    }

    /// The definition of a test server. For example, server 2 has the address 10.9.0.2.
    pub(crate) fn definition(&self, number: u8) -> RunConfig {
        let engine = self.kind.engine();
        RunConfig {
            name: format!("pbx{number}"),
            engine,
            pool: POOL.to_owned(),
            memory_bytes: if engine == EngineKind::Lxc {
                64 << 20
            } else {
                192 << 20
            },
            may_emulate: true,
            expects_sip: false,
            test_health_check: None,
            test_call: None,
            outside: None,
            more_addresses: Vec::new(),
            options: Vec::new(),
            name_servers: Vec::new(),
            nic: Some(NicConfig {
                has_nat: false,
                vlan: None,
                awaits_bridge: false,
                bridge: Some("br9".to_owned()),
                address: format!("10.9.0.{number}/24").parse().unwrap(),
                gateway: "10.9.0.254".parse().unwrap(),
                mac: mac(number),
                number: 0,
            }),
        }
    }

    /// The process in a PID file of a server.
    pub(crate) fn process(&self, number: u8, file: &str) -> String {
        fs::read_to_string(self.folder(number).join(file))
            .unwrap()
            .trim()
            .to_owned()
    }

    /// The PID of a container's first process. Waits for it while the container reboots.
    pub(crate) fn init(&self, number: u8) -> String {
        let mut init = None;
        wait_until("the container has its first process", || {
            init = init_below(&self.process(number, "pid"));
            init.is_some()
        });
        init.unwrap()
    }

    /// The folder in which a server is defined.
    pub(crate) fn folder(&self, number: u8) -> PathBuf {
        self.client
            .directory()
            .join("servers")
            .join(server(number).to_string())
    }

    pub(crate) fn service_id(&self) -> String {
        self.service.as_ref().unwrap().id().to_string()
    }

    /// The output of a script among the cgroups, in which `$0` is a running container's name.
    pub(crate) fn in_cgroups(&self, number: u8, script: &str) -> String {
        let monitor = self.process(number, "pid");
        let title = fs::read_to_string(format!("/proc/{monitor}/cmdline")).unwrap();
        let name = title
            .split([' ', '\0'])
            .find(|word| word.starts_with("palisade-"))
            .unwrap();
        let mut command = Command::new("sh");
        command
            .args(["-c", script, name])
            .current_dir(format!("/proc/{monitor}/root/sys/fs/cgroup"));
        String::from_utf8(command.output().unwrap().stdout).unwrap()
    }

    /// The folder of a volume, through the mounts of the service.
    pub(crate) fn volume(&self, number: u8) -> PathBuf {
        let service = self.service.as_ref().unwrap().id();
        let folder = self.client.directory().display();
        let mut find = Command::new("find");
        find.arg(format!("/proc/{service}/root{folder}/pools"))
            .args(["-maxdepth", "5", "-type", "d", "-path"]);
        output_of(find.arg(format!("*/volumes/{}", server(number))))
            .trim()
            .into()
    }

    /// A file of a running container.
    pub(crate) fn inside(&self, number: u8, path: &str) -> PathBuf {
        format!(
            "/proc/{}/root/run/rootfs/{path}",
            self.process(number, "pid")
        )
        .into()
    }

    /// Waits for a whole line in a file of a running container.
    pub(crate) fn read(&self, number: u8, path: &str) -> String {
        let text = || fs::read_to_string(self.inside(number, path)).unwrap_or_default();
        wait_until(path, || text().ends_with('\n'));
        text()
    }

    /// Runs a script as a running container's root.
    pub(crate) fn shell(&self, number: u8, script: &str) -> String {
        let init = self.init(number);
        let mut command = Command::new("nsenter");
        command.args([
            "--user", "--mount", "--net", "--uts", "--pid", "--root", "--wd", "--target", &init,
        ]);
        output_of(
            command
                .args(["/bin/sh", "-c", script])
                .env("PATH", "/usr/sbin:/usr/bin:/sbin:/bin"),
        )
    }
}

impl Drop for Host {
    fn drop(&mut self) {
        let _ = fs::remove_file(self.scratch.0.join("gate"));
        if self.has_service_ended() {
            self.start_engine_service(&[]);
        }
        self.signal_service(Signal::CONT);
        for entry in fs::read_dir(self.client.directory().join("servers"))
            .into_iter()
            .flatten()
            .flatten()
        {
            let server = ServerId::parse(&entry.file_name().to_string_lossy()).unwrap_or_default();
            let _ = self.execute(EngineRequest::Wipe(EpochToken {
                server,
                epoch: Epoch::new(u64::MAX),
            }));
        }
        self.kill_service();
        let _ = self.namespace_holder.kill();
        let _ = self.namespace_holder.wait();
    }
}

pub(crate) fn server(number: u8) -> ServerId {
    ServerId::new([number; 16])
}

pub(crate) fn point(number: u8) -> RecoveryPointId {
    RecoveryPointId::new([number; 16])
}

pub(crate) fn mac(number: u8) -> Mac {
    Mac([2, 0, 0, 0, 9, number])
}

pub(crate) fn epoch_token(number: u8) -> EpochToken {
    epoch_token_in(number, 1)
}

pub(crate) fn epoch_token_in(number: u8, epoch: u64) -> EpochToken {
    EpochToken {
        server: server(number),
        epoch: Epoch::new(epoch),
    }
}

pub(crate) fn running(number: u8) -> Running {
    Running {
        server: server(number),
        mac: Some(mac(number)),
        is_impaired: false,
    }
}

pub(crate) fn make(
    epoch_token: EpochToken,
    contents: Contents,
    password: Option<&str>,
) -> EngineRequest {
    let password = password.map(|text| Password(text.to_owned()));
    EngineRequest::MakeVolume {
        epoch_token,
        pool: POOL.to_owned(),
        contents,
        password,
        setup: GuestSetup::default(),
    }
}

pub(crate) fn make_template(epoch_token: EpochToken, name: &str) -> EngineRequest {
    make(epoch_token, Contents::Template(name.to_owned()), None)
}

pub(crate) fn make_image(number: u8, path: &Path) -> EngineRequest {
    make(epoch_token(number), image(path), Some("a new pass phrase"))
}

pub(crate) fn image(path: &Path) -> Contents {
    Contents::Image(path.to_str().unwrap().to_owned())
}

pub(crate) fn block_on<T>(work: impl Future<Output = T>) -> T {
    tokio::runtime::Builder::new_current_thread()
        .enable_all()
        .build()
        .unwrap()
        .block_on(work)
}

#[track_caller]
pub(crate) fn output_of(command: &mut Command) -> String {
    let output = command.output().unwrap();
    assert!(
        output.status.success(),
        "{command:?}: {}",
        String::from_utf8_lossy(&output.stderr)
    );
    String::from_utf8_lossy(&output.stdout).into_owned()
}

#[track_caller]
pub(crate) fn wait_until(what: &str, mut is_reached: impl FnMut() -> bool) {
    let start = Instant::now();
    while !is_reached() {
        assert!(
            start.elapsed() < DEADLINE,
            "not reached in {DEADLINE:?}: {what}"
        );
        std::thread::park_timeout((start.elapsed() / 10).clamp(POLL_PAUSES.0, POLL_PAUSES.1));
    }
}
