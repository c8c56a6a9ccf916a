//! Other clusters: paired sites, and servers that come from outside. See
//! docs/internals/transfers.md.
//!
//! A *source* sends copies of its servers to a *site*, which can take them over. A *failback*
//! returns such a server to its source. A *manifest* holds the settings that come with an archive,
//! a backup or an adopted pool. Nothing from outside is trusted: it is validated like a user's
//! input, and cannot loosen a restriction that the provider has set.

mod at_site;
mod command;
pub(crate) mod event_text;
mod feed;
mod pairing;
pub mod request;
mod state;
mod states;

use serde::{Deserialize, Serialize};

use self::state::Pairings;
use crate::inventory::{self, Inventory};

pub use command::{NewInvitation, Pairing, ReportedServer, SourceChange};
pub(crate) use feed::feed_url;
pub use feed::site_feed_name;
pub use pairing::{DEFAULT_KEEP_DAYS, INVITATION_LASTS};
pub(crate) use pairing::{MAX_MAPPED_NETWORKS, policy_change_events};
pub use state::{ReportedState, ServerAtSite, SiteState, SourceServer};

/// The part of the state that only this folder reads and changes directly.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
pub(crate) struct State {
    sites: Pairings,
}

/// Answers questions from this subject's state, and from the subjects that it builds on.
#[derive(Debug, Clone, Copy)]
pub struct Sites<'a> {
    state: &'a State,
    inventory: &'a Inventory,
}

/// Applies events to this subject's state, and to the subjects that it builds on.
pub(crate) struct Fold<'a> {
    state: &'a mut State,
    inventory: &'a mut Inventory,
}

/// Decides this subject's commands.
#[derive(Clone, Copy)]
pub(crate) struct Rules<'a> {
    pub(crate) base: &'a inventory::Rules<'a>,
    pub(crate) sites: Sites<'a>,
}

impl<'a> Sites<'a> {
    pub(crate) fn new(state: &'a State, inventory: &'a Inventory) -> Self {
        Self { state, inventory }
    }

    pub fn inventory(self) -> &'a Inventory {
        self.inventory
    }
}

impl<'a> Fold<'a> {
    pub(crate) fn new(state: &'a mut State, inventory: &'a mut Inventory) -> Self {
        Self { state, inventory }
    }

    pub(crate) fn sites(&self) -> Sites<'_> {
        Sites::new(self.state, self.inventory())
    }

    pub(crate) fn inventory(&self) -> &Inventory {
        self.inventory
    }

    pub(crate) fn inventory_mut(&mut self) -> &mut Inventory {
        self.inventory
    }
}

impl<'a> Rules<'a> {
    pub(crate) fn sites(self) -> Sites<'a> {
        self.sites
    }

    pub(crate) fn inventory(self) -> &'a Inventory {
        self.sites.inventory()
    }
}
