//! A fetch session in which one of many partitions changes.

use std::hint::black_box;

use criterion::Criterion;
use kraftig_spec::fetch_session::Agenda;

use crate::rows::Rows;

const PARTITIONS: u32 = 10_000;
const CHANGED: u32 = 7;

pub(crate) fn bench(c: &mut Criterion) {
    let mut rows = Rows::new(c, "fetch session");
    let mut agenda = Agenda::default();
    agenda.grow_to(PARTITIONS);
    for place in agenda.take() {
        agenda.subscribes(place);
    }

    let check = || {
        agenda.notified(black_box(CHANGED));
        (agenda.take(), agenda.subscribes(CHANGED))
    };
    rows.repeat("check 1 changed partition of 10,000", check, |(taken, subscribes)| {
        *taken == [CHANGED] && *subscribes
    });
}
