//! Saves the state of a cluster. The state has the keys of all secrets, so it is never written to a
//! temporary file.

use std::io::{self, BufRead, BufReader, Read, Write};
use std::process::ChildStdin;
use std::sync::mpsc;
use std::thread;

use engine_protocol::session::MAX_BODY;
use log_format::event::Problem;
use log_format::ids::ClusterId;

use super::Repository;
use super::call::Call;
use super::failure::Failure;
use crate::problem::{IoContext, invalid};

/// The tag and the host name of every state of a cluster.
const STATE_TAG: &str = "palisade-state";
/// The options of `restic forget` that select which saved states of a cluster are kept.
const RETENTION: [&str; 2] = ["--keep-last=3", "--keep-within=14d"];
/// The maximum size of a state's first line, whose last word is the cluster's id.
const MAX_HEADING_BYTES: u64 = 128;

impl Repository<'_> {
    /// Stores a cluster's state as the file `state`, and removes that cluster's older states unless
    /// `keeps_all` is set. A new cluster never displaces the states of a lost one. `interrupt`
    /// makes a read of `state` fail.
    pub(crate) fn store_state(
        &self,
        state: impl Read + Send,
        keeps_all: bool,
        interrupt: impl FnOnce(),
    ) -> Result<(), Problem> {
        let mut state = BufReader::with_capacity(MAX_BODY, state);
        let mut heading = String::new();
        state
            .by_ref()
            .take(MAX_HEADING_BYTES)
            .read_line(&mut heading)
            .failed_to("receive the state")?;
        let cluster = heading
            .split_whitespace()
            .next_back()
            .and_then(ClusterId::parse);
        let cluster = cluster
            .ok_or_else(|| invalid("the first line of a state must end with a cluster's id"))?;
        let host = format!("--host={STATE_TAG}");
        let tags = format!("--tag={STATE_TAG},cluster={cluster}");
        let (sender, stdin_receiver) = mpsc::channel::<ChildStdin>();
        // restic would save a partial state at the end of its input. After a failure, keep the
        // input open until restic is terminated.
        let feed = move || {
            let mut input = stdin_receiver.recv().ok()?;
            let copy_result = input
                .write_all(heading.as_bytes())
                .and_then(|()| io::copy(&mut state, &mut input));
            if copy_result
                .as_ref()
                .is_err_and(|error| error.kind() != io::ErrorKind::BrokenPipe)
            {
                self.context.cancel();
            }
            copy_result.err().map(|_| input)
        };
        thread::scope(|scope| {
            let feeder = thread::Builder::new()
                .spawn_scoped(scope, feed)
                .failed_to("start a thread")?;
            let call =
                Call::writing(&["backup", "--stdin", "--stdin-filename=state", &host, &tags]);
            let result = self.run(
                &Call {
                    input: Some(sender),
                    ..call
                },
                &mut |_| {},
            );
            interrupt();
            let _restic_stdin = feeder.join();
            result
        })?;
        // A failure is ignored: a backup may have begun meanwhile, or the server may allow no
        // removal.
        let forget = Call::writing(&[&["forget", &host, &tags][..], &RETENTION].concat());
        if !keeps_all && let Err(Failure { problem, .. }) = self.run(&forget, &mut |_| {}) {
            tracing::info!("older states of the cluster stay in the repository for now: {problem}");
        }
        Ok(())
    }
}
