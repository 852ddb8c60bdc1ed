//! The delivery of records to share groups: a share partition, the sessions of a broker, and the
//! share coordinator.

use criterion::Criterion;
use kraftig_spec::share::partition::{Acknowledge, Acknowledgement, Acquired, Batch, Caller};
use kraftig_spec::share::state::{Record, Request, Response, Stored, Write};
use kraftig_spec::share::{DeliveryState, MemberId, StateBatch, partition, session, state};
use kraftig_spec::types::{Offset, TopicId, Uuid};

use crate::rows::Rows;

const GROUP: &str = "workers";
const TOPIC: TopicId = TopicId(Uuid([1; 16]));
const RECORDS_PER_BATCH: i64 = 100;
const RECORDS_PER_FETCH: i64 = 500;
const SESSIONS: i64 = 100;
const PARTITIONS_PER_SESSION: usize = 10;
const NOW_MS: i64 = 1000;

fn member(index: i64) -> MemberId {
    Uuid([index as u8; 16]).to_string().into()
}

/// Returns the fetch of a member, after one of each earlier member.
fn fetch(index: i64) -> partition::Event {
    let from = Offset(index * RECORDS_PER_FETCH);
    let batches = (0..RECORDS_PER_FETCH / RECORDS_PER_BATCH).map(|batch| {
        let first = from.plus(batch * RECORDS_PER_BATCH);
        Batch::new(first, first.plus(RECORDS_PER_BATCH - 1), None)
    });
    let mut fetch = partition::Fetch::default();
    fetch.member = member(index);
    fetch.max_records = RECORDS_PER_FETCH as i32;
    fetch.batch_size = RECORDS_PER_FETCH as i32;
    fetch.from = from;
    fetch.until = from.plus(RECORDS_PER_FETCH);
    fetch.batches = batches.collect();
    fetch.high_watermark = Offset(1_000_000);
    fetch.last_stable = fetch.high_watermark;
    partition::Event::Fetch(fetch)
}

/// A share partition in which three members hold records, and a fourth one fetches.
pub(crate) fn partition(c: &mut Criterion) {
    use partition::{Config, Effect, Event, State};

    let mut rows = Rows::new(c, "share partition");
    let config = Config::default();
    let step = |state: &mut State, event: Event| partition::step(state, &config, NOW_MS, event);
    let mut state = State::new(0);
    step(&mut state, Event::Open(Caller(0)));
    step(&mut state, Event::Loaded(Ok(Stored::new(1, Offset::ZERO, Vec::new()))));
    for index in 0..3 {
        step(&mut state, fetch(index));
    }

    let state = rows.step("acquire 500 records", step, &state, fetch(3), |effects| {
        let Some(Effect::Acquired(ranges)) = effects.first() else { return false };
        ranges.iter().map(Acquired::length).sum::<i64>() == RECORDS_PER_FETCH
    });
    let last = Offset(RECORDS_PER_FETCH - 1);
    let range = Acknowledgement::new(Offset::ZERO, last, vec![Acknowledgement::ACCEPT]);
    let accept = Event::Acknowledge(Caller(1), Acknowledge::new(member(0), vec![range], false));
    let state = rows.step("accept 500 records", step, &state, accept, |effects| {
        matches!(effects.first(), Some(Effect::Write(write)) if !write.batches.is_empty())
    });
    rows.step("written: respond", step, &state, Event::Written(Ok(())), |effects| {
        effects.contains(&Effect::Answer(Caller(1), Ok(())))
    });
}

/// The sessions of a broker.
pub(crate) fn session(c: &mut Criterion) {
    use session::{Config, Connection, Effect, Event, Fetch, INITIAL_EPOCH, Key, State};

    let mut rows = Rows::new(c, "share sessions");
    let config = Config::default();
    let step = |state: &mut State, event: Event| session::step(state, &config, event);
    let request = |index: i64, epoch: i32| {
        let mut fetch = Fetch::default();
        fetch.key = Key::new(GROUP.into(), member(index));
        fetch.epoch = epoch;
        fetch.connection = Connection(index as u64);
        if epoch == INITIAL_EPOCH {
            fetch.added = (0..PARTITIONS_PER_SESSION as i32).map(|it| (TOPIC, it)).collect();
        }
        Event::Fetch(fetch)
    };
    let mut state = State::default();
    for index in 0..SESSIONS {
        step(&mut state, request(index, INITIAL_EPOCH));
    }

    let next = request(0, INITIAL_EPOCH + 1);
    rows.step("a fetch in one of 100 sessions", step, &state, next, |effects| {
        matches!(&effects[..], [Effect::Serve(served)] if served.len() == PARTITIONS_PER_SESSION)
    });
}

/// A partition of the share coordinator's topic.
pub(crate) fn coordinator(c: &mut Criterion) {
    use state::{Config, Effect, Event, Key, State};

    let mut rows = Rows::new(c, "share coordinator");
    let config = Config::default();
    let step = |stored: &mut State, event: Event| state::step(stored, &config, NOW_MS, event);
    let event = |index: i32, request: Request| {
        let key = Key::new(GROUP.into(), TOPIC, index);
        Event::Request { key, partition_exists: true, request }
    };
    let mut stored = State::default();
    for index in 0..100 {
        let request = Request::Initialize { state_epoch: 1, start: Offset::ZERO };
        step(&mut stored, event(index, request));
    }

    let last = Offset(RECORDS_PER_FETCH - 1);
    let write = Request::Write(Write {
        state_epoch: 1,
        leader_epoch: 0,
        start: Offset::ZERO,
        complete_count: RECORDS_PER_FETCH as i32,
        batches: vec![StateBatch::new(Offset::ZERO, last, DeliveryState::ACKNOWLEDGED, 1)],
    });
    rows.step("a write to one of 100 partitions", step, &stored, event(0, write), |effects| {
        matches!(
            effects[..],
            [Effect::Append(Record::Update(..)), Effect::Answer(Ok(Response::Done))]
        )
    });
}
