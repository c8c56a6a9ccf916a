//! A log without a cluster: commands are decided, encoded, decoded and folded at once.

use std::net::IpAddr;
use std::time::Duration;

use ipnet::IpNet;
use log_format::envelope::Envelope;
use log_format::event::{
    Actor, AddressList, AttackEvent, AttackKind, AttackObserved, AuthFailureDelta,
    AuthFailuresCounted, Event, Evidence, Kind, Rule, Sanction, Scope, Text,
};
use log_format::ids::{CommandId, HostId, Incarnation, LogIndex, Origin, OriginSequence, Salt};
use log_format::time::Timestamp;
use projections::common::Rejection;
use projections::model::{Command, CommandBody, Decision, Model, ReadModels, decide, state_hash};
use projections::protection::firewall::{FirewallPlan, changes_of, desired_plan};
use projections::protection::{Expiry, ListItem};

/// The host whose firewall is planned.
pub(crate) const THIS_HOST: HostId = HostId::new(1);

pub(crate) struct World {
    pub(crate) model: Model,
    pub(crate) views: ReadModels,
    /// Updated only incrementally, with the changes of each entry.
    pub(crate) plan: FirewallPlan,
    pub(crate) now: Timestamp,
    pub(crate) log: Vec<(LogIndex, Envelope)>,
    pub(crate) commands: Vec<Command>,
}

impl World {
    pub(crate) fn new() -> Self {
        let model = Model::default();
        let now = Timestamp::parse("2026-01-02T00:00:00Z").unwrap();
        Self {
            plan: desired_plan(&model.protection(), THIS_HOST, now),
            model,
            views: ReadModels::default(),
            now,
            log: Vec::new(),
            commands: Vec::new(),
        }
    }

    pub(crate) fn advance_seconds(&mut self, seconds: u64) {
        self.now = self.now.after(Duration::from_secs(seconds));
    }

    /// Submits a command of an administrator or of the leader.
    pub(crate) fn submit(&mut self, body: CommandBody) -> Result<Vec<Event>, Rejection> {
        let command = self.command(1, 0, body);
        self.carry_out(command)
    }

    /// Submits a host's observation under its next sequence number.
    pub(crate) fn observe(&mut self, host: u64, body: CommandBody) -> Vec<Event> {
        let last_sequence = self
            .model
            .acknowledged_sequence(HostId::new(host), Incarnation::new(1))
            .get();
        let command = self.command(host, last_sequence + 1, body);
        self.carry_out(command)
            .expect("an observation is never refused")
    }

    pub(crate) fn command(&self, host: u64, sequence: u64, body: CommandBody) -> Command {
        let number = u64::try_from(self.commands.len()).unwrap() + 1;
        let mut id = [0; 16];
        id[8..].copy_from_slice(&number.to_be_bytes());
        Command {
            id: CommandId::new(id),
            origin: Origin {
                host: HostId::new(host),
                incarnation: Incarnation::new(1),
                sequence: OriginSequence::new(sequence),
            },
            observed_at: self.now,
            by: administrator().into(),
            body,
        }
    }

    pub(crate) fn carry_out(&mut self, command: Command) -> Result<Vec<Event>, Rejection> {
        self.commands.push(command.clone());
        match decide(&self.model, &command, self.now)? {
            Decision::AlreadyApplied { index } => panic!("{command:?} took effect at {index}"),
            Decision::Events(events) => {
                self.append(&command, events.clone());
                Ok(events)
            }
        }
    }

    /// Writes a decision as an older version would, which lacked this kind of event.
    pub(crate) fn carry_out_without(&mut self, command: Command, kind: Kind) {
        let Ok(Decision::Events(mut events)) = decide(&self.model, &command, self.now) else {
            panic!("{command:?} has no events")
        };
        events.retain(|event| event.kind() != kind);
        self.append(&command, events);
        self.commands.push(command);
    }

    /// Writes an event that no rule has decided.
    pub(crate) fn append_event(&mut self, event: Event) {
        let command = self.command(
            1,
            0,
            CommandBody::RaiseLevel(log_format::event::LevelRaised {
                level: log_format::event::LEVEL,
            }),
        );
        self.append(&command, vec![event]);
        self.commands.push(command);
    }

    /// Appends an entry. The decoded entry must equal the decided one; otherwise the decision could
    /// not be written.
    fn append(&mut self, command: &Command, events: Vec<Event>) {
        let envelope = command.envelope(events, &self.model, self.now, &mut || Salt::new([7; 16]));
        let bytes = envelope
            .encode()
            .expect("every decision can be written down");
        assert_eq!(Envelope::decode(&bytes).as_ref(), Ok(&envelope));
        let index = self.model.applied().next();
        self.model.evolve(index, &envelope);
        self.views.evolve(index, &envelope);
        self.plan
            .apply(&changes_of(&envelope, &self.model.protection(), THIS_HOST));
        self.log.push((index, envelope));
    }

    pub(crate) fn hash(&self) -> [u8; 32] {
        state_hash(&self.model, &self.views)
    }
}

pub(crate) fn replay(log: &[(LogIndex, Envelope)]) -> (Model, ReadModels) {
    let mut model = Model::default();
    let mut views = ReadModels::default();
    for (index, envelope) in log {
        model.evolve(*index, envelope);
        views.evolve(*index, envelope);
    }
    (model, views)
}

pub(crate) fn administrator() -> Actor {
    Actor::Administrator(Text::new(b"ada"))
}

/// Adds one network to a list.
pub(crate) fn list(
    list: AddressList,
    network: IpNet,
    seconds: Option<u64>,
    note: &[u8],
) -> CommandBody {
    let expiry = seconds.map_or(Expiry::Never, Expiry::After);
    let items = vec![ListItem {
        network,
        expiry,
        note: Text::new(note),
    }];
    CommandBody::ListNetworks { list, items }
}

pub(crate) fn attack(source: IpAddr, evidence: Evidence, sanction: Sanction) -> CommandBody {
    CommandBody::Observe(AttackEvent::Observed(AttackObserved {
        source,
        source_port: 5071,
        victim: IpAddr::from([10, 1, 35, 18]),
        victim_port: 5060,
        attack: AttackKind::Register,
        rule: Rule::BadRegistrations,
        evidence,
        sanction,
        user_agent: Text::new(b"friendly-scanner"),
        known_user_agent: true,
        count: 10,
        scope: Scope::Address,
        account: Text::default(),
        line: Text::default(),
        country: None,
    }))
}

pub(crate) fn auth_failures(source: IpAddr, proven: u32, unproven: u32) -> CommandBody {
    let rule = Rule::BadRegistrations;
    CommandBody::Observe(AttackEvent::AuthFailuresCounted(AuthFailuresCounted {
        deltas: vec![AuthFailureDelta {
            source,
            rule,
            proven,
            unproven,
        }],
    }))
}
