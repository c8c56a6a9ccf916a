//! Requests and answers about virtual servers and customers.
