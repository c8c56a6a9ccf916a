//! Compiles the classifiers for the ports of servers.
//!
//! Without clang the binary has no such programs: it counts no audio, and stops a server whose
//! lease has run out. `PALISADE_REQUIRE_XDP=1` makes that an error, as for the firewall's program.

#![expect(
    clippy::disallowed_methods,
    reason = "a build script reads the environment, and runs clang"
)]

use std::env;
use std::error::Error;
use std::path::Path;
use std::process::Command;

fn main() -> Result<(), Box<dyn Error>> {
    compile(
        "network/deadline/palisade_lease.c",
        "palisade_lease.o",
        "a server is stopped at the end of its lease",
    )?;
    compile(
        "network/audio/palisade_audio.c",
        "palisade_audio.o",
        "the quality of calls is unknown",
    )
}

fn compile(source: &str, object: &str, consequence: &str) -> Result<(), Box<dyn Error>> {
    println!("cargo::rerun-if-changed={source}");
    let object = Path::new(&env::var("OUT_DIR")?).join(object);
    let mut clang = Command::new("clang");
    clang.args([
        "-O2", "-Wall", "-Wextra", "-Werror", "-target", "bpf", "-mcpu=v3", "-c", source, "-o",
    ]);
    let cause = match clang.arg(&object).output() {
        Ok(output) if output.status.success() => return Ok(()),
        Ok(output) => String::from_utf8_lossy(&output.stderr)
            .lines()
            .next()
            .unwrap_or_default()
            .to_owned(),
        Err(error) => format!("{error}; install the package clang"),
    };
    println!("cargo::rerun-if-env-changed=PALISADE_REQUIRE_XDP");
    if env::var("PALISADE_REQUIRE_XDP").is_ok_and(|value| value == "1") {
        return Err(format!("cannot compile {source}: {cause}").into());
    }
    println!("cargo::warning=cannot compile {source}: {cause}; {consequence}");
    Ok(std::fs::write(object, [])?)
}
