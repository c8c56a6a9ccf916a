//! The table of the kinds of alerts, and how many alerts one event holds.

use std::time::Duration;

use log_format::event::{Alert, Severity, SubjectKind};
use log_format::ids::HostId;
use log_format::outcomes::Part;
use log_format::seal::hex;
use sha2::{Digest, Sha256};

/// The bytes of a hash that make an alert's id.
const ID_BYTES: usize = 5;
/// The most bytes of the alerts in one event, well below the limit of a payload.
const MAX_EVENT_BYTES: usize = 48_000;
/// How long the alert about toll fraud outlasts the calls, unless a person dismisses it.
pub(crate) const FRAUD_LASTS: Duration = Duration::from_secs(86_400);
/// The remedy of the alerts about self-tests, which tells them from those that a sensor causes.
pub(crate) const TEST_AGAIN: &str = "`palisade selftest` tests again";
/// The patience for a matter of set-up, which is a setting of the host.
const SET_UP: Option<u64> = None;

macro_rules! kinds {
    ($( $variant:ident = $name:literal, $severity:ident, $patience:expr, $title:literal; )+) => {
        /// The kinds of alerts. Their names keep their meaning, since programs receive them.
        #[derive(Debug, Clone, Copy, PartialEq, Eq)]
        pub enum AlertKind { $( #[doc = $title] $variant, )+ }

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

kinds! {
    NoLeader = "no-leader", Critical, SET_UP, "No Leader";
    HostInactive = "host-inactive", Critical, Some(0), "Host Down";
    EnginesDown = "engines-down", Critical, Some(20), "Engine Service Down";
    HostStalled = "host-stalled", Critical, Some(0), "Host Stalled";
    UplinkDown = "uplink-down", Critical, Some(4), "Uplink Down";
    TunnelDown = "tunnel-down", Critical, Some(4), "Tunnel Down";
    FailoverHeld = "failover-held", Critical, Some(0), "Manual Takeover Needed";
    ServerStranded = "server-stranded", Critical, Some(0), "Server Without a Host";
    PoolGone = "pool-gone", Critical, Some(2), "Pool Gone";
    PoolAwaited = "pool-awaited", Critical, Some(60), "Reinstalled Host Lacks Its Pool";
    PoolReadOnly = "pool-read-only", Critical, Some(2), "Pool Read-Only";
    PoolDamaged = "pool-damaged", Critical, Some(0), "Data in a Pool Damaged";
    CephDown = "ceph-down", Critical, Some(2), "Ceph Takes No Writes";
    HostDiskFull = "host-disk-full", Critical, Some(2), "Disk of a Host Full";
    ServerOffNetwork = "server-off-network", Critical, Some(10), "Server Off the Network";
    AddressConflict = "address-conflict", Critical, Some(0), "Address Conflict";
    AddressUnreachable = "address-unreachable", Critical, Some(10), "Address Unreachable";
    ForwardsLost = "forwards-lost", Critical, Some(10), "Forwards Lost";
    ServerSilent = "server-silent", Critical, Some(0), "Server Not Answering";
    ServerKeepsEnding = "server-keeps-ending", Critical, Some(0), "Server Keeps Crashing";
    ServerInEmergency = "server-emergency-mode", Critical, Some(5), "Server in Emergency Mode";
    ServerPaused = "server-paused", Critical, Some(3), "Server Paused";
    ServerFailed = "server-failed", Critical, Some(12), "Server Failed";
    ServerDiskFull = "server-disk-full", Critical, Some(10), "Disk of a Server Full";
    ProcessesAtLimit = "processes-at-limit", Critical, Some(10), "Server at Its Limit of Processes";
    SystemSilent = "system-silent", Critical, Some(8), "Telephone System Not Answering";
    RegistrationsFailing = "registrations-failing", Critical, Some(10), "Registrations Failing";
    CallsFailing = "calls-failing", Critical, Some(10), "Calls Failing";
    PhonesBlocked = "phones-blocked", Critical, Some(5), "Phones Blocked";
    TrunkUnregistered = "trunk-unregistered", Critical, Some(15), "Trunk Not Registered";
    CarrierFailing = "carrier-failing", Critical, Some(10), "Carrier Failing";
    TollFraud = "toll-fraud", Critical, Some(0), "Possible Toll Fraud";
    CertificateExpired = "certificate-expired", Critical, Some(60), "Certificate Expired";
    FirewallFailing = "firewall-failing", Critical, Some(10), "Firewall Failing";
    Unprotected = "unprotected", Critical, Some(0), "Telephone System Unprotected";
    Twin = "twin", Critical, SET_UP, "Copied Host";
    Secrets = "secrets", Critical, SET_UP, "Secrets Readable";
    PhonesGone = "phones-gone", Warning, Some(15), "Phones Gone";
    AudioUplink = "audio-uplink", Warning, Some(0), "Bad Audio Through the Uplink";
    AudioServer = "audio-server", Warning, Some(0), "Bad Audio From a Server";
    AudioCarrier = "audio-carrier", Warning, Some(0), "Bad Audio From a Carrier";
    AudioOffice = "audio-office", Warning, Some(0), "Bad Audio From an Office";
    PhonesNotBack = "phones-not-back", Warning, Some(0), "Phones Not Back";
    PoolDiskFailing = "pool-disk-failing", Warning, Some(0), "Disk of a Pool Failing";
    PoolUnmirrored = "pool-unmirrored", Warning, Some(0), "Data on One Disk Only";
    PoolMetadataFull = "pool-metadata-full", Warning, Some(0), "Pool Lacks Space for Metadata";
    PoolUnscrubbed = "pool-unscrubbed", Warning, Some(0), "Scrub of a Pool Failed";
    PoolNearlyFull = "pool-nearly-full", Warning, Some(0), "Pool Nearly Full";
    HostDiskNearlyFull = "host-disk-nearly-full", Warning, Some(30), "Disk of a Host Nearly Full";
    ServerDiskNearlyFull = "server-disk-nearly-full", Warning, Some(30), "Disk of a Server Nearly Full";
    ProcessesNearLimit = "processes-near-limit", Warning, Some(30), "Server Near Its Limit of Processes";
    OutOfMemory = "out-of-memory", Warning, Some(0), "Program Killed for Lack of Memory";
    UpdateFailed = "update-failed", Warning, Some(0), "Update Failed";
    TestCallFailed = "test-call-failed", Warning, Some(30), "Test Call Failed";
    SiteFull = "site-full", Warning, Some(0), "Quota of a Source Used Up";
    SiteNearlyFull = "site-nearly-full", Warning, Some(30), "Quota of a Source Nearly Used Up";
    DrainStuck = "drain-stuck", Warning, Some(30), "Drain Stuck";
    RunFailed = "run-failed", Warning, Some(2), "Replication Failed";
    SiteUnreachable = "site-unreachable", Warning, Some(30), "Site Not Answering";
    SiteTookOver = "site-took-over", Warning, Some(0), "Servers Run at a Site";
    SiteLate = "site-late", Warning, SET_UP, "Source Not Replicating";
    LeftBehind = "left-behind", Warning, SET_UP, "Data Left Behind";
    CephOrphans = "ceph-orphans", Warning, SET_UP, "Orphaned Images in Ceph";
    TrunksOff = "trunks-off", Warning, SET_UP, "Trunks Off";
    CallsStopped = "calls-stopped", Warning, Some(0), "Calls to Some Destinations Stopped";
    NumbersUnreadable = "numbers-unreadable", Warning, Some(0), "Dialled Numbers Cannot Be Read";
    RouteMissing = "route-missing", Warning, SET_UP, "Route Missing";
    NetworkSplit = "network-split", Warning, SET_UP, "Network Split";
    TunnelExposed = "tunnel-exposed", Warning, Some(60), "Tunnel Not Encrypted";
    FenceUnheard = "fence-unheard", Warning, Some(30), "Broadcasts Between Hosts Lost";
    CertificateFailing = "certificate-failing", Warning, SET_UP, "Certificate Failing";
    CertificateNameLost = "certificate-name-lost", Warning, Some(10), "Name of a Certificate Lost";
    AuthorityEnding = "ca-ending", Warning, Some(0), "Cluster CA Expiring";
    RepositoryFailing = "repository-failing", Warning, Some(2), "Repository Failing";
    CheckFailed = "check-failed", Warning, Some(0), "Restore Test Failed";
    ProofLate = "proof-late", Warning, SET_UP, "Restore Test Late";
    SnapshotUnclean = "snapshot-unclean", Warning, Some(10), "Snapshot Not Clean";
    WouldNotSurvive = "would-not-survive", Warning, SET_UP, "Servers Would Not Fail Over";
    AlertsReachNobody = "alerts-reach-nobody", Warning, SET_UP, "Alerts Reach Nobody";
    LateCopy = "late-copy", Warning, Some(30), "Recovery Point or Backup Late";
    NoCopy = "no-copy", Warning, SET_UP, "Server Without a Replica or Backup";
    SlowLink = "slow-link", Warning, Some(0), "Replication Transfer Rate Low";
    CycleTooShort = "cycle-too-short", Warning, SET_UP, "Job Interval Too Short";
    JobEmpty = "job-empty", Warning, SET_UP, "Job Without Servers";
    PortsUnguarded = "ports-unguarded", Warning, Some(10), "Inbound Rules Not in Force";
    PacketsFiltered = "packets-filtered", Warning, SET_UP, "Packets Filtered";
    WatchOnly = "watch-only", Warning, SET_UP, "Cluster in Watch-Only Mode";
    NotDropping = "not-dropping", Warning, SET_UP, "Host Drops Nothing";
    NoSensor = "no-sensor", Warning, SET_UP, "No Sensor";
    Untested = "untested", Warning, SET_UP, "Protection Not Tested";
    Clock = "clock", Warning, SET_UP, "Clock Wrong";
    Webhook = "webhook", Warning, SET_UP, "Webhook Refused";
    Reports = "reports", Warning, SET_UP, "HEP Mirroring Off";
    Tls = "tls", Warning, SET_UP, "TLS Not Protected";
    Ports = "ports", Warning, SET_UP, "Port Not Protected";
    NoReports = "no-reports", Warning, SET_UP, "No SIP Mirrored Over HEP";
    Version = "version", Warning, SET_UP, "Older Version";
    FeedFailing = "feed-failing", Warning, SET_UP, "Feed Failing";
    TaskFailing = "task-failing", Warning, SET_UP, "Background Task Failing";
    AlertsRationed = "alerts-rationed", Warning, Some(0), "Too Many Alerts of a Customer";
    MessagesFailed = "messages-failed", Warning, SET_UP, "Messages Not Sent";
    License = "license", Warning, SET_UP, "Licence Expiring";
    SafetyOff = "safety-off", Notice, SET_UP, "Servers Without Failover";
    BackupsLacking = "backups-lacking", Notice, SET_UP, "Backups Lacking";
    Misplaced = "misplaced", Notice, SET_UP, "Servers on the Wrong Hosts";
    Countries = "countries", Notice, SET_UP, "Country Database Missing or Old";
    CountriesOnTrial = "countries-on-trial", Notice, SET_UP, "Countries on Trial";
    FilterObserved = "filter-observed", Notice, SET_UP, "Anti-Spoofing Filter Only Observes";
}

const PARTS: [(AlertKind, Part); 10] = [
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
    /// Reads [`Self::name`].
    pub fn from_name(name: &str) -> Option<Self> {
        Self::ALL.iter().copied().find(|kind| kind.name() == name)
    }

    /// The kind of an alert; `None` if a newer host has raised one that this version lacks.
    pub fn of(alert: &Alert) -> Option<Self> {
        Self::from_name(&alert.kind)
    }

    /// The part of a telephone system's service that an alert of this kind is about. A host
    /// remembers such failures until the part works, so a person may dismiss them.
    pub fn part(self) -> Option<Part> {
        PARTS.iter().find_map(|(kind, part)| (*kind == self).then_some(*part))
    }

    /// Whether a person can end it, since it rests on what is remembered.
    pub fn is_dismissible(self) -> bool {
        self.part().is_some()
            || matches!(self, Self::TollFraud | Self::CephOrphans | Self::TestCallFailed)
            || matches!(
                self,
                Self::ForwardsLost | Self::CertificateNameLost | Self::OutOfMemory | Self::UpdateFailed
            )
    }

    /// The id of an alert of this kind about a subject. `host` is that of a pool.
    pub(crate) fn id(self, subject: SubjectKind, host: HostId, id: &str) -> String {
        let hash = Sha256::digest(format!("{} {} {host} {id}", self.name(), subject.name()));
        hex(hash.get(..ID_BYTES).unwrap_or_default())
    }

    /// The place of an alert in a list: by severity, and then in the order of the table.
    pub fn rank(alert: &Alert) -> (Severity, usize) {
        (alert.severity, Self::of(alert).map_or(usize::MAX, |kind| kind as usize))
    }
}

/// How many of the first alerts fit into one event.
pub fn fits_an_event(alerts: &[Alert]) -> usize {
    /// More than the numbers and the lengths of an alert, or of one of its servers, take.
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
        let servers =
            alert.servers.iter().map(|server| OVERHEAD + server.name.len() + server.partition.len());
        2 * OVERHEAD + texts.iter().map(|text| text.len()).chain(servers).sum::<usize>()
    };
    let mut sum = 0;
    let fits = |alert: &&Alert| {
        sum += bytes(alert);
        sum <= MAX_EVENT_BYTES
    };
    alerts.iter().take_while(fits).count()
}
