//! The values in the columns of the table of events.

use super::Subject;
use crate::ids::{BatchId, TaskId};

/// Kinds of events that a reader of the console looks for together, in the order of its menu.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Group {
    Attacks,
    Blocks,
    Lists,
    Settings,
    Hosts,
    Servers,
    /// Routine copies come every few minutes, and would bury the other events of servers.
    Copies,
    Alerts,
    Access,
    Mail,
    Log,
}

/// How a kind of event is audited.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct AuditSpec {
    /// The action's name, as `resource.verb`. Exports contain these names, so they never change.
    pub action: &'static str,
    /// What the action applies to, the main target first.
    pub targets: &'static [TargetField],
    pub owner: Owner,
}

/// A field of an event that names the target of an action.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct TargetField {
    /// Such as `address` or `user`.
    pub kind: &'static str,
    /// The name under which the event lists the field.
    pub field: &'static str,
}

/// The customers that own an audit record. Its reader needs access to all of them.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Owner {
    System,
    /// The first customer among the event's subjects, or `system` if it names none.
    Customer,
    /// The customers of the user that the event is about.
    User,
    /// The customers of the user who acted.
    Author,
    /// Every customer, so that none of them learns of the provider's notes.
    AllCustomers,
}

/// Which users with access to `system` see an event. One who reaches all customers is refused only
/// the events for auditors.
///
/// An event that names only an id or a name is hidden once the cluster has forgotten its owner.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Readers<'a> {
    /// All of them: the event names nothing of a customer.
    System,
    /// Those who reach all customers.
    AllCustomers,
    /// Those who reach all customers and may read the audit log: the event is about people.
    Auditors,
    /// Those who reach each customer among the event's subjects.
    OfSubjects,
    /// Those who reach this server's customer. Without a server it is like `AllCustomers`.
    OfServer(&'a Option<Subject>),
    OfTask(&'a TaskId),
    OfBatch(&'a BatchId),
    /// Those who reach the customer of the network with this name.
    OfNetwork(&'a str),
    /// The API has a rule of its own for the kind. Without one it is like `AllCustomers`.
    ByContent,
}

/// What a state backup keeps of a kind of event. The audit records are kept regardless.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum BackupRule {
    /// All events of the kind that never expire, in the order of the log.
    History,
    /// The present value. Such events follow the history, in the order of the table.
    Present,
    HistoryAndPresent,
    /// Nothing, for this reason.
    Not(&'static str),
}

/// What happens to an event's effects on a server or a customer that is removed and restored.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Undo {
    /// The state keeps the effects with the removed server or customer, and restores them. A test
    /// removes a customer, brings it back, and compares what each such kind had set.
    Restored,
    /// The undo writes such an event again, unless something else has taken the name or address
    /// meanwhile.
    Repeated,
    /// The removal leaves the effects alone, and the customer that comes back owns them again.
    /// What the event itself has removed is not restored.
    Remains,
    /// The hosts detect or create the effects again.
    Renewed,
    /// The effects do not come back, for this reason. `docs/customers.md` names them.
    Lost(&'static str),
    /// The event sets nothing that a removal takes away.
    Unconcerned,
}
