//! The phones and trunks that work from one address at one telephone system, each with its port.

use log_format::event::KnownSource;
use log_format::time::Timestamp;

use super::AccountName;
use super::auth_failures::{STEADY_GAP, STEADY_TRIES};
use super::meter::{Meter, Rate, whole_seconds};
use super::returns::{ALLOWANCE, Returns};

/// Seconds for which a success counts.
pub(super) const SUCCESS_VALID_SECONDS: u32 = 24 * 3_600;
/// Seconds for which a phone that keeps failing is remembered after its last success.
const FAILING_KEPT_SECONDS: u32 = 30 * SUCCESS_VALID_SECONDS;
/// Seconds after which a closed port is forgotten, and likewise a silent second line (another
/// account that fails at a phone's port).
const HOUR_SECONDS: u32 = 3_600;
/// The maximum number of ports of one account. A further port replaces the oldest, and inherits its
/// state.
const PORTS_OF_ACCOUNT: usize = 16;
/// The pace of a device with stale credentials. Some phones try twice each time.
const STALE_DEVICE_RATE: Rate = Rate {
    every: STEADY_GAP,
    burst: 2,
};

/// The lower half of an IPv6 address, or 0, and a port.
pub(super) type Socket = (u64, u16);

/// What successfully uses a source port, in ascending order.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Default)]
pub(crate) enum PortUsage {
    #[default]
    Idle,
    /// One account.
    Phone,
    /// A trunk without an account.
    Trunk,
    /// Several accounts, as behind a proxy.
    Shared,
}

/// How a phone was added to the list.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum PhoneKind {
    Datagram,
    Connection,
    /// The host has reported the phone, with its user only.
    Restored,
    Trunk,
}

pub(super) struct Phone {
    host: u64,
    port: u16,
    kind: PhoneKind,
    name: AccountName,
    /// The time of the last success, in seconds.
    at: u32,
    /// When the phone ended its connection after that success; 0 if it has not.
    ended_at: u32,
    failures: Option<Box<Failures>>,
}

#[derive(Default)]
struct Failures {
    /// The failures of the phone's own account.
    first: Tries,
    /// Another account that fails at the same port, and its hash.
    second_line_tries: Tries,
    second_account: u32,
    /// The second line was inherited from a replaced phone, and moves to whichever port of the
    /// account it fails at next.
    is_inherited: bool,
    /// When the phone's registration was last refused.
    refused_at: Timestamp,
    closed_at: u32,
    /// When a port that this phone has replaced was last closed.
    replaced_closed_at: u32,
    returns: Returns,
}

#[derive(Default)]
struct Tries {
    meter: Meter,
    count: u32,
    at: u32,
}

impl Failures {
    /// The account of the second line; `None` if there is none or it has expired.
    fn second_line_account(&self, now: u32) -> Option<u32> {
        (now.saturating_sub(self.second_line_tries.at) < HOUR_SECONDS)
            .then_some(self.second_account)
    }

    /// The state that passes to the phone that replaces this one. An account has one second line,
    /// one closed port and one allowance of [`Returns`], and registering from new ports must not
    /// renew them.
    fn into_successor(self, now: u32) -> Option<Box<Self>> {
        let replaced_closed_at = self.closed_at.max(self.replaced_closed_at);
        let is_recent = self.second_line_account(now).is_some()
            || now.saturating_sub(replaced_closed_at) < HOUR_SECONDS
            || self.returns.used_allowance(now) > 0;
        let Self {
            second_line_tries: second,
            second_account,
            returns,
            ..
        } = self;
        let successor = Self {
            second_line_tries: second,
            second_account,
            is_inherited: true,
            replaced_closed_at,
            returns,
            ..Self::default()
        };
        is_recent.then(|| Box::new(successor))
    }
}

impl Tries {
    /// Counts a try. Returns whether the tries have a steady pace by now; `None` if they are too
    /// fast.
    fn count_try(&mut self, now: Timestamp) -> Option<bool> {
        self.at = whole_seconds(now);
        self.count = if self.meter.try_consume(STALE_DEVICE_RATE, now) {
            self.count.saturating_add(1)
        } else {
            0
        };
        (self.count > 0).then_some(self.count >= STEADY_TRIES)
    }
}

impl Phone {
    const fn socket(&self) -> Socket {
        (self.host, self.port)
    }

    const fn is_working(&self, now: u32) -> bool {
        now.saturating_sub(self.at) < SUCCESS_VALID_SECONDS
    }

    fn is_kept(&self, now: u32) -> bool {
        let fails = self
            .failures
            .as_ref()
            .is_some_and(|failures| now.saturating_sub(failures.first.at) < SUCCESS_VALID_SECONDS);
        self.is_working(now) || (fails && now.saturating_sub(self.at) < FAILING_KEPT_SECONDS)
    }

    /// Accounts differ only if both of their names do: a server may check one and ignore the other.
    const fn has_account(&self, name: AccountName) -> bool {
        self.name.user == name.user || self.name.owner == name.owner
    }

    /// Whether these credentials are this phone's.
    fn has_login(&self, name: AccountName) -> bool {
        let is_restored_user = self.kind == PhoneKind::Restored
            && (name.user, name.owner) == (self.name.user, self.name.user);
        name.login != 0
            && (is_restored_user || (name.user, name.login) == (self.name.user, self.name.login))
    }

    /// Notes a refused registration. Returns whether it is the first after `since`.
    pub(super) fn record_refusal(&mut self, since: Timestamp, now: Timestamp) -> bool {
        std::mem::replace(&mut self.failures.get_or_insert_default().refused_at, now) < since
    }

    /// Counts a failure of the phone's own account. Returns whether the tries have a steady pace by
    /// now; `None` if they are too fast.
    pub(super) fn count_failure(&mut self, now: Timestamp) -> Option<bool> {
        self.failures.get_or_insert_default().first.count_try(now)
    }
}

/// The phones and trunks behind one address, sorted by socket and user.
#[derive(Default)]
pub(super) struct Office {
    phones: Vec<Phone>,
    /// The ports that were closed since `closed_since`.
    closed: Vec<Socket>,
    closed_since: u32,
}

impl Office {
    pub(super) const fn len(&self) -> usize {
        self.phones.len()
    }

    /// Notes a success. Returns whether the phone is new.
    pub(super) fn add_phone(
        &mut self,
        socket: Socket,
        name: AccountName,
        kind: PhoneKind,
        now: u32,
    ) -> bool {
        if let Ok(index) = self.search(socket, name.user)
            && let Some(phone) = self.phones.get_mut(index)
        {
            if kind != PhoneKind::Restored {
                phone.name.login = name.login;
                phone.kind = kind;
            }
            phone.ended_at = 0;
            if let Some(failures) = &mut phone.failures {
                failures.first = Tries::default();
            }
            return now.saturating_sub(std::mem::replace(&mut phone.at, now))
                >= SUCCESS_VALID_SECONDS;
        }
        let has_same_socket_and_owner =
            |phone: &Phone| phone.socket() == socket && phone.name.owner == name.owner;
        if kind == PhoneKind::Restored && self.phones.iter().any(has_same_socket_and_owner) {
            return false;
        }
        let with_same_login = self.phones.iter_mut().filter(|phone| phone.has_login(name));
        for failures in with_same_login.flat_map(|phone| &mut phone.failures) {
            failures.returns.record_success(socket);
        }
        self.phones.retain(|phone| {
            phone.is_kept(now)
                && !(phone.kind == PhoneKind::Restored && has_same_socket_and_owner(phone))
        });
        let of_account = || {
            self.phones
                .iter()
                .enumerate()
                .filter(|(_, phone)| phone.has_account(name))
        };
        let mut failures = None;
        if of_account().count() >= PORTS_OF_ACCOUNT {
            // An app that connects again and again must not push out the desk phone.
            let oldest = of_account().min_by_key(|(_, phone)| (phone.kind != kind, phone.at));
            let replaced = oldest
                .map(|(index, _)| index)
                .map(|index| self.phones.remove(index));
            failures = replaced.and_then(|replaced| replaced.failures?.into_successor(now));
        }
        let (Ok(index) | Err(index)) = self.search(socket, name.user);
        if self.phones.is_empty() {
            self.phones.reserve_exact(1);
        }
        self.phones.insert(
            index,
            Phone {
                host: socket.0,
                port: socket.1,
                kind,
                name,
                at: now,
                ended_at: 0,
                failures,
            },
        );
        true
    }

    fn search(&self, socket: Socket, user: u32) -> Result<usize, usize> {
        self.phones
            .binary_search_by_key(&(socket, user), |known| (known.socket(), known.name.user))
    }

    pub(super) fn forget_old(&mut self, now: u32) {
        self.phones.retain(|known| known.is_kept(now));
    }

    /// The phones and trunks that work at a socket, each with its index.
    fn at(&self, socket: Socket, now: u32) -> impl Iterator<Item = (usize, &Phone)> + Clone {
        let first = self.phones.partition_point(|phone| phone.socket() < socket);
        let at_socket = self.phones.iter().enumerate().skip(first);
        at_socket
            .take_while(move |(_, phone)| phone.socket() == socket)
            .filter(move |(_, phone)| phone.is_working(now))
    }

    pub(super) fn port_usage(&self, socket: Socket, now: u32) -> PortUsage {
        let at_socket = self.at(socket, now).map(|(_, known)| known);
        match count_accounts(at_socket.clone(), 2) {
            0 if at_socket.count() == 0 => PortUsage::Idle,
            0 => PortUsage::Trunk,
            1 => PortUsage::Phone,
            _ => PortUsage::Shared,
        }
    }

    /// The number of different working accounts, at most [`KnownSource::MAX_ACCOUNTS`].
    pub(super) fn account_count(&self, now: u32) -> u8 {
        count_accounts(
            self.phones.iter().filter(|known| known.is_working(now)),
            KnownSource::MAX_ACCOUNTS,
        )
    }

    /// The sockets that work, without repeats.
    pub(super) fn working_sockets(&self, now: u32) -> Vec<Socket> {
        let mut sockets = Vec::from_iter(
            self.phones
                .iter()
                .filter(|phone| phone.is_working(now))
                .map(Phone::socket),
        );
        sockets.dedup();
        sockets
    }

    /// The phone at this socket that owns these credentials.
    pub(super) fn phone_at(
        &mut self,
        socket: Socket,
        name: AccountName,
        now: u32,
    ) -> Option<&mut Phone> {
        let index = self.search(socket, name.user).ok()?;
        self.phones
            .get_mut(index)
            .filter(|known| known.has_login(name) && known.is_kept(now))
    }

    /// The first phone, at any port, that owns these credentials.
    pub(super) fn phone_with_login(&mut self, name: AccountName) -> Option<&mut Phone> {
        self.phones.iter_mut().find(|known| known.has_login(name))
    }

    /// Notes that the connection from this socket has ended.
    pub(super) fn record_disconnect(&mut self, socket: Socket, now: u32) {
        let first = self.phones.partition_point(|known| known.socket() < socket);
        let at_socket = self
            .phones
            .iter_mut()
            .skip(first)
            .take_while(|known| known.socket() == socket);
        for phone in
            at_socket.filter(|phone| phone.kind != PhoneKind::Datagram && phone.ended_at == 0)
        {
            phone.ended_at = now;
        }
    }

    /// Notes that the credentials of a phone were refused at another port. Returns whether that is
    /// within the allowance of its [`Returns`].
    pub(super) fn record_refused_return(
        &mut self,
        socket: Socket,
        name: AccountName,
        now: Timestamp,
    ) -> bool {
        let failures = self
            .phones
            .iter()
            .filter(|known| known.has_login(name))
            .flat_map(|known| &known.failures);
        let spared: u32 = failures
            .map(|failures| failures.returns.used_allowance(whole_seconds(now)))
            .sum();
        if spared >= ALLOWANCE {
            return false;
        }
        let of_login = self.phones.iter_mut().filter(|known| known.has_login(name));
        let Some(phone) = of_login.max_by_key(|known| known.ended_at) else {
            return false;
        };
        let ended_at = Some(phone.ended_at).filter(|at| *at != 0);
        phone
            .failures
            .get_or_insert_default()
            .returns
            .spares(socket, ended_at, now)
    }

    /// Counts a failure of a phone's second line, of which each account may have only one. Returns
    /// whether the tries have a steady pace by now; `None` if they are too fast or belong to no
    /// second line.
    pub(super) fn count_second_line_failure(
        &mut self,
        socket: Socket,
        account: u32,
        now: Timestamp,
    ) -> Option<bool> {
        let (index, phone) = self
            .at(socket, whole_seconds(now))
            .find(|(_, known)| known.kind != PhoneKind::Trunk)?;
        let line_of = |known: &Phone| {
            known
                .failures
                .as_ref()?
                .second_line_account(whole_seconds(now))
        };
        let name = phone.name;
        let is_new = line_of(phone) != Some(account);
        let mut tries = Tries::default();
        if is_new && line_of(phone).is_some() {
            return None;
        }
        let has_line = |known: &&mut Phone| known.has_account(name) && line_of(known).is_some();
        if is_new && let Some(holder) = self.phones.iter_mut().find(has_line) {
            let holder_failures = holder
                .failures
                .as_mut()
                .filter(|failures| failures.is_inherited && failures.second_account == account)?;
            tries = std::mem::take(&mut holder_failures.second_line_tries);
        }
        let failures = self.phones.get_mut(index)?.failures.get_or_insert_default();
        if is_new {
            failures.second_line_tries = tries;
            failures.second_account = account;
        }
        failures.is_inherited = false;
        failures.second_line_tries.count_try(now)
    }

    /// Records that a phone's port was closed for password guessing. If it is the account's second
    /// closed port, returns the account's other ports, so that one account cannot get new guesses
    /// at each port.
    pub(super) fn record_closed_phone_port(&mut self, socket: Socket, now: u32) -> Vec<Socket> {
        let Some((index, name)) = self
            .at(socket, now)
            .map(|(index, known)| (index, known.name))
            .next()
        else {
            return Vec::new();
        };
        if let Some(phone) = self.phones.get_mut(index) {
            phone.failures.get_or_insert_default().closed_at = now;
        }
        let others = self
            .phones
            .iter()
            .filter(|known| known.socket() != socket && known.has_account(name));
        let is_recent = |at: u32| now.saturating_sub(at) < HOUR_SECONDS;
        let mut of_account = self.phones.iter().filter(|known| known.has_account(name));
        let is_second = of_account.any(|known| {
            known.failures.as_ref().is_some_and(|failures| {
                is_recent(failures.replaced_closed_at)
                    || (known.socket() != socket && is_recent(failures.closed_at))
            })
        });
        let sockets = others
            .map(Phone::socket)
            .filter(|other| self.port_usage(*other, now) == PortUsage::Phone);
        if is_second {
            sockets.collect()
        } else {
            Vec::new()
        }
    }

    /// Notes a closed port. Returns whether the ports closed in this hour exceed the number of
    /// phones by `spare`.
    pub(super) fn record_closed_port(&mut self, socket: Socket, spare: usize, now: u32) -> bool {
        if now.saturating_sub(self.closed_since) >= HOUR_SECONDS {
            self.closed = Vec::new();
            self.closed_since = now;
        }
        let is_full = self.phones.len() + spare <= self.closed.len();
        let is_new = !self.closed.contains(&socket);
        if is_new && !is_full {
            self.closed.push(socket);
        }
        is_new && is_full
    }
}

/// The different accounts of these phones, up to `limit`. Credentials for several users may be
/// those of any account, so they add none.
fn count_accounts<'a>(phones: impl Iterator<Item = &'a Phone>, limit: u8) -> u8 {
    let mut names = [AccountName::default(); KnownSource::MAX_ACCOUNTS as usize];
    let mut count = 0;
    let mut has_any = false;
    for phone in phones.filter(|phone| phone.kind != PhoneKind::Trunk) {
        has_any = true;
        let is_new = phone.name.user != 0
            && !names
                .iter()
                .take(count.into())
                .any(|name| phone.has_account(*name));
        if is_new && let Some(slot) = names.get_mut(usize::from(count)) {
            *slot = phone.name;
            count += 1;
        }
        if limit <= count {
            break;
        }
    }
    count.max(has_any.into())
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::*;

    #[test]
    fn a_phone_that_connects_again_and_again_does_not_renew_the_ration_of_its_account() {
        let name = AccountName {
            user: 1,
            owner: 1,
            login: 1,
        };
        let mut office = Office::default();
        let mut is_spared = |iteration: u16, second: u64| {
            let now = Timestamp::ZERO.after(Duration::from_secs(second));
            office.add_phone(
                (0, iteration),
                name,
                PhoneKind::Connection,
                whole_seconds(now),
            );
            office.record_disconnect((0, iteration), whole_seconds(now));
            office.record_refused_return((0, 10_000 + iteration), name, now)
        };
        let spared = (1..1_000)
            .filter(|iteration| is_spared(*iteration, 2 * u64::from(*iteration)))
            .count();
        assert_eq!(spared, ALLOWANCE as usize);
        assert!(
            is_spared(1_000, u64::from(SUCCESS_VALID_SECONDS) + 2_000),
            "the next day"
        );
    }
}
