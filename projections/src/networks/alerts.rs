//! TODO

pub(crate) mod certificates;
pub(crate) mod routes;
