//! Rate limits for the mails that customers cause about their accounts. A customer chooses the
//! address and some of the text of these mails, and they share the outbox and the mail server with
//! the provider's.

use std::collections::BTreeMap;
use std::time::Duration;

use log_format::event::{Addressees, Event, MailEvent, MessagesQueued, Topic};
use log_format::time::Timestamp;
use serde::{Deserialize, Serialize};

use super::outbox::{Channel, MAX_WAITING};
use super::state::Mail;
use crate::access::{Accounts, Rights, SYSTEM, User, rate_limited_customers};
use crate::common::{Refused, quoted};

/// The maximum number of mails a day to an address with which no user has signed in.
const MAX_TO_UNUSED_ADDRESS: usize = 5;
/// The maximum number of mails a day to an address with which its user has signed in.
const MAX_TO_USED_ADDRESS: usize = 30;
/// A customer may cause this many mails a day, plus [`MAILS_PER_USER`] for each of its users.
/// Addresses with which a user has signed in may get as many again, so that a flood of invitations
/// hides no security change.
const MAILS_PER_CUSTOMER: usize = 100;
const MAILS_PER_USER: usize = 3;
/// Customers cannot cause further mails while this many mails wait. The rest of the queue is
/// reserved for the provider.
const MAX_WAITING_FOR_CUSTOMERS: usize = MAX_WAITING / 2;
/// The maximum number of addresses that are counted in a day: two for each user of a full cluster.
const MAX_ADDRESSES: usize = 40_000;

/// The mails that were queued for customers' users on one day of UTC.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
pub(super) struct CustomerMails {
    day: u64,
    by_address: BTreeMap<String, usize>,
    #[serde(rename = "by_partition")]
    by_customer: BTreeMap<String, usize>,
}

impl CustomerMails {
    /// Counts a mail about a user's account, unless the user is the provider's.
    pub(super) fn record_mail(&mut self, user: &User, address: &str, at: Timestamp) {
        if self.day != day_of(at) {
            *self = Self {
                day: day_of(at),
                ..Self::default()
            };
        }
        let Some((_, customer)) = self.least_used_customer(user) else {
            return;
        };
        *self.by_customer.entry(customer.clone()).or_default() += 1;
        if self.can_count(address) {
            *self.by_address.entry(address.to_owned()).or_default() += 1;
        }
    }

    /// The user's customer with the fewest mails, against which the next mail is counted, and its
    /// count.
    fn least_used_customer<'a>(&self, user: &'a User) -> Option<(usize, &'a String)> {
        let customers = rate_limited_customers(&user.profile.customers).iter();
        customers
            .map(|name| {
                (
                    self.by_customer.get(name).copied().unwrap_or_default(),
                    name,
                )
            })
            .min()
    }

    fn can_count(&self, address: &str) -> bool {
        self.by_address.len() < MAX_ADDRESSES || self.by_address.contains_key(address)
    }
}

impl Mail {
    /// Refuses a mail about the account of a customer's user if it would exceed a rate limit.
    pub(super) fn check_rate_limit(
        &self,
        accounts: &Accounts,
        user: &User,
        address: &str,
        now: Timestamp,
    ) -> Result<(), Refused> {
        let empty = CustomerMails::default();
        let today = if self.customer_mails.day == day_of(now) {
            &self.customer_mails
        } else {
            &empty
        };
        let Some((count, customer)) = today.least_used_customer(user) else {
            return Ok(());
        };
        let customer_limit = MAILS_PER_CUSTOMER + MAILS_PER_USER * accounts.member_count(customer);
        let (address_limit, customer_limit) =
            if user.has_used_address && user.profile.email == address {
                (MAX_TO_USED_ADDRESS, 2 * customer_limit)
            } else {
                (MAX_TO_UNUSED_ADDRESS, customer_limit)
            };
        let waiting = self.outbox.queue(Channel::Mail).waiting().len();
        // A busy customer is stopped sooner, which leaves space in the queue for the quiet ones.
        let is_crowded = waiting + count.min(waiting) >= MAX_WAITING_FOR_CUSTOMERS;
        let reason = if today
            .by_address
            .get(address)
            .is_some_and(|sent| address_limit <= *sent)
        {
            format!(
                "{} has had its {address_limit} mails of today; try again tomorrow",
                quoted(address)
            )
        } else if customer_limit <= count {
            format!(
                "the customer {customer} has had its {customer_limit} mails of today; try again tomorrow"
            )
        } else if is_crowded || !today.can_count(address) {
            "customers have caused too many mails; try again later".to_owned()
        } else {
            return Ok(());
        };
        Err(Refused::conflict("too_many_attempts", reason))
    }
}

/// Whether a topic is about the account of its addressee.
pub const fn is_account_mail(topic: &Topic) -> bool {
    matches!(
        topic,
        Topic::Login { .. }
            | Topic::Security { .. }
            | Topic::TokenCreated { .. }
            | Topic::TokenEnds { .. }
    )
}

/// The user whose account these mails are about. After a change of address the mails go to both
/// addresses, and only one of them is still the user's.
pub(super) fn account_of<'a>(queued: &MessagesQueued, accounts: &'a Accounts) -> Option<&'a User> {
    let Addressees::Mail(addresses) = &queued.to else {
        return None;
    };
    let addresses = queued
        .topics
        .iter()
        .any(is_account_mail)
        .then_some(addresses)?;
    addresses
        .iter()
        .find_map(|address| accounts.user_by_email(address))
}

/// Removes the mails that exceed a rate limit from a decision, whose last event queues them. The
/// change itself stays: a suspension must work while the mail server is down. Only a request for
/// log-in details, which has no other effect, is refused. The provider's requests are exempt.
pub(crate) fn rate_limit_account_mail(
    mail: &Mail,
    accounts: &Accounts,
    caller: Option<&Rights>,
    events: &mut Vec<Event>,
    now: Timestamp,
) -> Result<(), Refused> {
    let Some(Event::Mail(event)) = events.last_mut() else {
        return Ok(());
    };
    let MailEvent::Queued(queued) = &mut **event else {
        return Ok(());
    };
    let is_provider = caller.is_some_and(|rights| rights.has_access_to(SYSTEM));
    if is_provider {
        return Ok(());
    }
    let Some(user) = account_of(queued, accounts) else {
        return Ok(());
    };
    let Addressees::Mail(addresses) = &mut queued.to else {
        return Ok(());
    };
    let check = |address: &String| mail.check_rate_limit(accounts, user, address, now);
    if matches!(queued.topics.first(), Some(Topic::Login { .. })) {
        return addresses.iter().try_for_each(check);
    }
    addresses.retain(|address| check(address).is_ok());
    if addresses.is_empty() {
        events.pop();
    }
    Ok(())
}

const fn day_of(at: Timestamp) -> u64 {
    Duration::from_nanos(at.nanos()).as_secs() / 86_400
}
