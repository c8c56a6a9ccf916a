//! Sends one mail to an SMTP server, and records the dialogue.
//!
//! lettre writes the message and the commands and parses the replies. The connection is made here,
//! because it must go only to a checked address, and because lettre's own would not show the
//! dialogue.

use std::fmt::Display;
use std::io;
use std::net::{IpAddr, SocketAddr};
use std::sync::Arc;
use std::time::{Duration, UNIX_EPOCH};

use lettre::message::header::{HeaderName, HeaderValue};
use lettre::message::{Mailbox, MultiPart};
use lettre::transport::smtp::authentication::{Credentials, Mechanism};
use lettre::transport::smtp::commands::{Auth, Data, Ehlo, Mail, Quit, Rcpt, Starttls};
use lettre::transport::smtp::extension::{ClientId, Extension, MailParameter, ServerInfo};
use lettre::transport::smtp::response::Response;
use lettre::{Address, Message};
use log_format::event::{Encryption, FailureScope, MailServer, Text};
use log_format::time::Timestamp;
use projections::alerts::RenderedMail;
use rustls_pki_types::ServerName;
use tokio::io::{AsyncBufReadExt, AsyncReadExt, AsyncWriteExt, BufReader};
use tokio::net::TcpStream;
use tokio::time::timeout;
use tokio_rustls::TlsConnector;

use super::{CONNECT_TIMEOUT, Fetcher, Reason, Stream, Target, address, refusal};

/// The maximum size of one reply in bytes: many times the longest list of extensions.
const MAX_ANSWER_BYTES: u64 = 16_384;
/// The timeout of QUIT. The mail is delivered by then.
const QUIT_TIMEOUT: Duration = Duration::from_secs(1);
/// The maximum number of challenges during authentication. LOGIN has two.
const MAX_CHALLENGES: usize = 3;

/// A mail and the server through which it is sent.
pub struct OutgoingMail<'a> {
    pub server: &'a MailServer,
    /// The account's password in clear text, or the access token if it uses OAuth.
    pub password: Option<String>,
    /// This machine's hostname.
    pub hostname: &'a str,
    /// The recipient.
    pub to: &'a str,
    pub letter: &'a RenderedMail,
    /// The Message-ID, without the angle brackets.
    pub id: &'a str,
    /// The time for the Date header.
    pub at: Timestamp,
}

/// A message was not delivered, or may not have been.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Undelivered {
    /// What the failure means for the next attempts.
    pub failure_scope: FailureScope,
    /// The human-readable reason.
    pub reason: String,
    /// How long the server asks to wait before the next attempt.
    pub retry_after: Option<Duration>,
}

impl Undelivered {
    /// A failure after which the server accepts no message for now.
    pub fn by_server(reason: impl Display) -> Self {
        Self {
            failure_scope: FailureScope::Server,
            reason: reason.to_string(),
            retry_after: None,
        }
    }

    /// A failure after which this message can never be sent.
    pub fn permanent(reason: impl Display) -> Self {
        Self {
            failure_scope: FailureScope::Final,
            ..Self::by_server(reason)
        }
    }

    /// A failure after which this message waits, while others are still sent.
    pub fn temporary(reason: impl Display) -> Self {
        Self {
            failure_scope: FailureScope::Message,
            ..Self::by_server(reason)
        }
    }
}

impl Fetcher {
    /// Sends a mail. `dialogue` gets the lines of both sides, without the password and the body.
    pub async fn send_mail(
        &self,
        mail: OutgoingMail<'_>,
        within: Duration,
        dialogue: &mut Vec<String>,
    ) -> Result<(), Undelivered> {
        // A server may greet after minutes (RFC 5321, 4.5.3.2.1); one that expects TLS never does.
        let Ok(sent) = timeout(within, self.run_dialogue(&mail, within * 2 / 3, dialogue)).await
        else {
            return Err(Undelivered::by_server(format!(
                "the server did not finish within {} s",
                within.as_secs()
            )));
        };
        let mut session = sent?;
        drop(timeout(QUIT_TIMEOUT, session.send_command(Quit)).await);
        Ok(())
    }

    async fn run_dialogue<'a>(
        &self,
        mail: &OutgoingMail<'_>,
        greeting_timeout: Duration,
        dialogue: &'a mut Vec<String>,
    ) -> Result<Session<'a>, Undelivered> {
        let server = mail.server;
        let from: Address = server
            .from
            .parse()
            .map_err(|_| Undelivered::by_server("the sender is not an address"))?;
        let to: Address = mail
            .to
            .parse()
            .map_err(|_| Undelivered::permanent("the recipient is not an address"))?;
        let body = format_mail(mail, &from, &to)?;
        let (tcp, peer) = self
            .connect_to_mail_server(server)
            .await
            .map_err(Undelivered::by_server)?;
        dialogue.push(format!("* connected to {peer}"));
        let hello = Ehlo::new(ehlo_name(
            mail,
            tcp.local_addr().map_err(connection_error)?.ip(),
        ));
        let mut session = Session {
            stream: BufReader::new(Box::new(tcp)),
            dialogue,
        };
        if server.encryption == Encryption::Tls {
            session = self.start_tls(session, server).await?;
        }
        let no_greeting_error = || {
            let advice = if server.encryption == Encryption::Tls {
                ""
            } else {
                "; port 465 needs the encryption tls"
            };
            Undelivered::by_server(format!(
                "the server sends no greeting in {} s{advice}",
                greeting_timeout.as_secs()
            ))
        };
        require_positive(
            timeout(greeting_timeout, session.read_reply())
                .await
                .map_err(|_| no_greeting_error())??,
        )?;
        let mut server_info = session.send_ehlo(&hello).await?;
        if server.encryption == Encryption::Starttls {
            if !server_info.supports_feature(Extension::StartTls) {
                return Err(Undelivered::by_server(
                    "the server offers no STARTTLS, so nothing was sent to it",
                ));
            }
            require_positive(session.send_command(Starttls).await?)?;
            session = self.start_tls(session, server).await?;
            server_info = session.send_ehlo(&hello).await?;
        }
        if let Some(password) = mail.password.clone() {
            let is_private_peer =
                self.is_allowed(peer.ip()) || address::special_purpose(peer.ip()).is_some();
            if server.encryption == Encryption::None && !is_private_peer {
                return Err(Undelivered::by_server(
                    "the password would cross the internet unencrypted; use tls or starttls",
                ));
            }
            let credentials = Credentials::new(server.user.clone(), password);
            match server.oauth {
                Some(_) => {
                    session
                        .sign_in_with_token(&server_info, credentials)
                        .await?
                }
                None => session.sign_in(&server_info, credentials).await?,
            }
        }
        let needs_utf8 = !server.from.is_ascii() || !mail.to.is_ascii();
        if needs_utf8 && !server_info.supports_feature(Extension::SmtpUtfEight) {
            return Err(Undelivered::permanent(
                "the server takes only addresses of ASCII letters",
            ));
        }
        let parameters = needs_utf8
            .then_some(MailParameter::SmtpUtfEight)
            .into_iter()
            .collect();
        require_positive(
            session
                .send_command(Mail::new(Some(from), parameters))
                .await?,
        )?;
        session
            .send_recipient_and_body(to, &body)
            .await
            .map(|()| session)
    }

    async fn connect_to_mail_server(
        &self,
        server: &MailServer,
    ) -> Result<(TcpStream, SocketAddr), Reason> {
        let target = Target {
            uri: hyper::Uri::default(),
            host: server.host.clone(),
        };
        let mut last_error = Reason::NoUrl;
        for address in self
            .for_server(server.may_be_inside)
            .resolve(&target)
            .await?
        {
            let address = SocketAddr::new(address, server.port);
            match timeout(CONNECT_TIMEOUT, TcpStream::connect(address))
                .await
                .unwrap_or_else(|elapsed| Err(elapsed.into()))
            {
                Ok(tcp) => return Ok((tcp, address)),
                Err(source) => last_error = Reason::Connect { address, source },
            }
        }
        Err(last_error)
    }

    /// Starts TLS. Unread bytes from before it are dropped, since an attacker may have injected
    /// them.
    async fn start_tls<'a>(
        &self,
        session: Session<'a>,
        server: &MailServer,
    ) -> Result<Session<'a>, Undelivered> {
        let Session { stream, dialogue } = session;
        let tls = TlsConnector::from(Arc::new(self.tls_config().map_err(Undelivered::by_server)?));
        let name = ServerName::try_from(server.host.clone()).map_err(Undelivered::by_server)?;
        let stream = tls
            .connect(name, stream.into_inner())
            .await
            .map_err(|error| {
                let advice = match error.get_ref().and_then(|inner| inner.downcast_ref()) {
                    Some(rustls::Error::InvalidCertificate(_)) => {
                        "check the name, or name the certificate or its authority in outside.ca"
                    }
                    _ => "port 587 needs the encryption starttls",
                };
                Undelivered::by_server(format!("TLS failed ({advice}): {error}"))
            })?;
        dialogue.push(format!(
            "* TLS is on, with a valid certificate for {}",
            server.host
        ));
        Ok(Session {
            stream: BufReader::new(Box::new(stream)),
            dialogue,
        })
    }
}

struct Session<'a> {
    stream: BufReader<Box<dyn Stream>>,
    dialogue: &'a mut Vec<String>,
}

impl Session<'_> {
    async fn send_ehlo(&mut self, hello: &Ehlo) -> Result<ServerInfo, Undelivered> {
        let answer = require_positive(self.send_command(hello).await?)?;
        // Keywords are case-insensitive (RFC 5321, 2.4), but lettre knows them only in capitals.
        let answer = Response::new(
            answer.code(),
            answer.message().map(str::to_uppercase).collect(),
        );
        ServerInfo::from_response(&answer).map_err(Undelivered::by_server)
    }

    /// Authenticates with an OAuth token. Google explains a refusal in a challenge, and ends the
    /// exchange after an empty line.
    async fn sign_in_with_token(
        &mut self,
        server_info: &ServerInfo,
        credentials: Credentials,
    ) -> Result<(), Undelivered> {
        if !server_info.supports_auth_mechanism(Mechanism::Xoauth2) {
            return Err(Undelivered::by_server(
                "the server offers no sign-in with OAuth 2 (XOAUTH2) here",
            ));
        }
        let first =
            Auth::new(Mechanism::Xoauth2, credentials, None).map_err(Undelivered::by_server)?;
        let mut answer = self
            .send(
                first.to_string().as_bytes(),
                "AUTH XOAUTH2 (hidden)".to_owned(),
            )
            .await?;
        if answer.has_code(334) {
            // 334 is a challenge, which here explains a refusal.
            answer = self.send(b"\r\n", String::new()).await?;
        }
        if answer.has_code(334) {
            return Err(Undelivered::by_server(
                "the server does not end the sign-in",
            ));
        }
        require_positive(answer).map(drop)
    }

    async fn sign_in(
        &mut self,
        server_info: &ServerInfo,
        credentials: Credentials,
    ) -> Result<(), Undelivered> {
        let mechanism = server_info
            .get_auth_mechanism(&[Mechanism::Plain, Mechanism::Login])
            .ok_or_else(|| {
                Undelivered::by_server(
                    "the server offers no sign-in by password here; use encryption, or no user",
                )
            })?;
        let first =
            Auth::new(mechanism, credentials.clone(), None).map_err(Undelivered::by_server)?;
        let mut answer = self
            .send(
                first.to_string().as_bytes(),
                format!("AUTH {mechanism} (hidden)"),
            )
            .await?;
        for _ in 0..MAX_CHALLENGES {
            if !answer.has_code(334) {
                return require_positive(answer).map(drop);
            }
            let next = Auth::new_from_response(mechanism, credentials.clone(), &answer)
                .map_err(Undelivered::by_server)?;
            answer = self
                .send(next.to_string().as_bytes(), "(hidden)".to_owned())
                .await?;
        }
        Err(Undelivered::by_server(
            "the server does not end the sign-in",
        ))
    }

    /// Sends the recipient and the body. From here on, a refusal may be about this mail and not
    /// about the server.
    async fn send_recipient_and_body(
        &mut self,
        to: Address,
        body: &[u8],
    ) -> Result<(), Undelivered> {
        let check_reply = |answer: Response| {
            let setback = refusal::failure_scope(answer.code().into(), &reply_text(&answer));
            require_positive(answer)
                .map(drop)
                .map_err(|refused| Undelivered {
                    failure_scope: setback,
                    ..refused
                })
        };
        check_reply(self.send_command(Rcpt::new(to, Vec::new())).await?)?;
        check_reply(self.send_command(Data).await?)?;
        check_reply(
            self.send(
                &dot_stuffed(body),
                format!("(the mail, {} bytes)", body.len()),
            )
            .await?,
        )
    }

    async fn send_command(&mut self, command: impl Display) -> Result<Response, Undelivered> {
        let line = command.to_string();
        self.send(line.as_bytes(), line.trim_end().to_owned()).await
    }

    async fn send(&mut self, bytes: &[u8], logged_line: String) -> Result<Response, Undelivered> {
        self.dialogue.push(format!("> {logged_line}"));
        self.stream
            .write_all(bytes)
            .await
            .map_err(connection_error)?;
        self.stream.flush().await.map_err(connection_error)?;
        self.read_reply().await
    }

    async fn read_reply(&mut self) -> Result<Response, Undelivered> {
        let mut limited = (&mut self.stream).take(MAX_ANSWER_BYTES);
        let mut answer = String::new();
        loop {
            let mut line = Vec::new();
            limited
                .read_until(b'\n', &mut line)
                .await
                .map_err(connection_error)?;
            if !line.ends_with(b"\n") {
                return Err(connection_error(io::ErrorKind::UnexpectedEof.into()));
            }
            let printable = Text::new(line.trim_ascii_end()).visible();
            self.dialogue.push(format!("< {printable}"));
            // lettre requires a space after the code even if no text follows.
            answer.push_str(&format!("{printable:4}\r\n"));
            if line.get(3) != Some(&b'-') {
                return answer.parse().map_err(|_| {
                    Undelivered::by_server("the server does not speak SMTP; check the port")
                });
            }
        }
    }
}

fn require_positive(answer: Response) -> Result<Response, Undelivered> {
    if answer.is_positive() {
        return Ok(answer);
    }
    let text = reply_text(&answer);
    let advice = refusal::advice(&text)
        .map(|advice| format!("{advice}; "))
        .unwrap_or_default();
    Err(Undelivered::by_server(format!(
        "{advice}the server says {} {text}",
        answer.code()
    )))
}

fn reply_text(answer: &Response) -> String {
    Vec::from_iter(answer.message()).join(" ")
}

/// The name in EHLO: that of the settings, a full hostname, or the address (RFC 5321, 4.1.4).
fn ehlo_name(mail: &OutgoingMail<'_>, address: IpAddr) -> ClientId {
    let is_hostname_byte = |byte: u8| byte.is_ascii_alphanumeric() || b".-".contains(&byte);
    let is_public = |(_, last): (&str, &str)| !["", "local", "localdomain"].contains(&last);
    let is_fully_qualified = mail.hostname.bytes().all(is_hostname_byte)
        && mail.hostname.rsplit_once('.').is_some_and(is_public);
    match address {
        _ if !mail.server.ehlo_name.is_empty() => ClientId::Domain(mail.server.ehlo_name.clone()),
        _ if is_fully_qualified => ClientId::Domain(mail.hostname.to_owned()),
        IpAddr::V4(address) => ClientId::Ipv4(address),
        IpAddr::V6(address) => ClientId::Ipv6(address),
    }
}

fn connection_error(error: io::Error) -> Undelivered {
    Undelivered::by_server(format!("the server broke off: {error}"))
}

/// The mail with its headers, as text and as HTML.
fn format_mail(
    mail: &OutgoingMail<'_>,
    from: &Address,
    to: &Address,
) -> Result<Vec<u8>, Undelivered> {
    let OutgoingMail { letter, id, at, .. } = mail;
    // This header suppresses out-of-office replies (RFC 3834).
    let automatic = HeaderValue::new(
        HeaderName::new_from_ascii_str("Auto-Submitted"),
        "auto-generated".to_owned(),
    );
    let message = Message::builder()
        .from(Mailbox::new(Some("Palisade".to_owned()), from.clone()))
        .to(Mailbox::new(None, to.clone()))
        .subject(&letter.subject)
        .date(UNIX_EPOCH + Duration::from_nanos(at.nanos()))
        .message_id(Some(format!("<{id}>")))
        .raw_header(automatic)
        .multipart(MultiPart::alternative_plain_html(
            letter.text(),
            letter.html(),
        ));
    message
        .map(|message| message.formatted())
        .map_err(Undelivered::permanent)
}

/// Prepares a body for DATA by dot-stuffing: a line that begins with a dot gets another one (RFC
/// 5321, 4.5.2).
fn dot_stuffed(body: &[u8]) -> Vec<u8> {
    let mut data = Vec::new();
    for line in body.split_inclusive(|byte| *byte == b'\n') {
        data.extend(line.first().filter(|first| **first == b'.'));
        data.extend(line);
    }
    data.extend(if body.ends_with(b"\r\n") {
        &b".\r\n"[..]
    } else {
        b"\r\n.\r\n"
    });
    data
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn no_line_of_a_body_ends_the_mail() {
        assert_eq!(dot_stuffed(b"a\r\n.\r\n.b\r\n"), b"a\r\n..\r\n..b\r\n.\r\n");
        assert_eq!(dot_stuffed(b"a"), b"a\r\n.\r\n");
    }

    #[tokio::test]
    async fn keywords_have_no_case() {
        let (ours, mut theirs) = tokio::io::duplex(1_024);
        theirs
            .write_all(b"250-mail.test\r\n250-starttls\r\n250 auth xoauth2\r\n")
            .await
            .unwrap();
        let mut session = Session {
            stream: BufReader::new(Box::new(ours)),
            dialogue: &mut Vec::new(),
        };
        let offers = session
            .send_ehlo(&Ehlo::new(ClientId::Domain("pbx.test".to_owned())))
            .await
            .unwrap();
        assert!(
            offers.supports_feature(Extension::StartTls)
                && offers.supports_auth_mechanism(Mechanism::Xoauth2)
        );
    }

    #[tokio::test]
    async fn answers_are_read_whole_and_shown_safely() {
        let endless = "250-more\r\n".repeat(10_000);
        for (sent, code, last_line) in [
            ("250-one\r\n250 two\r\n", Some(250), "< 250 two"),
            ("220\n", Some(220), "< 220"),
            ("550 no \u{1b}[2J\r\n", Some(550), "< 550 no \\u001b[2J"),
            ("SSH-2.0-OpenSSH\r\n", None, "< SSH-2.0-OpenSSH"),
            (&endless, None, "< 250-more"),
        ] {
            let mut dialogue = Vec::new();
            let stream = io::Cursor::new(sent.as_bytes().to_vec());
            let heard = Session {
                stream: BufReader::new(Box::new(stream)),
                dialogue: &mut dialogue,
            }
            .read_reply()
            .await;
            assert_eq!(
                heard.ok().map(|answer| u16::from(answer.code())),
                code,
                "{last_line}"
            );
            assert_eq!(dialogue.last().unwrap(), last_line);
        }
    }
}
