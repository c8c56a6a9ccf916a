//! Every command about servers, and why the judge never draws some of them. The compiler demands a
//! row for each new command, and a test demands a step that draws it.

use projections::customers::CustomerCommand;
use projections::model::{ComputeCommand as Asked, RemoteCommand};
use projections::networks::RoutingCommand;
use projections::tasks::BatchCommand;

// The values of the table below: `DRAWN`, or the reason why no step draws the command.
const DRAWN: Option<&str> = None;
const REPORT: Option<&str> = Some("hosts send it, and no person");
const NO_SERVER: Option<&str> = Some("it changes no server, no copy and no address");
const ONLY_REFUSES: Option<&str> = Some("it only makes the cluster refuse other commands");
const ONLY_LIMITS: Option<&str> = Some("it only lowers limits, which no simulated engine keeps");
const ADOPTION: Option<&str> =
    Some("the simulated pools have no manifests; tests on real hosts adopt pools");
const NO_FOREIGN_MACHINES: Option<&str> =
    Some("the simulated networks have no machines outside the clusters");
const RETIRED: Option<&str> = Some("it only keeps a position, and cannot be sent");

macro_rules! commands {
    ($( $name:literal: $pattern:pat => $exemption:expr; )+) => {
        /// The name of each command, and the reason why no step draws it, if none does.
        pub const COMMANDS: &[(&str, Option<&str>)] = &[$( ($name, $exemption), )+];

        pub(super) const fn name_of(command: &Asked) -> &'static str {
            match command { $( $pattern => $name, )+ }
        }
    };
}

commands! {
    "Report": Asked::Report(_) => REPORT;
    "RemoteReport": Asked::RemoteReport(_) => REPORT;
    "MakePool": Asked::MakePool { .. } => DRAWN;
    "ChangePool": Asked::ChangePool { .. } => DRAWN;
    "AddNetwork": Asked::AddNetwork { .. } => DRAWN;
    "ChangeNetwork": Asked::ChangeNetwork { .. } => NO_SERVER;
    "RemoveNetwork": Asked::RemoveNetwork(_) => DRAWN;
    "OfferNetwork": Asked::OfferNetwork(_) => ONLY_REFUSES;
    "AddRoutedNetwork": Asked::Routing(RoutingCommand::AddNetwork { .. }) => DRAWN;
    "ChangeRouting": Asked::Routing(RoutingCommand::Change { .. }) => DRAWN;
    "SetFence": Asked::Routing(RoutingCommand::SetFence { .. }) => DRAWN;
    "SetReach": Asked::Routing(RoutingCommand::SetReach { .. }) => NO_SERVER;
    "AddForward": Asked::Routing(RoutingCommand::AddForward { .. }) => DRAWN;
    "RemoveForward": Asked::Routing(RoutingCommand::RemoveForward { .. }) => DRAWN;
    "MoveForwards": Asked::Routing(RoutingCommand::MoveForwards { .. }) => DRAWN;
    "ChangePorts": Asked::Routing(RoutingCommand::ChangePorts { .. }) => DRAWN;
    "SetEncryption": Asked::Routing(RoutingCommand::SetEncryption { .. }) => NO_SERVER;
    "Create": Asked::Create { .. } => DRAWN;
    "CreateAnywhere": Asked::CreateAnywhere { .. } => DRAWN;
    "SetDefaults": Asked::SetDefaults(_) => DRAWN;
    "Update": Asked::Batch(BatchCommand::Update { .. }) => DRAWN;
    "Batch": Asked::Batch(_) => DRAWN;
    "Certificate": Asked::Certificate(_) => DRAWN;
    "Describe": Asked::Customer { command: CustomerCommand::Describe(_), .. } => NO_SERVER;
    "KeepCalls": Asked::KeepCalls(_) => NO_SERVER;
    "SetTolls": Asked::SetTollFraudSettings(_) => NO_SERVER;
    "SetHome": Asked::SetHome(_) => NO_SERVER;
    "AllowTolls": Asked::AllowTollCalls(_) => DRAWN;
    "TestCall": Asked::TestCall { .. } => NO_SERVER;
    "ReadCalls": Asked::ReadCalls { .. } => NO_SERVER;
    "Replicate": Asked::Replicate(_) => DRAWN;
    "BackUp": Asked::BackUp(_) => DRAWN;
    "Clone": Asked::Clone(_) => DRAWN;
    "Restore": Asked::Restore { .. } => DRAWN;
    "Change": Asked::Change { .. } => DRAWN;
    "Start": Asked::Start(_) => DRAWN;
    "Stop": Asked::Stop { .. } => DRAWN;
    "Restart": Asked::Restart(_) => DRAWN;
    "Delete": Asked::Delete(_) => DRAWN;
    "Purge": Asked::Purge(_) => DRAWN;
    "Undelete": Asked::Undelete { .. } => DRAWN;
    "LeaveBehind": Asked::LeaveBehind { .. } => DRAWN;
    "Move": Asked::Move { .. } => DRAWN;
    "MoveLive": Asked::MoveLive { .. } => DRAWN;
    "MoveToPool": Asked::MoveToPool { .. } => DRAWN;
    "WhenIdle": Asked::WhenIdle { .. } => DRAWN;
    "Takeover": Asked::Takeover { .. } => DRAWN;
    "Drill": Asked::RestoreTestOnHost { .. } => DRAWN;
    "Check": Asked::RestoreTest(_) => DRAWN;
    "RemovePoint": Asked::RemovePoint(_) => DRAWN;
    "Cancel": Asked::Cancel(_) => DRAWN;
    "DefineSchedule": Asked::DefineSchedule(_) => DRAWN;
    "RemoveSchedule": Asked::RemoveSchedule(_) => DRAWN;
    "Run": Asked::Run(_) => DRAWN;
    "AddDataset": Asked::AddDataset(_) => DRAWN;
    "ChangeDataset": Asked::ChangeDataset(_) => NO_SERVER;
    "RemoveDataset": Asked::RemoveDataset { .. } => DRAWN;
    "AddAddress": Asked::AddAddress { .. } => DRAWN;
    "Probed": Asked::Probed(_) => NO_FOREIGN_MACHINES;
    "RemoveAddress": Asked::RemoveAddress { .. } => DRAWN;
    "ChangeAddress": Asked::ChangeAddress { .. } => DRAWN;
    "Enter": Asked::Enter { .. } => DRAWN;
    "Snapshot": Asked::Snapshot { .. } => DRAWN;
    "RemoveSnapshot": Asked::RemoveSnapshot { .. } => DRAWN;
    "Rollback": Asked::Rollback(_) => DRAWN;
    "AddImage": Asked::AddImage(_) => DRAWN;
    "OfferImage": Asked::OfferImage { .. } => ONLY_REFUSES;
    "RemoveImage": Asked::RemoveImage(_) => DRAWN;
    "SetQuotas": Asked::SetQuotas { .. } => ONLY_REFUSES;
    "SetOverbooking": Asked::SetOverbooking { .. } => ONLY_REFUSES;
    "SetBillingZone": Asked::SetBillingZone(_) => NO_SERVER;
    "Drain": Asked::Drain { .. } => DRAWN;
    "Undrain": Asked::Undrain { .. } => DRAWN;
    "Import": Asked::Remote(RemoteCommand::Import(..)) => RETIRED;
    "ImportCopy": Asked::Remote(RemoteCommand::ImportCopy(_)) => DRAWN;
    "TryImport": Asked::Remote(RemoteCommand::TryImport(_)) => NO_SERVER;
    "RestoreInto": Asked::Remote(RemoteCommand::RestoreInto(_)) => DRAWN;
    "KeepSettings": Asked::Remote(RemoteCommand::KeepSettings(_)) => DRAWN;
    "AdoptPool": Asked::Remote(RemoteCommand::AdoptPool { .. }) => ADOPTION;
    "AdoptServer": Asked::Remote(RemoteCommand::AdoptServer { .. }) => ADOPTION;
    "AdoptPoints": Asked::Remote(RemoteCommand::AdoptPoints { .. }) => ADOPTION;
    "AddRepository": Asked::Remote(RemoteCommand::AddRepository { .. }) => DRAWN;
    "ChangeRepository": Asked::Remote(RemoteCommand::ChangeRepository { .. }) => DRAWN;
    "DefineRepository": Asked::Remote(RemoteCommand::DefineRepository { .. }) => DRAWN;
    "CheckRepository": Asked::Remote(RemoteCommand::CheckRepository(_)) => DRAWN;
    "Invite": Asked::Remote(RemoteCommand::Invite(_)) => DRAWN;
    "AddSite": Asked::Remote(RemoteCommand::AddSite { .. }) => DRAWN;
    "ChangeSource": Asked::Remote(RemoteCommand::ChangeSource { .. }) => DRAWN;
    "RemoveSite": Asked::Remote(RemoteCommand::RemoveSite { .. }) => DRAWN;
    "MapNetwork": Asked::Remote(RemoteCommand::MapNetwork { .. }) => DRAWN;
    "TakeOver": Asked::Remote(RemoteCommand::TakeOver { .. }) => DRAWN;
    "FailBack": Asked::Remote(RemoteCommand::FailBack(_)) => DRAWN;
    "FailBackTo": Asked::Remote(RemoteCommand::FailBackTo { .. }) => DRAWN;
    "Suspend": Asked::Customer { command: CustomerCommand::Suspend(_), .. } => DRAWN;
    "Resume": Asked::Customer { command: CustomerCommand::Resume, .. } => DRAWN;
    "RemovePartition": Asked::Customer { command: CustomerCommand::Remove, .. } => DRAWN;
    "PurgePartition": Asked::Customer { command: CustomerCommand::Purge(_), .. } => DRAWN;
    "UndeletePartition": Asked::Customer { command: CustomerCommand::Undelete { .. }, .. } => DRAWN;
    "TakeServer": Asked::Customer { command: CustomerCommand::TakeServer(_), .. } => DRAWN;
    "OfferNetworkTo": Asked::Customer { command: CustomerCommand::OfferNetwork(_), .. } => ONLY_REFUSES;
    "Equip": Asked::Customer { command: CustomerCommand::Equip { .. }, .. } => Some("it has the rules of OfferNetworkTo and Change");
    "SetLimits": Asked::Customer { command: CustomerCommand::SetLimits(_), .. } => ONLY_LIMITS;
    "Unblock": Asked::Customer { command: CustomerCommand::Unblock(_), .. } => NO_SERVER;
    "List": Asked::Customer { command: CustomerCommand::List { .. }, .. } => NO_SERVER;
    "Delist": Asked::Customer { command: CustomerCommand::Delist { .. }, .. } => NO_SERVER;
    "SetCountries": Asked::Customer { command: CustomerCommand::SetCountries(_), .. } => NO_SERVER;
}
