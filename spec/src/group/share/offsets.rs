//! Requests of administrators: resetting and deleting offsets, and deleting the group. All need a
//! group without members.

use std::collections::BTreeMap;

use kraftig_mutable::mutable;

use super::attempt::{Pending, Starts};
use super::{AlteredTopic, Answer, DeletedTopic, Error, Record, StartOffsets};
use crate::group::step::Step;
use crate::group::{Caller, Text};
use crate::types::TopicId;

#[mutable]
impl Step<'_> {
    /// Checks that the group exists, and has neither members nor an attempt. The requests of two
    /// attempts could overtake each other, and Kafka's share coordinator does not order them.
    fn check_idle(&self) -> Result<(), Error> {
        let share = self.group.share()?;
        if !share.members.is_empty() {
            return Err(Error::NonEmptyGroup);
        }
        if share.soft.attempt.is_some() { Err(Error::Busy) } else { Ok(()) }
    }

    /// Resets partitions. That creates the group if it does not exist.
    pub(super) fn alter_share_offsets(&mut self, caller: Caller, topics: Vec<StartOffsets>) {
        if let Some(error) = self.check_idle().err().filter(|it| *it != Error::GroupNotFound) {
            return self.answer_share(caller, Answer::AlterOffsets(Err(error)));
        }
        let mut starts = Starts::new();
        let mut results = Vec::new();
        for (name, offsets) in topics {
            let topic = self.context.topics.by_name(&name);
            let (id, count) = topic.map_or_default(|it| (it.id, it.racks.len() as i32));
            let mut partitions = Vec::new();
            for (index, start) in offsets {
                let exists = (0..count).contains(&index);
                if exists {
                    starts.insert((id, index), (name.clone(), start));
                }
                partitions.push((index, (!exists).then_some(Error::UnknownTopicOrPartition)));
            }
            results.push(AlteredTopic { name, id, partitions });
        }
        if starts.is_empty() {
            return self.answer_share(caller, Answer::AlterOffsets(Ok(results)));
        }
        let pending = Some((caller, Pending::AlterOffsets(results)));
        if let Err(error) = self.begin_initializing(starts, pending) {
            self.answer_share(caller, Answer::AlterOffsets(Err(error)));
        }
    }

    pub(super) fn delete_share_offsets(&mut self, caller: Caller, topics: Vec<Text>) {
        if let Err(error) = self.check_idle() {
            return self.answer_share(caller, Answer::DeleteOffsets(Err(error)));
        }
        let with_state = self.share().topics.names();
        let mut names = BTreeMap::new();
        let mut results = Vec::new();
        for name in topics {
            let (id, error) = match self.context.topics.id(&name) {
                Some(id) if with_state.contains_key(&id) => {
                    names.insert(id, name.clone());
                    (id, None)
                }
                Some(_) => (TopicId::default(), Some(Error::NoOffsets)),
                None => (TopicId::default(), Some(Error::UnknownTopicOrPartition)),
            };
            results.push(DeletedTopic { name, id, error });
        }
        if names.is_empty() {
            return self.answer_share(caller, Answer::DeleteOffsets(Ok(results)));
        }
        self.begin_deleting(names, (caller, Pending::DeleteOffsets(results)));
    }

    /// Deletes the group's state at share coordinators, and then its records.
    pub(in crate::group) fn delete_share(&mut self, caller: Caller) {
        let names = self.share().topics.names();
        if self.check_idle().is_ok() && !names.is_empty() {
            return self.begin_deleting(names, (caller, Pending::DeleteGroup));
        }
        let result = self.delete_share_records();
        self.answer_share(caller, Answer::Delete(result));
    }

    /// Deletes the records of a group without state. Kafka can replay them only in this order.
    pub(super) fn delete_share_records(&mut self) -> Result<(), Error> {
        // A member may have joined during the attempt.
        self.check_idle()?;
        for id in self.share().targets.keys().cloned().collect::<Vec<_>>() {
            self.append_share(Record::Target(id, None));
        }
        self.append_share(Record::TargetEpoch(None));
        self.append_share(Record::Topics(None));
        self.append_share(Record::Epoch(None));
        Ok(())
    }
}
