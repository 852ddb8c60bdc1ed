//! `--delete` and `--delete-offsets`.

use std::collections::BTreeMap;

use kraftig_client::{Client, Partition, To};
use kraftig_wire::messages::delete_groups_request::DeleteGroupsRequest;
use kraftig_wire::messages::offset_delete_request::{
    OffsetDeleteRequest, OffsetDeleteRequestPartition, OffsetDeleteRequestTopic,
};
use kraftig_wire::{ErrorCode, Str};

use super::reason;
use super::topics::{Topic, Topics};
use crate::output::{Failure, Output};
use crate::tools::columns::{pad, width};
use crate::tools::java::sort_as_hash_map;

pub(super) async fn groups(
    client: &Client,
    groups: &[String],
    out: &mut Output,
) -> Result<(), Failure> {
    let (mut deleted, mut failed) = (Vec::new(), Vec::new());
    for group in groups {
        let request = DeleteGroupsRequest { groups_names: vec![group.into()] };
        let response = client.send(To::Group(group), &request, |response| {
            response.results.first().map_or(0, |result| result.error_code)
        });
        let result = response.await.map(|response| {
            response.results.first().map_or(ErrorCode::NONE, |it| ErrorCode(it.error_code))
        });
        match result {
            Ok(ErrorCode::NONE) => deleted.push(format!("'{group}'")),
            Ok(code) => failed.push((group, reason(code))),
            Err(error) => failed.push((group, error.to_string())),
        }
    }
    sort_as_hash_map(&mut deleted, |name| name.trim_matches('\''));
    let deleted = deleted.join(", ");
    if failed.is_empty() {
        out.line(format!("Deletion of requested consumer groups ({deleted}) was successful."));
        return Ok(());
    }
    out.set_failed();
    out.line("\nError: Deletion of some consumer groups failed:");
    for (group, why) in failed {
        out.line(format!("* Group '{group}' could not be deleted due to: {why}"));
    }
    if !deleted.is_empty() {
        out.line(format!("\nThese consumer groups were deleted successfully: {deleted}"));
    }
    Ok(())
}

/// Deletes the committed offsets of a group for topics or partitions.
pub(super) async fn offsets(
    client: &Client,
    group: &str,
    selected: &[Topic],
    out: &mut Output,
) -> Result<(), Failure> {
    let selected = Topics::load(client).await?.select(selected);
    let mut requested: BTreeMap<Str, Vec<OffsetDeleteRequestPartition>> = BTreeMap::new();
    for (topic, index) in &selected {
        let partition = index.map(|index| OffsetDeleteRequestPartition { partition_index: index });
        requested.entry(topic.clone()).or_default().extend(partition);
    }
    requested.retain(|_, partitions| !partitions.is_empty());
    let topics = requested.into_iter();
    let topics = topics.map(|(name, partitions)| OffsetDeleteRequestTopic { name, partitions });
    let request = OffsetDeleteRequest { group_id: group.into(), topics: topics.collect() };
    let response = client.send(To::Group(group), &request, |response| response.error_code).await?;

    let of_group = ErrorCode(response.error_code);
    let mut of_partitions: BTreeMap<Partition, ErrorCode> = BTreeMap::new();
    for topic in response.topics {
        for partition in topic.partitions {
            let partition_id = (topic.name.clone(), partition.partition_index);
            of_partitions.insert(partition_id, ErrorCode(partition.error_code));
        }
    }
    let is_refused = of_partitions.values().any(|code| *code != ErrorCode::NONE);
    if of_group != ErrorCode::NONE {
        let why = reason(of_group);
        let message = why.split_once("Exception: ").map_or(&*why, |(_, message)| message);
        out.line(format!("\nError: {message}"));
    } else if is_refused {
        out.line("\nError: Encountered some partition-level error, see the follow-up details.");
    } else {
        out.line(format!("Request succeeded for deleting offsets from group {group}."));
    }
    let widths = [width(15, selected.iter().map(|(topic, _)| &**topic)), 10, 15];
    out.line("");
    out.line(pad(&["TOPIC", "PARTITION", "STATUS"], &widths));
    for (topic, index) in selected {
        let code = match index {
            None => ErrorCode::UNKNOWN_TOPIC_OR_PARTITION,
            Some(_) if of_group != ErrorCode::NONE => of_group,
            Some(index) => {
                of_partitions.get(&(topic.clone(), index)).copied().unwrap_or(ErrorCode::NONE)
            }
        };
        let index = index.map_or("-".to_owned(), |index| index.to_string());
        let status = match code {
            ErrorCode::NONE => "Successful".to_owned(),
            code => {
                out.set_failed();
                format!("Error: {}", reason(code))
            }
        };
        out.line(pad(&[&*topic, &index, &status], &widths));
    }
    Ok(())
}
