//! The flags of `--reset-offsets`, and the new offsets that they select.

use std::collections::{BTreeMap, BTreeSet};
use std::path::PathBuf;
use std::time::{SystemTime, UNIX_EPOCH};

use clap::{ArgGroup, Args};
use kraftig_client::{Client, Partition};
use kraftig_tools_common::dates::{parse_date, parse_duration};
use kraftig_tools_common::output::{Failure, Output, fail};
use kraftig_tools_common::partition_offsets::{self, EARLIEST, LATEST};
use serde_json::{Value, json};

use super::plan::{self, Plan};
use super::topics::{Topic, Topics};
use crate::common::columns::{pad, width};
use crate::common::text_file;

/// The new offsets, and what is done with them.
#[derive(Args)]
#[group(skip)]
#[command(group(ArgGroup::new("target").requires("reset_offsets").args([
    "to_offset", "to_earliest", "to_latest", "to_current", "to_datetime", "by_duration", "shift_by", "from_file",
])))]
pub(crate) struct Reset {
    /// Reset the offsets of all topics for which the group has offsets
    #[arg(long, conflicts_with = "topic")]
    pub(crate) all_topics: bool,
    /// Print the new offsets without a change
    #[arg(long, conflicts_with = "execute")]
    pub(crate) dry_run: bool,
    /// Store the new offsets
    #[arg(long)]
    pub(crate) execute: bool,
    /// Print the new offsets in the format of --from-file
    #[arg(long)]
    export: bool,
    /// Reset to this offset
    #[arg(long, value_name = "OFFSET", allow_negative_numbers = true)]
    to_offset: Option<i64>,
    /// Reset to the first record
    #[arg(long)]
    to_earliest: bool,
    /// Reset to the end, after the last record
    #[arg(long)]
    to_latest: bool,
    /// Reset to the current offset, or to the end if there is none
    #[arg(long)]
    to_current: bool,
    /// Reset to the first record since this time, in UTC without a time zone:
    /// YYYY-MM-DDThh:mm:ss.sss
    #[arg(long, value_name = "TIME", value_parser = parse_date)]
    to_datetime: Option<i64>,
    /// Reset to the first record within this time before now: PnDTnHnMnS
    #[arg(long, value_name = "DURATION", value_parser = parse_duration, allow_hyphen_values = true)]
    by_duration: Option<i64>,
    /// Add a number to the current offset
    #[arg(long, value_name = "COUNT", allow_negative_numbers = true)]
    shift_by: Option<i64>,
    /// Reset to the offsets in a CSV file with the lines TOPIC,PARTITION,OFFSET. For several
    /// groups, the group is the first field
    #[arg(long, value_name = "FILE", conflicts_with_all = ["topic", "all_topics"])]
    from_file: Option<PathBuf>,
}

impl Reset {
    /// Returns whether the flags select partitions.
    pub(crate) fn has_scope(&self, selected: &[Topic]) -> bool {
        !selected.is_empty() || self.all_topics || self.from_file.is_some()
    }

    /// Reads the file of `--from-file` for the selected groups.
    pub(crate) fn read_file(
        &self,
        groups: &[String],
        out: &Output,
    ) -> Result<Option<Plan>, Failure> {
        let Some(file) = &self.from_file else { return Ok(None) };
        let only_group = groups.first().filter(|_| groups.len() == 1).map(String::as_str);
        let failure = |why: String| Failure(format!("{}: {why}", file.display()));
        let plan = plan::parse(&text_file::read(file)?, only_group).map_err(failure)?;
        for group in plan.keys().filter(|it| !groups.contains(it)) {
            out.warn(format!("Warning: Ignoring the lines of group {group}: it is not selected."));
        }
        Ok(Some(plan))
    }

    /// Removes the offsets of a group from a file. Returns `None` after it has reported that there
    /// are none.
    pub(crate) async fn planned(
        client: &Client,
        from_file: &mut Plan,
        group: &str,
        is_json: bool,
        out: &mut Output,
    ) -> Result<Option<BTreeMap<Partition, i64>>, Failure> {
        match from_file.remove(group) {
            Some(offsets) => within_log(client, offsets, out).await.map(Some),
            None => report(is_json, out, &format!("No reset plan for group {group} found"))
                .map(|()| None),
        }
    }

    /// Returns the new offsets for the other flags, or `None` after it has reported an error.
    /// `current` has the partitions of the group, with their offsets if they have any.
    pub(crate) async fn computed(
        &self,
        client: &Client,
        selected: &[Topic],
        topics: &Topics,
        current: &BTreeMap<Partition, Option<i64>>,
        is_json: bool,
        out: &mut Output,
    ) -> Result<Option<BTreeMap<Partition, i64>>, Failure> {
        let partitions = self.partitions(selected, topics, current)?;
        let committed = current.iter().filter_map(|(at, offset)| Some((at.clone(), (*offset)?)));
        let committed: BTreeMap<Partition, i64> = committed.collect();
        let missing = partitions.iter().find(|it| !committed.contains_key(*it));
        if let (Some(_), Some((topic, index))) = (self.shift_by, missing) {
            out.warn(format!(
                "Cannot shift offset for partition {topic}-{index} since there is no current committed offset"
            ));
            return Ok(None);
        }
        self.offsets(client, partitions, &committed, is_json, out).await.map(Some)
    }

    /// Prints the new offsets. A file for several groups has their ids.
    pub(crate) fn print(&self, plan: &Plan, with_group: bool, is_json: bool, out: &mut Output) {
        let topics = plan.values().flat_map(BTreeMap::keys).map(|(topic, _)| &**topic);
        let widths = [width(15, plan.keys().map(String::as_str)), width(15, topics), 10];
        self.print_with_widths(plan, &widths, with_group, is_json, out);
    }

    /// Prints the new offsets, with these widths for the columns of a table.
    pub(crate) fn print_with_widths(
        &self,
        plan: &Plan,
        widths: &[usize],
        with_group: bool,
        is_json: bool,
        out: &mut Output,
    ) {
        if self.export {
            out.line(plan::format(plan, with_group));
        } else if is_json {
            out.line(object(plan));
        } else {
            print(plan, widths, out);
        }
    }

    /// Returns the selected partitions. All of them have a leader.
    fn partitions(
        &self,
        selected: &[Topic],
        topics: &Topics,
        current: &BTreeMap<Partition, Option<i64>>,
    ) -> Result<BTreeSet<Partition>, Failure> {
        let mut partitions = BTreeSet::new();
        if self.all_topics {
            partitions.extend(current.keys().cloned());
        }
        for (topic, index) in topics.select(selected) {
            match index.filter(|_| topics.ids.contains_key(&topic)) {
                Some(index) => partitions.insert((topic, index)),
                None => return fail(format!("The topic \"{topic}\" does not exist")),
            };
        }
        let name = |(topic, index): &Partition| format!("{topic}-{index}");
        let missing: Vec<_> = partitions.difference(&topics.partitions).map(name).collect();
        if !missing.is_empty() {
            return fail(format!("The partitions \"{}\" do not exist", missing.join(",")));
        }
        let offline: Vec<_> = partitions.intersection(&topics.without_leader).map(name).collect();
        if !offline.is_empty() {
            return fail(format!("The partitions \"{}\" have no leader", offline.join(",")));
        }
        Ok(partitions)
    }

    /// Returns the new offset of each partition.
    async fn offsets(
        &self,
        client: &Client,
        partitions: BTreeSet<Partition>,
        committed: &BTreeMap<Partition, i64>,
        is_json: bool,
        out: &mut Output,
    ) -> Result<BTreeMap<Partition, i64>, Failure> {
        let time = match self.by_duration {
            Some(ms) => {
                let now = SystemTime::now().duration_since(UNIX_EPOCH)?.as_millis() as i64;
                Some(now.saturating_sub(ms))
            }
            None => self.to_datetime,
        };
        if let Some(offset) = self.to_offset {
            within_log(client, partitions.into_iter().map(|it| (it, offset)).collect(), out).await
        } else if let Some(count) = self.shift_by {
            let shift = |it: Partition| {
                let offset = committed.get(&it).copied().unwrap_or_default().saturating_add(count);
                (it, offset)
            };
            within_log(client, partitions.into_iter().map(shift).collect(), out).await
        } else if self.to_earliest {
            find(client, partitions, EARLIEST).await
        } else if self.to_current {
            let (with, without): (BTreeSet<_>, BTreeSet<_>) =
                partitions.into_iter().partition(|it| committed.contains_key(it));
            let mut offsets = find(client, without, LATEST).await?;
            offsets.extend(
                with.into_iter()
                    .filter_map(|it| committed.get_key_value(&it))
                    .map(|(partition, offset)| (partition.clone(), *offset)),
            );
            Ok(offsets)
        } else if let Some(time) = time {
            // Negative timestamps have other meanings.
            let mut offsets = find(client, partitions, time.max(0)).await?;
            let later: BTreeSet<Partition> = offsets
                .iter()
                .filter(|(_, offset)| **offset < 0)
                .map(|(it, _)| it.clone())
                .collect();
            for (topic, index) in &later {
                let why = format!(
                    "\nWarn: Partition {index} from topic {topic} is empty. Falling back to latest known offset."
                );
                if is_json { out.warn(why) } else { out.line(why) }
            }
            offsets.extend(find(client, later, LATEST).await?);
            Ok(offsets)
        } else {
            find(client, partitions, LATEST).await
        }
    }
}

/// Reports an error of one group. As JSON has no place for it, it ends the command there.
pub(crate) fn report(is_json: bool, out: &mut Output, why: &str) -> Result<(), Failure> {
    if is_json {
        return fail(why);
    }
    out.line(format!("\nError: {why}"));
    out.set_failed();
    Ok(())
}

/// Reports that a group has members.
pub(crate) fn report_active(
    group: &str,
    state: &str,
    is_json: bool,
    out: &mut Output,
) -> Result<(), Failure> {
    let why = format!(
        "Assignments can only be reset if the group '{group}' is inactive, but the current state is {state}."
    );
    report(is_json, out, &why)
}

async fn find(
    client: &Client,
    partitions: BTreeSet<Partition>,
    timestamp: i64,
) -> Result<BTreeMap<Partition, i64>, Failure> {
    let found = partition_offsets::find(client, partitions, timestamp).await?;
    let mut offsets = BTreeMap::new();
    for ((topic, index), offset) in found {
        let failure = |why| Failure(format!("Cannot get an offset of {topic}-{index}: {why}"));
        let offset = offset.map_err(failure)?;
        offsets.insert((topic, index), offset);
    }
    Ok(offsets)
}

/// Replaces offsets before the start or after the end of a log.
async fn within_log(
    client: &Client,
    mut offsets: BTreeMap<Partition, i64>,
    out: &Output,
) -> Result<BTreeMap<Partition, i64>, Failure> {
    let partitions: BTreeSet<Partition> = offsets.keys().cloned().collect();
    let ends = find(client, partitions.clone(), LATEST).await?;
    let starts = find(client, partitions, EARLIEST).await?;
    for (partition, offset) in &mut offsets {
        let (relation, limit) = match (starts.get(partition), ends.get(partition)) {
            (_, Some(end)) if *offset > *end => ("higher than latest", *end),
            (Some(start), _) if *offset < *start => ("lower than earliest", *start),
            _ => continue,
        };
        let (topic, index) = partition;
        out.warn(format!(
            "New offset ({offset}) is {relation} offset for topic partition {topic}-{index}. Value will be set to {limit}"
        ));
        *offset = limit;
    }
    Ok(offsets)
}

fn print(plan: &Plan, widths: &[usize], out: &mut Output) {
    out.line("");
    if !plan.is_empty() {
        out.line(pad(&["GROUP", "TOPIC", "PARTITION", "NEW-OFFSET"], widths));
    }
    for (group, offsets) in plan {
        for ((topic, index), offset) in offsets {
            out.line(pad(
                &[group.as_str(), &**topic, &index.to_string(), &offset.to_string()],
                widths,
            ));
        }
    }
}

fn object(plan: &Plan) -> Value {
    let entries = plan.iter().flat_map(|(group, offsets)| {
        offsets.iter().map(move |((topic, partition), offset)| {
            json!({ "group": group, "topic": &**topic, "partition": partition, "newOffset": offset })
        })
    });
    entries.collect::<Vec<_>>().into()
}
