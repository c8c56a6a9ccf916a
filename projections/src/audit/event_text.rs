//! Describes an event of the log in one plain sentence. Untrusted text is shown in quotes, with
//! control characters escaped.

use log_format::event::{
    AccessEvent, AddressAllowed, AddressBlocked, AddressDelisted, AddressDenied, AddressList,
    AddressReleased, AttackEvent, AttackObserved, AttackRolledUp, AuthFailuresCounted,
    AuthorityAdded, AuthorityRetired, BlockReason, ChangeRequested, ChapterCut, ChapterEvent,
    ChapterSealed, ClusterForced, CredentialKind, DenyReason, DenylistEvent, EndpointNamed,
    EndpointUnnamed, EnforcementMode, Event, FeedEvent, FeedFailed, FeedRefreshed, FeedSubscribed,
    FeedUnsubscribed, GeoDatabaseChosen, GeoProtection, HostActive, HostEnrolled, HostEvent,
    HostInactive, HostKeyAnnounced, HostModeSet, HostRemoved, HostSwitched, JoinTokenIssued,
    JoinTokenRevoked, KnownSourceRemoved, KnownSourcesSeen, MembershipEvent, NoteKind,
    NoteObserved, ProtectionTested, ReleaseCause, RetentionCut, Rule, Sanction, Scope,
    SealWitnessed, SessionEnd, SessionsEnded, SettingChange, SettingsChanged, SettingsEvent,
    SignInsFailed, SignedIn, SpoolDropped, TailLossAccepted, TestOutcome, network_of,
};
use log_format::ids::HostId;
use log_format::time::Timestamp;

use crate::cluster::{self, HostsView};
use crate::common::{
    actor_phrase, actor_sentence, capitalize, counted, format_network, moment, quoted_text,
};
use crate::protection::incidents::is_unblocked_guessing;
use crate::protection::{
    describe_attack, note_in_parentheses, times_phrase, why_guessing_is_not_blocked,
};
use crate::{access, mail};

/// Describes an event for readers who are new to the product.
pub fn describe_event(hosts: &HostsView, event: &Event) -> String {
    match event {
        Event::Attack(event) => describe_attack_event(event),
        Event::Denylist(event) => describe_denylist(event),
        Event::Settings(event) => describe_settings(event),
        Event::Host(event) => describe_host_event(hosts, event),
        Event::Membership(event) => describe_membership(hosts, event),
        Event::Chapter(event) => describe_chapter(hosts, event),
        Event::Access(event) => describe_access(hosts, event),
        Event::Account(event) => access::describe(event),
        Event::Mail(event) => mail::describe(event, |attempt| host_phrase(hosts, attempt.host)),
        Event::Feed(event) => describe_feed(event),
        Event::License(event) => cluster::describe(event),
        Event::Compute(event) => {
            super::compute_text::describe(event, |host| host_phrase(hosts, host))
        }
        Event::Erased(_) => "This was attack data; it has expired and is erased.".to_owned(),
    }
}

/// A host's name in a sentence, such as `host "pbx-a"`, or its number if it has no name.
fn host_phrase(hosts: &HostsView, host: HostId) -> String {
    let name = hosts
        .get(host)
        .map(|row| &row.name)
        .filter(|name| !name.is_empty());
    name.map_or_else(
        || format!("host {host}"),
        |name| format!("host {}", quoted_text(name)),
    )
}

fn describe_access(hosts: &HostsView, event: &AccessEvent) -> String {
    match event {
        AccessEvent::SignedIn(SignedIn {
            host, address, by, ..
        }) => actor_sentence(
            by,
            &format!("signed in at {} from {address}", host_phrase(hosts, *host)),
        ),
        AccessEvent::SignInsFailed(SignInsFailed {
            host,
            count,
            addresses,
            ..
        }) => {
            let from = join_with_commas(addresses.iter().map(ToString::to_string));
            format!(
                "{} failed at {}, from {from}.",
                counted(*count, "sign-in"),
                host_phrase(hosts, *host)
            )
        }
        AccessEvent::SessionsEnded(SessionsEnded {
            sessions,
            cause,
            by,
        }) => {
            let sessions = counted(sessions.len() as u64, "session");
            match cause {
                SessionEnd::SignedOut => actor_sentence(by, "signed out"),
                SessionEnd::Revoked => actor_sentence(by, &format!("ended {sessions}")),
                SessionEnd::Expired => format!("{sessions} expired."),
            }
        }
        AccessEvent::ChangeRequested(ChangeRequested { credential, .. }) => match credential.kind {
            CredentialKind::ApiToken => {
                format!("Requested with an API token from {}.", credential.address)
            }
            CredentialKind::Session | CredentialKind::UserSession => {
                format!("Requested in a session from {}.", credential.address)
            }
            CredentialKind::LocalToken => "Requested at the host's command line.".to_owned(),
        },
    }
}

fn describe_host_event(hosts: &HostsView, event: &HostEvent) -> String {
    match event {
        HostEvent::Enrolled(HostEnrolled {
            host,
            name,
            addresses: _,
            peer: _,
            role,
            token,
        }) => {
            let how = if token.is_some() {
                " with a join token"
            } else {
                ""
            };
            format!(
                "Host {} belongs to the cluster as number {host}, {}{how}.",
                quoted_text(name),
                role.name()
            )
        }
        HostEvent::Active(HostActive { host }) => {
            capitalize(&format!("{} answers again.", host_phrase(hosts, *host)))
        }
        HostEvent::Inactive(HostInactive { host, last_heard }) => capitalize(&format!(
            "{} does not answer; its last message came at {}.",
            host_phrase(hosts, *host),
            moment(*last_heard)
        )),
        HostEvent::Removed(HostRemoved { host, by }) => actor_sentence(
            by,
            &format!("removed {} from the cluster", host_phrase(hosts, *host)),
        ),
        HostEvent::Renumbered(renumbered) => {
            let addresses =
                Vec::from_iter(renumbered.addresses.iter().map(ToString::to_string)).join(", ");
            capitalize(&format!(
                "{} has these addresses now: {addresses}.",
                host_phrase(hosts, renumbered.host)
            ))
        }
        HostEvent::VersionsReported(reported) => capitalize(&format!(
            "{} runs Palisade {} on Linux {}.",
            host_phrase(hosts, reported.host),
            reported.version.visible(),
            reported.kernel.visible()
        )),
        HostEvent::KeyAnnounced(HostKeyAnnounced { host, key: _ }) => capitalize(&format!(
            "{} announced the key with which it signs the log's seals.",
            host_phrase(hosts, *host)
        )),
        HostEvent::Switched(HostSwitched {
            host,
            mode,
            by,
            note,
        }) => {
            let what = match mode {
                EnforcementMode::Watch => "stop blocking",
                EnforcementMode::Block => "block again",
            };
            actor_sentence(
                by,
                &format!(
                    "made {} {what}{}",
                    host_phrase(hosts, *host),
                    note_in_parentheses(note)
                ),
            )
        }
        HostEvent::ModeSet(HostModeSet {
            host,
            mode,
            by,
            note,
        }) => {
            let name = host_phrase(hosts, *host);
            let note = note_in_parentheses(note);
            let what = match mode {
                EnforcementMode::Watch => format!("excluded {name} from protection{note}"),
                EnforcementMode::Block => format!("included {name} in protection again{note}"),
            };
            actor_sentence(by, &what)
        }
        HostEvent::ProtectionTested(tested) => describe_protection_test(hosts, tested),
        HostEvent::SpoolDropped(SpoolDropped {
            host,
            from: _,
            to: _,
            count,
        }) => {
            let what = if *count == 0 {
                "observations".to_owned()
            } else {
                counted(*count, "observation")
            };
            capitalize(&format!(
                "{} lost {what} that no leader had accepted.",
                host_phrase(hosts, *host)
            ))
        }
    }
}

fn describe_protection_test(hosts: &HostsView, tested: &ProtectionTested) -> String {
    let ProtectionTested {
        host,
        tester,
        system,
        outcome,
        detail,
    } = tested;
    let what = match outcome {
        TestOutcome::Passed => "it is protected",
        TestOutcome::Unanswered => "it did not answer, so its protection is unknown",
        TestOutcome::Unprotected => {
            "it is not protected: it answered although the packets should have been blocked"
        }
        TestOutcome::SilentAfterwards => "it was still silent after the block ended",
    };
    let host = host_phrase(hosts, *host);
    let tester = host_phrase(hosts, *tester);
    capitalize(&format!(
        "{tester} tested whether {host} protects {system}: {what}{}.",
        note_in_parentheses(detail)
    ))
}

fn describe_membership(hosts: &HostsView, event: &MembershipEvent) -> String {
    match event {
        MembershipEvent::JoinTokenIssued(JoinTokenIssued {
            token,
            verifier: _,
            role,
            expires,
            by,
        }) => {
            let until = moment(*expires);
            actor_sentence(
                by,
                &format!(
                    "issued join token {token}, which admits one {} host until {until}",
                    role.name()
                ),
            )
        }
        MembershipEvent::JoinTokenRevoked(JoinTokenRevoked { token, by }) => {
            actor_sentence(by, &format!("revoked join token {token}"))
        }
        MembershipEvent::AuthorityAdded(AuthorityAdded { certificate: _, by }) => {
            actor_sentence(by, "added an authority whose certificates hosts trust")
        }
        MembershipEvent::AuthorityRetired(AuthorityRetired { key_hash: _, by }) => actor_sentence(
            by,
            "retired an authority: its certificates are no longer trusted",
        ),
        MembershipEvent::LevelRaised(raised) => {
            format!(
                "Every host reads the events of level {}; older versions cannot join.",
                raised.level
            )
        }
        MembershipEvent::LogRanAhead(ahead) => {
            format!(
                "The log is ahead of the leader's clock, which shows {}.",
                moment(ahead.clock)
            )
        }
        MembershipEvent::ClusterForced(ClusterForced {
            host,
            previous: _,
            members: _,
            last,
            by,
        }) => actor_sentence(
            by,
            &format!(
                "made {} continue alone as a new cluster after entry {last}",
                host_phrase(hosts, *host)
            ),
        ),
        MembershipEvent::TailLossAccepted(TailLossAccepted {
            host,
            last,
            bytes,
            by,
        }) => {
            let what = counted(*bytes, "damaged byte");
            actor_sentence(
                by,
                &format!(
                    "had {what} removed from the log of {} after entry {last}",
                    host_phrase(hosts, *host)
                ),
            )
        }
    }
}

fn describe_chapter(hosts: &HostsView, event: &ChapterEvent) -> String {
    match event {
        ChapterEvent::Cut(ChapterCut { chapter, last }) => {
            format!("Chapter {chapter} of the log ends with entry {last}.")
        }
        ChapterEvent::Sealed(ChapterSealed { chapter, seal: _ }) => {
            format!("Chapter {chapter} of the log is sealed, so later changes would be noticed.")
        }
        ChapterEvent::Witnessed(SealWitnessed {
            chapter,
            host,
            signature: _,
        }) => capitalize(&format!(
            "{} signed the seal of chapter {chapter}.",
            host_phrase(hosts, *host)
        )),
        ChapterEvent::StateSaved(saved) => capitalize(&format!(
            "{} saved the state at the end of chapter {}.",
            host_phrase(hosts, saved.host),
            saved.chapter
        )),
        ChapterEvent::Erased(RetentionCut { chapter, last, by }) => actor_sentence(
            by,
            &format!("erased the attack data up to chapter {chapter}, entry {last}"),
        ),
        ChapterEvent::RolledUp(AttackRolledUp { chapter, counts }) => {
            let sum = counts
                .iter()
                .fold(0_u64, |sum, count| sum.saturating_add(count.count));
            format!(
                "Counts of the {} of chapter {chapter} are kept.",
                counted(sum, "attack")
            )
        }
    }
}

fn describe_attack_event(event: &AttackEvent) -> String {
    match event {
        AttackEvent::Observed(AttackObserved {
            source,
            victim,
            victim_port,
            rule,
            evidence,
            sanction,
            user_agent,
            count,
            account,
            ..
        }) => {
            let agent = if user_agent.is_empty() {
                String::new()
            } else {
                format!(" as {}", quoted_text(user_agent))
            };
            let is_spared = is_unblocked_guessing(*rule, *sanction);
            let noun = if is_spared && account.visible().contains(", ") {
                "accounts"
            } else {
                "account"
            };
            let account = if account.is_empty() {
                String::new()
            } else {
                format!(" for {noun} {}", quoted_text(account))
            };
            let why = if is_spared {
                format!(" {}", why_guessing_is_not_blocked(*evidence))
            } else {
                String::new()
            };
            let victim = std::net::SocketAddr::new(*victim, *victim_port);
            format!(
                "{source} {}{account} on {victim}{agent} ({}, {}).{why}",
                describe_attack(*rule, *count),
                rule.name(),
                evidence.name()
            )
        }
        AttackEvent::AuthFailuresCounted(AuthFailuresCounted { deltas }) => {
            let sum = |count: fn(&log_format::event::AuthFailureDelta) -> u32| {
                deltas
                    .iter()
                    .map(|delta| u64::from(count(delta)))
                    .sum::<u64>()
            };
            let auth_failures =
                sum(|delta| delta.proven).saturating_add(sum(|delta| delta.unproven));
            match deltas.as_slice() {
                [only] => format!(
                    "{} had {}.",
                    only.source,
                    counted(auth_failures, "rejected password")
                ),
                many => format!(
                    "{} addresses had {} together.",
                    many.len(),
                    counted(auth_failures, "rejected password")
                ),
            }
        }
        AttackEvent::Noted(noted) => describe_note(noted),
        AttackEvent::PhonesSpared(spared) => format!(
            "A block of {} at {} lets {} through.",
            format_network(&network_of(spared.source, Scope::AroundPhones)),
            spared.system,
            counted(spared.phones.len() as u64, "working phone")
        ),
        AttackEvent::KnownSourcesSeen(KnownSourcesSeen { pairs }) => match pairs.as_slice() {
            [only] => format!(
                "A sensor reported {} as a known source at {}.",
                only.source, only.system
            ),
            many => format!("A sensor reported {} known sources.", many.len()),
        },
    }
}

fn describe_note(
    NoteObserved {
        kind,
        source,
        victim,
        account,
        rule,
        count,
        ..
    }: &NoteObserved,
) -> String {
    let account = if account.is_empty() {
        "an account".to_owned()
    } else {
        format!("account {}", quoted_text(account))
    };
    match kind {
        NoteKind::StaleCredential => {
            format!("A phone at {source} keeps trying an old password of {account} on {victim}.")
        }
        NoteKind::SpoofSuspected => {
            format!("Packets to {victim} seem to be forged with the address {source}.")
        }
        NoteKind::RuleObserved => {
            let action = rule.map_or_else(
                || "triggered a rule".to_owned(),
                |rule| describe_attack(rule, *count),
            );
            format!(
                "{source} {action} on {victim}. It is not blocked: the rule only observes, or the source is a \
                 protected system or a business partner."
            )
        }
        NoteKind::VictimSilent => format!("{victim} does not answer {source}."),
        NoteKind::AccountUnderAttack => {
            format!("Many sources guess the password of {account} on {victim}.")
        }
        NoteKind::CallFromUnknown => {
            format!("The unknown caller {source} called {victim}, and the call was answered.")
        }
        NoteKind::BusinessPartner => {
            format!(
                "{victim} registers at {source}, calls it or sends it OPTIONS: a business partner."
            )
        }
        NoteKind::Monitoring => {
            format!("{source} only checks at a steady pace whether {victim} answers: monitoring.")
        }
        NoteKind::TargetUnderAttack => {
            let what = rule.map_or("sources attack it", target_attack_phrase);
            format!(
                "{victim} is under attack: {count} {what}. No source is blocked for that alone."
            )
        }
        NoteKind::TooManyPhones => format!(
            "A sensor's list of phones is full, and {victim} holds most of it. Until it has room, wrong \
             passwords of that system's offices are only reported."
        ),
        NoteKind::CertificateRefused => {
            format!(
                "{source} refuses the TLS certificate of {victim}, {}.",
                times_phrase(*count)
            )
        }
    }
}

/// Describes an attack on one target. The text follows the number of sources or packets.
const fn target_attack_phrase(rule: Rule) -> &'static str {
    if matches!(rule, Rule::Flood) {
        "requests from unproven sources within a minute"
    } else if matches!(rule, Rule::Reflection) {
        "answers without a request"
    } else {
        "sources guess passwords"
    }
}

fn describe_denylist(event: &DenylistEvent) -> String {
    match event {
        DenylistEvent::AddressBlocked(AddressBlocked {
            block: _,
            source,
            scope,
            sanction,
            reason,
            until,
            block_count: _,
        }) => {
            let what = match scope {
                Scope::Address => source.to_string(),
                Scope::AddressPort(port) | Scope::PortAtSystem(port) => {
                    format!("Port {port} of {source}")
                }
                Scope::AroundPhones => {
                    let network = network_of(*source, *scope);
                    format!(
                        "{}, except for its working phones,",
                        format_network(&network)
                    )
                }
                Scope::Prefix(length) => format!("Network {source}/{length}"),
            };
            let on_ports = match reason {
                BlockReason::Attack { victim, .. } if scope.is_at_system() => {
                    format!(" at {victim} only")
                }
                _ if *sanction == Sanction::SoftBlock => " on SIP ports".to_owned(),
                BlockReason::Attack { .. } | BlockReason::Manual { .. } => String::new(),
            };
            format!(
                "{what} is blocked{on_ports} until {} because {}.",
                moment(*until),
                block_reason_phrase(reason, "blocked")
            )
        }
        DenylistEvent::AddressReleased(AddressReleased { source, cause }) => match cause {
            ReleaseCause::Expired => format!("The block of {source} ended."),
            ReleaseCause::Manual { by } => actor_sentence(by, &format!("unblocked {source}")),
        },
        DenylistEvent::AddressDenied(AddressDenied {
            network,
            reason,
            until,
        }) => {
            let because = match reason {
                DenyReason::Threshold { blocks, last } => {
                    format!(
                        "it was blocked {} within 30 days, and {}",
                        times_phrase(*blocks),
                        block_reason_phrase(last, "blocked")
                    )
                }
                DenyReason::Manual { by, note } => {
                    format!(
                        "{} denied it{}",
                        actor_phrase(by),
                        note_in_parentheses(note)
                    )
                }
            };
            format!(
                "{} is blocked {} because {because}.",
                format_network(network),
                until_phrase(*until)
            )
        }
        DenylistEvent::AddressAllowed(AddressAllowed {
            network,
            until,
            by,
            note,
        }) => actor_sentence(
            by,
            &format!(
                "allowed {} {}{}",
                format_network(network),
                until_phrase(*until),
                note_in_parentheses(note)
            ),
        ),
        DenylistEvent::AddressDelisted(AddressDelisted {
            list,
            network,
            cause,
        }) => {
            let network = format_network(network);
            let list = match list {
                AddressList::Allow => "allowlist",
                AddressList::Deny => "denylist",
            };
            match cause {
                ReleaseCause::Expired => format!("The entry {network} on the {list} ended."),
                ReleaseCause::Manual { by } => {
                    actor_sentence(by, &format!("removed {network} from the {list}"))
                }
            }
        }
    }
}

fn block_reason_phrase(reason: &BlockReason, verb: &str) -> String {
    match reason {
        BlockReason::Attack {
            rule,
            attack: _,
            evidence,
            count,
            victim,
            known_user_agent: _,
        } => {
            let victim_phrase = if victim.is_unspecified() {
                String::new()
            } else {
                format!(" on {victim}")
            };
            format!(
                "it {}{victim_phrase} ({}, {})",
                describe_attack(*rule, *count),
                rule.name(),
                evidence.name()
            )
        }
        BlockReason::Manual { by, note } => {
            format!(
                "{} {verb} it{}",
                actor_phrase(by),
                note_in_parentheses(note)
            )
        }
    }
}

fn until_phrase(until: Option<Timestamp>) -> String {
    until.map_or_else(
        || "until an administrator removes it".to_owned(),
        |until| format!("until {}", moment(until)),
    )
}

fn describe_settings(event: &SettingsEvent) -> String {
    match event {
        SettingsEvent::Changed(SettingsChanged { by, changes }) => {
            let changes: Vec<String> = changes.iter().map(describe_setting_change).collect();
            actor_sentence(by, &format!("changed settings: {}", changes.join("; ")))
        }
        SettingsEvent::GeoDatabaseChosen(GeoDatabaseChosen {
            file: _,
            built_at,
            by,
        }) => actor_sentence(
            by,
            &format!("chose the GeoIP database of {}", moment(*built_at)),
        ),
        SettingsEvent::EndpointNamed(EndpointNamed {
            network,
            name,
            customer,
            by,
        }) => {
            let customer_phrase = if customer.is_empty() {
                String::new()
            } else {
                format!(" of {}", quoted_text(customer))
            };
            actor_sentence(
                by,
                &format!(
                    "named the telephone system {} {}{customer_phrase}",
                    format_network(network),
                    quoted_text(name)
                ),
            )
        }
        SettingsEvent::UrlSealed(sealed) => {
            format!(
                "The cluster keeps the URL {} sealed.",
                quoted_text(&sealed.shortened)
            )
        }
        SettingsEvent::KnownSourceRemoved(KnownSourceRemoved { source, by }) => actor_sentence(
            by,
            &format!("made {source} an unknown source at all telephone systems"),
        ),
        SettingsEvent::EndpointUnnamed(EndpointUnnamed { network, by }) => actor_sentence(
            by,
            &format!(
                "removed the name of the telephone system {}",
                format_network(network)
            ),
        ),
    }
}

fn describe_setting_change(change: &SettingChange) -> String {
    match change {
        SettingChange::SipPorts(ports) => {
            let ranges = ports.iter().map(|range| {
                if range.first == range.last {
                    range.first.to_string()
                } else {
                    format!("{}-{}", range.first, range.last)
                }
            });
            format!("SIP is expected on ports {}", join_with_commas(ranges))
        }
        SettingChange::BadRegistrationsPerMinute(count) => {
            format!(
                "{} within a minute are an attack",
                counted(u64::from(*count), "rejected password")
            )
        }
        SettingChange::BlockSeconds(seconds) => {
            format!(
                "consecutive blocks last {} seconds",
                join_with_commas(seconds.iter().map(u64::to_string))
            )
        }
        SettingChange::BlockThreshold(0) => "blocks never become permanent".to_owned(),
        SettingChange::BlockThreshold(count) => {
            format!(
                "after {} the next is permanent",
                counted(u64::from(*count), "block")
            )
        }
        SettingChange::BlockedUserAgents(agents) if agents.is_empty() => {
            "no user agent is blocked".to_owned()
        }
        SettingChange::BlockedUserAgents(agents) => {
            format!(
                "blocked user agents are {}",
                join_with_commas(agents.iter().map(quoted_text))
            )
        }
        SettingChange::Mode(EnforcementMode::Block) => "the cluster blocks".to_owned(),
        SettingChange::Mode(EnforcementMode::Watch) => "the cluster only watches".to_owned(),
        SettingChange::RuleMode { rule, mode } => {
            format!("rule {} is set to {}", rule.name(), mode.name())
        }
        SettingChange::BlockScope(scope) => format!("blocks close {}", scope.name()),
        SettingChange::Geo(geo) => describe_country_policy(geo),
        SettingChange::GeoTrial { geo, until } => {
            format!(
                "{}, on trial until {}",
                describe_country_policy(geo),
                moment(*until)
            )
        }
        SettingChange::FeedQuorum(count) => {
            format!(
                "{} must contain an address",
                counted(u64::from(*count), "blocklist")
            )
        }
        SettingChange::Webhook(url) if url.is_empty() => "no webhook receives incidents".to_owned(),
        SettingChange::Webhook(url) => format!("incidents are sent to {}", quoted_text(url)),
    }
}

fn describe_country_policy(
    GeoProtection {
        is_on,
        policy,
        countries,
    }: &GeoProtection,
) -> String {
    if *is_on {
        format!(
            "country policy: {} {}",
            policy.name(),
            join_with_commas(countries.iter().map(ToString::to_string))
        )
    } else {
        "every country may connect".to_owned()
    }
}

fn describe_feed(event: &FeedEvent) -> String {
    let feed = quoted_text(event.feed());
    match event {
        FeedEvent::Subscribed(FeedSubscribed {
            feed: _,
            url,
            lasts_seconds: _,
            mode,
            by,
        }) => actor_sentence(
            by,
            &format!(
                "follows blocklist {feed} at {}, set to {}",
                quoted_text(url),
                mode.name()
            ),
        ),
        FeedEvent::Unsubscribed(FeedUnsubscribed { feed: _, by }) => {
            actor_sentence(by, &format!("no longer follows blocklist {feed}"))
        }
        FeedEvent::Refreshed(FeedRefreshed {
            feed: _,
            file: _,
            entries,
            left_out: _,
        }) => {
            format!(
                "Blocklist {feed} was fetched with {}.",
                counted(u64::from(*entries), "address")
            )
        }
        FeedEvent::Failed(FeedFailed { feed: _, reason }) => {
            format!(
                "Blocklist {feed} was not updated, so its last file stays in force: {}.",
                quoted_text(reason)
            )
        }
    }
}

fn join_with_commas(items: impl Iterator<Item = String>) -> String {
    items.collect::<Vec<_>>().join(", ")
}

#[cfg(test)]
mod tests {
    use log_format::event::Text;

    use super::*;
    use log_format::event::Actor;

    fn describe_denylist_event(event: DenylistEvent) -> String {
        describe_event(&HostsView::default(), &Event::Denylist(event))
    }

    #[test]
    fn descriptions_name_author_end_and_reason() {
        let by = Actor::Administrator(Text::new(b"ada"));
        let allowed = AddressAllowed {
            network: "192.0.2.0/24".parse().unwrap(),
            until: None,
            by: by.clone(),
            note: Text::new(b"our \"office\""),
        };
        assert_eq!(
            describe_denylist_event(DenylistEvent::AddressAllowed(allowed)),
            "Administrator \"ada\" allowed 192.0.2.0/24 until an administrator removes it (\"our 'office'\")."
        );
        let blocked = AddressBlocked {
            block: log_format::ids::BlockId::new([0; 16]),
            source: [192, 0, 2, 1].into(),
            scope: Scope::AddressPort(5_071),
            sanction: Sanction::Block,
            reason: BlockReason::Manual {
                by,
                note: Text::default(),
            },
            until: Timestamp::from_seconds(1_767_322_800),
            block_count: 0,
        };
        assert_eq!(
            describe_denylist_event(DenylistEvent::AddressBlocked(blocked)),
            "Port 5071 of 192.0.2.1 is blocked until 2026-01-02 03:00:00 UTC because administrator \"ada\" blocked it."
        );
    }

    #[test]
    fn a_host_without_a_name_is_shown_by_its_number() {
        let event = Event::Host(HostEvent::Active(HostActive {
            host: HostId::new(3),
        }));
        assert_eq!(
            describe_event(&HostsView::default(), &event),
            "Host 3 answers again."
        );
    }

    #[test]
    fn descriptions_contain_no_secrets() {
        let issued = JoinTokenIssued {
            token: log_format::ids::JoinTokenId::new([1; 16]),
            verifier: [0xab; 32],
            role: log_format::event::HostRole::VoterCapable,
            expires: Timestamp::from_seconds(1_767_322_800),
            by: Actor::System,
        };
        let description = describe_event(
            &HostsView::default(),
            &Event::Membership(MembershipEvent::JoinTokenIssued(issued)),
        );
        assert!(
            description.starts_with(
                "The cluster itself issued join token 01010101010101010101010101010101,"
            ),
            "{description}"
        );
        assert!(!description.contains("abab"), "{description}");
    }
}
