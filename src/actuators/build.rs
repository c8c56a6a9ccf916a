//! Compiles the firewall's XDP program if clang is there.
//!
//! With `PALISADE_REQUIRE_XDP=1` (releases, the whole test run) a missing clang is an error;
//! without, the binary has no such program, reports that, and drops through nftables alone.

#![expect(
    clippy::disallowed_methods,
    reason = "cargo tells a build script where to write through the environment, and clang is a process"
)]

use std::path::Path;
use std::process::Command;

const XDP_SOURCE: &str = "xdp/palisade_xdp.c";

fn main() -> Result<(), Box<dyn std::error::Error>> {
    println!("cargo::rerun-if-changed={XDP_SOURCE}");
    let object = Path::new(&std::env::var("OUT_DIR")?).join("palisade_xdp.o");
    let Err(reason) = compile_xdp(&object) else {
        return Ok(());
    };
    // The variable is watched only if there is no program. Otherwise each make target that sets it
    // would build the binary again.
    println!("cargo::rerun-if-env-changed=PALISADE_REQUIRE_XDP");
    if std::env::var("PALISADE_REQUIRE_XDP").is_ok_and(|value| value == "1") {
        return Err(reason.into());
    }
    println!("cargo::warning={reason}; attackers are dropped by nftables alone");
    Ok(std::fs::write(object, [])?)
}

fn compile_xdp(object: &Path) -> Result<(), String> {
    // Version 3 of the instruction set is the newest that Linux 5.10 knows.
    let arguments = [
        "-O2", "-Wall", "-Wextra", "-Werror", "-target", "bpf", "-mcpu=v3", "-c", XDP_SOURCE, "-o",
    ];
    let output = Command::new("clang")
        .args(arguments)
        .arg(object)
        .output()
        .map_err(|error| format!("no XDP program: clang: {error}; install the package clang"))?;
    if output.status.success() {
        return Ok(());
    }
    let stderr = String::from_utf8_lossy(&output.stderr);
    Err(format!(
        "no XDP program: clang fails: {}",
        stderr.lines().next().unwrap_or_default()
    ))
}
