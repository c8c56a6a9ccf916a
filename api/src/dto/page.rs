//! Pages of lists, and the parameters that choose and sort their rows.

pub(crate) use api_types::List;
pub(crate) use api_types::cluster::Behind;
use log_format::event::AttackKind;
use projections::common::{Page, quoted, to_nfc};
use projections::protection::SortOrder;

use crate::error::ApiError;

const DEFAULT_PER_PAGE: usize = 50;
/// The maximum number of rows on a page, which keeps an answer below a quarter of a megabyte.
pub(crate) const MAX_PER_PAGE: usize = 200;
/// Selects every row. For lists whose length is bounded anyway.
pub(crate) const ALL: Page = Page {
    skip: 0,
    take: usize::MAX,
};

/// Parses the paging parameters. Pages count from 1.
pub(crate) fn parse(page: Option<usize>, per: Option<usize>) -> Result<Page, ApiError> {
    parse_up_to(MAX_PER_PAGE, page, per)
}

/// Like [`parse`], for a list whose pages may have up to `max_per_page` rows.
pub(crate) fn parse_up_to(
    max_per_page: usize,
    page: Option<usize>,
    per: Option<usize>,
) -> Result<Page, ApiError> {
    let page = page.unwrap_or(1);
    let per = per.unwrap_or(DEFAULT_PER_PAGE);
    if page == 0 {
        return Err(ApiError::invalid_parameter("page", "pages count from 1"));
    }
    if !(1..=max_per_page).contains(&per) {
        let reason = format!("{per} is not between 1 and {max_per_page}");
        return Err(ApiError::invalid_parameter("per", reason));
    }
    Ok(Page {
        skip: (page - 1).saturating_mul(per),
        take: per,
    })
}

/// Like [`parse`], but selects all rows unless the caller asks for a page.
pub(crate) fn parse_or_all(page: Option<usize>, per: Option<usize>) -> Result<Page, ApiError> {
    if page.or(per).is_some() {
        parse(page, per)
    } else {
        Ok(ALL)
    }
}

/// Reads a parameter that is one of these words; empty means that it is not given.
pub(crate) fn parse_word<'a>(
    parameter: &str,
    value: Option<&'a str>,
    words: &[&str],
) -> Result<Option<&'a str>, ApiError> {
    match value.filter(|value| !value.is_empty()) {
        Some(value) if !words.contains(&value) => Err(ApiError::invalid_parameter(
            parameter,
            format!(
                "{} is not known; use one of {}",
                quoted(value),
                words.join(", ")
            ),
        )),
        word => Ok(word),
    }
}

/// A substring to search for in names. Case is ignored, and a space matches a hyphen.
pub(crate) struct NameSearch(String);

impl NameSearch {
    pub(crate) fn new(query: &str) -> Self {
        Self(Self::normalise(query.trim()))
    }

    fn normalise(text: &str) -> String {
        to_nfc(&text.to_lowercase()).replace(' ', "-")
    }

    /// Whether `text` matches. An empty search matches everything.
    pub(crate) fn matches(&self, text: &str) -> bool {
        self.0.is_empty() || Self::normalise(text).contains(&self.0)
    }
}

/// Sorts rows by a key. Those with the same key keep their order, in both directions.
pub(crate) fn sort_rows<T, K: Ord>(rows: &mut [T], order: SortOrder, key: impl Fn(&T) -> K) {
    match order {
        SortOrder::Ascending => rows.sort_by_cached_key(key),
        SortOrder::Descending => rows.sort_by_cached_key(|row| std::cmp::Reverse(key(row))),
    }
}

/// Reads a sort order, such as `-since`: one of these names, with `-` in front for the largest
/// first.
pub(crate) fn parse_sort<T: Copy>(
    text: Option<&str>,
    default_sort: &str,
    choices: &[(&str, T)],
) -> Result<(T, SortOrder), ApiError> {
    let text = text.unwrap_or(default_sort);
    let (name, order) = match text.strip_prefix('-') {
        Some(name) => (name, SortOrder::Descending),
        None => (text, SortOrder::Ascending),
    };
    let chosen = choices.iter().find(|(choice, _)| *choice == name);
    chosen.map(|(_, sort)| (*sort, order)).ok_or_else(|| {
        let names: Vec<&str> = choices.iter().map(|(choice, _)| *choice).collect();
        let advice = format!(
            "use {}, with - in front for the largest first",
            names.join(" or ")
        );
        ApiError::invalid_parameter("sort", advice)
    })
}

/// Reads a type of attack; empty means any.
pub(crate) fn parse_attack_kind(name: Option<&str>) -> Result<Option<AttackKind>, ApiError> {
    let Some(name) = name.filter(|name| !name.is_empty()) else {
        return Ok(None);
    };
    AttackKind::from_name(name).map(Some).ok_or_else(|| {
        let names = AttackKind::ALL.map(AttackKind::name).join(", ");
        ApiError::invalid_parameter(
            "type",
            format!("'{name}' is not a type of attack; use one of {names}"),
        )
    })
}
