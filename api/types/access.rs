//! Requests and answers about users, their rights and the audit log.
