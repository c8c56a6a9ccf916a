//! Requests and answers about attacks, blocks, lists and their settings.
