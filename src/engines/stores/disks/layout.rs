//! Assesses a btrfs file system from the output of `btrfs device usage`, `device stats` and
//! `filesystem df`.

use super::{Condition, Disk};

/// The profiles that survive the loss of a disk.
const REDUNDANT_PROFILES: [&str; 6] = ["raid1", "raid1c3", "raid1c4", "raid10", "raid5", "raid6"];
/// The maximum size of a data chunk. Below this limit, a chunk is a tenth of the file system.
const MAX_CHUNK_BYTES: u64 = 1 << 30;
/// When metadata fills more than this percentage of its chunks, it will soon need another chunk.
const METADATA_PERCENT: u64 = 70;

/// The chunks of one kind and profile.
struct Group {
    kind: String,
    profile: String,
    total_bytes: u64,
    used_bytes: u64,
}

struct Device {
    disk: Disk,
    bytes: u64,
    unallocated_bytes: u64,
}

pub(super) struct Layout {
    devices: Vec<Device>,
    groups: Vec<Group>,
    /// Whether the file system was made to have everything on two disks.
    is_mirror: bool,
}

impl Layout {
    /// Parses the three outputs, whose sizes are in bytes. A file system with two disks that
    /// `palisade setup` has made is a mirror.
    pub(super) fn parse([usage, stats, df]: [&str; 3], is_of_setup: bool) -> Self {
        let mut devices = Vec::from_iter(usage.split("\n\n").filter_map(parse_device));
        let count = |name: &Option<String>, ending: &str| -> u64 {
            let prefix = format!("[{}].", name.as_deref().unwrap_or_default());
            let rows = stats
                .lines()
                .filter_map(|line| line.strip_prefix(&prefix)?.split_once(' '));
            rows.filter(|row| row.0.ends_with(ending))
                .filter_map(|row| row.1.trim().parse::<u64>().ok())
                .sum()
        };
        let corruption_counts = Vec::from_iter(
            devices
                .iter()
                .map(|device| count(&device.disk.name, "corruption_errs")),
        );
        for (index, Device { disk, .. }) in devices.iter_mut().enumerate() {
            // Checksum errors count only if a disk has far more than the others. A guest can cause
            // some with direct writes, but those appear on every disk.
            let max_of_others = corruption_counts
                .iter()
                .enumerate()
                .filter(|entry| entry.0 != index)
                .map(|entry| *entry.1)
                .max();
            let checksum_errors = corruption_counts.get(index).filter(|corruption_counts| {
                max_of_others.is_some_and(|other_count| other_count < **corruption_counts / 2)
            });
            disk.errors = count(&disk.name, "_io_errs")
                + count(&disk.name, "generation_errs")
                + checksum_errors.unwrap_or(&0);
        }
        let is_mirror = is_of_setup && devices.len() > 1;
        Self {
            devices,
            groups: df.lines().filter_map(parse_group).collect(),
            is_mirror,
        }
    }

    pub(super) fn condition(&self) -> Condition {
        Condition {
            disks: self
                .devices
                .iter()
                .map(|device| device.disk.clone())
                .collect(),
            is_unmirrored: !self.conversion_options().is_empty(),
            lacks_metadata_space: self.lacks_metadata_space(),
        }
    }

    /// The options of `btrfs balance` that mirror what lies on one disk.
    pub(super) fn conversion_options(&self) -> Vec<String> {
        let option = |(letter, kinds): (char, &[&'static str])| {
            let profiles = || self.groups_of(kinds).map(|group| group.profile.as_str());
            let target_profile = profiles()
                .find(|profile| REDUNDANT_PROFILES.contains(profile))
                .or(self.is_mirror.then_some("raid1"))?;
            profiles()
                .any(|profile| !REDUNDANT_PROFILES.contains(&profile))
                .then(|| format!("-{letter}convert={target_profile},soft"))
        };
        [('d', &["Data"][..]), ('m', &["Metadata", "System"])]
            .into_iter()
            .filter_map(option)
            .collect()
    }

    /// Whether metadata is running out of space. A pool that is simply full does not count, since a
    /// balance would gain nothing there.
    pub(super) fn lacks_metadata_space(&self) -> bool {
        let chunk =
            (self.devices.iter().map(|device| device.bytes).sum::<u64>() / 10).min(MAX_CHUNK_BYTES);
        let mut free = Vec::from_iter(self.devices.iter().map(|device| device.unallocated_bytes));
        free.sort_unstable_by(|left, right| right.cmp(left));
        let is_mirrored = self
            .groups_of(&["Metadata"])
            .any(|group| REDUNDANT_PROFILES.contains(&group.profile.as_str()));
        let unallocated = free.get(usize::from(is_mirrored)).copied().unwrap_or(0);
        let sum = |kind, field: fn(&Group) -> u64| self.groups_of(&[kind]).map(field).sum::<u64>();
        let slack = sum("Data", |group| {
            group.total_bytes.saturating_sub(group.used_bytes)
        });
        let metadata_used = sum("Metadata", |group| group.used_bytes)
            + sum("GlobalReserve", |group| group.total_bytes);
        let is_tight =
            sum("Metadata", |group| group.total_bytes) / 100 * METADATA_PERCENT < metadata_used;
        is_tight && unallocated < chunk && 2 * chunk <= slack
    }

    /// The bytes that one disk of a mirror holds.
    pub(super) fn used_bytes(&self) -> u64 {
        self.groups.iter().map(|group| group.used_bytes).sum()
    }

    fn groups_of(&self, kinds: &[&str]) -> impl Iterator<Item = &Group> {
        self.groups
            .iter()
            .filter(|group| kinds.contains(&group.kind.as_str()))
    }
}

/// Reads a paragraph that begins like `/dev/sdb, ID: 1`. A missing disk has no path, or no size.
fn parse_device(paragraph: &str) -> Option<Device> {
    let (name, id) = paragraph
        .trim_start()
        .lines()
        .next()?
        .rsplit_once(", ID: ")?;
    let field = |label| {
        paragraph
            .lines()
            .find_map(|line| line.trim().strip_prefix(label)?.trim().parse().ok())
    };
    let bytes = field("Device size:").unwrap_or(0);
    let name =
        (name.starts_with('/') && !name.ends_with("MISSING") && bytes > 0).then(|| name.to_owned());
    let disk = Disk {
        id: id.trim().to_owned(),
        name,
        errors: 0,
    };
    Some(Device {
        disk,
        bytes,
        unallocated_bytes: field("Unallocated:").unwrap_or(0),
    })
}

/// Reads a line such as `Data, RAID1: total=1024, used=512`.
fn parse_group(line: &str) -> Option<Group> {
    let (kind, rest) = line.split_once(", ")?;
    let (profile, rest) = rest.split_once(": total=")?;
    let (total, used) = rest.split_once(", used=")?;
    Some(Group {
        kind: kind.to_owned(),
        profile: profile.to_ascii_lowercase(),
        total_bytes: total.parse().ok()?,
        used_bytes: used.split(',').next()?.trim().parse().ok()?,
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    const GIB: u64 = 1 << 30;
    const MIRRORED: &str = "Data, RAID1: total=9, used=1\nMetadata, RAID1: total=900, used=1\n";

    fn usage(disks: &[(&str, u64)]) -> String {
        let paragraph = |(id, (name, free)): (usize, &(&str, u64))| {
            format!(
                "{name}, ID: {id}\n   Device size:  {}\n   Unallocated:  {free}\n\n",
                100 * GIB
            )
        };
        disks.iter().enumerate().map(paragraph).collect()
    }

    #[test]
    fn only_wrong_checksums_that_one_disk_has_alone_speak_against_it() {
        let two = usage(&[("/dev/sdb", GIB), ("/dev/sdc", GIB)]);
        let worst = |usage: &str, [first, second]: [u32; 2]| {
            let stats = format!(
                "[/dev/sdb].corruption_errs  {first}\n[/dev/sdc].corruption_errs  {second}\n"
            );
            Layout::parse([usage, &stats, MIRRORED], false)
                .condition()
                .worst_disk()
                .map(|disk| disk.id.clone())
        };
        assert_eq!(worst(&two, [3, 4_883]).as_deref(), Some("1"));
        assert_eq!([worst(&two, [40, 41]), worst(&two, [1, 0])], [None, None]);
        assert_eq!(worst(&usage(&[("/dev/sdb", GIB)]), [900, 0]), None);
        for name in ["missing", "<missing disk>", "/dev/sdc MISSING"] {
            assert_eq!(
                worst(&usage(&[("/dev/sdb", GIB), (name, 0)]), [900, 0]).as_deref(),
                Some("1")
            );
        }
    }

    #[test]
    fn data_on_one_disk_is_a_flaw_only_where_a_mirror_was_meant() {
        let two = usage(&[("/dev/sdb", GIB), ("/dev/sdc", GIB)]);
        let conversions =
            |df: &str, is_of_setup| Layout::parse([&two, "", df], is_of_setup).conversion_options();
        let by_choice = "Data, single: total=9, used=1\nMetadata, RAID1: total=9, used=1\n";
        assert_eq!(
            [conversions(MIRRORED, true), conversions(by_choice, false)],
            [[""; 0]; 2]
        );
        assert_eq!(conversions(by_choice, true), ["-dconvert=raid1,soft"]);
        let degraded = format!(
            "{MIRRORED}System, single: total=9, used=0\nGlobalReserve, single: total=1, used=0"
        );
        assert_eq!(conversions(&degraded, false), ["-mconvert=raid1,soft"]);
    }

    #[test]
    fn metadata_lacks_room_only_if_it_cannot_grow_and_a_balance_would_help() {
        let lacks = |free: [u64; 2], data_used: u64, metadata_used: u64| {
            let df = format!(
                "Data, RAID1: total={}, used={data_used}\nMetadata, RAID1: total=1000, used={metadata_used}",
                90 * GIB
            );
            Layout::parse(
                [
                    &usage(&[("/dev/sdb", free[0]), ("/dev/sdc", free[1])]),
                    "",
                    &df,
                ],
                true,
            )
            .lacks_metadata_space()
        };
        assert!(lacks([0, 9 * GIB], 30 * GIB, 900));
        assert!(
            !lacks([GIB, GIB], 30 * GIB, 900)
                && !lacks([0, 0], 89 * GIB, 900)
                && !lacks([0, 0], GIB, 500)
        );
    }
}
