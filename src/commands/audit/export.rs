//! `palisade audit export`: from a running host, or from a data directory.

use std::io::{BufWriter, Write};
use std::path::{Path, PathBuf};

use actuators::system::{now, random};
use anyhow::Context;
use api::audit::{Format, Pseudonyms};
use api_types::access::Me;
use clap::Args;
use clap::builder::{PossibleValuesParser, TypedValueParser};
use cli::output::{self, Lines};
use cli::{Failure, Host, block_on, body_or_failure, requests};
use log_format::disk::StdDisk;
use log_format::ids::LogIndex;
use log_format::verify::LogView;
use palisade::audit::{self, LogSummary, StoredLog};
use projections::audit::{Index, Log, kept_since};

use super::search::Search;

#[derive(Args)]
pub(crate) struct Arguments {
    /// Read this data directory instead of asking a running host
    #[arg(long, value_name = "DIR", conflicts_with_all = ["config", "server", "ca", "token_file", "follow"])]
    data: Option<PathBuf>,
    /// First log index; to resume, one more than the last record's seq
    #[arg(long, value_name = "N", default_value_t = 1)]
    from: u64,
    #[command(flatten)]
    search: Search,
    /// Output format; json is an array of the records, without their proof
    #[arg(long, default_value = "jsonl", value_parser = formats())]
    format: Format,
    /// Only the records, without their proof
    #[arg(long)]
    records: bool,
    /// Keep printing new records
    #[arg(long, conflicts_with = "until")]
    follow: bool,
    /// Replace people, addresses and free text by pseudonyms, which are consistent only within this
    /// export
    #[arg(long)]
    pseudonymise: bool,
    #[command(flatten)]
    host: Host,
}

impl Arguments {
    fn has_proof(&self) -> bool {
        let is_records_only =
            self.records || self.follow || self.pseudonymise || self.search.is_filtered();
        self.format == Format::Jsonl && !is_records_only && !output::is_array()
    }
}

fn formats() -> impl TypedValueParser<Value = Format> {
    let names =
        PossibleValuesParser::new(Format::ALL.map(Format::name).into_iter().chain(["json"]));
    names.try_map(|name| {
        Format::from_name(if name == "json" { "jsonl" } else { &name }).ok_or("not a format")
    })
}

pub(super) fn run(arguments: &Arguments) -> Result<(), Failure> {
    if let Some(data) = &arguments.data {
        return Ok(export_from_data_folder(data, arguments)?);
    }
    match arguments.host.data_folder_if_stopped()? {
        Some(data) if !arguments.follow => {
            eprintln!(
                "the host does not run, so the export is read from {}",
                data.display()
            );
            Ok(export_from_data_folder(&data, arguments)?)
        }
        Some(_) | None => export_from_host(arguments),
    }
}

fn export_from_host(arguments: &Arguments) -> Result<(), Failure> {
    let Arguments {
        from,
        search,
        format,
        follow,
        pseudonymise,
        host,
        ..
    } = arguments;
    let format = if arguments.has_proof() && check_proof_access(host)? {
        "proof"
    } else {
        format.name()
    };
    let search = search.parameters();
    let path = format!(
        "{}?{search}&format={format}&from={from}&follow={follow}&pseudonymise={pseudonymise}",
        api_path!(EXPORT_AUDIT)
    );
    let answer = block_on(host.client()?.fetch_file(&path, &mut Lines));
    body_or_failure(answer.context("the export is not complete (--from N resumes it)")?).map(drop)
}

fn check_proof_access(host: &Host) -> Result<bool, Failure> {
    let has_all_customers = requests::get::<Me>(host, &api_path!(SHOW_ME))?.all_customers;
    if !has_all_customers {
        eprintln!(
            "these are the records of your customers; their proof needs a user with all customers"
        );
    }
    Ok(has_all_customers)
}

fn export_from_data_folder(data: &Path, arguments: &Arguments) -> anyhow::Result<()> {
    let view = LogView::open(&StdDisk, data)
        .with_context(|| format!("read the log in {}", data.display()))?;
    let log = StoredLog::written(&StdDisk, data, &view)?;
    let summary = LogSummary::of(&log)?;
    let mut query = arguments.search.query(LogIndex::new(arguments.from));
    query.keep_since(kept_since(summary.retention_days, now()));
    query.filter.recovered_at = summary.recovered_at;
    if arguments.has_proof() {
        let sealed =
            audit::export_with_proof(&log, &summary, &query, &mut BufWriter::new(Lines))?.sealed;
        if sealed < log.last().min(query.upto) {
            eprintln!(
                "entries from {} on are not sealed yet; the export marks them",
                sealed.next()
            );
        }
        return Ok(());
    }
    let pseudonyms = arguments
        .pseudonymise
        .then(random)
        .transpose()?
        .map(Pseudonyms::new);
    let format = arguments.format;
    let mut index = Index::default();
    Lines.write_all(api::audit::heading(format).as_bytes())?;
    loop {
        let page = index.find(&log, &query, &summary.hosts)?;
        Lines.write_all(
            api::audit::format_records(format, page.records, page.sealed_upto, pseudonyms.as_ref())
                .as_bytes(),
        )?;
        let Some(next) = page.next else {
            return Ok(());
        };
        query.from = next;
    }
}
