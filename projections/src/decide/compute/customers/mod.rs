//! Customers: their quotas, usage, own lists, suspension and removal.
//!
//! The provider's own servers belong to the customer `system`, which has no quotas. A removed
//! customer is *kept* for some days, in which the removal can be undone.

mod calls;
pub(super) mod customer_lists;
mod description;
pub(super) mod first_server;
pub(super) mod lifecycle;
mod limits;
pub(super) mod quotas;
pub(super) mod removal;
mod tasks;
mod usage;
mod volumes;
