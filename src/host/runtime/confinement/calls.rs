//! The system calls that a process may make, as a filter for seccomp. Any other call fails as
//! unknown (`ENOSYS`), on which the C library falls back to an older one.

use std::collections::BTreeMap;
use std::os::fd::RawFd;

use api::ports::SandboxState;
use libc::*;
use seccompiler::SeccompCmpOp::{self, Eq, MaskedEq, Ne};
use seccompiler::{
    BpfProgram, SeccompAction, SeccompCmpArgLen, SeccompCondition, SeccompFilter, SeccompRule,
};

/// The role of a process, which determines its system calls.
#[derive(Debug, Clone, Copy)]
pub(crate) enum Calls {
    /// Reads packets from descriptors that are already open, and writes only to `channel`. It
    /// cannot open anything.
    Reader { channel: RawFd },
    /// Speaks netlink, loads XDP programs, and runs `nft` and `ss`.
    Firewall,
    /// Reads files.
    Survey,
    /// Uses files and the network, and runs no program.
    Host,
    /// Starts the other processes, which inherit its filter.
    Launcher,
}

/// The system calls for threads, memory, time, signals, and reading from open descriptors.
#[rustfmt::skip]
const BASIC: &[c_long] = &[
    SYS_read, SYS_readv, SYS_recvfrom, SYS_close, SYS_ppoll, SYS_lseek, SYS_fstat, SYS_getsockopt,
    SYS_getsockname, SYS_brk, SYS_munmap, SYS_mremap, SYS_madvise, SYS_futex, SYS_rseq,
    SYS_set_robust_list, SYS_sched_yield, SYS_sched_getaffinity, SYS_getcpu, SYS_clock_gettime,
    SYS_clock_getres, SYS_gettimeofday, SYS_clock_nanosleep, SYS_nanosleep, SYS_restart_syscall,
    SYS_rt_sigaction, SYS_rt_sigprocmask, SYS_rt_sigreturn, SYS_sigaltstack, SYS_getrandom,
    SYS_getpid, SYS_gettid, SYS_exit, SYS_exit_group,
];
/// The system calls that any program needs to read files and to write to open descriptors.
#[rustfmt::skip]
const ORDINARY: &[c_long] = &[
    SYS_openat, SYS_pread64, SYS_preadv, SYS_getdents64, SYS_newfstatat, SYS_statx, SYS_statfs,
    SYS_fstatfs, SYS_readlinkat, SYS_faccessat, SYS_faccessat2, SYS_getcwd, SYS_fcntl, SYS_dup,
    SYS_dup3, SYS_pipe2, SYS_write, SYS_writev, SYS_sendto, SYS_sendmsg, SYS_recvmsg, SYS_pselect6,
    SYS_mmap, SYS_mprotect, SYS_prctl, SYS_prlimit64, SYS_getrusage, SYS_sysinfo, SYS_uname,
    SYS_getuid, SYS_geteuid, SYS_getgid, SYS_getegid, SYS_getppid, SYS_capget,
];
/// The system calls for using and polling sockets. A separate rule limits which sockets can be
/// created.
#[rustfmt::skip]
const NETWORK: &[c_long] = &[
    SYS_socketpair, SYS_bind, SYS_connect, SYS_setsockopt, SYS_getpeername, SYS_shutdown,
    SYS_sendmmsg, SYS_recvmmsg, SYS_epoll_create1, SYS_epoll_ctl, SYS_epoll_pwait, SYS_eventfd2,
    SYS_wait4, SYS_waitid,
];
/// The system calls for accepting connections and changing files.
#[rustfmt::skip]
const HOST: &[c_long] = &[
    SYS_listen, SYS_accept4, SYS_pwrite64, SYS_pwritev, SYS_fsync, SYS_fdatasync, SYS_syncfs,
    SYS_ftruncate, SYS_fallocate, SYS_flock, SYS_mkdirat, SYS_unlinkat, SYS_renameat2, SYS_linkat,
    SYS_fchmod, SYS_fchmodat, SYS_fchown, SYS_fchownat, SYS_utimensat, SYS_copy_file_range,
    SYS_splice, SYS_getpriority, SYS_setpriority,
];
/// The system calls for running programs, and for XDP.
const FIREWALL: &[c_long] = &[
    SYS_execve,
    SYS_clone,
    SYS_chdir,
    SYS_set_tid_address,
    SYS_kill,
    SYS_bpf,
];
/// The system calls that a new process needs until it has confined itself.
#[rustfmt::skip]
const LAUNCHER: &[c_long] = &[
    SYS_socket, SYS_umask, SYS_getpriority, SYS_setpriority, SYS_capset, SYS_seccomp, SYS_tgkill,
    SYS_landlock_create_ruleset, SYS_landlock_add_rule, SYS_landlock_restrict_self,
];

/// Calls that newer architectures lack or number differently. They extend the lists above.
#[cfg(target_arch = "x86_64")]
#[rustfmt::skip]
mod arch {
    use libc::*;

    pub(super) const BASIC: &[c_long] = &[SYS_poll, SYS_time];
    pub(super) const ORDINARY: &[c_long] = &[
        SYS_open, SYS_stat, SYS_lstat, SYS_access, SYS_readlink, SYS_dup2, SYS_pipe, SYS_select,
        SYS_epoll_wait, SYS_arch_prctl, SYS_fadvise64,
    ];
    pub(super) const HOST: &[c_long] = &[
        SYS_mkdir, SYS_rmdir, SYS_unlink, SYS_rename, SYS_renameat, SYS_link, SYS_chmod, SYS_chown,
        SYS_lchown, SYS_sync_file_range, SYS_sendfile,
    ];
}

#[cfg(not(target_arch = "x86_64"))]
mod arch {
    use libc::c_long;

    pub(super) const BASIC: &[c_long] = &[];
    /// `fadvise64`.
    pub(super) const ORDINARY: &[c_long] = &[223];
    /// `renameat`, `sendfile` and `sync_file_range`, which the bindings do not name everywhere.
    pub(super) const HOST: &[c_long] = &[38, 71, 84];
}

/// A comparison of one argument, by its position.
struct Argument(u8, SeccompCmpOp, i64);

/// The allowed system calls with their rules. One rule must match; a call without rules is always
/// allowed.
#[derive(Default)]
struct Allowed(BTreeMap<c_long, Vec<SeccompRule>>);

impl Allowed {
    fn allow_always(&mut self, lists: &[&[c_long]]) {
        self.0.extend(
            lists
                .iter()
                .copied()
                .flatten()
                .map(|call| (*call, Vec::new())),
        );
    }

    /// Allows a call whose arguments pass all these comparisons.
    fn allow_if(
        &mut self,
        call: c_long,
        comparisons: impl IntoIterator<Item = Argument>,
    ) -> anyhow::Result<()> {
        let condition = |Argument(position, comparison, value)| {
            SeccompCondition::new(
                position,
                SeccompCmpArgLen::Dword,
                comparison,
                value.cast_unsigned(),
            )
        };
        let conditions = comparisons
            .into_iter()
            .map(condition)
            .collect::<Result<_, _>>()?;
        self.0
            .entry(call)
            .or_default()
            .push(SeccompRule::new(conditions)?);
        Ok(())
    }

    /// Allows a call if its argument at `position` has one of these values.
    fn allow_with_values(
        &mut self,
        call: c_long,
        position: u8,
        values: &[c_int],
    ) -> anyhow::Result<()> {
        values
            .iter()
            .try_for_each(|value| self.allow_if(call, [Argument(position, Eq, (*value).into())]))
    }
}

/// Restricts the calling thread, and the threads and programs that it starts.
pub(super) fn restrict(calls: Calls) -> anyhow::Result<SandboxState> {
    let Ok(architecture) = std::env::consts::ARCH.try_into() else {
        return Ok(SandboxState::Unavailable);
    };
    let unknown = SeccompAction::Errno(ENOSYS.cast_unsigned());
    let filter = SeccompFilter::new(
        allowed_calls(calls)?.0,
        unknown,
        SeccompAction::Allow,
        architecture,
    )?;
    match seccompiler::apply_filter(&BpfProgram::try_from(filter)?) {
        Ok(()) => Ok(SandboxState::InForce),
        // The kernel lacks filters, or an outer one forbids them.
        Err(seccompiler::Error::Seccomp(_)) => Ok(SandboxState::Unavailable),
        Err(error) => Err(error.into()),
    }
}

fn allowed_calls(calls: Calls) -> anyhow::Result<Allowed> {
    let mut allowed = Allowed::default();
    allowed.allow_always(&[BASIC, arch::BASIC]);
    // Allow creating threads but not processes, and signalling the process itself, which an abort
    // needs.
    allowed.allow_if(
        SYS_clone,
        [Argument(
            0,
            MaskedEq(CLONE_THREAD as u64),
            CLONE_THREAD.into(),
        )],
    )?;
    allowed.allow_if(SYS_tgkill, [Argument(0, Eq, std::process::id().into())])?;
    if !matches!(calls, Calls::Reader { .. }) {
        allowed.allow_always(&[ORDINARY, arch::ORDINARY]);
        // Allow all ioctls except these two, which could inject input into a terminal.
        allowed.allow_if(
            SYS_ioctl,
            [
                Argument(1, Ne, TIOCSTI as i64),
                Argument(1, Ne, TIOCLINUX as i64),
            ],
        )?;
    }
    match calls {
        Calls::Reader { channel } => allow_reader_calls(&mut allowed, channel)?,
        Calls::Survey => {}
        Calls::Firewall => {
            allowed.allow_always(&[NETWORK, FIREWALL]);
            allowed.allow_with_values(SYS_socket, 0, &[AF_NETLINK])?;
            // The C library needs such a socket to look up the index of a network device. The mask
            // 0xf selects the socket's type without its flags.
            let is_datagram = Argument(1, MaskedEq(0xf), SOCK_DGRAM.into());
            allowed.allow_if(SYS_socket, [Argument(0, Eq, AF_UNIX.into()), is_datagram])?;
        }
        Calls::Host => {
            allowed.allow_always(&[NETWORK, HOST, arch::HOST]);
            allowed.allow_with_values(SYS_socket, 0, &[AF_INET, AF_INET6, AF_UNIX])?;
            // `NETLINK_SOCK_DIAG` reports how long the connection of a transfer was busy.
            for protocol in [NETLINK_ROUTE, NETLINK_SOCK_DIAG] {
                let netlink = [
                    Argument(0, Eq, AF_NETLINK.into()),
                    Argument(2, Eq, protocol.into()),
                ];
                allowed.allow_if(SYS_socket, netlink)?;
            }
        }
        Calls::Launcher => allowed.allow_always(&[NETWORK, FIREWALL, LAUNCHER]),
    }
    Ok(allowed)
}

/// Adds the rules for a packet reader. It may not write to a capture socket, which would send a
/// frame. Nor may it duplicate that socket, since the copy could get the channel's descriptor
/// number.
fn allow_reader_calls(allowed: &mut Allowed, channel: RawFd) -> anyhow::Result<()> {
    for call in [SYS_write, SYS_writev, SYS_sendto] {
        allowed.allow_with_values(call, 0, &[channel, STDERR_FILENO])?;
    }
    for call in [SYS_mmap, SYS_mprotect] {
        allowed.allow_if(call, [Argument(2, MaskedEq(PROT_EXEC as u64), 0)])?;
    }
    allowed.allow_with_values(SYS_prctl, 0, &[PR_SET_NAME])?;
    // libpcap needs these calls to change its filter, and to notice that a device is gone.
    allowed.allow_with_values(SYS_fcntl, 1, &[F_GETFD, F_GETFL, F_SETFL])?;
    allowed.allow_with_values(SYS_setsockopt, 1, &[SOL_SOCKET])?;
    allowed.allow_if(SYS_ioctl, [Argument(1, Eq, SIOCGIFFLAGS as i64)])
}

#[cfg(test)]
mod tests {
    use std::fs::File;
    use std::io::{self, Write};
    use std::net::UdpSocket;
    use std::os::fd::AsRawFd;
    use std::os::unix::net::UnixStream;
    use std::process::Command;

    use super::*;

    /// Which of these work in a thread with the filter: opening a file, making a socket, running a
    /// program, writing to the channel, and writing to another socket.
    fn permitted_operations(calls: impl FnOnce(RawFd) -> Calls) -> [bool; 5] {
        let (mut channel, mut other) = UnixStream::pair().unwrap();
        let calls = calls(channel.as_raw_fd());
        let tried = std::thread::spawn(move || {
            assert_eq!(restrict(calls).unwrap(), SandboxState::InForce);
            let is_allowed = |done: io::Result<()>| done.is_ok();
            [
                is_allowed(File::open("/dev/null").map(drop)),
                is_allowed(UdpSocket::bind("127.0.0.1:0").map(drop)),
                Command::new("/bin/true")
                    .status()
                    .is_ok_and(|status| status.success()),
                is_allowed(channel.write_all(b"a")),
                is_allowed(other.write_all(b"a")),
            ]
        });
        tried.join().unwrap()
    }

    #[test]
    fn each_filter_allows_its_role_and_no_other() {
        assert_eq!(
            permitted_operations(|channel| Calls::Reader { channel }),
            [false, false, false, true, false]
        );
        assert_eq!(
            permitted_operations(|_| Calls::Survey),
            [true, false, false, true, true]
        );
        assert_eq!(
            permitted_operations(|_| Calls::Firewall),
            [true, false, true, true, true]
        );
        assert_eq!(
            permitted_operations(|_| Calls::Host),
            [true, true, false, true, true]
        );
    }

    #[test]
    fn a_host_can_ask_about_its_connections_and_cannot_reach_the_firewall() {
        use rustix::net::{AddressFamily, SocketType, netlink, socket};

        let tried = std::thread::spawn(|| {
            assert_eq!(restrict(Calls::Host).unwrap(), SandboxState::InForce);
            [netlink::SOCK_DIAG, netlink::NETFILTER].map(|protocol| {
                socket(AddressFamily::NETLINK, SocketType::DGRAM, Some(protocol)).is_ok()
            })
        });
        assert_eq!(tried.join().unwrap(), [true, false]);
    }
}
