//! Gives a container what every runtime gives its guests.

use std::path::Path;

use log_format::event::Problem;

use crate::engine::VolumeSource;
use crate::lxc::launch::{self, Launch};
use crate::records;

/// Gives a new volume what its server gets only once. `draft` holds the container's files already.
pub(crate) fn set_up(draft: &Path, source: &VolumeSource<'_>) -> Result<(), Problem> {
    add_variables(draft, &source.setup.environment)
}

/// Adds variables to the environment of the first process. They replace those of the same name.
fn add_variables(draft: &Path, variables: &[String]) -> Result<(), Problem> {
    if variables.is_empty() {
        return Ok(());
    }
    let mut launch = Launch::read(draft)?;
    for variable in variables {
        launch.environment.retain(|old| old.split('=').next() != variable.split('=').next());
        launch.environment.push(variable.clone());
    }
    launch.check()?;
    records::write(&draft.join(launch::FILE), &launch)
}
