//! Which host may write a server's images, as keys of one object in Ceph.
//!
//! A host that takes the server writes its claim, and then reads the clients. A host that opens an
//! image writes its client, and then reads the claims, before that client writes. So of two hosts,
//! the later owner fences the earlier one, or the earlier one gives up.

use std::time::Duration;

use log_format::event::{Problem, ProblemCode};
use log_format::ids::{Epoch, ServerId};

use super::ceph::{Ceph, FENCE_SECONDS, none_if_missing};
use crate::problem::failed;
use crate::{files, records};

/// The folder with a file for each fenced client of this host that has ended.
const ENDED_FOLDER: &str = "ended-clients";
/// How long a fence stays after its client has ended. The kernel may retransmit a dead client's
/// last packets for some minutes.
const LIFT_AFTER: Duration = Duration::from_secs(3_600);
/// The maximum number of fenced clients that are named for the log.
const MAX_LOGGED_CLIENTS: usize = 32;

#[derive(Clone, PartialEq, Eq)]
enum Entry {
    Claim(Epoch),
    /// An image, and the address and nonce of a client that may write it.
    Client(String, String),
    /// A client that Ceph refuses.
    Fenced(String),
}

/// The entries at one moment, each with the host that wrote it.
pub(super) struct Entries(Vec<(String, Entry)>);

impl Entries {
    fn claims(&self) -> impl Iterator<Item = (&String, Epoch)> {
        self.0.iter().filter_map(|(host, entry)| match entry {
            Entry::Claim(epoch) => Some((host, *epoch)),
            Entry::Client(..) | Entry::Fenced(_) => None,
        })
    }

    pub(super) fn newest_claim_epoch(&self) -> Epoch {
        self.claims()
            .map(|(_, epoch)| epoch)
            .max()
            .unwrap_or_default()
    }
}

pub(super) struct Claims<'a> {
    pub(super) ceph: &'a Ceph,
    pub(super) server: ServerId,
}

impl Claims<'_> {
    fn object_name(&self) -> String {
        format!("palisade-{}.claims", self.server)
    }

    fn set(&self, host: &str, entry: &Entry) -> Result<(), Problem> {
        self.ceph
            .rados(&["setomapval", &self.object_name(), &key_of(host, entry), "1"])
            .map(drop)
    }

    fn unset(&self, host: &str, entry: &Entry) -> Result<(), Problem> {
        none_if_missing(
            self.ceph
                .rados(&["rmomapkey", &self.object_name(), &key_of(host, entry)]),
        )
        .map(drop)
    }

    pub(super) fn read(&self) -> Result<Entries, Problem> {
        let keys = none_if_missing(self.ceph.rados(&["listomapkeys", &self.object_name()]))?
            .unwrap_or_default();
        let parse_key = |key| {
            entry_of(key).ok_or_else(|| {
                failed(format!(
                    "{} has the unknown key {key:?}",
                    self.object_name()
                ))
            })
        };
        keys.lines()
            .map(parse_key)
            .collect::<Result<_, _>>()
            .map(Entries)
    }

    /// Whether another host has claimed the server in this epoch or a later one.
    pub(super) fn is_claimed_by_other(&self, entries: &Entries, epoch: Epoch) -> bool {
        let is_later =
            |entry: &Entry| matches!(entry, Entry::Claim(other_epoch) if epoch <= *other_epoch);
        entries
            .0
            .iter()
            .any(|(host, entry)| *host != self.ceph.host && is_later(entry))
    }

    /// Whether this host has a client of an image that no host has fenced.
    pub(super) fn has_client(&self, entries: &Entries, image: &str) -> bool {
        let is_client = |entry: &Entry| matches!(entry, Entry::Client(client_image, _) if client_image == image);
        entries
            .0
            .iter()
            .any(|(host, entry)| *host == self.ceph.host && is_client(entry))
    }

    /// Reads the entries, and fails if the server is another host's.
    pub(super) fn read_unless_claimed(&self, epoch: Epoch) -> Result<Entries, Problem> {
        let detail = || {
            format!(
                "another host has claimed the image of {} since epoch {epoch}",
                self.server
            )
        };
        let entries =
            Some(self.read()?).filter(|entries| !self.is_claimed_by_other(entries, epoch));
        entries.ok_or_else(|| Problem::new(ProblemCode::Fenced, detail()))
    }

    pub(super) fn claim(&self, epoch: Epoch) -> Result<Entries, Problem> {
        self.set(&self.ceph.host, &Entry::Claim(epoch))
            .and_then(|()| self.read_unless_claimed(epoch))
    }

    /// The epoch of the newest claim. Fails if that is above `latest`.
    pub(super) fn newest_up_to(&self, entries: &Entries, latest: Epoch) -> Result<Epoch, Problem> {
        let in_use = || {
            Problem::new(
                ProblemCode::Fenced,
                format!("the image of {} is in use again", self.server),
            )
        };
        Some(entries.newest_claim_epoch())
            .filter(|epoch| *epoch <= latest)
            .ok_or_else(in_use)
    }

    /// Takes over the newest claim, and returns its epoch. Fails if that is above `latest`.
    pub(super) fn take_over_claim(&self, latest: Epoch) -> Result<Epoch, Problem> {
        let entries = self.read()?;
        let epoch = self.newest_up_to(&entries, latest)?;
        self.set(&self.ceph.host, &Entry::Claim(epoch))?;
        for (host, earlier) in entries
            .claims()
            .filter(|(host, _)| **host != self.ceph.host)
        {
            self.unset(host, &Entry::Claim(earlier))?;
        }
        self.fence_others(epoch, self.read_unless_claimed(epoch)?)
            .map(|_| epoch)
    }

    /// Fences the other hosts' clients among the entries that a claim has returned. Returns them,
    /// with those that were fenced before and have not been seen to end.
    pub(super) fn fence_others(
        &self,
        epoch: Epoch,
        Entries(entries): Entries,
    ) -> Result<Vec<String>, Problem> {
        let mut fenced = Vec::new();
        for (host, entry) in &entries {
            match entry {
                Entry::Claim(earlier) if *earlier < epoch => self.unset(host, entry)?,
                Entry::Client(image, client) if *host != self.ceph.host => {
                    self.fence(host, image, client)?;
                    fenced.insert(0, client.clone());
                }
                Entry::Fenced(client) if *host != self.ceph.host => fenced.push(client.clone()),
                Entry::Claim(_) | Entry::Client(..) | Entry::Fenced(_) => {}
            }
        }
        fenced.truncate(MAX_LOGGED_CLIENTS);
        Ok(fenced)
    }

    fn fence(&self, host: &str, image: &str, client: &str) -> Result<(), Problem> {
        self.ceph
            .call("ceph", &["osd", "blocklist", "add", client, FENCE_SECONDS])?;
        for lock in self
            .ceph
            .locks(image)?
            .iter()
            .filter(|lock| lock.address == client)
        {
            let arguments = [
                "lock",
                "rm",
                image,
                &lock.id,
                &lock.locker,
                "--rbd_blocklist_on_break_lock=false",
            ];
            none_if_missing(self.ceph.call("rbd", &arguments))?;
        }
        self.set(host, &Entry::Fenced(client.to_owned()))?;
        self.unset(host, &Entry::Client(image.to_owned(), client.to_owned()))
    }

    /// Calls `open` for a new client of an image. That client must not write before this has
    /// succeeded, and the caller ends it after a failure.
    pub(super) fn open_and_register_client<T>(
        &self,
        image: &str,
        epoch: Epoch,
        open: impl FnOnce() -> Result<T, Problem>,
    ) -> Result<T, Problem> {
        let before = self.ceph.watchers(image)?;
        let opened = open()?;
        let after = self.ceph.watchers(image)?;
        // A later owner claims before it opens the image, so its client cannot be mistaken for
        // ours.
        self.read_unless_claimed(epoch)?;
        if after.is_subset(&before) {
            return Err(failed(format!(
                "Ceph shows no new client of {image}, so none could be fenced"
            )));
        }
        for client in after.difference(&before) {
            self.set(
                &self.ceph.host,
                &Entry::Client(image.to_owned(), client.clone()),
            )?;
        }
        self.read_unless_claimed(epoch).map(|_| opened)
    }

    /// Forgets this host's clients of an image, which have all ended. A client that was killed is
    /// fenced, since its lock would block the next client.
    pub(super) fn forget_own_clients(&self, image: &str) -> Result<(), Problem> {
        for (host, entry) in self
            .read()?
            .0
            .iter()
            .filter(|(host, _)| *host == self.ceph.host)
        {
            if let Entry::Client(client_image, client) = entry
                && client_image == image
            {
                let is_still_registered = self
                    .ceph
                    .locks(image)?
                    .iter()
                    .any(|lock| lock.address == *client)
                    || self.ceph.watchers(image)?.contains(client);
                if is_still_registered {
                    self.fence(host, image, client)
                } else {
                    self.unset(host, entry)
                }?;
            }
        }
        Ok(())
    }

    /// Records that this host has no client any more, so that the fences of its former clients can
    /// be lifted.
    pub(super) fn release(&self) -> Result<(), Problem> {
        let folder = self.ceph.folder.join(ENDED_FOLDER);
        for (host, entry) in self
            .read()?
            .0
            .iter()
            .filter(|(host, _)| *host == self.ceph.host)
        {
            if let Entry::Fenced(client) = entry {
                files::make_folder(&folder)?;
                records::write(
                    &folder.join(blake3::hash(client.as_bytes()).to_hex().as_str()),
                    client,
                )?;
                self.unset(host, entry)?;
            }
        }
        Ok(())
    }

    pub(super) fn remove(&self) -> Result<(), Problem> {
        none_if_missing(
            self.ceph
                .rados(&["rm", &self.object_name(), "--force-full"]),
        )
        .map(drop)
    }
}

/// Lifts the fence of one client that has long ended. If the key lacks the permission, the fence
/// stays.
pub(super) fn lift_one_expired_fence(ceph: &Ceph) -> Option<()> {
    let mut entries = std::fs::read_dir(ceph.folder.join(ENDED_FOLDER))
        .ok()?
        .flatten();
    let age = |file: &std::fs::DirEntry| file.metadata().ok()?.modified().ok()?.elapsed().ok();
    let path = entries.find(|file| Some(LIFT_AFTER) < age(file))?.path();
    if let Ok(Some(client)) = records::read::<String>(&path)
        && let Err(problem) = ceph.call("ceph", &["osd", "blocklist", "rm", &client])
    {
        tracing::info!(%client, "Ceph keeps the fence of a client that has ended: {problem}");
    }
    files::remove(&path).ok()
}

fn key_of(host: &str, entry: &Entry) -> String {
    match entry {
        Entry::Claim(epoch) => format!("claim {host} {}", epoch.get()),
        Entry::Client(image, client) => format!("client {host} {image} {client}"),
        Entry::Fenced(client) => format!("fenced {host} {client}"),
    }
}

fn entry_of(key: &str) -> Option<(String, Entry)> {
    // Validate the text, since it becomes an argument. Without its nonce, an address would fence a
    // whole host.
    let valid_client = |text: &str| {
        let (address, nonce) = text.split_once('/')?;
        address
            .parse::<std::net::SocketAddr>()
            .ok()
            .and(nonce.parse::<std::num::NonZeroU32>().ok())
            .map(|_| text.to_owned())
    };
    let (host, entry) = match Vec::from_iter(key.split(' ')).as_slice() {
        ["claim", host, epoch] => (*host, Entry::Claim(Epoch::new(epoch.parse().ok()?))),
        ["client", host, image, client_text] if image.starts_with("palisade-") => (
            *host,
            Entry::Client((*image).to_owned(), valid_client(client_text)?),
        ),
        ["fenced", host, client_text] => (*host, Entry::Fenced(valid_client(client_text)?)),
        _ => return None,
    };
    Some((host.to_owned(), entry))
}
