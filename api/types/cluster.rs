//! Requests and answers about hosts, the log, mail and the licence.
