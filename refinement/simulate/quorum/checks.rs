//! Checks the trouble that nodes report, and their responses in a run with accidents.

use bytes::Bytes;
use kraftig_server::quorum::Trouble;
use kraftig_spec::quorum::{Answer, FetchAnswer, Response, VoteAnswer};
use kraftig_spec::types::Offset;
use kraftig_wire::batch::batches;

use super::Failure;
use super::accidents::Kind;
use super::cluster::Cluster;
use super::node::{Caller, id};

impl Cluster {
    /// Fails unless the current accident, or an intentional fault, explains a node's trouble.
    pub(super) fn check_alarm(
        &mut self,
        node: usize,
        trouble: Trouble,
        description: String,
    ) -> Result<(), Failure> {
        let is_explained = match (self.accidents.current, trouble) {
            (None, _) => self.fault.is_some() && !self.accidents.is_enabled,
            (Some(accident), Trouble::Damaged | Trouble::Repairing) => accident.victim == node,
            (Some(accident), Trouble::Strangers) => accident.kind == Kind::LoneVoter,
            (Some(_), Trouble::Contradicted) => self.nodes[node].is_misconfigured,
        };
        if !is_explained {
            return Err(Failure::FalseAlarm { node: id(node), trouble, description });
        }
        self.counts.repairs += u64::from(trouble == Trouble::Repairing);
        self.counts.contradicted += u64::from(trouble == Trouble::Contradicted);
        Ok(())
    }

    /// Checks a response as it leaves a node.
    pub(super) fn check_response(
        &self,
        node: usize,
        caller: Caller,
        response: &Response<Bytes>,
    ) -> Result<(), Failure> {
        if !self.accidents.is_enabled {
            return Ok(());
        }
        let accident = self.accidents.current.filter(|accident| accident.victim == node);
        let held = accident.map_or_default(|accident| accident.held);
        let (node, log) = (id(node), caller.log);
        match &response.answer {
            Answer::Vote(VoteAnswer { granted: true }) if log < held => {
                Err(Failure::ForgetfulVote { node, candidate: id(caller.node), log, held })
            }
            Answer::Fetch(FetchAnswer { records: Some(records), .. })
                if !are_intact(records, log.end) =>
            {
                Err(Failure::SentDamage { node, offset: log.end })
            }
            _ => Ok(()),
        }
    }
}

/// Whether the bytes are consecutive batches from `start` on, with valid checksums.
fn are_intact(records: &Bytes, start: Offset) -> bool {
    let end = batches(records.clone()).try_fold(start.0, |next, batch| {
        let batch = batch.ok()?;
        let is_intact = batch.header().base_offset == next && batch.verify_crc().is_ok();
        is_intact.then(|| batch.header().next_offset())
    });
    end.is_some()
}
