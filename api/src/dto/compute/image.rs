//! API responses about the images from which servers are made.

use log_format::event::{ImageOffer, PoolRef};
use projections::decide::{AddedImage, Rights, SYSTEM};
use serde::{Deserialize, Serialize};

use super::{ComputeView, HostName, escape_for_display};

/// An image that was added to the cluster.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(default)]
pub struct Image {
    pub id: String,
    pub name: String,
    /// Whether it is the ISO of an installer for virtual machines. Otherwise it is for containers.
    pub iso: bool,
    /// The path or the registry's address from which the image was read. Null outside the partition
    /// system.
    pub source: Option<String>,
    /// The size of the image's files when they are unpacked.
    pub size_bytes: u64,
    /// Whether every partition may make servers from the image.
    pub offered_to_all: bool,
    /// Those of the caller's partitions to which the image is offered by name.
    pub offered_to: Vec<String>,
    /// The pools that hold the image. Empty outside the partition system.
    pub places: Vec<ImagePlace>,
}

/// A pool that holds an unpacked image.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(default)]
pub struct ImagePlace {
    pub host: HostName,
    pub pool: String,
}

impl ComputeView<'_> {
    pub(crate) fn image(self, AddedImage { image, places }: &AddedImage, rights: &Rights) -> Image {
        let is_provider = rights.reaches(SYSTEM);
        let named: &[String] = if let ImageOffer::Partitions(names) = &image.offer { names } else { &[] };
        let place = |at: &PoolRef| ImagePlace { host: self.host(at.host), pool: at.pool.clone() };
        Image {
            id: image.id.to_string(),
            name: image.name.clone(),
            iso: log_format::event::Image::is_iso(&image.source),
            source: is_provider.then(|| escape_for_display(&image.source)),
            size_bytes: image.bytes,
            offered_to_all: image.offer == ImageOffer::All,
            offered_to: named.iter().filter(|name| rights.reaches(name)).cloned().collect(),
            places: places.iter().filter(|_| is_provider).map(place).collect(),
        }
    }
}
