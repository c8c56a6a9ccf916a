//! The virtualization check, with the facts that several kinds of machine show.

use engines::virtualization::{Facts, run_test_guest_with};

const INTEL: &str = "flags\t\t: fpu vme de pse tsc msr pae lm pni pclmulqdq dtes64 monitor ds_cpl vmx smx est ept vpid";
const AMD: &str =
    "flags\t\t: fpu vme de pse tsc msr pae lm lahf_lm cmp_legacy svm extapic npt svm_lock";
/// A guest without nested virtualization. `svm_lock` alone is not `svm`.
const GUEST: &str = "flags\t\t: fpu vme de pse tsc msr pae lm pni x2apic hypervisor svm_lock";
/// A part of the flags that a Ryzen 7 PRO 7840HS with working KVM shows (karmab/kcli, issue 667).
const RYZEN: &str =
    "flags\t\t: avx f16c rdrand lahf_lm cmp_legacy svm extapic cr8_legacy abm skinit vmmcall";
const ENOENT: i32 = 2;
const EACCES: i32 = 13;
const EBUSY: i32 = 16;

#[test]
fn virtualization_is_active_only_with_hardware_and_names_each_reason() {
    let machines = [
        (INTEL, "kvm kvm_intel", Ok(()), Some(Ok(())), "active"),
        (INTEL, "kvm kvm_intel kvmgt", Ok(()), None, "active"),
        (AMD, "kvm kvm_amd", Ok(()), Some(Ok(())), "active"),
        (RYZEN, "kvm kvm_amd", Ok(()), None, "active"),
        // As platform9/express, issue 206, reports of a processor that the firmware has locked.
        (INTEL, "kvm", Err(ENOENT), None, "kvm_device_missing"),
        (GUEST, "", Err(ENOENT), None, "cpu_flag_missing"),
        // Turned off in the firmware: the flag shows, and the module does not load.
        (AMD, "kvm", Err(ENOENT), None, "kvm_device_missing"),
        (
            INTEL,
            "kvm kvm_intel",
            Err(EACCES),
            None,
            "kvm_permission_denied",
        ),
        (
            GUEST,
            "kvm kvm_pvm",
            Ok(()),
            Some(Ok(())),
            "software_kvm(kvm_pvm)",
        ),
        (
            INTEL,
            "kvm kvm_pvm",
            Ok(()),
            Some(Ok(())),
            "software_kvm(kvm_pvm)",
        ),
        // Another hypervisor has the processor.
        (
            INTEL,
            "kvm kvm_intel",
            Ok(()),
            Some(Err(EBUSY)),
            "kvm_run_failed(16)",
        ),
    ];
    for (flags, modules, device, guest, expected) in machines {
        let modules = modules.split_whitespace().map(str::to_owned).collect();
        let facts = Facts {
            cpu_flags: flags.to_owned(),
            modules,
            device,
            guest,
        };
        assert_eq!(facts.judge().to_string(), expected, "{facts:?}");
    }
}

#[test]
fn the_checks_guest_runs_and_a_failure_has_a_number() {
    assert_eq!(run_test_guest_with("tcg"), Ok(()));
    assert!(run_test_guest_with("none-such").is_err());
}
