//! `palisade audit verify`: says what a file proves, and what it does not.

#![expect(clippy::disallowed_methods, reason = "this shell reads the export")]

use std::collections::{BTreeMap, BTreeSet};
use std::fs::File;
use std::io::BufReader;
use std::path::PathBuf;

use anyhow::{Context, anyhow};
use clap::Args;
use cli::print::escape_for_terminal;
use cli::{Failure, output};
use node::witness;
use palisade::audit::{self, Recent, Signer, Verified};
use serde::Serialize;

#[derive(Args)]
pub(crate) struct Arguments {
    /// File from `palisade audit export` or `palisade log export`
    file: PathBuf,
    /// Hash of a seal that you kept elsewhere. Fails if the export does not contain it
    #[arg(long, value_name = "HASH")]
    seal: Option<String>,
    /// A host's key that you kept elsewhere. Fails if it did not sign the whole file
    #[arg(long, value_name = "KEY")]
    key: Option<String>,
}

pub(super) fn run(Arguments { file, seal, key }: &Arguments) -> Result<(), Failure> {
    let name = file.display();
    let opened = File::open(file).with_context(|| format!("open {name}"))?;
    let verified = audit::verify(BufReader::new(opened), &witness::is_signed)
        .with_context(|| format!("verify {name}"))?;
    if let Some(seal) = seal.as_ref().filter(|seal| !verified.seals.contains(seal)) {
        return Err(
            anyhow!("{name} does not contain the seal {seal}: it is from another log").into(),
        );
    }
    if let Some(key) = key.as_ref().filter(|key| {
        verified
            .signer
            .as_ref()
            .is_none_or(|signer| signer.key != **key)
    }) {
        return Err(anyhow!(
            "{name} is not signed with the key {key}: another host wrote it, or none"
        )
        .into());
    }
    if output::is_json() {
        output::print_indented(&verdict(&verified));
        return Ok(());
    }
    let Verified {
        cluster,
        class,
        chapters,
        events,
        erased,
        witnessed,
        sealed,
        sealed_at,
        ..
    } = &verified;
    let events = events + verified.recent.map_or(0, |recent| recent.events);
    println!(
        "sound: {events} {class} events of cluster {}",
        escape_for_terminal(cluster)
    );
    for earlier in &verified.earlier_clusters {
        println!("continues cluster {earlier} after a forced recovery");
    }
    if let Some(recent) = verified.recent {
        print_records(&verified, recent);
    }
    if verified.redacted != 0 {
        let entries =
            Vec::from_iter(verified.redacted_entries.iter().map(u64::to_string)).join(", ");
        println!(
            "{} events have a hidden text and are NOT proven by a seal",
            verified.redacted
        );
        println!(
            "any event could have stood in their place; compare with an export of another host"
        );
        println!("their entries (1,000 at most): {entries}");
    }
    let Some(newest) = verified.seals.last() else {
        println!("no chapter was sealed yet");
        return Ok(());
    };
    println!(
        "{chapters} chapters up to entry {sealed}, accepted at {sealed_at}; {erased} chapters erased"
    );
    if verified.expired != 0 {
        println!(
            "{} control events are left out as expired: the file has only their hashes",
            verified.expired
        );
    }
    if verified.unproven != 0 {
        println!(
            "{} automatic blocks and routine events are listed WITHOUT proof: the class attack has theirs",
            verified.unproven
        );
    }
    println!("{witnessed} signatures");
    for (host, keys) in &verified.keys {
        println!("host {host} signed with {}", keys.join(" and "));
    }
    println!("newest seal {newest}");
    Ok(())
}

fn print_records(
    verified: &Verified,
    Recent {
        records,
        committed,
        upto,
        ..
    }: Recent,
) {
    let Verified {
        sealed,
        range: (from, until),
        ..
    } = *verified;
    if from > 1 || until < upto {
        println!("a part of the log: the chapters with entries {from} to {until}");
    }
    println!(
        "sealed up to entry {sealed}: {} records",
        verified.records - records
    );
    if sealed < upto.min(until) {
        println!(
            "not sealed yet, up to entry {}: {records} records",
            upto.min(until)
        );
    }
    if committed < upto.min(until) {
        println!(
            "the data directory did not say yet whether a majority has the entries after {committed}"
        );
    }
    match &verified.signer {
        Some(Signer { key, host }) => {
            let host = host.map_or("a host".to_owned(), |host| format!("host {host}"));
            println!(
                "what is not sealed rests on the word of {host}, which signed this file with key {key}"
            );
        }
        None => println!(
            "the file is NOT signed: what is not sealed has only a checksum, which anybody can renew"
        ),
    }
}

/// The result as JSON.
#[derive(Serialize)]
struct Verdict<'a> {
    sound: bool,
    cluster: &'a str,
    earlier_clusters: &'a [String],
    class: &'a str,
    from: u64,
    until: u64,
    chapters: u64,
    erased: u64,
    expired: u64,
    unproven: u64,
    redacted: u64,
    redacted_entries: &'a BTreeSet<u64>,
    events: u64,
    records: u64,
    sealed_index: u64,
    sealed_at: Option<String>,
    seal: Option<&'a String>,
    witnessed: u64,
    keys: &'a BTreeMap<u64, Vec<String>>,
    unsealed: Option<Unsealed>,
    signer: Option<SignedBy<'a>>,
}

#[derive(Serialize)]
struct Unsealed {
    events: u64,
    records: u64,
    committed: u64,
    upto: u64,
}

#[derive(Serialize)]
struct SignedBy<'a> {
    key: &'a str,
    host: Option<u64>,
}

fn verdict(verified: &Verified) -> Verdict<'_> {
    let Verified {
        chapters,
        events,
        erased,
        witnessed,
        range: (from, until),
        records,
        recent,
        ..
    } = *verified;
    let seal = verified.seals.last();
    Verdict {
        sound: true,
        cluster: &verified.cluster,
        earlier_clusters: &verified.earlier_clusters,
        class: &verified.class,
        from,
        until,
        chapters,
        erased,
        expired: verified.expired,
        unproven: verified.unproven,
        redacted: verified.redacted,
        redacted_entries: &verified.redacted_entries,
        events: events + recent.map_or(0, |recent| recent.events),
        records,
        sealed_index: verified.sealed,
        sealed_at: seal.map(|_| verified.sealed_at.to_string()),
        seal,
        witnessed,
        keys: &verified.keys,
        unsealed: recent.map(
            |Recent {
                 events,
                 records,
                 committed,
                 upto,
             }| Unsealed {
                events,
                records,
                committed,
                upto,
            },
        ),
        signer: verified
            .signer
            .as_ref()
            .map(|Signer { key, host }| SignedBy { key, host: *host }),
    }
}
