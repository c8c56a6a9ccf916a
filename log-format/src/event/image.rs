//! Images that were added to the cluster, from which servers are made.

use serde::{Deserialize, Serialize};

use super::{Fields, ListFields, PoolRef};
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

impl ListFields for ImageOffer {
    fn list_fields(&self, out: &mut Fields) {
        match self {
            Self::Customers(names) => out.strings("offered_to", names),
            Self::All => out.word("offered_to", "all"),
        }
    }
}

/// An image of the cluster.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ListFields)]
pub struct Image {
    /// The image's identity. An image that is added again under the same name gets a new one.
    #[field(last)]
    pub id: ImageId,
    /// The image's name, unique in the cluster.
    #[field(name = "image")]
    pub name: String,
    /// The path or the registry's address from which the image was read.
    #[field(last)]
    pub source: String,
    /// The size of the image's files when they are unpacked.
    #[field(last)]
    pub bytes: u64,
    /// The customers that may make servers from the image.
    #[field(last)]
    pub offer: ImageOffer,
}

impl Image {
    /// Whether the image at this path is the ISO of an installer, and not for containers.
    pub fn is_iso(source: &str) -> bool {
        source.starts_with('/') && source.to_ascii_lowercase().ends_with(".iso")
    }
}

/// An image was added, or is offered to other customers than before.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ListFields)]
pub struct ImageDefined {
    /// The image from now on.
    pub image: Image,
}

/// A pool holds an unpacked image, and other pools can fetch the image from there.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ListFields)]
pub struct ImageUnpacked {
    #[field(name = "id")]
    pub image: ImageId,
    /// The pool, with its host.
    pub place: PoolRef,
}

/// An image was removed. The servers that were made from it are not affected.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ListFields)]
pub struct ImageRemoved {
    /// The image's name.
    #[field(name = "image")]
    pub name: String,
}
