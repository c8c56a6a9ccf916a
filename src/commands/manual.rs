//! `palisade manual`: the help texts as pages for `man`.

#![expect(
    clippy::disallowed_methods,
    reason = "the command line is a shell: it writes files"
)]

use std::path::{Path, PathBuf};
use std::{fs, io};

use anyhow::Context;
use clap::{Args, Command};
use cli::{Failure, output};

#[derive(Args)]
pub(super) struct Manual {
    /// Folder to write to, such as /usr/local/share/man/man1
    #[arg(long, value_name = "DIR")]
    out: PathBuf,
}

pub(super) fn write_manual(Manual { out }: &Manual, program: Command) -> Result<(), Failure> {
    let mut program = program.disable_help_subcommand(true);
    program.build();
    let written = fs::create_dir_all(out).and_then(|()| write_pages(&program, out));
    written.with_context(|| format!("write into {}", out.display()))?;
    output::set_result_member("folder", &out.to_string_lossy());
    Ok(())
}

fn write_pages(command: &Command, out: &Path) -> io::Result<()> {
    for subcommand in command
        .get_subcommands()
        .filter(|subcommand| !subcommand.is_hide_set())
    {
        write_pages(subcommand, out)?;
    }
    let page = clap_mangen::Man::new(command.clone());
    let mut roff = Vec::new();
    page.render(&mut roff)?;
    // The generator calls the end of a help text EXTRA, and would justify its lines.
    let mut roff = String::from_utf8_lossy(&roff).into_owned();
    for heading in [".SH EXTRA\nExample:\n", ".SH EXTRA\nExamples:\n"] {
        roff = roff.replace(heading, ".SH EXAMPLES\n.nf\n");
    }
    fs::write(out.join(page.get_filename()), roff)
}
