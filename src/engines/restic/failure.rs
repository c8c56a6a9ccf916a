//! Classifies restic's error messages. Versions before 0.17 end nearly every failure with the exit
//! code 1, so the text decides.

use std::collections::{BTreeMap, VecDeque};
use std::time::Duration;

use engine_protocol::DAMAGE_PREFIX;
use log_format::event::{Problem, ProblemCode};

use super::location::Location;
use crate::problem::quoted;

/// How long restic may make no progress, or retry one request. By itself it retries for 15 minutes.
pub(super) const TIMEOUT: Duration = Duration::from_secs(120);
/// How often the first request to a repository may fail.
const MAX_TRIES_TO_OPEN: u32 = 2;
const MAX_LINES: usize = 16;
const MAX_LINE_CHARACTERS: usize = 300;
const MAX_RETRIED_REQUESTS: usize = 256;
/// Shorter secrets are not redacted, since the gaps in ordinary words would reveal them.
const MIN_HIDDEN_BYTES: usize = 4;
/// The exit code with which Go's runtime ends a program that has crashed.
const CRASHED: i32 = 2;
/// The exit code of `backup` for a snapshot that lacks files.
const INCOMPLETE: i32 = 3;
const RETRY: &str = " returned error, retrying";
/// How restic reports a file that it could not restore, in text and in JSON.
const SKIPPED_FILE: [&str; 2] = ["ignoring error for", r#""during":"restore""#];

/// restic's messages for a repository file that is missing or truncated.
const LOST_FILE: [&str; 7] = [
    "no such file",
    "does not exist",
    "eof",
    "too short",
    "(404)",
    "(416)",
    "not satisfiable",
];
/// The commands that remove files, and the additional messages with which a removal is refused.
const REMOVING_COMMANDS: [&str; 2] = ["unlock", "forget"];
const REMOVAL_REFUSALS: [&str; 6] = [
    "read-only file system",
    "operation not permitted",
    "permission denied",
    "(405)",
    "403 forbidden",
    "worm protected",
];

/// Each cause of failure, with the lower-case messages that indicate it. The first match wins.
const CAUSE_PATTERNS: [(Cause, &[&str]); 10] = [
    (Cause::WrongPassword, &["wrong password or no key found"]),
    (
        Cause::Full,
        &[
            "no space left",
            "quota exceeded",
            "insufficient storage",
            "(507)",
            "storage backend has reached",
        ],
    ),
    (Cause::Locked, &["repository is already locked"]),
    (Cause::Untrusted, &["host key verification failed", "x509:"]),
    (
        Cause::Refused,
        &[
            "(401)",
            "(403)",
            "access denied",
            "accessdenied",
            "access key id",
            "signature we calculated",
            "permission denied (",
        ],
    ),
    (
        Cause::Unreachable,
        &[
            "dial tcp",
            "connection refused",
            "connection reset",
            "connection lost",
            "connection closed",
            "timed out",
            "timeout",
            "no route to host",
            "network is unreachable",
            "could not resolve",
        ],
    ),
    (
        Cause::Absent,
        &[
            "repository does not exist",
            "<config/> does not exist",
            "config file: stat: the specified key does not exist",
            "the specified bucket does not exist",
            "config file: lstat: file does not exist",
            "/repository/config: no such file",
        ],
    ),
    (Cause::NoSession, &["unable to start the sftp session"]),
    (
        Cause::BadParent,
        &[
            "not found in the repository index",
            "is not known; the repo",
            "error loading snapshot",
        ],
    ),
    (
        Cause::Damaged,
        &[
            "repository contains errors",
            "repository could be damaged",
            "invalid data returned",
            "ciphertext verification failed",
            "pack id does not match",
            "unexpected file size",
            "not found in repository",
            "not found in index",
            "unknown blob",
            "loadindex returned errors",
        ],
    ),
];

/// Why a call of restic has failed.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Cause {
    WrongPassword,
    Full,
    Locked,
    /// The server's key or certificate is not the expected one.
    Untrusted,
    /// The server rejects the credentials.
    Refused,
    Unreachable,
    /// The server has answered that there is no repository.
    Absent,
    /// `ssh` has failed, and restic has exited without reporting the reason.
    NoSession,
    /// The parent snapshot of an incremental backup has lost data.
    BadParent,
    /// A file of the repository is lost or changed.
    Damaged,
    Stalled,
    /// A snapshot was saved without some files.
    Incomplete,
    Other,
}

#[derive(Debug)]
pub(super) struct Failure {
    pub(super) cause: Cause,
    pub(super) problem: Problem,
}

impl From<Problem> for Failure {
    fn from(problem: Problem) -> Self {
        Self {
            cause: Cause::Other,
            problem,
        }
    }
}

impl From<Failure> for Problem {
    fn from(failure: Failure) -> Self {
        failure.problem
    }
}

/// The last error messages of one call, without its secrets.
pub(super) struct Messages<'a> {
    location: &'a Location,
    command: &'a str,
    lines: VecDeque<(Option<Cause>, String)>,
    /// For each request that restic retries: when it first failed, and how often.
    retried: BTreeMap<String, (Duration, u32)>,
}

impl<'a> Messages<'a> {
    pub(super) const fn new(location: &'a Location, command: &'a str) -> Self {
        Self {
            location,
            command,
            lines: VecDeque::new(),
            retried: BTreeMap::new(),
        }
    }

    /// Records a line of error output. Returns whether it is pointless to keep waiting for restic.
    pub(super) fn record_and_should_abort(&mut self, line: &str, now: Duration) -> bool {
        // Cut out the name of a guest's file, which a check quotes. It could be a word such as
        // "timeout".
        let around_name = if self.command == "check" {
            line.split_once(": file \"").zip(line.rsplit_once('"'))
        } else {
            None
        };
        let line = &around_name.map_or_else(
            || line.to_owned(),
            |((before, _), (_, after))| format!("{}:{after}", before.trim()),
        );
        let cause = self.cause_in(&line.to_lowercase());
        let secrets = self
            .location
            .secrets
            .iter()
            .filter(|secret| secret.len() >= MIN_HIDDEN_BYTES);
        let text = secrets.fold(text_of(line), |text, secret| text.replace(secret, "***"));
        if self.lines.len() >= MAX_LINES {
            self.lines.pop_front();
        }
        if !text.trim().is_empty() {
            self.lines.push_back((
                cause,
                text.trim().chars().take(MAX_LINE_CHARACTERS).collect(),
            ));
        }
        let Some((request, _)) = line.split_once(RETRY) else {
            return SKIPPED_FILE.iter().any(|phrase| line.contains(phrase));
        };
        if self.retried.len() >= MAX_RETRIED_REQUESTS {
            self.retried.pop_last();
        }
        let (since, tries) = self.retried.entry(request.to_owned()).or_insert((now, 0));
        *tries += 1;
        matches!(cause, Some(Cause::Full | Cause::Refused | Cause::Untrusted))
            || (cause == Some(Cause::Damaged) && *tries > MAX_TRIES_TO_OPEN)
            || (request.contains("<config/") && *tries >= MAX_TRIES_TO_OPEN)
            || (*tries > MAX_TRIES_TO_OPEN && now.saturating_sub(*since) >= TIMEOUT / 2)
    }

    fn cause_in(&self, line: &str) -> Option<Cause> {
        let contains_any = |patterns: &[&str]| patterns.iter().any(|phrase| line.contains(phrase));
        let is_lost = contains_any(&["(<data/", "(<index/"])
            && !contains_any(&["save(<"])
            && contains_any(&LOST_FILE);
        (CAUSE_PATTERNS
            .iter()
            .find(|(_, patterns)| contains_any(patterns))
            .map(|(cause, _)| *cause))
        .or(
            (REMOVING_COMMANDS.contains(&self.command) && contains_any(&REMOVAL_REFUSALS))
                .then_some(Cause::Refused),
        )
        .or(is_lost.then_some(Cause::Damaged))
    }

    /// Whether a removal was refused. Before restic 0.19, `forget` exits with 0 even then.
    pub(super) fn has_refused_removal(&self) -> bool {
        REMOVING_COMMANDS.contains(&self.command)
            && self
                .lines
                .iter()
                .any(|(cause, _)| *cause == Some(Cause::Refused))
    }

    /// The failure of a call that has exited with this code, or was killed. `is_full` says that it
    /// wrote into a full folder.
    pub(super) fn failure(&self, exit_code: Option<i32>, is_full: bool) -> Failure {
        let line_of = |cause| {
            self.lines
                .iter()
                .rev()
                .find(|(other_cause, _)| *other_cause == Some(cause))
        };
        match CAUSE_PATTERNS.iter().find_map(|(cause, _)| line_of(*cause)) {
            // Quote the first line, which names a file. The last line is only a summary.
            Some((Some(cause @ (Cause::Damaged | Cause::BadParent)), line)) => {
                let first = self.lines.iter().find(|(other_cause, text)| {
                    *other_cause == Some(*cause) || text.starts_with("pack ")
                });
                self.failure_for(*cause, first.map_or(line, |(_, text)| text))
            }
            _ if exit_code == Some(INCOMPLETE) && self.command == "backup" => {
                self.failure_for(Cause::Incomplete, &self.main_message())
            }
            Some((Some(cause), line)) => self.failure_for(*cause, line),
            _ if exit_code == Some(CRASHED) && is_full => {
                self.failure_for(Cause::Full, &self.main_message())
            }
            Some(_) | None => self.failure_for(Cause::Other, &self.main_message()),
        }
    }

    pub(super) fn stall_failure(&self, is_full: bool) -> Failure {
        self.failure_for(
            if is_full { Cause::Full } else { Cause::Stalled },
            &self.main_message(),
        )
    }

    fn main_message(&self) -> String {
        // A stack trace may follow the message that matters.
        let is_fatal = |(_, line): &&(_, String)| line.starts_with("Fatal:");
        let last = self
            .lines
            .iter()
            .rev()
            .find(is_fatal)
            .or(self.lines.front());
        last.map_or_else(|| "no message".to_owned(), |(_, line)| line.clone())
    }

    fn failure_for(&self, cause: Cause, message: &str) -> Failure {
        let location = quoted(&self.location.display_address);
        let (code, detail) = match cause {
            Cause::WrongPassword => (
                ProblemCode::Invalid,
                format!("the password does not open the repository {location}"),
            ),
            Cause::Full => (
                ProblemCode::NoSpace,
                format!("the repository {location} is full; make room there"),
            ),
            Cause::Locked => (
                ProblemCode::EngineFailed,
                format!(
                    "another restic has locked the repository {location}; the lock of one that was killed \
                     ends after 30 minutes"
                ),
            ),
            Cause::Untrusted => (
                ProblemCode::Invalid,
                format!(
                    "the server of {location} is not trusted; check SFTP_HOST_KEY or CA_CERTIFICATE: {message}"
                ),
            ),
            Cause::Refused => (
                ProblemCode::Invalid,
                format!("the server of {location} refuses the keys or the request: {message}"),
            ),
            Cause::Unreachable => (
                ProblemCode::TargetUnreachable,
                format!("cannot reach the repository {location}: {message}"),
            ),
            Cause::NoSession => (
                ProblemCode::Invalid,
                format!(
                    "ssh cannot sign in at {location}; check the address, SFTP_HOST_KEY and SFTP_PRIVATE_KEY"
                ),
            ),
            Cause::Absent => (
                ProblemCode::Missing,
                format!("there is no repository at {location}"),
            ),
            Cause::Stalled => (
                ProblemCode::CopyTimeout,
                format!(
                    "the repository {location} has been silent for {} s: {message}",
                    TIMEOUT.as_secs()
                ),
            ),
            Cause::Incomplete => (
                ProblemCode::EngineFailed,
                format!("restic could not read all files of the server: {message}"),
            ),
            Cause::Damaged | Cause::BadParent => (
                ProblemCode::EngineFailed,
                format!("{DAMAGE_PREFIX} {location}: {message}"),
            ),
            Cause::Other => (
                ProblemCode::EngineFailed,
                format!("restic failed in {location}: {message}"),
            ),
        };
        Failure {
            cause,
            problem: Problem::new(code, detail),
        }
    }
}

/// The message in a line, which newer versions wrap in JSON.
fn text_of(line: &str) -> String {
    let json: serde_json::Value = serde_json::from_str(line).unwrap_or_default();
    let message = ["/message", "/error/message"]
        .iter()
        .find_map(|path| json.pointer(path)?.as_str());
    message.unwrap_or(line).to_owned()
}

#[cfg(test)]
mod tests {
    use engine_protocol::{Password, RepositoryAccess, RepositorySecrets};

    use super::*;

    #[test]
    fn a_crash_is_blamed_on_the_folder_only_if_that_is_full() {
        let secrets = RepositorySecrets {
            password: Password("sesame".to_owned()),
            variables: Vec::new(),
        };
        let access = RepositoryAccess {
            location: "/srv/repository".to_owned(),
            secrets,
        };
        let location = Location::parse(&access).unwrap();
        let mut messages = Messages::new(&location, "backup");
        messages.record_and_should_abort(
            "[signal SIGSEGV: segmentation violation code=0x1 addr=0x10]",
            Duration::ZERO,
        );
        assert_eq!(
            messages.failure(Some(CRASHED), true).problem.code,
            ProblemCode::NoSpace
        );
        assert!(
            messages
                .failure(Some(CRASHED), false)
                .problem
                .detail
                .contains("SIGSEGV")
        );
        assert_eq!(messages.failure(Some(1), true).cause, Cause::Other);
    }
}
