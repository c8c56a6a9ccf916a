//! A machine's identity and hardware, which must look the same to its guest on any host and under
//! any name. They are stored in the volume, and so in every snapshot, backup and export.
//!
//! A volume of version 0.1.0 has no such file. Its machine had the id of its server, and the newest
//! machine type of its host.

use std::path::Path;

use log_format::event::{CpuModel, Problem};
use log_format::ids::ServerId;
use serde::{Deserialize, Serialize};

use super::processor::{self, Accelerator};
use super::{Machine, hardware, virtualization};
use crate::context::CallContext;
use crate::engine::ServerDir;
use crate::problem::{invalid, quoted};
use crate::volume::IDENTITY;
use crate::{program, records};

/// The type of new machines: the newest that both Debian 12 and Debian 13 have.
const FIRST_MACHINE_TYPE: &str = "pc-q35-7.2";

/// The contents of the identity file. Missing values are filled in at the first start.
#[derive(Clone, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
struct Record {
    id: Option<String>,
    machine_type: Option<String>,
    cpu_model: Option<String>,
    is_clone: bool,
    /// Machines from before version 0.3.0 keep nested virtualization, since they may use it.
    hides_nesting: bool,
}

/// The hardware that a volume asks for at a start.
pub(super) struct ChosenHardware {
    pub(super) machine_type: String,
    pub(super) cpu_model: CpuModel,
    pub(super) hides_nesting: bool,
}

/// The identity of a machine that starts.
pub(super) struct Identity {
    /// The instance id for cloud-init, which also gives the digits of the machine's UUID.
    pub(super) id: ServerId,
    /// Whether the disk has come with the `/etc/machine-id` of another machine.
    pub(super) is_clone: bool,
}

impl Record {
    fn read(volume: &Path) -> Result<Self, Problem> {
        let record: Self = records::read(&volume.join(IDENTITY))
            .map_err(invalid)?
            .unwrap_or_default();
        match record
            .id
            .as_deref()
            .filter(|id| ServerId::parse(id).is_none())
        {
            Some(id) => Err(invalid(format!(
                "the id {} in {IDENTITY} is not 32 hexadecimal digits",
                quoted(id.escape_debug())
            ))),
            None => Ok(record),
        }
    }

    fn edit(volume: &Path, change: impl FnOnce(&mut Self)) -> Result<(), Problem> {
        let before = Self::read(volume)?;
        let mut after = before.clone();
        change(&mut after);
        if after == before {
            Ok(())
        } else {
            records::write(&volume.join(IDENTITY), &after)
        }
    }
}

impl Identity {
    pub(super) fn of(server_dir: &ServerDir, volume: &Path) -> Result<Self, Problem> {
        let Record { id, is_clone, .. } = Record::read(volume)?;
        Ok(Self {
            id: id
                .as_deref()
                .and_then(ServerId::parse)
                .unwrap_or(server_dir.server),
            is_clone,
        })
    }

    /// The machine's UUID, to which software licences are bound.
    pub(super) fn uuid(&self) -> String {
        let mut digits = self.id.to_string();
        for index in [20, 16, 12, 8] {
            digits.insert(index, '-');
        }
        digits
    }
}

/// Gives the draft of a new machine its hardware.
pub(super) fn assign_hardware(draft: &Path) -> Result<(), Problem> {
    let model = if virtualization::current().is_active() {
        CpuModel::Host
    } else {
        CpuModel::V2
    };
    Record::edit(draft, |record| {
        record.machine_type = Some(FIRST_MACHINE_TYPE.to_owned());
        record.cpu_model = Some(model.to_string());
        record.hides_nesting = true;
    })
}

/// Gives a draft without an id the id of the server whose data it holds.
pub(crate) fn inherit(draft: &Path, original: ServerId) -> Result<(), Problem> {
    Record::edit(draft, |record| {
        record.id.get_or_insert_with(|| original.to_string());
    })
}

/// Gives the draft of a clone a new identity, and keeps its hardware.
pub(super) fn renew(draft: &Path) -> Result<(), Problem> {
    Record::edit(draft, |record| (record.id, record.is_clone) = (None, true))
}

/// Records a machine's present id and machine type, where its volume's record lacks them.
pub(crate) fn record_missing_values(server_dir: &ServerDir, volume: &Path) -> Result<(), Problem> {
    Record::edit(volume, |record| {
        record
            .id
            .get_or_insert_with(|| server_dir.server.to_string());
        let running_type =
            || hardware::machine_type(&mut Machine::find(server_dir)?.connect().ok()?).ok();
        record.machine_type = record.machine_type.take().or_else(running_type);
    })
}

/// Chooses the machine type and the CPU for a start. A host that lacks the recorded type uses its
/// newest one for this run, so that a failover still succeeds.
pub(super) fn choose_hardware(
    server_dir: &ServerDir,
    volume: &Path,
    chosen_model: Option<CpuModel>,
    accelerator: Accelerator,
) -> Result<ChosenHardware, Problem> {
    let listing = program::run(
        program::command(super::PROGRAM).args(["-machine", "help"]),
        &CallContext::default(),
    )?;
    let types = listing.lines().filter_map(|line| {
        line.split(' ')
            .next()
            .filter(|name| name.starts_with("pc-q35-"))
    });
    let alias = listing.lines().find_map(|line| {
        line.strip_prefix("q35 ")?
            .split_once("(alias of ")?
            .1
            .split(')')
            .next()
    });
    let record = Record::read(volume)?;
    let newest_type = alias.unwrap_or("q35");
    let wanted = record.machine_type.as_deref().unwrap_or(newest_type);
    let model = chosen_model
        .or_else(|| CpuModel::from_name(record.cpu_model.as_deref()?))
        .unwrap_or_default();
    let model = processor::resolve_model(model, accelerator.is_emulated());
    let write_result = Record::edit(volume, |record| {
        record
            .id
            .get_or_insert_with(|| server_dir.server.to_string());
        record.machine_type = Some(wanted.to_owned());
        record.cpu_model = Some(model.to_string());
    });
    if let Err(problem) = write_result {
        tracing::warn!("vps" = %server_dir.server, "cannot record a machine's identity yet: {problem}");
    }
    let machine_type = types.into_iter().find(|name| *name == wanted).unwrap_or_else(|| {
        tracing::warn!("vps" = %server_dir.server, ?wanted, "this QEMU lacks a machine's type, and gives it {newest_type}");
        newest_type
    });
    Ok(ChosenHardware {
        machine_type: machine_type.to_owned(),
        cpu_model: model,
        hides_nesting: record.hides_nesting,
    })
}
