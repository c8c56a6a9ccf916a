//! Phrases that the sentences of all subjects use.

use log_format::event::{Actor, Text};

/// Names the author in a sentence, such as `Administrator "ada" did it.`
pub(crate) fn actor_sentence(by: &Actor, what: &str) -> String {
    format!("{} {what}.", capitalize(&actor_phrase(by)))
}

pub(crate) fn capitalize(text: &str) -> String {
    let mut letters = text.chars();
    letters.next().map_or_else(String::new, |first| {
        first.to_ascii_uppercase().to_string() + letters.as_str()
    })
}

pub(crate) fn counted(count: u64, what: &str) -> String {
    if count == 1 {
        format!("1 {what}")
    } else {
        format!("{count} {what}s")
    }
}

pub(crate) fn quoted_text(text: &Text) -> String {
    format!("\"{}\"", text.visible().replace('"', "'"))
}

pub(crate) fn quoted_name(text: &str) -> String {
    quoted_text(&Text::new(text.as_bytes()))
}

pub(crate) fn actor_phrase(actor: &Actor) -> String {
    match actor {
        Actor::System => "the cluster itself".to_owned(),
        Actor::Administrator(name) if name.as_bytes().contains(&b'@') => {
            format!("user {}", quoted_text(name))
        }
        Actor::Administrator(name) => format!("administrator {}", quoted_text(name)),
    }
}
