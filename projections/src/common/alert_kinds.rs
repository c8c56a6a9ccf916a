//! The table of the kinds of alerts, and how many alerts one event holds.

use std::time::Duration;

use log_format::event::{Alert, OutageCause, Severity, SubjectKind};
use log_format::ids::HostId;
use log_format::outcomes::Part;
use log_format::seal::hex;
use sha2::{Digest, Sha256};

/// The bytes of a hash that make an alert's id.
const ID_BYTES: usize = 5;
/// The maximum size of the alerts in one event, well below the limit of a payload.
const MAX_EVENT_BYTES: usize = 48_000;
/// How long the alert about toll fraud stays open after the calls, unless a user dismisses it.
pub(crate) const FRAUD_ALERT_DURATION: Duration = Duration::from_secs(86_400);
/// The remedy of alerts about self-tests. It distinguishes them from alerts that a sensor causes.
pub(crate) const SELF_TEST_REMEDY: &str = "`palisade selftest` tests again";
/// Marks a configuration problem: the delay before its alert is a setting of the host.
const SET_UP: Option<u64> = None;

macro_rules! kinds {
    ($(
        $(#[$about:meta])*
        $variant:ident = $name:literal, $severity:ident, $patience:expr, $title:literal;
    )+) => {
        /// The kinds of alerts. Their names keep their meaning, since programs receive them.
        #[derive(Debug, Clone, Copy, PartialEq, Eq)]
        pub enum AlertKind { $( $(#[$about])* $variant, )+ }

        impl AlertKind {
            /// Every kind.
            pub const ALL: &[Self] = &[$( Self::$variant, )+];

            /// The name in API, webhook and metrics.
            pub const fn name(self) -> &'static str {
                match self { $( Self::$variant => $name, )+ }
            }

            /// How urgent it is.
            pub const fn severity(self) -> Severity {
                match self { $( Self::$variant => Severity::$severity, )+ }
            }

            /// How long the trouble must last before it is recorded and mailed; `None`: as long as
            /// the host's setting says.
            pub fn patience(self) -> Option<Duration> {
                match self { $( Self::$variant => $patience, )+ }.map(Duration::from_secs)
            }

            /// The title of its mail.
            pub const fn title(self) -> &'static str {
                match self { $( Self::$variant => $title, )+ }
            }
        }
    };
}

// Each comment says what the alert means, and becomes its row in docs/reference/alerts.md.
kinds! {
    /// The cluster has no quorum. A host mails this alert by itself, after 90 seconds at most. It
    /// cannot be silenced.
    NoLeader = "no-leader", Critical, SET_UP, "No Leader";
    /// A host has not answered for 15 seconds, or for less if its fenced servers are silent too.
    /// The mail says which of its servers fail over.
    HostInactive = "host-inactive", Critical, Some(0), "Host Down";
    /// The engine service of a host with servers does not answer.
    EnginesDown = "engines-down", Critical, Some(20), "Engine Service Down";
    /// A host answers, but has applied no log entry or renewed no lease for 15 seconds, as when its
    /// disk hangs.
    HostStalled = "host-stalled", Critical, Some(0), "Host Stalled";
    /// Phones would not reach the servers of a host. The alert names the cause: the cable, the
    /// VLAN, the subnet, or the rules of another firewall such as Docker's or ufw.
    UplinkDown = "uplink-down", Critical, Some(4), "Uplink Down";
    /// A host answers, but its tunnel carries nothing.
    TunnelDown = "tunnel-down", Critical, Some(4), "Tunnel Down";
    /// A failover waits for a person. The alert has the reason for each server.
    FailoverHeld = "failover-held", Critical, Some(0), "Manual Takeover Needed";
    /// A server is switched on, but its host was removed from the cluster.
    ServerStranded = "server-stranded", Critical, Some(0), "Server Without a Host";
    /// A pool is not mounted.
    PoolGone = "pool-gone", Critical, Some(2), "Pool Gone";
    /// A reinstalled host lacks a pool in which it had servers or replicas.
    PoolAwaited = "pool-awaited", Critical, Some(60), "Reinstalled Host Lacks Its Pool";
    /// A pool takes no writes.
    PoolReadOnly = "pool-read-only", Critical, Some(2), "Pool Read-Only";
    /// A scrub has found damage that it cannot repair.
    PoolDamaged = "pool-damaged", Critical, Some(0), "Data in a Pool Damaged";
    /// Ceph has stalled or is full.
    CephDown = "ceph-down", Critical, Some(2), "Ceph Takes No Writes";
    /// The disk with a host's data directory has less than 5 % or 192 MiB left.
    HostDiskFull = "host-disk-full", Critical, Some(2), "Disk of a Host Full";
    /// A server runs, but its port is detached or fenced, its interface is down, or it is a
    /// container that has lost its address.
    ServerOffNetwork = "server-off-network", Critical, Some(10), "Server Off the Network";
    /// A machine outside the cluster answers for a server's address.
    AddressConflict = "address-conflict", Critical, Some(0), "Address Conflict";
    /// A server runs, but its route or its forwards do not lead to it.
    AddressUnreachable = "address-unreachable", Critical, Some(10), "Address Unreachable";
    /// A server has come back without its forwards, as after a restore.
    ForwardsLost = "forwards-lost", Critical, Some(10), "Forwards Lost";
    /// A server runs, but has not answered its health check for 15 to 25 seconds.
    ServerSilent = "server-silent", Critical, Some(0), "Server Not Answering";
    /// A server has crashed twice within ten minutes.
    ServerKeepsEnding = "server-keeps-ending", Critical, Some(0), "Server Keeps Crashing";
    /// A server's console shows that systemd has ended the boot in emergency mode.
    ServerInEmergency = "server-emergency-mode", Critical, Some(5), "Server in Emergency Mode";
    /// A server is paused, because its pool is full, it was frozen, or it was not thawed within 10
    /// seconds of a snapshot.
    ServerPaused = "server-paused", Critical, Some(3), "Server Paused";
    /// A server does not start, or has lost its bridge.
    ServerFailed = "server-failed", Critical, Some(12), "Server Failed";
    /// A container has less than 4 MiB of disk left.
    ServerDiskFull = "server-disk-full", Critical, Some(10), "Disk of a Server Full";
    /// A container uses 98 % of its limit of processes.
    ProcessesAtLimit = "processes-at-limit", Critical, Some(10), "Server at Its Limit of Processes";
    /// A telephone system leaves requests of its own phones unanswered, as with a firewall inside
    /// the guest.
    SystemSilent = "system-silent", Critical, Some(8), "Telephone System Not Answering";
    /// A telephone system refuses the registrations of phones that have worked.
    RegistrationsFailing = "registrations-failing", Critical, Some(10), "Registrations Failing";
    /// A telephone system fails the calls of its phones, or refuses those of a carrier.
    CallsFailing = "calls-failing", Critical, Some(10), "Calls Failing";
    /// A block or a list drops an address from which a server's phones work. This includes the
    /// customer's own list.
    PhonesBlocked = "phones-blocked", Critical, Some(5), "Phones Blocked";
    /// A carrier refuses a trunk's registration or does not answer it, or the telephone system has
    /// let it expire.
    TrunkUnregistered = "trunk-unregistered", Critical, Some(15), "Trunk Not Registered";
    /// A carrier refuses a telephone system's calls, or has stopped answering.
    CarrierFailing = "carrier-failing", Critical, Some(10), "Carrier Failing";
    /// A telephone system makes unusually many international or premium-rate calls, or such a call
    /// could not be ended. The alert ends after a day.
    TollFraud = "toll-fraud", Critical, Some(0), "Possible Toll Fraud";
    /// The certificate of a server or of the console has expired.
    CertificateExpired = "certificate-expired", Critical, Some(60), "Certificate Expired";
    /// The kernel refuses a host's blocks.
    FirewallFailing = "firewall-failing", Critical, Some(10), "Firewall Failing";
    /// A telephone system answers a blocked address, or a self-test got through.
    Unprotected = "unprotected", Critical, Some(0), "Telephone System Unprotected";
    /// Two machines run as the same host, because a host was copied.
    Twin = "twin", Critical, SET_UP, "Copied Host";
    /// Other users of a host can read its keys.
    Secrets = "secrets", Critical, SET_UP, "Secrets Readable";
    /// All phones of an office are gone from a telephone system.
    PhonesGone = "phones-gone", Warning, Some(15), "Phones Gone";
    /// Three of the last six calls sounded bad because of the host's uplink.
    AudioUplink = "audio-uplink", Warning, Some(0), "Bad Audio Through the Uplink";
    /// Three of the last six calls sounded bad because of the server.
    AudioServer = "audio-server", Warning, Some(0), "Bad Audio From a Server";
    /// Three of the last six calls sounded bad because of a carrier.
    AudioCarrier = "audio-carrier", Warning, Some(0), "Bad Audio From a Carrier";
    /// Three of the last six calls sounded bad because of an office's network.
    AudioOffice = "audio-office", Warning, Some(0), "Bad Audio From an Office";
    /// The phones of an office have not registered again within 145 seconds of their server's
    /// start.
    PhonesNotBack = "phones-not-back", Warning, Some(0), "Phones Not Back";
    /// A disk of a btrfs or ZFS pool is missing, or has errors or wrong checksums.
    PoolDiskFailing = "pool-disk-failing", Warning, Some(0), "Disk of a Pool Failing";
    /// Some data of a mirrored pool is on one good disk only.
    PoolUnmirrored = "pool-unmirrored", Warning, Some(0), "Data on One Disk Only";
    /// A btrfs pool has no room for more metadata, although it has free space.
    PoolMetadataFull = "pool-metadata-full", Warning, Some(0), "Pool Lacks Space for Metadata";
    /// The monthly scrub of a pool has failed.
    PoolUnscrubbed = "pool-unscrubbed", Warning, Some(0), "Scrub of a Pool Failed";
    /// Less than 15 % of a pool is free.
    PoolNearlyFull = "pool-nearly-full", Warning, Some(0), "Pool Nearly Full";
    /// The disk with a host's data directory has less than 10 % or 384 MiB left.
    HostDiskNearlyFull = "host-disk-nearly-full", Warning, Some(30), "Disk of a Host Nearly Full";
    /// A container uses 90 % of its disk limit.
    ServerDiskNearlyFull = "server-disk-nearly-full", Warning, Some(30), "Disk of a Server Nearly Full";
    /// A container uses 90 % of its limit of processes.
    ProcessesNearLimit = "processes-near-limit", Warning, Some(30), "Server Near Its Limit of Processes";
    /// The kernel has killed a program in a container for lack of memory. The alert ends after a
    /// day, or when the server restarts.
    OutOfMemory = "out-of-memory", Warning, Some(0), "Program Killed for Lack of Memory";
    /// The update of a server has failed. The alert ends after a day, or with an update that
    /// succeeds.
    UpdateFailed = "update-failed", Warning, Some(0), "Update Failed";
    /// A server's last test call has failed. The alert ends with one that works.
    TestCallFailed = "test-call-failed", Warning, Some(30), "Test Call Failed";
    /// At a site, a source cluster uses 98 % of its quota.
    SiteFull = "site-full", Warning, Some(0), "Quota of a Source Used Up";
    /// At a site, a source cluster uses 90 % of its quota.
    SiteNearlyFull = "site-nearly-full", Warning, Some(30), "Quota of a Source Nearly Used Up";
    /// A drain cannot finish, because no host has room for a server, or a move has failed.
    DrainStuck = "drain-stuck", Warning, Some(30), "Drain Stuck";
    /// A job's last replication or backup of a server has failed.
    RunFailed = "run-failed", Warning, Some(2), "Replication Failed";
    /// A site does not answer this cluster.
    SiteUnreachable = "site-unreachable", Warning, Some(30), "Site Not Answering";
    /// A site runs servers of this cluster. The alert ends with their failback.
    SiteTookOver = "site-took-over", Warning, Some(0), "Servers Run at a Site";
    /// At a site, no recovery point has come from a source cluster for 50 hours.
    SiteLate = "site-late", Warning, SET_UP, "Source Not Replicating";
    /// A server's former host has data that the takeover left behind, and nobody has looked at it.
    LeftBehind = "left-behind", Warning, SET_UP, "Data Left Behind";
    /// Ceph keeps earlier data of servers, and no host has their pool.
    CephOrphans = "ceph-orphans", Warning, SET_UP, "Orphaned Images in Ceph";
    /// A server is a clone or was restored beside its original, and its trunks are disabled.
    TrunksOff = "trunks-off", Warning, SET_UP, "Trunks Off";
    /// Destinations that were closed for toll fraud are still closed, although that alert has
    /// ended.
    CallsStopped = "calls-stopped", Warning, Some(0), "Calls to Some Destinations Stopped";
    /// Within an hour, ten answered calls of a telephone system went to numbers that cannot be
    /// judged for toll fraud. The alert ends a day later, or once they can be read.
    NumbersUnreadable = "numbers-unreadable", Warning, Some(0), "Dialled Numbers Cannot Be Read";
    /// A host lacks a network's hook or its BGP session.
    RouteMissing = "route-missing", Warning, SET_UP, "Route Missing";
    /// A network is not joined between the hosts, and a customer has servers on it at several
    /// hosts.
    NetworkSplit = "network-split", Warning, SET_UP, "Network Split";
    /// A tunnel that should be encrypted carries clear text.
    TunnelExposed = "tunnel-exposed", Warning, Some(60), "Tunnel Not Encrypted";
    /// On a network with the fence `gateway`, a host and a standby of its servers do not receive
    /// each other's broadcasts. These servers fall back to the fence `majority`.
    FenceUnheard = "fence-unheard", Warning, Some(30), "Broadcasts Between Hosts Lost";
    /// A certificate is not issued, is not renewed, or is not shown on port 5061.
    CertificateFailing = "certificate-failing", Warning, SET_UP, "Certificate Failing";
    /// A server has come back without a name of its certificate, and nothing else has that name.
    CertificateNameLost = "certificate-name-lost", Warning, Some(10), "Name of a Certificate Lost";
    /// The cluster's CA expires within a year.
    AuthorityEnding = "ca-ending", Warning, Some(0), "Cluster CA Expiring";
    /// A restic repository is damaged, or cannot be opened or pruned, or the backup of the
    /// cluster's state is an hour late.
    RepositoryFailing = "repository-failing", Warning, Some(2), "Repository Failing";
    /// A restore test has failed.
    CheckFailed = "check-failed", Warning, Some(0), "Restore Test Failed";
    /// A restore test of a server's backups is overdue.
    ProofLate = "proof-late", Warning, SET_UP, "Restore Test Late";
    /// A container's snapshot hook has failed after a snapshot, or a VM's agent did not freeze the
    /// guest for its last snapshot.
    SnapshotUnclean = "snapshot-unclean", Warning, Some(10), "Snapshot Not Clean";
    /// A server would not fail over: it has no usable replica, phones do not reach its standbys,
    /// the other hosts lack room or quorum, or its failover would be held.
    WouldNotSurvive = "would-not-survive", Warning, SET_UP, "Servers Would Not Fail Over";
    /// There is no webhook, and no address gets alerts. Or the cluster has servers, but neither a
    /// webhook nor a mail server.
    AlertsReachNobody = "alerts-reach-nobody", Warning, SET_UP, "Alerts Reach Nobody";
    /// A server's newest recovery point or backup is older than two intervals of its job and a
    /// margin.
    LateCopy = "late-copy", Warning, Some(30), "Recovery Point or Backup Late";
    /// A server has lost its job or its replicas and backups, or is a day old and has never had
    /// any. `--exclude-from-backup always` says that it needs none.
    NoCopy = "no-copy", Warning, SET_UP, "Server Without a Replica or Backup";
    /// A job transfers at less than 25 Mbps.
    SlowLink = "slow-link", Warning, Some(0), "Replication Transfer Rate Low";
    /// A job has skipped two runs in a row, because the run before had not ended.
    CycleTooShort = "cycle-too-short", Warning, SET_UP, "Job Interval Too Short";
    /// One of your own jobs has no server.
    ScheduleEmpty = "job-empty", Warning, SET_UP, "Job Without Servers";
    /// A host cannot apply a server's inbound rules, so closed ports may be open. Calls go on.
    PortsUnguarded = "ports-unguarded", Warning, Some(10), "Inbound Rules Not in Force";
    /// A server's anti-spoofing filter drops packets, or the server sends to a host or a private
    /// network that is closed to it.
    PacketsFiltered = "packets-filtered", Warning, SET_UP, "Packets Filtered";
    /// The cluster is in the mode `watch`, and drops nothing.
    WatchOnly = "watch-only", Warning, SET_UP, "Cluster in Watch-Only Mode";
    /// A host's firewall is off or only watches.
    NotDropping = "not-dropping", Warning, SET_UP, "Host Drops Nothing";
    /// A host runs no sensor, so it sees no attacks.
    NoSensor = "no-sensor", Warning, SET_UP, "No Sensor";
    /// A telephone system has no recent self-test that passed.
    Untested = "untested", Warning, SET_UP, "Protection Not Tested";
    /// A host's clock is wrong.
    Clock = "clock", Warning, SET_UP, "Clock Wrong";
    /// A host is not allowed to reach the webhook's URL.
    Webhook = "webhook", Warning, SET_UP, "Webhook Refused";
    /// A host receives no HEP, because it lacks the address of `sensor.hep`.
    Reports = "reports", Warning, SET_UP, "HEP Mirroring Off";
    /// Phones use TLS with a telephone system that has mirrored no SIP over HEP for two hours, so
    /// password guessing there is not seen.
    Tls = "tls", Warning, SET_UP, "TLS Not Protected";
    /// A telephone system answers SIP on a port that is not in `sip_ports`, so attacks there are
    /// not seen.
    Ports = "ports", Warning, SET_UP, "Port Not Protected";
    /// A host has accepted no HEP packet in the five minutes after its start, or in the last two
    /// hours.
    NoReports = "no-reports", Warning, SET_UP, "No SIP Mirrored Over HEP";
    /// A host runs an older version of Palisade.
    Version = "version", Warning, SET_UP, "Older Version";
    /// A feed cannot be fetched or read, or its last file has expired.
    FeedFailing = "feed-failing", Warning, SET_UP, "Feed Failing";
    /// A background task of a host fails.
    BackgroundTaskFailing = "task-failing", Warning, SET_UP, "Background Task Failing";
    /// One customer's servers have caused too many mails within an hour. Further ones are sent when
    /// that hour is over.
    AlertsRateLimited = "alerts-rationed", Warning, Some(0), "Too Many Alerts of a Customer";
    /// Messages wait for a mail server or a webhook that takes none, or a message was given up.
    MessagesFailed = "messages-failed", Warning, SET_UP, "Messages Not Sent";
    /// The licence expires soon, or has expired.
    License = "license", Warning, SET_UP, "Licence Expiring";
    /// A server is not replicated, its failover is not automatic, it has no lease, or the cluster
    /// has too few hosts.
    SafetyOff = "safety-off", Notice, SET_UP, "Servers Without Failover";
    /// A server has no fresh backup, or none outside the cluster, or restore tests are off.
    BackupsLacking = "backups-lacking", Notice, SET_UP, "Backups Lacking";
    /// A server is not apart from another server, or together with it, as you have asked.
    Misplaced = "misplaced", Notice, SET_UP, "Servers on the Wrong Hosts";
    /// The country database is missing or old.
    Countries = "countries", Notice, SET_UP, "Country Database Missing or Old";
    /// A change of the blocked countries is not confirmed yet.
    CountriesOnTrial = "countries-on-trial", Notice, SET_UP, "Countries on Trial";
    /// A server's anti-spoofing filter only observes.
    FilterObserved = "filter-observed", Notice, SET_UP, "Anti-Spoofing Filter Only Observes";
}

const SERVICE_PARTS: [(AlertKind, Part); 10] = [
    (AlertKind::SystemSilent, Part::Responses),
    (AlertKind::RegistrationsFailing, Part::Registrations),
    (AlertKind::CallsFailing, Part::Calls),
    (AlertKind::CarrierFailing, Part::Carriers),
    (AlertKind::TrunkUnregistered, Part::Trunks),
    (AlertKind::PhonesGone, Part::Offices),
    (AlertKind::AudioUplink, Part::Audio),
    (AlertKind::AudioServer, Part::Audio),
    (AlertKind::AudioCarrier, Part::Audio),
    (AlertKind::AudioOffice, Part::Audio),
];

impl AlertKind {
    /// The kind with this [`Self::name`].
    pub fn from_name(name: &str) -> Option<Self> {
        Self::ALL.iter().copied().find(|kind| kind.name() == name)
    }

    /// The kind of an alert; `None` if a newer host has raised one that this version lacks.
    pub fn of(alert: &Alert) -> Option<Self> {
        Self::from_name(&alert.kind)
    }

    /// The part of a telephone system's service that an alert of this kind is about. A host
    /// remembers such failures until the part works again, so a user may dismiss them.
    pub fn service_part(self) -> Option<Part> {
        SERVICE_PARTS
            .iter()
            .find_map(|(kind, part)| (*kind == self).then_some(*part))
    }

    /// Whether a user can dismiss the alert. Only alerts based on remembered failures allow that.
    pub fn is_dismissible(self) -> bool {
        self.service_part().is_some()
            || matches!(
                self,
                Self::TollFraud | Self::CephOrphans | Self::TestCallFailed
            )
            || matches!(
                self,
                Self::ForwardsLost
                    | Self::CertificateNameLost
                    | Self::OutOfMemory
                    | Self::UpdateFailed
            )
    }

    /// The id of an alert of this kind about a subject. For a pool, `host` is the pool's host.
    pub(crate) fn id(self, subject: SubjectKind, host: HostId, id: &str) -> String {
        let hash = Sha256::digest(format!("{} {} {host} {id}", self.name(), subject.name()));
        hex(hash.get(..ID_BYTES).unwrap_or_default())
    }

    /// The sort key of an alert: its severity, and then its position in the table of kinds.
    pub fn sort_key(alert: &Alert) -> (Severity, usize) {
        (
            alert.severity,
            Self::of(alert).map_or(usize::MAX, |kind| kind as usize),
        )
    }
}

/// How many of the first alerts fit into one event.
pub fn count_fitting_in_event(alerts: &[Alert]) -> usize {
    /// An upper bound for the bytes that numbers and lengths take in an alert or one of its
    /// servers.
    const OVERHEAD: usize = 40;
    let bytes = |alert: &Alert| {
        let texts = [
            &alert.id,
            &alert.kind,
            &alert.subject.id,
            &alert.subject.name,
            &alert.text,
            &alert.error,
            &alert.remedy,
        ];
        let servers = alert
            .servers
            .iter()
            .map(|server| OVERHEAD + server.name.len() + server.customer.len());
        2 * OVERHEAD
            + texts
                .iter()
                .map(|text| text.len())
                .chain(servers)
                .sum::<usize>()
    };
    let mut total_bytes = 0;
    let fits = |alert: &&Alert| {
        total_bytes += bytes(alert);
        total_bytes <= MAX_EVENT_BYTES
    };
    alerts.iter().take_while(fits).count()
}

impl AlertKind {
    /// The cause of the outage that an alert of this kind indicates.
    pub(crate) fn outage(self) -> Option<OutageCause> {
        [
            (Self::ServerSilent, OutageCause::Silent),
            (Self::ServerPaused, OutageCause::Silent),
            (Self::ServerKeepsEnding, OutageCause::Crash),
            (Self::ServerFailed, OutageCause::Crash),
            (Self::ServerOffNetwork, OutageCause::Network),
            (Self::AddressUnreachable, OutageCause::Network),
        ]
        .into_iter()
        .find_map(|(kind, cause)| (kind == self).then_some(cause))
    }
}
