//! Sets aside the mounts of disks and file servers, for which systemd would wait until it times
//! out.

use std::io;

use super::{Adaptation, commented, unit_settings, words_of};

const FSTAB: &str = "etc/fstab";
const CRYPTTAB: &str = "etc/crypttab";
const UNIT_FOLDER: &str = "etc/systemd/system";
/// Options that order a mount before the services, and let the boot continue if it fails.
const NOFAIL_OPTIONS: &str = "nofail,x-systemd.before=local-fs.target";
/// The maximum number of folders of dependencies that are searched for the links to units.
const MAX_DEPENDENCY_FOLDERS: usize = 256;

pub(super) fn adapt(adaptation: &mut Adaptation<'_>) -> io::Result<()> {
    let is_empty = |folder: &str| adaptation.files.list(folder, |_| true).is_empty();
    let (text, changes) = adapted_fstab(&adaptation.files.read_text(FSTAB), &is_empty);
    if !changes.is_empty() {
        adaptation.rewrite(FSTAB, text)?;
        for change in changes.iter() {
            adaptation.record_change(FSTAB, change);
        }
    }
    if adaptation.has_settings(CRYPTTAB) {
        adaptation.set_aside(CRYPTTAB, "a container has no disks to unlock")?;
    }
    let mut removed_units = Vec::new();
    for path in adaptation.files.list(UNIT_FOLDER, |name| {
        name.ends_with(".mount") || name.ends_with(".swap")
    }) {
        let text = adaptation.files.read_text(&path);
        let value = |wanted_key| {
            unit_settings(&text)
                .filter(|(key, _)| *key == wanted_key)
                .last()
                .map_or("", |unit_setting| unit_setting.1)
        };
        if !value("What").is_empty() && !is_mountable_in_container(value("Type"), value("Options"))
        {
            adaptation.set_aside(
                &path,
                &format!("a container cannot mount {}", value("What")),
            )?;
            let name = path.rsplit('/').next().unwrap_or_default();
            removed_units.extend([name.to_owned(), name.replace(".mount", ".automount")]);
        }
    }
    let folders = adaptation.files.list(UNIT_FOLDER, |name| {
        name.ends_with(".wants") || name.ends_with(".requires")
    });
    for folder in folders.iter().take(MAX_DEPENDENCY_FOLDERS) {
        let links = adaptation.files.list(folder, |name| {
            removed_units
                .iter()
                .any(|removed_unit| removed_unit == name)
        });
        links
            .iter()
            .try_for_each(|link| adaptation.files.remove(link))?;
    }
    Ok(())
}

fn is_mountable_in_container(kind: &str, options: &str) -> bool {
    kind == "tmpfs"
        || options
            .split(',')
            .any(|option| ["bind", "rbind"].contains(&option))
}

/// The new text of an fstab, and its changes.
fn adapted_fstab(table: &str, is_empty: &dyn Fn(&str) -> bool) -> (String, Vec<String>) {
    let mut text = String::new();
    let mut changes = Vec::new();
    for line in table.lines() {
        let words = words_of(line);
        let [source, folder, kind, options] =
            [0, 1, 2, 3].map(|index| words.get(index).copied().unwrap_or_default());
        let is_mountable = is_mountable_in_container(kind, options) && folder != "/";
        if words.is_empty() || (is_mountable && options.split(',').any(|option| option == "nofail"))
        {
            text.extend([line, "\n"]);
        } else if is_mountable {
            let comma = if options.is_empty() { "" } else { "," };
            text.push_str(&format!(
                "{source} {folder} {kind} {options}{comma}{NOFAIL_OPTIONS} 0 0\n"
            ));
            changes.push(format!(
                "a failed mount of {folder} no longer ends the boot"
            ));
        } else {
            text.push_str(&commented(line));
            let is_for_data = folder.starts_with('/')
                && !["/boot", "/efi", "/proc", "/sys", "/dev", "/media"]
                    .iter()
                    .any(|prefix| folder.starts_with(prefix));
            let missing_files_note = if is_for_data && is_empty(&folder.replace("\\040", " ")) {
                "; NO FILES of it have come"
            } else {
                ""
            };
            changes.push(match kind {
                "swap" => format!("set aside the swap space {source}"),
                _ => format!("set aside the mount of {folder} from {source}{missing_files_note}"),
            });
        }
    }
    (text, changes)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_mounts_that_need_no_disk_stay_and_none_can_end_the_boot() {
        let table = "\u{feff}UUID=1 / ext4 defaults 0 1\r\n# old\n\n\t/dev/sda2 none swap sw\nnas:/a /srv/a nfs ro\n\
                     tmpfs /var/cache tmpfs\n/srv/b /b none bind 0 0\nbroken";
        let (text, changes) = adapted_fstab(table, &|folder| folder == "/srv/a");
        let kept = Vec::from_iter(text.lines().filter(|line| !words_of(line).is_empty()));
        let wanted = ["tmpfs /var/cache tmpfs ", "/srv/b /b none bind,"]
            .map(|start| format!("{start}{NOFAIL_OPTIONS} 0 0"));
        assert_eq!(
            (kept, changes.len()),
            (Vec::from_iter(wanted.iter().map(String::as_str)), 6)
        );
        assert_eq!(
            changes[2],
            "set aside the mount of /srv/a from nas:/a; NO FILES of it have come"
        );
        assert_eq!(adapted_fstab(&text, &|_| true), (text, Vec::new()));
    }
}
