//! The cases outside the bounds of the model.

use super::*;

const IDEMPOTENT: Config = Config { mode: Mode::Idempotent, retries: 1, max_in_flight: 5 };

/// Adds a batch of one record, and tries to send a batch.
fn add(state: &mut State, config: &Config) -> Vec<Effect> {
    step(state, config, Event::Added { records: 1 });
    step(state, config, Event::Ready)
}

fn respond(state: &mut State, config: &Config, position: u64, response: Response) -> Vec<Effect> {
    step(state, config, Event::Responded { position, response })
}

fn steady() -> State {
    State { is_steady: true, ..State::default() }
}

#[test]
fn the_leader_remembers_the_oldest_unfinished_batch() {
    let config = Config { max_in_flight: 9, ..IDEMPOTENT };
    let mut state = steady();
    for _ in 0..5 {
        assert!(state.wants_batch(&config));
        assert_eq!(add(&mut state, &config).len(), 1);
    }
    for position in 1..5 {
        assert_eq!(respond(&mut state, &config, position, Response::Written(0)), []);
    }
    assert!(!state.wants_batch(&config));
    assert_eq!(add(&mut state, &config), []);
    assert_eq!(respond(&mut state, &config, 0, Response::Written(0)).len(), 5);
}

#[test]
fn sequence_numbers_wrap() {
    let mut state = State { next_sequence: i32::MAX, ..steady() };
    step(&mut state, &IDEMPOTENT, Event::Added { records: 2 });
    step(&mut state, &IDEMPOTENT, Event::Ready);
    let split = respond(&mut state, &IDEMPOTENT, 0, Response::TooLarge);
    assert_eq!(split, [Effect::Split { position: 0, at: 1 }]);
    let sequences: Vec<_> = state.batches.iter().map(|batch| batch.sequence).collect();
    assert_eq!((sequences, state.next_sequence), (vec![i32::MAX, 0], 1));
}

#[test]
fn a_new_producer_id_follows_the_last_epoch() {
    let mut state = State { epoch: i16::MAX, ..steady() };
    add(&mut state, &IDEMPOTENT);
    respond(&mut state, &IDEMPOTENT, 0, Response::Rejected);
    let added = step(&mut state, &IDEMPOTENT, Event::Added { records: 1 });
    assert_eq!(added, [Effect::RequestProducerId]);
    assert_eq!(step(&mut state, &IDEMPOTENT, Event::Ready), []);
    step(&mut state, &IDEMPOTENT, Event::NewProducerId);
    assert_eq!(
        step(&mut state, &IDEMPOTENT, Event::Ready),
        [Effect::Send { position: 1, records: 1, epoch: 0, sequence: 0 }]
    );
}

#[test]
fn a_plain_producer_without_retries_sends_a_batch_at_most_once() {
    let config = Config { mode: Mode::Plain, retries: 0, max_in_flight: 5 };
    let mut state = State::default();
    add(&mut state, &config);
    assert_eq!(respond(&mut state, &config, 0, Response::NotSent), [Effect::BackOff]);
    assert_eq!(step(&mut state, &config, Event::Ready).len(), 1);
    let failed = Effect::Report { position: 0, records: 1, result: Err(Failure::LastResponse) };
    assert_eq!(respond(&mut state, &config, 0, Response::Unknown), [Effect::BackOff, failed]);
    assert!(matches!(add(&mut state, &config)[..], [Effect::Send { position: 1, epoch: 0, .. }]));
}
