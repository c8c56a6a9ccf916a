//! The log's writer alone, without cluster and network: its rate of syncs compared with that of the
//! disk, and the events per second that it makes durable when many wait at once.

use std::collections::VecDeque;
use std::fs::{self, File, OpenOptions};
use std::os::unix::fs::FileExt;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::mpsc::{Receiver, sync_channel};
use std::time::{Duration, Instant};

use anyhow::Context;
use consensus::core::PersistRequest;
use consensus::rt::writer::Writer;
use log_format::disk::StdDisk;
use log_format::ids::{ClusterId, HostId, Incarnation, LogIndex, Term};
use log_format::time::Timestamp;
use log_format::wal::{
    ConfState, Durability, EntryKind, FileStamp, HardState, LogEntry, SpareProgress, Wal,
    WalIdentity, WalOptions, WalSetup,
};
use serde::Serialize;

use super::measurement::{self, Times, median, micros, rounded};

/// Bytes per sync of the raw rate: a block, the smallest write of the log.
const BLOCK_BYTES: usize = 4_096;
/// The raw file is as long as one of the log's.
const RAW_BYTES: u64 = WalOptions::FILE_BYTES;
/// Bytes of an event.
const EVENT_BYTES: usize = 256;
/// Numbers of events in flight, measured in turn.
const PRODUCERS: [usize; 2] = [1, 64];

/// Time slices of each contender per round, so that a short disturbance affects all of them.
const SLICES: u32 = 8;

/// A measured writer. The contenders run in alternating time slices.
trait Contender {
    /// Runs for this time.
    fn run_slice(&mut self, span: Duration, measured: &mut Measured) -> anyhow::Result<()>;
}

/// The result of one contender's slices in a round.
#[derive(Default)]
struct Measured {
    spent: Duration,
    times: Times,
}

impl Measured {
    #[expect(clippy::cast_precision_loss, reason = "no benchmark counts to 2^52")]
    fn per_second(&self) -> f64 {
        self.times.count() as f64 / self.spent.as_secs_f64().max(1e-9)
    }
}

/// Measures the disk and the writer alternately, and prints the results.
pub(super) fn run(folder: &Path, span: Duration, rounds: usize) -> anyhow::Result<()> {
    let folder = Folder::new(folder)?;
    let mut contenders: Vec<Box<dyn Contender>> = vec![Box::new(RawFile::new(&folder.0)?)];
    for producers in PRODUCERS {
        contenders.push(Box::new(Producers::new(&folder.0, producers)?));
    }
    let mut measured: Vec<Vec<Measured>> = Vec::new();
    for _ in 0..rounds {
        let mut round: Vec<Measured> = contenders.iter().map(|_| Measured::default()).collect();
        for _ in 0..SLICES {
            for (contender, measured) in contenders.iter_mut().zip(&mut round) {
                contender.run_slice(span / SLICES, measured)?;
            }
        }
        measured.push(round);
    }
    print_contender("raw-syncs", &mut measured, 0, None);
    for (contender, producers) in (1..).zip(PRODUCERS) {
        let ratios = measured.iter().filter_map(|round| {
            Some(round.get(contender)?.per_second() / round.first()?.per_second())
        });
        let ratio = rounded(median(&ratios.collect::<Vec<_>>()), 3);
        print_contender(
            "writer-events",
            &mut measured,
            contender,
            Some(WriterMeasurement {
                producers,
                ratio_to_raw_syncs: ratio,
            }),
        );
    }
    Ok(())
}

#[derive(Serialize)]
struct ContenderMeasurement {
    #[serde(flatten)]
    writer: Option<WriterMeasurement>,
    per_second: f64,
    rounds: Vec<f64>,
    p50_us: f64,
    p99_us: f64,
}

#[derive(Serialize)]
struct WriterMeasurement {
    producers: usize,
    ratio_to_raw_syncs: f64,
}

/// Prints the medians of a contender's rounds.
fn print_contender(
    name: &str,
    rounds: &mut [Vec<Measured>],
    contender: usize,
    writer: Option<WriterMeasurement>,
) {
    let mut rates = Vec::new();
    let mut medians = Vec::new();
    let mut p99s = Vec::new();
    for round in rounds
        .iter_mut()
        .filter_map(|round| round.get_mut(contender))
    {
        rates.push(round.per_second());
        medians.push(round.times.percentile_per_mille(500).as_secs_f64());
        p99s.push(round.times.percentile_per_mille(990).as_secs_f64());
    }
    let time = |times: &[f64]| micros(Duration::from_secs_f64(median(times)));
    let measurement = ContenderMeasurement {
        writer,
        per_second: rounded(median(&rates), 0),
        rounds: rates.iter().map(|rate| rounded(*rate, 0)).collect(),
        p50_us: time(&medians),
        p99_us: time(&p99s),
    };
    measurement::print(name, measurement);
}

/// A folder that is removed when dropped.
struct Folder(PathBuf);

impl Folder {
    fn new(parent: &Path) -> anyhow::Result<Self> {
        let path = parent.join(format!("palisade-bench-{}", std::process::id()));
        fs::create_dir(&path).with_context(|| format!("create {}", path.display()))?;
        Ok(Self(path))
    }
}

impl Drop for Folder {
    fn drop(&mut self) {
        let _ = fs::remove_dir_all(&self.0); // The user sees the folder if it stays.
    }
}

/// Writes one block after the other with a sync each, which is the fastest possible way.
struct RawFile {
    file: File,
    offset: u64,
}

impl RawFile {
    fn new(folder: &Path) -> anyhow::Result<Self> {
        let path = folder.join("raw");
        let file = OpenOptions::new()
            .read(true)
            .write(true)
            .create_new(true)
            .open(path)?;
        let zeros = vec![0; 1 << 20];
        for offset in (0..RAW_BYTES).step_by(zeros.len()) {
            file.write_all_at(&zeros, offset)?;
        }
        file.sync_all()?;
        Ok(Self { file, offset: 0 })
    }
}

impl Contender for RawFile {
    fn run_slice(&mut self, span: Duration, measured: &mut Measured) -> anyhow::Result<()> {
        let block = [0x5a; BLOCK_BYTES];
        let started = Instant::now();
        while started.elapsed() < span {
            let write_started = Instant::now();
            self.file
                .write_all_at(&block, self.offset)
                .context("write a block")?;
            self.file.sync_data().context("sync a block")?;
            measured.times.push(write_started.elapsed());
            self.offset = (self.offset + BLOCK_BYTES as u64) % RAW_BYTES;
        }
        measured.spent += started.elapsed();
        Ok(())
    }
}

/// The real writer on a new log, with a fixed number of events in flight.
struct Producers {
    writer: Writer,
    woken: Receiver<()>,
    producers: usize,
    submitted: u64,
}

impl Producers {
    fn new(folder: &Path, producers: usize) -> anyhow::Result<Self> {
        let data = folder.join(format!("log-{producers}"));
        let members = ConfState::new([HostId::new(1)], []);
        let mut wal = Wal::create(Arc::new(StdDisk), &data, setup(), members)?;
        while wal.prepare_spare()? == SpareProgress::Working {}
        let (waker, woken) = sync_channel(1);
        let wake = move || {
            let _ = waker.try_send(()); // One wake-up that waits is enough.
        };
        Ok(Self {
            writer: Writer::start(wal, |_, _| {}, wake)?,
            woken,
            producers,
            submitted: 0,
        })
    }
}

impl Contender for Producers {
    fn run_slice(&mut self, span: Duration, measured: &mut Measured) -> anyhow::Result<()> {
        let mut in_flight = VecDeque::with_capacity(self.producers);
        let started = Instant::now();
        loop {
            while in_flight.len() < self.producers && started.elapsed() < span {
                self.submitted += 1;
                in_flight.push_back((self.submitted, Instant::now()));
                self.writer.submit(request(self.submitted));
            }
            if in_flight.is_empty() {
                break;
            }
            self.woken.recv().context("wait for the writer")?;
            let persisted = self.writer.persisted();
            while let Some((_, since)) = in_flight.pop_front_if(|(number, _)| *number <= persisted)
            {
                measured.times.push(since.elapsed());
            }
        }
        measured.spent += started.elapsed();
        Ok(())
    }
}

fn request(number: u64) -> PersistRequest {
    let term = Term::new(1);
    PersistRequest {
        number,
        reset: None,
        entries: vec![LogEntry {
            index: LogIndex::new(number),
            term,
            kind: EntryKind::Normal,
            data: vec![0x5a; EVENT_BYTES],
        }],
        hard_state: (number == 1).then_some(HardState {
            term,
            ..HardState::default()
        }),
        conf_state: None,
        durability: Durability::Sync,
        then: Vec::new(),
    }
}

fn setup() -> WalSetup {
    let identity = WalIdentity {
        cluster: ClusterId::default(),
        host: HostId::new(1),
        incarnation: Incarnation::new(1),
    };
    let stamps = Box::new(|| FileStamp {
        nonce: 0x5a5a,
        created_at: Timestamp::ZERO,
    });
    WalSetup {
        identity,
        options: WalOptions::default(),
        stamps,
    }
}
