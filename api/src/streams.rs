//! The streams that are open at this host: events, exports, commands and copies of files. The
//! command line, the provider and the customers each have slots of their own.

use std::sync::Arc;

use log_format::ids::{CredentialId, UserId};
use tokio::sync::{OwnedSemaphorePermit, Semaphore};

use crate::connections::{OwnerSlot, OwnerSlots};
use crate::limits::Limits;

/// The caller against whose limit a stream counts.
#[derive(Debug)]
pub(crate) enum StreamOwner {
    /// This host's command line.
    CommandLine,
    /// A session that a one-time password opened.
    OneTimeSession(CredentialId),
    /// A user with the user's customers; the list is empty for the provider.
    User(UserId, Vec<String>),
}

/// Keeps a stream counted until it is dropped.
#[derive(Debug, Default)]
pub(crate) struct StreamSlot {
    _of_host: Option<OwnedSemaphorePermit>,
    _of_customer: Option<OwnerSlot<String>>,
    _of_owner: Option<OwnerSlot<CredentialId>>,
}

#[derive(Debug)]
pub(crate) struct Streams {
    limits: Limits,
    of_command_line: Arc<Semaphore>,
    of_provider: Arc<Semaphore>,
    by_customer: OwnerSlots<String>,
    by_owner: OwnerSlots<CredentialId>,
}

impl Streams {
    pub(crate) fn new(limits: &Limits) -> Self {
        let [of_command_line, of_provider] =
            [(); 2].map(|()| Arc::new(Semaphore::new(limits.streams)));
        let (by_customer, by_owner) = Default::default();
        Self {
            limits: *limits,
            of_command_line,
            of_provider,
            by_customer,
            by_owner,
        }
    }

    /// Takes a slot; `None` if the owner, its customers or the host have none left.
    pub(crate) fn open(&self, owner: StreamOwner) -> Option<StreamSlot> {
        let Limits {
            streams_per_session,
            streams_per_customer,
            customer_streams,
            ..
        } = self.limits;
        let acquire = |slots: &Arc<Semaphore>| Arc::clone(slots).try_acquire_owned().ok();
        let (id, limit, customers) = match owner {
            StreamOwner::CommandLine => {
                let _of_host = Some(acquire(&self.of_command_line)?);
                return Some(StreamSlot {
                    _of_host,
                    ..StreamSlot::default()
                });
            }
            StreamOwner::OneTimeSession(session) => (session, streams_per_session, Vec::new()),
            // Count by user, so that more sessions and tokens give a user no more slots.
            StreamOwner::User(user, customers) => (
                CredentialId::new(user.get()),
                2 * streams_per_session,
                customers,
            ),
        };
        let _of_owner = Some(self.by_owner.try_acquire(id, limit)?);
        if customers.is_empty() {
            let _of_host = Some(acquire(&self.of_provider)?);
            return Some(StreamSlot {
                _of_host,
                _of_customer: None,
                _of_owner,
            });
        }
        let share = self.by_customer.try_acquire_fair_share(
            &customers,
            streams_per_customer,
            customer_streams,
        )?;
        Some(StreamSlot {
            _of_host: None,
            _of_customer: Some(share),
            _of_owner,
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn customers_leave_streams_for_each_other_the_provider_and_the_command_line() {
        let streams = Streams::new(&Limits::default());
        let mut slots = Vec::new();
        let mut fill = |users: std::ops::Range<u8>, customers: &[&str]| {
            let before = slots.len();
            for user in users {
                let names = || customers.iter().map(|name| (*name).to_owned()).collect();
                let owner = || StreamOwner::User(UserId::new([user; 16]), names());
                slots.extend(std::iter::from_fn(|| streams.open(owner())));
            }
            slots.len() - before
        };
        assert_eq!(fill(0..10, &["bank"]), 64);
        assert_eq!(
            fill(10..11, &["bank", "shop"]),
            16,
            "as many as a user of one customer"
        );
        let others: Vec<usize> = (2..16)
            .map(|number| fill(10 * number..10 * number + 10, &[&number.to_string()]))
            .collect();
        assert_eq!(others, [64, 64, 64, 64, 32, 16, 8, 4, 2, 1, 1, 0, 0, 0]);
        assert_eq!(fill(200..220, &[]), 200);
        assert!(streams.open(StreamOwner::CommandLine).is_some());
    }
}
