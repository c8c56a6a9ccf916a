//! Finds the commit for `palisade --version`, chooses how the program is linked, and warns of a
//! missing console. Cargo prints the warning of this package after those of all others.

#![expect(
    clippy::disallowed_methods,
    reason = "a build script reads its environment and asks programs"
)]

use std::env;
use std::path::Path;
use std::process::Command;

/// `make build` sets it to 1. Other builds name no commit, so that a commit alone compiles nothing.
const NAME_COMMIT: &str = "PALISADE_NAME_COMMIT";

/// Paths whose change rebuilds the program anyway, so that watching them costs nothing.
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
    let commit = if is_for_users { watched_commit() } else { None };
    println!(
        "cargo::rustc-env=PALISADE_COMMIT={}",
        commit.as_deref().unwrap_or("unknown")
    );
    for option in linker_options() {
        println!("cargo::rustc-link-arg-bins=-Wl,{option}");
    }
    if env::var_os("DEP_PALISADE_CONSOLE_BUILT").is_none() {
        println!(
            "cargo::warning=built without the console: install Node 20 or newer, then run `make build` or \
             repeat `cargo install` with --force"
        );
    }
}

/// Options that make the program smaller.
fn linker_options() -> Vec<&'static str> {
    let env_is = |variable, value| env::var(variable).is_ok_and(|found| found == value);
    if !env_is("TARGET", "x86_64-unknown-linux-gnu") || !env_is("HOST", "x86_64-unknown-linux-gnu")
    {
        return Vec::new();
    }
    let mut options = Vec::new();
    if glibc_version().is_some_and(|version| [2, 36] <= version) {
        options.push("-z,pack-relative-relocs");
    }
    // Functions with the same code become one, which would give backtraces wrong names.
    if env_is("PROFILE", "release") && env_is("DEBUG", "false") && links_with_lld() {
        options.push("--icf=all");
    }
    options
}

/// The Rust of rustup brings `lld`. That of a distribution may use GNU `ld`, which has no `--icf`.
fn links_with_lld() -> bool {
    let libraries = env::var("RUSTC")
        .ok()
        .and_then(|rustc| output_of(&rustc, &["--print", "target-libdir"]));
    libraries.is_some_and(|folder| Path::new(&folder).with_file_name("bin/gcc-ld").exists())
}

fn glibc_version() -> Option<[u32; 2]> {
    let text = output_of("getconf", &["GNU_LIBC_VERSION"])?;
    let mut numbers = text.strip_prefix("glibc ")?.split('.');
    Some([numbers.next()?.parse().ok()?, numbers.next()?.parse().ok()?])
}

/// Also has Cargo run this script again when the answer may have changed.
fn watched_commit() -> Option<String> {
    let reflog =
        git(&["rev-parse", "--git-path", "logs/HEAD"]).filter(|path| Path::new(path).exists());
    for path in SOURCES.into_iter().chain(reflog.as_deref()) {
        println!("cargo::rerun-if-changed={path}");
    }
    let commit = git(&["rev-parse", "--short=12", "HEAD"])?;
    let changes = git(&[
        "--no-optional-locks",
        "status",
        "--porcelain",
        "--untracked-files=no",
    ])?;
    Some(if changes.is_empty() {
        commit
    } else {
        format!("{commit}, changed")
    })
}

/// `None` for sources without history, even inside another repository.
fn git(arguments: &[&str]) -> Option<String> {
    Path::new(".git")
        .exists()
        .then(|| output_of("git", arguments))?
}

fn output_of(program: &str, arguments: &[&str]) -> Option<String> {
    let output = Command::new(program).args(arguments).output().ok()?;
    output
        .status
        .success()
        .then(|| String::from_utf8_lossy(&output.stdout).trim().to_owned())
}
