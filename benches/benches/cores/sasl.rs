//! The server's side of a connection that authenticates with SCRAM-SHA-256.

use std::sync::Arc;

use criterion::Criterion;
use kraftig_spec::sasl::{
    self, Action, ClientExchange, Event, Found, Login, Mechanism, Response, Rules, ScramHash,
    Secret, State,
};

use crate::rows::Rows;

const MECHANISM: Mechanism = Mechanism::ScramSha256;
const USER: &str = "orders-service";
const PASSWORD: &str = "benchmark";
const MAX_SESSION_MS: i64 = 3_600_000;

pub(crate) fn bench(c: &mut Criterion) {
    let mut rows = Rows::new(c, "sasl");
    let rules = Rules { mechanisms: [(MECHANISM, MAX_SESSION_MS)].into() };
    let step = |state: &mut State, event: Event| sasl::step(state, &rules, event, 0);
    let login = Login::Scram {
        mechanism: MECHANISM,
        username: USER.to_owned(),
        password: PASSWORD.to_owned(),
        is_token: false,
    };
    let (mut client, first) = ClientExchange::start(&login, "client-nonce");
    let credential = Arc::new(ScramHash::Sha256.credential(PASSWORD, vec![7; 16], 4096));
    let found = Found::Scram { credential, nonce: "server-nonce".to_owned() };
    let mut state = State::default();
    step(&mut state, Event::Handshake { version: 1, mechanism: MECHANISM.name().to_owned() });
    step(&mut state, Event::Token(Secret(first)));
    let action = step(&mut state, Event::Found(found));
    let Action::Respond(Response::Token { token: challenge, .. }) = &action else {
        panic!("no challenge: {action:?}")
    };
    let proof = Event::Token(Secret(client.receive(&challenge.0).unwrap().expect("a proof")));

    let state = rows.step(
        "verify the proof of SCRAM",
        step,
        &state,
        proof,
        |action| matches!(action, Action::Accept(user, _) if user.name == USER),
    );
    rows.step("serve a request", step, &state, Event::Request, |action| *action == Action::Serve);
}
