//! Describes a running machine, and finds out whether this host's QEMU could continue it.

use std::io::Write;
use std::path::Path;

use engine_protocol::{Hardware, RunConfig};
use log_format::event::Problem;
use serde_json::{Value, json};

use super::qmp::items;
use super::{Machine, PROGRAM, cpu_arguments, image};
use crate::context::CallContext;
use crate::engine::InstanceDir;
use crate::problem::{IoContext, failed, invalid, quoted};
use crate::stores::{DISK, ISO, data_bytes};
use crate::volume::{CLOUD_INIT_RECORD, INITRD, KERNEL, UEFI_VARIABLES};
use crate::{program, records};

/// The file in a machine's folder with the settings of its last start.
const FILE: &str = "machine.json";
/// The files that a volume may have beside its disk.
pub(crate) const FILES: [&str; 5] = [KERNEL, INITRD, CLOUD_INIT_RECORD, UEFI_VARIABLES, ISO];
/// How many missing features of a processor a refusal names.
const NAMED_FEATURES: usize = 5;

pub(super) fn record(place: &InstanceDir, definition: &RunConfig) -> Result<(), Problem> {
    records::replace_without_sync(&place.folder.join(FILE), definition)
}

/// Whether a machine was ever started from this folder.
pub(crate) fn is_recorded(place: &InstanceDir) -> bool {
    place.folder.join(FILE).exists()
}

/// The settings with which a running machine was started; `None` if an earlier version did that.
pub(crate) fn started_with(place: &InstanceDir) -> Option<RunConfig> {
    records::read(&place.folder.join(FILE)).ok()?.filter(|_| Machine::find(place).is_some())
}

pub(crate) fn describe(place: &InstanceDir, volume: &Path) -> Result<Hardware, Problem> {
    let machine = Machine::find(place).ok_or_else(|| invalid("the machine does not run"))?;
    let mut definition = started_with(place).ok_or_else(|| {
        invalid("an earlier version has started the machine, which can move live after a restart")
    })?;
    let mut qmp = super::Qmp::connect(&machine.place.folder, super::jobs::TIMEOUT)?;
    let kind = qmp.ask("qom-get", json!({"path": "/machine", "property": "type"}))?;
    let is_emulated = qmp.ask("query-kvm", json!({}))?.get("enabled") != Some(&json!(true));
    let processor = Processor::of(&qmp.ask("query-cpu-model-expansion", expansion(is_emulated))?);
    let version = version_of(&qmp.ask("query-version", json!({}))?);
    let memory = qmp.ask("query-memory-size-summary", json!({}))?;
    definition.memory_bytes = memory.get("base-memory").and_then(Value::as_u64).unwrap_or_default();
    drop(qmp);
    let files = FILES.iter().filter_map(|name| Some(volume.join(name).metadata().ok()?.len()));
    Ok(Hardware {
        definition,
        machine_type: kind.as_str().unwrap_or_default().trim_end_matches("-machine").to_owned(),
        version,
        is_emulated,
        vendor: processor.vendor,
        features: processor.features,
        disk_bytes: image::disk_bytes(&volume.join(DISK))?,
        data_bytes: data_bytes(&volume.join(DISK), &CallContext::default()) + files.sum::<u64>(),
    })
}

fn expansion(is_emulated: bool) -> Value {
    json!({"type": "static", "model": {"name": if is_emulated { "qemu64" } else { "host" }}})
}

fn version_of(answer: &Value) -> (u64, u64) {
    let part = |pointer| answer.pointer(pointer).and_then(Value::as_u64).unwrap_or(0);
    (part("/qemu/major"), part("/qemu/minor"))
}

#[derive(Default)]
struct Processor {
    vendor: String,
    features: Vec<String>,
    /// The features that this QEMU knows, and that the processor lacks.
    lacks: Vec<String>,
}

impl Processor {
    fn of(expansion: &Value) -> Self {
        let properties =
            expansion.pointer("/model/props").and_then(Value::as_object).cloned().unwrap_or_default();
        let named = |is_on| {
            properties
                .iter()
                .filter(|(_, value)| **value == json!(is_on))
                .map(|(name, _)| name.clone())
                .collect()
        };
        let vendor = properties.get("vendor").and_then(Value::as_str).unwrap_or_default().to_owned();
        Self { vendor, features: named(true), lacks: named(false) }
    }
}

/// What this host's QEMU gives a new machine.
struct Offer {
    version: (u64, u64),
    machine_types: Vec<String>,
    is_emulated: bool,
    processor: Processor,
}

/// Refuses a machine that could not go on here.
pub(crate) fn admit(hardware: &Hardware, context: &CallContext) -> Result<(), Problem> {
    misfit(hardware, &offer(&hardware.definition, context)?).map_or(Ok(()), |why| Err(invalid(why)))
}

fn offer(definition: &RunConfig, context: &CallContext) -> Result<Offer, Problem> {
    let [_, accelerator, ..] = cpu_arguments(definition)?;
    let is_emulated = accelerator == "tcg";
    let (input, mut commands) = std::io::pipe().doing("make a pipe")?;
    for (name, arguments) in [
        ("qmp_capabilities", json!({})),
        ("query-version", json!({})),
        ("query-machines", json!({})),
        ("query-cpu-model-expansion", expansion(is_emulated)),
        ("quit", json!({})),
    ] {
        writeln!(commands, "{}", json!({"execute": name, "id": name, "arguments": arguments}))
            .doing("ask QEMU")?;
    }
    let mut command = program::command(PROGRAM);
    command.args(["-nodefaults", "-no-user-config", "-display", "none", "-machine", "none", "-qmp", "stdio"]);
    let said = program::run(command.args(["-accel", accelerator]).stdin(input), context)?;
    let answers = Vec::from_iter(said.lines().filter_map(|line| serde_json::from_str::<Value>(line).ok()));
    let answer = |name: &str| {
        let own = answers.iter().find(|answer| answer.get("id") == Some(&json!(name)));
        own.and_then(|own| own.get("return")).ok_or_else(|| failed(format!("QEMU does not answer {name}")))
    };
    let name = |kind: &Value| Some(kind.get("name")?.as_str()?.to_owned());
    Ok(Offer {
        version: version_of(answer("query-version")?),
        machine_types: items(answer("query-machines")?).filter_map(name).collect(),
        is_emulated,
        processor: Processor::of(answer("query-cpu-model-expansion")?),
    })
}

fn misfit(hardware: &Hardware, offer: &Offer) -> Option<String> {
    let ((major, minor), (own_major, own_minor)) = (hardware.version, offer.version);
    let kind = |is_emulated| if is_emulated { "under emulation" } else { "with KVM" };
    let lacking = hardware.features.iter().filter(|name| offer.processor.lacks.contains(name));
    let lacking = Vec::from_iter(lacking.take(NAMED_FEATURES).map(String::as_str));
    Some(if offer.version < hardware.version {
        format!("its QEMU {own_major}.{own_minor} is older than the machine's, {major}.{minor}")
    } else if !offer.machine_types.contains(&hardware.machine_type) {
        format!("its QEMU no longer has the machine type {}", quoted(&hardware.machine_type))
    } else if offer.is_emulated != hardware.is_emulated {
        format!(
            "the machine runs {}, and would run {} there",
            kind(hardware.is_emulated),
            kind(offer.is_emulated)
        )
    } else if offer.processor.vendor != hardware.vendor {
        format!(
            "its processor is {}, and the machine's is {}",
            quoted(&offer.processor.vendor),
            quoted(&hardware.vendor)
        )
    } else if !lacking.is_empty() {
        format!("its processor lacks {}, which the machine may use", lacking.join(", "))
    } else {
        return None;
    })
}
