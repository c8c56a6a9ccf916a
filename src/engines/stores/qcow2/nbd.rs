//! Writes a disk of layers into a new qcow2 file through `qemu-nbd`. `qemu-img` could read it only
//! from a raw copy, which would double the time and the space that a takeover needs.

use std::io::{self, Read, Write};
use std::os::unix::net::UnixStream;
use std::path::Path;
use std::time::Duration;

use log_format::event::Problem;

use super::extents;
use super::layers::Disk;
use crate::context::CallContext;
use crate::process::wait_for;
use crate::program::{self, command};
use crate::stores::DISK;
use crate::wire::ShortPath;

const SOCKET: &str = "nbd.sock";
const CHUNK_BYTES: u64 = 2 << 20;
/// How long `qemu-nbd` may take to listen.
const START_TIMEOUT: Duration = Duration::from_secs(60);
/// The client's part of the NBD handshake: the flags for "fixed newstyle" without padding, and the
/// option that selects the unnamed export.
const GREETING: &[u8] = b"\0\0\0\x03IHAVEOPT\0\0\0\x01\0\0\0\0";
const REQUEST_MAGIC: u32 = 0x2560_9513;
const WRITE: u32 = 1;
const DISCONNECT: u32 = 2;
const FLUSH: u32 = 3;

/// Makes the file [`DISK`] in `folder`.
pub(super) fn write_qcow2(
    disk: &Disk,
    folder: &Path,
    context: &CallContext,
) -> Result<(), Problem> {
    let size = disk.length.to_string();
    program::run(
        command("qemu-img")
            .current_dir(folder)
            .args(["create", "-q", "-f", "qcow2", DISK, &size]),
        context,
    )?;
    let mut server = command("qemu-nbd");
    server.current_dir(folder).args([
        "--format=qcow2",
        &format!("--socket=/proc/self/cwd/{SOCKET}"),
        DISK,
    ]);
    program::read_from(&mut server, context, |_| {
        let mut socket = connect(&folder.join(SOCKET))?;
        let total = extents::total_bytes(&disk.extents);
        let mut done = 0;
        let mut chunk = Vec::new();
        for (range, _) in &disk.extents {
            for offset in range.clone().step_by(CHUNK_BYTES as usize) {
                chunk.resize(CHUNK_BYTES.min(range.end - offset) as usize, 0);
                disk.read(offset, &mut chunk)?;
                send(&mut socket, WRITE, offset, &chunk).and_then(|()| read_reply(&mut socket))?;
                done += chunk.len() as u64;
                context.check_cancelled().map_err(io::Error::other)?;
                context.report_progress(done, Some(total));
            }
        }
        send(&mut socket, FLUSH, 0, &[]).and_then(|()| read_reply(&mut socket))?;
        send(&mut socket, DISCONNECT, 0, &[])
    })
}

fn connect(path: &Path) -> io::Result<UnixStream> {
    let path = ShortPath::to(path)?;
    let mut socket = Err(io::ErrorKind::TimedOut.into());
    wait_for(START_TIMEOUT, || {
        socket = UnixStream::connect(&path);
        socket.is_ok()
    });
    let mut socket = socket?;
    // The server sends two magic numbers and its flags, and then the export's size and flags.
    socket.read_exact(&mut [0; 18])?;
    socket.write_all(GREETING)?;
    socket.read_exact(&mut [0; 10]).map(|()| socket)
}

fn send(socket: &mut UnixStream, kind: u32, offset: u64, data: &[u8]) -> io::Result<()> {
    let cookie = [0; 8];
    let length = (data.len() as u32).to_be_bytes();
    let head = [
        &REQUEST_MAGIC.to_be_bytes()[..],
        &kind.to_be_bytes(),
        &cookie,
        &offset.to_be_bytes(),
        &length,
    ];
    socket
        .write_all(&head.concat())
        .and_then(|()| socket.write_all(data))
}

fn read_reply(socket: &mut UnixStream) -> io::Result<()> {
    // A simple reply has a magic number, an errno and the request's cookie.
    let mut reply = [[0; 4]; 4];
    socket.read_exact(reply.as_flattened_mut())?;
    match i32::from_be_bytes(reply[1]) {
        0 => Ok(()),
        number => Err(io::Error::from_raw_os_error(number)),
    }
}
