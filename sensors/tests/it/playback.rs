//! Plays captures to an engine.

use std::path::{Path, PathBuf};

use sensors::{Engine, Finding, Note, PcapFile, Policy, ReadCapture, Statistics, Verdict};

/// The result of a capture.
pub(crate) struct Played {
    pub(crate) verdicts: Vec<Verdict>,
    pub(crate) notes: Vec<Note>,
    pub(crate) statistics: Statistics,
    /// The error that ended the reading early.
    pub(crate) stopped: Option<ReadCapture>,
}

/// Plays a file to a new engine with the default policy.
pub(crate) fn play(path: &Path) -> Played {
    play_with(path, Policy::default())
}

/// Plays a file to a new engine.
pub(crate) fn play_with(path: &Path, policy: Policy) -> Played {
    let mut engine = Engine::new(policy, [7; 16]);
    let mut findings = Vec::new();
    let mut stopped = None;
    match PcapFile::open(path) {
        Ok(mut file) => {
            while let Some(next) = file.next() {
                match next {
                    Ok(frame) => engine.process_frame(&frame, &mut findings),
                    Err(error) => {
                        stopped = Some(error);
                        break;
                    }
                }
            }
        }
        Err(error) => stopped = Some(error),
    }
    engine.finish_recording(&mut findings);
    let mut verdicts = Vec::new();
    let mut notes = Vec::new();
    for finding in findings {
        match finding {
            Finding::Attack(verdict) => verdicts.push(verdict),
            Finding::Note(note) => notes.push(note),
        }
    }
    Played {
        verdicts,
        notes,
        statistics: engine.statistics(),
        stopped,
    }
}

/// The verdicts among the findings.
pub(crate) fn verdicts_of(findings: Vec<Finding>) -> Vec<Verdict> {
    let verdict = |finding| match finding {
        Finding::Attack(verdict) => Some(verdict),
        Finding::Note(_) => None,
    };
    findings.into_iter().filter_map(verdict).collect()
}

/// A verdict on one line.
pub(crate) fn verdict_line(verdict: &Verdict) -> String {
    let Verdict {
        observed,
        seconds,
        packet,
        at,
        is_between_servers: _,
        spared: _,
    } = verdict;
    format!(
        "packet={packet} at={at} source={} port={} victim={}:{} attack={} rule={} evidence={} sanction={} scope={} \
         seconds={seconds} count={} known={} agent={:?}",
        observed.source,
        observed.source_port,
        observed.victim,
        observed.victim_port,
        observed.attack.name(),
        observed.rule.name(),
        observed.evidence.name(),
        observed.sanction.name(),
        observed.scope.name(),
        observed.count,
        observed.known_user_agent,
        observed.user_agent,
    )
}

/// The files of a folder, ordered by name.
pub(crate) fn sorted_files(folder: &Path) -> Vec<PathBuf> {
    let mut files: Vec<PathBuf> = std::fs::read_dir(folder)
        .map(|entries| {
            entries
                .filter_map(|entry| Some(entry.ok()?.path()))
                .collect()
        })
        .unwrap_or_default();
    files.sort();
    files
}

/// A folder of captures in `PALISADE_CAPTURES`. Without that variable the test is not run.
#[expect(
    clippy::disallowed_methods,
    reason = "a test is a shell: it asks where the recordings are"
)]
pub(crate) fn recordings_folder(folder: &str) -> Option<PathBuf> {
    let Some(root) = std::env::var_os("PALISADE_CAPTURES") else {
        crate::not_run::report(folder, "PALISADE_CAPTURES is not set");
        return None;
    };
    let path = Path::new(env!("CARGO_MANIFEST_DIR"))
        .join("..")
        .join(root)
        .join(folder);
    assert!(
        path.is_dir(),
        "PALISADE_CAPTURES: {} is not a folder",
        path.display()
    );
    Some(path)
}

/// The lines of a tab-separated table without its header.
#[expect(
    clippy::disallowed_methods,
    reason = "a test is a shell: it reads the table"
)]
pub(crate) fn read_table(path: &Path) -> Vec<Vec<String>> {
    let text = std::fs::read_to_string(path).unwrap();
    text.lines()
        .skip(1)
        .map(|line| line.split('\t').map(str::to_owned).collect())
        .collect()
}
