//! Untrusted texts and names in the form in which people see them.

use log_format::event::{Actor, Text};

/// Makes untrusted text from another host or a server safe to display.
pub fn escape_for_display(text: &str) -> String {
    if text
        .bytes()
        .all(|byte| matches!(byte, b' '..=b'~') && byte != b'\\')
    {
        return text.to_owned();
    }
    text.split_inclusive(|_| true)
        .map(|character| Text::new(character.as_bytes()).visible())
        .collect()
}

/// The name of a user, or `system`.
pub fn actor_name(actor: &Actor) -> String {
    match actor {
        Actor::System => "system".to_owned(),
        Actor::Administrator(name) => name.visible(),
    }
}
