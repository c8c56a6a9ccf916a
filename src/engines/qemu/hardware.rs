//! Describes a running machine's hardware, and checks whether this host can accept its live move.

use std::collections::BTreeMap;
use std::io::Write;
use std::path::Path;
use std::sync::{Arc, Mutex};

use engine_protocol::{Devices, Hardware, RunConfig};
use log_format::event::{CpuModel, Problem, ServerOption};
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

use super::identity::{self, ChosenHardware};
use super::processor::{self, Accelerator, NESTING_FEATURES, Processor};
use super::qmp::{Qmp, items};
use super::{Machine, PROGRAM, image};
use crate::context::CallContext;
use crate::engine::ServerDir;
use crate::problem::{IoContext, failed, invalid, missing, quoted};
use crate::records::held;
use crate::stores::{DISK, ISO, data_bytes};
use crate::volume::{CLOUD_INIT_RECORD, IDENTITY, INITRD, KERNEL, UEFI_VARIABLES};
use crate::{program, records};

/// The file in a machine's folder with the settings of its last start.
const FILE: &str = "machine.json";
/// The file in a machine's folder with the [`Build`] of its last start. Version 0.1.0 wrote none.
const BUILD_FILE: &str = "build.json";
/// The files that a volume may have beside its disk.
pub(crate) const FILES: [&str; 6] = [
    IDENTITY,
    KERNEL,
    INITRD,
    CLOUD_INIT_RECORD,
    UEFI_VARIABLES,
    ISO,
];
/// How many missing features of a processor a refusal names.
const MAX_LISTED_FEATURES: usize = 5;

/// The virtual hardware of one run of a machine, as far as its settings do not determine it.
#[derive(Default, Serialize, Deserialize)]
pub(super) struct Build {
    pub(super) machine_type: String,
    pub(super) devices: Devices,
    /// The features of this host that the machine does not see.
    pub(super) hidden_features: Vec<String>,
    pub(super) address_bits: Option<u8>,
}

impl Build {
    pub(super) fn for_start(
        server_dir: &ServerDir,
        definition: &RunConfig,
        volume: &Path,
        accelerator: Accelerator,
    ) -> Result<Self, Problem> {
        let chosen = ServerOption::cpu_model(&definition.options).copied();
        let ChosenHardware {
            machine_type,
            cpu_model,
            hides_nesting,
        } = identity::choose_hardware(server_dir, volume, chosen, accelerator)?;
        check_model_available(cpu_model, accelerator)?;
        // Under KVM only the host's own model has these features.
        let hidden: &[&str] = if hides_nesting && cpu_model == CpuModel::Host {
            &NESTING_FEATURES
        } else {
            &[]
        };
        Ok(Self {
            machine_type,
            devices: Devices {
                cpu_model,
                has_tablet: true,
                has_vhost: has_vhost(accelerator),
            },
            hidden_features: hidden.iter().map(ToString::to_string).collect(),
            address_bits: processor::address_bits_for_start(
                cpu_model,
                definition.memory_bytes,
                accelerator,
            ),
        })
    }

    /// The build for a machine that arrives by a live move. It matches the machine's current
    /// hardware exactly, so that the machine can also move back.
    pub(super) fn for_arrival(
        hardware: &Hardware,
        accelerator: Accelerator,
    ) -> Result<Self, Problem> {
        let mut hidden_features = Vec::new();
        if processor::resolve_model(hardware.devices.cpu_model, hardware.is_emulated)
            == CpuModel::Host
        {
            hidden_features = capabilities(accelerator, &CallContext::default())?
                .processor
                .features;
            hidden_features.retain(|feature| !hardware.features.contains(feature));
        }
        Ok(Self {
            machine_type: hardware.machine_type.clone(),
            devices: Devices {
                has_vhost: hardware.devices.has_vhost && has_vhost(accelerator),
                ..hardware.devices
            },
            hidden_features,
            address_bits: hardware.address_bits,
        })
    }

    /// The value of `-cpu`.
    pub(super) fn cpu_argument(&self, accelerator: Accelerator) -> String {
        processor::argument(
            self.devices.cpu_model,
            &self.hidden_features,
            self.address_bits,
            accelerator.is_emulated(),
        )
    }
}

/// Whether NICs use vhost. Under emulation the packets pass through QEMU in any case.
fn has_vhost(accelerator: Accelerator) -> bool {
    !accelerator.is_emulated()
        && std::fs::File::options()
            .read(true)
            .write(true)
            .open("/dev/vhost-net")
            .is_ok()
}

/// This host's CPU as QEMU offers it, which changes only with a reboot or another QEMU version.
fn own_processor(accelerator: Accelerator) -> Result<Arc<Processor>, Problem> {
    static KNOWN: Mutex<BTreeMap<Accelerator, Arc<Processor>>> = Mutex::new(BTreeMap::new());
    if let Some(cached) = held(&KNOWN).get(&accelerator) {
        return Ok(Arc::clone(cached));
    }
    let host_processor = Arc::new(capabilities(accelerator, &CallContext::default())?.processor);
    held(&KNOWN).insert(accelerator, Arc::clone(&host_processor));
    Ok(host_processor)
}

/// The newest named model that this host can give a machine with KVM.
pub(super) fn newest_model() -> Result<CpuModel, Problem> {
    let host_processor = own_processor(Accelerator::Kvm)?;
    let offered = [CpuModel::V3, CpuModel::V2]
        .into_iter()
        .find(|model| host_processor.missing_features_for(*model).is_empty());
    Ok(offered.unwrap_or(CpuModel::Qemu64))
}

/// Refuses a named model that this host cannot provide completely.
pub(super) fn check_model_available(
    model: CpuModel,
    accelerator: Accelerator,
) -> Result<(), Problem> {
    if !matches!(model, CpuModel::V2 | CpuModel::V3) {
        return Ok(());
    }
    let lacking = own_processor(accelerator)?.missing_features_for(model);
    if lacking.is_empty() {
        return Ok(());
    }
    Err(missing(format!(
        "this host's processor lacks {}, which the model {model} has; \
         choose another host, or give the server a lower --cpu-model",
        lacking.join(", ")
    )))
}

pub(super) fn save_start_settings(
    server_dir: &ServerDir,
    definition: &RunConfig,
    build: &Build,
) -> Result<(), Problem> {
    records::replace_without_sync(&server_dir.folder.join(BUILD_FILE), build)?;
    records::replace_without_sync(&server_dir.folder.join(FILE), definition)
}

/// Whether a machine was ever started from this folder.
pub(crate) fn is_recorded(server_dir: &ServerDir) -> bool {
    server_dir.folder.join(FILE).exists()
}

/// The settings with which a running machine was started; `None` if an earlier version started it.
pub(crate) fn started_with(server_dir: &ServerDir) -> Option<RunConfig> {
    let definition: RunConfig = records::read(&server_dir.folder.join(FILE)).ok()??;
    Machine::find(server_dir)?;
    Some(definition)
}

pub(crate) fn describe(server_dir: &ServerDir, volume: &Path) -> Result<Hardware, Problem> {
    let machine = Machine::find(server_dir).ok_or_else(|| invalid("the machine does not run"))?;
    let mut definition = started_with(server_dir).ok_or_else(|| {
        invalid("an earlier version has started the machine, which can move live after a restart")
    })?;
    let mut qmp = Qmp::connect(&machine.server_dir.folder, super::jobs::TIMEOUT)?;
    let Build {
        devices,
        hidden_features,
        ..
    } = records::read(&server_dir.folder.join(BUILD_FILE))?.unwrap_or_default();
    let machine_type = machine_type(&mut qmp)?;
    let address_bits = address_bits(&mut qmp)?;
    let is_emulated = qmp.execute("query-kvm", json!({}))?.get("enabled") != Some(&json!(true));
    let question = processor::expansion_arguments(devices.cpu_model, &hidden_features, is_emulated);
    let mut processor = Processor::of(&qmp.execute("query-cpu-model-expansion", question)?);
    processor
        .features
        .retain(|feature| !hidden_features.contains(feature));
    let version = version_of(&qmp.execute("query-version", json!({}))?);
    let memory = qmp.execute("query-memory-size-summary", json!({}))?;
    definition.memory_bytes = memory
        .get("base-memory")
        .and_then(Value::as_u64)
        .unwrap_or_default();
    drop(qmp);
    let files = FILES
        .iter()
        .filter_map(|name| Some(volume.join(name).metadata().ok()?.len()));
    Ok(Hardware {
        definition,
        machine_type,
        version,
        is_emulated,
        vendor: processor.vendor,
        features: processor.features,
        address_bits,
        devices,
        disk_bytes: image::disk_bytes(&volume.join(DISK))?,
        data_bytes: data_bytes(&volume.join(DISK), &CallContext::default()) + files.sum::<u64>(),
    })
}

pub(super) fn machine_type(qmp: &mut Qmp) -> Result<String, Problem> {
    let kind = qmp.execute("qom-get", json!({"path": "/machine", "property": "type"}))?;
    Ok(kind
        .as_str()
        .unwrap_or_default()
        .trim_end_matches("-machine")
        .to_owned())
}

fn address_bits(qmp: &mut Qmp) -> Result<Option<u8>, Problem> {
    let processors = qmp.execute("query-cpus-fast", json!({}))?;
    let bits = qmp.execute(
        "qom-get",
        json!({"path": processors.pointer("/0/qom-path"), "property": "phys-bits"}),
    )?;
    Ok(bits.as_u64().and_then(|bits| bits.try_into().ok()))
}

fn version_of(answer: &Value) -> (u64, u64) {
    let part = |pointer| answer.pointer(pointer).and_then(Value::as_u64).unwrap_or(0);
    (part("/qemu/major"), part("/qemu/minor"))
}

/// The most that this host's QEMU can give a machine.
struct Capabilities {
    version: (u64, u64),
    machine_types: Vec<String>,
    is_emulated: bool,
    processor: Processor,
    address_bits: Option<u8>,
}

/// Refuses a running machine that could not continue on this host.
pub(crate) fn check_compatible(hardware: &Hardware, context: &CallContext) -> Result<(), Problem> {
    incompatibility(
        hardware,
        &capabilities(Accelerator::of(&hardware.definition)?, context)?,
    )
    .map_or(Ok(()), |reason| Err(invalid(reason)))
}

fn capabilities(accelerator: Accelerator, context: &CallContext) -> Result<Capabilities, Problem> {
    let is_emulated = accelerator.is_emulated();
    let (input, mut commands) = std::io::pipe().failed_to("make a pipe")?;
    for (name, arguments) in [
        ("qmp_capabilities", json!({})),
        ("query-version", json!({})),
        ("query-machines", json!({})),
        (
            "query-cpu-model-expansion",
            processor::expansion_arguments(CpuModel::Host, &[], is_emulated),
        ),
        ("quit", json!({})),
    ] {
        writeln!(
            commands,
            "{}",
            json!({"execute": name, "id": name, "arguments": arguments})
        )
        .failed_to("ask QEMU")?;
    }
    let mut command = program::command(PROGRAM);
    command.args([
        "-nodefaults",
        "-no-user-config",
        "-display",
        "none",
        "-machine",
        "none",
        "-qmp",
        "stdio",
    ]);
    let output = program::run(
        command.args(["-accel", accelerator.name()]).stdin(input),
        context,
    )?;
    let answers = Vec::from_iter(
        output
            .lines()
            .filter_map(|line| serde_json::from_str::<Value>(line).ok()),
    );
    let answer = |name: &str| {
        let found = answers
            .iter()
            .find(|answer| answer.get("id") == Some(&json!(name)));
        found
            .and_then(|answer| answer.get("return"))
            .ok_or_else(|| failed(format!("QEMU does not answer {name}")))
    };
    let name = |kind: &Value| Some(kind.get("name")?.as_str()?.to_owned());
    Ok(Capabilities {
        version: version_of(answer("query-version")?),
        machine_types: items(answer("query-machines")?).filter_map(name).collect(),
        is_emulated,
        processor: Processor::of(answer("query-cpu-model-expansion")?),
        address_bits: processor::address_bits(accelerator),
    })
}

fn incompatibility(hardware: &Hardware, capabilities: &Capabilities) -> Option<String> {
    let (major, minor) = hardware.version;
    let (own_major, own_minor) = capabilities.version;
    let kind = |is_emulated| {
        if is_emulated {
            "under emulation"
        } else {
            "with KVM"
        }
    };
    let lacking = hardware
        .features
        .iter()
        .filter(|name| capabilities.processor.missing_features.contains(name));
    let lacking = Vec::from_iter(lacking.take(MAX_LISTED_FEATURES).map(String::as_str));
    Some(if capabilities.version < hardware.version {
        format!("its QEMU {own_major}.{own_minor} is older than the machine's, {major}.{minor}")
    } else if !capabilities.machine_types.contains(&hardware.machine_type) {
        format!(
            "its QEMU no longer has the machine type {}",
            quoted(&hardware.machine_type)
        )
    } else if capabilities.is_emulated != hardware.is_emulated {
        format!(
            "the machine runs {}, and would run {} there",
            kind(hardware.is_emulated),
            kind(capabilities.is_emulated)
        )
    } else if capabilities.processor.vendor != hardware.vendor {
        format!(
            "its processor is {}, and the machine's is {}",
            quoted(&capabilities.processor.vendor),
            quoted(&hardware.vendor)
        )
    } else if !lacking.is_empty() {
        format!(
            "its processor lacks {}, which the machine may use",
            lacking.join(", ")
        )
    } else if let Some((host_bits, needed_bits)) = capabilities
        .address_bits
        .zip(hardware.address_bits)
        .filter(|(host_bits, needed_bits)| host_bits < needed_bits)
    {
        format!(
            "its processor has physical addresses of {host_bits} bits, and the machine's have {needed_bits}"
        )
    } else {
        return None;
    })
}
