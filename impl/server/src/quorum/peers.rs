//! The pending requests to the other voters: at most one for each voter, identified by its
//! correlation id.

use std::collections::BTreeMap;
use std::time::Duration;

use kraftig_spec::quorum::Request;
use kraftig_spec::types::NodeId;

pub(super) struct Peers {
    timeout: Duration,
    backoff: Duration,
    last_correlation: u32,
    /// Voters without an entry can receive a request immediately.
    slots: BTreeMap<NodeId, Slot>,
}

struct Slot {
    /// The pending request with its correlation id, or `None` after a failure.
    pending: Option<(u32, Request)>,
    /// The timeout of the pending request, or the end of the delay after a failure.
    until: Duration,
}

impl Peers {
    pub(super) fn new(timeout: Duration, backoff: Duration) -> Self {
        Self { timeout, backoff, last_correlation: 0, slots: BTreeMap::new() }
    }

    /// Returns the requests that can be sent now, and marks them as pending.
    pub(super) fn send(
        &mut self,
        now: Duration,
        requests: Vec<(NodeId, Request)>,
    ) -> Vec<(NodeId, u32, Request)> {
        let mut sent = Vec::new();
        for (to, request) in requests {
            let free =
                self.slots.get(&to).is_none_or(|slot| slot.pending.is_none() && slot.until <= now);
            if free {
                self.last_correlation = self.last_correlation.wrapping_add(1);
                let correlation = self.last_correlation;
                let pending = Some((correlation, request.clone()));
                self.slots.insert(to, Slot { pending, until: now + self.timeout });
                sent.push((to, correlation, request));
            }
        }
        sent
    }

    /// Removes and returns the request of a response. Returns `None` for late and duplicate
    /// responses.
    pub(super) fn answered(&mut self, from: NodeId, correlation: u32) -> Option<Request> {
        let slot = self.slots.get(&from)?;
        let current = slot.pending.as_ref().is_some_and(|(pending, _)| *pending == correlation);
        let slot = if current { self.slots.remove(&from) } else { None };
        slot?.pending.map(|(_, request)| request)
    }

    /// Delays further requests to a voter after a failure.
    pub(super) fn back_off(&mut self, voter: NodeId, now: Duration) {
        self.back_off_until(voter, now + self.backoff);
    }

    /// Delays further requests to a voter until the given time.
    pub(super) fn back_off_until(&mut self, voter: NodeId, until: Duration) {
        self.slots.insert(voter, Slot { pending: None, until });
    }

    /// Fails the requests whose timeout has expired.
    pub(super) fn expire(&mut self, now: Duration) {
        for slot in self.slots.values_mut() {
            if slot.pending.is_some() && slot.until <= now {
                *slot = Slot { pending: None, until: now + self.backoff };
            }
        }
    }

    /// Returns the time of the next timeout, or the time at which one of `requests` can be sent.
    pub(super) fn deadline(&self, requests: &[(NodeId, Request)]) -> Option<Duration> {
        let wanted = |id: &NodeId| requests.iter().any(|(to, _)| to == id);
        let due = |(id, slot): (&NodeId, &Slot)| {
            (slot.pending.is_some() || wanted(id)).then_some(slot.until)
        };
        self.slots.iter().filter_map(due).min()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use kraftig_spec::quorum::BeginQuorumEpoch;
    use kraftig_spec::types::{DirectoryId, Epoch, ReplicaKey};

    const MS: fn(u64) -> Duration = Duration::from_millis;

    fn begin(epoch: i32) -> Vec<(NodeId, Request)> {
        let voter = ReplicaKey { id: NodeId(2), directory: DirectoryId::ABSENT };
        let begin = BeginQuorumEpoch { epoch: Epoch(epoch), leader: NodeId(1), voter };
        vec![(NodeId(2), Request::BeginQuorumEpoch(begin))]
    }

    #[test]
    fn pending_request_accepts_only_its_own_response() {
        let mut peers = Peers::new(MS(100), MS(20));
        let sent = peers.send(MS(0), begin(1));
        let (to, first, _) = sent[0];
        assert_eq!((sent.len(), to), (1, NodeId(2)));
        assert!(peers.send(MS(1), begin(2)).is_empty(), "one is under way");
        assert_eq!(peers.deadline(&[]), Some(MS(100)));

        // After the timeout, the next request is delayed.
        peers.expire(MS(99));
        assert_eq!(peers.deadline(&[]), Some(MS(100)));
        peers.expire(MS(100));
        assert!(peers.send(MS(119), begin(2)).is_empty());
        assert_eq!(peers.deadline(&[]), None, "there is nothing to say");
        assert_eq!(peers.deadline(&begin(2)), Some(MS(120)));
        let (_, second, _) = peers.send(MS(120), begin(2))[0];

        assert_eq!(peers.answered(NodeId(2), first), None, "too late");
        assert_eq!(peers.answered(NodeId(3), second), None, "from another");
        assert_eq!(peers.answered(NodeId(2), second), Some(begin(2)[0].1.clone()));
        assert_eq!(peers.answered(NodeId(2), second), None, "twice");
        assert_eq!(peers.send(MS(121), begin(3)).len(), 1, "answered: free at once");
    }
}
