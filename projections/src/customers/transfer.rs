//! The rules that transfer a server to another customer.

use log_format::event::{
    Privilege, ServerChanged, ServerNetwork, ServerSpec, SnapshotPurpose, TaskKind,
};
use log_format::ids::ServerId;

use super::Rules;
use crate::access::SYSTEM;
use crate::common::{RefusalText, Refused};
use crate::inventory::Decided;
use crate::networks::name_all_endpoints;

impl Rules<'_> {
    pub(crate) fn require_right_to_hand_over(self, to: &str) -> Result<(), Refused> {
        if self.base.rights.require(Privilege::CustomerEdit).is_err() {
            return Err(Refused::Forbidden(
                "only the provider moves a server to another customer".to_owned(),
            ));
        }
        self.base.check_customer(to)
    }

    /// Refuses a server with an address in the network of another customer.
    pub(crate) fn refuse_foreign_network(
        self,
        spec: &ServerSpec,
        remedy: &str,
    ) -> Result<(), Refused> {
        let is_foreign = |network: &&ServerNetwork| {
            ![SYSTEM, &spec.customer].contains(&network.customer.as_str())
        };
        self.networks().networks_of(spec).find(is_foreign).map_or(
            Ok(()),
            |ServerNetwork { name, customer, .. }| {
                let fault = format!(
                    "{} has an address in {name}, a network of {customer}",
                    spec.name
                );
                Err(Refused::conflict(
                    "still_in_use",
                    RefusalText::advised(fault, remedy),
                ))
            },
        )
    }

    pub(crate) fn transfer_server(self, customer: String, id: ServerId) -> Decided {
        let server = self.base.server(id, Privilege::ServerEdit)?;
        self.require_right_to_hand_over(&customer)?;
        if server.profile.customer == customer {
            return Ok(Vec::new());
        }
        // A running copy records the server's settings only when it ends.
        self.base.refuse_if_busy(server, |task| {
            !matches!(
                task.work,
                TaskKind::Copy {
                    purpose: SnapshotPurpose::Replica(_),
                    ..
                }
            )
        })?;
        self.site_rules().refuse_if_at_site(server)?;
        let mut after = ServerSpec {
            customer,
            ..server.profile.clone()
        };
        let advice =
            "first give it one in a network of the provider, with `palisade server address set`";
        self.refuse_foreign_network(&after, advice)?;
        self.customers().add_limits_for_quotas(&mut after);
        self.add_customers_limits(&mut after, &server.place, None);
        let naming_events = name_all_endpoints(&after);
        let (removals, lost) = self
            .network_rules()
            .leave_names_behind(server, &after.customer);
        let changed = ServerChanged {
            server: id,
            after,
            before: server.profile.clone(),
            is_live: false,
        };
        // The server's snapshots and backups are transferred too, and also contain its keys.
        let exposed =
            self.networks()
                .keys_exposed_event(server.subject(), true, self.base.now.clock);
        Ok([
            removals,
            vec![changed.into()],
            naming_events,
            Vec::from_iter(lost),
            Vec::from_iter(exposed),
        ]
        .concat())
    }
}
