//! The kernel's tables in `/proc`.
//!
//! Guests and users choose names that appear there, with any bytes. So each line of a list is
//! parsed alone, and one that cannot be parsed is left out.

#![expect(
    clippy::disallowed_methods,
    reason = "this shell reads the kernel's tables"
)]

use std::ffi::OsString;
use std::fs::{self, File};
use std::io::{self, BufRead, BufReader, Read};
use std::net::SocketAddr;
use std::os::unix::ffi::OsStringExt;
use std::path::{Path, PathBuf};

use log_format::event::Protocol;
use procfs_core::net::{TcpNetEntries, TcpState};
use procfs_core::process::MountInfo;
pub use procfs_core::process::Stat;
use procfs_core::{ExplicitSystemInfo, FromRead, FromReadSI, KernelStats, LoadAverage, Meminfo};

/// The maximum number of lines that are read from one table of sockets. Listening sockets come
/// first.
const MAX_SOCKETS: usize = 65_536;
/// Made-up system information. The parsers that are called here use only its byte order.
const SYSTEM: ExplicitSystemInfo = ExplicitSystemInfo {
    boot_time_secs: 0,
    ticks_per_second: 100,
    page_size: 4_096,
    is_little_endian: cfg!(target_endian = "little"),
};

/// A mounted file system.
#[derive(Debug, Clone, Default)]
pub struct Mount {
    /// What is mounted, such as `/dev/sda1`.
    pub source: String,
    pub mount_point: PathBuf,
    /// The file system's type.
    pub kind: String,
    /// The device's major and minor number, such as `8:1`.
    pub device: String,
    /// Whether the mount or its file system is read-only.
    pub is_read_only: bool,
    /// The names of the file system's options.
    pub options: Vec<String>,
}

/// The mounts that this process sees, in the kernel's order. No file system is accessed, so a hung
/// one cannot block the call.
pub fn mounts() -> io::Result<Vec<Mount>> {
    Ok(parse_mounts(&fs::read("/proc/self/mountinfo")?))
}

fn parse_mounts(table: &[u8]) -> Vec<Mount> {
    let mount = |line: &[u8]| {
        let info = MountInfo::from_line(&escaped(line)).ok()?;
        let source = unescaped(info.mount_source.as_deref().unwrap_or("none"));
        Some(Mount {
            source: String::from_utf8_lossy(&source).into_owned(),
            mount_point: OsString::from_vec(unescaped(info.mount_point.to_str()?)).into(),
            kind: info.fs_type,
            device: info.majmin,
            is_read_only: info.mount_options.contains_key("ro")
                || info.super_options.contains_key("ro"),
            options: info.super_options.into_keys().collect(),
        })
    };
    table
        .split(|byte| *byte == b'\n')
        .filter_map(mount)
        .collect()
}

/// Escapes bytes beyond ASCII in octal, as the kernel escapes a space, because the parser accepts
/// only UTF-8.
fn escaped(line: &[u8]) -> String {
    let mut text = String::with_capacity(line.len());
    for byte in line {
        match byte.is_ascii() {
            true => text.push(char::from(*byte)),
            false => text.push_str(&format!("\\{byte:03o}")),
        }
    }
    text
}

/// Decodes the kernel's escapes (a backslash and three octal digits), which the parser leaves in
/// place.
fn unescaped(field: &str) -> Vec<u8> {
    let mut parts = field.split('\\');
    let mut bytes = Vec::from(parts.next().unwrap_or_default());
    for part in parts {
        let (digits, rest) = part.split_at_checked(3).unwrap_or((part, ""));
        bytes.extend(u8::from_str_radix(digits, 8).ok());
        bytes.extend(rest.bytes());
    }
    bytes
}

/// The machine's memory.
#[derive(Debug, Clone, Copy)]
pub struct Memory {
    pub total_bytes: u64,
    /// The memory that programs can get without swapping.
    pub available_bytes: Option<u64>,
}

/// Reads `/proc/meminfo`.
pub fn memory() -> io::Result<Memory> {
    let info = Meminfo::from_read(File::open("/proc/meminfo")?).map_err(io::Error::other)?;
    Ok(Memory {
        total_bytes: info.mem_total,
        available_bytes: info.mem_available,
    })
}

/// The clock ticks of all processors since the boot.
#[derive(Debug, Clone, Copy)]
pub struct ProcessorTicks {
    pub processors: usize,
    /// The ticks in which a processor had work. Waiting for a disk does not count.
    pub busy: u64,
    /// The ticks in which a processor had no work.
    pub idle: u64,
    /// The part of `busy` that a hypervisor gave to other machines.
    pub stolen: u64,
}

/// Reads `/proc/stat`.
pub fn processor_ticks() -> Option<ProcessorTicks> {
    parse_ticks(File::open("/proc/stat").ok()?)
}

fn parse_ticks(table: impl Read) -> Option<ProcessorTicks> {
    let KernelStats {
        total, cpu_time, ..
    } = KernelStats::from_read(table, &SYSTEM).ok()?;
    let stolen = total.steal.unwrap_or(0);
    let interrupts = total.irq.unwrap_or(0) + total.softirq.unwrap_or(0);
    Some(ProcessorTicks {
        processors: cpu_time.len(),
        // The time of guests is included in `user` and `nice`.
        busy: total.user + total.nice + total.system + interrupts + stolen,
        idle: total.idle + total.iowait.unwrap_or(0),
        stolen,
    })
}

/// The load average of the last 1, 5 and 15 minutes.
pub fn load_average() -> Option<[f64; 3]> {
    let load = LoadAverage::from_read(File::open("/proc/loadavg").ok()?).ok()?;
    // The kernel prints two decimals, which an `f32` has only roughly.
    Some([load.one, load.five, load.fifteen].map(|load| (f64::from(load) * 100.0).round() / 100.0))
}

/// Reads the file `stat` of a process or a thread; `None` if the process or thread has ended.
pub fn stat(file: &Path) -> Option<Stat> {
    Stat::from_read(File::open(file).ok()?).ok()
}

/// A socket of this network namespace.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Socket {
    pub local: SocketAddr,
    pub remote: SocketAddr,
    /// Whether the socket waits for connections, or for datagrams from any sender.
    pub is_listening: bool,
    pub is_established: bool,
    /// The inode by which the socket appears among a process's open files.
    pub inode: u64,
}

/// The sockets of IPv4, then those of IPv6 if the kernel has it.
pub fn sockets(protocol: Protocol) -> impl Iterator<Item = Socket> {
    let tables =
        ["", "6"].map(|family| File::open(format!("/proc/net/{}{family}", protocol.name())));
    let lines = |table| {
        BufReader::new(table)
            .lines()
            .map_while(Result::ok)
            .skip(1)
            .take(MAX_SOCKETS)
    };
    tables
        .into_iter()
        .flatten()
        .flat_map(lines)
        .filter_map(move |line| parse_socket(&line, protocol))
}

/// Parses one line of a table of sockets. The UDP table has the same columns and states as the TCP
/// table.
fn parse_socket(line: &str, protocol: Protocol) -> Option<Socket> {
    let with_heading = format!("\n{line}");
    let entry = TcpNetEntries::from_read(with_heading.as_bytes(), &SYSTEM)
        .ok()?
        .0
        .pop()?;
    let listening = if protocol == Protocol::Udp {
        TcpState::Close
    } else {
        TcpState::Listen
    };
    let canonical = |end: SocketAddr| SocketAddr::new(end.ip().to_canonical(), end.port());
    Some(Socket {
        local: canonical(entry.local_address),
        remote: canonical(entry.remote_address),
        is_listening: entry.state == listening,
        is_established: entry.state == TcpState::Established,
        inode: entry.inode,
    })
}

#[cfg(test)]
mod tests {
    use std::net::{TcpListener, UdpSocket};
    use std::os::unix::ffi::OsStrExt;

    use super::*;

    #[test]
    fn a_mount_point_may_have_any_bytes_and_an_odd_line_costs_only_itself() {
        let mounts = parse_mounts(
            b"30 1 8:1 / /srv/B\xfcro rw,relatime shared:1 - ext4 /dev/sda1 rw,emergency_ro\n\
              odd\n\
              31 1 0:5 / /srv/a\\040b\\011c\\012d\\134040\xc3\xa9 ro - nfs4 nas:/my\\040share rw\n\
              32 1 0:6 / /mnt rw - tmpfs  ro\n",
        );
        let mount_points = Vec::from_iter(
            mounts
                .iter()
                .map(|mount| mount.mount_point.as_os_str().as_bytes()),
        );
        assert_eq!(
            mount_points,
            [
                &b"/srv/B\xfcro"[..],
                b"/srv/a b\tc\nd\\040\xc3\xa9",
                b"/mnt"
            ]
        );
        assert_eq!(
            Vec::from_iter(mounts.iter().map(|mount| mount.is_read_only)),
            [false, true, true]
        );
        assert_eq!(mounts[0].device, "8:1");
        assert!(
            mounts[0]
                .options
                .iter()
                .any(|option| option == "emergency_ro")
        );
        assert_eq!(
            [&mounts[1].source, &mounts[1].kind],
            ["nas:/my share", "nfs4"]
        );
    }

    #[test]
    fn waiting_for_a_disk_is_no_work_and_guests_count_once() {
        let table = "cpu  30 0 15 160 25 1 2 4 20 0\ncpu0 1 1 1 1\ncpu1 1 1 1 1\nctxt 1\nbtime 1\nprocesses 1\n";
        let ticks = parse_ticks(table.as_bytes()).unwrap();
        assert_eq!(
            (ticks.processors, ticks.busy, ticks.idle, ticks.stolen),
            (2, 52, 185, 4)
        );
        assert!(parse_ticks(&b"cpu  1 x"[..]).is_none());
    }

    #[test]
    fn the_tables_of_this_kernel_are_read() {
        assert!(mounts().unwrap().iter().any(|mount| mount.kind == "proc"));
        let memory = memory().unwrap();
        assert!(
            memory.available_bytes.unwrap() <= memory.total_bytes && memory.total_bytes > 1 << 20
        );
        assert!(processor_ticks().unwrap().processors > 0);
        load_average().unwrap();
    }

    #[test]
    fn a_thread_may_have_any_name() {
        fs::write("/proc/thread-self/comm", b"a) \xff\n(b").unwrap();
        let stat = stat(Path::new("/proc/thread-self/stat")).unwrap();
        assert_eq!(stat.comm, "a) \u{fffd}\n(b");
        assert_eq!(
            stat.ppid.cast_unsigned(),
            std::os::unix::process::parent_id()
        );
    }

    #[test]
    fn a_socket_listens_or_is_established() {
        let udp = UdpSocket::bind("127.0.0.1:0").unwrap();
        let listener = TcpListener::bind("127.0.0.1:0").unwrap();
        // The kernel may skip a line while other sockets come and go.
        let state = |protocol, end: io::Result<SocketAddr>| {
            let end = end.unwrap();
            let is_own_socket = |socket: &Socket| socket.local == end && socket.inode != 0;
            let socket = (0..100)
                .find_map(|_| sockets(protocol).find(is_own_socket))
                .unwrap();
            [socket.is_listening, socket.is_established]
        };
        assert_eq!(state(Protocol::Udp, udp.local_addr()), [true, false]);
        assert_eq!(state(Protocol::Tcp, listener.local_addr()), [true, false]);
        let line = " 0: 0000000000000000FFFF00000100000A:13C4 0100007F:C350 01 0:0 0:0 0 0 0 4711";
        let connected = parse_socket(line, Protocol::Tcp).unwrap();
        assert!(connected.is_established && !connected.is_listening && connected.local.is_ipv4());
        assert_eq!(parse_socket(" 1: broken", Protocol::Tcp), None);
    }
}
