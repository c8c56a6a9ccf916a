//! The command line as scripts and shells use it: JSON, options in front, and completion.

#![cfg(test)]
#![expect(
    clippy::disallowed_methods,
    reason = "tests are shells: they start programs and write files"
)]

use std::fs;
use std::net::TcpListener;
use std::process::{Command, Output};

use serde_json::{Value, json};

use crate::cluster::{Cluster, free_address};
use crate::support::{Scratch, output_of, wait_until};
use crate::wire_cluster::binary;

/// Commands in an order that works, each with a path in its JSON that must have a value. An empty
/// path means that the output is an empty list.
const CHANGES: &[(&str, &str)] = &[
    (
        "block 198.51.100.7 198.51.100.8 198.51.100.9 --for 1h",
        "/block_ids/2",
    ),
    ("unblock 198.51.100.8 198.51.100.9", "/addresses/1/decision"),
    ("allow 192.0.2.0/24 192.0.2.77", "/log_index"),
    ("allow remove 192.0.2.77", "/log_index"),
    ("allow import allowed.txt", "/new"),
    ("deny 203.0.113.1 203.0.113.2", "/log_index"),
    ("deny remove 203.0.113.2", "/log_index"),
    ("deny import denied.txt --dry-run", "/dry_run"),
    ("settings set block_threshold 4", "/version"),
    ("settings preset sipprot-compat", "/version"),
    ("settings rule sweep enforce", "/version"),
    ("settings mode watch", "/version"),
    ("settings webhook --form slack", "/log_index"),
    ("settings feed-quorum 3", "/version"),
    ("settings scope signalling", "/version"),
    ("settings geo off", "/geo/enabled"),
    ("settings confirm", "/confirmed"),
    ("settings endpoints set 10.1.0.20 Reception", "/log_index"),
    ("settings endpoints", "/0/name"),
    ("settings endpoints remove 10.1.0.20", "/log_index"),
    ("customer add bank", "/name"),
    ("customer set bank --servers 4", "/log_index"),
    (
        "customer set bank --display-name Bank --contact it@example.net --note late",
        "/log_index",
    ),
    ("customer add shop --display-name Grocer", "/name"),
    ("customer countries bank", "/policy"),
    ("customer suspend bank", "/state"),
    ("customer resume bank", "/state"),
    ("role add watcher --privilege host.read", "/log_index"),
    ("role remove watcher", "/log_index"),
    ("user add ana@example.net --role administrator", "/url"),
    ("user add bo@example.net --role viewer", "/user/email"),
    ("user edit bo@example.net --first-name Bo", "/user/name"),
    ("user link bo@example.net", "/link/expires_at"),
    ("user suspend bo@example.net", "/user/status"),
    ("user activate bo@example.net", "/user/status"),
    ("user remove bo@example.net", "/log_index"),
    ("user one-time-password", "/password"),
    ("user sign-out --all", "/ended"),
    ("token create first", "/token"),
    ("token list", "/0/id"),
    ("token remove --all", "/log_index"),
    ("notifications set --daily 07:00", "/daily_at"),
    (
        "notifications choose --user ana@example.net --daily off",
        "/daily_summary",
    ),
    ("mail remove", "/log_index"),
    ("audit retention 400d", "/days"),
    ("capacity set --memory-percent 120", "/log_index"),
    (
        "network add LAN 10.77.0.0/24 --bridge br0",
        "/network/gateway",
    ),
    ("network set LAN --dns 10.77.0.2", "/log_index"),
    ("network decoys LAN on", "/log_index"),
    (
        "license issue --customer Bank --hosts 4 --expires 2200-01-01 --key 1A2B3C4D",
        "/file",
    ),
    (
        "update-license --file licenses/1A2B3C4D.license",
        "/license/key",
    ),
    ("license remove", "/log_index"),
    ("cluster token add", "/token"),
    ("host exclude host1", "/log_index"),
    ("host include host1", "/log_index"),
    ("cluster authority retire", "/retired"),
    (
        "cluster init --host one=192.0.2.1:7100 --out new",
        "/hosts/0/configuration",
    ),
    ("projections rebuild", "/0/last_rebuild/outcome"),
    (
        "bench traffic --out traffic.pcap --truth truth.jsonl --messages 200",
        "/capture",
    ),
    (
        "bench query --seed-only --rows 10 --data seeded",
        "/configuration",
    ),
    ("bench replay --events 100", "/0/per_second"),
    ("manual --out man", "/folder"),
];

/// Commands that change nothing. They run in both formats.
const QUERIES: &[(&str, &str)] = &[
    ("check", "/0/health"),
    ("status", "/hosts/0/name"),
    ("attacks", ""),
    ("top", ""),
    ("history 198.51.100.7", "/0/index"),
    ("explain 198.51.100.7", "/sentence"),
    ("blocks", "/0/address"),
    ("blocks --customer bank", ""),
    ("customer forgotten-lines bank", ""),
    ("allow list", "/1/network"),
    ("allow export", "/1/network"),
    ("deny list", "/0/network"),
    ("deny export", "/0/network"),
    ("feeds list", "/0/name"),
    ("partners list", ""),
    ("geo show", "/hosts/0/name"),
    ("settings show", "/version"),
    ("server list", ""),
    ("tasks", ""),
    ("image list", ""),
    ("network list", "/0/range"),
    ("storage list", ""),
    ("capacity show", "/memory_percent"),
    ("replication list", ""),
    ("backup list", ""),
    ("backup job list", ""),
    ("backup dataset list", ""),
    ("site list", ""),
    ("site points", ""),
    ("customer list", "/1/name"),
    ("customer show bank", "/quota/servers"),
    ("customer show bank", "/note"),
    (
        "customer list --search it@example --sort trouble --reverse",
        "/0/contact",
    ),
    ("customer list --search grocer", "/0/health/state"),
    ("customer list --state suspended", ""),
    (
        "server list --host host1 --only no-copy --sort customer --reverse",
        "",
    ),
    ("host list", "/0/if_it_dies/fail_over"),
    ("host show host1", "/host/id"),
    ("blocks list", "/0/address"),
    ("feeds show one", "/url"),
    ("network show lan", "/range"),
    ("user show ana@example.net", "/role"),
    ("user list", "/0/email"),
    ("user sessions", ""),
    ("role list", "/0/name"),
    ("role show viewer", "/privileges/0"),
    ("token scan denied.txt", ""),
    (
        "access explain --user ana@example.net --action host.read",
        "/allowed",
    ),
    ("mail preview test", "/subject"),
    ("notifications show", "/enabled"),
    ("cluster status", "/leader"),
    ("cluster token list", "/0/id"),
    ("cluster authority list", "/0/signs"),
    ("license show", "/hosts"),
    ("audit list", "/0/action"),
    ("audit export --records", "/0/action"),
    ("audit verify audit.jsonl", "/sound"),
    ("log dump", "/1/index"),
    ("log verify", "/sound"),
    ("log stats", "/entries"),
    ("replay", "/state_hash"),
    ("diff --from 1", "/changes"),
    ("backtest --policy policy.toml", "/observations"),
    ("projections list", "/0/name"),
    ("capture traffic.pcap", "/0/type"),
];

/// One host, and a folder in which commands run.
struct Shell {
    cluster: Cluster,
    folder: Scratch,
}

impl Shell {
    fn start() -> Self {
        Self {
            cluster: Cluster::start(1),
            folder: Scratch::new("shell"),
        }
    }

    fn configuration(&self) -> String {
        self.cluster
            .data(0)
            .with_file_name("palisade.toml")
            .display()
            .to_string()
    }

    fn write(&self, name: &str, text: impl AsRef<[u8]>) {
        fs::write(self.folder.path().join(name), text).unwrap();
    }

    /// Runs a command with the common options in front of it.
    fn attempt(&self, line: &str, format: &str) -> Output {
        let mut command = Command::new(binary());
        command
            .args([
                "--config",
                &self.configuration(),
                "--yes",
                "--format",
                format,
            ])
            .args(line.split(' '));
        command.current_dir(self.folder.path()).output().unwrap()
    }

    /// The values that a command prints: one with `json`, one on each line with `jsonl`.
    fn values(&self, line: &str, format: &str) -> Vec<Value> {
        let output = self.attempt(line, format);
        assert!(output.status.success(), "{line}: {output:?}");
        let text = String::from_utf8(output.stdout).unwrap();
        let parts = if format == "json" {
            vec![text.as_str()]
        } else {
            text.lines().collect()
        };
        let parse = |part| {
            serde_json::from_str(part).unwrap_or_else(|error| panic!("{line}: {error}: {text}"))
        };
        parts.into_iter().map(parse).collect()
    }

    fn check(&self, line: &str, pointer: &str, format: &str) -> Value {
        let mut values = self.values(line, format);
        let is_list = pointer
            .chars()
            .nth(1)
            .is_none_or(|first| first.is_ascii_digit());
        let document = if is_list && format == "jsonl" {
            Value::Array(values)
        } else {
            values.remove(0)
        };
        let is_right = document
            .pointer(pointer)
            .is_some_and(|found| !found.is_null() && (!pointer.is_empty() || *found == json!([])));
        assert!(
            is_right,
            "{line} --format {format} has no '{pointer}': {document}"
        );
        document
    }
}

#[test]
fn commands_print_their_results_as_json() {
    let shell = Shell::start();
    shell.write("allowed.txt", "198.18.0.1\n");
    shell.write("denied.txt", "45.143.9.1\n");
    shell.write("policy.toml", "block_threshold = 2\n");
    let unused = free_address();
    shell.check(
        &format!("feeds add one http://{unused}/list --mode off"),
        "/log_index",
        "json",
    );
    let mail = format!(
        "mail set --host {} --port {} --from a@example.net",
        unused.ip(),
        unused.port()
    );
    for ((line, pointer), format) in CHANGES.iter().zip(["json", "jsonl"].into_iter().cycle()) {
        if *line == "mail remove" {
            shell.check(&mail, "/log_index", format);
            shell.check("mail show", "/server/port", format);
        }
        shell.check(line, pointer, format);
    }
    shell.write("audit.jsonl", shell.attempt("audit export", "jsonl").stdout);
    for (line, pointer) in QUERIES {
        shell.check(line, pointer, "json");
        shell.check(line, pointer, "jsonl");
    }
    for line in [
        "alerts",
        "usage",
        "template list",
        "mail queue",
        "log export --class audit",
    ] {
        shell.values(line, "json");
        shell.values(line, "jsonl");
    }
    for line in [
        "feeds remove one",
        "network remove LAN",
        "customer remove bank",
    ] {
        shell.check(line, "/log_index", "json");
    }
    shell.check("cluster authority rotate", "/authority", "json");
    shell.check("panic-open", "/open", "json");

    let page = fs::read_to_string(shell.folder.path().join("man/palisade-server-list.1")).unwrap();
    assert!(
        page.contains(".SH EXAMPLES\n.nf\n  palisade server list"),
        "{page}"
    );
    secrets_stay_out_of_standard_error(&shell);
    for (line, code, message) in [
        ("server show nothing", 3, "nothing"),
        ("host show nothing", 3, "`palisade host list`"),
        ("network show nothing", 3, "`palisade network list`"),
        ("host add host2", 2, "`palisade cluster token add`"),
    ] {
        let refused = shell.attempt(line, "json");
        assert_eq!(
            (refused.status.code(), refused.stdout.len()),
            (Some(code), 0),
            "{line}"
        );
        assert!(
            String::from_utf8_lossy(&refused.stderr).contains(message),
            "{refused:?}"
        );
    }
}

fn secrets_stay_out_of_standard_error(shell: &Shell) {
    for (line, key) in [
        ("token create second", "token"),
        ("cluster token add", "token"),
        ("user one-time-password", "password"),
        ("user link ana@example.net", "url"),
    ] {
        let output = shell.attempt(line, "json");
        let result: Value = serde_json::from_slice(&output.stdout).unwrap();
        assert!(
            !String::from_utf8_lossy(&output.stderr).contains(result[key].as_str().unwrap()),
            "{line}"
        );
    }
}

#[test]
fn bash_completes_the_names_of_a_host_and_is_silent_without_an_answer() {
    let mut shell = Shell::start();
    shell.write(
        "script",
        output_of(Command::new(binary()).args(["completions", "bash"])),
    );
    let complete = |shell: &Shell, words: &str| {
        let script = format!(
            ". ./script; COMP_WORDS=(palisade {words}); COMP_CWORD=$((${{#COMP_WORDS[@]}} - 1)); \
             _palisade \"$0\"; echo \"${{COMPREPLY[@]}}\""
        );
        let mut bash = Command::new("/bin/bash");
        bash.args(["-c", &script])
            .arg(binary())
            .env("PALISADE_TOKEN", "plsd_none");
        let output = bash.current_dir(shell.folder.path()).output().unwrap();
        assert!(output.stderr.is_empty(), "{output:?}");
        String::from_utf8(output.stdout).unwrap().trim().to_owned()
    };
    let drain = format!("--config {} host drain ho", shell.configuration());
    assert_eq!(complete(&shell, "server sn"), "snapshot");
    wait_until("the host's name is proposed", || {
        complete(&shell, &drain) == "host1"
    });

    let silent_server = TcpListener::bind("127.0.0.1:0").unwrap();
    assert_eq!(
        complete(
            &shell,
            &format!(
                "server show --server http://{} ''",
                silent_server.local_addr().unwrap()
            )
        ),
        ""
    );
    assert!(shell.cluster.sigterm(0).success());
    assert_eq!(complete(&shell, &drain), "");
}
