//! A real SMTP server (aiosmtpd) with TLS and a password, and clusters that use it.

use std::fs::{self, File};
use std::io::{BufRead, BufReader, Write};
use std::path::{Path, PathBuf};
use std::process::{Command, Output, Stdio};

use serde_json::Value;

use crate::cluster::Cluster;
use crate::files::files;
use crate::support::{KilledOnDrop, Scratch, wait_until};
use crate::wire_cluster::binary;

/// The virtual environment into which `make test` installs aiosmtpd.
const PYTHON: &str = concat!(
    env!("CARGO_MANIFEST_DIR"),
    "/../target/tools/aiosmtpd/bin/python"
);
const PROGRAM: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/tools/smtp_server.py");
pub(super) const PASSWORD: &str = "canary of the mail server 5d1e";

pub(crate) struct SmtpServer {
    /// The ports for the encryptions `tls`, `starttls` and `none`.
    pub(crate) ports: [u16; 3],
    /// The port of the OAuth token endpoint.
    pub(super) token_port: u16,
    _process: KilledOnDrop,
    folder: Scratch,
}

impl SmtpServer {
    pub(super) fn start() -> Self {
        Self::start_at("127.0.0.1")
    }

    /// A server at an address of the calling thread's namespace.
    pub(crate) fn start_at(address: &str) -> Self {
        assert!(
            Path::new(PYTHON).exists(),
            "aiosmtpd is missing: run scripts/setup.sh test"
        );
        let folder = Scratch::new("smtp");
        // The certificate is its own CA, like one from `openssl req -x509`.
        let mut parameters = rcgen::CertificateParams::new([address.to_owned()]).unwrap();
        let key = rcgen::KeyPair::generate().unwrap();
        parameters.is_ca = rcgen::IsCa::Ca(rcgen::BasicConstraints::Unconstrained);
        fs::write(
            folder.path().join("both.pem"),
            parameters.self_signed(&key).unwrap().pem() + &key.serialize_pem(),
        )
        .unwrap();
        let mut command = Command::new(PYTHON);
        command
            .args(["-B", PROGRAM])
            .arg(folder.path())
            .args([PASSWORD, address])
            .stdout(Stdio::piped());
        let log = File::create(folder.path().join("log")).unwrap();
        let mut process = KilledOnDrop(command.stderr(log).spawn().unwrap());
        let line = BufReader::new(process.0.stdout.take().unwrap())
            .lines()
            .next()
            .unwrap()
            .unwrap();
        let mut ports: Vec<u16> = line.split(' ').map(|port| port.parse().unwrap()).collect();
        Self {
            token_port: ports.pop().unwrap(),
            ports: ports.try_into().unwrap(),
            _process: process,
            folder,
        }
    }

    /// A file that controls the server's behaviour.
    pub(crate) fn file(&self, name: &str) -> PathBuf {
        self.folder.path().join(name)
    }

    /// Starts hosts that trust this server's certificate, and send their mail to it.
    pub(super) fn start_cluster(&self, hosts: usize) -> Cluster {
        let mut cluster = Cluster::make(hosts);
        for host in 0..hosts {
            cluster.configure(host, |text| {
                format!("{text}[outside]\nca = {:?}\n", self.file("both.pem"))
            });
            cluster.restart(host);
        }
        cluster.wait_until_all_active();
        wait_until("the cluster takes the server", || {
            cluster
                .set_mail(self.ports[0], "tls", Some(PASSWORD))
                .status
                .success()
        });
        cluster
    }

    /// All mails so far, oldest first. Each is well formed, and has only the usual headers.
    pub(super) fn mails(&self) -> Vec<Value> {
        let mut paths = Vec::new();
        files(self.folder.path(), &["json"], &mut paths);
        paths.sort();
        let mails: Vec<Value> = paths
            .iter()
            .map(|path| serde_json::from_slice(&fs::read(path).unwrap()).unwrap())
            .collect();
        let usual = [
            "Auto-Submitted",
            "Content-Type",
            "Date",
            "From",
            "MIME-Version",
            "Message-ID",
            "Subject",
            "To",
        ];
        for mail in &mails {
            assert!(
                mail["headers"] == Value::from(usual.to_vec()) && mail["defects"][0].is_null(),
                "{mail}"
            );
        }
        mails
    }

    /// The mails to an address whose subject has these words.
    pub(crate) fn mails_to(&self, to: &str, subject: &str) -> Vec<Value> {
        let matches = |mail: &Value| {
            mail["recipients"][0] == to && mail["subject"].as_str().unwrap().contains(subject)
        };
        self.mails().into_iter().filter(matches).collect()
    }

    /// Waits for a mail to this address whose subject has these words, and returns its text.
    pub(super) fn wait_for(&self, to: &str, subject: &str) -> String {
        wait_until(&format!("{to} gets '{subject}'"), || {
            !self.mails_to(to, subject).is_empty()
        });
        self.mails_to(to, subject)[0]["text"]
            .as_str()
            .unwrap()
            .to_owned()
    }
}

/// With `PALISADE_MAILS=FOLDER`, the pages of all mails are saved in that folder for inspection.
impl Drop for SmtpServer {
    fn drop(&mut self) {
        if std::thread::panicking() {
            return;
        }
        let Some(folder) = std::env::var_os("PALISADE_MAILS") else {
            return;
        };
        for mail in self.mails() {
            let name = mail["subject"]
                .as_str()
                .unwrap()
                .replace(|letter: char| !letter.is_alphanumeric(), "-");
            fs::write(
                Path::new(&folder).join(name + ".html"),
                mail["html"].as_str().unwrap(),
            )
            .unwrap();
        }
    }
}

impl Cluster {
    /// Runs `palisade mail set` at the first host for a server on loopback.
    pub(super) fn set_mail(&self, port: u16, encryption: &str, password: Option<&str>) -> Output {
        let mut set = Command::new(binary());
        set.args([
            "mail",
            "set",
            "--host",
            "127.0.0.1",
            "--port",
            &port.to_string(),
            "--encryption",
            encryption,
        ]);
        set.args(["--from", "pbx@example.net", "--config"])
            .arg(&self.hosts[0].configuration);
        set.args(
            password
                .iter()
                .flat_map(|_| ["--user", "pbx", "--password-stdin"]),
        );
        let mut set = set
            .stdin(Stdio::piped())
            .stdout(Stdio::piped())
            .stderr(Stdio::piped())
            .spawn()
            .unwrap();
        if let Some(password) = password {
            writeln!(set.stdin.as_mut().unwrap(), "{password}").unwrap();
        }
        set.wait_with_output().unwrap()
    }

    /// The outbox's newest message to an address; null if it has none, or the host is down.
    pub(super) fn message_to(&self, host: usize, to: &str) -> Value {
        let outbox = self
            .api(host)
            .call("GET", "/outbox?per=200")
            .map(|answer| answer.body)
            .unwrap_or_default();
        let messages = outbox["items"]
            .as_array()
            .into_iter()
            .flatten()
            .filter(|message| message["to"] == to);
        messages
            .max_by_key(|message| message["id"].as_u64())
            .cloned()
            .unwrap_or_default()
    }
}
