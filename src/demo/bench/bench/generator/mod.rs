//! A generated capture and the truth about its sources: phones, offices behind one address, calls,
//! and attackers among them.
//!
//! The same settings give the same bytes on every machine and in every release, so that a seed in a
//! figure or a test stands for one capture. All traffic is with one PBX at 198.51.100.10, an
//! address for documentation.
//!
//! - Phones at 10.1.x.y, offices of 50 phones each at 10.2.0.z. They register (REGISTER, 401,
//!   REGISTER, 200; one in twenty gets a stale nonce and tries again), send OPTIONS, and call
//!   (INVITE, 407, ACK, INVITE, 100, 180, 200, ACK, BYE, 200). One phone in 500 has a wrong
//!   password and tries it every 30 seconds.
//! - Attackers at 203.x.y.z: they guess passwords, look for extensions, scan with OPTIONS; some
//!   guess slowly, and some stop after nine guesses.
//!
//! Pure: the caller takes the records and writes them.

mod message;
mod truth;

use std::cmp::Reverse;
use std::collections::{BTreeMap, BinaryHeap};
use std::io;

use self::message::Writer;
use self::truth::Source;

/// Header of a capture file: microseconds, little-endian, Ethernet.
pub(crate) const FILE_HEADER: [u8; 24] = [
    0xd4, 0xc3, 0xb2, 0xa1, 2, 0, 4, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0xff, 0xff, 0, 0, 1, 0, 0, 0,
];
/// When the capture begins, in microseconds.
const BEGIN_MICROS: u64 = 1_700_000_000_000_000;
/// Phones behind an office's address.
const PHONES_PER_OFFICE: u64 = 50;
/// Attackers from this number on stop after nine guesses.
const FIRST_NINE_GUESS_ATTACKER: u64 = 100_000;

/// Contents of the capture.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Settings {
    /// SIP messages, one per record.
    pub(crate) messages: u64,
    /// Messages per second, by the capture's time stamps.
    pub(crate) per_second: u64,
    /// Phones, those in offices included.
    pub(crate) phones: u64,
    /// The number of addresses with 50 phones each.
    pub(crate) offices: u64,
    /// The number of attackers. A twentieth as many are added that stop after nine guesses.
    pub(crate) attackers: u64,
    /// The attackers' share of the packets, in percent.
    pub(crate) attack_percent: u64,
    /// The number of bad registrations within the window that makes a source an attacker. The truth
    /// table calls that moment the crossing.
    pub(crate) threshold: usize,
    pub(crate) window_seconds: u64,
    /// Seed for everything else.
    pub(crate) seed: u64,
}

impl Default for Settings {
    fn default() -> Self {
        Self {
            messages: 1_000_000,
            per_second: 10_000,
            phones: 5_000,
            offices: 20,
            attackers: 200,
            attack_percent: 10,
            threshold: 10,
            window_seconds: 60,
            seed: 1,
        }
    }
}

/// The step of a message in its conversation.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Step {
    Register,
    RegisterChallenge,
    RegisterAgain,
    RegisterStale,
    RegisterThird,
    RegisterOk,
    RegisterRefused,
    Options,
    OptionsOk,
    Invite,
    InviteChallenge,
    AckChallenge,
    InviteAgain,
    Trying,
    Ringing,
    InviteOk,
    AckOk,
    Bye,
    ByeOk,
    Guess,
    GuessRefused,
    Enumerate,
    EnumerateAnswer,
    Scan,
    ScanOk,
}

/// Variants of a conversation.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Variant {
    Usual,
    /// A phone whose password is wrong.
    WrongPassword,
    /// A guess every seven seconds.
    Slow,
    /// An extension that exists, so the request is challenged.
    Exists,
}

/// A message that is due.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
struct DueMessage {
    step: Step,
    variant: Variant,
    /// The phone's or attacker's address.
    client: u32,
    /// The phone's or attacker's number. For a call, the bits above the lowest 24 hold the call's
    /// number.
    id: u64,
    cseq: u32,
    /// The position of the message that led to this one.
    after: u64,
}

/// The order of the queue: by due time, then by insertion.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
struct QueueKey {
    at: u64,
    number: u64,
    due: DueMessage,
}

impl Ord for QueueKey {
    fn cmp(&self, other: &Self) -> std::cmp::Ordering {
        (self.at, self.number).cmp(&(other.at, other.number))
    }
}

impl PartialOrd for QueueKey {
    fn partial_cmp(&self, other: &Self) -> Option<std::cmp::Ordering> {
        Some(self.cmp(other))
    }
}

/// SplitMix64.
struct Random(u64);

impl Random {
    fn next(&mut self) -> u64 {
        self.0 = self.0.wrapping_add(0x9E37_79B9_7F4A_7C15);
        let mut mixed = self.0;
        mixed = (mixed ^ (mixed >> 30)).wrapping_mul(0xBF58_476D_1CE4_E5B9);
        mixed = (mixed ^ (mixed >> 27)).wrapping_mul(0x94D0_49BB_1331_11EB);
        mixed ^ (mixed >> 31)
    }

    fn below(&mut self, bound: u64) -> u64 {
        let scaled = (u128::from(self.next()) * u128::from(bound)) >> 64;
        u64::try_from(scaled).unwrap_or(0)
    }
}

/// Makes the records of a capture, one after the other.
pub(crate) struct Generator {
    settings: Settings,
    random: Random,
    queue: BinaryHeap<Reverse<QueueKey>>,
    /// The number of positions assigned so far.
    queued_count: u64,
    /// Records made so far.
    made: u64,
    attack_packets: u64,
    /// A counter from which the next attacker is chosen.
    turn: u64,
    calls: u64,
    /// The guesses that are left for each attacker who stops after nine.
    nines_left: Vec<u8>,
    writer: Writer,
    truth: BTreeMap<u32, Source>,
}

impl Generator {
    pub(crate) fn new(settings: Settings) -> Self {
        let nines = usize::try_from((settings.attackers / 20).max(1)).unwrap_or(usize::MAX);
        let mut generator = Self {
            settings,
            random: Random(settings.seed),
            queue: BinaryHeap::new(),
            queued_count: 0,
            made: 0,
            attack_packets: 0,
            turn: 0,
            calls: 0,
            nines_left: vec![9; nines],
            writer: Writer::new(settings.phones),
            truth: BTreeMap::new(),
        };
        for id in (0..settings.attackers).filter(|id| id % 10 == 9) {
            let at = generator.random.below(generator.packets_in(7_000_000));
            let client = attacker_address(id);
            let due = DueMessage {
                step: Step::Guess,
                variant: Variant::Slow,
                client,
                id,
                cseq: 1,
                after: 0,
            };
            generator.push(at, due);
        }
        for number in 0..generator.wrong_password_count() {
            let id = settings.phones.saturating_sub(1 + number);
            let at = generator.random.below(generator.packets_in(30_000_000));
            let step = Step::RegisterAgain;
            let variant = Variant::WrongPassword;
            generator.push(
                at,
                DueMessage {
                    step,
                    variant,
                    client: generator.phone_address(id),
                    id,
                    cseq: 2,
                    after: 0,
                },
            );
        }
        generator
    }

    /// The next record with its header; `None` at the end.
    pub(crate) fn next_record(&mut self) -> io::Result<Option<&[u8]>> {
        if self.settings.messages <= self.made {
            return Ok(None);
        }
        let position = self.made;
        let due = match self.queue.peek() {
            Some(Reverse(first)) if first.at <= position => {
                self.queue.pop().map(|Reverse(first)| first.due)
            }
            Some(_) | None => None,
        };
        let due = due.unwrap_or_else(|| self.start_conversation(position));
        self.queue_follow_ups(&due, position);
        self.attack_packets += u64::from(due.step.is_attack());
        self.record_truth(&due, position);
        let at = self.micros_at(position);
        self.made += 1;
        self.writer.record(&due, position, at).map(Some)
    }

    /// The true role of every attacker, and of every phone with a wrong password, by address.
    pub(crate) fn truth(&self) -> &BTreeMap<u32, Source> {
        &self.truth
    }

    /// When a record was captured, in microseconds.
    pub(crate) fn micros_at(&self, position: u64) -> u64 {
        BEGIN_MICROS + position * 1_000_000 / self.settings.per_second
    }

    /// The number of packets in `micros` microseconds.
    fn packets_in(&self, micros: u64) -> u64 {
        micros * self.settings.per_second / 1_000_000
    }

    fn wrong_password_count(&self) -> u64 {
        (self.settings.phones / 500).max(1)
    }

    fn phone_address(&self, phone: u64) -> u32 {
        let to_u32 = |number: u64| u32::try_from(number).unwrap_or(u32::MAX);
        if phone < self.settings.offices * PHONES_PER_OFFICE {
            0x0A02_0000 + 1 + to_u32(phone / PHONES_PER_OFFICE)
        } else {
            0x0A01_0000 + to_u32(phone / 250) * 256 + 1 + to_u32(phone % 250)
        }
    }

    fn push(&mut self, at: u64, due: DueMessage) {
        self.queued_count += 1;
        self.queue.push(Reverse(QueueKey {
            at,
            number: self.queued_count,
            due,
        }));
    }

    /// Starts a conversation: an attack if attacks have less than their share.
    fn start_conversation(&mut self, position: u64) -> DueMessage {
        let (id, client, step) =
            if self.attack_packets * 100 < self.settings.attack_percent * position {
                self.pick_attack(position)
            } else {
                self.pick_phone_request()
            };
        DueMessage {
            step,
            variant: Variant::Usual,
            client,
            id,
            cseq: 1,
            after: 0,
        }
    }

    fn pick_attack(&mut self, position: u64) -> (u64, u32, Step) {
        let is_nine_guess_attacker = self.random.below(400) == 0;
        if is_nine_guess_attacker
            && let Some((number, left)) = (FIRST_NINE_GUESS_ATTACKER..)
                .zip(&mut self.nines_left)
                .find(|(_, left)| **left > 0)
        {
            *left -= 1;
            return (number, attacker_address(number), Step::Guess);
        }
        // The attackers become active one after the other over the first four fifths of the
        // capture.
        let Settings {
            messages,
            attackers,
            ..
        } = self.settings;
        let active = (1 + position * attackers * 10 / (messages * 8)).min(attackers);
        let id = loop {
            self.turn += 1;
            let id = self.turn.wrapping_mul(7) % active;
            if id % 10 != 9 {
                break id;
            }
        };
        let step = match id % 10 {
            0..=3 => Step::Guess,
            4..=6 => Step::Enumerate,
            _ => Step::Scan,
        };
        (id, attacker_address(id), step)
    }

    fn pick_phone_request(&mut self) -> (u64, u32, Step) {
        let phone = self
            .random
            .below(self.settings.phones - self.wrong_password_count());
        let address = self.phone_address(phone);
        match self.random.below(100) {
            0..=54 => (phone, address, Step::Register),
            55..=87 => (phone, address, Step::Options),
            _ => {
                self.calls += 1;
                (phone | (self.calls << 24), address, Step::Invite)
            }
        }
    }

    /// Queues the messages that follow this one.
    fn queue_follow_ups(&mut self, due: &DueMessage, position: u64) {
        let next = |step, cseq| DueMessage {
            step,
            cseq,
            after: position,
            variant: Variant::Usual,
            ..*due
        };
        match due.step {
            Step::Register => self.queue_server_message(position, next(Step::RegisterChallenge, 1)),
            Step::RegisterChallenge => {
                self.queue_client_message(position, next(Step::RegisterAgain, 2))
            }
            Step::RegisterAgain => {
                let at = self.draw_server_position(position);
                let is_stale = self.random.below(20) == 0;
                let step = match (due.variant, is_stale) {
                    (Variant::WrongPassword, _) => Step::RegisterRefused,
                    (_, true) => Step::RegisterStale,
                    (_, false) => Step::RegisterOk,
                };
                self.push(
                    at,
                    DueMessage {
                        step,
                        cseq: 2,
                        after: position,
                        ..*due
                    },
                );
            }
            Step::RegisterStale => {
                self.queue_client_message(position, next(Step::RegisterThird, 3))
            }
            Step::RegisterThird => self.queue_server_message(position, next(Step::RegisterOk, 3)),
            Step::RegisterRefused => {
                let again = DueMessage {
                    step: Step::RegisterAgain,
                    cseq: due.cseq + 1,
                    after: position,
                    ..*due
                };
                self.push(position + self.packets_in(30_000_000), again);
            }
            Step::Options => self.queue_server_message(position, next(Step::OptionsOk, 1)),
            Step::Invite => self.queue_server_message(position, next(Step::InviteChallenge, 1)),
            Step::InviteChallenge => {
                let at = self.draw_client_position(position);
                self.push(at, next(Step::AckChallenge, 1));
                self.push(at + 1, next(Step::InviteAgain, 2));
            }
            Step::InviteAgain => self.queue_ringing(due, position),
            Step::InviteOk => self.queue_ack_and_bye(due, position),
            Step::Bye => self.queue_server_message(position, next(Step::ByeOk, 3)),
            Step::Guess => {
                self.queue_server_message(position, next(Step::GuessRefused, due.cseq));
                if due.variant == Variant::Slow {
                    let again = DueMessage {
                        cseq: due.cseq + 1,
                        after: 0,
                        ..*due
                    };
                    self.push(position + self.packets_in(7_000_000), again);
                }
            }
            Step::Enumerate => {
                let at = self.draw_server_position(position);
                let variant = if self.random.below(20) == 0 {
                    Variant::Exists
                } else {
                    Variant::Usual
                };
                self.push(
                    at,
                    DueMessage {
                        variant,
                        ..next(Step::EnumerateAnswer, 1)
                    },
                );
            }
            Step::Scan => self.queue_server_message(position, next(Step::ScanOk, 1)),
            Step::RegisterOk
            | Step::OptionsOk
            | Step::AckChallenge
            | Step::Trying
            | Step::Ringing => {}
            Step::AckOk
            | Step::ByeOk
            | Step::GuessRefused
            | Step::EnumerateAnswer
            | Step::ScanOk => {}
        }
    }

    /// The callee rings at once and picks up seconds later.
    fn queue_ringing(&mut self, due: &DueMessage, position: u64) {
        let next = |step| DueMessage {
            step,
            cseq: 2,
            after: position,
            variant: Variant::Usual,
            ..*due
        };
        let at = self.draw_server_position(position);
        self.push(at, next(Step::Trying));
        self.push(at + self.packets_in(60_000), next(Step::Ringing));
        let ring_micros = 2_000_000 + self.random.below(3_000_000);
        self.push(at + self.packets_in(ring_micros), next(Step::InviteOk));
    }

    /// The caller confirms, and hangs up within a minute or so.
    fn queue_ack_and_bye(&mut self, due: &DueMessage, position: u64) {
        let next = |step, cseq| DueMessage {
            step,
            cseq,
            after: position,
            variant: Variant::Usual,
            ..*due
        };
        let at = self.draw_client_position(position);
        self.push(at, next(Step::AckOk, 2));
        let talk_micros = 5_000_000 + self.random.below(60_000_000);
        self.push(at + self.packets_in(talk_micros), next(Step::Bye, 3));
    }

    fn queue_server_message(&mut self, position: u64, due: DueMessage) {
        let at = self.draw_server_position(position);
        self.push(at, due);
    }

    fn queue_client_message(&mut self, position: u64, due: DueMessage) {
        let at = self.draw_client_position(position);
        self.push(at, due);
    }

    /// When the server answers: 0.2 to 3 ms later.
    fn draw_server_position(&mut self, position: u64) -> u64 {
        let micros = 200 + self.random.below(2_800);
        position + 1 + self.packets_in(micros)
    }

    /// When a client continues: 5 to 40 ms later.
    fn draw_client_position(&mut self, position: u64) -> u64 {
        let micros = 5_000 + self.random.below(35_000);
        position + 1 + self.packets_in(micros)
    }

    /// Records the true role of a message's source, and counts its bad registrations.
    fn record_truth(&mut self, due: &DueMessage, position: u64) {
        let now = self.micros_at(position);
        let Settings {
            threshold,
            window_seconds,
            ..
        } = self.settings;
        let mark = |source: &mut Source, request_position| {
            source.count_bad_registration(
                (request_position, position),
                now,
                threshold,
                window_seconds * 1_000_000,
            );
        };
        if due.step.is_request() {
            if due.step.is_attack() || due.variant == Variant::WrongPassword {
                let source = self
                    .truth
                    .entry(due.client)
                    .or_insert_with(|| Source::new(due, position));
                if due.step == Step::Scan {
                    mark(source, position);
                }
            }
            return;
        }
        let is_refused = matches!(due.step, Step::RegisterRefused | Step::GuessRefused);
        let is_bad =
            is_refused || due.step == Step::EnumerateAnswer && due.variant != Variant::Exists;
        if is_bad && let Some(source) = self.truth.get_mut(&due.client) {
            mark(source, due.after);
        }
    }
}

impl Step {
    fn is_attack(self) -> bool {
        matches!(
            self,
            Self::Guess
                | Self::GuessRefused
                | Self::Enumerate
                | Self::EnumerateAnswer
                | Self::Scan
                | Self::ScanOk
        )
    }

    fn is_request(self) -> bool {
        match self {
            Self::Register | Self::RegisterAgain | Self::RegisterThird | Self::Options => true,
            Self::Invite | Self::InviteAgain | Self::AckChallenge | Self::AckOk | Self::Bye => true,
            Self::Guess | Self::Enumerate | Self::Scan => true,
            Self::RegisterChallenge
            | Self::RegisterStale
            | Self::RegisterOk
            | Self::RegisterRefused => false,
            Self::OptionsOk
            | Self::InviteChallenge
            | Self::Trying
            | Self::Ringing
            | Self::InviteOk => false,
            Self::ByeOk | Self::GuessRefused | Self::EnumerateAnswer | Self::ScanOk => false,
        }
    }
}

/// An attacker's address in 203.0.0.0/8. The same number always gives the same address.
fn attacker_address(number: u64) -> u32 {
    let hash = u32::try_from(number.wrapping_mul(2_654_435_761) & 0xff_ffff).unwrap_or(0);
    let last = u32::try_from(1 + number % 250).unwrap_or(0);
    0xCB00_0000 | ((hash ^ 0x5a_5a5a) & 0xff_ff00) | last
}
