//! The route table: every declared route with its handler.
//!
//! A handler is bound in the file of its resource; `RESOURCES` lists these files.

use api_types::routes::PREFIX;
use http::Method;
use percent_encoding::percent_decode_str;

use super::RESOURCES;
use super::call::PathValues;
use super::route::Binding;
use crate::error::{ApiError, Code};

/// Every route of the API.
pub(crate) fn routes() -> impl Iterator<Item = &'static Binding> {
    RESOURCES.into_iter().flatten()
}

/// The route for a request, and the values in its path. `HEAD` takes the route of `GET`, and the
/// server leaves out the body.
pub(super) fn find(
    method: &Method,
    path: &str,
) -> Result<(&'static Binding, PathValues), ApiError> {
    let method = if method == Method::HEAD {
        &Method::GET
    } else {
        method
    };
    let path = path.strip_prefix(PREFIX).unwrap_or_default();
    let candidates = routes().filter(|route| has_same_literal_prefix(route.path, path));
    let mut allowed = Vec::new();
    for (route, values) in
        candidates.filter_map(|route| Some((route, path_values(route.path, path)?)))
    {
        if route.method == *method {
            return Ok((route, values));
        }
        allowed.push(route.method.as_str());
    }
    if allowed.is_empty() {
        let advice =
            "no route has this path; /api/v1/openapi.json lists all routes once you have signed in";
        return Err(ApiError::new(Code::NotFound, advice));
    }
    let allowed = allowed.join(", ").replace("GET", "GET, HEAD");
    Err(
        ApiError::new(Code::MethodNotAllowed, format!("this path takes {allowed}"))
            .with_allowed_methods(allowed),
    )
}

/// Whether the path agrees with the pattern up to its first brace. This rules out most routes
/// within two bytes, at a fraction of the cost of splitting both.
fn has_same_literal_prefix(pattern: &str, path: &str) -> bool {
    let literal = pattern.bytes().take_while(|byte| *byte != b'{');
    literal
        .zip(path.bytes())
        .all(|(wanted, given)| wanted == given)
}

/// The values of the pattern's braces; `None` if the path does not match.
fn path_values(pattern: &'static str, path: &str) -> Option<PathValues> {
    let mut wanted = pattern.split('/');
    let mut given = path.split('/');
    let mut values = PathValues::new();
    loop {
        let (segment, text) = match (wanted.next(), given.next()) {
            (None, None) => return Some(values),
            (Some(segment), Some(text)) => (segment, text),
            (Some(_), None) | (None, Some(_)) => return None,
        };
        match segment
            .strip_prefix('{')
            .and_then(|rest| rest.strip_suffix('}'))
        {
            Some(name) if !text.is_empty() => {
                values.push((
                    name,
                    percent_decode_str(text).decode_utf8().ok()?.into_owned(),
                ));
            }
            None if segment == text => {}
            Some(_) | None => return None,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_declared_route_has_one_handler() {
        let name = |info: &api_types::routes::RouteInfo| (info.path, info.method.as_str());
        let mut declared = Vec::from_iter(api_types::routes::all().map(|route| name(&route.info)));
        let mut bound = Vec::from_iter(routes().map(|route| name(route)));
        declared.sort_unstable();
        bound.sort_unstable();
        assert_eq!(declared, bound);
    }

    #[test]
    fn every_route_is_found_by_its_method_and_path() {
        for route in routes() {
            let path = format!("{PREFIX}{}", route.path.replace(['{', '}'], "-"));
            assert_eq!(find(&route.method, &path).unwrap().0.path, route.path);
        }
    }

    #[test]
    fn path_values_are_decoded_and_named() {
        let values = path_values("/lists/{list}/{network}", "/lists/deny/192.0.2.0%2F24").unwrap();
        assert_eq!(
            values,
            [
                ("list", "deny".to_owned()),
                ("network", "192.0.2.0/24".to_owned())
            ]
        );
        assert_eq!(path_values("/summary", "/summary"), Some(vec![]));
        for other in [
            "/lists/deny",
            "/lists/deny/",
            "/lists/deny/1/2",
            "/feeds/deny/1",
            "/lists/deny/%ff",
        ] {
            assert_eq!(
                path_values("/lists/{list}/{network}", other),
                None,
                "{other}"
            );
        }
    }
}
