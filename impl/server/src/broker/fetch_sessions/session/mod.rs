//! The partitions of a fetch session and the state that its client has received (KIP-227).

use std::num::NonZeroU32;
use std::sync::Arc;

use kraftig_spec::types::Uuid;
use kraftig_wire::ErrorCode;
use kraftig_wire::messages::fetch_request::{FetchPartition, FetchTopic, ForgottenTopic};

use super::cache::Size;
use crate::storage::TopicRef;

/// Returns the name of a topic, if it exists.
pub(crate) type Names<'a> = &'a dyn Fn(TopicRef<'_>) -> Option<Arc<str>>;

/// The memory of a partition.
const PARTITION_BYTES: usize = size_of::<CachedPartition>() + size_of::<u32>();

/// A session keeps the places of at least this many forgotten partitions, or of as many as it has
/// others. A consumer forgets a partition while it processes its records, and then adds it again.
const MIN_KEPT_PLACES: usize = 64;
/// At this turn, all turns are renumbered, long before they could overflow.
const MAX_TURN: u32 = 1 << 31;

/// The positions of a fetch session. A request takes time for the partitions that it lists or
/// forgets, and for all only if it adds one.
#[derive(Debug)]
pub(crate) struct Session {
    /// Whether requests identify topics by id.
    by_id: bool,
    /// The session epoch of the next request.
    epoch: i32,
    topics: Vec<Topic>,
    /// The length of their names.
    name_bytes: usize,
    /// Whether one of them may have no name.
    lacks_names: bool,
    /// The index of a partition is its *place*.
    partitions: Vec<CachedPartition>,
    /// Indexes in `partitions`, sorted by topic and partition.
    sorted: Vec<u32>,
    /// The number of places with a forgotten partition.
    forgotten: usize,
    last_turn: NonZeroU32,
}

/// What an incremental request has changed, apart from new places at the end.
#[derive(Debug, PartialEq, Eq)]
pub(crate) enum Update {
    Places {
        listed: Vec<u32>,
        forgotten: Vec<u32>,
    },
    /// All partitions may have other places, and none of them is forgotten.
    Rearranged,
}

/// A requested topic.
#[derive(Clone, Debug)]
pub(crate) struct Topic {
    /// Zero if the topic is identified by name.
    pub(crate) id: Uuid,
    /// `None` while no topic has the id.
    pub(crate) name: Option<Arc<str>>,
    /// The number of its partitions that are not forgotten.
    partitions: u32,
}

/// A requested partition.
#[derive(Clone, Debug)]
pub(crate) struct CachedPartition {
    /// The index of its topic in `topics`.
    topic: u32,
    pub(crate) partition: i32,
    pub(crate) offset: i64,
    /// The leader epoch that the client knows, or -1.
    pub(crate) epoch: i32,
    /// The leader epoch of the last record of a follower, or -1.
    pub(crate) last_epoch: i32,
    pub(crate) max_bytes: i32,
    /// The offsets in the last response.
    last_sent: Offsets,
    /// Partitions are read in the order of their turns. `None` if it is forgotten.
    turn: Option<NonZeroU32>,
}

/// The offsets that a response has even without records, or -1 after an error.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Offsets {
    pub(crate) high_watermark: i64,
    pub(crate) log_start: i64,
}

impl Topic {
    /// Returns the identity of the topic: its id, or its name if it has none.
    fn key(&self) -> (Uuid, &str) {
        let name = self.name.as_deref().filter(|_| self.id.is_zero());
        (self.id, name.unwrap_or_default())
    }
}

impl CachedPartition {
    fn new(topic: u32, requested: &FetchPartition) -> Self {
        Self {
            topic,
            partition: requested.partition,
            offset: requested.fetch_offset,
            epoch: requested.current_leader_epoch,
            last_epoch: requested.last_fetched_epoch,
            max_bytes: requested.partition_max_bytes,
            last_sent: Offsets { high_watermark: -1, log_start: -1 },
            turn: None,
        }
    }

    fn update(&mut self, requested: &FetchPartition) {
        let new = Self::new(self.topic, requested);
        // A follower ignores the offsets beside a divergence, and those of a former leader epoch.
        // Without the log start offset, it might never join the ISR of an idle partition.
        let may_have_ignored_offsets =
            new.last_epoch >= 0 && (new.offset < self.offset || new.epoch != self.epoch);
        let last_sent = if may_have_ignored_offsets { new.last_sent } else { self.last_sent };
        *self = Self { last_sent, turn: self.turn, ..new };
    }

    /// Whether the offsets differ from those in the last response.
    pub(crate) fn has_new_offsets(&self, offsets: Offsets) -> bool {
        self.last_sent != offsets
    }
}

impl Session {
    /// Creates a session from a full request. The next request has epoch 1.
    pub(crate) fn new(by_id: bool, topics: &[FetchTopic], names: Names<'_>) -> Self {
        let count = topics.iter().map(|topic| topic.partitions.len()).sum();
        let mut session = Self::with_capacity(by_id, topics.len(), count);
        session.add_or_update(topics, names);
        if session.sort_added() {
            session.compact();
        }
        session
    }

    fn with_capacity(by_id: bool, topics: usize, partitions: usize) -> Self {
        Self {
            by_id,
            epoch: 1,
            topics: Vec::with_capacity(topics),
            name_bytes: 0,
            lacks_names: false,
            partitions: Vec::with_capacity(partitions),
            sorted: Vec::with_capacity(partitions),
            forgotten: 0,
            last_turn: NonZeroU32::MIN,
        }
    }

    /// Applies an incremental request.
    pub(crate) fn resume(
        &mut self,
        epoch: i32,
        by_id: bool,
        topics: &[FetchTopic],
        forgotten: &[ForgottenTopic],
        names: Names<'_>,
    ) -> Result<Update, ErrorCode> {
        if epoch != self.epoch {
            return Err(ErrorCode::INVALID_FETCH_SESSION_EPOCH);
        }
        if by_id != self.by_id {
            return Err(ErrorCode::FETCH_SESSION_TOPIC_ID_ERROR);
        }
        self.epoch = epoch.checked_add(1).unwrap_or(1);
        if std::mem::take(&mut self.lacks_names) {
            self.find_names(names);
        }
        let listed = self.add_or_update(topics, names);
        let has_repeated = self.sort_added();
        let forgotten = self.forget(forgotten, names);
        let is_sparse = self.forgotten > MIN_KEPT_PLACES.max(self.len());
        if has_repeated || is_sparse || self.last_turn.get() >= MAX_TURN {
            self.compact();
            return Ok(Update::Rearranged);
        }
        Ok(Update::Places { listed, forgotten })
    }

    pub(crate) fn epoch(&self) -> i32 {
        self.epoch
    }

    /// Returns the number of partitions.
    pub(crate) fn len(&self) -> usize {
        self.partitions.len() - self.forgotten
    }

    /// Returns the number of places, including those of forgotten partitions.
    pub(super) fn places(&self) -> u32 {
        self.partitions.len() as u32
    }

    /// Returns the size. A topic uses as much memory as a partition, and more if its name is long.
    pub(super) fn size(&self) -> Size {
        let memory = self.partitions.len() + self.topics.len() + self.name_bytes / PARTITION_BYTES;
        Size { partitions: self.len(), memory }
    }

    /// Returns the topics.
    pub(crate) fn topics(&self) -> impl Iterator<Item = &Topic> {
        self.topics.iter().filter(|topic| topic.partitions > 0)
    }

    /// Returns these places in read order, without those of forgotten partitions.
    pub(crate) fn in_order(&self, mut places: Vec<u32>) -> Vec<u32> {
        let turn = |place: &u32| self.partitions[*place as usize].turn;
        places.retain(|place| turn(place).is_some());
        places.sort_unstable_by_key(turn);
        places
    }

    /// Returns the partition at a place.
    pub(crate) fn partition(&self, place: u32) -> (&Topic, &CachedPartition) {
        let cached = &self.partitions[place as usize];
        (self.topic(cached), cached)
    }

    /// Returns the reference by which the client identifies a topic.
    pub(crate) fn topic_ref<'t>(&self, topic: &'t Topic) -> TopicRef<'t> {
        if self.by_id {
            TopicRef::Id(topic.id)
        } else {
            TopicRef::Name(topic.name.as_deref().unwrap_or_default())
        }
    }

    /// Stores the offsets that are returned for a partition.
    pub(crate) fn set_last_sent(&mut self, place: u32, offsets: Offsets) {
        self.partitions[place as usize].last_sent = offsets;
    }

    /// Moves a partition to the end of the read order. This prevents starvation.
    pub(crate) fn move_last(&mut self, place: u32) {
        self.last_turn = self.last_turn.saturating_add(1);
        self.partitions[place as usize].turn = Some(self.last_turn);
    }

    fn topic(&self, cached: &CachedPartition) -> &Topic {
        &self.topics[cached.topic as usize]
    }

    fn key(&self, place: u32) -> ((Uuid, &str), i32) {
        let (topic, cached) = self.partition(place);
        (topic.key(), cached.partition)
    }

    /// Returns the position of a partition in `sorted`, or the position at which it belongs.
    fn find(&self, topic: &Topic, partition: i32) -> Result<usize, usize> {
        let wanted = (topic.key(), partition);
        self.sorted.binary_search_by(|place| self.key(*place).cmp(&wanted))
    }

    /// Returns the topic of a request.
    fn named(&self, id: Uuid, name: &str, names: Names<'_>) -> Topic {
        if self.by_id {
            return Topic { id, name: names(TopicRef::Id(id)), partitions: 0 };
        }
        let name = names(TopicRef::Name(name)).unwrap_or_else(|| name.into());
        Topic { id: Uuid::ZERO, name: Some(name), partitions: 0 }
    }

    fn set_name(&mut self, topic: usize, name: Option<Arc<str>>) {
        self.lacks_names |= name.is_none();
        self.name_bytes += name.as_deref().map_or(0, str::len);
        let former = std::mem::replace(&mut self.topics[topic].name, name);
        self.name_bytes -= former.as_deref().map_or(0, str::len);
    }

    /// Looks up the topics that did not exist before.
    fn find_names(&mut self, names: Names<'_>) {
        for index in 0..self.topics.len() {
            if let Topic { id, name: None, partitions: 1.. } = self.topics[index] {
                self.set_name(index, names(TopicRef::Id(id)));
            }
        }
    }

    /// Appends new partitions, and updates those that have a place. Returns the latter.
    fn add_or_update(&mut self, topics: &[FetchTopic], names: Names<'_>) -> Vec<u32> {
        let mut listed = Vec::new();
        for wanted in topics {
            let topic = self.named(wanted.topic_id, &wanted.topic, names);
            let mut index = None;
            for one in &wanted.partitions {
                match self.find(&topic, one.partition) {
                    Ok(found) => {
                        let place = self.sorted[found];
                        listed.push(place);
                        let cached = &mut self.partitions[place as usize];
                        if cached.turn.is_some() {
                            cached.update(one);
                        } else {
                            *cached = CachedPartition::new(cached.topic, one);
                            self.forgotten -= 1;
                            self.include(place, &topic);
                        }
                    }
                    Err(near) => {
                        let index = *index.get_or_insert_with(|| self.add_topic(&topic, near));
                        self.partitions.push(CachedPartition::new(index, one));
                        self.include(self.places() - 1, &topic);
                    }
                }
            }
        }
        listed
    }

    /// Gives a new or forgotten partition of `topic` the last turn.
    fn include(&mut self, place: u32, topic: &Topic) {
        self.move_last(place);
        let index = self.partitions[place as usize].topic as usize;
        self.topics[index].partitions += 1;
        if self.topics[index].partitions == 1 {
            self.set_name(index, topic.name.clone());
        }
    }

    /// Marks a partition as forgotten. Returns `false` if it was before.
    fn exclude(&mut self, place: u32) -> bool {
        let cached = &mut self.partitions[place as usize];
        let was_included = cached.turn.take().is_some();
        if was_included {
            self.topics[cached.topic as usize].partitions -= 1;
            self.forgotten += 1;
        }
        was_included
    }

    /// Returns the index of a topic, which is added if necessary. `near` is the position in
    /// `sorted` of its partitions, if it has any.
    fn add_topic(&mut self, topic: &Topic, near: usize) -> u32 {
        let around = self.sorted[near.saturating_sub(1)..].iter().take(2);
        let mut around = around.map(|place| self.partitions[*place as usize].topic);
        let known = around.find(|index| self.topics[*index as usize].key() == topic.key());
        known.unwrap_or_else(|| {
            self.topics.push(Topic { id: topic.id, name: None, partitions: 0 });
            self.topics.len() as u32 - 1
        })
    }

    /// Adds the new places to `sorted`. Returns whether a partition has several of them.
    fn sort_added(&mut self) -> bool {
        let known = self.sorted.len() as u32;
        if known == self.places() {
            return false;
        }
        let mut sorted = std::mem::take(&mut self.sorted);
        sorted.extend(known..self.places());
        // A stable sort, which is fast for mostly sorted data.
        sorted.sort_by(|a, b| self.key(*a).cmp(&self.key(*b)));
        // A partition that occurs twice in a request gets the turn of the first occurrence and the
        // values of the last one.
        sorted.dedup_by(|again, first| {
            let is_repeated = self.key(*again) == self.key(*first);
            if is_repeated {
                let CachedPartition { topic, turn, .. } = self.partitions[*first as usize];
                self.partitions[*first as usize] =
                    CachedPartition { topic, turn, ..self.partitions[*again as usize] };
                self.exclude(*again);
            }
            is_repeated
        });
        self.sorted = sorted;
        if known > 0 {
            // The session is long-lived and rarely grows.
            self.partitions.shrink_to_fit();
            self.sorted.shrink_to_fit();
        }
        self.sorted.len() < self.partitions.len()
    }

    /// Returns the places of the partitions that it has forgotten.
    fn forget(&mut self, forgotten: &[ForgottenTopic], names: Names<'_>) -> Vec<u32> {
        let mut gone = Vec::new();
        for unwanted in forgotten {
            let topic = self.named(unwanted.topic_id, &unwanted.topic, names);
            let found = unwanted.partitions.iter().filter_map(|one| self.find(&topic, *one).ok());
            gone.extend(found.map(|found| self.sorted[found]));
        }
        gone.retain(|place| self.exclude(*place));
        gone
    }

    /// Removes the forgotten partitions and their topics. The others get new places and turns.
    fn compact(&mut self) {
        let old = std::mem::replace(self, Self::with_capacity(self.by_id, 0, self.len()));
        self.epoch = old.epoch;
        let mut indexes = vec![None; old.topics.len()];
        for place in old.in_order((0..old.places()).collect()) {
            let (topic, cached) = old.partition(place);
            let index =
                *indexes[cached.topic as usize].get_or_insert_with(|| self.add_topic(topic, 0));
            self.partitions.push(CachedPartition { topic: index, ..*cached });
            self.include(self.places() - 1, topic);
        }
        self.sort_added();
    }
}

#[cfg(test)]
mod tests;
