//! Hands each command about a customer to its rule.

use crate::customers::CustomerCommand;
use crate::inventory::Decided;
use crate::protection::{ListRules, Protection};
use crate::tasks::Rules;

pub(super) fn decide_for_customer(
    rules: &Rules<'_>,
    protection: &Protection<'_>,
    customer: String,
    command: CustomerCommand,
) -> Decided {
    let list_rules = ListRules {
        customer_rules: rules.customer_rules(),
        protection,
        now: rules.base.now.log,
    };
    match command {
        CustomerCommand::Unblock(sources) => list_rules.unblock_for_customer(&customer, sources),
        CustomerCommand::List {
            list,
            networks,
            seconds,
            note,
        } => list_rules.add_to_customer_list(&customer, list, networks, seconds, note),
        CustomerCommand::Delist { list, networks } => {
            list_rules.remove_from_customer_list(&customer, list, networks)
        }
        CustomerCommand::SetCountries(geo) => list_rules.set_countries_for(&customer, geo),
        CustomerCommand::Suspend(reason) => rules.customer_rules().suspend(customer, Some(reason)),
        CustomerCommand::Resume => rules.customer_rules().resume(customer),
        CustomerCommand::SetLimits(limits) => rules.customer_rules().set_limits(customer, limits),
        CustomerCommand::Describe(change) => {
            rules.customer_rules().set_description(customer, change)
        }
        CustomerCommand::Remove => rules.begin_removal(customer, false),
        CustomerCommand::Purge(None) => rules.begin_removal(customer, true),
        CustomerCommand::Purge(Some(removed_at)) => rules.purge_customer(&customer, removed_at),
        CustomerCommand::Undelete {
            removed_at,
            new_name,
        } => {
            let kept = rules.removed_customer(&customer, removed_at)?;
            let name = new_name.unwrap_or(customer);
            let mut events = rules.undelete_customer(kept, name.clone())?;
            events.extend(list_rules.restore_unblocks(&name, kept));
            Ok(events)
        }
        CustomerCommand::TakeServer(server) => {
            rules.customer_rules().transfer_server(customer, server)
        }
        CustomerCommand::OfferNetwork(network) => {
            rules.network_rules().offer_network_to(customer, &network)
        }
        CustomerCommand::Equip {
            with_copies: wants_copies,
        } => rules.set_up_first_server(&customer, wants_copies),
    }
}
