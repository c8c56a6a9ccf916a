//! All hosts of the cluster are lost, and the telephone system continues in another cluster.

use std::fs;
use std::net::TcpStream;
use std::path::Path;
use std::process::{Child, Command, Stdio};

use traffic::namespaces::DemoNamespace::{self, Host1, Host2, Host3, Office};

use super::customer::{CustomerWorkload, ExpectedRows};
use super::{Lab, PBX, Store, bare_lab, create, run_and_check_tasks, wait};
use crate::servers::lab::{ELSEWHERE, ENGINE_HOSTS, OWN_SERVERS};
use crate::servers::restic::protected::RestServer;
use crate::support::{Scratch, wait_until};

/// Runs `scenario` in the office, with a customer whose telephone system works.
fn with_customer(test: &str, scenario: impl FnOnce(&mut Lab, &mut CustomerWorkload) + Send) {
    let Some(mut lab) = bare_lab(test, OWN_SERVERS) else {
        return;
    };
    let store = Store::chosen();
    store.add_pools(&mut lab, &ENGINE_HOSTS);
    create(&lab, &store);
    lab.add_other_cluster(store.needs_zfs_fuse);
    let office = lab.cluster.network.handle(Office).unwrap();
    std::thread::scope(|scope| {
        scope.spawn(|| {
            office.enter().unwrap();
            scenario(&mut lab, &mut CustomerWorkload::start());
        });
    });
}

/// Runs a job while the customer works, and cuts all hosts off.
fn copy_and_lose_hosts(lab: &mut Lab, customer: &mut CustomerWorkload, line: &str) -> ExpectedRows {
    let point = customer.rows_around_copy(|| drop(run_and_check_tasks(lab, line)));
    lab.lose_hosts();
    point
}

#[test]
#[ignore = "repeats a takeover by a site with the reference guest"]
fn a_site_of_one_host_takes_the_telephone_system_over_when_all_else_is_lost() {
    with_customer(
        "a_site_of_one_host_takes_the_telephone_system_over_when_all_else_is_lost",
        |lab, customer| {
            lab.run_at(ELSEWHERE, &format!("storage init {}", Store::chosen().pool));
            lab.pair("");
            lab.run("replication add geo --to-site offsite --every 24h --servers pbx --no-measure");
            lab.run("replication pause geo");
            let point = copy_and_lose_hosts(lab, customer, "replication run geo");
            lab.lose_disks(&DemoNamespace::HOSTS);
            lab.run_at(ELSEWHERE, "site map main LAN --to SPARE");
            lab.run_at(
                ELSEWHERE,
                "site takeover main --all --i-know-the-source-is-off",
            );
            customer.continue_from(point);
        },
    );
}

#[test]
#[ignore = "boots the reference guest twice"]
fn a_new_cluster_restores_the_telephone_system_from_the_one_pool_that_is_left() {
    with_customer(
        "a_new_cluster_restores_the_telephone_system_from_the_one_pool_that_is_left",
        |lab, customer| {
            lab.without_default_copies(
                "The test must know which rows the newest copy holds, so no round may make another.",
            );
            lab.run("replication add geo --to host2 --every 24h --servers pbx --no-measure");
            lab.run("replication pause geo");
            let point = copy_and_lose_hosts(lab, customer, "replication run geo");
            let file = lab.rescue_pool(Host2, "btrfs");
            lab.lose_disks(&[Host1, Host2, Host3]);
            println!(
                "{}",
                lab.run_at(
                    ELSEWHERE,
                    &format!("storage adopt --path {}", file.display())
                )
            );
            lab.run_at(ELSEWHERE, "backup restore pbx --with-trunks");
            customer.continue_from(point);
        },
    );
}

/// `rclone serve s3` in the office.
struct S3Server(Child);

impl S3Server {
    const ADDRESS: &str = "10.77.0.50:9000";

    fn start(folder: &Path) -> Self {
        fs::create_dir_all(folder.join("pbx")).unwrap();
        let mut rclone =
            Command::new(std::env::var("RCLONE").unwrap_or_else(|_| "rclone".to_owned()));
        rclone.args([
            "serve",
            "s3",
            "--config=",
            "--auth-key=ada,lovelace",
            "--addr",
            Self::ADDRESS,
        ]);
        let server = Self(rclone.arg(folder).stderr(Stdio::null()).spawn().unwrap());
        wait_until("rclone 1.65 or newer serves S3", || {
            TcpStream::connect(Self::ADDRESS).is_ok()
        });
        server
    }
}

impl Drop for S3Server {
    fn drop(&mut self) {
        let _ = self.0.kill().and_then(|()| self.0.wait());
    }
}

#[test]
#[ignore = "boots the reference guest twice"]
fn a_new_cluster_restores_the_telephone_system_from_a_repository_in_s3() {
    with_customer(
        "a_new_cluster_restores_the_telephone_system_from_a_repository_in_s3",
        |lab, customer| {
            let keys = lab.cluster.data(Host1).with_file_name("keys.env");
            let _server = S3Server::start(&keys.with_file_name("s3"));
            fs::write(
                &keys,
                "AWS_ACCESS_KEY_ID=ada\nAWS_SECRET_ACCESS_KEY=lovelace\n",
            )
            .unwrap();
            let options = format!(
                "s3:http://{}/pbx --env-file {}",
                S3Server::ADDRESS,
                keys.display()
            );
            let password = lab.add_repository(&options);
            let point = copy_and_lose_hosts(lab, customer, "backup job run nightly");
            lab.lose_disks(&DemoNamespace::HOSTS);
            lab.run_at(ELSEWHERE, "storage init --loop 3G");
            let line = format!("backup dataset add cloud --password-stdin --restic {options}");
            let (code, output) = lab.attempt_with(ELSEWHERE, &line, &password);
            assert!(code == 0 && output.contains("has 1 backup"), "{output}");
            lab.run_at(
                ELSEWHERE,
                "backup restore pbx --with-trunks --network SPARE",
            );
            customer.continue_from(point);
        },
    );
}

#[test]
#[ignore = "boots the reference guest twice"]
fn a_new_cluster_restores_from_an_append_only_server_with_keys_that_only_read() {
    with_customer(
        "a_new_cluster_restores_from_an_append_only_server_with_keys_that_only_read",
        |lab, customer| {
            let server = RestServer::start(lab, "writer");
            let password = lab.add_repository(&format!("{} --never-delete", server.options));
            let point = copy_and_lose_hosts(lab, customer, "backup job run nightly");
            lab.lose_disks(&DemoNamespace::HOSTS);
            drop(server);
            let server = RestServer::start(lab, "reader");
            lab.run_at(ELSEWHERE, "storage init --loop 3G");
            let line = format!(
                "backup dataset add cloud --password-stdin --without-state --restic {}",
                server.options
            );
            let (code, output) = lab.attempt_with(ELSEWHERE, &line, &password);
            assert!(code == 0 && output.contains("has 1 backup"), "{output}");
            lab.run_at(
                ELSEWHERE,
                "backup restore pbx --with-trunks --network SPARE",
            );
            customer.continue_from(point);
            ring_a_phone(lab, ELSEWHERE);
            lab.run_at(ELSEWHERE, "backup dataset check cloud");
            assert!(
                lab.rows_at(ELSEWHERE, "backup dataset list")[0]["repository"]["problem"].is_null()
            );
        },
    );
}

/// Registers a real phone in the office, and makes `pbx` of this host's cluster call it. An account
/// has only one contact, so the phone uses none of the customer's accounts.
pub(super) fn ring_a_phone(lab: &Lab, at: DemoNamespace) {
    let folder = Scratch::new("phone");
    let password = traffic::registrar::password_of("103");
    let config = "net_interface 10.77.0.50\nmodule_path /usr/lib/baresip/modules\nmodule g711.so\nmodule_app account.so\nmodule_app menu.so\n";
    fs::write(folder.path().join("config"), config).unwrap();
    fs::write(
        folder.path().join("accounts"),
        format!("<sip:103@{PBX}>;auth_pass={password}\n"),
    )
    .unwrap();
    let mut baresip = Command::new("setpriv");
    baresip
        .args(["--pdeathsig", "KILL", "baresip", "-f"])
        .arg(folder.path());
    let mut phone = baresip
        .stdin(Stdio::null())
        .stdout(Stdio::null())
        .spawn()
        .unwrap();
    let ask = |line: &str| lab.shell_at(at, "pbx", &format!("asterisk -rx '{line}'"));
    wait("the phone registers", || {
        ask("pjsip show contacts").contains("103/sip:")
    });
    ask("channel originate PJSIP/103 application Echo");
    wait("the phone rings", || {
        ask("core show channels")
            .lines()
            .any(|line| line.contains("/103-") && line.contains("Ringing"))
    });
    phone.kill().and_then(|()| phone.wait()).unwrap();
}
