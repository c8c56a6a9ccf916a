//! Commands, outcomes and status as protobuf (`proto/host.proto`): messages between hosts above
//! Raft.

mod join;
mod lists;
mod membership;
mod ping;
mod selftest;
mod together;
mod warnings;

use std::net::{IpAddr, Ipv4Addr, Ipv6Addr};

use ipnet::IpNet;
use log_format::codec;
use log_format::event::{
    AccessEvent, AccountEvent, Actor, CallerIdentified, ChangeRequested, Event, HttpRequest, Kind,
    SettingsChanged, SettingsEvent, Text,
};
use log_format::ids::{
    ChapterNumber, CommandId, HostId, Incarnation, LogIndex, Origin, OriginSequence,
};
use log_format::time::Timestamp;
use projections::access::Caller;
use projections::common::{Refusal, Unprobed};
use projections::model::{Command, CommandBody};
use projections::protection::BlockItem;
use protobuf::{Message, SingularPtrField};
use thiserror::Error;

use super::Outcome;

pub use join::{JoinAnswer, JoinDetails};
pub use ping::Ping;
pub use selftest::{
    MAX_REPORTED, MAX_SYSTEMS_PER_QUESTION, Question, SystemAnswer, TestRequest, decode_answers,
    decode_report, encode_answers, encode_report,
};
pub use warnings::{Warning, decode_warnings, encode_warnings};

mod generated {
    //! Generated from `proto/host.proto`.
    #![expect(
        unreachable_pub,
        unused_parens,
        mismatched_lifetime_syntaxes,
        renamed_and_removed_lints,
        clippy::allow_attributes,
        clippy::panic,
        clippy::unwrap_used,
        reason = "the generator's style"
    )]
    include!(concat!(env!("OUT_DIR"), "/mod.rs"));
}
use generated::host as proto;

/// Why a peer's command cannot be decoded.
#[derive(Debug, Error)]
pub enum WireError {
    /// The bytes are not the expected protobuf message.
    #[error("command from a peer does not decode: {0}")]
    Protobuf(#[from] protobuf::ProtobufError),
    /// A field has a value that no host of this version sends.
    #[error("command from a peer has a wrong {0}")]
    Field(&'static str),
    /// The event in the command does not decode.
    #[error("command from a peer")]
    Fact(#[from] codec::CodecError),
}

/// Encodes a command for the leader. The leader's own housekeeping commands are never sent. They
/// would get an empty body, which the receiver refuses.
pub fn encode_command(command: &Command) -> Vec<u8> {
    let Command {
        id,
        origin,
        observed_at,
        by,
        body,
    } = command;
    let mut message = proto::Command::new();
    message.set_id(id.get().to_vec());
    message.set_host(origin.host.get());
    message.set_incarnation(origin.incarnation.get());
    message.set_sequence(origin.sequence.get());
    message.set_observed_at(observed_at.nanos());
    message.by = actor_message(&by.actor);
    message.requested = requested_message(by).into();
    message.identified = request_message(by).into();
    message.set_read_at(by.read_at.map_or(0, |index| index.get().saturating_add(1)));
    fill_command(&mut message, body, &by.actor);
    bytes_of(&message)
}

fn fill_command(message: &mut proto::Command, body: &CommandBody, by: &Actor) {
    match body.requested_event() {
        Some(event) => fill_event(message, &event),
        None => fill_body(message, body, by),
    }
}

/// Puts a command's event into the field in which hosts of every version expect it.
fn fill_event(message: &mut proto::Command, event: &Event) {
    let Some(fact) = fact_of(event) else { return };
    if matches!(event, Event::Attack(_)) {
        let mut observation = proto::Observation::new();
        observation.fact = SingularPtrField::some(fact);
        message.set_observation(observation);
    } else if matches!(event, Event::Settings(_)) {
        message.set_settings(fact);
    } else if matches!(event, Event::Host(_) | Event::Chapter(_)) {
        message.set_own_fact(fact);
    } else {
        message.set_fact(fact);
    }
}

/// Encodes the commands that have a protobuf message of their own. Each message repeats the actor
/// for hosts that do not know `proto::Command::by`.
#[expect(
    clippy::wildcard_enum_match_arm,
    reason = "the others travel as the event that they ask for, or are the leader's own housekeeping"
)]
fn fill_body(message: &mut proto::Command, body: &CommandBody, by: &Actor) {
    match body {
        CommandBody::BlockAddress {
            source,
            seconds,
            note,
        } => {
            let mut block = block_message(*source, *seconds, note);
            block.set_by(actor_bytes(by));
            message.set_block(block);
        }
        CommandBody::BlockAddresses { items } => {
            let blocks = items
                .iter()
                .map(|item| block_message(item.source, item.seconds, &item.note));
            let mut block_all = proto::BlockAddresses::new();
            block_all.set_items(blocks.collect());
            block_all.set_by(actor_bytes(by));
            message.set_block_all(block_all);
        }
        CommandBody::UnblockAddress {
            source,
            allow_seconds,
        } => {
            let mut unblock = proto::UnblockAddress::new();
            unblock.set_source(address_bytes(*source));
            if let Some(allow_seconds) = allow_seconds {
                unblock.set_allow_seconds(*allow_seconds);
            }
            unblock.set_by(actor_bytes(by));
            message.set_unblock(unblock);
        }
        CommandBody::Compute(command) => {
            message.set_compute(codec::encode_command(command).unwrap_or_default())
        }
        CommandBody::Together(parts) => message.set_together(together::encode(parts, by)),
        CommandBody::UnblockAddresses { networks } => {
            message.set_unblock_all(lists::unblock_all_message(networks));
        }
        CommandBody::ListNetworks { list, items } => {
            message.set_list(lists::list_message(*list, items, by));
        }
        CommandBody::DelistNetworks { list, networks } => {
            message.set_delist(lists::delist_message(*list, networks, by));
        }
        CommandBody::ChangeSettings {
            expected_version,
            changes,
        } => {
            let changed = SettingsChanged {
                by: by.clone(),
                changes: changes.clone(),
            };
            message.set_expected_version(*expected_version);
            fill_event(message, &Event::Settings(SettingsEvent::Changed(changed)));
        }
        CommandBody::IssueJoinToken {
            token,
            verifier,
            role,
            seconds,
        } => {
            let issue = membership::issue_token_message(*token, verifier, *role, *seconds, by);
            message.set_issue_token(issue);
        }
        CommandBody::RevokeJoinToken { token } => {
            message.set_revoke_token(membership::revoke_token_message(*token, by));
        }
        CommandBody::JoinHost {
            token,
            name,
            addresses,
            peer,
            is_witness,
        } => {
            message.set_join(membership::join_message(
                *token,
                name,
                addresses,
                *peer,
                *is_witness,
            ));
        }
        CommandBody::RemoveHost { host } => {
            message.set_remove(membership::remove_message(*host, by))
        }
        CommandBody::TransferLeadership { to } => {
            let mut transfer = proto::TransferLeadership::new();
            transfer.set_to(to.get());
            message.set_transfer(transfer);
        }
        CommandBody::CutRetention { chapter } => {
            message.set_retain(membership::retain_message(*chapter, by));
        }
        CommandBody::AddAuthority { certificate } => {
            message.set_add_authority(membership::add_authority_message(certificate, by));
        }
        CommandBody::RetireAuthority { key_hash } => {
            message.set_retire_authority(membership::retire_authority_message(key_hash, by));
        }
        _ => {}
    }
}

fn block_message(source: IpAddr, seconds: Option<u64>, note: &Text) -> proto::BlockAddress {
    let mut block = proto::BlockAddress::new();
    block.set_source(address_bytes(source));
    if let Some(seconds) = seconds {
        block.set_seconds(seconds);
    }
    block.set_note(note.as_bytes().to_vec());
    block
}

fn block_item(block: &proto::BlockAddress) -> Result<BlockItem, WireError> {
    Ok(BlockItem {
        source: decode_address(block.get_source())?,
        seconds: block.has_seconds().then(|| block.get_seconds()),
        note: Text::new(block.get_note()),
    })
}

fn fact_of(event: &Event) -> Option<proto::Fact> {
    let mut fact = proto::Fact::new();
    fact.set_kind(u32::from(event.kind().code()));
    fact.set_schema(u32::from(event.schema()));
    fact.set_payload(codec::encode(event).ok()?);
    Some(fact)
}

/// Decodes a peer's command.
pub fn decode_command(bytes: &[u8]) -> Result<Command, WireError> {
    let mut message = proto::Command::parse_from_bytes(bytes)?;
    let id = message
        .get_id()
        .try_into()
        .map_err(|_| WireError::Field("id"))?;
    let origin = Origin {
        host: HostId::new(message.get_host()),
        incarnation: Incarnation::new(message.get_incarnation()),
        sequence: OriginSequence::new(message.get_sequence()),
    };
    let observed_at = Timestamp::from_nanos(message.get_observed_at());
    let expected_version = message.get_expected_version();
    let explicit_actor = message.by.take();
    let body = message.body.take().ok_or(WireError::Field("body"))?;
    let (body, by) = decode_body(body, expected_version)?;
    let by = explicit_actor.map_or(Ok(by), |actor| read_actor(&actor))?;
    let by = message
        .requested
        .take()
        .map_or(Ok(by.into()), |fact| read_requested(&fact))?;
    let request = message
        .identified
        .take()
        .map_or(Ok(None), |fact| read_request(&fact))?;
    let by = Caller {
        request,
        read_at: message
            .get_read_at()
            .checked_sub(1)
            .map(log_format::ids::LogIndex::new),
        ..by
    };
    Ok(Command {
        id: CommandId::new(id),
        origin,
        observed_at,
        by,
        body,
    })
}

/// Decodes a command's body, and the actor if the body's own message names one.
fn decode_body(
    body: proto::Command_oneof_body,
    expected_version: u64,
) -> Result<(CommandBody, Actor), WireError> {
    use proto::Command_oneof_body as Body;
    Ok(match body {
        Body::observation(observation) => {
            (command_for_fact(observation.get_fact())?, Actor::System)
        }
        Body::own_fact(fact) | Body::fact(fact) => (command_for_fact(&fact)?, Actor::System),
        Body::settings(fact) => {
            let event = decode_fact(&fact)?;
            if let Event::Settings(SettingsEvent::Changed(SettingsChanged { by, changes })) = event
            {
                (
                    CommandBody::ChangeSettings {
                        expected_version,
                        changes,
                    },
                    by,
                )
            } else {
                (
                    CommandBody::from_event(event).ok_or(WireError::Field("event"))?,
                    Actor::System,
                )
            }
        }
        Body::block(block) => {
            let BlockItem {
                source,
                seconds,
                note,
            } = block_item(&block)?;
            (
                CommandBody::BlockAddress {
                    source,
                    seconds,
                    note,
                },
                decode_actor(block.get_by()),
            )
        }
        Body::block_all(message) => {
            let items = message
                .get_items()
                .iter()
                .map(block_item)
                .collect::<Result<_, _>>()?;
            (
                CommandBody::BlockAddresses { items },
                decode_actor(message.get_by()),
            )
        }
        Body::unblock(unblock) => {
            let source = decode_address(unblock.get_source())?;
            let allow_seconds = unblock
                .has_allow_seconds()
                .then(|| unblock.get_allow_seconds());
            (
                CommandBody::UnblockAddress {
                    source,
                    allow_seconds,
                },
                decode_actor(unblock.get_by()),
            )
        }
        Body::unblock_all(message) => (lists::decode_unblock_all(&message)?, Actor::System),
        Body::compute(bytes) => (
            CommandBody::compute(codec::decode_command(&bytes).ok_or(WireError::Field("compute"))?),
            Actor::System,
        ),
        Body::together(parts) => (together::decode(&parts)?, Actor::System),
        Body::list(list) => (lists::decode_list(&list)?, decode_actor(list.get_by())),
        Body::delist(delist) => (
            lists::decode_delist(&delist)?,
            decode_actor(delist.get_by()),
        ),
        Body::issue_token(issue) => (
            membership::decode_issue_token(&issue)?,
            decode_actor(issue.get_by()),
        ),
        Body::revoke_token(revoke) => (
            membership::decode_revoke_token(&revoke)?,
            decode_actor(revoke.get_by()),
        ),
        Body::join(join) => (membership::decode_join(&join)?, Actor::System),
        Body::remove(remove) => (
            CommandBody::RemoveHost {
                host: HostId::new(remove.get_host()),
            },
            decode_actor(remove.get_by()),
        ),
        Body::transfer(transfer) => (
            CommandBody::TransferLeadership {
                to: HostId::new(transfer.get_to()),
            },
            Actor::System,
        ),
        Body::retain(retain) => {
            let chapter = ChapterNumber::new(retain.get_chapter());
            (
                CommandBody::CutRetention { chapter },
                decode_actor(retain.get_by()),
            )
        }
        Body::add_authority(add) => (
            CommandBody::AddAuthority {
                certificate: add.get_certificate().to_vec(),
            },
            decode_actor(add.get_by()),
        ),
        Body::retire_authority(retire) => (
            membership::decode_retire_authority(&retire)?,
            decode_actor(retire.get_by()),
        ),
    })
}

fn command_for_fact(fact: &proto::Fact) -> Result<CommandBody, WireError> {
    CommandBody::from_event(decode_fact(fact)?).ok_or(WireError::Field("event"))
}

fn decode_fact(fact: &proto::Fact) -> Result<Event, WireError> {
    let code = u16::try_from(fact.get_kind()).map_err(|_| WireError::Field("kind"))?;
    let kind = Kind::from_code(code).ok_or(codec::CodecError::UnknownKind { code })?;
    let schema = u16::try_from(fact.get_schema()).map_err(|_| WireError::Field("schema"))?;
    Ok(codec::decode(kind, schema, fact.get_payload())?)
}

/// Encodes an outcome for the host that forwarded the command.
pub fn encode_outcome(outcome: &Outcome) -> Vec<u8> {
    let mut message = proto::Outcome::new();
    match outcome {
        Outcome::Committed { index } => {
            message.set_kind(proto::Outcome_Kind::COMMITTED);
            message.set_index(index.get());
        }
        Outcome::Rejected(Refusal {
            code,
            field,
            detail,
            remedy,
            unprobed,
        }) => {
            message.set_kind(proto::Outcome_Kind::REJECTED);
            message.set_code(code.clone());
            message.set_field(field.clone().unwrap_or_default());
            message.set_detail(detail.clone());
            message.set_remedy(remedy.clone().unwrap_or_default());
            if let Some(unprobed) = unprobed {
                message.set_unprobed_host(unprobed.host.get());
                message.set_unprobed_address(address_bytes(unprobed.address));
                message.set_unprobed_network(unprobed.network.clone());
            }
        }
        Outcome::Unknown => message.set_kind(proto::Outcome_Kind::UNKNOWN),
        Outcome::Busy => message.set_kind(proto::Outcome_Kind::BUSY),
    }
    bytes_of(&message)
}

/// Decodes an outcome; one that does not decode is unknown, so the command is sent again.
pub fn decode_outcome(bytes: &[u8]) -> Outcome {
    let Ok(mut message) = proto::Outcome::parse_from_bytes(bytes) else {
        return Outcome::Unknown;
    };
    match message.get_kind() {
        proto::Outcome_Kind::COMMITTED => Outcome::Committed {
            index: LogIndex::new(message.get_index()),
        },
        proto::Outcome_Kind::REJECTED => {
            let code = message.take_code();
            let field = message.take_field();
            let detail = message.take_detail();
            let remedy = Some(message.take_remedy()).filter(|remedy| !remedy.is_empty());
            let host = HostId::new(message.get_unprobed_host());
            let network = message.take_unprobed_network();
            let address = decode_address(message.get_unprobed_address()).ok();
            let unprobed = address.map(|address| {
                Box::new(Unprobed {
                    host,
                    address,
                    network,
                })
            });
            Outcome::Rejected(Refusal {
                code,
                field: (!field.is_empty()).then_some(field),
                detail,
                remedy,
                unprobed,
            })
        }
        proto::Outcome_Kind::BUSY => Outcome::Busy,
        proto::Outcome_Kind::UNKNOWN => Outcome::Unknown,
    }
}

/// Encodes a message. This cannot fail for messages without required fields. If it did, the
/// receiver would refuse the empty result.
fn bytes_of(message: &impl Message) -> Vec<u8> {
    message.write_to_bytes().unwrap_or_default()
}

fn address_bytes(address: IpAddr) -> Vec<u8> {
    match address {
        IpAddr::V4(address) => address.octets().to_vec(),
        IpAddr::V6(address) => address.octets().to_vec(),
    }
}

fn decode_address(bytes: &[u8]) -> Result<IpAddr, WireError> {
    if let Ok(octets) = <[u8; 4]>::try_from(bytes) {
        return Ok(IpAddr::V4(Ipv4Addr::from(octets)));
    }
    let octets = <[u8; 16]>::try_from(bytes).map_err(|_| WireError::Field("address"))?;
    Ok(IpAddr::V6(Ipv6Addr::from(octets)))
}

fn decode_network(bytes: &[u8], prefix_length: u32) -> Result<IpNet, WireError> {
    let length = u8::try_from(prefix_length).map_err(|_| WireError::Field("prefix length"))?;
    IpNet::new(decode_address(bytes)?, length).map_err(|_| WireError::Field("prefix length"))
}

/// Encodes the actor of a command. The field is left out for the cluster itself, so that
/// observations in the spool keep their bytes.
fn actor_message(by: &Actor) -> SingularPtrField<proto::Actor> {
    let mut message = proto::Actor::new();
    match by {
        Actor::System => return SingularPtrField::none(),
        Actor::Administrator(name) => message.set_administrator(name.as_bytes().to_vec()),
    }
    SingularPtrField::some(message)
}

/// Decodes the result of [`actor_message`]. A kind of actor that only a later version knows is
/// refused, so that it is not mistaken for another.
fn read_actor(message: &proto::Actor) -> Result<Actor, WireError> {
    match &message.who {
        Some(proto::Actor_oneof_who::administrator(name)) => {
            Ok(Actor::Administrator(Text::new(name)))
        }
        None => Err(WireError::Field("by")),
    }
}

fn requested_message(
    Caller {
        actor, credential, ..
    }: &Caller,
) -> Option<proto::Fact> {
    fact_of(
        &ChangeRequested {
            credential: (*credential)?,
            by: actor.clone(),
        }
        .into(),
    )
}

fn read_requested(fact: &proto::Fact) -> Result<Caller, WireError> {
    let Event::Access(AccessEvent::ChangeRequested(requested)) = decode_fact(fact)? else {
        return Err(WireError::Field("requested"));
    };
    Ok(Caller {
        credential: Some(requested.credential),
        ..requested.by.into()
    })
}

fn request_message(caller: &Caller) -> Option<proto::Fact> {
    fact_of(
        &CallerIdentified {
            request: Some(caller.request.clone()?),
            ..CallerIdentified::default()
        }
        .into(),
    )
}

fn read_request(fact: &proto::Fact) -> Result<Option<Box<HttpRequest>>, WireError> {
    if let Event::Account(event) = decode_fact(fact)?
        && let AccountEvent::CallerIdentified(identified) = *event
    {
        return Ok(identified.request);
    }
    Err(WireError::Field("identified"))
}

/// Encodes the caller of a request that is not a command; `None` if the caller has no credential.
pub fn encode_caller(caller: &Caller) -> Option<Vec<u8>> {
    requested_message(caller).map(|fact| bytes_of(&fact))
}

/// Decodes the result of [`encode_caller`].
pub fn decode_caller(bytes: &[u8]) -> Result<Caller, WireError> {
    read_requested(&proto::Fact::parse_from_bytes(bytes)?)
}

/// Encodes the actor's name for older hosts. It is empty for the cluster itself.
pub fn actor_bytes(by: &Actor) -> Vec<u8> {
    match by {
        Actor::System => Vec::new(),
        Actor::Administrator(name) => name.as_bytes().to_vec(),
    }
}

/// Decodes the result of [`actor_bytes`].
pub fn decode_actor(bytes: &[u8]) -> Actor {
    if bytes.is_empty() {
        Actor::System
    } else {
        Actor::Administrator(Text::new(bytes))
    }
}

#[cfg(test)]
mod tests {
    use log_format::event::{
        AddressList, AttackEvent, AttackKind, Credential, CredentialKind, EndpointNamed,
        EndpointUnnamed, FileDigest, GeoDatabaseChosen, HostKeyAnnounced, HostModeSet, HostRole,
        HostSwitched, NoteKind, NoteObserved, Rule, SealWitnessed, SharedFile, SpoolDropped,
    };
    use log_format::ids::{CredentialId, JoinTokenId};
    use projections::protection::{Expiry, ListItem};

    use super::*;

    fn check(body: CommandBody) {
        let origin = Origin {
            host: HostId::new(3),
            incarnation: Incarnation::new(1),
            sequence: OriginSequence::new(9),
        };
        let id = CommandId::new([5; 16]);
        let actor = Actor::Administrator(Text::new(b"ana"));
        let kind = CredentialKind::Session;
        let address = IpAddr::from([192, 0, 2, 9]);
        let credential = Some(Credential {
            kind,
            id: CredentialId::new([6; 16]),
            address,
        });
        let [method, route, path, user_agent] =
            ["PUT", "/a/{b}", "/a/1", "curl"].map(|text| Text::new(text.as_bytes()));
        let request = Some(Box::new(HttpRequest {
            id: Text::new(b"1"),
            method,
            route,
            path,
            user_agent,
        }));
        for by in [
            Caller::SYSTEM,
            actor.clone().into(),
            Caller {
                actor,
                credential,
                request,
                read_at: Some(log_format::ids::LogIndex::new(0)),
            },
        ] {
            let body = body.clone();
            let command = Command {
                id,
                origin,
                observed_at: Timestamp::from_seconds(8),
                by,
                body,
            };
            let decoded = decode_command(&encode_command(&command)).expect("it decodes");
            assert_eq!(decoded, command);
        }
    }

    #[test]
    fn names_of_telephone_systems_arrive_as_they_were_sent() {
        let network = "2001:db8::/32".parse().expect("a network");
        let by = Actor::System;
        let name = Text::new(b"Office");
        let customer = Text::default();
        check(CommandBody::NameEndpoint(EndpointNamed {
            network,
            name,
            customer,
            by: by.clone(),
        }));
        check(CommandBody::UnnameEndpoint(EndpointUnnamed { network, by }));
    }

    #[test]
    fn commands_arrive_as_they_were_sent() {
        let source = IpAddr::from([192, 0, 2, 1]);
        let network = "2001:db8::/32".parse().expect("a network");
        check(CommandBody::BlockAddress {
            source,
            seconds: Some(60),
            note: Text::new(b"n"),
        });
        check(CommandBody::UnblockAddress {
            source,
            allow_seconds: None,
        });
        // A missing duration must not become zero, which the leader refuses.
        check(CommandBody::BlockAddress {
            source,
            seconds: Some(0),
            note: Text::default(),
        });
        let item = |seconds| BlockItem {
            source,
            seconds,
            note: Text::new(b"n"),
        };
        check(CommandBody::BlockAddresses {
            items: vec![item(None), item(Some(0))],
        });
        check(CommandBody::UnblockAddress {
            source,
            allow_seconds: Some(0),
        });
        let item = |expiry| ListItem {
            network,
            expiry,
            note: Text::new(b"n"),
        };
        let expiry = [
            Expiry::Never,
            Expiry::After(0),
            Expiry::At(Timestamp::from_seconds(9)),
        ];
        for list in AddressList::ALL {
            check(CommandBody::ListNetworks {
                list,
                items: expiry.map(item).to_vec(),
            });
            check(CommandBody::DelistNetworks {
                list,
                networks: vec![network],
            });
        }
        check(CommandBody::UnblockAddresses {
            networks: vec![network, source.into()],
        });
        let file = SharedFile {
            digest: FileDigest::new([4; 32]),
            size: 8,
        };
        let built_at = Timestamp::from_seconds(9);
        check(CommandBody::ChooseGeoDatabase(GeoDatabaseChosen {
            file,
            built_at,
            by: Actor::System,
        }));
        check(CommandBody::ChangeSettings {
            expected_version: 4,
            changes: Vec::new(),
        });
        let auth_failures = log_format::event::AuthFailuresCounted { deltas: Vec::new() };
        check(CommandBody::Observe(AttackEvent::AuthFailuresCounted(
            auth_failures,
        )));
        check(CommandBody::Observe(AttackEvent::Noted(NoteObserved {
            kind: NoteKind::RuleObserved,
            source,
            source_port: 5071,
            victim: source,
            victim_port: 5060,
            attack: AttackKind::Register,
            rule: Some(Rule::TollFraud),
            account: Text::new(b"1001@pbx"),
            user_agent: Text::new(b"\xff"),
            count: 3,
            line: Text::new(b"REGISTER sip:pbx SIP/2.0"),
        })));
    }

    #[test]
    fn commands_about_the_cluster_arrive_as_they_were_sent() {
        let token = JoinTokenId::new([7; 16]);
        let verifier = [8; 32];
        let key_hash = [9; 32];
        let host = HostId::new(3);
        let chapter = ChapterNumber::new(5);
        let voter = HostRole::VoterCapable;
        let sensor = HostRole::SensorOnly;
        check(CommandBody::IssueJoinToken {
            token,
            verifier,
            role: voter,
            seconds: None,
        });
        check(CommandBody::IssueJoinToken {
            token,
            verifier,
            role: sensor,
            seconds: Some(0),
        });
        check(CommandBody::RevokeJoinToken { token });
        for (peer, is_witness) in [("192.0.2.9:7401", false), ("[2001:db8::9]:7401", true)] {
            let addresses = vec![
                IpAddr::from([192, 0, 2, 9]),
                "2001:db8::9".parse().expect("an address"),
            ];
            let name = Text::new(b"delta");
            let peer = peer.parse().expect("an address and port");
            check(CommandBody::JoinHost {
                token,
                name,
                addresses,
                peer,
                is_witness,
            });
        }
        check(CommandBody::RemoveHost { host });
        check(CommandBody::CutRetention { chapter });
        check(CommandBody::TransferLeadership { to: HostId::new(4) });
        check(CommandBody::AddAuthority {
            certificate: vec![1, 2, 3],
        });
        check(CommandBody::RetireAuthority { key_hash });
        let mode = log_format::event::EnforcementMode::Watch;
        let note = Text::new(b"n");
        check(CommandBody::SwitchHost(HostSwitched {
            host,
            mode,
            by: Actor::System,
            note,
        }));
        let note = Text::new(b"n");
        check(CommandBody::SetHostMode(HostModeSet {
            host,
            mode,
            by: Actor::System,
            note,
        }));
        check(CommandBody::AnnounceKey(HostKeyAnnounced {
            host,
            key: [4; 32],
        }));
        let from = OriginSequence::new(4);
        let to = OriginSequence::new(9);
        check(CommandBody::DropSpool(SpoolDropped {
            host,
            from,
            to,
            count: 6,
        }));
        check(CommandBody::WitnessSeal(SealWitnessed {
            chapter,
            host,
            signature: vec![6; 64],
        }));
    }

    #[test]
    fn the_leaders_own_housekeeping_is_refused_from_a_peer() {
        let origin = Origin {
            host: HostId::new(3),
            incarnation: Incarnation::new(1),
            sequence: OriginSequence::new(0),
        };
        let body = CommandBody::ExpireBlocks;
        let id = CommandId::default();
        let by = Caller::SYSTEM;
        let command = Command {
            id,
            origin,
            observed_at: Timestamp::ZERO,
            by,
            body,
        };
        assert!(matches!(
            decode_command(&encode_command(&command)),
            Err(WireError::Field("body"))
        ));
    }

    #[test]
    fn a_host_that_names_the_administrator_in_the_body_is_understood() {
        let mut remove = proto::RemoveHost::new();
        remove.set_host(3);
        remove.set_by(b"ana".to_vec());
        let mut message = proto::Command::new();
        message.set_id(vec![5; 16]);
        message.set_remove(remove);
        let command = decode_command(&bytes_of(&message)).expect("it decodes");
        assert_eq!(command.by, Actor::Administrator(Text::new(b"ana")).into());
        // A kind of actor that only a later version knows.
        message.by = SingularPtrField::some(proto::Actor::new());
        assert!(matches!(
            decode_command(&bytes_of(&message)),
            Err(WireError::Field("by"))
        ));
    }

    #[test]
    fn outcomes_arrive_as_they_were_sent() {
        let code = "not_listed".to_owned();
        let detail = "it is free".to_owned();
        let unprobed = Unprobed {
            host: HostId::new(2),
            address: [192, 0, 2, 1].into(),
            network: "lan".to_owned(),
        };
        let asking = Outcome::Rejected(Refusal {
            unprobed: Some(Box::new(unprobed)),
            ..Refusal::new("code", "text")
        });
        let rejected = Outcome::Rejected(Refusal {
            field: Some("source".to_owned()),
            ..Refusal::new(code, detail)
        });
        for outcome in [
            Outcome::Committed {
                index: LogIndex::new(7),
            },
            rejected,
            Outcome::Rejected(Refusal {
                remedy: Some("add --force".to_owned()),
                ..Refusal::new("code", "text")
            }),
            asking,
            Outcome::Busy,
            Outcome::Unknown,
        ] {
            assert_eq!(decode_outcome(&encode_outcome(&outcome)), outcome);
        }
        assert_eq!(decode_outcome(b"\xff\xff"), Outcome::Unknown);
    }
}
