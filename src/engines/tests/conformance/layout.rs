//! Builds OCI image layouts.

use std::fs;
use std::io::Write;
use std::path::{Path, PathBuf};

use data_encoding::HEXLOWER;
use serde_json::{Value, json};
use tar::{EntryType, Header};

const TOOLS: &str =
    "sh sleep cat ls id pwd hostname ip dd sync rm mkdir echo stat find sort readlink wc";

pub(crate) struct Layout {
    pub(crate) layers: Vec<Vec<u8>>,
    pub(crate) config: Value,
    pub(crate) architecture: &'static str,
}

/// A tar archive, whose names are not checked.
#[derive(Default)]
pub(crate) struct Layer(Vec<u8>);

impl Layer {
    /// `data` is the target of a link.
    pub(crate) fn with_entry(self, kind: EntryType, path: &str, data: impl AsRef<[u8]>) -> Self {
        self.with_owned_entry(0, 0o755, kind, path, data.as_ref())
    }

    pub(crate) fn file(self, path: &str, data: impl AsRef<[u8]>) -> Self {
        self.with_entry(EntryType::Regular, path, data)
    }

    pub(crate) fn with_owned_entry(
        mut self,
        id: u64,
        mode: u32,
        kind: EntryType,
        path: &str,
        mut data: &[u8],
    ) -> Self {
        let mut header = Header::new_gnu();
        header.as_old_mut().name[..path.len()].copy_from_slice(path.as_bytes());
        if kind.is_symlink() || kind.is_hard_link() {
            header
                .set_link_name_literal(std::mem::take(&mut data))
                .unwrap();
        }
        header.set_entry_type(kind);
        header.set_size(data.len() as u64);
        header.set_mode(mode);
        header.set_uid(id);
        header.set_gid(id);
        header.set_mtime(1_700_000_000);
        header.set_cksum();
        self.0.extend([header.as_bytes(), data].concat());
        self.0.resize(self.0.len().next_multiple_of(512), 0);
        self
    }

    pub(crate) fn into_tar(self) -> Vec<u8> {
        [self.0, vec![0; 1024]].concat()
    }

    pub(crate) fn gzip(self) -> Vec<u8> {
        let mut encoder = flate2::write::GzEncoder::new(Vec::new(), flate2::Compression::fast());
        encoder.write_all(&self.into_tar()).unwrap();
        encoder.finish().unwrap()
    }

    pub(crate) fn zstd(self) -> Vec<u8> {
        zstd::encode_all(self.into_tar().as_slice(), 1).unwrap()
    }
}

impl Layout {
    pub(crate) fn new(config: Value) -> Self {
        let architecture = if cfg!(target_arch = "aarch64") {
            "arm64"
        } else {
            "amd64"
        };
        Self {
            layers: Vec::new(),
            config,
            architecture,
        }
    }

    pub(crate) fn of_busybox(config: Value) -> Self {
        let program = Layer::default().file("bin/busybox", fs::read("/bin/busybox").unwrap());
        let link = |layer: Layer, tool| {
            layer.with_entry(EntryType::Symlink, &format!("bin/{tool}"), "busybox")
        };
        Self::new(config).with_layer(TOOLS.split(' ').fold(program, link).into_tar())
    }

    pub(crate) fn with_layer(mut self, layer: Vec<u8>) -> Self {
        self.layers.push(layer);
        self
    }

    /// Writes the layout into a new folder below `parent`.
    pub(crate) fn write(&self, parent: &Path) -> PathBuf {
        let folder = parent.join(format!("image-{}", fs::read_dir(parent).unwrap().count()));
        fs::create_dir_all(folder.join("blobs/sha256")).unwrap();
        let blob = |bytes: &[u8]| {
            fs::write(blob_path(&folder, bytes), bytes).unwrap();
            json!({"digest": format!("sha256:{}", digest(bytes)), "size": bytes.len()})
        };
        let document = |value: Value| blob(value.to_string().as_bytes());
        let config = document(
            json!({"os": "linux", "architecture": self.architecture, "config": self.config}),
        );
        let layers: Vec<_> = self.layers.iter().map(|layer| blob(layer)).collect();
        let manifest = document(json!({"schemaVersion": 2, "config": config, "layers": layers}));
        let foreign = json!({"digest": "sha256:0", "size": 0, "platform": {"os": "linux", "architecture": "s390x"}});
        let platforms = document(json!({"schemaVersion": 2, "manifests": [foreign, manifest]}));
        fs::write(
            folder.join("oci-layout"),
            r#"{"imageLayoutVersion":"1.0.0"}"#,
        )
        .unwrap();
        fs::write(
            folder.join("index.json"),
            json!({"manifests": [platforms]}).to_string(),
        )
        .unwrap();
        crate::host::output_of(
            std::process::Command::new("chmod")
                .args(["-R", "a+rX"])
                .arg(&folder),
        );
        folder
    }
}

pub(crate) fn blob_path(layout: &Path, bytes: &[u8]) -> PathBuf {
    layout.join("blobs/sha256").join(digest(bytes))
}

fn digest(bytes: &[u8]) -> String {
    HEXLOWER.encode(ring::digest::digest(&ring::digest::SHA256, bytes).as_ref())
}
