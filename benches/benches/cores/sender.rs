//! An idempotent producer with up to five batches of a partition in flight.

use criterion::Criterion;
use kraftig_spec::sender::{Config, Effect, Event, Mode, Position, Response, State, step};

use crate::rows::Rows;

const CONFIG: Config = Config { mode: Mode::Idempotent, retries: 10, max_in_flight: 5 };
const RECORDS_PER_BATCH: u32 = 100;

fn send(state: &mut State) -> Vec<Effect> {
    step(state, &CONFIG, Event::Added { records: RECORDS_PER_BATCH });
    step(state, &CONFIG, Event::Ready)
}

fn acknowledge(state: &mut State, position: Position) -> Vec<Effect> {
    let response = Response::Written(position as i64);
    step(state, &CONFIG, Event::Responded { position, response })
}

pub(crate) fn bench(c: &mut Criterion) {
    let mut rows = Rows::new(c, "sender");
    let mut state = State::default();
    // The first batch is sent alone.
    send(&mut state);
    acknowledge(&mut state, 0);
    for _ in 1..CONFIG.max_in_flight {
        send(&mut state);
    }

    let mut oldest: Position = 0;
    let exchange = || {
        oldest += Position::from(RECORDS_PER_BATCH);
        (send(&mut state), acknowledge(&mut state, oldest))
    };
    rows.repeat("send a batch, and report the oldest", exchange, |(sent, reported)| {
        matches!(sent[..], [Effect::Send { .. }])
            && matches!(reported[..], [Effect::Report { result: Ok(_), .. }])
    });
}
