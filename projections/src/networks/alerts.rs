//! Alerts about the routes to servers, and about their certificates.

pub(crate) mod certificates;
pub(crate) mod routes;
