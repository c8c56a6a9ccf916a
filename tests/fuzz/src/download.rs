//! Unpacks any bytes as `server cp` does, twice into one destination. The tests call it too.

#[path = "../../../src/cli/compute/copy/staging.rs"]
mod staging;

use std::fs;
use std::os::unix::fs::PermissionsExt;
use std::path::Path;

use self::staging::Staging;

const PART_BYTES: usize = 4_096;

/// Panics if anything beside the destination has changed.
pub(crate) fn run(bytes: &[u8]) {
    let here = std::env::temp_dir().join(format!("download-{}", std::process::id()));
    let beside = here.join("beside");
    let destination = here.join("copy");
    fs::create_dir_all(&beside).unwrap();
    fs::write(beside.join("file"), "untouched").unwrap();
    for typed in [
        destination.clone(),
        here.clone(),
        destination.join("out"),
        destination.join("out/file"),
    ] {
        let copy = |staging: Staging| staging.unpack(bytes).and_then(|()| staging.commit());
        let _refused_or_whole = Staging::beside(&typed, Path::new("/copy")).and_then(copy);
    }
    assert_eq!(
        fs::read_to_string(beside.join("file")).unwrap(),
        "untouched"
    );
    assert!(
        fs::read_dir(&beside).unwrap().count() == 1 && fs::read_dir(&here).unwrap().count() <= 2
    );
    remove(&here);
}

/// Removes a folder. An archive may have brought subfolders that their owner may not enter.
fn remove(folder: &Path) {
    fs::set_permissions(folder, fs::Permissions::from_mode(0o700)).unwrap();
    for entry in fs::read_dir(folder).unwrap().map(Result::unwrap) {
        match entry.file_type().unwrap().is_dir() {
            true => remove(&entry.path()),
            false => fs::remove_file(entry.path()).unwrap(),
        }
    }
    fs::remove_dir(folder).unwrap();
}
