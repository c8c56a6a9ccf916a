//! API responses about the images from which servers are made.

use api_types::compute::{Image, ImagePlace};
use log_format::event::{ImageOffer, PoolRef};
use projections::access::{Rights, SYSTEM};
use projections::inventory::AddedImage;

use super::{ComputeView, escape_for_display};

impl ComputeView<'_> {
    pub(crate) fn image(self, AddedImage { image, places }: &AddedImage, rights: &Rights) -> Image {
        let is_provider = rights.has_access_to(SYSTEM);
        let offered_customers: &[String] = if let ImageOffer::Customers(names) = &image.offer {
            names
        } else {
            &[]
        };
        let place = |pool_ref: &PoolRef| ImagePlace {
            host: self.host(pool_ref.host),
            pool: pool_ref.pool.clone(),
        };
        Image {
            id: image.id.to_string(),
            name: image.name.clone(),
            iso: log_format::event::Image::is_iso(&image.source),
            source: is_provider.then(|| escape_for_display(&image.source)),
            size_bytes: image.bytes,
            offered_to_all: image.offer == ImageOffer::All,
            offered_to: offered_customers
                .iter()
                .filter(|name| rights.has_access_to(name))
                .cloned()
                .collect(),
            places: if is_provider {
                places.iter().map(place).collect()
            } else {
                Vec::new()
            },
        }
    }
}
