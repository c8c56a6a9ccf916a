//! A server that attacks is dropped at its neighbours on another host, and keeps its phones.

use std::fs;
use std::process::{Child, Command, Stdio};

use traffic::namespaces::DemoNamespace::{self, Host1, Host2, Office};

use super::Lab;
use crate::servers::init::init_below;
use crate::support::{output_of, wait_until};
use crate::wire_cluster::binary;

/// Sends wrong passwords to an address until three in a row get no response, and prints how many
/// got one. With a count of 0 it sends one request for no user, and prints 1 if that is answered.
const GUESSER: &str = r#"
import os, socket, sys
to, count = sys.argv[1], int(sys.argv[2])
phone = socket.socket(socket.AF_INET, socket.SOCK_DGRAM)
phone.connect((to, 5060))
phone.settimeout(0.3)
def ask(method, user, more=""):
    tag = os.urandom(6).hex()
    phone.send((f"{method} sip:{to} SIP/2.0\r\nVia: SIP/2.0/UDP x;rport;branch=z9hG4bK{tag}\r\n"
        f"From: <sip:{user}{to}>;tag=1\r\nTo: <sip:{user}{to}>\r\nCall-ID: {tag}\r\nCSeq: 1 {method}\r\n"
        f"Max-Forwards: 70\r\nContact: <sip:{user}x>\r\n{more}Content-Length: 0\r\n\r\n").encode())
    try: return phone.recv(4096).decode()
    except OSError: return ""
answered, silent = int(count == 0 and ask("OPTIONS", "") != ""), 0
while answered < count and silent < 3:
    challenge = ask("REGISTER", "100@")
    field = lambda name: challenge.split(name + '="')[1].split('"')[0]
    is_answered = "nonce=" in challenge and ask("REGISTER", "100@", f'Authorization: Digest username="100", '
        f'realm="{field("realm")}", nonce="{field("nonce")}", uri="sip:{to}", response="{os.urandom(16).hex()}"\r\n')
    answered, silent = (answered + 1, 0) if is_answered else (answered, silent + 1)
print(answered)
"#;

/// A server's address, and the option with which `nsenter` enters its network.
struct Guest {
    address: String,
    network: String,
}

impl Guest {
    fn create(lab: &Lab, name: &str, customer: &str, place: DemoNamespace) -> Self {
        lab.run(&format!(
            "server add {name} --customer {customer} --on {place} --memory 64M --grace 1"
        ));
        let server = lab.server(name);
        let folder = lab
            .cluster
            .data(place)
            .with_file_name("data-engines/servers");
        let monitor =
            fs::read_to_string(folder.join(server["id"].as_str().unwrap()).join("pid")).unwrap();
        let mut init = None;
        wait_until("the container has its first process", || {
            init = init_below(monitor.trim());
            init.is_some()
        });
        let network = format!("--net=/proc/{}/ns/net", init.unwrap());
        Self {
            address: server["address"].as_str().unwrap().to_owned(),
            network,
        }
    }

    fn registrar(&self) -> Registrar {
        Registrar::start(Command::new("nsenter").arg(&self.network).arg(binary()))
    }

    fn guess(&self, address: &str, count: u32) -> u32 {
        let arguments = [
            self.network.as_str(),
            "python3",
            "-c",
            GUESSER,
            address,
            &count.to_string(),
        ];
        output_of(Command::new("nsenter").args(arguments))
            .trim()
            .parse()
            .unwrap()
    }

    fn reaches(&self, address: &str) -> bool {
        self.guess(address, 0) == 1
    }
}

/// A registrar's process, which ends when this is dropped.
struct Registrar(Child);

impl Registrar {
    fn start(palisade: &mut Command) -> Self {
        Self(
            palisade
                .arg("registrar")
                .stdin(Stdio::null())
                .spawn()
                .unwrap(),
        )
    }
}

impl Drop for Registrar {
    fn drop(&mut self) {
        let _ = self.0.kill();
        let _ = self.0.wait();
    }
}

#[test]
fn a_server_that_guesses_is_dropped_at_other_customers_and_keeps_its_phones_and_its_own() {
    let Some(lab) = Lab::start("a_server_that_guesses_is_dropped_at_other_partitions") else {
        return;
    };
    lab.run("customer add alpha");
    lab.run("customer add bravo");
    let hacked = Guest::create(&lab, "hacked", "alpha", Host1);
    let [sibling, victim, other] = [("own", "alpha"), ("victim", "bravo"), ("other", "bravo")]
        .map(|(name, customer)| Guest::create(&lab, name, customer, Host2));
    let _registrars = [&hacked, &sibling, &victim, &other].map(Guest::registrar);
    let _carrier = Registrar::start(&mut lab.cluster.network.command_in(Office, binary()));
    let carrier = Office.ipv4().unwrap().to_string();
    for address in [&sibling.address, &victim.address, &other.address, &carrier] {
        wait_until("the registrar answers", || hacked.reaches(address));
    }

    let explanation = || lab.attempt(Host1, &format!("explain {}", hacked.address)).1;
    wait_until("the attack on the outside is shown", || {
        hacked.guess(&carrier, 40);
        explanation().contains("probably been broken into")
    });
    let attack = &lab.rows("attacks")[0];
    assert!(
        attack["source_name"] == "hacked" && attack["source_customer"] == "alpha",
        "{attack}"
    );

    wait_until("the guesses are dropped", || {
        hacked.guess(&victim.address, 40) < 40
    });
    wait_until("the partition's other server is closed", || {
        !hacked.reaches(&other.address)
    });
    wait_until("the block is explained", || {
        explanation().contains("its phones and trunks go on working")
    });
    for address in [&sibling.address, &carrier] {
        wait_until("its own partition and its carrier answer", || {
            hacked.reaches(address)
        });
    }
    lab.register_at(&hacked.address);

    lab.run(&format!("unblock {}", hacked.address));
    for address in [&victim.address, &other.address] {
        wait_until("the block is lifted", || hacked.reaches(address));
    }
}
