//! Checks whether the console was built. A debug build and its tests need no Node; an optimised
//! build, such as that of `cargo install`, builds a missing console if it can.
//!
//! With `PALISADE_REQUIRE_CONSOLE=1` (releases, the whole test run) a missing console is an error.
//! Otherwise the binary carries a page that says how to build it.

#![expect(
    clippy::disallowed_methods,
    reason = "a build script reads its environment and runs npm"
)]

use std::path::Path;
use std::process::{Command, Stdio};
use std::{env, fs};

const DIST: &str = "dist";

fn main() -> Result<(), String> {
    // Cargo treats a missing path as changed at every build, so create an empty folder.
    drop(fs::create_dir_all(DIST));
    println!("cargo:rerun-if-changed={DIST}");
    let is_built = || Path::new(DIST).join("index.html").is_file();
    let is_optimised = env::var("PROFILE").is_ok_and(|profile| profile == "release");
    if is_built() || (is_optimised && build_console() && is_built()) {
        // For the build script of the program, which runs after this one.
        println!("cargo:built=1");
        return Ok(());
    }
    // Watched only while there is no console: otherwise each make target that sets it would build
    // the binary again.
    println!("cargo:rerun-if-env-changed=PALISADE_REQUIRE_CONSOLE");
    if env::var("PALISADE_REQUIRE_CONSOLE").is_ok_and(|value| value == "1") {
        return Err(
            "the console is not built: run `npm ci && npm run build` in api/console".to_owned(),
        );
    }
    Ok(())
}

fn build_console() -> bool {
    let npm = |arguments: &[&str]| {
        // Cargo would read npm's standard output as build instructions.
        let status = Command::new("npm")
            .args(arguments)
            .stdout(Stdio::null())
            .status();
        status.is_ok_and(|status| status.success())
    };
    let has_modules = Path::new("node_modules/.package-lock.json").is_file();
    (has_modules || npm(&["ci", "--include=dev", "--no-audit", "--no-fund"]))
        && npm(&["run", "build"])
}
