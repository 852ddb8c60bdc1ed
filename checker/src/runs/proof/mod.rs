//! Follows the traces of the quorum with the exported steps of its proof. The theorems then hold
//! for the run, whatever its voters, its snapshots and the length of its log are.
//!
//! This uses neither the core nor the messages. `changes` reads what each replica has stored and
//! committed, and `steps` takes a step of the proof for each change. A replica keeps the order of
//! its changes, and each waits until its rules hold.

mod changes;
mod records;
mod steps;

use std::path::PathBuf;

use super::quorum_trace::NodeTrace;
use super::{Followed, NotFollowed};
use changes::Replica;
use steps::{Obstacle, Path};

/// Requires that the traces of all nodes are a path of the proved protocol. `traces` are files, the
/// directories of nodes, or their parents.
pub fn follow(traces: &[PathBuf]) -> Result<Followed, NotFollowed> {
    let mut replicas = Vec::new();
    for trace in NodeTrace::find(traces)? {
        replicas.extend(changes::read(&trace)?);
    }
    let mut path = Path::new(&replicas)?;
    let mut taken = vec![0; replicas.len()];
    loop {
        let (before, mut waiting) = (taken.clone(), Vec::new());
        for (node, replica) in replicas.iter().enumerate() {
            while let Some((place, change)) = replica.changes.get(taken[node]) {
                if let Err(obstacle) = path.take(node, change) {
                    waiting.push((obstacle, path.epoch(node), place));
                    break;
                }
                taken[node] += 1;
            }
        }
        // One replica is the cause, and the others wait for its later steps.
        let cause =
            waiting.into_iter().min_by_key(|(obstacle, epoch, _)| (obstacle.rank(), *epoch));
        let Some((obstacle, _, place)) = cause else { return Ok(path.summary()) };
        if taken == before {
            if obstacle.rank() > 0 {
                require_all_voters(&replicas)?;
            }
            let place = place.clone();
            return Err(match obstacle {
                Obstacle::Rule(broken) | Obstacle::Minority(broken) => {
                    NotFollowed::Unproved { place, broken }
                }
                Obstacle::Differs(why) | Obstacle::Missing(why) => {
                    NotFollowed::NotAllowed { place, why: why.to_owned() }
                }
            });
        }
    }
}

/// A voter without a trace may never have run, or it may be what the others wait for.
fn require_all_voters(replicas: &[Replica]) -> Result<(), NotFollowed> {
    let mut voters = replicas.iter().flat_map(|replica| &replica.known_voters);
    match voters.find(|voter| replicas.iter().all(|replica| replica.key.id != **voter)) {
        Some(voter) => Err(NotFollowed::Unmapped(format!("the trace of voter {voter} is missing"))),
        None => Ok(()),
    }
}
