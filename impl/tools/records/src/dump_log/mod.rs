//! `kraftig dump-log`: Kafka's `kafka-dump-log.sh`.

mod index;
mod log;
mod printer;
mod producers;
mod remote;

use std::ffi::OsStr;
use std::path::{Path, PathBuf};
use std::process::ExitCode;

use clap::Args;
use kraftig_tools_common::output::{Failure, Output};

use crate::internal_records::InternalTopic;
pub use log::{Batches, DECOMPRESSED_LIMIT};
use printer::Printer;

/// The flags of `dump-log`.
#[derive(Args)]
pub struct DumpLog {
    /// The files to print: .log, .checkpoint, .index, .timeindex, .snapshot, .txnindex
    #[arg(long, value_name = "FILE[,FILE...]", required = true, value_delimiter = ',')]
    files: Vec<PathBuf>,
    /// Decode records as those of the metadata log
    #[arg(long)]
    cluster_metadata_decoder: bool,
    /// Decode records as those of `__consumer_offsets`
    #[arg(long, conflicts_with_all = ["cluster_metadata_decoder", "transaction_log_decoder"])]
    offsets_decoder: bool,
    /// Decode records as those of `__transaction_state`
    #[arg(long, conflicts_with = "cluster_metadata_decoder")]
    transaction_log_decoder: bool,
    /// Decode records as those of `__share_group_state`
    #[arg(long, conflicts_with_all = ["cluster_metadata_decoder", "offsets_decoder", "transaction_log_decoder"])]
    share_group_state_decoder: bool,
    /// Decode records as those of `__remote_log_metadata`
    #[arg(long, conflicts_with_all = ["cluster_metadata_decoder", "offsets_decoder", "transaction_log_decoder", "share_group_state_decoder"])]
    remote_log_metadata_decoder: bool,
    /// Print the keys and values of records. Implied by the decoders
    #[arg(long)]
    print_data_log: bool,
    /// Print a line for each record, not only for batches. Implied by --print-data-log
    #[arg(long)]
    deep_iteration: bool,
    /// Print only the keys and values of records
    #[arg(long)]
    skip_record_metadata: bool,
    /// Maximum number of bytes to read from each .log
    #[arg(long, value_name = "BYTES")]
    max_bytes: Option<u32>,
    /// Only compare an index with its log, without printing it
    #[arg(long)]
    verify_index_only: bool,
    /// Print a JSON object for each batch, record or entry, one in a line. Bytes that are not UTF-8
    /// are in Base64
    #[arg(long)]
    json: bool,
}

/// Inconsistencies to report at the end, by file and in the order of the files.
#[derive(Default)]
struct Findings(Vec<(String, Vec<String>)>);

impl Findings {
    /// Adds a line below a heading.
    fn add(&mut self, heading: &str, line: String) {
        match self.0.iter_mut().find(|(known, _)| known == heading) {
            Some((_, lines)) => lines.push(line),
            None => self.0.push((heading.to_owned(), vec![line])),
        }
    }

    /// Kafka prints the last file first.
    fn report(&self, out: &Output) {
        for (heading, lines) in &self.0 {
            out.warn(heading);
            lines.iter().rev().for_each(|line| out.warn(line));
        }
    }
}

impl DumpLog {
    /// Runs the tool.
    pub fn run(self, out: &mut Output) -> Result<ExitCode, Failure> {
        let mut findings = Findings::default();
        for path in &self.files {
            let printer = &mut Printer { out, path, is_json: self.json };
            printer.heading(format!("Dumping {}", path.display()));
            match path.extension().and_then(OsStr::to_str) {
                Some("log" | "checkpoint") => log::dump(path, &self, &mut findings, printer)?,
                Some("index") => {
                    index::dump_offsets(path, self.verify_index_only, &mut findings, printer)?;
                }
                Some("timeindex") => {
                    index::dump_times(path, self.verify_index_only, &mut findings, printer)?;
                }
                Some("snapshot") => producers::dump(path, printer)?,
                Some("txnindex") => index::dump_transactions(path, printer)?,
                _ => out.warn(format!("Ignoring unknown file {}", path.display())),
            }
        }
        findings.report(out);
        Ok(ExitCode::SUCCESS)
    }

    fn prints_data(&self) -> bool {
        let has_decoder = self.cluster_metadata_decoder || self.remote_log_metadata_decoder;
        self.print_data_log || has_decoder || self.internal_topic().is_some()
    }

    fn internal_topic(&self) -> Option<InternalTopic> {
        let groups = self.offsets_decoder.then_some(InternalTopic::Groups);
        let shares = self.share_group_state_decoder.then_some(InternalTopic::ShareState);
        groups.or(shares).or(self.transaction_log_decoder.then_some(InternalTopic::Transactions))
    }
}

/// Returns the offset in the file's name. In that of a remote segment, a dash and an id follow it.
fn base_offset(path: &Path) -> Result<i64, Failure> {
    let stem = path.file_name().and_then(OsStr::to_str).unwrap_or_default();
    let stem = stem.split(['.', '-']).next().unwrap_or_default();
    stem.parse().map_err(|_| {
        Failure(format!("{}: the name of a segment's file begins with an offset", path.display()))
    })
}

/// Returns the path of a file as messages contain it.
fn absolute(path: &Path) -> Result<String, Failure> {
    Ok(std::path::absolute(path)?.display().to_string())
}
