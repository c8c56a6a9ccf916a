//! What only the OpenAPI document says of a route. Names of shared parameters and errors are those
//! of `api/openapi/shared.json`.

use super::Route;

/// The differences from what a route's method, flags and types imply. The server's table leaves
/// them out, so they cost nothing in the program.
#[derive(Debug, Clone, Copy)]
pub struct Docs {
    pub operation_id: Option<&'static str>,
    pub reads: Option<Reads>,
    pub parameters: &'static [Parameter],
    pub without_parameters: &'static [&'static str],
    pub is_body_optional: bool,
    pub body_description: Option<&'static str>,
    pub body_media: &'static [&'static str],
    pub answer: Option<Success>,
    pub answer_media: &'static [&'static str],
    /// The name and the description of a header.
    pub answer_header: Option<(&'static str, &'static str)>,
    pub other_answer: Option<Success>,
    pub raw_json_schema: Option<&'static str>,
    pub errors: &'static [ErrorCase],
}

impl Docs {
    pub(super) const USUAL: Self = Self {
        operation_id: None,
        reads: None,
        parameters: &[],
        without_parameters: &[],
        is_body_optional: false,
        body_description: None,
        body_media: &[],
        answer: None,
        answer_media: &[],
        answer_header: None,
        other_answer: None,
        raw_json_schema: None,
        errors: &[],
    };
}

/// Which states of the read models a handler can show.
#[derive(Debug, Clone, Copy)]
pub enum Reads {
    Present,
    Past,
}

/// A successful response.
#[derive(Debug, Clone, Copy)]
pub struct Success {
    pub status: u16,
    pub description: &'static str,
    /// The name of the body's schema, if the body is not the route's answer.
    pub schema: Option<&'static str>,
}

/// A parameter that is no field of the route's query. Each has its name, then its description.
#[derive(Debug, Clone, Copy)]
pub enum Parameter {
    Shared(&'static str),
    Path(&'static str, &'static str),
    /// A value in the path with a schema of its own, which comes last, as JSON.
    PathWithSchema(&'static str, &'static str, &'static str),
    /// Replaces a field of the query, whose struct also serves other routes. The schema comes
    /// last, as JSON.
    Query(&'static str, &'static str, &'static str),
    /// An optional header. The schema comes last, as JSON.
    Header(&'static str, &'static str, &'static str),
}

/// An error, by its status, that differs from those that a route implies.
#[derive(Debug, Clone, Copy)]
pub enum ErrorCase {
    Never(u16),
    Shared(u16, &'static str),
    Described(u16, &'static str),
}

impl<Q, B, A> Route<Q, B, A> {
    /// Keeps a released id that differs from the constant's name.
    pub(super) const fn operation_id(mut self, id: &'static str) -> Self {
        self.docs.operation_id = Some(id);
        self
    }

    /// Adds the parameters and headers of a read of the read models.
    pub(super) const fn reads_present(mut self) -> Self {
        self.docs.reads = Some(Reads::Present);
        self
    }

    /// Like [`Self::reads_present`], and adds `?at=`.
    pub(super) const fn reads_past(mut self) -> Self {
        self.docs.reads = Some(Reads::Past);
        self
    }

    pub(super) const fn parameters(mut self, parameters: &'static [Parameter]) -> Self {
        self.docs.parameters = parameters;
        self
    }

    /// Leaves out implied parameters or fields of the query that the handler ignores.
    pub(super) const fn without_parameters(mut self, names: &'static [&'static str]) -> Self {
        self.docs.without_parameters = names;
        self
    }

    pub(super) const fn optional_body(mut self) -> Self {
        self.docs.is_body_optional = true;
        self
    }

    pub(super) const fn describe_body(mut self, description: &'static str) -> Self {
        self.docs.body_description = Some(description);
        self
    }

    /// The media types of a body that is not just JSON.
    pub(super) const fn body_media(mut self, media: &'static [&'static str]) -> Self {
        self.docs.body_media = media;
        self
    }

    /// The status of a success. Without this it is 200.
    pub(super) const fn answers(mut self, status: u16, description: &'static str) -> Self {
        self.docs.answer = Some(Success {
            status,
            description,
            schema: None,
        });
        self
    }

    /// The media types of an answer that is not just JSON.
    pub(super) const fn answer_media(mut self, media: &'static [&'static str]) -> Self {
        self.docs.answer_media = media;
        self
    }

    pub(super) const fn answer_header(
        mut self,
        name: &'static str,
        description: &'static str,
    ) -> Self {
        self.docs.answer_header = Some((name, description));
        self
    }

    /// A second kind of success, with the name of its schema if it has a body.
    pub(super) const fn or_answers(
        mut self,
        status: u16,
        schema: Option<&'static str>,
        description: &'static str,
    ) -> Self {
        self.docs.other_answer = Some(Success {
            status,
            description,
            schema,
        });
        self
    }

    /// The schema, as JSON, of an upload or a raw answer that is JSON.
    pub(super) const fn raw_json_schema(mut self, schema: &'static str) -> Self {
        self.docs.raw_json_schema = Some(schema);
        self
    }

    pub(super) const fn errors(mut self, errors: &'static [ErrorCase]) -> Self {
        self.docs.errors = errors;
        self
    }
}
