//! Reads what a REGISTER asks for, and what its response grants (RFC 3261, 10.2 and 10.3).

use std::net::SocketAddr;

use log_format::event::Text;
use sip::{Message, NameAddr};

use super::activity::{Grant, Registration};
use super::ids::{self, Id};

/// The maximum number of contacts that are read of one response.
const MAX_CONTACTS: usize = 64;
/// The bytes that are kept of an account, a user agent or a registrar's name.
pub(super) const MAX_NAME: usize = 64;
/// How long a registration lasts if no message states its expiry.
const DEFAULT_SECONDS: u32 = 3_600;
/// The CSeq of a first REGISTER that answers a challenge.
const FIRST_CSEQ: u32 = 2;

/// Truncates a name to [`MAX_NAME`] bytes.
pub(super) fn truncated_name(bytes: &[u8]) -> Text {
    Text::new(bytes.get(..MAX_NAME).unwrap_or(bytes))
}

/// What a REGISTER asks for.
#[derive(Debug, Clone, Copy)]
pub(super) struct RequestedBinding {
    contact: Id,
    seconds: Option<u32>,
}

impl RequestedBinding {
    /// Reads the requested binding; `None` if the REGISTER only queries the contacts.
    pub(super) fn of(request: &Message<'_>) -> Option<Self> {
        let contact = request.contact()?;
        Some(Self {
            contact: ids::of(&[contact.uri]),
            seconds: contact.expires().or(request.expires()),
        })
    }

    pub(super) fn is_removal(self) -> bool {
        self.seconds == Some(0)
    }

    /// The contacts that a successful response lists, each with its seconds.
    fn listed_contacts<'b>(self, response: &Message<'b>) -> Vec<(NameAddr<'b>, u32)> {
        let default_seconds = response
            .expires()
            .or(self.seconds)
            .unwrap_or(DEFAULT_SECONDS);
        let contacts = response.contacts().take(MAX_CONTACTS);
        contacts
            .map(|contact| (contact, contact.expires().unwrap_or(default_seconds)))
            .collect()
    }

    /// The contact that a successful response has granted, with its seconds. A registrar may have
    /// rewritten it to the request's source; failing that, it is the one with the most time left.
    pub(super) fn granted_contact(self, response: &Message<'_>, source: SocketAddr) -> (Id, u32) {
        let host = source.ip().to_string();
        let port = source.port().to_string();
        let ranked = self
            .listed_contacts(response)
            .into_iter()
            .map(|(contact, seconds)| {
                let id = ids::of(&[contact.uri]);
                let uri = contact.parsed_uri();
                let bare = uri
                    .host
                    .strip_prefix(b"[")
                    .and_then(|host| host.strip_suffix(b"]"));
                let is_source =
                    bare.unwrap_or(uri.host) == host.as_bytes() && uri.port == port.as_bytes();
                (id == self.contact, is_source, seconds, id)
            });
        let unlisted = (
            self.contact,
            response
                .expires()
                .or(self.seconds)
                .unwrap_or(DEFAULT_SECONDS),
        );
        ranked
            .max()
            .map_or(unlisted, |(_, _, seconds, id)| (id, seconds))
    }
}

/// A phone's REGISTER that waits for its response. It allocates nothing, since floods make many.
#[derive(Debug, Clone, Copy)]
pub(super) struct Request {
    requested: RequestedBinding,
    pub(super) source: SocketAddr,
    /// The MAC address that sent the request.
    pub(super) sender_mac: u64,
    pub(super) has_credentials: bool,
    user_agent: [u8; MAX_NAME],
    user_agent_length: usize,
}

impl Request {
    pub(super) fn of(request: &Message<'_>, source: SocketAddr, sender: u64) -> Option<Self> {
        let requested = RequestedBinding::of(request)?;
        let mut user_agent = [0; MAX_NAME];
        let agent_header = request.user_agents.first().unwrap_or_default();
        for (slot, byte) in user_agent.iter_mut().zip(agent_header) {
            *slot = *byte;
        }
        let has_credentials = request.has_credentials();
        let user_agent_length = agent_header.len().min(MAX_NAME);
        Some(Self {
            requested,
            source,
            sender_mac: sender,
            has_credentials,
            user_agent,
            user_agent_length,
        })
    }

    /// Builds the registration from a successful response. `connection` is the system's port if the
    /// phone uses a connection.
    pub(super) fn registration_from(
        &self,
        response: &Message<'_>,
        connection: Option<u16>,
    ) -> Option<Registration> {
        let record = response.to()?.parsed_uri();
        let listed = self.requested.listed_contacts(response);
        let (contact, seconds) = self.requested.granted_contact(response, self.source);
        let granted = (!self.requested.is_removal() && seconds != 0).then(|| Grant {
            contact,
            account: truncated_name(record.user),
            address: self.source,
            user_agent: truncated_name(
                self.user_agent
                    .get(..self.user_agent_length)
                    .unwrap_or_default(),
            ),
            seconds,
            connection,
            is_refresh: response.cseq().is_some_and(|cseq| cseq.number > FIRST_CSEQ),
        });
        let is_list_complete =
            listed.len() < MAX_CONTACTS && (granted.is_none() || !listed.is_empty());
        let active = listed.iter().filter(|(_, seconds)| *seconds != 0);
        let contacts =
            is_list_complete.then(|| active.map(|(contact, _)| ids::of(&[contact.uri])).collect());
        Some(Registration {
            record: ids::address_of_record(record),
            granted,
            contacts,
        })
    }
}
