//! Events that expire with the attacks of their chapter, although their kinds are otherwise kept.
//!
//! The state depends on these events. So a replay of the log cannot pass an erased one, and has to
//! begin at a saved state after it.

use super::{
    BlockReason, ComputeEvent, DenyReason, DenylistEvent, Event, Kind, MailEvent, ReleaseCause,
    Topic,
};

impl Kind {
    /// Whether events of this kind may be stored in the erasable class, beside its own.
    pub const fn may_expire(self) -> bool {
        self.is_routine()
            || matches!(
                self,
                Self::AddressBlocked
                    | Self::AddressReleased
                    | Self::AddressDenied
                    | Self::AddressDelisted
                    | Self::MessagesQueued
                    | Self::CustomerDescribed
            )
    }

    /// Whether the cluster writes this kind repeatedly during normal operation.
    pub const fn is_routine(self) -> bool {
        matches!(
            self,
            Self::RoundClaimed
                | Self::RoutinesBegun
                | Self::RoutinesAdvanced
                | Self::SpentPointsRemoved
                | Self::CapacityMeasured
                | Self::VolumeMeasured
                | Self::RecoveryPointMeasured
                | Self::LeftoverRemoved
                | Self::SessionsUsed
        )
    }
}

impl Event {
    /// Whether the event expires: it is routine, or holds personal data that no auditor needs.
    pub fn expires(&self) -> bool {
        if let Self::Denylist(event) = self {
            return match event {
                DenylistEvent::AddressBlocked(address_blocked) => {
                    matches!(address_blocked.reason, BlockReason::Attack { .. })
                }
                DenylistEvent::AddressDenied(address_denied) => {
                    matches!(address_denied.reason, DenyReason::Threshold { .. })
                }
                DenylistEvent::AddressReleased(address_released) => {
                    address_released.cause == ReleaseCause::Expired
                }
                DenylistEvent::AddressDelisted(address_delisted) => {
                    address_delisted.cause == ReleaseCause::Expired
                }
                DenylistEvent::AddressAllowed(_) => false,
            };
        }
        if let Self::Mail(event) = self
            && let MailEvent::Queued(queued) = &**event
        {
            return queued.topics.iter().any(Topic::names_an_attacker);
        }
        self.kind().is_routine() || self.lasting_copy().is_some()
    }

    /// The copy that stays in the audit log when the texts of a person's change expire.
    pub(crate) fn lasting_copy(&self) -> Option<Self> {
        let Self::Compute(event) = self else {
            return None;
        };
        let ComputeEvent::CustomerDescribed(described) = &**event else {
            return None;
        };
        described.masked().map(Self::from)
    }

    /// Whether the event is erased although the state depends on it.
    pub fn is_erased_but_needed(&self) -> bool {
        matches!(self, Self::Erased(kind) if !kind.class().is_erasable())
    }
}
