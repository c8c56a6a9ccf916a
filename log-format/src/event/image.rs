//! Images that were added to the cluster, from which servers are made.

use serde::{Deserialize, Serialize};

use super::{Fields, PoolRef};
use crate::ids::ImageId;

/// The customers that may make servers from an image. The customer `system` always may.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum ImageOffer {
    /// The customers with these names, sorted.
    #[serde(rename = "Partitions")]
    Customers(Vec<String>),
    /// Every customer, also those that are added later.
    All,
}

impl ImageOffer {
    pub(super) fn list_fields(&self, out: &mut Fields) {
        match self {
            Self::Customers(names) => out.strings("offered_to", names),
            Self::All => out.word("offered_to", "all"),
        }
    }
}

/// An image of the cluster.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Image {
    /// The image's identity. An image that is added again under the same name gets a new one.
    pub id: ImageId,
    /// The image's name, unique in the cluster.
    pub name: String,
    /// The path or the registry's address from which the image was read.
    pub source: String,
    /// The size of the image's files when they are unpacked.
    pub bytes: u64,
    /// The customers that may make servers from the image.
    pub offer: ImageOffer,
}

impl Image {
    /// Whether the image at this path is the ISO of an installer, and not for containers.
    pub fn is_iso(source: &str) -> bool {
        source.starts_with('/') && source.to_ascii_lowercase().ends_with(".iso")
    }
}

/// An image was added, or is offered to other customers than before.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct ImageDefined {
    /// The image from now on.
    pub image: Image,
}

impl ImageDefined {
    pub(super) fn list_fields(&self, out: &mut Fields) {
        let Image {
            id,
            name,
            source,
            bytes,
            offer,
        } = &self.image;
        out.string("image", name);
        out.word("id", id);
        out.string("source", source);
        out.word("bytes", bytes);
        offer.list_fields(out);
    }
}

/// A pool holds an unpacked image, and other pools can fetch the image from there.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct ImageUnpacked {
    pub image: ImageId,
    /// The pool, with its host.
    pub place: PoolRef,
}

impl ImageUnpacked {
    pub(super) fn list_fields(&self, out: &mut Fields) {
        out.word("id", self.image);
        self.place.list_fields(out);
    }
}

/// An image was removed. The servers that were made from it are not affected.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct ImageRemoved {
    /// The image's name.
    pub name: String,
}

impl ImageRemoved {
    pub(super) fn list_fields(&self, out: &mut Fields) {
        out.string("image", &self.name);
    }
}
