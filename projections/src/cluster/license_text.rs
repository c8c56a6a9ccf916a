//! Describes the events of the licence.

use log_format::event::{LicenseApplied, LicenseEvent, LicenseRemoved, Text};

use crate::common::{actor_sentence, counted, moment, quoted_text};

pub(crate) fn describe(event: &LicenseEvent) -> String {
    let quote = |text: &str| quoted_text(&Text::new(text.as_bytes()));
    match event {
        LicenseEvent::Applied(LicenseApplied {
            terms,
            file: _,
            forced,
            by,
        }) => {
            let key = quote(&terms.key);
            let customer = quote(&terms.customer);
            let hosts = counted(terms.host_limit.into(), "host");
            let end = moment(terms.expires_at);
            let forced = if *forced {
                ", in place of a newer one"
            } else {
                ""
            };
            actor_sentence(
                by,
                &format!("applied licence {key} of {customer} for {hosts} until {end}{forced}"),
            )
        }
        LicenseEvent::Removed(LicenseRemoved { key, by }) => {
            actor_sentence(by, &format!("removed licence {}", quote(key)))
        }
    }
}
