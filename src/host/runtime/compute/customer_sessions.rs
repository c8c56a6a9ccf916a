//! Shares the engine service's sessions among the customers' servers of this host. The service
//! accepts 64 sessions, and 16 in one server. The limits here leave the rest to the provider.

use api::{OwnerSlot, OwnerSlots};
use log_format::event::{Problem, ProblemCode};
use log_format::ids::ServerId;

/// The most sessions in all customers' servers together. One customer may use half of the sessions
/// that the other customers leave free.
const MAX_IN_ALL_SERVERS: usize = 56;
/// The most sessions in one server of a customer.
const MAX_PER_SERVER: usize = 14;

/// The open commands, shells, logs and copies in customers' servers.
#[derive(Default)]
pub(super) struct CustomerSessions {
    by_server: OwnerSlots<ServerId>,
    by_customer: OwnerSlots<String>,
}

/// Keeps a session counted until it is dropped.
pub(super) struct SessionPermit {
    _of_server: OwnerSlot<ServerId>,
    _of_customer: OwnerSlot<String>,
}

impl CustomerSessions {
    pub(super) fn admit(
        &self,
        server: ServerId,
        customer: String,
    ) -> Result<SessionPermit, Problem> {
        let too_many = |scope: &str| {
            let detail = format!(
                "too many commands, shells, logs and copies are open in {scope}; end one and try again"
            );
            Problem::new(ProblemCode::EngineFailed, detail)
        };
        let _of_server = self
            .by_server
            .try_acquire(server, MAX_PER_SERVER)
            .ok_or_else(|| too_many("this server"))?;
        let share =
            self.by_customer
                .try_acquire_fair_share(&[customer], usize::MAX, MAX_IN_ALL_SERVERS);
        Ok(SessionPermit {
            _of_server,
            _of_customer: share.ok_or_else(|| too_many("the servers of this host"))?,
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn customers_leave_sessions_in_each_server_and_on_the_host() {
        let sessions = CustomerSessions::default();
        let mut permits = Vec::new();
        let mut fill = |server: u8, customer: &str| {
            let before = permits.len();
            let admit = || {
                sessions
                    .admit(ServerId::new([server; 16]), customer.to_owned())
                    .ok()
            };
            permits.extend(std::iter::from_fn(admit));
            permits.len() - before
        };
        assert_eq!(
            [
                fill(1, "bank"),
                fill(2, "bank"),
                fill(3, "bank"),
                fill(4, "shop")
            ],
            [14, 14, 0, 14]
        );
        assert_eq!(
            (5..50)
                .map(|server| fill(server, &server.to_string()))
                .sum::<usize>(),
            14
        );
    }
}
