//! `kraftig produce`: short flags for the console producer.

use std::fs::File;
use std::io::{self, Read as _};
use std::path::{Path, PathBuf};
use std::process::ExitCode;

use clap::{Args, ValueEnum, value_parser};
use kraftig_client::Properties;
use kraftig_tools_common::input::TextLines;
use kraftig_tools_common::output::{Failure, fail};

use super::reader::{Line, Overrides, Reader};
use super::writer::{Wording, Writer};
use super::{json, lines};
use crate::format_properties::separator;
use crate::records::{Connection, block_on, merge, producer_options};

const EXAMPLES: &str = "\
Examples:
  seq 10 | kraftig produce numbers
  echo paid | kraftig produce orders -k order-7 -H source=shop
  echo order-7:paid | kraftig produce orders -K :
  kraftig produce orders -k order-7 --tombstone
  kraftig produce invoices -k order-7 --file invoice.pdf
  kraftig consume orders --committed --json | kraftig produce copy --json";

/// Write a record for each line of the standard input
///
/// A missing topic is created if the cluster permits it. The exit status is 0 only if all records
/// are acknowledged. console-producer has more flags.
#[derive(Args)]
#[group(skip)]
#[command(after_help = EXAMPLES)]
pub struct Produce {
    /// The topic
    topic: String,
    /// The key of every record
    #[arg(short, long)]
    key: Option<String>,
    /// Each line is a key, this text, and a value. \t is a tab. Empty lines are skipped
    #[arg(short = 'K', long, value_name = "TEXT", value_parser = separator)]
    #[arg(conflicts_with_all = ["key", "json"])]
    key_separator: Option<String>,
    /// A header for every record. Can be repeated
    #[arg(short = 'H', long, value_name = "NAME=VALUE", value_parser = header)]
    header: Vec<(String, String)>,
    /// The partition. By default, the key selects it, as in Java's client
    #[arg(short, long, value_name = "INDEX", value_parser = value_parser!(i32).range(0..))]
    partition: Option<i32>,
    /// Read no input, and write one record with a null value. In a compacted topic, it deletes the
    /// key from its partition
    #[arg(long, requires = "key", conflicts_with_all = ["json", "file", "key_separator"])]
    tombstone: bool,
    /// Write each empty value as null
    #[arg(short = 'Z', long)]
    empty_as_null: bool,
    /// Write this whole file as one record, or with - the standard input. Can be repeated
    #[arg(long, conflicts_with_all = ["json", "key_separator"])]
    file: Vec<PathBuf>,
    /// Read key, value, headers, timestamp and partition from each line, as consume --json prints
    /// it. Aborted records are skipped
    #[arg(long)]
    json: bool,
    /// Do not use these fields of the JSON. For a copy with another number of partitions, ignore
    /// the partition, so that the key selects it
    #[arg(long, value_name = "FIELD,...", value_delimiter = ',', requires = "json")]
    #[arg(conflicts_with_all = ["tombstone", "file", "key_separator"])]
    ignore: Vec<Field>,
    #[command(flatten)]
    connection: Connection,
}

#[derive(Clone, Copy, PartialEq, Eq, ValueEnum)]
enum Field {
    Partition,
    Timestamp,
}

impl Produce {
    /// Runs the command.
    pub fn run(self) -> Result<ExitCode, Failure> {
        if self.file.iter().filter(|path| *path == Path::new("-")).count() > 1 {
            return fail("--file - is repeated, but the standard input can be read only once.");
        }
        let format = self.format()?;
        let mut properties = self.connection.properties(None, &[])?;
        merge(&mut properties, "client.id", None::<String>, "console-producer");
        let max_bytes = producer_options(&properties)?.max_request_size;
        // No record is written unless all files can be read.
        let files = self.file.iter().map(|path| read_file(path, max_bytes));
        let mut values: Vec<_> = files.map(|it| it.map(Some)).collect::<Result<_, _>>()?;
        values.extend(self.tombstone.then_some(None));
        let overrides = Overrides {
            partition: self.partition,
            key: self.key,
            headers: self.header,
            is_empty_value_null: self.empty_as_null,
        };
        let wording = Wording::Numbered(if values.is_empty() { "Line" } else { "Record" });
        block_on(async {
            let writer =
                Writer::new(&self.connection, &self.topic, &properties, overrides, wording)?;
            let written = async {
                if values.is_empty() {
                    let mut lines = TextLines::new(io::stdin().lock());
                    writer.write_lines(&format, |line| lines.read(line)).await?;
                }
                if self.tombstone {
                    writer.check_partition_of_key().await;
                }
                for (value, number) in values.into_iter().zip(1..) {
                    writer
                        .write(Line { value: value.map(Into::into), ..Line::default() }, number)
                        .await?;
                }
                Ok(())
            };
            let result = Box::pin(written).await;
            writer.finish(result).await
        })
    }

    fn format(&self) -> Result<Reader, Failure> {
        if self.json {
            let uses = |field| !self.ignore.contains(&field);
            // The partition of a line belongs to the key of that line.
            let uses_partition = uses(Field::Partition) && self.key.is_none();
            let format = json::Format::new(uses_partition, uses(Field::Timestamp));
            return Ok(Reader::Json(format));
        }
        let Some(separator) = &self.key_separator else {
            return Reader::new(&Properties::new(), false);
        };
        let properties = [("parse.key", "true"), ("key.separator", separator)];
        let properties = properties.map(|(key, value)| (key.to_owned(), value.to_owned()));
        lines::Format::from_properties(&properties.into()).map(Reader::Keyed)
    }
}

fn read_file(path: &Path, max_bytes: usize) -> Result<Vec<u8>, Failure> {
    let (mut bytes, limit, name) = (Vec::new(), max_bytes as u64 + 1, path.display());
    let read = if path == Path::new("-") {
        io::stdin().take(limit).read_to_end(&mut bytes)
    } else {
        File::open(path).and_then(|file| file.take(limit).read_to_end(&mut bytes))
    };
    if read.map_err(|why| Failure(format!("Cannot read {name}: {why}")))? > max_bytes {
        return fail(format!(
            "--file {name} is larger than max.request.size={max_bytes} bytes. Raise that in the \
             file of -c, and max.message.bytes of the topic."
        ));
    }
    Ok(bytes)
}

fn header(text: &str) -> Result<(String, String), &'static str> {
    let parts = text.split_once('=').filter(|(name, _)| !name.is_empty());
    let (name, value) = parts.ok_or("write it as NAME=VALUE, for example source=shop")?;
    Ok((name.to_owned(), value.to_owned()))
}
