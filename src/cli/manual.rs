//! `palisade completions` and `palisade manual`: the help texts for shells and for `man`.

use std::io::Write;
use std::path::PathBuf;

use anyhow::Context;
use clap::{Args, Command, ValueEnum};

use super::Failure;
use super::print::Output;

#[derive(Args)]
pub(super) struct Completions {
    /// Shell that will read the script
    #[arg(value_enum)]
    shell: Shell,
}

#[derive(Clone, Copy, ValueEnum)]
enum Shell {
    Bash,
    Zsh,
    Fish,
}

#[derive(Args)]
pub(super) struct Manual {
    /// Folder to write to, such as /usr/local/share/man/man1
    #[arg(long, value_name = "DIR")]
    out: PathBuf,
}

pub(super) fn completions(arguments: &Completions, mut program: Command) -> Result<(), Failure> {
    let shell = match arguments.shell {
        Shell::Bash => clap_complete::Shell::Bash,
        Shell::Zsh => clap_complete::Shell::Zsh,
        Shell::Fish => clap_complete::Shell::Fish,
    };
    // The generator panics if it cannot write, so it writes to memory.
    let mut script = Vec::new();
    clap_complete::generate(shell, &mut program, "palisade", &mut script);
    Ok(Output.write_all(&script).context("print the script")?)
}

pub(super) fn manual(Manual { out }: &Manual, program: Command) -> Result<(), Failure> {
    let written = std::fs::create_dir_all(out).and_then(|()| clap_mangen::generate_to(program, out));
    Ok(written.with_context(|| format!("write into {}", out.display()))?)
}
