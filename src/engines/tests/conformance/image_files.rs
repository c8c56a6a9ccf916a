//! Builds images with common tools, and inspects what a pool keeps of them.

use std::process::Command;

use engine_protocol::{Contents, EngineRequest, GuestSetup};
use log_format::ids::ImageId;

use crate::host::{Host, POOL, epoch_token, output_of};

const SSH_KEY: &str =
    "ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAIAEBAQEBAQEBAQEBAQEBAQEBAQEBAQEBAQEBAQEBAQEB test";
/// Makes the folder `root`: a root file system that is too small to be started.
pub(crate) const SMALL_ROOT: &str =
    "mkdir -p root/sbin root/etc; echo init >root/sbin/init; seq 9000 >root/numbers
    echo 'root:$6$public$hash:1::::::' >root/etc/shadow; echo root:x:0:0::/root:/bin/sh >root/etc/passwd";

impl Host {
    /// Runs a script in the test's scratch folder, where the host's user may read what it makes.
    #[track_caller]
    pub(crate) fn run_in_scratch(&self, script: &str) -> String {
        let mut shell = Command::new("sh");
        output_of(
            shell
                .args(["-ec", &format!("umask 022\n{script}")])
                .current_dir(&self.scratch.0),
        )
    }

    /// The full path of a file in the scratch folder.
    pub(crate) fn scratch_path(&self, name: &str) -> String {
        format!("{}/{name}", self.scratch.0.display())
    }

    /// The request to make a server, with an SSH key, from an image in the scratch folder.
    pub(crate) fn make_from_image_request(&self, number: u8, name: &str) -> EngineRequest {
        make_with_key(number, Contents::Image(self.scratch_path(name)))
    }

    /// Runs a script in the root folder of a server's volume.
    #[track_caller]
    pub(crate) fn run_in_volume(&self, number: u8, script: &str) -> String {
        output_of(
            Command::new("sh")
                .args(["-ec", script])
                .current_dir(self.volume(number).join("rootfs")),
        )
    }

    /// The names in these subfolders of a btrfs pool: `drafts`, `volumes`, `points` or `incoming`.
    pub(crate) fn pool_entries(&self, folders: &str) -> Vec<String> {
        let script = format!(
            "for name in {folders}; do find pools -maxdepth 5 -path \"*/$name/*\" -prune -printf '%f\\n'; done"
        );
        self.beside_service(&script)
            .lines()
            .map(str::to_owned)
            .collect()
    }
}

pub(crate) fn make_with_key(number: u8, contents: Contents) -> EngineRequest {
    let setup = GuestSetup {
        ssh_keys: vec![SSH_KEY.to_owned()],
        ..GuestSetup::default()
    };
    EngineRequest::MakeVolume {
        epoch_token: epoch_token(number),
        pool: POOL.to_owned(),
        contents,
        password: None,
        setup,
    }
}

pub(crate) fn image_id(number: u8) -> ImageId {
    ImageId::new([number; 16])
}

pub(crate) fn add_image(number: u8, source: String) -> EngineRequest {
    EngineRequest::AddImage {
        image: image_id(number),
        pool: POOL.to_owned(),
        source,
    }
}
