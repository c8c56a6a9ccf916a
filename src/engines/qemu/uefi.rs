//! UEFI for a machine, through the host's OVMF. The UEFI variables are stored in the volume, and so
//! are part of every snapshot.

use std::fs;
use std::path::Path;

use engine_protocol::RunConfig;
use log_format::event::{Problem, ServerOption};

use super::raw_file_arguments;
use crate::problem::{IoContext, invalid, missing};
use crate::records;
use crate::volume::UEFI_VARIABLES;

/// The firmware file. The stored variables fit only the 4 MB build, so no other build is tried.
const FIRMWARE_FILE: &str = "/usr/share/OVMF/OVMF_CODE_4M.fd";
const VARIABLES_TEMPLATE: &str = "/usr/share/OVMF/OVMF_VARS_4M.fd";

pub(super) fn check_installed(definition: &RunConfig) -> Result<(), Problem> {
    let is_installed = [FIRMWARE_FILE, VARIABLES_TEMPLATE]
        .iter()
        .all(|file| Path::new(file).is_file());
    if is_installed || ServerOption::uefi(&definition.options).is_none() {
        return Ok(());
    }
    Err(missing(
        "this host has no UEFI for virtual machines; run `apt-get install ovmf`",
    ))
}

/// QEMU's arguments for the firmware; none for a BIOS.
pub(super) fn arguments(volume: &Path, definition: &RunConfig) -> Result<Vec<String>, Problem> {
    if ServerOption::uefi(&definition.options).is_none() {
        return Ok(Vec::new());
    }
    check_installed(definition)?;
    let variables = volume.join(UEFI_VARIABLES);
    if fs::symlink_metadata(&variables).is_err() {
        records::write_bytes(
            &variables,
            &fs::read(VARIABLES_TEMPLATE).failed_to("read the variables of OVMF")?,
        )?;
    }
    records::open_regular_file(&variables)
        .failed_to("read the machine's UEFI variables")
        .map_err(invalid)?;
    Ok([
        raw_file_arguments("uefi-code", Path::new(FIRMWARE_FILE), true)?,
        raw_file_arguments(UEFI_VARIABLES, &variables, false)?,
        [
            "-machine".to_owned(),
            format!("pflash0=uefi-code,pflash1={UEFI_VARIABLES}"),
        ],
    ]
    .concat())
}
