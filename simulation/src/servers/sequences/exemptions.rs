//! Every reason for which the judge lets a failed check pass, or skips one. A check looks for its
//! violation first and for an exemption afterwards, so that each count says how often it mattered.

use super::Check;
use super::world::World;

macro_rules! exemptions {
    ($( $name:ident $text:literal, )+) => {
        /// An exemption from the rules.
        #[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
        pub enum Exemption {
            $( #[doc = $text] $name, )+
        }

        impl Exemption {
            /// Every exemption with its reason, and for a loss the page of the manual that states
            /// it.
            pub const ALL: &[(Self, &str)] = &[$( (Self::$name, $text), )+];
        }
    };
}

exemptions! {
    // Losses that the manual states.
    Forced "after a forced takeover from a host that is on, a server runs twice (failover.md)",
    Alone "a host that is alone starts its servers 30 s after its boot (failover.md)",
    SiteUnheard "source and site act apart until they reach each other (sites.md)",
    DiskGone "what a server wrote after its last copy goes with its disk (failover.md)",
    MajorityLease "a server without a gateway that fences it needs a majority, or its standbys (failover.md)",
    SplitSwitch "hosts that reach the router and not each other may both run a server (failover.md)",
    RunAlone "after `host run-alone`, a server may run twice until the hosts hear each other (emergency.md)",
    // A user has chosen this outcome.
    CopiesOff "a person has switched the server's copies off",
    CopiesChanged "a person has changed or removed the server's copies during its move",
    HostRemoved "a person has removed a host during a move",
    LeavesCeph "a move out of a shared pool gives up the hosts that share it",
    CustomerRemoved "a person has removed the server's customer",
    SharedAddress "a person has allowed two servers one address",
    // A fault is still active.
    HostAway "a host is off, hangs or has no majority",
    NoLeader "the cluster has no leader",
    PoolsBroken "the pools of all other hosts are broken",
    CephStalled "Ceph is stalled",
    NoVolume "a failed rollback has left the server without a volume",
    NoCopyLeft "no copy of the server is left",
    CopyFailed "the job has tried to copy the server",
    // Work is under way.
    TaskOpen "a task is still open",
    RemovalDue "the log lists the data for removal",
    StartInFlight "the start was on its way when the stop was ordered",
    LiveMove "a machine that arrives in a live move has run all the time",
    AtSite "the site has taken the server over",
    MovedOn "a drain has moved the server on after its failover",
    // The data is kept.
    SnapshotInImage "the snapshot stays listed in its image in Ceph",
    BaseSnapshot "the snapshot is only the base of a copy elsewhere",
    BeforeRollback "the data is in the snapshot that a rollback has taken",
    // The judge cannot know what is right, and skips the check.
    NoRest "not judged: the clusters have not come to rest",
    DesiredPowerUnknown "not judged: the orders leave open whether the server is to run",
    OriginalUnknown "not judged: a cluster cannot know whether the original of a copy has its trunks",
    RollbackFailed "not judged: a failed rollback may have replaced the data",
    NoForecast "not judged: another fault, a task or a command has met a host's death",
}

impl World {
    /// Counts a violation under the first exemption that applies. Without one, it is a finding.
    pub(super) fn record_violation_unless_exempt(
        &mut self,
        check: Check,
        exemptions: &[(bool, Exemption)],
        detail: String,
    ) {
        match exemptions.iter().find(|(applies, _)| *applies) {
            Some((_, exemption)) => self.note_exemption(check, *exemption),
            None => self.record_violation(check, detail),
        }
    }

    pub(super) fn note_exemption(&mut self, check: Check, exemption: Exemption) {
        self.judge
            .verdict
            .exemptions
            .entry(exemption)
            .or_default()
            .insert(check);
    }
}
