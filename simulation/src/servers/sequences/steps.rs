//! The kinds of steps, and how a seed becomes a sequence of them.

use std::fmt;
use std::hash::{DefaultHasher, Hash, Hasher};
use std::str::FromStr;

use log_format::event::RecoveryPoint;
use log_format::ids::HostId;
use projections::inventory::Server;

use super::world::{Side, World};
use crate::prng::Prng;
use crate::servers::plain::has_agents;

/// The number of steps in a sequence after its set-up.
const TYPICAL_LENGTH: u64 = 40;

/// Plays a user's action or a machine's fault. `None`: nothing suits the step.
type Play = fn(&mut World, &mut Choice) -> Option<()>;

macro_rules! kinds {
    ($( $play:ident $weight:literal, )+) => {
        /// The name of each kind, how often it is drawn, and what it does.
        const KINDS: &[(&str, u64, Play)] = &[$( (stringify!($play), $weight, World::$play), )+];
    };
}

// The names of these methods are stored in sequence files, so they must not be renamed.
kinds! {
    create 6, create_machine 1, clone_server 3, restore 6, export 2, import 2, change 2, allow_address 3,
    set_trunks 1, start 3, stop 4, restart 1, delete 5, move_server 5, move_live 2, when_idle 1,
    take_over 5, snapshot 3, remove_snapshot 1, roll_back 5, readdress 3, look 1, cancel 2,
    replicate 2, retarget 1, back_up 1, send_to_site 1, pause_schedule 1, remove_schedule 1, run_schedules 8, test_boot 1,
    remove_point 1, add_dataset 1, add_repository 1, remove_dataset 1, add_image 1, add_pool 1,
    protect_repository 1, read_repository 1,
    suspend 3, resume 3, remove_customer 1, give_server 1,
    drain 3, undrain 2, remove_host 4, join 2, recover 1,
    take_over_all 4, take_over_one 2, fail_back 6, change_pairing 1,
    power_off 7, destroy 2, cut 3, cut_link 2, kill_process 1, bring_back 5, heal 6,
    hang_disk 3, pull_uplink 3, break_pool 2,
    set_defaults 3, set_safety 4, follow_defaults 1, copy_now 3, balance 2, pull_plug 5,
    forward 3, remove_forward 1, set_hook 1,
    route_network 0, span_network 0, rescue 0,
}

/// The further kinds in a cluster with a shared pool. They have a table of their own, so that they
/// do not affect the sequences of the other seeds.
const SHARED_KINDS: &[(&str, u64, Play)] = &[
    ("share_pool", 1, World::share_pool),
    ("move_to_pool", 14, World::move_to_pool),
    ("interrupt", 14, World::interrupt),
    ("stall_ceph", 3, World::stall_ceph),
];

/// The last step of each sequence with a shared pool. It follows the rescue, which is what loses
/// the pool's last host.
const LAST_SHARED_KIND: (&str, u64, Play) = ("tend_orphans", 0, World::tend_orphans);

/// The further kinds for the seeds that end in 600 to 699.
const BATCH_AND_NAME_KINDS: &[(&str, u64, Play)] = &[
    ("batch", 20, World::batch),
    ("certify", 12, World::add_certificate),
    ("move_forwards", 8, World::move_forwards),
];

/// The further kinds for the seeds that end in 300 to 599, whose hosts run fence agents.
const FENCING_KINDS: &[(&str, u64, Play)] = &[
    ("start_agents", 0, World::start_agents),
    ("connect_phones", 0, World::connect_phones),
    ("set_fence", 2, World::set_fence),
    ("cut_management", 6, World::cut_management),
    ("crash", 6, World::crash),
    ("boot_crashed", 4, World::boot_crashed),
    ("cut_all_links", 8, World::cut_all_links),
    ("split_switch", 4, World::split_switch),
    ("filter_bridge", 3, World::filter_bridge),
    ("restart_router", 3, World::restart_router),
    ("rejoin_phones", 8, World::rejoin_phones),
    ("run_alone", 3, World::run_alone),
];

/// The further kinds for the seeds that end in 340 to 599.
const MISLEADING_KINDS: &[(&str, u64, Play)] = &[
    ("speak_sip", 0, World::enable_sip),
    ("drop_probes", 12, World::drop_probes),
    ("freeze_host", 16, World::freeze_host),
];

/// The further kinds for the seeds that end in 100 to 299, 500 to 599, and 900 to 999.
const RETURN_KINDS: &[(&str, u64, Play)] = &[
    ("reinstall", 10, World::reinstall),
    ("renumber", 4, World::renumber),
    ("tend_disks", 2, World::scrub_or_replace_disk),
    ("undelete", 10, World::undelete),
    ("purge", 2, World::purge),
    ("undo_removal", 3, World::undo_customer_removal),
];

/// The further kinds for the seeds that end in 200 to 299.
const SIZE_KINDS: &[(&str, u64, Play)] = &[
    ("grow", 12, World::grow),
    ("silence_target", 8, World::silence_target),
    ("replace_target", 4, World::replace_target),
];

/// The further kinds for the seeds that end in 40 to 79, 560 to 599, and 960 to 999.
const UPDATE_KINDS: &[(&str, u64, Play)] = &[("update", 24, World::update)];

/// The further kinds for the seeds that end in 100 to 199.
const NEWER_KINDS: &[(&str, u64, Play)] = &[
    ("take_over_healthy", 12, World::take_over_healthy),
    ("old_disk", 12, World::boot_with_old_disk),
];

/// The further kinds for the seeds that end in 160 to 199, and 860 to 899.
const PORT_KINDS: &[(&str, u64, Play)] = &[("close_port", 30, World::close_port)];

/// The steps with which every sequence begins. Shrinking leaves out those that are not needed.
const SET_UP: [&str; 11] = [
    "create",
    "create",
    "create",
    "snapshot",
    "replicate",
    "add_dataset",
    "add_repository",
    "back_up",
    "send_to_site",
    "run_schedules",
    "heal",
];

/// One step of a sequence. It chooses its server and its hosts only when it is played.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Step {
    kind: &'static str,
    seed: u64,
    /// The half seconds until the next step; `None`: until nothing happens any more.
    pause: Option<u64>,
}

impl Step {
    pub const fn name(self) -> &'static str {
        self.kind
    }
}

impl fmt::Display for Step {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { kind, seed, pause } = self;
        write!(
            out,
            "{kind} {seed} {}",
            pause.map_or("rest".to_owned(), |pause| pause.to_string())
        )
    }
}

impl FromStr for Step {
    type Err = String;

    fn from_str(line: &str) -> Result<Self, String> {
        let syntax_error =
            || format!("'{line}' is not a step; write kind, seed and pause, such as 'stop 7 rest'");
        let [name, seed, pause] = Vec::from_iter(line.split_whitespace())
            .try_into()
            .map_err(|_| syntax_error())?;
        let (kind, ..) =
            kind_named(name).ok_or_else(|| format!("'{name}' is not a kind of step"))?;
        let pause = (pause != "rest")
            .then(|| pause.parse())
            .transpose()
            .map_err(|_| syntax_error())?;
        Ok(Self {
            kind,
            seed: seed.parse().map_err(|_| syntax_error())?,
            pause,
        })
    }
}

fn kind_named(name: &str) -> Option<(&'static str, u64, Play)> {
    let all = [
        KINDS,
        SHARED_KINDS,
        BATCH_AND_NAME_KINDS,
        FENCING_KINDS,
        MISLEADING_KINDS,
        RETURN_KINDS,
        SIZE_KINDS,
        UPDATE_KINDS,
        NEWER_KINDS,
        PORT_KINDS,
        &[LAST_SHARED_KIND],
    ];
    all.into_iter()
        .flatten()
        .copied()
        .find(|(candidate, ..)| *candidate == name)
}

/// The sequence of a seed. Each seed leaves some kinds out, so that the others meet more often.
pub fn draw(seed: u64) -> Vec<Step> {
    let mut prng = Prng::new(seed);
    let is_shared = seed % 1_000 >= 700;
    let is_misled = (340..600).contains(&(seed % 1_000));
    let group = seed % 1_000;
    let tables = [
        (KINDS, true),
        (SHARED_KINDS, is_shared),
        (BATCH_AND_NAME_KINDS, (600..700).contains(&group)),
        (FENCING_KINDS, has_agents(seed)),
        (MISLEADING_KINDS, is_misled),
        (RETURN_KINDS, matches!(group, 100..300 | 500..600 | 900..)),
        (SIZE_KINDS, (200..300).contains(&group)),
        (UPDATE_KINDS, matches!(group, 40..80 | 560..600 | 960..)),
        (NEWER_KINDS, (100..200).contains(&group)),
        (PORT_KINDS, matches!(group, 160..200 | 860..900)),
    ];
    let all = tables
        .into_iter()
        .filter(|(_, is_used)| *is_used)
        .flat_map(|(table, _)| table);
    let kinds =
        Vec::from_iter(all.filter(|(name, ..)| *name == "heal" || prng.chance_per_mille(650)));
    let weighted_kinds = Vec::from_iter(
        kinds
            .iter()
            .flat_map(|(name, weight, _)| (0..*weight).map(|_| *name)),
    );
    let mut steps = Vec::from_iter(SET_UP.map(|kind| Step {
        kind,
        seed: prng.next(),
        pause: Some(8),
    }));
    // Half of the clusters have defaults from the start, in place of a job.
    if seed.is_multiple_of(2) {
        for step in steps.iter_mut().filter(|step| step.kind == "replicate") {
            step.kind = "set_defaults";
        }
    }
    // A third of the clusters have a routed network, and a third forwards into a spanning one.
    let mut step = |kind| Step {
        kind,
        seed: prng.next(),
        pause: Some(2),
    };
    // Of those with fence agents, three in four have a switch with a router instead.
    if has_agents(seed) && !(seed / 2).is_multiple_of(4) {
        steps.insert(0, step("connect_phones"));
        steps.push(Step {
            pause: None,
            ..step("copy_now")
        });
    } else if seed % 3 == 1 {
        steps.insert(0, step("route_network"));
    } else if seed % 3 == 2 {
        steps.insert(0, step("span_network"));
        steps.extend(["forward"; 3].map(&mut step));
    }
    if (600..700).contains(&(seed % 1_000)) {
        steps.extend(["certify"; 3].map(&mut step));
    }
    if is_misled {
        steps.insert(0, step("speak_sip"));
    }
    if has_agents(seed) {
        steps.insert(0, step("start_agents"));
    }
    // Standbys judge a frozen host by SIP only if its servers fail over by themselves, and if the
    // cluster was whole until then. Drawn steps seldom leave it so.
    if (460..500).contains(&group) {
        steps.extend(["set_defaults", "freeze_host"].map(|kind| Step {
            pause: None,
            ..step(kind)
        }));
    }
    if is_shared {
        if let Some(step) = steps.iter_mut().find(|step| step.kind == "create") {
            step.kind = "create_machine";
        }
        steps.insert(
            0,
            Step {
                kind: "share_pool",
                seed: 0,
                pause: Some(8),
            },
        );
    }
    let short_pause_per_mille = prng.below(600);
    for _ in 0..=TYPICAL_LENGTH / 2 + prng.below(TYPICAL_LENGTH) {
        let pause = prng
            .chance_per_mille(short_pause_per_mille)
            .then(|| prng.below(24));
        steps.extend(prng.pick(&weighted_kinds).map(|kind| Step {
            kind,
            seed: prng.next(),
            pause,
        }));
    }
    steps.push(Step {
        kind: "rescue",
        seed: prng.next(),
        pause: Some(0),
    });
    if is_shared {
        steps.push(Step {
            kind: LAST_SHARED_KIND.0,
            seed: prng.next(),
            pause: None,
        });
    }
    steps
}

/// A sequence of these kinds, each played until nothing happens any more.
pub fn sequence_of(kinds: &[&'static str], seed: u64) -> Vec<Step> {
    let mut prng = Prng::new(seed);
    kinds
        .iter()
        .map(|kind| Step {
            kind,
            seed: prng.next(),
            pause: None,
        })
        .collect()
}

/// For each kind of step, a sequence that plays it a few times where it has something to do.
pub fn sequences_for_every_kind() -> impl Iterator<Item = Vec<Step>> {
    let fencing = FENCING_KINDS
        .iter()
        .filter(|(name, ..)| *name == "set_fence");
    KINDS
        .iter()
        .chain(SHARED_KINDS)
        .chain(BATCH_AND_NAME_KINDS)
        .chain(RETURN_KINDS)
        .chain(UPDATE_KINDS)
        .chain(PORT_KINDS)
        .chain(fencing)
        .map(|(kind, ..)| {
            let preparation: &[&str] = match *kind {
                "move_live" => &["create_machine"],
                "move_to_pool" | "interrupt" | "stall_ceph" => &["share_pool", "create", "create"],
                "import" => &["export"],
                "restore" => &["snapshot"; 6],
                "set_fence" => &["start_agents", "connect_phones"],
                "resume" => &["suspend", "suspend"],
                "undrain" => &["drain"],
                "reinstall" => &[
                    "remove_schedule",
                    "remove_schedule",
                    "remove_schedule",
                    "set_defaults",
                    "heal",
                ],
                "remove_forward" | "move_forwards" => &["forward"],
                "fail_back" => &["take_over_all", "heal"],
                "remove_dataset" => &["remove_schedule", "remove_schedule", "remove_schedule"],
                _ => &[],
            };
            let first = ["forward", "remove_forward", "move_forwards", "set_hook"]
                .contains(kind)
                .then_some("span_network");
            let names = first
                .into_iter()
                .chain(SET_UP)
                .chain(preparation.iter().copied())
                .chain([*kind; 8]);
            names
                .zip(1..)
                .map(|(kind, seed)| Step {
                    kind,
                    seed,
                    pause: Some(if kind == "heal" { 40 } else { 8 }),
                })
                .collect()
        })
}

/// The choices of one step.
pub(super) struct Choice {
    pub(super) prng: Prng,
    salt: u64,
}

impl Choice {
    /// Chooses by name, so that the choice stays the same when shrinking removes other candidates.
    pub(super) fn pick_by_key<T, K: Hash>(
        &mut self,
        candidates: impl IntoIterator<Item = T>,
        key: impl Fn(&T) -> K,
    ) -> Option<T> {
        self.salt += 1;
        candidates.into_iter().min_by_key(|candidate| {
            let mut hasher = DefaultHasher::new();
            (self.salt, key(candidate)).hash(&mut hasher);
            hasher.finish()
        })
    }

    pub(super) fn chance_per_mille(&mut self, permille: u64) -> bool {
        self.prng.chance_per_mille(permille)
    }

    /// Chooses a cluster: mostly the source, and sometimes the site if it has servers.
    pub(super) fn side(&mut self, world: &World) -> Side {
        let has_servers = world.site.state().inventory().servers().next().is_some();
        if (self.chance_per_mille(300) || !world.source.has_leader()) && has_servers {
            Side::Site
        } else {
            Side::Source
        }
    }

    /// Chooses a server that matches `suits`, or sometimes any server.
    pub(super) fn server(
        &mut self,
        world: &World,
        side: Side,
        suits: impl Fn(&Server) -> bool,
    ) -> Option<Server> {
        let is_any =
            self.chance_per_mille(200) || !world.state(side).inventory().servers().any(&suits);
        let all = world
            .state(side)
            .inventory()
            .servers()
            .filter(|server| is_any || suits(server));
        self.pick_by_key(all, |server| server.profile.name.clone())
            .cloned()
    }

    pub(super) fn any_server(&mut self, world: &World) -> Option<(Side, Server)> {
        let side = self.side(world);
        Some((side, self.server(world, side, |_| true)?))
    }

    /// Chooses a matching recovery point, or sometimes any recovery point.
    pub(super) fn point(
        &mut self,
        world: &World,
        side: Side,
        suits: impl Fn(&RecoveryPoint) -> bool,
    ) -> Option<RecoveryPoint> {
        let is_any =
            self.chance_per_mille(200) || !world.state(side).inventory().points().any(&suits);
        let all = world
            .state(side)
            .inventory()
            .points()
            .filter(|point| is_any || suits(point));
        let example = self.pick_by_key(all, |point| {
            (point.profile.name.clone(), point.purpose.name())
        })?;
        let mut same_purpose = world
            .state(side)
            .inventory()
            .points_of(example.server)
            .iter()
            .filter(|point| point.purpose == example.purpose);
        if self.chance_per_mille(700) {
            same_purpose.next_back()
        } else {
            same_purpose.next()
        }
        .cloned()
    }

    /// Chooses a member of the source that matches `suits`, or sometimes any member.
    pub(super) fn host(&mut self, world: &World, suits: impl Fn(HostId) -> bool) -> Option<HostId> {
        let members = world.source.members();
        let is_any = self.chance_per_mille(200) || !members.iter().any(|host| suits(*host));
        self.pick_by_key(
            members.into_iter().filter(|host| is_any || suits(*host)),
            |host| host.get(),
        )
    }
}

impl World {
    pub(super) fn play(&mut self, Step { kind, seed, pause }: Step) {
        let mut choice = Choice {
            prng: Prng::new(seed),
            salt: seed >> 1,
        };
        self.judge.verdict.actions.push(Vec::new());
        let lines_before = self.judge.verdict.lines.len();
        kind_named(kind).map(|(.., play)| play(self, &mut choice));
        match pause {
            Some(half_seconds) => {
                for _ in 0..half_seconds {
                    self.advance_one_step();
                }
            }
            None if lines_before == self.judge.verdict.lines.len() => {}
            None => self.come_to_rest(),
        }
    }
}
