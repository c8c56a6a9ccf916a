//! The mail about devices with stale credentials.

use log_format::time::Timestamp;

use super::layout::RenderedMail;
use super::{Writer, visible};
use crate::access::SYSTEM;
use crate::common::counted;
use crate::protection::StaleDevice;

/// The maximum number of devices that one mail names.
const MAX_NAMED: usize = 100;

impl Writer<'_> {
    /// The mail about a customer's stale devices that were first noted between two times; `None` if
    /// their notes are gone.
    pub(super) fn stale_devices_mail(
        &self,
        customer: &str,
        since: Timestamp,
        at: Timestamp,
    ) -> Option<RenderedMail> {
        let devices = Vec::from_iter(
            self.views
                .protection_views()
                .first_devices_of_day(since, at)
                .filter(|device| device.customer == customer),
        );
        let first = devices.first()?;
        let accounts = counted(devices.len() as u64, "account");
        let lead = format!(
            "Phones or other devices keep trying {accounts} with a password that is refused."
        );
        let (customer, link) = match customer {
            SYSTEM => (String::new(), self.url(&format!("/ip/{}", first.source))),
            _ => (visible(customer), self.url("/protection")),
        };
        let mail = self
            .new_mail("Devices With Stale Credentials", at, lead)
            .with_subject_detail(&accounts)
            .fact("Customer", customer);
        let mail = devices.iter().take(MAX_NAMED).fold(mail, |mail, device| {
            mail.fact("Account", self.stale_device_text(device))
        });
        let left_out = devices.len().saturating_sub(MAX_NAMED);
        let mail = mail.fact(
            "Not named here",
            if left_out == 0 {
                String::new()
            } else {
                left_out.to_string()
            },
        );
        let advice = "Enter the account's current password in the device, or remove the account from it. Phones that \
            work from the same address are not blocked for this. An account is named once a day while it fails.";
        Some(mail.note(advice).link("Open the console", link))
    }

    fn stale_device_text(&self, device: &StaleDevice<'_>) -> String {
        let StaleDevice {
            customer,
            account,
            source,
            system,
            user_agent,
            ..
        } = *device;
        // The provider's name for a system is not shown to its customer.
        let system = if customer == SYSTEM {
            self.system_label(system)
        } else {
            system.to_string()
        };
        let agent = if user_agent.is_empty() {
            String::new()
        } else {
            format!(" ({})", user_agent.visible())
        };
        format!("{} at {system}, from {source}{agent}", account.visible())
    }
}
