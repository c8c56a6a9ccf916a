//! Fill levels of the engine's tables.

use super::delayed_checks::MAX_CHECKS;
use super::{Engine, MAX_COUNTED_SOURCES};
use crate::table::Fill;

impl Engine {
    /// Fill level of each table by name. The unit is bytes where the name says so.
    pub fn table_fill_levels(&self) -> Vec<(&'static str, Fill)> {
        let [proven, unproven, known, deltas] = self.bad_registrations.fill();
        let [
            half_open,
            unsettled,
            settled,
            unsettled_bytes,
            settled_bytes,
        ] = self.streams.fill();
        let [fragments, fragment_bytes] = self.fragments.fill();
        let [one_way_accounts, one_way_calls] = self.one_way.fill();
        let [blocked, verdicts] = self.blocked.fill();
        let [targets, networks] = self.targets.fill();
        let [protected, phones] = self.protected.fill();
        vec![
            ("sources", self.sources.fill()),
            ("transactions", self.transactions.fill()),
            ("calls", self.transactions.fill_of_calls()),
            ("nonces", self.proofs.fill()),
            ("strikes-proven", proven),
            ("strikes-unproven", unproven),
            ("strikes-with-standing", known),
            ("strikes-unreported", deltas),
            ("accounts", self.accounts.fill()),
            ("protected", protected),
            ("phones", phones),
            ("callers", self.protected.callers.fill()),
            ("partners", self.partners.fill()),
            ("targets", targets),
            ("failing-networks", networks),
            ("prefix-walks", self.prefix_walk.fill()),
            ("user-walks", self.walks.fill()),
            ("guests-outbound", self.outbound.fill()),
            ("waiting-charges", self.waiting.fill()),
            ("tftp", self.tftp.fill()),
            ("dns", self.dns.fill()),
            ("one-way-accounts", one_way_accounts),
            ("one-way-calls", one_way_calls),
            ("ended-calls", self.leaks.fill()),
            ("reports", self.reports.fill()),
            ("blocked", blocked),
            ("blocked-verdicts", verdicts),
            ("user-agents", self.agents.fill()),
            ("tcp-half-open", half_open),
            ("tcp-unsettled", unsettled),
            ("tcp-settled", settled),
            ("tcp-unsettled-bytes", unsettled_bytes),
            ("tcp-settled-bytes", settled_bytes),
            ("tls-clients", self.tls_clients.fill()),
            ("fragments", fragments),
            ("fragment-bytes", fragment_bytes),
            (
                "second-looks",
                Fill {
                    held: self.checks.len(),
                    capacity: MAX_CHECKS,
                },
            ),
            (
                "sources-counted",
                Fill {
                    held: self.counted_sources.len(),
                    capacity: MAX_COUNTED_SOURCES,
                },
            ),
        ]
    }
}
