//! Checks whether this host can run virtual machines with hardware virtualization.
//!
//! Opening `/dev/kvm` is not enough: a module can provide it in software, and then runs a small
//! guest but cannot boot a kernel.

use std::fs::{self, File};
use std::io::{self, BufRead, BufReader, Write};
use std::os::fd::AsRawFd;
use std::process::Stdio;
use std::sync::Mutex;
use std::thread::{self, JoinHandle};
use std::time::Duration;

use log_format::event::{CpuModel, Virtualization};
use rustix::fs::{MemfdFlags, memfd_create};
use rustix::io::Errno;

use super::{PROGRAM, hardware};
use crate::process::wait_for;
use crate::program;
use crate::records::{self, held};

const HARDWARE_MODULES: [&str; 2] = ["kvm_intel", "kvm_amd"];
/// The last result of the test guest, which is run again at each check until it succeeds.
static LAST_TEST_RESULT: Mutex<Option<Result<(), i32>>> = Mutex::new(None);
/// The timeout for the test guest. QEMU needs 0.1 s, but a busy host must not fail the check.
const TEST_GUEST_TIMEOUT: Duration = Duration::from_secs(20);
/// The test guest's machine code, at the reset vector: `mov al, 0x2a; out 0xf4, al; hlt`.
const TEST_GUEST_CODE: [u8; 5] = [0xb0, 0x2a, 0xe6, 0xf4, 0xf4];
/// QEMU's exit code after the test guest has written 0x2a to the `isa-debug-exit` port.
const GUEST_EXIT: i32 = 0x2a << 1 | 1;

/// The observations from which the check decides whether this machine can run KVM guests.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Facts {
    /// The `flags` line of `/proc/cpuinfo`.
    pub cpu_flags: String,
    /// The names in `/sys/module` that begin with `kvm`.
    pub modules: Vec<String>,
    /// The result of opening `/dev/kvm` for reading and writing; the error is an errno.
    pub device: Result<(), i32>,
    /// The result of running a tiny test guest; the error is an errno. `None` if another fact
    /// already decides, or QEMU is not installed.
    pub guest: Option<Result<(), i32>>,
}

impl Facts {
    /// Decides whether hardware virtualization is active, or returns the first reason why not.
    pub fn judge(&self) -> Virtualization {
        let has_hardware_module = self
            .modules
            .iter()
            .any(|name| HARDWARE_MODULES.contains(&name.as_str()));
        let other_module = self.modules.iter().find(|name| name.starts_with("kvm_"));
        if !has_hardware_module && let Some(module) = other_module {
            return Virtualization::SoftwareKvm(module.clone());
        }
        if !self
            .cpu_flags
            .split_whitespace()
            .any(|flag| flag == "vmx" || flag == "svm")
        {
            return Virtualization::CpuFlagMissing;
        }
        match (self.device.map_err(Errno::from_raw_os_error), self.guest) {
            (Err(Errno::ACCESS | Errno::PERM), _) => Virtualization::KvmPermissionDenied,
            (Err(_), _) => Virtualization::KvmDeviceMissing,
            (Ok(()), _) if !has_hardware_module => {
                Virtualization::SoftwareKvm("unknown".to_owned())
            }
            (Ok(()), Some(Err(number))) => Virtualization::KvmRunFailed(number),
            (Ok(()), Some(Ok(())) | None) => Virtualization::Active,
        }
    }

    fn probe(run_test_guest: impl FnOnce() -> Result<(), i32>) -> Self {
        // Read only as far as needed, since the kernel may query each processor whose lines are
        // read.
        let lines = File::open("/proc/cpuinfo").map(|file| BufReader::new(file).lines());
        let mut lines = lines.into_iter().flatten().map_while(Result::ok);
        let names = fs::read_dir("/sys/module").into_iter().flatten().flatten();
        let names = names.filter_map(|entry| entry.file_name().into_string().ok());
        let mut modules: Vec<_> = names.filter(|name| name.starts_with("kvm")).collect();
        modules.sort();
        let mut facts = Self {
            cpu_flags: lines
                .find(|line| line.starts_with("flags"))
                .unwrap_or_default(),
            modules,
            device: File::options()
                .read(true)
                .write(true)
                .open("/dev/kvm")
                .map(drop)
                .map_err(errno_of),
            guest: None,
        };
        if facts.judge() == Virtualization::Active && program::is_installed(PROGRAM) {
            facts.guest = Some(run_test_guest());
        }
        facts
    }
}

/// Runs the check now, so that a module that was just loaded is noticed at once.
pub(crate) fn current() -> Virtualization {
    Facts::probe(|| {
        if *held(&LAST_TEST_RESULT) == Some(Ok(())) {
            return Ok(());
        }
        let result = run_test_guest_with("kvm");
        *held(&LAST_TEST_RESULT) = Some(result);
        result
    })
    .judge()
}

/// Runs the check for the host's capabilities, and adds the CPU models that the host lacks. A
/// failed test guest is retried in a thread, so that a hanging one does not make the service seem
/// unresponsive.
pub(crate) fn for_capabilities() -> Virtualization {
    static RETRY: Mutex<Option<JoinHandle<Virtualization>>> = Mutex::new(None);
    let failure = held(&LAST_TEST_RESULT).filter(Result::is_err);
    let result = failure.map_or_else(current, |failure| {
        let mut retry = held(&RETRY);
        if retry.as_ref().is_none_or(JoinHandle::is_finished) {
            *retry = thread::Builder::new().spawn(current).ok();
        }
        Facts::probe(|| failure).judge()
    });
    match (result.is_active() && program::is_installed(PROGRAM)).then(hardware::newest_model) {
        Some(Ok(model)) if model < CpuModel::V3 => Virtualization::ActiveUpTo(model),
        Some(_) | None => result,
    }
}

/// Runs a guest of three instructions with this QEMU accelerator; the error is an errno. QEMU is
/// used because calling KVM directly needs unsafe code.
pub fn run_test_guest_with(accelerator: &str) -> Result<(), i32> {
    // The firmware has 64 KiB, and an x86 processor starts at its offset 0xfff0.
    let mut firmware = vec![0; 0xfff0];
    firmware.extend(TEST_GUEST_CODE);
    firmware.resize(0x1_0000, 0);
    let mut file =
        File::from(memfd_create("firmware", MemfdFlags::CLOEXEC).map_err(Errno::raw_os_error)?);
    file.write_all(&firmware).map_err(errno_of)?;
    let mut command = program::command(PROGRAM);
    command.args([
        "-nodefaults",
        "-no-user-config",
        "-display",
        "none",
        "-no-reboot",
        "-m",
        "16",
    ]);
    command.args([
        "-accel",
        accelerator,
        "-device",
        "isa-debug-exit,iobase=0xf4",
        "-bios",
    ]);
    command.arg(format!(
        "/proc/{}/fd/{}",
        std::process::id(),
        file.as_raw_fd()
    ));
    let mut child = command
        .stdout(Stdio::null())
        .stderr(Stdio::piped())
        .spawn()
        .map_err(errno_of)?;
    let is_in_time = wait_for(TEST_GUEST_TIMEOUT, || !matches!(child.try_wait(), Ok(None)));
    // Fails if QEMU has exited.
    let _ = child.kill();
    if child.wait().map_err(errno_of)?.code() == Some(GUEST_EXIT) {
        return Ok(());
    }
    let error_output = child
        .stderr
        .and_then(|pipe| records::read_limited(pipe).ok())
        .unwrap_or_default();
    let fallback = if is_in_time {
        Errno::IO
    } else {
        Errno::TIMEDOUT
    };
    Err(errno_in_output(&String::from_utf8_lossy(&error_output)).unwrap_or(fallback.raw_os_error()))
}

/// Finds the errno in QEMU's error output, whose lines end with the `strerror` text.
fn errno_in_output(output: &str) -> Option<i32> {
    (1..=Errno::HWPOISON.raw_os_error()).find(|number| {
        let text = io::Error::from_raw_os_error(*number).to_string();
        text.split_once(" (")
            .is_some_and(|(text, _)| output.lines().any(|line| line.ends_with(text)))
    })
}

fn errno_of(error: io::Error) -> i32 {
    error.raw_os_error().unwrap_or(Errno::IO.raw_os_error())
}
