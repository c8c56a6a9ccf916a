//! Reads saved states that hold the fields of all subjects in one map, as those of form 1 do.

use log_format::codec::{self, StateError};
use serde::Deserialize;
use serde::de::{DeserializeOwned, IgnoredAny};

use super::state::Compute;

/// A saved model, without its other fields.
#[derive(Deserialize)]
struct FlatModel<T> {
    compute: T,
}

/// Reads the fields that `T` has from the map, and skips those of the other subjects.
fn read_subject<T: DeserializeOwned>(model_frame: &[u8]) -> Result<T, StateError> {
    let model: FlatModel<T> = codec::decode_named(model_frame)?;
    Ok(model.compute)
}

impl Compute {
    /// Reads the flat map of a saved model; `None` if the model has none.
    pub(crate) fn from_flat_form(model_frame: &[u8]) -> Result<Option<Self>, StateError> {
        let flat_map: Option<IgnoredAny> = read_subject(model_frame)?;
        if flat_map.is_none() {
            return Ok(None);
        }
        Ok(Some(Self {
            inventory: read_subject(model_frame)?,
            sites: read_subject(model_frame)?,
            networks: read_subject(model_frame)?,
            copies: read_subject(model_frame)?,
            customers: read_subject(model_frame)?,
            servers: read_subject(model_frame)?,
            failover: read_subject(model_frame)?,
        }))
    }
}
