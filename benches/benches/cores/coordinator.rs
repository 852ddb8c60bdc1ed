//! An active coordinator that holds responses until their records are committed.

use criterion::Criterion;
use kraftig_spec::coordinator::{Effect, Event, Kind, State, step};
use kraftig_spec::types::{Epoch, Offset};

use crate::rows::Rows;

const DECISIONS: usize = 10;

pub(crate) fn bench(c: &mut Criterion) {
    let mut rows = Rows::new(c, "coordinator");
    let mut state = State::<usize>::default();
    let mut end = Offset::ZERO;
    step(&mut state, Event::Elected { epoch: Epoch(1), end });
    step(&mut state, Event::Loaded { end });

    let commit = || {
        for response in 0..DECISIONS {
            step(&mut state, Event::Wrote);
            step(&mut state, Event::Output(Kind::Response, response));
        }
        end = end.plus(DECISIONS as i64);
        step(&mut state, Event::Appended { end });
        step(&mut state, Event::Committed { end })
    };
    rows.repeat("10 decisions, their append and its commit", commit, |effects| {
        effects.iter().filter(|effect| matches!(effect, Effect::Release(_))).count() == DECISIONS
    });
}
