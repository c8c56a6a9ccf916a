//! Unpacks any bytes as `server cp` does, twice into one destination. The tests call it too.

#[path = "../../../src/cli/servers/copy/staging.rs"]
mod staging;

use std::fs;
use std::os::unix::fs::PermissionsExt;
use std::path::Path;

use self::staging::Staging;

const PART_BYTES: usize = 4_096;

/// Panics if anything beside the destination has changed.
pub(crate) fn run(bytes: &[u8]) {
    let root = std::env::temp_dir().join(format!("download-{}", std::process::id()));
    let neighbour = root.join("beside");
    let destination = root.join("copy");
    fs::create_dir_all(&neighbour).unwrap();
    fs::write(neighbour.join("file"), "untouched").unwrap();
    for target in [
        destination.clone(),
        root.clone(),
        destination.join("out"),
        destination.join("out/file"),
    ] {
        let copy = |staging: Staging| staging.unpack(bytes).and_then(|()| staging.commit());
        // A refusal is as good as a complete copy here.
        let _ = Staging::beside(&target, Path::new("/copy")).and_then(copy);
    }
    assert_eq!(
        fs::read_to_string(neighbour.join("file")).unwrap(),
        "untouched"
    );
    assert!(
        fs::read_dir(&neighbour).unwrap().count() == 1 && fs::read_dir(&root).unwrap().count() <= 2
    );
    remove(&root);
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
