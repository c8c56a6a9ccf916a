//! Describes each event about customers in one plain sentence.

use log_format::event::{
    BillingZoneSet, CallRecordsSet, CallsRead, CustomerCountriesSet, CustomerDelisted,
    CustomerDescribed, CustomerKept, CustomerListed, CustomerPurged, CustomerUnblocked,
    CustomerUndeleted, LimitsImposed, PurgeCause, QuotasSet, Resource, TaskCharged, UnblockEnded,
    UsageRecorded,
};
use log_format::ids::HostId;

use super::quotas::amount_text;
use crate::common::{Day, counted, format_network, moment, quoted_name};

pub(crate) fn customer_listed(listed: &CustomerListed) -> String {
    let network = format_network(&listed.network);
    let list = listed.list.name();
    format!(
        "{network} is on the {list}list of {}.",
        quoted_name(&listed.customer)
    )
}

pub(crate) fn customer_delisted(delisted: &CustomerDelisted) -> String {
    let network = format_network(&delisted.network);
    let list = delisted.list.name();
    format!(
        "{network} was removed from the {list}list of {}.",
        quoted_name(&delisted.customer)
    )
}

pub(crate) fn customer_unblocked(unblocked: &CustomerUnblocked) -> String {
    format!(
        "{} was unblocked at the systems of {}.",
        unblocked.source,
        quoted_name(&unblocked.customer)
    )
}

pub(crate) fn unblock_ended(ended: &UnblockEnded) -> String {
    let customer = ended
        .customer
        .as_deref()
        .map_or("every customer".to_owned(), quoted_name);
    format!("The unblock of {} has ended for {customer}.", ended.source)
}

pub(crate) fn customer_countries_set(set: &CustomerCountriesSet) -> String {
    format!(
        "The countries that may reach {} were changed.",
        quoted_name(&set.customer)
    )
}

pub(crate) fn customer_kept(kept: &CustomerKept) -> String {
    format!(
        "The removal of the customer {} can be undone until {}.",
        quoted_name(&kept.customer),
        moment(kept.until)
    )
}

pub(crate) fn customer_undeleted(undeleted: &CustomerUndeleted) -> String {
    let verb = if undeleted.is_complete {
        "is back"
    } else {
        "comes back"
    };
    format!(
        "The removed customer {} {verb}.",
        quoted_name(&undeleted.customer)
    )
}

pub(crate) fn customer_purged(purged: &CustomerPurged) -> String {
    format!(
        "The data of the removed customer {} is erased, {}.",
        quoted_name(&purged.former),
        purge_reason(purged.cause)
    )
}

pub(crate) fn usage_recorded(
    recorded: &UsageRecorded,
    host_name: impl Fn(HostId) -> String,
) -> String {
    let servers = counted(recorded.servers.len() as u64, "server");
    let day = Day(recorded.day);
    format!(
        "The usage of {servers} of {} on {day} was recorded.",
        host_name(recorded.host)
    )
}

pub(crate) fn limits_imposed(imposed: &LimitsImposed) -> String {
    let subject_phrase = if imposed.server.is_some() {
        "a server"
    } else {
        "all servers"
    };
    format!(
        "The provider set limits for {subject_phrase} of {}.",
        quoted_name(&imposed.customer)
    )
}

pub(crate) fn task_charged(charged: &TaskCharged) -> String {
    format!(
        "The task {:.8} counts for its customer's quotas.",
        charged.task.to_string()
    )
}

pub(crate) fn call_records_set(set: &CallRecordsSet) -> String {
    format!(
        "The days for which {} keeps calls are {} for summaries and {} for messages.",
        set.customer
            .as_ref()
            .map_or("the cluster".to_owned(), |name| quoted_name(name)),
        set.retention.summary_days,
        set.retention.message_days
    )
}

pub(crate) fn customer_described(new: &CustomerDescribed) -> String {
    format!(
        "The display name, the contact or the note of {} was changed.",
        quoted_name(&new.customer)
    )
}

pub(crate) fn calls_read(read: &CallsRead) -> String {
    let what = if read.has_messages {
        "SIP messages"
    } else {
        "calls"
    };
    format!("The {what} of {} were read.", quoted_name(&read.system))
}

pub(crate) fn billing_zone_set(set: &BillingZoneSet) -> String {
    format!(
        "The months of usage follow the time zone {}.",
        quoted_name(&set.time_zone)
    )
}

pub(crate) fn quotas_set(set: &QuotasSet) -> String {
    let describe_quota = |(resource, amount): &(Resource, Option<u64>)| {
        let amount = amount.map_or("the default".to_owned(), |amount| {
            amount_text(*resource, amount)
        });
        format!("{} {amount}", resource.name())
    };
    let quotas = Vec::from_iter(set.quotas.iter().map(describe_quota)).join(", ");
    format!(
        "The customer {} has new quotas: {quotas}.",
        quoted_name(&set.customer)
    )
}

pub(crate) const fn purge_reason(cause: PurgeCause) -> &'static str {
    match cause {
        PurgeCause::Expired => "since its time is over",
        PurgeCause::Asked => "on request",
        PurgeCause::Room => "since room is short",
    }
}
