//! Finds an image among the files of `docker save`.

use std::fs::File;
use std::path::{Path, PathBuf};

use log_format::event::Problem;
use serde::Deserialize;

use super::config::Image;
use super::{Layer, Layout, parse, read_document, tags};
use crate::images::image_problem;
use crate::images::layer::safe_relative_path;
use crate::problem::{invalid, quoted};

pub(super) const MANIFEST: &str = "manifest.json";

/// One image in [`MANIFEST`].
#[derive(Deserialize)]
#[serde(rename_all = "PascalCase")]
struct ManifestEntry {
    /// The path of the configuration: `DIGITS.json`, `sha256:DIGITS` or `blobs/sha256/DIGITS`.
    config: String,
    repo_tags: Option<Vec<String>>,
    layers: Option<Vec<String>>,
}

impl Layout<'_> {
    pub(super) fn read_docker_image(&self, manifest: File) -> Result<(Image, Vec<Layer>), Problem> {
        let listed: Vec<ManifestEntry> = parse(&read_document(manifest, MANIFEST)?, MANIFEST)?;
        let candidates: Vec<_> = listed
            .iter()
            .map(|entry| {
                (
                    entry.config.as_str(),
                    entry
                        .repo_tags
                        .iter()
                        .flatten()
                        .map(String::as_str)
                        .collect(),
                )
            })
            .collect();
        let config = tags::choose(&candidates, self.source.tag)?;
        let digits = config
            .trim_end_matches(".json")
            .rsplit(['/', ':'])
            .next()
            .unwrap_or_default();
        let image: Image =
            self.read_verified(&path_inside(config)?, &format!("sha256:{digits}"))?;
        let paths = listed
            .iter()
            .find(|entry| entry.config == config)
            .and_then(|entry| entry.layers.as_deref());
        let paths = paths.unwrap_or_default();
        let digests = image.layer_digests();
        if paths.len() != digests.len() {
            let listed = paths.len();
            let needed = digests.len();
            return Err(invalid(format!(
                "{MANIFEST} lists {listed} layers, but the image has {needed}; save it again"
            )));
        }
        let layer = |(path, digest): (&String, &String)| {
            Ok(Layer {
                path: path_inside(path)?,
                digest: digest.clone(),
                is_digest_of_archive: true,
            })
        };
        let layers = paths
            .iter()
            .zip(digests)
            .map(layer)
            .collect::<Result<_, Problem>>()?;
        Ok((image, layers))
    }
}

fn path_inside(path: &str) -> Result<PathBuf, Problem> {
    safe_relative_path(Path::new(path))
        .map_err(|error| image_problem(format_args!("read {} of the image", quoted(path)), error))
}
