//! What the tools that administer groups of one type have in common.

pub(crate) mod committed;
pub(crate) mod delete_offsets;
pub(crate) mod group;
pub(crate) mod listing;
pub(crate) mod plan;
pub(crate) mod reset;
pub(crate) mod streams;
pub(crate) mod table;
pub(crate) mod topics;

use std::path::{Path, PathBuf};
use std::time::Duration;

use clap::Args;
use kraftig_client::{Bootstrap, Client, HostPort, Options, To};
use kraftig_tools_common::client::{address, refuse};
use kraftig_tools_common::java::sort_as_hash_map;
use kraftig_tools_common::output::{Failure, Output, fail};
use kraftig_wire::messages::delete_groups_request::DeleteGroupsRequest;
use kraftig_wire::messages::find_coordinator_request::FindCoordinatorRequest;
use kraftig_wire::{ErrorCode, Str};

use super::exceptions::exception;

/// The actions that delete or change something.
pub(crate) const CHANGES: [&str; 3] = ["delete", "reset_offsets", "delete_offsets"];
/// The flags of `--reset-offsets` that seem to limit a deletion, but would not.
pub(crate) const RESET_FLAGS: [&str; 4] = ["all_topics", "dry_run", "export", "target"];

/// The brokers to contact, and how.
#[derive(Args)]
#[group(skip)]
pub(crate) struct Connection {
    /// Brokers to contact: HOST:PORT,...
    #[arg(short = 'b', long, value_name = "HOST:PORT", value_delimiter = ',', value_parser = address, required = true)]
    bootstrap_server: Vec<HostPort>,
    /// A client's properties file, for example with security.protocol or request.timeout.ms
    #[arg(long, value_name = "FILE")]
    command_config: Option<PathBuf>,
    /// Timeout for each request, with its retries, in milliseconds
    #[arg(long, value_name = "MS", default_value_t = 30_000)]
    timeout: u32,
}

impl Connection {
    pub(crate) fn client(&self) -> Result<Client, Failure> {
        client(&self.bootstrap_server, self.command_config.as_deref(), self.timeout)
    }
}

/// The subject of `--describe`.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum What {
    Offsets,
    Members,
    State,
}

impl What {
    pub(crate) fn new(has_members_flag: bool, has_state_flag: bool) -> Self {
        match (has_members_flag, has_state_flag) {
            (true, _) => Self::Members,
            (false, true) => Self::State,
            (false, false) => Self::Offsets,
        }
    }
}

/// Returns a client for `--bootstrap-server`, `--command-config` and `--timeout`.
pub(crate) fn client(
    brokers: &[HostPort],
    file: Option<&Path>,
    timeout_ms: u32,
) -> Result<Client, Failure> {
    let brokers = Bootstrap::Brokers(brokers.to_vec());
    let options = kraftig_tools_common::client::client(brokers.clone(), file)?.options().clone();
    let timeout = Duration::from_millis(timeout_ms.into());
    Ok(Client::new(brokers, Options { timeout, ..options }))
}

/// Parses a list of names. Upper and lower case are equal.
pub(crate) fn names(text: &str, valid: &[&str]) -> Result<Vec<String>, String> {
    if text.is_empty() {
        return Ok(Vec::new());
    }
    let name = |name: &str| {
        let found = valid.iter().find(|valid| valid.eq_ignore_ascii_case(name.trim()));
        found
            .map(|name| (*name).to_owned())
            .ok_or_else(|| format!("'{name}' is not one of the valid values: {}", valid.join(", ")))
    };
    text.trim_end_matches(',').split(',').map(name).collect()
}

/// Returns the address and the id of the coordinator as Kafka's tools print them, with `gap`
/// between them.
pub(crate) async fn coordinator(
    client: &Client,
    group: &str,
    gap: &str,
) -> Result<String, Failure> {
    let request = FindCoordinatorRequest {
        coordinator_keys: vec![group.into()],
        ..FindCoordinatorRequest::default()
    };
    let response = client.send(To::Any, &request, |response| {
        response.coordinators.first().map_or(0, |found| found.error_code)
    });
    let Some(found) = response.await?.coordinators.into_iter().next() else {
        return fail(format!("The broker returns no coordinator for group {group}."));
    };
    refuse(found.error_code, found.error_message.as_ref())?;
    Ok(format!("{}:{}{gap}({})", found.host, found.port, found.node_id))
}

/// The results of deleting groups.
pub(crate) struct Deletions<'a> {
    pub(crate) deleted: Vec<&'a str>,
    failed: Vec<(&'a str, String)>,
}

impl<'a> Deletions<'a> {
    /// Deletes groups. `refusal` returns why a group must not be deleted.
    pub(crate) async fn execute(
        client: &Client,
        groups: &'a [String],
        refusal: &dyn Fn(&str) -> Option<String>,
    ) -> Self {
        let (mut deleted, mut failed) = (Vec::new(), Vec::new());
        for group in groups.iter().map(String::as_str) {
            if let Some(why) = refusal(group) {
                failed.push((group, why));
                continue;
            }
            let request = DeleteGroupsRequest { groups_names: vec![group.into()] };
            let response = client.send(To::Group(group), &request, |response| {
                response.results.first().map_or(0, |result| result.error_code)
            });
            let result = response.await.map(|response| {
                response.results.first().map_or(ErrorCode::NONE, |it| ErrorCode(it.error_code))
            });
            match result {
                Ok(ErrorCode::NONE) => deleted.push(group),
                Ok(code) => failed.push((group, reason(code))),
                Err(error) => failed.push((group, error.to_string())),
            }
        }
        sort_as_hash_map(&mut deleted, |name| name);
        Self { deleted, failed }
    }

    /// Prints the results. `kind` is the type of the groups. `end` follows the list of deleted
    /// groups after a failure.
    pub(crate) fn print(&self, kind: &str, end: &str, out: &mut Output) {
        let deleted = quoted(&self.deleted);
        if self.failed.is_empty() {
            return out
                .line(format!("Deletion of requested {kind} groups ({deleted}) was successful."));
        }
        out.set_failed();
        out.line(format!("\nError: Deletion of some {kind} groups failed:"));
        for (group, why) in &self.failed {
            out.line(format!("* Group '{group}' could not be deleted due to: {why}"));
        }
        if !deleted.is_empty() {
            out.line(format!("\nThese {kind} groups were deleted successfully: {deleted}{end}"));
        }
    }
}

/// Returns ids in the form `'a', 'b'`.
pub(crate) fn quoted(groups: &[&str]) -> String {
    groups.iter().map(|group| format!("'{group}'")).collect::<Vec<_>>().join(", ")
}

/// Returns the error in a response as Kafka's tools print it.
pub(crate) fn accept(code: i16, message: Option<&Str>) -> Result<(), Failure> {
    match (ErrorCode(code), message) {
        (ErrorCode::NONE, _) => Ok(()),
        (code, Some(message)) => fail(format!("{}: {message}", exception(code))),
        (code, None) => fail(reason(code)),
    }
}

/// The result of a request for the description of a group.
pub(crate) enum Lookup<T> {
    Found(T),
    /// The group does not exist. Has the message that Kafka's tools print for that.
    Missing(String),
}

impl<T> Lookup<T> {
    /// Returns the description, or the message for a missing group as a failure.
    pub(crate) fn required(self) -> Result<T, Failure> {
        match self {
            Self::Found(description) => Ok(description),
            Self::Missing(why) => fail(why),
        }
    }

    /// Returns the description, or `None` for a missing group.
    pub(crate) fn optional(self) -> Option<T> {
        self.required().ok()
    }
}

/// Returns the message if the error in a description means that the group does not exist. Fails for
/// any other error.
fn why_missing(code: i16, message: Option<&Str>) -> Result<Option<String>, Failure> {
    match accept(code, message) {
        Err(Failure(why)) if ErrorCode(code) == ErrorCode::GROUP_ID_NOT_FOUND => Ok(Some(why)),
        result => result.map(|()| None),
    }
}

/// Returns Kafka's description of an error that has no message, which scripts may parse.
pub(crate) fn reason(code: ErrorCode) -> String {
    let message = match code {
        ErrorCode::INVALID_GROUP_ID => Some("The configured groupId is invalid."),
        code => code.default_message(),
    };
    message.map_or_else(|| code.to_string(), |message| format!("{}: {message}", exception(code)))
}
