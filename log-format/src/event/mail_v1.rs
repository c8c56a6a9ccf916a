//! Schema 1 of [`MailServerSet`]: no name for EHLO, and no OAuth. It is only read.
//!
//! Never edit these structs: a test decodes golden files of every schema.

use serde::Deserialize;

use super::{Encryption, MailServer, MailServerSet, Sealed};

#[derive(Deserialize)]
struct MailServer1 {
    host: String,
    port: u16,
    encryption: Encryption,
    user: String,
    password: Option<Sealed>,
    from: String,
    may_be_inside: bool,
}

#[derive(Deserialize)]
pub(crate) struct MailServerSet1 {
    after: Option<MailServer1>,
    before: Option<MailServer1>,
}

impl From<MailServer1> for MailServer {
    fn from(old: MailServer1) -> Self {
        let MailServer1 {
            host,
            port,
            encryption,
            user,
            password,
            from,
            may_be_inside,
        } = old;
        let ehlo_name = String::new();
        let oauth = None;
        Self {
            host,
            port,
            encryption,
            user,
            password,
            from,
            may_be_inside,
            ehlo_name,
            oauth,
        }
    }
}

impl From<MailServerSet1> for MailServerSet {
    fn from(MailServerSet1 { after, before }: MailServerSet1) -> Self {
        Self {
            after: after.map(MailServer::from),
            before: before.map(MailServer::from),
        }
    }
}
