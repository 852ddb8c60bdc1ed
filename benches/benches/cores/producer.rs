//! What a partition stores about 100 producers.

use std::hint::black_box;

use criterion::Criterion;
use kraftig_spec::producer::{
    Batch, EPOCH_PER_TRANSACTION, Guard, Marker, Origin, REMEMBERED_BATCHES, Refusal, State, Turn,
};

use crate::rows::Rows;

const PRODUCERS: i64 = 100;
const RECORDS_PER_BATCH: i64 = 10;
/// The number of batches after which each producer has all that the partition remembers.
const BATCHES: i64 = PRODUCERS * REMEMBERED_BATCHES as i64;
/// The log end offset after these batches.
const END: i64 = BATCHES * RECORDS_PER_BATCH;
/// The offset of the marker, after one more batch.
const MARKER: i64 = END + RECORDS_PER_BATCH;
const NOW_MS: i64 = 1_700_000_000_000;

/// Returns a batch of a log to which the producers write one after the other.
fn nth_batch(index: i64) -> Batch {
    Batch {
        producer_id: index % PRODUCERS,
        epoch: 0,
        first_sequence: (index / PRODUCERS * RECORDS_PER_BATCH) as i32,
        offset_delta: RECORDS_PER_BATCH as i32 - 1,
        timestamp: NOW_MS,
        is_transactional: false,
    }
}

/// Checks a batch and applies it, as a leader does.
fn append(
    state: &mut State,
    batch: &Batch,
    guard: Option<Guard>,
    offset: i64,
) -> Result<Turn, Refusal> {
    let turn = state.check(batch, Origin::Producer, guard)?;
    if turn == Turn::Next {
        state.append(batch, offset);
    }
    Ok(turn)
}

/// Verifies and appends the first batch of a transaction. Returns the last stable offset.
fn begin(state: &mut State, batch: Batch) -> Result<i64, Refusal> {
    let guard = state.verify(batch.producer_id, batch.epoch, batch.first_sequence, true, NOW_MS)?;
    append(state, &batch, guard, END)?;
    Ok(state.last_stable_offset(0, MARKER))
}

/// Checks and applies a marker. Returns the last stable offset once the marker is committed.
fn end(state: &mut State, marker: Marker) -> Result<i64, Refusal> {
    state.take_marker(&marker, EPOCH_PER_TRANSACTION)?;
    state.end(&marker, MARKER);
    Ok(state.last_stable_offset(0, MARKER + 1))
}

pub(crate) fn bench(c: &mut Criterion) {
    let mut rows = Rows::new(c, "producers of a partition");
    let mut state = State::default();
    for index in 0..BATCHES {
        append(&mut state, &nth_batch(index), None, index * RECORDS_PER_BATCH).unwrap();
    }

    let first = Batch { epoch: 1, is_transactional: true, ..nth_batch(0) };
    let open = rows.step("the first batch of a transaction", begin, &state, first, |stable| {
        *stable == Ok(END)
    });
    let marker = Marker {
        producer_id: first.producer_id,
        epoch: first.epoch + 1,
        aborts: false,
        coordinator_epoch: 0,
        timestamp: NOW_MS,
    };
    rows.step("a commit marker", end, &open, marker, |stable| *stable == Ok(MARKER + 1));

    let repeated = nth_batch(BATCHES - 1);
    rows.repeat(
        "a duplicate batch",
        || state.check(black_box(&repeated), Origin::Producer, None),
        |turn| matches!(turn, Ok(Turn::Duplicate(_))),
    );
    let mut index = BATCHES - 1;
    let next = || {
        index += 1;
        append(&mut state, &nth_batch(index), None, index * RECORDS_PER_BATCH)
    };
    rows.repeat("the next batch", next, |turn| *turn == Ok(Turn::Next));
}
