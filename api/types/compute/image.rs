//! The images from which servers are made.

use serde::{Deserialize, Serialize};

use super::is_false;
use crate::cluster::HostName;

/// An image that was added to the cluster.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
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
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(default)]
pub struct ImagePlace {
    pub host: HostName,
    pub pool: String,
}

#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(deny_unknown_fields)]
pub struct PostImage {
    /// Up to 31 of a-z, 0-9 and hyphens.
    pub name: String,
    /// A full path on the host, with :TAG if it holds several images, or docker://… . A path
    /// that ends in .iso is an installer for virtual machines.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub source: String,
    /// In place of a source: the container whose files become the image, on its host. It needs
    /// vps.enter. Servers from the image begin with their trunks off.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub from_server: Option<String>,
    /// The host that reads the image. Defaults to the host that handles the request.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub host: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub pool: Option<String>,
    /// Whether every partition may make servers from the image.
    #[serde(default, skip_serializing_if = "is_false")]
    pub offered_to_all: bool,
    /// The partitions beside system that may make servers from the image.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub offered_to: Vec<String>,
}

/// The partitions that may use an image from now on, in place of those before.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(deny_unknown_fields)]
pub struct PatchImage {
    #[serde(skip_serializing_if = "Option::is_none")]
    pub offered_to_all: Option<bool>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub offered_to: Option<Vec<String>>,
}
