//! What several packages need of Linux.
