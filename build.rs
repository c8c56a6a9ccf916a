//! Finds the commit for `palisade --version`, and warns of a missing console. Cargo prints the
//! warning of this package after those of all others.

#![expect(clippy::disallowed_methods, reason = "a build script reads its environment and asks git")]

use std::env;
use std::path::Path;
use std::process::Command;

/// `make build` sets it to 1. Other builds name no commit, so that a commit alone compiles nothing.
const NAME_COMMIT: &str = "PALISADE_NAME_COMMIT";

/// A change in any of them builds the program again in any case.
const SOURCES: [&str; 10] = [
    "Cargo.lock",
    "src",
    "api/src",
    "api/types",
    "consensus/src",
    "log-format/src",
    "projections/src",
    "projections/engine-protocol",
    "sensors/src",
    "sensors/sip/src",
];

fn main() {
    println!("cargo::rerun-if-env-changed={NAME_COMMIT}");
    // `cargo install --git` leaves `.cargo-ok` in its checkout, which it builds only once.
    let is_for_users =
        env::var(NAME_COMMIT).is_ok_and(|value| value == "1") || Path::new(".cargo-ok").exists();
    let commit = is_for_users.then(watched_commit).flatten();
    println!("cargo::rustc-env=PALISADE_COMMIT={}", commit.as_deref().unwrap_or("unknown"));
    if env::var_os("DEP_PALISADE_CONSOLE_BUILT").is_none() {
        println!(
            "cargo::warning=built without the console: install Node 20 or newer, then run `make build` or \
             repeat `cargo install` with --force"
        );
    }
}

/// Also has Cargo run this script again when the answer may have changed.
fn watched_commit() -> Option<String> {
    let moves = git(&["rev-parse", "--git-path", "logs/HEAD"]).filter(|path| Path::new(path).exists());
    for path in SOURCES.into_iter().chain(moves.as_deref()) {
        println!("cargo::rerun-if-changed={path}");
    }
    let commit = git(&["rev-parse", "--short=12", "HEAD"])?;
    let changes = git(&["--no-optional-locks", "status", "--porcelain", "--untracked-files=no"])?;
    Some(if changes.is_empty() { commit } else { format!("{commit}, changed") })
}

/// `None` for sources without history, even inside another repository.
fn git(arguments: &[&str]) -> Option<String> {
    let output = Path::new(".git").exists().then(|| Command::new("git").args(arguments).output())?.ok()?;
    output.status.success().then(|| String::from_utf8_lossy(&output.stdout).trim().to_owned())
}
