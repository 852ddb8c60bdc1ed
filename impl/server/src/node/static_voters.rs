//! Static voters that are missing from the configuration.

use std::collections::BTreeMap;

use kraftig_log::meta_properties::{Ensemble, METADATA_DIR_NAME};
use kraftig_log::quorum_state::{QuorumState, Version};
use kraftig_spec::controller::Record;
use kraftig_spec::types::{NodeId, Offset};
use kraftig_wire::record_frame::metadata_record_kind;

use super::options::quorum_options;
use super::{NodeError, ServerOptions};
use crate::config::{Config, HostPort, Voter};
use crate::controller::records;
use crate::net::Bound;
use crate::net::client::SharedSecurity;
use crate::quorum::{self, QuorumError, Recovered};

/// The type of `RegisterControllerRecord`.
const REGISTER_CONTROLLER: i16 = 27;

/// Returns the static voters of a controller if neither its metadata log (`kraft.version` 0) nor
/// its configuration names them: the voters of its last run, at their registered addresses. Without
/// them, no controller could be elected.
pub(super) fn former(
    config: &Config,
    ensemble: &Ensemble,
    bound: &[Bound],
    security: &SharedSecurity,
) -> Result<Vec<Voter>, NodeError> {
    if !config.roles.controller || !config.voters.is_empty() {
        return Ok(Vec::new());
    }
    // A damaged file is reported when the quorum starts.
    let state = QuorumState::read(&config.metadata_log_dir.join(METADATA_DIR_NAME)).ok().flatten();
    let Some(Version::V0 { voters }) = state.map(|state| state.version) else {
        return Ok(Vec::new());
    };
    if !voters.contains(&config.node_id) {
        return Ok(Vec::new());
    }
    let options = quorum_options(config, ensemble, bound, security, ServerOptions::default())?;
    let mut recovered = quorum::recover(options)?;
    let listener = config.listeners.controller_names.first().map_or("", String::as_str);
    let addresses = addresses(&mut recovered, listener)?;
    let voter = |id: &NodeId| Some(Voter { id: *id, address: addresses.get(id)?.clone() });
    let known: Vec<Voter> = voters.iter().filter_map(voter).collect();
    let shown: Vec<String> =
        known.iter().map(|voter| format!("{}@{}", voter.id, voter.address)).collect();
    let shown = shown.join(",");
    if known.len() < voters.len() {
        tracing::warn!(
            "The quorum has static voters, and controller.quorum.voters is not set. Set it to all voters; the known ones are {shown}"
        );
        return Ok(Vec::new());
    }
    tracing::info!(
        "The quorum has static voters, and controller.quorum.voters is not set. Using {shown}"
    );
    Ok(known)
}

/// Returns the last registered address of each controller.
fn addresses(
    recovered: &mut Recovered,
    listener: &str,
) -> Result<BTreeMap<NodeId, HostPort>, QuorumError> {
    let mut addresses = BTreeMap::new();
    let mut replay = |value: &[u8]| {
        if metadata_record_kind(value).is_ok_and(|(kind, _)| kind == REGISTER_CONTROLLER)
            && let Ok(Record::RegisterController(registered)) = records::decode(value)
            && let Some(at) = registered.end_points.iter().find(|at| at.name == listener)
        {
            let address = HostPort { host: at.host.clone(), port: at.port };
            addresses.insert(registered.controller_id, address);
        }
    };
    let mut from = Offset::ZERO;
    if let Some((id, file)) = recovered.snapshot()? {
        from = id.end;
        let (_, batches) = file.contents()?;
        for batch in batches {
            for record in &batch? {
                replay(record.ok().and_then(|record| record.value).unwrap_or_default());
            }
        }
    }
    loop {
        let batches = recovered.batches(from)?;
        let Some(last) = batches.last() else { return Ok(addresses) };
        from = last.last_offset.plus(1);
        for value in batches.iter().flat_map(|batch| batch.records.iter().flatten()) {
            replay(value);
        }
    }
}
