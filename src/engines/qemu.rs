//! The engine `qemu`: virtual machines, driven over QMP.
//!
//! ```text
//! volume/disk.qcow2           the disk
//! volume/identity.json        UUID, id for cloud-init, machine type and processor
//! volume/vmlinuz, initrd      optional: started directly, in place of the disk's boot loader
//! volume/cloud-init.json      optional: keys, password hash and user data for cloud-init
//! volume/uefi-variables       from the first start with UEFI
//! volume/installer.iso        optional: what is in the drive
//! ```

pub(crate) mod agent;
mod bitmaps;
mod boot;
mod cloud_init;
pub(crate) mod convert;
mod copy;
pub(crate) mod events;
pub(crate) mod hardware;
pub(crate) mod identity;
pub(crate) mod image;
pub(crate) mod iso;
mod jail;
mod jobs;
mod length;
pub(crate) mod migration;
pub(crate) mod ova;
mod processor;
mod qmp;
pub(crate) mod reader;
pub(crate) mod screen;
pub(crate) mod serial;
pub(crate) mod throttle;
mod uefi;
pub mod virtualization;

use std::ffi::OsString;
use std::os::fd::OwnedFd;
use std::path::Path;
use std::process::Command;
use std::time::{Duration, Instant};

use engine_protocol::audio::ResourcePressure;
use engine_protocol::{Hardware, NicConfig, RunConfig};
use ipnet::IpNet;
use log_format::event::{
    EngineKind, Mac, MissingPrerequisite, Nic, Problem, ServerOption, ServerSpec,
};
use log_format::ids::RecoveryPointId;
use rustix::process::Pid;
use serde_json::{Value, json};

use self::hardware::Build;
use self::identity::Identity;
use self::processor::Accelerator;
use self::qmp::Qmp;
use crate::context::CallContext;
use crate::engine::{
    Guest, KILL_TIMEOUT, Load, MainProcess, Pause, ServerDir, ServerEngine, State, VolumeSource,
};
use crate::network::filter::PortFiles;
use crate::network::netlink::{self, Link};
use crate::network::sip::private_link;
use crate::network::{self, dhcp, ports};
use crate::problem::{IoContext, failed, invalid, missing};
use crate::process::{Process, TICK_MILLIS, wait_for};
use crate::program::{self, first_missing_program};
use crate::stores::{CephDisk, DISK, DiskCopyRequest, VolumeStore};
use crate::volume::{INITRD, KERNEL};
use crate::{background, pressure};

pub(crate) const PROGRAM: &str = "qemu-system-x86_64";
const PID_FILE: &str = "qemu.pid";
/// The size of the ring buffer that holds what the guest writes to its console.
const CONSOLE_BYTES: usize = 65_536;
/// The time between presses of the power button. A guest that is still booting misses a press.
const POWER_BUTTON_INTERVAL: Duration = Duration::from_secs(3);
/// The timeout for QMP commands. It is short, so that a hung machine does not delay the others.
const SHORT_QMP_TIMEOUT: Duration = Duration::from_secs(2);
/// How long QEMU gets to store its dirty bitmaps before it is killed.
const QUIT_TIMEOUT: Duration = Duration::from_secs(3);

pub(crate) struct Qemu;

struct Machine {
    server_dir: ServerDir,
    process: Process,
}

impl ServerEngine for Qemu {
    fn missing_prerequisite(&self) -> Option<MissingPrerequisite> {
        first_missing_program(&[
            (PROGRAM, "qemu-system-x86"),
            ("qemu-img", "qemu-utils"),
            ("ip", "iproute2"),
        ])
    }

    fn admit(&self, definition: &RunConfig) -> Result<(), Problem> {
        let accelerator = Accelerator::of(definition)?;
        ServerOption::cpu_model(&definition.options).map_or(Ok(()), |model| {
            hardware::check_model_available(*model, accelerator)
        })?;
        uefi::check_installed(definition)?;
        // An installer has no other way to learn its address.
        if iso::is_inserted(definition) {
            dhcp::check(definition)
        } else {
            Ok(())
        }
    }

    fn fill(
        &self,
        draft: &Path,
        source: &VolumeSource<'_>,
        context: &CallContext,
    ) -> Result<(), Problem> {
        image::fill(draft, source, context)
    }

    fn check_snapshot(&self, folder: &Path) -> Result<(), Problem> {
        image::check_snapshot(folder)
    }

    fn start(
        &self,
        server_dir: &ServerDir,
        definition: &RunConfig,
        volume: &Path,
    ) -> Result<Box<dyn Guest>, Problem> {
        launch(server_dir, definition, volume, None)
    }

    fn find(&self, server_dir: &ServerDir) -> Option<Box<dyn Guest>> {
        Some(Box::new(Machine::find(server_dir)?))
    }

    fn snapshot(
        &self,
        server_dir: &ServerDir,
        store: &dyn VolumeStore,
        point: RecoveryPointId,
        context: &CallContext,
    ) -> Result<(), Problem> {
        let volume = store
            .volume(server_dir.server)?
            .ok_or_else(|| missing("the machine has no volume"))?;
        // Close leftover files first: they take up space, and the store checks its free space.
        Machine::find(server_dir).inspect(|machine| machine.recover());
        identity::record_missing_values(server_dir, &volume)?;
        let mut copy_disk = |request: &DiskCopyRequest<'_>| {
            copy::copy_disk(server_dir, &volume.join(DISK), request, context)
        };
        store.snapshot(server_dir.server, point, Some(&mut copy_disk), context)
    }

    fn clean_up(&self, server_dir: &ServerDir) {
        if std::fs::remove_file(server_dir.folder.join("tap")).is_ok() {
            let links = netlink::links().unwrap_or_default();
            for port in ports_among(server_dir, &links) {
                // Best effort: the rest of the clean-up goes on.
                let _ = ports::remove(port);
            }
        }
        jail::cgroup(server_dir).remove();
    }

    fn boot_limit(&self) -> Duration {
        Duration::from_secs(90)
    }
}

/// Starts QEMU. If given the hardware of a running machine, QEMU waits for its live migration.
pub(crate) fn launch(
    server_dir: &ServerDir,
    definition: &RunConfig,
    volume: &Path,
    arriving: Option<&Hardware>,
) -> Result<Box<dyn Guest>, Problem> {
    let _no_reader = reader::stop_and_lock(server_dir)?;
    let accelerator = Accelerator::of(definition)?;
    let (build, memory) = match arriving {
        Some(hardware) => (
            Build::for_arrival(hardware, accelerator)?,
            definition.memory_bytes,
        ),
        None => (
            Build::for_start(server_dir, definition, volume, accelerator)?,
            memory_bytes(definition, accelerator)?,
        ),
    };
    let has_kernel = image::validate_and_has_kernel(volume)?;
    // This also removes the cgroup, whose weights a restore test may have lowered.
    Qemu.clean_up(server_dir);
    let mut command = jailed_command(server_dir, definition)?;
    command.args([
        "-accel",
        accelerator.name(),
        "-cpu",
        &build.cpu_argument(accelerator),
    ]);
    add_devices(&mut command, server_dir, definition, volume, &build)?;
    if has_kernel {
        command
            .arg("-kernel")
            .arg(volume.join(KERNEL))
            .arg("-initrd")
            .arg(volume.join(INITRD));
        command.args(["-append", &kernel_command_line(definition)]);
    }
    let identity = Identity::of(server_dir, volume)?;
    command.args([
        "-m",
        &format!("{}k", memory >> 10),
        "-machine",
        &build.machine_type,
        "-uuid",
        &identity.uuid(),
    ]);
    match arriving {
        Some(_) => _ = command.args(["-incoming", "defer", "-S"]),
        None => image::grow(volume, &definition.options)?,
    }
    // A guest names its NICs by their PCI slots, so other devices come after the NICs or have fixed
    // slots.
    command
        .args(uefi::arguments(volume, definition)?)
        .args(cloud_init::arguments(
            server_dir, volume, definition, &identity,
        )?);
    command
        .args(iso::arguments(volume, definition)?)
        .args(screen::arguments())
        .args(agent::arguments());
    if build.devices.has_tablet {
        command.args(screen::TABLET);
    }
    agent::remove_freeze_markers(server_dir);
    hardware::save_start_settings(server_dir, definition, &build)?;
    crate::console::mark_start(&server_dir.folder);
    let bridges_and_taps = || {
        definition
            .nics()
            .filter_map(|nic| Some((nic.number, nic.bridge.as_deref()?)))
            .zip(tap_names(server_dir))
    };
    // Attach the taps before QEMU starts, so that a killed service leaves no machine
    // unattached.
    let ports_result = bridges_and_taps()
        .try_for_each(|((number, bridge), tap)| make_port(server_dir, number, &tap, bridge));
    ports_result
        .and_then(|()| start_qemu(&mut command, server_dir, volume, arriving.is_some()))
        .inspect_err(|_| Qemu.clean_up(server_dir))?;
    // Attach the taps again, since udev may have changed their MAC addresses meanwhile.
    // After a failure the server is shown as impaired.
    let _ = bridges_and_taps().try_for_each(|((_, bridge), tap)| {
        with_port(&tap, |links, port| {
            ports::join_bridge(links, port, bridge, "up")
        })
    });
    Qemu.find(server_dir)
        .ok_or_else(|| failed("QEMU ended at once"))
}

/// Runs QEMU. On Ceph the guest starts only once another host would be able to fence it.
fn start_qemu(
    command: &mut Command,
    server_dir: &ServerDir,
    volume: &Path,
    is_arriving: bool,
) -> Result<(), Problem> {
    let start = |command| program::run(command, &CallContext::default()).map(drop);
    let Some(disk) = CephDisk::of(volume)? else {
        return start(command);
    };
    let open_result = disk.start_fenced_qemu(image::disk_bytes(&volume.join(DISK))?, || {
        start(command.arg("-S"))
    });
    let Some(machine) = Machine::find(server_dir) else {
        return open_result;
    };
    let resume = || {
        Qmp::connect(&server_dir.folder, jobs::TIMEOUT)?
            .execute("cont", json!({}))
            .map(drop)
    };
    open_result
        .and_then(|()| if is_arriving { Ok(()) } else { resume() })
        .inspect_err(|_| drop(machine.kill()))
}

/// The names of the tap interfaces for all NICs that a machine can have.
fn tap_names(server_dir: &ServerDir) -> impl Iterator<Item = String> {
    (0..ServerSpec::MAX_NICS).map(|nic| ports::tap_name(&server_dir.name, nic))
}

fn ports_among<'a>(server_dir: &ServerDir, links: &'a [Link]) -> Vec<&'a Link> {
    tap_names(server_dir)
        .filter_map(|tap| ports::find_by_name(links, &tap))
        .collect()
}

fn make_port(server_dir: &ServerDir, number: u8, tap: &str, bridge: &str) -> Result<(), Problem> {
    std::fs::write(server_dir.folder.join("tap"), "").failed_to("note the machine's card")?;
    network::ip(&format!("tuntap add dev {tap} mode tap"))?;
    with_port(tap, |links, port| {
        PortFiles(&server_dir.folder).attach(number, links, port, bridge)
    })
}

fn with_port(
    tap: &str,
    work: impl FnOnce(&[Link], &Link) -> Result<(), Problem>,
) -> Result<(), Problem> {
    let links = netlink::links().failed_to("look for the machine's port")?;
    let port =
        ports::find_by_name(&links, tap).ok_or_else(|| failed("the machine's port has gone"))?;
    work(&links, port)
}

/// Builds the command that runs QEMU in the machine's cgroup. A machine that is on no bridge gets
/// its own network namespace.
fn jailed_command(server_dir: &ServerDir, definition: &RunConfig) -> Result<Command, Problem> {
    let [shell, join @ ..] = jail::create_cgroup(server_dir).prefix();
    let mut command = program::command(shell);
    command.args(join).current_dir(&server_dir.folder);
    if definition
        .nic
        .as_ref()
        .is_some_and(|nic| nic.bridge.is_none())
    {
        command.args(["unshare", "--net"]);
    }
    command
        .arg(PROGRAM)
        .args(basic_arguments(server_dir))
        .args(jail::arguments(server_dir, &help_text()?)?);
    Ok(command)
}

fn add_devices(
    command: &mut Command,
    server_dir: &ServerDir,
    definition: &RunConfig,
    volume: &Path,
    build: &Build,
) -> Result<(), Problem> {
    command.args(
        [events::SOCKET, migration::SOCKET]
            .map(qmp_arguments)
            .concat(),
    );
    // The console goes to a ring buffer, since a guest could fill the host's disk through a file.
    command.args([
        "-chardev",
        &format!("ringbuf,id=console,size={CONSOLE_BYTES}"),
        "-serial",
        "chardev:console",
    ]);
    let boot_order = if iso::is_inserted(definition) {
        ",bootindex=1"
    } else {
        ""
    };
    command.args(disk_arguments(&volume.join(DISK))?);
    command.args([
        "-device",
        &format!("virtio-blk-pci,drive={}{boot_order}", copy::DISK_NODE),
        "-device",
        "virtio-rng-pci",
    ]);
    if let Some(count) = ServerOption::cpus(&definition.options).and_then(|cpus| cpus.whole()) {
        command.args(["-smp", &count.to_string()]);
    }
    let vhost = if build.devices.has_vhost { "on" } else { "off" };
    for (NicConfig { number, mac, .. }, tap) in definition.nics().zip(tap_names(server_dir)) {
        command.args([
            "-netdev",
            &format!("tap,id=net{number},ifname={tap},script=no,downscript=no,vhost={vhost}"),
        ]);
        command.args([
            "-device",
            &format!("virtio-net-pci,id=card{number},netdev=net{number},romfile=,mac={mac}"),
        ]);
    }
    Ok(())
}

/// The arguments that every QEMU needs so that [`Machine::find`] can find it.
fn basic_arguments(server_dir: &ServerDir) -> Vec<OsString> {
    let plain = [
        "-name",
        &server_dir.name,
        "-nodefaults",
        "-no-user-config",
        "-display",
        "none",
        "-sandbox",
        "on",
    ];
    let mut arguments = Vec::from_iter(plain.map(OsString::from));
    arguments.extend([
        "-daemonize".into(),
        "-pidfile".into(),
        server_dir.folder.join(PID_FILE).into(),
    ]);
    arguments.extend(qmp_arguments(qmp::SOCKET).map(OsString::from));
    arguments
}

fn qmp_arguments(socket: &str) -> [String; 2] {
    [
        "-qmp".to_owned(),
        format!("unix:{socket},server=on,wait=off"),
    ]
}

fn disk_arguments(disk: &Path) -> Result<[String; 2], Problem> {
    if let Some(shared) = CephDisk::of(disk.parent().unwrap_or(disk))? {
        return Ok([
            "-blockdev".to_owned(),
            shared.block_options(copy::DISK_NODE).to_string(),
        ]);
    }
    let path = disk
        .to_str()
        .ok_or_else(|| invalid("the pool's path is not UTF-8"))?;
    let mut options = qcow2_options(copy::DISK_NODE, path);
    if let Some(members) = options.as_object_mut() {
        members.insert("discard".to_owned(), json!("unmap"));
    }
    Ok(["-blockdev".to_owned(), options.to_string()])
}

/// QEMU's options for a qcow2 disk. A backing file is never opened, whatever the header says.
fn qcow2_options(node: &str, path: &str) -> Value {
    json!({"driver": "qcow2", "node-name": node, "backing": null, "file": {"driver": "file", "filename": path}})
}

/// The arguments that attach a raw file as the block node `node`.
fn raw_file_arguments(node: &str, path: &Path, is_read_only: bool) -> Result<[String; 2], Problem> {
    let path = path
        .to_str()
        .ok_or_else(|| invalid("the pool's path is not UTF-8"))?;
    let options =
        json!({"driver": "file", "node-name": node, "filename": path, "read-only": is_read_only});
    Ok(["-blockdev".to_owned(), options.to_string()])
}

fn help_text() -> Result<String, Problem> {
    program::run(
        program::command(PROGRAM).arg("-help"),
        &CallContext::default(),
    )
}

/// The memory size of a new machine. Before version 9, QEMU loses writes of an emulated CPU during
/// a migration if the size is a multiple of 256 KiB.
fn memory_bytes(definition: &RunConfig, accelerator: Accelerator) -> Result<u64, Problem> {
    let major_version = |help: String| {
        help.split_once("version ")?
            .1
            .split('.')
            .next()?
            .parse::<u32>()
            .ok()
    };
    let loses_writes = accelerator.is_emulated() && major_version(help_text()?) < Some(9);
    // Round down to whole MiB, and add 8 KiB to avoid such a multiple.
    Ok((definition.memory_bytes >> 20 << 20) + if loses_writes { 8 << 10 } else { 0 })
}

/// The kernel command line for a direct boot. `ip=` has the kernel's format, which initramfs-tools
/// and dracut read too, and can hold only the primary address.
fn kernel_command_line(definition: &RunConfig) -> String {
    let name = &definition.name;
    let nic = Nic::name_of(0);
    let address = definition.nic.as_ref().map(
        |NicConfig {
             address, gateway, ..
         }| match address {
            IpNet::V4(network) => format!(
                " ip={}::{gateway}:{}:{name}:{nic}:off",
                network.addr(),
                network.netmask()
            ),
            IpNet::V6(network) => format!(
                " ip=[{}]::[{gateway}]:{}:{name}:{nic}:off",
                network.addr(),
                network.prefix_len()
            ),
        },
    );
    format!(
        "console=ttyS0 quiet root=/dev/vda net.ifnames=0{}",
        address.unwrap_or_default()
    )
}

impl Machine {
    fn find(server_dir: &ServerDir) -> Option<Self> {
        let process = Process::from_pid_file(
            &server_dir.folder.join(PID_FILE),
            &server_dir.name,
            jail::is_qemu_user,
        )?;
        Some(Self {
            server_dir: server_dir.clone(),
            process,
        })
    }

    fn connect(&self) -> Result<Qmp, Problem> {
        // If this process has ended, the socket may belong to a later run of the machine.
        if self.process.has_ended() {
            return Err(failed("the machine has ended"));
        }
        Qmp::connect(&self.server_dir.folder, SHORT_QMP_TIMEOUT)
    }

    fn ask(&self, command: &str, arguments: Value) -> Result<Value, Problem> {
        self.connect()?.execute(command, arguments)
    }

    /// Asks QEMU to close its disk and exit, and waits at most `limit`.
    fn terminate(&self, limit: Duration) {
        self.process.signal(rustix::process::Signal::TERM.as_raw());
        wait_for(limit, || self.has_ended());
    }
}

/// QEMU's name for the state of a machine.
fn run_state(qmp: &mut Qmp) -> Result<String, Problem> {
    Ok(qmp
        .execute("query-status", json!({}))?
        .get("status")
        .and_then(Value::as_str)
        .unwrap_or_default()
        .to_owned())
}

/// Why a machine with this [`run_state`] is paused.
fn pause_of(status: &str) -> Option<Pause> {
    match status {
        "running" | "prelaunch" | "shutdown" => None,
        "io-error" => Some(Pause::Write),
        _ => Some(Pause::Other),
    }
}

impl Guest for Machine {
    fn state(&self) -> State {
        let read = || {
            let mut qmp = self.connect().ok()?;
            let pause = pause_of(&run_state(&mut qmp).ok()?);
            let filters = qmp
                .execute("query-rx-filter", json!({}))
                .unwrap_or_default();
            let mac = filters
                .pointer("/0/main-mac")
                .and_then(|mac| mac.as_str()?.parse().ok());
            Some(State {
                mac,
                pause,
                is_outdated: false,
            })
        };
        read().unwrap_or_default()
    }

    fn main_process(&self) -> Option<MainProcess> {
        MainProcess::of(EngineKind::Qemu, &self.process, Vec::new())
    }

    fn ports<'a>(&self, links: &'a [Link]) -> Result<Vec<&'a Link>, Problem> {
        if self.has_ended() {
            return Err(failed("the machine has ended"));
        }
        Ok(ports_among(&self.server_dir, links))
    }

    fn has_live_changes(&self, definition: &RunConfig) -> bool {
        !iso::is_inserted(definition) && iso::is_open(self)
    }

    fn reconfigure(&self, _: &RunConfig) -> Result<(), Problem> {
        iso::eject(self)
    }

    fn resume(&self) -> Result<(), Problem> {
        if migration::must_stay_paused(&self.server_dir) {
            return Err(failed(
                "the machine stays paused, since a live move may have started it on another host",
            ));
        }
        let mut qmp = self.connect()?;
        match run_state(&mut qmp)?.as_str() {
            "running" => Ok(()),
            "io-error" | "paused" | "postmigrate" => qmp.execute("cont", json!({})).map(drop),
            "suspended" => qmp.execute("system_wakeup", json!({})).map(drop),
            other => Err(failed(format!(
                "QEMU has halted the machine ({other}); stop it and start it again"
            ))),
        }
    }

    /// QEMU sends RARP only together with the guest's ARP, so both wait for the ARP rate limit.
    fn announce_macs(&self) -> Result<(), Problem> {
        Ok(())
    }

    fn announce(&self) -> Result<(), Problem> {
        // QEMU sends RARP and asks the guest's driver for gratuitous ARP. It requires the timing
        // parameters, although a single round does not use them.
        self.ask(
            "announce-self",
            json!({"initial": 50, "step": 100, "max": 550, "rounds": 1}),
        )
        .map(drop)
    }

    fn set_mac(&self, _: Mac) -> Result<(), Problem> {
        Err(invalid(
            "a virtual machine gets a new MAC address at its next start",
        ))
    }

    fn shut_down(&self, grace: Duration) -> bool {
        if migration::must_stay_paused(&self.server_dir) {
            return false;
        }
        let start = Instant::now();
        // A paused guest does not see the power button.
        // If this fails, the machine is killed in the end.
        let _ = self.resume();
        while start.elapsed() < grace && !self.has_ended() {
            // Fails if QEMU has ended or is busy.
            let _ = self.ask("system_powerdown", json!({}));
            wait_for(
                POWER_BUTTON_INTERVAL.min(grace.saturating_sub(start.elapsed())),
                || self.has_ended(),
            );
        }
        self.has_ended()
    }

    fn kill(&self) -> Result<(), Problem> {
        self.terminate(QUIT_TIMEOUT);
        self.process.kill();
        let has_ended = wait_for(KILL_TIMEOUT, || self.has_ended());
        if has_ended {
            Ok(())
        } else {
            Err(failed("QEMU was killed, but has not ended"))
        }
    }

    fn has_ended(&self) -> bool {
        self.process.has_ended()
    }

    fn open_isolated_network(&self, nic: &NicConfig) -> Result<OwnedFd, Problem> {
        let tap = ports::tap_name(&self.server_dir.name, 0);
        self.process
            .in_network(|| private_link::open_isolated(&tap, nic))?;
        self.process
            .open_network_namespace()
            .map(OwnedFd::from)
            .failed_to("find the machine's network")
    }

    fn restore_network(&self) -> Result<(), Problem> {
        Ok(())
    }

    fn processor_time(&self) -> Option<Duration> {
        Some(Duration::from_millis(
            self.process.stat()?.cpu_ticks * TICK_MILLIS,
        ))
    }

    fn memory_bytes(&self) -> Option<u64> {
        self.process.resident_bytes()
    }

    fn pressure(&self) -> Option<ResourcePressure> {
        Some(pressure::of_machine(&jail::cgroup(&self.server_dir)))
    }

    fn lower_priority(&self) {
        background::lower_weights(&jail::cgroup(&self.server_dir));
        // Also raise the threads' nice value, which applies if the machine has no cgroup.
        let threads = std::fs::read_dir(self.process.path("task"))
            .into_iter()
            .flatten()
            .flatten();
        let ids =
            threads.filter_map(|entry| Pid::from_raw(entry.file_name().to_str()?.parse().ok()?));
        for id in ids {
            background::lower_thread_priority(id);
        }
    }

    fn load(&self) -> Load {
        Load {
            memory_bytes: self.process.resident_bytes(),
            processes: Vec::new(),
        }
    }

    fn recover(&self) {
        // Ceph may not know this client, so its host has to start the machine again.
        if self
            .connect()
            .and_then(|mut qmp| run_state(&mut qmp))
            .is_ok_and(|state| state == "prelaunch")
        {
            return drop(self.kill());
        }
        // After a failure the next snapshot closes the files.
        let _ = self.connect().and_then(|mut qmp| qmp.close_passed_files());
        serial::recover(self);
        if let Err(problem) = migration::recover(self).and(agent::thaw(self)) {
            tracing::warn!("vps" = %self.server_dir.server, "cannot finish what an earlier service began: {problem}");
        }
    }
}
