//! Records without personal data. Whatever is not known to be harmless is replaced.

use log_format::seal::hex;
use projections::audit::{Change, Record, Request, Target, Who, WhoKind};
use sha2::{Digest, Sha256};

use super::json::target_names;

/// The length of a pseudonym in bytes. Among ten million addresses, the chance of a collision is
/// three in a million.
const LENGTH: usize = 8;
/// The kinds of targets whose names are not replaced.
const PLAIN_TARGETS: &[&str] = &[
    "settings",
    "host",
    "chapter",
    "feed",
    "role",
    "authority",
    "geo-database",
];
/// The fields whose values are not replaced. The modes of rules are not replaced either.
const PLAIN_FIELDS: &str = "at attack bad_registrations_per_minute block_scope block_seconds block_threshold \
    blocked blocked_user_agents blocks by_link cause count countries days entries evidence expires factor \
    feed_quorum geo has_password host known_user_agent last left_out level link_until list mode \
    needs_second_factor on_trial_until outcome password privileges read_only recovery_codes role rule \
    sanction scope second_factor since sip_ports status strikes until";

/// Maps equal texts to equal pseudonyms. Without the key, a guess cannot be checked against one.
pub struct Pseudonyms([u8; 32]);

impl Pseudonyms {
    /// `key` must be random, and is never stored.
    pub const fn new(key: [u8; 32]) -> Self {
        Self(key)
    }

    /// Replaces people, addresses, customers and free text.
    pub fn apply(&self, record: Record) -> Record {
        let hide = |text: String| self.pseudonym_of(&text);
        let Who {
            kind,
            user_id,
            name,
            email,
            token_id,
            token_name,
        } = record.actor;
        let name = if kind == WhoKind::System {
            name
        } else {
            self.pseudonym_of(email.as_ref().unwrap_or(&name))
        };
        let [user_id, email, token_id, token_name] =
            [user_id, email, token_id, token_name].map(|text| text.map(hide));
        let target = |Target { kind, name }| Target {
            kind,
            name: if PLAIN_TARGETS.contains(&kind) {
                name
            } else {
                hide(name)
            },
        };
        let request = |request: Request| Request {
            path: request.route.clone(),
            user_agent: hide(request.user_agent),
            ..request
        };
        let mut record = Record {
            actor: Who {
                kind,
                user_id,
                name,
                email,
                token_id,
                token_name,
            },
            source: record.source.map(hide),
            request: record.request.map(request),
            customers: record.customers.into_iter().map(hide).collect(),
            targets: record.targets.into_iter().map(target).collect(),
            changes: record
                .changes
                .into_iter()
                .map(|change| self.apply_to_change(change))
                .collect(),
            ..record
        };
        record.sentence = format!(
            "{}: {} {}",
            record.actor.name,
            record.action,
            target_names(&record)
        );
        record
    }

    fn apply_to_change(
        &self,
        Change {
            target_name: of,
            field,
            before,
            after,
        }: Change,
    ) -> Change {
        let is_plain =
            field.starts_with("rules.") || PLAIN_FIELDS.split(' ').any(|plain| plain == field);
        let hide = |text: String| {
            if is_plain {
                text
            } else {
                self.pseudonym_of(&text)
            }
        };
        Change {
            target_name: of.map(|of| self.pseudonym_of(&of)),
            field,
            before: before.map(hide),
            after: after.map(hide),
        }
    }

    fn pseudonym_of(&self, text: &str) -> String {
        if text.is_empty() {
            return String::new();
        }
        let hash = Sha256::new_with_prefix(self.0)
            .chain_update(text)
            .finalize();
        format!("p-{}", hex(hash.get(..LENGTH).unwrap_or_default()))
    }
}
