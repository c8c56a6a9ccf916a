//! Finds an image in an OCI layout: `index.json`, and blobs that are named by their digests.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};

use log_format::event::Problem;
use serde::Deserialize;
use serde::de::DeserializeOwned;

use super::config::{Image, Platform, architecture};
use super::{Layer, Layout, parse, read_document, split_digest, tags};
use crate::problem::invalid;

const INDEX: &str = "index.json";
/// How deeply indexes may be nested: an index may list further indexes.
const MAX_NESTING: usize = 4;
/// The annotations that name an image: the standard one, and that of containerd.
const NAME_ANNOTATIONS: [&str; 2] = [
    "org.opencontainers.image.ref.name",
    "io.containerd.image.name",
];

/// An OCI index, which has `manifests`, or a manifest, which has the other fields.
#[derive(Deserialize)]
struct Listing {
    manifests: Option<Vec<Descriptor>>,
    config: Option<Descriptor>,
    layers: Option<Vec<Descriptor>>,
}

#[derive(Deserialize)]
struct Descriptor {
    digest: String,
    platform: Option<Platform>,
    annotations: Option<BTreeMap<String, String>>,
}

impl Layout<'_> {
    pub(super) fn read_oci_image(&self) -> Result<(Image, Vec<Layer>), Problem> {
        let mut listing: Listing = parse(
            &read_document((self.open)(Path::new(INDEX))?, INDEX)?,
            INDEX,
        )?;
        let mut tag = self.source.tag;
        for _ in 0..MAX_NESTING {
            let mut descriptors = listing.manifests.unwrap_or_default();
            descriptors.retain(|descriptor| {
                descriptor
                    .platform
                    .as_ref()
                    .is_none_or(Platform::matches_host)
            });
            if descriptors.is_empty() {
                return Err(invalid(format!(
                    "the layout has no image for linux/{}",
                    architecture()
                )));
            }
            let candidates: Vec<_> = descriptors
                .iter()
                .map(|descriptor| (descriptor.digest.as_str(), descriptor.names()))
                .collect();
            // Only the top index has tags.
            listing = self.read_blob(tags::choose(&candidates, tag.take())?)?;
            if let Some(config) = listing.config {
                let layer = |Descriptor { digest, .. }| {
                    Ok(Layer {
                        path: blob_path(&digest)?,
                        digest,
                        is_digest_of_archive: false,
                    })
                };
                let layers = listing
                    .layers
                    .into_iter()
                    .flatten()
                    .map(layer)
                    .collect::<Result<_, Problem>>()?;
                return Ok((self.read_blob(&config.digest)?, layers));
            }
        }
        Err(invalid(format!(
            "the layout's indexes are nested more than {MAX_NESTING} deep"
        )))
    }

    fn read_blob<T: DeserializeOwned>(&self, digest: &str) -> Result<T, Problem> {
        self.read_verified(&blob_path(digest)?, digest)
    }
}

impl Descriptor {
    fn names(&self) -> Vec<&str> {
        let name = |key: &&str| Some(self.annotations.as_ref()?.get(*key)?.as_str());
        NAME_ANNOTATIONS.iter().filter_map(name).collect()
    }
}

fn blob_path(digest: &str) -> Result<PathBuf, Problem> {
    split_digest(digest).map(|(algorithm, digits)| Path::new("blobs").join(algorithm).join(digits))
}
