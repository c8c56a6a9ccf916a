//! Finds the commit for `palisade --version`, and warns of a missing console. Cargo prints the
//! warning of this package after those of all others.

#![expect(clippy::disallowed_methods, reason = "a build script reads its environment and asks git")]

use std::env;
use std::path::Path;
use std::process::Command;

/// A change in any of them builds the program again in any case.
const SOURCES: [&str; 8] = [
    "Cargo.lock",
    "src",
    "api/src",
    "consensus/src",
    "log-format/src",
    "projections/src",
    "sensors/src",
    "sensors/sip/src",
];

fn main() {
    for source in SOURCES {
        println!("cargo::rerun-if-changed={source}");
    }
    // A debug build is not repeated for a commit alone: it keeps that of its last compilation.
    if env::var("PROFILE").is_ok_and(|profile| profile == "release") {
        let moves = git(&["rev-parse", "--git-path", "logs/HEAD"]).filter(|path| Path::new(path).exists());
        moves.iter().for_each(|path| println!("cargo::rerun-if-changed={path}"));
    }
    println!("cargo::rustc-env=PALISADE_COMMIT={}", commit().unwrap_or_else(|| "unknown".to_owned()));
    if env::var_os("DEP_PALISADE_CONSOLE_BUILT").is_none() {
        println!(
            "cargo::warning=built without the console: install Node 20 or newer, then run `make build` or \
             repeat `cargo install` with --force"
        );
    }
}

fn commit() -> Option<String> {
    let commit = git(&["rev-parse", "--short=12", "HEAD"])?;
    let changes = git(&["--no-optional-locks", "status", "--porcelain", "--untracked-files=no"])?;
    Some(if changes.is_empty() { commit } else { format!("{commit}, changed") })
}

/// `None` for sources without history, even inside another repository.
fn git(arguments: &[&str]) -> Option<String> {
    let output = Path::new(".git").exists().then(|| Command::new("git").args(arguments).output())?.ok()?;
    output.status.success().then(|| String::from_utf8_lossy(&output.stdout).trim().to_owned())
}
