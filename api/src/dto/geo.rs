//! The country database.

use api_types::protection::{Attribution, GeoDatabase};
use log_format::event::{GeoDatabaseChosen, SharedFile};

use super::block::actor_name;

/// The attribution that the licence of DB-IP's free database (CC-BY-4.0) demands.
pub(crate) fn attribution() -> Attribution {
    Attribution {
        text: "IP Geolocation by DB-IP".to_owned(),
        url: "https://db-ip.com".to_owned(),
    }
}

pub(crate) fn database(chosen: &GeoDatabaseChosen) -> GeoDatabase {
    let GeoDatabaseChosen {
        file: SharedFile { digest, size },
        built_at,
        by,
    } = chosen;
    GeoDatabase {
        digest: digest.to_string(),
        size: *size,
        built_at: (*built_at).into(),
        by: actor_name(by),
    }
}
