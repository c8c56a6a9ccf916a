//! `palisade server cp`: copies a file or a folder into a container, or out of it or of its
//! snapshots. The data is streamed as a tar archive, and gets its final name only once it is
//! complete.

#![expect(
    clippy::disallowed_methods,
    reason = "the command line is a shell: it reads and writes files"
)]

mod staging;

use std::io::{self, BufWriter, Write};
use std::path::{Path, PathBuf};
use std::{fs, thread};

use anyhow::{Context, anyhow};
use api_types::compute::Uploaded;
use clap::Args;
use serde::Serialize;
use serde::de::DeserializeOwned;
use tokio::signal::unix::{SignalKind, signal};
use tokio::sync::mpsc;

use self::staging::Staging;
pub(crate) use self::staging::refuse_copied_link;
use crate::client::{ChangeRequest, ClientError, percent_encoded};
use crate::print::escape_for_terminal;
use crate::progress::ProgressWriter;
use crate::requests::parse_and_record_response;
use crate::{Failure, Host, block_on, body_or_failure, output};

/// The bytes of one part of an upload.
const PART_BYTES: usize = 128 << 10;
/// The name of standard input or output in place of a file.
pub(super) const STANDARD_STREAM: &str = "-";
const INTERRUPTED: &str = "the copy was interrupted";

#[derive(Args)]
pub struct Arguments {
    /// A file or a folder here, - for standard input, or NAME:/PATH in a server
    source: String,
    /// NAME:/PATH in a server, a file or a folder here, or - for standard output
    destination: String,
    /// Copy out of the snapshot with this label, or the recovery point or backup with this id
    #[arg(long, value_name = "SNAPSHOT")]
    from: Option<String>,
    #[command(flatten)]
    host: Host,
}

/// The JSON result of a copy.
#[derive(Serialize)]
struct Copied<'a> {
    source: &'a str,
    destination: &'a str,
}

/// A path in a server.
struct ServerPath<'a> {
    server: &'a str,
    path: &'a str,
}

impl<'a> ServerPath<'a> {
    /// Parses `NAME:/PATH`. A local file with such a name must be written `./NAME:/PATH`.
    fn parse(argument: &'a str) -> Option<Self> {
        let (server, path) = argument.split_once(':')?;
        (!server.is_empty() && !server.contains('/') && path.starts_with('/'))
            .then_some(Self { server, path })
    }

    fn query(&self, local: &str) -> String {
        let is_archive = local != STANDARD_STREAM;
        format!("path={}&archive={is_archive}", percent_encoded(self.path))
    }
}

pub(crate) fn run(
    Arguments {
        source,
        destination,
        from,
        host,
    }: &Arguments,
) -> Result<(), Failure> {
    if destination == STANDARD_STREAM && output::is_json() {
        let advice = "standard output cannot hold both the file and JSON; name a file, or leave --format out";
        return Err(Failure::Usage(advice.to_owned()));
    }
    match (ServerPath::parse(source), ServerPath::parse(destination), from) {
        (None, Some(target), None) => upload(host, source, &target),
        (Some(file), None, _) => {
            let from = from.as_ref().map(|point| format!("&from={}", percent_encoded(point))).unwrap_or_default();
            let path = api_path!(DOWNLOAD_FROM_SERVER, file.server);
            let url = format!("{path}?{}{from}", file.query(destination));
            download(host, &url, file.path, destination)
        }
        (None, Some(_), Some(_)) => Err(Failure::Usage(
            "--from is for copying out of a server, as in `palisade server cp pbx1:/etc/hosts . --from monday`"
                .to_owned(),
        )),
        _ => Err(Failure::Usage(format!(
            "exactly one of '{}' and '{}' must be a full path in a server, such as pbx1:/etc/hosts",
            escape_for_terminal(source),
            escape_for_terminal(destination)
        ))),
    }?;
    output::merge_into_result(&Copied {
        source,
        destination,
    });
    Ok(())
}

/// Says that a stream has broken off, unless its connection was never made.
pub(super) fn interruption_failure(error: ClientError, what: &str) -> Failure {
    if let ClientError::Http(cause) = error {
        anyhow!(cause).context(what.to_owned()).into()
    } else {
        error.into()
    }
}

/// Runs a copy until it finishes, or until Ctrl-C or SIGTERM aborts it.
pub(super) fn run_until_signal<T>(copy: impl Future<Output = T>) -> Result<T, Failure> {
    block_on(async {
        let listen = |kind| signal(kind).context("listen for signals");
        let mut interrupt = listen(SignalKind::interrupt())?;
        let mut terminate = listen(SignalKind::terminate())?;
        tokio::select! {
            result = copy => Ok::<T, anyhow::Error>(result),
            _ = interrupt.recv() => Err(anyhow!(INTERRUPTED)),
            _ = terminate.recv() => Err(anyhow!(INTERRUPTED)),
        }
    })
}

/// A writer that passes its data to the task that uploads it.
struct UploadWriter(mpsc::Sender<io::Result<Vec<u8>>>);

impl Write for UploadWriter {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        self.0
            .blocking_send(Ok(bytes.to_vec()))
            .map_err(|_| io::ErrorKind::BrokenPipe)?;
        Ok(bytes.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

fn read_failure(source: &str, error: &io::Error) -> Failure {
    Failure::Usage(format!("read '{}': {error}", escape_for_terminal(source)))
}

fn upload(host: &Host, source: &str, target: &ServerPath<'_>) -> Result<(), Failure> {
    let real_path = (source != STANDARD_STREAM)
        .then(|| fs::canonicalize(source))
        .transpose();
    let real_path = real_path.map_err(|error| read_failure(source, &error))?;
    let mut named_path = PathBuf::from(source);
    let mut query = target.query(source);
    let folder = Path::new(target.path);
    // As with `cp`, `conf/.` means the contents: they arrive as the target itself, in its parent.
    if source.ends_with("/.") {
        let advice = "the contents of a folder cannot be copied to /; copy each of its entries";
        let path = folder
            .file_name()
            .and(folder.parent())
            .and_then(Path::to_str);
        let path = path.ok_or_else(|| Failure::Usage(advice.to_owned()))?;
        query = ServerPath {
            path: &format!("{}/.", path.trim_end_matches('/')),
            ..*target
        }
        .query(source);
        named_path = folder.to_owned();
    }
    query.push_str("&list_replaced=true");
    let request = api_change!(UPLOAD_TO_SERVER, target.server).with_query(&query);
    let total_bytes = real_path
        .as_ref()
        .and_then(|real_path| real_path.metadata().ok())
        .filter(fs::Metadata::is_file)
        .map(|file| file.len());
    let sending = send_stream(host, &request, source, move |out| match &real_path {
        Some(real_path) => write_archive(
            real_path,
            &named_path,
            ProgressWriter::new(out, "copying", total_bytes),
        ),
        None => io::copy(&mut io::stdin(), out).map(drop),
    });
    // Ctrl-C also ends the program that feeds standard input. If this process outlived the signal,
    // it could mistake that for the end of the file, and save half of it.
    let uploaded: Option<Uploaded> = if source == STANDARD_STREAM {
        block_on(sending)
    } else {
        run_until_signal(sending)?
    }?;
    let Uploaded {
        replaced,
        replaced_count,
    } = uploaded.unwrap_or_default();
    for path in replaced.iter() {
        eprintln!("replaced {}", escape_for_terminal(path));
    }
    if replaced.len() < replaced_count {
        eprintln!("replaced {replaced_count} files in all");
    }
    Ok(())
}

/// Sends what `write` reads from `source` as the body of a request, and returns the answer.
pub(super) async fn send_stream<T: DeserializeOwned>(
    host: &Host,
    request: &ChangeRequest,
    source: &str,
    write: impl FnOnce(&mut dyn Write) -> io::Result<()> + Send + 'static,
) -> Result<T, Failure> {
    let client = host.client()?;
    let (sender, parts) = mpsc::channel(2);
    let (error_sender, mut read_error) = tokio::sync::oneshot::channel();
    thread::spawn(move || {
        let mut out = BufWriter::with_capacity(PART_BYTES, UploadWriter(sender.clone()));
        if let Err(error) = write(&mut out).and_then(|()| out.flush()) {
            drop(error_sender.send(error));
            drop(sender.blocking_send(Err(io::ErrorKind::ConnectionAborted.into())));
        }
    });
    let answer = client
        .upload(request, parts)
        .await
        .map_err(|error| match read_error.try_recv() {
            Ok(cause) if cause.kind() != io::ErrorKind::BrokenPipe => read_failure(source, &cause),
            Ok(_) | Err(_) => interruption_failure(error, INTERRUPTED),
        });
    parse_and_record_response(answer?)
}

/// Writes an archive whose one top entry has the name that was typed. Links inside stay links.
fn write_archive(real_path: &Path, named_path: &Path, out: impl Write) -> io::Result<()> {
    let name = Path::new(
        named_path
            .file_name()
            .or(real_path.file_name())
            .unwrap_or("root".as_ref()),
    );
    let mut archive = tar::Builder::new(out);
    archive.follow_symlinks(false);
    archive.sparse(false);
    match fs::metadata(real_path)? {
        metadata if metadata.is_dir() => archive.append_dir_all(name, real_path)?,
        metadata if metadata.is_file() => archive.append_path_with_name(real_path, name)?,
        _ => {
            return Err(io::Error::other(
                "it is no file and no folder; give its data as - on standard input",
            ));
        }
    }
    archive.finish()
}

fn download(host: &Host, url: &str, guest_path: &str, destination: &str) -> Result<(), Failure> {
    let client = host.client()?;
    let fetch = |out: &mut (dyn Write + Send)| {
        let answer = run_until_signal(client.fetch_file(url, out))?;
        body_or_failure(answer.map_err(|error| interruption_failure(error, INTERRUPTED))?).map(drop)
    };
    if destination == STANDARD_STREAM {
        return fetch(&mut crate::print::Output)
            .and_then(|()| Ok(io::stdout().flush().context("print the file")?));
    }
    let unwritable = |error: io::Error| {
        anyhow!(
            "write '{}': {}",
            escape_for_terminal(destination),
            escape_for_terminal(&error.to_string())
        )
    };
    let staging =
        Staging::beside(Path::new(destination), Path::new(guest_path)).map_err(unwritable)?;
    let (reader, mut writer) = io::pipe().map_err(unwritable)?;
    let (fetch_result, unpack_result) = thread::scope(|scope| {
        let unpacking = scope.spawn(|| staging.unpack(reader));
        let fetch_result = fetch(&mut ProgressWriter::new(&mut writer, "copying", None));
        // If unpacking has failed first, report its error, since it also ended the download.
        let has_failed_first = writer.write(&[0]).is_err();
        drop(writer);
        let unpack_result = unpacking
            .join()
            .unwrap_or_else(|_| Err(io::ErrorKind::Other.into()));
        (
            if has_failed_first && unpack_result.is_err() {
                Ok(())
            } else {
                fetch_result
            },
            unpack_result,
        )
    });
    fetch_result?;
    Ok(unpack_result
        .and_then(|()| staging.commit())
        .map_err(unwritable)?)
}
