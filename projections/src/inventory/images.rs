//! The images of the cluster: which pools hold each, and which customers may use it.

use std::collections::BTreeSet;

use engine_protocol::ServerSource;
use log_format::event::{
    EngineKind, Event, Image, ImageDefined, ImageOffer, ImageRemoved, ImageUnpacked, Leftover,
    LeftoverKind, Output, PoolRef, Privilege, ServerOption, ServerSpec, Source, Step, StoreKind,
    TaskKind, TaskOutcome,
};
use log_format::ids::{HostId, ImageId};
use serde::{Deserialize, Serialize};

use super::Inventory;
use super::leftovers::leftover_in;
use super::rules::{Decided, Rules};
use super::task::Task;
use crate::access::SYSTEM;
use crate::common::{RefusalText, Refused};

/// The most customers that an image is offered to by name.
const MAX_CUSTOMERS_PER_IMAGE: usize = 1_000;

/// An image of the cluster, with the pools that hold it.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct AddedImage {
    /// The image's name, its source, and the customers that may use it.
    pub image: Image,
    /// The pools into which the image was unpacked.
    pub places: BTreeSet<PoolRef>,
}

impl Inventory {
    /// Every image, in order of name.
    pub fn images(&self) -> impl Iterator<Item = &AddedImage> {
        self.images.values()
    }

    pub fn image_named(&self, name: &str) -> Option<&AddedImage> {
        self.images.get(name)
    }

    pub fn image(&self, id: ImageId) -> Option<&AddedImage> {
        self.images().find(|added| added.image.id == id)
    }

    /// Whether a new server's source is the ISO of an installer.
    pub fn is_iso(&self, source: &Source) -> bool {
        match source {
            Source::Template(_) => false,
            Source::Image(path) => Image::is_iso(path),
            Source::Added(id) => self
                .image(*id)
                .is_some_and(|added| Image::is_iso(&added.image.source)),
        }
    }

    /// Whether a new server's source contains another server's files, and so its trunk settings.
    pub(crate) fn is_made_from_server(&self, source: &Source) -> bool {
        let Source::Added(id) = source else {
            return false;
        };
        let prefixes = [ServerSource::PREFIX, ServerSource::EXPORT_PREFIX];
        self.image(*id).is_some_and(|added| {
            prefixes
                .iter()
                .any(|start| added.image.source.starts_with(start))
        })
    }

    pub(crate) fn apply_image_defined(&mut self, image: &Image) {
        let places = self
            .images
            .remove(&image.name)
            .map(|added| added.places)
            .unwrap_or_default();
        self.images.insert(
            image.name.clone(),
            AddedImage {
                image: image.clone(),
                places,
            },
        );
    }

    pub(crate) fn apply_image_unpacked(&mut self, ImageUnpacked { image, place }: &ImageUnpacked) {
        if let Some(added) = self
            .images
            .values_mut()
            .find(|added| added.image.id == *image)
        {
            added.places.insert(place.clone());
        }
    }

    /// Withdraws the offers to a removed customer, so that a new one of that name does not get
    /// them.
    pub(crate) fn withdraw_offers(&mut self, customer: &str) {
        for added in self.images.values_mut() {
            if let ImageOffer::Customers(names) = &mut added.image.offer {
                names.retain(|name| name != customer);
            }
        }
    }

    pub(crate) fn apply_image_removed(&mut self, name: &str) {
        self.images.remove(name);
    }

    /// Offers these images to an undeleted customer, unless they are offered to all.
    pub(crate) fn offer_images_again(&mut self, customer: &str, images: &[ImageId]) {
        for added in self
            .images
            .values_mut()
            .filter(|added| images.contains(&added.image.id))
        {
            if let ImageOffer::Customers(to) = &mut added.image.offer {
                to.push(customer.to_owned());
                to.sort();
            }
        }
    }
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

impl<'a> Rules<'a> {
    /// An image is made on the host of its server, and in its pool unless that is shared.
    pub(crate) fn source_and_place_of(
        &self,
        original: ServerSource,
        pool: Option<String>,
    ) -> Result<(String, HostId, Option<String>), Refused> {
        let server = self.server(original.0, Privilege::ServerEnter)?;
        if server.profile.engine != EngineKind::Lxc {
            let advice = RefusalText::advised(
                "is a virtual machine, and only a container becomes an image",
                "use `palisade server clone`",
            );
            return Err(Refused::invalid(
                "from_server",
                &server.profile.name,
                advice,
            ));
        }
        self.refuse_if_busy(server, |task| {
            task.controls_start_and_stop() || task.has_own_epoch()
        })?;
        let local_pool =
            (!self.inventory.is_shared(&server.place)).then(|| server.place.pool.clone());
        Ok((
            original.to_source_text(&server.profile.name),
            server.place.host,
            pool.or(local_pool),
        ))
    }

    pub(crate) fn offer_image(&self, name: &str, offer: ImageOffer) -> Decided {
        let before = &self.image_to_change(name)?.image;
        let image = Image {
            offer: self.checked_offer(offer)?,
            ..before.clone()
        };
        Ok(Vec::from_iter(
            (image != *before).then(|| ImageDefined { image }.into()),
        ))
    }

    /// Removes an image. All pools of its kind are told to drop it, since a pool may have
    /// fetched it for a creation that failed, which the log does not record.
    pub(crate) fn remove_image(&self, name: &str) -> Decided {
        let Image { id, source, .. } = self.image_to_change(name)?.image.clone();
        if self
            .inventory
            .open_tasks()
            .any(|task| task.source_image() == Some(id))
        {
            return Err(Refused::InUse(name.to_owned(), "tasks at work"));
        }
        let pools = self.inventory.hosts.iter().flat_map(|(host, known)| {
            let suitable = known.capabilities.pools.iter().filter(|pool| {
                pool.kind != StoreKind::Rbd && pool.kind.engine() == engine_for(&source)
            });
            suitable.map(|pool| {
                image_leftover(
                    &PoolRef {
                        host: *host,
                        pool: pool.name.clone(),
                    },
                    id,
                )
            })
        });
        let removed = ImageRemoved {
            name: name.to_owned(),
        }
        .into();
        Ok([vec![removed], self.mark_for_removal(None, pools.collect())].concat())
    }

    fn image_to_change(&self, name: &str) -> Result<&'a AddedImage, Refused> {
        self.rights.require(Privilege::StorageEdit)?;
        self.inventory
            .image_named(name)
            .ok_or_else(|| Refused::NotFound("image", name.to_owned()))
    }

    pub(crate) fn checked_offer(&self, offer: ImageOffer) -> Result<ImageOffer, Refused> {
        let ImageOffer::Customers(mut names) = offer else {
            return Ok(offer);
        };
        if let Some(extra) = names.get(MAX_CUSTOMERS_PER_IMAGE) {
            let advice = format!(
                "is one too many; name up to {MAX_CUSTOMERS_PER_IMAGE} customers, or offer it to all"
            );
            return Err(Refused::invalid("offered_to", extra, advice));
        }
        names
            .iter()
            .try_for_each(|name| self.check_customer(name))?;
        names.sort();
        names.dedup();
        Ok(ImageOffer::Customers(names))
    }

    /// Finds an image that a new server of this customer may use. The provider may use any image
    /// for any customer.
    pub(crate) fn offered_image(&self, id: ImageId, customer: &str) -> Result<&'a Image, Refused> {
        let may_use = |added: &&AddedImage| {
            added.is_offered_to(customer) || self.rights.has_access_to(SYSTEM)
        };
        let added = self.inventory.image(id).filter(may_use);
        added
            .map(|added| &added.image)
            .ok_or_else(|| Refused::NotFound("image", id.to_string()))
    }

    /// The option that puts a new server's source into its drive, if that is an ISO.
    pub(crate) fn iso_option(
        &self,
        source: &Source,
        profile: &ServerSpec,
        options: &[ServerOption],
    ) -> Result<Option<ServerOption>, Refused> {
        let advice = match ServerOption::disk_bytes(options) {
            _ if !self.inventory.is_iso(source) => return Ok(None),
            None if profile.engine == EngineKind::Qemu => RefusalText::advised(
                "needs an empty disk to install on",
                "add its size, such as --disk 20G",
            ),
            Some(_) | None => return Ok(Some(ServerOption::Iso(profile.origin.clone()))),
        };
        Err(Refused::invalid("iso", &profile.origin, advice))
    }

    /// Refuses a new server whose added image is only on hosts that do not answer.
    pub(crate) fn require_image_on_active_host(&self, source: &Source) -> Result<(), Refused> {
        let Source::Added(id) = source else {
            return Ok(());
        };
        let is_on_active_host = |added: &&AddedImage| {
            added
                .places
                .iter()
                .any(|at| self.silent_since(at.host).is_none())
        };
        self.inventory.image(*id).filter(|added| !is_on_active_host(added)).map_or(Ok(()), |added| {
            let name = &added.image.name;
            let detail =
                format!("no host that holds the image {name} answers; wait, or remove it and add it again");
            Err(Refused::conflict("host_inactive", detail))
        })
    }

    /// For a task that ends: records the pool that now holds its image, or marks a failed image for
    /// removal.
    pub(crate) fn record_image_of(
        &self,
        task: &Task,
        ending: &TaskOutcome,
        events: &mut Vec<Event>,
        leftovers: &mut Vec<Leftover>,
    ) {
        let place = task.at.clone();
        let is_done = *ending == TaskOutcome::Completed;
        if let TaskKind::AddImage {
            name,
            source,
            mut offer,
        } = task.work.clone()
        {
            let id = task.added_image_id();
            let output = if is_done {
                task.output_of(Step::Unpack)
            } else {
                None
            };
            let (bytes, source) = match output {
                Some(&Output::Unpacked(bytes)) => (bytes, source),
                Some(&Output::UnpackedExport(bytes)) => {
                    (bytes, format!("{}{source}", ServerSource::EXPORT_PREFIX))
                }
                _ => return leftovers.push(image_leftover(&place, id)),
            };
            // A customer may have been removed meanwhile, and a later one may get its name.
            if let ImageOffer::Customers(names) = &mut offer {
                names.retain(|customer| self.accounts.has_customer(customer));
            }
            events.push(
                ImageDefined {
                    image: Image {
                        id,
                        name,
                        source,
                        bytes,
                        offer,
                    },
                }
                .into(),
            );
            events.push(ImageUnpacked { image: id, place }.into());
        } else if let Some(added) = task.source_image().and_then(|id| self.inventory.image(id))
            && is_done
            && !added.places.contains(&place)
            && !self.inventory.is_shared(&place)
        {
            events.push(
                ImageUnpacked {
                    image: added.image.id,
                    place,
                }
                .into(),
            );
        }
    }
}

/// The engine whose pools hold the image from this source.
pub(crate) fn engine_for(source: &str) -> EngineKind {
    if Image::is_iso(source) {
        EngineKind::Qemu
    } else {
        EngineKind::Lxc
    }
}

fn image_leftover(place: &PoolRef, image: ImageId) -> Leftover {
    let (server, point) = image.snapshot();
    leftover_in(place, server, LeftoverKind::Snapshot(point))
}
