//! The coordinator's steps for a transaction with 10 partitions, at `transaction.version` 2.

use criterion::Criterion;
use kraftig_spec::transaction::{
    self, AddPartitions, Answer, Caller, Config, Context, Effect, End, Event, Init, Producer,
    State, TopicPartition, Transaction,
};

use crate::rows::Rows;

const PARTITIONS: usize = 10;
const VERSION: i16 = 2;
const PRODUCER: Producer = Producer { id: 1000, epoch: 0 };
const CALLER: Caller = Caller(1);

/// Whether a step writes a record with this state.
fn reaches(effects: &[Effect], state: State) -> bool {
    effects.iter().any(|it| matches!(it, Effect::Append(Some(value)) if value.state == state))
}

fn marks_all_partitions(effect: &Effect) -> bool {
    matches!(effect, Effect::SendMarkers(markers) if markers.partitions.len() == PARTITIONS)
}

pub(crate) fn bench(c: &mut Criterion) {
    let mut rows = Rows::new(c, "transaction");
    let config = Config::default();
    let context = Context {
        config: &config,
        now: 1_700_000_000_000,
        coordinator_epoch: 0,
        version: VERSION,
        producer_id: Some(PRODUCER.id),
        fits: &|_| true,
    };
    let step = |state: &mut Transaction, event: Event| transaction::step(state, context, event);
    let partition = |partition: i32| TopicPartition { topic: "orders".into(), partition };
    let partitions: Vec<_> = (0..PARTITIONS as i32).map(partition).collect();
    let add = AddPartitions {
        producer: PRODUCER,
        partitions: partitions.clone(),
        client_version: VERSION,
    };
    let mut state = Transaction::default();
    step(&mut state, Event::Init(CALLER, Init { timeout_ms: 60_000, expected: None }));

    let begin = Event::AddPartitions(CALLER, add.clone());
    let state = rows.step("add the partitions: begin", step, &state, begin, |effects| {
        reaches(effects, State::Ongoing)
    });
    rows.step("verify the partitions", step, &state, Event::Verify(CALLER, add), |effects| {
        let [Effect::Answer(_, Answer::Verify(Ok(errors)))] = &effects[..] else { return false };
        errors.len() == PARTITIONS && errors.iter().all(Option::is_none)
    });
    let end =
        Event::End(CALLER, End { producer: PRODUCER, commits: true, client_version: VERSION });
    let state = rows.step("EndTxn: prepare the commit", step, &state, end, |effects| {
        reaches(effects, State::PrepareCommit) && effects.iter().any(marks_all_partitions)
    });
    // The markers have the next epoch.
    let producer = Producer { epoch: PRODUCER.epoch + 1, ..PRODUCER };
    let written = Event::MarkersWritten { producer, partitions };
    rows.step("markers written: complete the commit", step, &state, written, |effects| {
        reaches(effects, State::CompleteCommit)
    });
}
