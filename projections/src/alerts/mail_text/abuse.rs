//! Mails about abuse that blocking cannot stop: a stolen account, password guessing from an
//! address that legitimate phones also use, and a server that attacks the outside.

use std::net::IpAddr;

use log_format::envelope::Envelope;
use log_format::event::{
    Abuse, AttackEvent, AttackObserved, Event, Evidence, NoteKind, NoteObserved,
};

use super::layout::RenderedMail;
use super::{Writer, visible};
use crate::mail::Mail;
use crate::protection::describe_attack;
use crate::protection::incidents::{fraud_calls, fraud_origin};

impl Writer<'_> {
    /// The mail about the abuse of the telephone system with the address `system`.
    pub(super) fn abuse_mail(
        &self,
        entry: &Envelope,
        cause: &Event,
        system: IpAddr,
    ) -> Option<RenderedMail> {
        let Event::Attack(cause) = cause else {
            return None;
        };
        let (mail, kind, source) = match cause {
            AttackEvent::Noted(noted) if noted.kind == NoteKind::TooManyPhones => (
                self.too_many_phones_mail(entry, system),
                Abuse::TooManyPhones,
                system,
            ),
            AttackEvent::Noted(noted) => (
                self.fraud_mail(entry, noted),
                Abuse::AccountFraud,
                noted.source,
            ),
            AttackEvent::Observed(attack) if attack.source == system => (
                self.break_in_mail(entry, attack),
                Abuse::Guessing,
                attack.source,
            ),
            AttackEvent::Observed(attack) => (
                self.password_guessing_mail(entry, attack),
                Abuse::Guessing,
                attack.source,
            ),
            AttackEvent::AuthFailuresCounted(_)
            | AttackEvent::KnownSourcesSeen(_)
            | AttackEvent::PhonesSpared(_) => {
                return None;
            }
        };
        let pause = match Mail::pause_after(kind).as_secs() / 3_600 {
            1 => "an hour".to_owned(),
            hours => format!("{hours} hours"),
        };
        let pause = format!(
            "This system gets no further mail of this kind for {pause}; the console shows every case."
        );
        let mail = mail.fact("Seen by", self.host_of(entry)).note(pause);
        Some(mail.link(
            "Open the page of this address",
            self.url(&format!("/ip/{source}")),
        ))
    }

    fn fraud_mail(&self, entry: &Envelope, noted: &NoteObserved) -> RenderedMail {
        let NoteObserved {
            source,
            victim,
            account,
            user_agent,
            ..
        } = noted;
        let lead = format!(
            "The telephone system at {victim} has made {}.",
            fraud_calls(noted)
        );
        let stop = match self
            .views
            .compute
            .networks()
            .server_sending_from(*victim)
            .map(|server| &server.profile)
        {
            Some(spec) if spec.is_home_only() => {
                "The server may now make only domestic calls.".to_owned()
            }
            Some(spec) if let Some(stop) = spec.toll_stop() => format!(
                "Calls to {stop} are stopped. If they are legitimate, this command lets them go on: palisade calls allow {}.",
                visible(&spec.name)
            ),
            Some(spec) => format!(
                "This command stops them, while domestic and emergency calls continue: palisade server set {} --trunks home.",
                visible(&spec.name)
            ),
            None => "If they are not legitimate, end them at the telephone system.".to_owned(),
        };
        self.new_mail("Possible Toll Fraud", entry.accepted_at, lead)
            .with_subject_detail(&format!("calls at {victim}"))
            .fact("Begun by", fraud_origin(noted))
            .fact("Account", account.visible())
            .fact("Telephone system", self.system_label(*victim))
            .fact("Source", source.to_string())
            .fact("User Agent", user_agent.visible())
            .fact("Action", "Nothing was blocked: the charges arise on the trunk")
            .note(format!(
                "{stop} Then change the account's password or close the hole, and tell your carrier."
            ))
    }

    fn too_many_phones_mail(&self, entry: &Envelope, system: IpAddr) -> RenderedMail {
        let lead = format!("A sensor's list of phones is full, and {system} holds most of it.");
        self.new_mail("Too Many Phones", entry.accepted_at, lead)
            .with_subject_detail(&system.to_string())
            .fact("Telephone system", self.system_label(system))
            .fact(
                "Action",
                "Until the list has room, failed authentications from this system's offices are only reported",
            )
            .note(
                "Unknown sources are blocked as before. If the system should not have so many phones, look for an \
                 account that registers from many ports. Otherwise move some systems to another host.",
            )
    }

    fn password_guessing_mail(&self, entry: &Envelope, attack: &AttackObserved) -> RenderedMail {
        let AttackObserved {
            source,
            victim,
            account,
            rule,
            count,
            evidence,
            user_agent,
            ..
        } = attack;
        let (lead, why, advice) = match evidence {
            Evidence::Unproven => (
                format!(
                    "Wrong passwords reach {victim} in packets with the address {source}, from which phones work."
                ),
                "The packets may be spoofed with the address of a working phone, and a block would cut that phone off",
                "Make sure that these accounts have strong passwords, and check the phones at that address for a \
                 wrong one. Do not block the address for these packets alone.",
            ),
            Evidence::Proven | Evidence::Corroborated => (
                format!(
                    "Passwords on {victim} are being guessed from {source}, an address from which phones work."
                ),
                "The address is a proxy or an office with several working accounts, and a block would cut them off",
                "Make sure that these accounts have strong passwords, and have the operator of that proxy or office \
                 find the device that guesses.",
            ),
        };
        self.new_mail("Password Guessing Not Blocked", entry.accepted_at, lead)
            .with_subject_detail(&format!("{source} to {victim}"))
            .fact("Accounts", account.visible())
            .fact("Telephone system", self.system_label(*victim))
            .fact("Source", source.to_string())
            .fact(
                "Reason",
                format!("The sender {}", describe_attack(*rule, *count)),
            )
            .fact("User Agent", user_agent.visible())
            .fact("Action", "Nothing was blocked")
            .fact("Action Note", why)
            .note(advice)
    }

    fn break_in_mail(&self, entry: &Envelope, attack: &AttackObserved) -> RenderedMail {
        let AttackObserved {
            source,
            victim,
            rule,
            count,
            user_agent,
            ..
        } = attack;
        let server = self
            .views
            .compute
            .networks()
            .server_sending_from(*source)
            .map(|server| &server.profile);
        let name = server.map_or_else(|| "NAME".to_owned(), |spec| visible(&spec.name));
        let lead = format!(
            "The virtual server {} attacks other telephone systems. It has probably been broken into.",
            self.system_label(*source)
        );
        self.new_mail("Server Probably Broken Into", entry.accepted_at, lead)
            .with_subject_detail(&format!("{source} to {victim}"))
            .fact("Customer", server.map(|spec| visible(&spec.customer)).unwrap_or_default())
            .fact("Target", victim.to_string())
            .fact("Reason", format!("It {}", describe_attack(*rule, *count)))
            .fact("User Agent", user_agent.visible())
            .fact("Action", "Nothing was blocked: its phones and trunks go on working")
            .note(format!(
                "Inform the customer, look for programs that do not belong in the server, and change its \
                 passwords. To stop the server: palisade server stop {name}"
            ))
    }

    /// A system's address, with its name if it has one.
    pub(super) fn system_label(&self, address: IpAddr) -> String {
        let endpoint = self.views.endpoints.of(address);
        endpoint.map_or_else(
            || address.to_string(),
            |endpoint| format!("{} ({address})", endpoint.name.visible()),
        )
    }
}
