//! How often something may happen: some times at once, then at a steady pace.

use std::collections::BTreeMap;
use std::time::Duration;

use log_format::ids::UserId;
use tokio::time::Instant;

/// What is rationed at a host.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Ration {
    /// Records of the refused requests of all strangers.
    Strangers,
    /// The same for strangers who name a user, by a sign-in or an old token.
    Guessers,
    /// The same for a caller with a credential.
    Refusals(Option<UserId>),
    /// A user's changes and exports, each of which stays in the log for ever.
    Records(UserId),
    /// Right passwords and links that end a back-off. Without a limit, one user could take all
    /// attempts that the host allows.
    Pardons(UserId),
    /// Lines in the host's log about refused connections.
    ConnectionWarnings,
}

impl Ration {
    /// How many at once, and the seconds for each further one.
    const fn size(self) -> (u32, u64) {
        match self {
            Self::Strangers | Self::Guessers => (20, 60),
            Self::Refusals(_) => (20, 1),
            Self::Records(_) => (1_000, 1),
            Self::Pardons(_) => (60, 1),
            Self::ConnectionWarnings => (1, 60),
        }
    }
}

/// When each ration in use is whole again: three for each user at most.
#[derive(Debug, Default)]
pub(crate) struct Rations(BTreeMap<Ration, Instant>);

impl Rations {
    /// Takes one, if one is left.
    pub(crate) fn take(&mut self, ration: Ration, now: Instant) -> bool {
        self.0.retain(|_, whole_at| now < *whole_at);
        let ((at_once, seconds), whole_at) = (ration.size(), self.0.entry(ration).or_insert(now));
        let every = Duration::from_secs(seconds);
        let is_left = *whole_at + every <= now + every * at_once;
        if is_left {
            *whole_at += every;
        }
        is_left
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_user_uses_up_no_ration_of_another() {
        let (mut rations, now) = (Rations::default(), Instant::now());
        let [ana, ben] = [1, 2].map(|id| Ration::Records(UserId::new([id; 16])));
        let mut taken = |ration, at| (0..2_000).filter(|_| rations.take(ration, at)).count();
        assert_eq!(
            [taken(ana, now), taken(ben, now), taken(ana, now + Duration::from_secs(3))],
            [1_000, 1_000, 3]
        );
    }
}
