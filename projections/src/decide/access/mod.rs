//! Who may ask for what, and who is signed in.

pub(super) mod rights;
pub(super) mod sessions;
