//! The sentences that the log stores as text alone, and to which the API assigns a code.
//!
//! The writer fills a template and the API recognises the same template, so the two cannot differ.
//! Logs keep what older versions have written, so a reworded template misses those sentences.

use std::fmt::Display;

/// A sentence that was recognised, with the values in its `{name}` and `{error}`.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Recognised<'a> {
    /// The sentence's code in the API.
    pub code: &'static str,
    /// The name that the sentence quotes, such as that of a pool.
    pub name: Option<&'a str>,
    /// The error that the sentence quotes.
    pub error: Option<&'a str>,
}

/// Defines an enum of sentences. Of several sentences in a text, the first in the enum wins, so
/// list those that quote an error first.
macro_rules! sentences {
    ($(#[$about:meta])* $name:ident { $($case:ident = $code:literal: $template:literal,)+ }) => {
        $(#[$about])*
        #[derive(Debug, Clone, Copy, PartialEq, Eq)]
        pub enum $name {
            $(#[doc = concat!("`` ", $template, " ``")] $case,)+
        }

        impl $name {
            /// The code and the template of each sentence.
            pub const ALL: &[(&str, &str)] = &[$(($code, $template)),+];

            /// The text of a sentence without values.
            pub const fn text(self) -> &'static str {
                match self {
                    $(Self::$case => $template,)+
                }
            }

            /// The text with these values in its braces, in their order.
            pub fn with(self, values: &[&dyn Display]) -> String {
                fill_template(self.text(), values)
            }

            /// Finds one of these sentences in a text.
            pub fn recognise(text: &str) -> Option<Recognised<'_>> {
                Self::ALL.iter().find_map(|(code, template)| match_template(code, template, text))
            }
        }
    };
}

sentences! {
    /// What a host lacks: the text of a `MissingPrerequisite`.
    PrerequisiteSentence {
        PoolClosed = "pool_closed": "pool {name} does not open: {error}",
        NoService = "no_service": "its engine service, which needs root, does not run",
        ServiceSilent = "service_silent": "its engine service does not answer",
        NoPool = "no_pool": "it has no pool of {name}",
        NotInstalled = "not_installed": "{name} is not installed",
        NoBtrfsTools = "no_btrfs_tools": "the tools of btrfs are not installed",
        ZfsOff = "zfs_off": "ZFS does not run",
        NoZfsModule = "no_zfs_module": "the running kernel has no module for ZFS",
    }
}

sentences! {
    /// Why a task or a server has failed: a part of the detail of a `Problem`.
    FailureSentence {
        NotLive = "not_live":
            "{} cannot move live to {name}; move it without --live, which restarts it: {error}",
        NeedsUefi = "needs_uefi": "the disk boots only with UEFI; use --firmware uefi",
        PoolExists = "pool_exists": "this host has a pool {name} already",
        NotPoolName = "not_pool_name":
            "{} is no name for a pool; use up to 31 of a-z, 0-9 and -, such as fast-1",
        PoolKeepsName = "pool_keeps_name": "this pool must keep its name; add `--name {name}`",
        PoolRemains = "pool_remains": "{} exists, but pools.json lists no such pool",
        NotBtrfs = "not_btrfs": "{} is not on btrfs; for a pool in a file, add `--loop 8G`",
        NotDataset = "not_dataset": "{} is no dataset of ZFS; name one that exists, such as tank/vps",
        DatasetTaken = "dataset_taken": "{} belongs to a pool already",
        NotAbsolute = "not_absolute": "is not a plain, absolute path",
        NotFolder = "not_folder": "is not a folder, or leads through a link",
        PathTaken = "path_taken": "belongs to the system or to a pool",
        PathUnsafe = "path_unsafe": "can be changed by other users",
        HoldsPool = "holds_pool":
            "is not empty: it holds a pool, which `palisade storage adopt` takes with its servers",
        NotEmpty = "not_empty":
            "{} is not empty; name an empty folder that only root can change, such as /srv/vps",
    }
}

sentences! {
    /// Why a copy did not build on the last recovery point: the `fallback` of a `Transfer`.
    FallbackSentence {
        IncrementalFailed = "incremental_failed": "the incremental copy failed, sending FULL: {error}",
        OlderBase = "older_base":
            "recovery point {} is no longer common with the target; continuing from {}",
        NoBase = "no_base":
            "recovery point {} is no longer common with the target; no common recovery point, sending FULL",
        AtTarget = "at_target": "the target has recovery point {} already",
    }
}

/// Splits a template into the text before its first placeholder, and each placeholder's name with
/// the text after it.
fn split_template(template: &str) -> (&str, impl Iterator<Item = (&str, &str)>) {
    let mut parts = template.split('{');
    (
        parts.next().unwrap_or_default(),
        parts.filter_map(|part| part.split_once('}')),
    )
}

fn fill_template(template: &str, values: &[&dyn Display]) -> String {
    let (start, rest) = split_template(template);
    debug_assert_eq!(template.matches('{').count(), values.len(), "{template}");
    rest.zip(values)
        .fold(start.to_owned(), |text, ((_, literal), value)| {
            format!("{text}{value}{literal}")
        })
}

fn match_template<'a>(code: &'static str, template: &str, text: &'a str) -> Option<Recognised<'a>> {
    let (start, rest) = split_template(template);
    let mut recognised = Recognised {
        code,
        name: None,
        error: None,
    };
    let mut text = text.split_once(start)?.1;
    for (placeholder, literal) in rest {
        let (value, after) = if literal.is_empty() {
            (text, "")
        } else {
            text.split_once(literal)?
        };
        match placeholder {
            "name" => recognised.name = Some(value),
            "error" => recognised.error = Some(value),
            _ => {}
        }
        text = after;
    }
    Some(recognised)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_sentence_is_recognised_with_its_values() {
        let check = |sentences: &[(&'static str, &str)],
                     recognise: fn(&str) -> Option<Recognised<'_>>| {
            for (code, template) in sentences {
                let placeholders = Vec::from_iter(
                    split_template(template)
                        .1
                        .map(|(placeholder, _)| format!("<{placeholder}>")),
                );
                let text = fill_template(
                    template,
                    &Vec::from_iter(
                        placeholders
                            .iter()
                            .map(|placeholder| placeholder as &dyn Display),
                    ),
                );
                let [name, error] =
                    ["<name>", "<error>"].map(|value| text.contains(value).then_some(value));
                assert_eq!(
                    recognise(&text),
                    Some(Recognised { code, name, error }),
                    "{text}"
                );
            }
            assert_eq!(recognise("a sentence of a newer version"), None);
        };
        check(PrerequisiteSentence::ALL, PrerequisiteSentence::recognise);
        check(FailureSentence::ALL, FailureSentence::recognise);
        check(FallbackSentence::ALL, FallbackSentence::recognise);
    }

    #[test]
    fn a_quoted_error_does_not_hide_the_sentence_around_it() {
        let text =
            PrerequisiteSentence::PoolClosed.with(&[&"fast", &PrerequisiteSentence::ZfsOff.text()]);
        let found = Recognised {
            code: "pool_closed",
            name: Some("fast"),
            error: Some("ZFS does not run"),
        };
        assert_eq!(PrerequisiteSentence::recognise(&text), Some(found));
    }
}
