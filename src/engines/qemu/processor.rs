//! The CPU model that a guest sees, and the features that this host's CPU can offer.

use std::collections::BTreeMap;
use std::fs;

use engine_protocol::RunConfig;
use log_format::event::{CpuModel, Problem};
use serde_json::{Value, json};

use super::virtualization;
use crate::problem::missing;

/// The features that the x86-64 levels add to `qemu64`. AES is for SRTP and TLS. With AES, Linux
/// uses `pclmulqdq` without checking for it, and would crash if it were missing.
const V2_FEATURES: [&str; 6] = ["aes", "pclmulqdq", "popcnt", "sse4.1", "sse4.2", "ssse3"];
const V3_FEATURES: [&str; 9] = [
    "abm", "avx", "avx2", "bmi1", "bmi2", "f16c", "fma", "movbe", "xsave",
];
/// The features for nested virtualization. They expose more of the host's kernel to a guest.
pub(super) const NESTING_FEATURES: [&str; 2] = ["svm", "vmx"];
const EMULATED_ADDRESS_BITS: u8 = 40;
/// The narrowest physical address width of server processors, in bits, and the largest memory that
/// fits into it.
const COMMON_ADDRESS_BITS: (u8, u64) = (39, 256 << 30);

/// QEMU's description of a processor.
#[derive(Default)]
pub(super) struct Processor {
    pub(super) vendor: String,
    pub(super) features: Vec<String>,
    /// The features that this QEMU knows, and that the processor lacks.
    pub(super) missing_features: Vec<String>,
}

impl Processor {
    /// Reads the answer to [`expansion_arguments`].
    pub(super) fn of(expansion: &Value) -> Self {
        let properties = expansion
            .pointer("/model/props")
            .and_then(Value::as_object)
            .cloned()
            .unwrap_or_default();
        let features_with_value = |is_on| {
            properties
                .iter()
                .filter(|(_, value)| **value == json!(is_on))
                .map(|(name, _)| name.clone())
                .collect()
        };
        let vendor = properties
            .get("vendor")
            .and_then(Value::as_str)
            .unwrap_or_default()
            .to_owned();
        Self {
            vendor,
            features: features_with_value(true),
            missing_features: features_with_value(false),
        }
    }

    /// The features of a named model that this processor lacks. QEMU would only warn of them.
    pub(super) fn missing_features_for(&self, model: CpuModel) -> Vec<&'static str> {
        let (_, mut added) = base_and_features(model, false);
        added.retain(|feature| self.missing_features.iter().any(|name| name == feature));
        added
    }
}

/// Whether KVM or emulation runs a guest's code. A start determines this only once, since the
/// answer can change at any moment.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Accelerator {
    Kvm,
    Emulation,
}

impl Accelerator {
    pub(super) fn of(definition: &RunConfig) -> Result<Self, Problem> {
        let result = virtualization::current();
        if result.is_active() {
            Ok(Self::Kvm)
        } else if definition.may_emulate {
            Ok(Self::Emulation)
        } else {
            Err(missing(format!(
                "hardware-assisted virtualization is not active on this host: {result}; \
                 turn it on in the firmware, or allow emulation for this server"
            )))
        }
    }

    pub(super) fn is_emulated(self) -> bool {
        self == Self::Emulation
    }

    pub(super) const fn name(self) -> &'static str {
        match self {
            Self::Kvm => "kvm",
            Self::Emulation => "tcg",
        }
    }
}

/// Resolves the CPU model. A machine that names none gets the model that version 0.1.0 used.
pub(super) fn resolve_model(model: CpuModel, is_emulated: bool) -> CpuModel {
    match (model, is_emulated) {
        (CpuModel::Kept, true) => CpuModel::Qemu64,
        (CpuModel::Kept, false) => CpuModel::Host,
        _ => model,
    }
}

/// QEMU's name for a model, and the features that are added to it.
fn base_and_features(model: CpuModel, is_emulated: bool) -> (&'static str, Vec<&'static str>) {
    match resolve_model(model, is_emulated) {
        CpuModel::Host => (if is_emulated { "max" } else { "host" }, Vec::new()),
        CpuModel::Kept | CpuModel::Qemu64 => ("qemu64", Vec::new()),
        CpuModel::V2 => ("qemu64", V2_FEATURES.to_vec()),
        CpuModel::V3 => ("qemu64", [&V2_FEATURES[..], &V3_FEATURES].concat()),
    }
}

/// The arguments of `query-cpu-model-expansion` for a model without the features in `hidden`.
pub(super) fn expansion_arguments(model: CpuModel, hidden: &[String], is_emulated: bool) -> Value {
    let (name, added) = base_and_features(model, is_emulated);
    let mut properties = BTreeMap::from_iter(added.into_iter().map(|feature| (feature, true)));
    properties.extend(hidden.iter().map(|feature| (feature.as_str(), false)));
    json!({"type": "static", "model": {"name": name, "props": properties}})
}

/// The value of `-cpu` for a model without the features in `hidden`.
pub(super) fn argument(
    model: CpuModel,
    hidden: &[String],
    address_bits: Option<u8>,
    is_emulated: bool,
) -> String {
    let (name, added) = base_and_features(model, is_emulated);
    let mut options = vec![name.to_owned()];
    options.extend(added.iter().map(|feature| format!("{feature}=on")));
    options.extend(hidden.iter().map(|feature| format!("{feature}=off")));
    options.extend(address_bits.map(|bits| format!("host-phys-bits=off,phys-bits={bits}")));
    options.join(",")
}

/// The widest physical addresses that a guest can have here; `None` if the kernel does not report
/// it.
pub(super) fn address_bits(accelerator: Accelerator) -> Option<u8> {
    if accelerator.is_emulated() {
        return Some(EMULATED_ADDRESS_BITS);
    }
    let text = fs::read_to_string("/proc/cpuinfo").ok()?;
    text.split_once(" bits physical")?
        .0
        .rsplit(' ')
        .next()?
        .parse()
        .ok()
}

/// The physical address width for a start; `None` leaves the choice to QEMU. A named model gets a
/// width that fits every host.
pub(super) fn address_bits_for_start(
    model: CpuModel,
    memory_bytes: u64,
    accelerator: Accelerator,
) -> Option<u8> {
    let (common, max_memory) = COMMON_ADDRESS_BITS;
    if model == CpuModel::Host || accelerator.is_emulated() {
        return None;
    }
    let host_bits = address_bits(accelerator)?;
    Some(if memory_bytes <= max_memory {
        host_bits.min(common)
    } else {
        host_bits
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_named_model_needs_each_of_its_features() {
        let westmere =
            json!({"model": {"props": {"aes": true, "sse4.2": true, "avx": false, "avx2": false}}});
        let lacking = |model| Processor::of(&westmere).missing_features_for(model);
        assert_eq!(lacking(CpuModel::V3), ["avx", "avx2"]);
        assert!(
            [CpuModel::V2, CpuModel::Qemu64, CpuModel::Host]
                .map(lacking)
                .iter()
                .all(Vec::is_empty)
        );
    }
}
