//! Descriptions of classic groups (`DescribeGroups`, `ListGroups`).

use bytes::Bytes;

use super::{Classic, State};
use crate::group::event::Client;
use crate::group::state::{Group, Kind, MemberId, Text};

/// The description of a classic group in `DescribeGroups`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Description {
    /// The state's name in Kafka.
    pub state: &'static str,
    /// `consumer`, `connect` etc.; empty if the group never had members.
    pub protocol_type: Text,
    /// The selected protocol; empty unless the group is stable.
    pub protocol: Text,
    /// The members.
    pub members: Vec<DescribedMember>,
}

/// The description of a member in `DescribeGroups`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct DescribedMember {
    /// The member's id.
    pub id: MemberId,
    /// Its `group.instance.id`.
    pub instance: Option<Text>,
    /// The member's client.
    pub client: Client,
    /// The member's metadata for the selected protocol; empty unless the group is stable.
    pub metadata: Bytes,
    /// The member's assignment, as the leader encoded it.
    pub assignment: Bytes,
}

impl Group {
    /// Returns the name of a classic group's state, and its protocol type. Committed offsets
    /// without members count as a classic group. Returns `None` if the group does not exist or is
    /// of another kind.
    pub fn classic_state(&self) -> Option<(&'static str, Text)> {
        match &self.kind {
            Kind::Classic(classic) => {
                Some((classic.state.name(), classic.protocol_type.clone().unwrap_or_default()))
            }
            Kind::None if !self.offsets.is_empty() => Some((State::Empty.name(), "".into())),
            _ => None,
        }
    }

    /// Describes a classic group. Returns `None` in the same cases as [`Self::classic_state`].
    pub fn describe_classic(&self) -> Option<Description> {
        let (state, protocol_type) = self.classic_state()?;
        let (protocol, members) = match &self.kind {
            Kind::Classic(classic) => classic.describe_members(),
            _ => ("".into(), Vec::new()),
        };
        Some(Description { state, protocol_type, protocol, members })
    }
}

impl Classic {
    fn describe_members(&self) -> (Text, Vec<DescribedMember>) {
        let protocol = self.protocol.as_ref().filter(|_| self.state == State::Stable);
        let members = self.members.iter().map(|(id, member)| DescribedMember {
            id: id.clone(),
            instance: member.instance.clone(),
            client: member.client.clone(),
            metadata: protocol.and_then(|name| member.metadata(name)).cloned().unwrap_or_default(),
            assignment: member.assignment.clone(),
        });
        (protocol.cloned().unwrap_or_default(), members.collect())
    }
}

impl State {
    fn name(self) -> &'static str {
        match self {
            Self::Empty => "Empty",
            Self::PreparingRebalance(_) => "PreparingRebalance",
            Self::CompletingRebalance => "CompletingRebalance",
            Self::Stable => "Stable",
        }
    }
}
