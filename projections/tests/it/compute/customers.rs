//! Customers: their quotas, their usage, and the data that they write.

mod quotas;
mod tenants;
mod usage;
