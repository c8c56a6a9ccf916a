//! The rule that adds an image: a task unpacks it into a pool of the chosen host.

use engine_protocol::ServerSource;
use log_format::event::{Privilege, TaskKind};

use super::Rules;
use super::command::NewImage;
use crate::common::Refused;
use crate::inventory::{Decided, Requirements, Task, check_image_source, check_name, engine_for};

/// The most images of a cluster.
const MAX_IMAGES: usize = 512;

impl Rules<'_> {
    pub(crate) fn add_image(
        self,
        NewImage {
            name,
            source,
            host,
            pool,
            offer,
        }: NewImage,
    ) -> Decided {
        self.base.rights.require(Privilege::StorageEdit)?;
        check_name("name", &name)?;
        check_image_source("source", &source)?;
        let being_added = self.inventory().open_tasks().filter_map(Task::image_name);
        let names: Vec<&str> = self
            .inventory()
            .images()
            .map(|added| added.image.name.as_str())
            .chain(being_added)
            .collect();
        if names.contains(&name.as_str()) {
            return Err(Refused::Exists("image", name));
        }
        if names.len() >= MAX_IMAGES {
            return Err(Refused::Full("images", MAX_IMAGES));
        }
        let (source, host, pool) = match ServerSource::parse(&source) {
            Some(original) => self.base.source_and_place_of(original, pool)?,
            None => (source, host, pool),
        };
        let place = self.network_rules().place_on(
            host,
            Requirements {
                pool: pool.as_deref(),
                engine: engine_for(&source),
                may_emulate: true,
                ..Requirements::CONTAINER
            },
        )?;
        self.base.start_task(
            None,
            place,
            TaskKind::AddImage {
                name,
                source,
                offer: self.base.checked_offer(offer)?,
            },
        )
    }
}
