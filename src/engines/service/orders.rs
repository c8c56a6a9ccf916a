//! What each order does.

use std::fs;
use std::sync::Arc;
use std::thread;
use std::time::{Duration, Instant};

use log_format::event::{EngineKind, Mac, Problem, Survey};
use log_format::ids::PointId;
use projections::plan::orders::{Answer, Card, Contents, Definition, Fence, Order, Running};

use super::turns::{Lane, Turn};
use super::{ENGINES, Service, checks, clean_up, engine, folder, guest};
use crate::engine::{Filling, Guest, Place};
use crate::images::catalogue;
use crate::problem::{Doing, failed, invalid, missing, quoted};
use crate::stores::{Pools, Work};
use crate::{network, records, virtualization};

/// This file marks a server that runs for [`Order::Try`].
const TRIAL: &str = "trial";
/// A server that answers SIP must still stay up for so long.
const SHORTEST_TRIAL: Duration = Duration::from_secs(1);
const BETWEEN_PROBES: Duration = Duration::from_millis(200);

pub(super) fn is_trial(place: &Place) -> bool {
    place.folder.join(TRIAL).exists()
}

impl Service {
    pub(super) fn carry_out(self: &Arc<Self>, order: Order, work: &Work) -> Result<Answer, Problem> {
        checks::order(&order)?;
        let done = |()| Answer::Done;
        match order {
            Order::Survey => Ok(Answer::Survey(self.survey())),
            Order::Observe => Ok(Answer::Running(self.observe())),
            Order::Space => Ok(Answer::Space(self.pools.space())),
            Order::Inspect(vps) => self.inspect(vps).map(Answer::Usage),
            Order::Points { .. } | Order::Measure { .. } | Order::Check(_) | Order::Probe(..) => {
                Err(invalid("the engine service does not know this order"))
            }
            Order::MakePool { name, kind, site } => {
                self.pools.make(&name, kind, &site, work).map(|()| Answer::Survey(self.survey()))
            }
            Order::MakeVolume { fence, pool, contents, password } => {
                let cache = self.places.directory.join(folder::CACHE);
                let filling = Filling {
                    contents: &contents,
                    password: password.as_ref(),
                    reader: self.user,
                    cache: &cache,
                };
                self.make_volume(fence, &pool, &filling, work).map(done)
            }
            Order::Start(fence, definition) => self.start(fence, &definition, work).map(Answer::Started),
            Order::Try(fence, definition) => self.try_out(fence, definition, work),
            Order::Stop(fence, seconds) => self.stop(fence, Duration::from_secs(seconds.into())),
            Order::SetMac(fence, mac) => self.set_mac(fence, mac, work).map(Answer::Started),
            Order::Wipe(fence) => self.wipe(fence, work).map(done),
            Order::Snapshot(fence, point) => self.snapshot(fence, point, work).map(done),
            Order::DropSnapshot { vps, pool, point } => {
                self.pools.get(&pool)?.drop_snapshot(vps, point).map(done)
            }
            Order::Lease { millis, renewed, released } => {
                // No order names a deleted server, whose lease has outlasted its wipe.
                let mut wiped =
                    self.leases.expired().into_iter().filter(|(vps, _)| self.fences.is_wiped(*vps));
                wiped.try_for_each(|(vps, _)| self.leases.forget_if_expired(vps))?;
                self.leases.renew(Duration::from_millis(millis), &renewed, &released).map(done)
            }
        }
    }

    fn survey(&self) -> Survey {
        Survey {
            engines: ENGINES.iter().map(|(kind, engine)| (*kind, engine.lack())).collect(),
            stores: Pools::stores(),
            virtualization: virtualization::current(),
            templates: catalogue::templates(engine(EngineKind::Lxc).lack().as_ref()),
            pools: self.pools.survey(),
        }
    }

    fn observe(&self) -> Vec<Running> {
        let running = |place: &Place| {
            let guest = guest(place).filter(|_| !is_trial(place))?;
            Some(Running { vps: place.vps, mac: guest.mac(), is_impaired: false })
        };
        self.places.all().iter().filter_map(running).collect()
    }

    /// Waits for an order's turn. A later epoch may have come meanwhile.
    fn turn(&self, fence: Fence, lane: Lane, work: &Work) -> Result<Turn<'_>, Problem> {
        self.fences.admit(fence)?;
        let turn = self.turns.take(fence.vps, lane, work)?;
        self.fences.admit(fence).map(|_| turn)
    }

    fn make_volume(
        &self,
        fence: Fence,
        pool: &str,
        filling: &Filling<'_>,
        work: &Work,
    ) -> Result<(), Problem> {
        let (vps, store) = (fence.vps, self.pools.get(pool)?);
        let _turn = self.turn(fence, Lane::Volume, work)?;
        if self.pools.find_volume(vps)?.is_some() {
            if self.fences.admit(fence)?.volume == Some((pool.to_owned(), fence.epoch)) {
                return Ok(());
            }
            return Err(invalid(format!(
                "{vps} has a volume here already, of an earlier epoch or in another pool"
            )));
        }
        self.fences.note_volume(fence, Some(pool))?;
        let from = match filling.contents {
            Contents::Point { of, point } => Some((*of, *point)),
            Contents::Template(_) | Contents::Image(_) => None,
        };
        let made = store.draft(vps, from, work).and_then(|draft| {
            engine(store.kind().engine()).fill(&draft, filling, work)?;
            work.check()?;
            self.fences.admit(fence)?;
            store.finish(vps)
        });
        if made.is_err()
            && let Err(problem) = store.wipe(vps)
        {
            tracing::warn!(%vps, "cannot remove a draft: {problem}");
        }
        made.map(drop)
    }

    fn start(&self, fence: Fence, definition: &Definition, work: &Work) -> Result<Running, Problem> {
        let _turn = self.turn(fence, Lane::Power, work)?;
        self.leases.allow_start(fence.vps)?;
        let place = self.places.of(fence.vps);
        if is_trial(&place) {
            end_trial(&place)?;
        }
        let guest = guest(&place).map_or_else(|| self.boot(&place, definition), Ok)?;
        if definition.card.is_some()
            && let Err(problem) = guest.announce()
        {
            tracing::warn!(vps = %fence.vps, "cannot announce a server: {problem}");
        }
        Ok(Running { vps: fence.vps, mac: guest.mac(), is_impaired: false })
    }

    fn boot(&self, place: &Place, definition: &Definition) -> Result<Box<dyn Guest>, Problem> {
        let (store, pool) = (self.pools.get(&definition.pool)?, quoted(&definition.pool));
        if store.kind().engine() != definition.engine {
            return Err(invalid(format!("the pool {pool} keeps volumes of the other engine")));
        }
        if let Some(lack) = engine(definition.engine).lack() {
            return Err(missing(lack));
        }
        let volume = store.volume(place.vps)?;
        let volume =
            volume.ok_or_else(|| missing(format!("{} has no volume in the pool {pool}", place.vps)))?;
        if let Some(card @ Card { bridge: Some(bridge), .. }) = &definition.card {
            network::provide_bridge(bridge, card)?;
        }
        fs::create_dir_all(&place.folder).doing("make the server's folder")?;
        engine(definition.engine).start(place, definition, &volume)
    }

    fn try_out(&self, fence: Fence, mut definition: Definition, work: &Work) -> Result<Answer, Problem> {
        let _volume = self.turn(fence, Lane::Volume, work)?;
        let power = self.turn(fence, Lane::Power, work)?;
        let place = self.places.of(fence.vps);
        if guest(&place).is_some() {
            return Err(invalid(format!("{} runs here, so it cannot be tried", fence.vps)));
        }
        definition.card.iter_mut().for_each(|card| card.bridge = None);
        let marked = fs::create_dir_all(&place.folder).and_then(|()| fs::write(place.folder.join(TRIAL), ""));
        let booted = marked.doing("mark a trial").and_then(|()| self.boot(&place, &definition));
        drop(power);
        let answers_sip = booted.and_then(|guest| watch(&place, guest.as_ref(), &definition, work));
        let _power = self.turns.take(fence.vps, Lane::Power, &Work::default())?;
        // Otherwise a start has replaced the trial.
        if is_trial(&place) {
            end_trial(&place)?;
        }
        Ok(Answer::Tried { answers_sip: answers_sip? })
    }

    /// It cannot be cancelled: a server that got its signal must also get its kill.
    fn stop(&self, fence: Fence, grace: Duration) -> Result<Answer, Problem> {
        let _turn = self.turn(fence, Lane::Power, &Work::default())?;
        let place = self.places.of(fence.vps);
        let stop = guest(&place).map(|guest| guest.stop(grace)).transpose()?;
        clean_up(&place);
        Ok(Answer::Stopped(stop))
    }

    fn set_mac(&self, fence: Fence, mac: Mac, work: &Work) -> Result<Running, Problem> {
        let _turn = self.turn(fence, Lane::Power, work)?;
        let guest = guest(&self.places.of(fence.vps));
        let guest = guest.ok_or_else(|| missing(format!("{} does not run here", fence.vps)))?;
        guest.set_mac(mac)?;
        Ok(Running { vps: fence.vps, mac: guest.mac(), is_impaired: false })
    }

    fn wipe(&self, fence: Fence, work: &Work) -> Result<(), Problem> {
        let (vps, place) = (fence.vps, self.places.of(fence.vps));
        let kill = || guest(&place).map_or(Ok(()), |guest| guest.kill());
        // The first kill ends a stop or a trial that has the turn.
        self.fences.admit_wipe(fence).and_then(|_| kill())?;
        let _turns = (self.turns.take(vps, Lane::Volume, work)?, self.turns.take(vps, Lane::Power, work)?);
        let record = self.fences.admit_wipe(fence)?;
        kill()?;
        clean_up(&place);
        records::remove(&place.folder).doing("remove the server's definition")?;
        if let Some((pool, _)) = record.volume {
            // A pool that cannot be used now would keep the volume unnoticed.
            self.pools.get(&pool)?;
        }
        self.pools.usable().iter().try_for_each(|(_, store)| store.wipe(vps))?;
        self.meters.forget(vps);
        self.fences.note_volume(fence, None).and(self.leases.forget_if_expired(vps))
    }

    fn snapshot(&self, fence: Fence, point: PointId, work: &Work) -> Result<(), Problem> {
        let _turn = self.turn(fence, Lane::Volume, work)?;
        let found = self.pools.find_volume(fence.vps)?;
        let (store, _) = found.ok_or_else(|| missing(format!("{} has no volume here", fence.vps)))?;
        engine(store.kind().engine()).snapshot(&self.places.of(fence.vps), store.as_ref(), point, work)
    }
}

/// Whether a server on trial answers SIP. One that ends is an error.
fn watch(place: &Place, guest: &dyn Guest, definition: &Definition, work: &Work) -> Result<bool, Problem> {
    let (start, probe) = (Instant::now(), guest.sip_probe(definition.card.as_ref()));
    let mut is_answered = false;
    loop {
        work.check()?;
        if guest.has_ended() {
            let last_words = records::tail(&place.folder.join("console.log"));
            return Err(failed(format!("the server did not stay up. {last_words}")));
        }
        let limit = if is_answered { SHORTEST_TRIAL } else { engine(definition.engine).boot_limit() };
        if start.elapsed() >= limit {
            return probe.map(|_| is_answered);
        }
        is_answered |= matches!(&probe, Ok(Some(probe)) if probe.is_answered());
        thread::sleep(BETWEEN_PROBES);
    }
}

fn end_trial(place: &Place) -> Result<(), Problem> {
    guest(place).map_or(Ok(()), |guest| guest.kill())?;
    records::remove(&place.folder.join(TRIAL)).doing("end a trial")
}
