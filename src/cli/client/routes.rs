//! Paths and methods of requests, taken from the declarations in `api_types::routes`.
//!
//! Both macros take the name of a route and one value for each parameter of its path. A wrong
//! number of values does not compile.

use std::fmt::Display;

use super::percent_encoded;

/// The path of a `GET` route, as in `api_path!(SHOW_SERVER, name)`.
#[macro_export]
macro_rules! api_path {
    ($route:ident $(, $value:expr)* $(,)?) => {{
        const _: () = assert!(
            ::api_types::routes::$route.info.method.is_safe(),
            "this route is a change; use api_change!"
        );
        $crate::api_path!(@fill $route $(, $value)*)
    }};
    (@fill $route:ident $(, $value:expr)*) => {{
        const _: () = assert!(
            ::api_types::routes::$route.info.parameter_count()
                == <[&str]>::len(&[$(stringify!($value)),*]),
            "give one value for each parameter of the route's path"
        );
        ::api_types::routes::$route
            .info
            .path_with(&[$($crate::client::Segment::segment(&$value)),*])
    }};
}

/// A [`ChangeRequest`] for a route that is no `GET`, as in `api_change!(START_SERVER, name)`.
#[macro_export]
macro_rules! api_change {
    ($route:ident $(, $value:expr)* $(,)?) => {{
        const _: () = assert!(
            !::api_types::routes::$route.info.method.is_safe(),
            "this route only reads; use api_path!"
        );
        $crate::client::ChangeRequest {
            method: ::api_types::routes::$route.info.method.as_str(),
            path: $crate::api_path!(@fill $route $(, $value)*),
        }
    }};
}

/// The method and the path of a change, with its query if it has one.
#[derive(Debug, Clone)]
pub struct ChangeRequest {
    pub method: &'static str,
    pub path: String,
}

impl ChangeRequest {
    /// Adds parameters that are already encoded, such as `purge=true&wait=5`. They may be empty.
    #[must_use]
    pub fn with_query(mut self, parameters: &str) -> Self {
        if !parameters.is_empty() {
            let separator = if self.path.contains('?') { '&' } else { '?' };
            self.path.push(separator);
            self.path.push_str(parameters);
        }
        self
    }
}

/// A value for a parameter of a path. It is percent-encoded, unless it is [`Unencoded`].
pub trait Segment {
    fn segment(&self) -> String;
}

impl<T: Display> Segment for T {
    fn segment(&self) -> String {
        percent_encoded(&self.to_string())
    }
}

/// A value that stands in a path as it is, for example an IPv6 address with its colons.
#[derive(Debug)]
pub struct Unencoded<T>(pub T);

impl<T: Display> Segment for Unencoded<T> {
    fn segment(&self) -> String {
        self.0.to_string()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn values_fill_the_parameters_in_order() {
        assert_eq!(api_path!(LIST_SERVERS), "/vps");
        assert_eq!(api_path!(SHOW_RUN, "a/b", 7), "/schedules/a%2Fb/runs/7");
        assert_eq!(api_path!(EXPLAIN_ADDRESS, Unencoded("::1")), "/ip/::1");
    }

    #[test]
    fn a_change_has_the_method_of_its_route_and_one_query() {
        let request = api_change!(DELETE_SERVER, "pbx1")
            .with_query("")
            .with_query("purge=true")
            .with_query("confirm=true");
        assert_eq!(request.method, "DELETE");
        assert_eq!(request.path, "/vps/pbx1?purge=true&confirm=true");
    }
}
