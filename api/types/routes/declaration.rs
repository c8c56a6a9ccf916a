//! A route without its types, so that all routes fit in one list.

#[cfg(feature = "schemas")]
use schemars::{JsonSchema, Schema, SchemaGenerator};

use super::{Docs, Route, RouteInfo};
#[cfg(feature = "schemas")]
use super::{JsonBody, NoBody, NoQuery, Upload, UrlQuery};

/// An entry of [`all`](super::all).
#[derive(Debug, Clone, Copy)]
pub struct Declaration {
    /// The name of the route's constant.
    pub name: &'static str,
    /// The constant's doc comment, as one line that begins with a space.
    pub summary: &'static str,
    pub info: RouteInfo,
    pub docs: Docs,
    #[cfg(feature = "schemas")]
    pub query: Option<AddSchema>,
    #[cfg(feature = "schemas")]
    pub body: Option<AddSchema>,
    #[cfg(feature = "schemas")]
    pub answer: AddSchema,
}

impl Declaration {
    #[cfg(not(feature = "schemas"))]
    pub(super) const fn new<Q, B, A>(
        name: &'static str,
        summary: &'static str,
        route: Route<Q, B, A>,
    ) -> Self {
        Self {
            name,
            summary,
            info: route.info,
            docs: route.docs,
        }
    }

    #[cfg(feature = "schemas")]
    pub(super) const fn new<Q: Input, B: Input, A: JsonSchema>(
        name: &'static str,
        summary: &'static str,
        route: Route<Q, B, A>,
    ) -> Self {
        Self {
            name,
            summary,
            info: route.info,
            docs: route.docs,
            query: Q::SCHEMA,
            body: B::SCHEMA,
            answer: SchemaGenerator::subschema_for::<A>,
        }
    }
}

/// Adds the schema of one type and those of its members to a generator, and refers to it.
#[cfg(feature = "schemas")]
pub type AddSchema = fn(&mut SchemaGenerator) -> Schema;

/// A route's query or body, which may have a schema.
#[cfg(feature = "schemas")]
pub(super) trait Input {
    const SCHEMA: Option<AddSchema> = None;
}

#[cfg(feature = "schemas")]
impl Input for NoQuery {}

#[cfg(feature = "schemas")]
impl Input for NoBody {}

#[cfg(feature = "schemas")]
impl Input for Upload {}

#[cfg(feature = "schemas")]
impl<T: JsonSchema> Input for UrlQuery<T> {
    const SCHEMA: Option<AddSchema> = Some(T::json_schema);
}

#[cfg(feature = "schemas")]
impl<T: JsonSchema> Input for JsonBody<T> {
    const SCHEMA: Option<AddSchema> = Some(SchemaGenerator::subschema_for::<T>);
}
