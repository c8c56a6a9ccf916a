//! The state of the cluster's images, and of the checks of a server's service.

use std::collections::BTreeSet;

use log_format::event::{Image, ImageOffer, PoolRef};
use log_format::time::Timestamp;
use serde::{Deserialize, Serialize};

use crate::decide::SYSTEM;
use crate::decide::compute::servers::test_calls::TestCalls;

/// An image of the cluster, with the pools that hold it.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct AddedImage {
    /// The image's name, its source, and the customers that may use it.
    pub image: Image,
    /// The pools into which the image was unpacked.
    pub places: BTreeSet<PoolRef>,
}

impl AddedImage {
    /// Whether servers of this customer may be made from the image.
    pub fn is_offered_to(&self, customer: &str) -> bool {
        match &self.image.offer {
            ImageOffer::All => true,
            ImageOffer::Customers(names) => {
                customer == SYSTEM || names.iter().any(|name| name == customer)
            }
        }
    }
}

/// What the log knows of a server's service.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
pub(in crate::decide::compute) struct ServiceFacts {
    /// The port on which the server has answered its host's OPTIONS.
    pub(in crate::decide::compute) sip_port: Option<u16>,
    /// When the cluster has restarted the server because it did not answer.
    pub(in crate::decide::compute) restarts: Vec<Timestamp>,
    /// The server's usual calls.
    #[serde(rename = "habits", default)]
    pub(in crate::decide::compute) baseline: Option<log_format::event::CallBaseline>,
    #[serde(default)]
    pub(in crate::decide::compute) dialling: log_format::event::Dialling,
    /// When a user last declared the server's stopped calls legitimate.
    #[serde(rename = "tolls_allowed_at", default)]
    pub(in crate::decide::compute) toll_calls_allowed_at: Timestamp,
    #[serde(default)]
    pub(in crate::decide::compute) test_calls: TestCalls,
}
