//! A server's console log. LXC appends to `console.log`, and renames a full file to
//! `console.log.1`. Containers of earlier Palisade versions have no second file: LXC truncates the
//! first.

use std::fs::{self, File};
use std::io::{self, Read, Seek, Write};
use std::os::unix::fs::{FileExt, MetadataExt};
use std::path::{Path, PathBuf};
use std::time::SystemTime;

use log_format::time::Timestamp;

use crate::records;

const FILE: &str = "console.log";
pub(crate) const OLDER_FILE: &str = "console.log.1";
/// The size at which the log is rotated: `lxc.console.size`.
pub(crate) const FILE_BYTES: u64 = 1 << 20;
/// The prefix of the log line that marks a start of the server.
const START_MARK: &str = "--- the server starts at ";
/// How many bytes from the end of a server's output are searched for its last lines.
pub(crate) const TAIL_BYTES: usize = 4_096;
/// How many bytes from the end of the output are searched for messages about the boot.
const BOOT_TAIL_BYTES: usize = 32 << 10;
const MAX_LAST_LINES: usize = 5;
const MAX_LINE_CHARACTERS: usize = 200;

/// Reads the log from its beginning, and then whatever is added to it.
pub(crate) struct ConsoleReader {
    folder: PathBuf,
    /// The file that was read last. Its position is the end of what was read.
    file: Option<File>,
}

/// Adds the line that marks a start to the log in a server's folder. The container must not run.
pub(crate) fn mark_start(folder: &Path) {
    let path = folder.join(FILE);
    let seconds = SystemTime::UNIX_EPOCH
        .elapsed()
        .unwrap_or_default()
        .as_secs();
    let time = Timestamp::from_seconds(seconds)
        .to_string()
        .replace(".000000", "");
    let line = format!("{START_MARK}{time} ---\r\n");
    let append = || {
        rotate(folder, line.len() + 2)?;
        let mut file = File::options()
            .read(true)
            .append(true)
            .create(true)
            .open(&path)?;
        let mut last_byte = [b'\n'];
        file.read_at(&mut last_byte, file.metadata()?.len().saturating_sub(1))?;
        let line_end = if last_byte == [b'\n'] { "" } else { "\r\n" };
        file.write_all(format!("{line_end}{line}").as_bytes())
    };
    // A full disk must not keep a server from starting only because of this line.
    if let Err(error) = append() {
        tracing::warn!("cannot mark a start in {}: {error}", path.display());
    }
}

/// Appends the output of a virtual machine or a snapshot hook to the log.
pub(crate) fn append(folder: &Path, bytes: &[u8]) -> io::Result<()> {
    rotate(folder, bytes.len())?;
    File::options()
        .append(true)
        .create(true)
        .open(folder.join(FILE))?
        .write_all(bytes)
}

/// Rotates the log if `bytes` more would not fit. LXC stops writing to a file that is too large.
fn rotate(folder: &Path, bytes: usize) -> io::Result<()> {
    let is_full = fs::metadata(folder.join(FILE))
        .is_ok_and(|metadata| metadata.len() + bytes as u64 >= FILE_BYTES);
    if is_full {
        fs::rename(folder.join(FILE), folder.join(OLDER_FILE))
    } else {
        Ok(())
    }
}

/// The end of what the container has printed since its last start.
pub(crate) fn last_output(folder: &Path) -> String {
    since_last_start(records::tail(&folder.join(FILE)))
}

/// The last lines that the container has printed since its last start.
pub(crate) fn last_lines(folder: &Path) -> Vec<String> {
    last_lines_of(&since_last_start(records::last_bytes(
        &folder.join(FILE),
        TAIL_BYTES,
    )))
}

/// The last five lines that are not blank, each cut to a length that fits a message.
pub(crate) fn last_lines_of(output: &str) -> Vec<String> {
    let lines = output
        .lines()
        .map(str::trim_end)
        .filter(|line| !line.is_empty())
        .rev()
        .take(MAX_LAST_LINES);
    let mut lines =
        Vec::from_iter(lines.map(|line| line.chars().take(MAX_LINE_CHARACTERS).collect()));
    lines.reverse();
    lines
}

/// The length of the current log file. It changes when the server prints more.
pub(crate) fn length(folder: &Path) -> u64 {
    fs::metadata(folder.join(FILE)).map_or(0, |metadata| metadata.len())
}

/// Whether the server's last boot message says that systemd is in emergency mode; `None` if the end
/// of the output has no such message. The emergency shell's process is no indicator, since it exits
/// without a terminal.
pub(crate) fn is_in_emergency(folder: &Path) -> Option<bool> {
    emergency_in(&records::last_bytes(&folder.join(FILE), BOOT_TAIL_BYTES))
}

fn emergency_in(output: &str) -> Option<bool> {
    output.lines().rev().find_map(|line| {
        let is_reached = line.contains("Reached target");
        let mentions_emergency = line.contains("Emergency Mode");
        if (is_reached && mentions_emergency) || line.contains("You are in emergency mode") {
            return Some(true);
        }
        let is_over = (mentions_emergency && line.contains("Stopped target"))
            || (is_reached && line.contains("Basic System"));
        (is_over || line.starts_with(START_MARK) || line.starts_with("Welcome to "))
            .then_some(false)
    })
}

fn since_last_start(tail: String) -> String {
    match tail.rsplit_once(START_MARK) {
        Some((_, run)) => run
            .split_once('\n')
            .map_or("", |(_, output)| output)
            .trim()
            .to_owned(),
        None => tail,
    }
}

impl ConsoleReader {
    pub(crate) fn new(folder: &Path) -> Self {
        Self {
            folder: folder.to_owned(),
            file: None,
        }
    }

    /// Copies what was added to the log since the last call.
    pub(crate) fn copy_new(&mut self, out: &mut impl Write) -> io::Result<()> {
        // Open the newer file first. If LXC renames it just then, one file is opened twice and none
        // is missed.
        let [newer, older] = [FILE, OLDER_FILE].map(|name| File::open(self.folder.join(name)).ok());
        let last_inode = self.file.as_ref().and_then(inode);
        let is_unchanged = last_inode.is_some() && newer.as_ref().and_then(inode) == last_inode;
        self.copy_rest(out)?;
        if is_unchanged {
            return Ok(());
        }
        for file in [older, newer].into_iter().flatten() {
            if inode(&file) != self.file.as_ref().and_then(inode) {
                self.file = Some(file);
                self.copy_rest(out)?;
            }
        }
        Ok(())
    }

    fn copy_rest(&mut self, out: &mut impl Write) -> io::Result<()> {
        let Some(file) = &mut self.file else {
            return Ok(());
        };
        if file.metadata()?.len() < file.stream_position()? {
            file.rewind()?;
        }
        io::copy(&mut file.take(FILE_BYTES), out).map(drop)
    }
}

fn inode(file: &File) -> Option<u64> {
    file.metadata().ok().map(|metadata| metadata.ino())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn emergency_mode_lasts_until_the_boot_goes_on_or_begins_again() {
        let boot = "Welcome to Debian\r\n[  OK  ] Reached target \x1b[0;1;39memergency.target\x1b[0m - Emergency Mode.\r\n";
        let after = |line: &str| {
            emergency_in(&format!(
                "{boot}{line}\r\n[  OK  ] Finished ldconfig.service\r\n"
            ))
        };
        assert_eq!(
            [after(""), after("[  OK  ] Reached target Sockets.")],
            [Some(true); 2]
        );
        assert_eq!(
            [
                after(START_MARK),
                after("[  OK  ] Reached target Basic System.")
            ],
            [Some(false); 2]
        );
        assert_eq!(emergency_in("an emergency call"), None);
    }

    #[test]
    fn a_reader_gets_each_byte_once_when_the_log_is_renamed_or_emptied() {
        let folder = std::env::temp_dir().join(format!("console-{}", std::process::id()));
        fs::create_dir(&folder).unwrap();
        let path = folder.join(FILE);
        let mut reader = ConsoleReader::new(&folder);
        let append = |text: &str| {
            File::options()
                .append(true)
                .create(true)
                .open(&path)
                .unwrap()
                .write_all(text.as_bytes())
                .unwrap()
        };
        let rotate = |text: &str| {
            fs::rename(&path, folder.join(OLDER_FILE))
                .map(|()| append(text))
                .unwrap()
        };
        let mut new_text = || {
            let mut bytes = Vec::new();
            reader.copy_new(&mut bytes).unwrap();
            String::from_utf8(bytes).unwrap()
        };
        assert_eq!(new_text(), "");
        append("a");
        rotate("b");
        assert_eq!([new_text(), new_text()], ["ab", ""]);
        append("c");
        rotate("d");
        rotate("eee");
        assert_eq!(new_text(), "cdeee");
        fs::write(&path, "f").unwrap();
        assert_eq!(new_text(), "f");

        mark_start(&folder);
        assert_eq!(last_output(&folder), "");
        append("last words\r\n");
        assert_eq!(last_output(&folder), "last words");
        fs::write(&path, vec![b'x'; FILE_BYTES as usize]).unwrap();
        mark_start(&folder);
        assert!(fs::read_to_string(&path).unwrap().starts_with(START_MARK));
        fs::remove_dir_all(&folder).unwrap();
    }
}
