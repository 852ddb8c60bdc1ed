//! The protocols of a Kafka cluster as pure functions.
//!
//! Each protocol consists of a state, its events and its effects:
//! `step(&mut State, Event) -> Effects`. A step is deterministic and uses no clock, randomness, I/O
//! or wire format. The server carries the effects out, and the model checker explores reordering,
//! message loss and crashes. Both run the same functions.
//!
//! # Example
//!
//! A voter of the metadata [`quorum`] receives vote requests from two candidates of the same epoch.
//!
//! ```
//! use kraftig_spec::quorum::{
//!     self, Answer, Config, Effect, Event, Request, Restored, Timeouts, Vote, VoteAnswer,
//!     VoterSet,
//! };
//! use kraftig_spec::types::{DirectoryId, Epoch, NodeId, Offset, ReplicaKey};
//!
//! // Node 1 of three starts with an empty disk. `()` is the type of the records' content.
//! let key = |id| ReplicaKey { id: NodeId(id), directory: DirectoryId::ABSENT };
//! let config = Config {
//!     local: key(1),
//!     voters: VoterSet::fixed([1, 2, 3].map(NodeId)),
//!     bootstrap: Vec::new(),
//!     outside: Vec::new(),
//!     timeouts: Timeouts::default(),
//! };
//! let (mut state, _effects) = quorum::start::<()>(config, Restored::default()).unwrap();
//!
//! let vote_for = |candidate| {
//!     let request = Request::Vote(Vote {
//!         pre_vote: false,
//!         epoch: Epoch(1),
//!         candidate: key(candidate),
//!         voter: key(1),
//!         last_epoch: Epoch(0),
//!         last_end: Offset(0),
//!     });
//!     Event::<()>::Requested { request }
//! };
//!
//! // The step writes and sends nothing itself. Its effects store the vote before the response.
//! let effects = quorum::step(&mut state, vote_for(2));
//! let [Effect::WriteElectionState { .. }, .., Effect::Respond { response }] = &effects[..] else {
//!     panic!("expected a write and a response");
//! };
//! assert_eq!(response.answer, Answer::Vote(VoteAnswer { granted: true }));
//!
//! // A node votes once in an epoch, so that the epoch cannot have two leaders.
//! let effects = quorum::step(&mut state, vote_for(3));
//! let [Effect::Respond { response }] = &effects[..] else { panic!("expected a response") };
//! assert_eq!(response.answer, Answer::Vote(VoteAnswer { granted: false }));
//! ```
//!
//! The folder `examples` has complete programs: three voters in memory, a search with a property of
//! your own, and the cores as actors of Stateright.
//!
//! # Models
//!
//! The feature `model` adds the module `model`, with the models of all protocols. In a clone,
//! `cargo doc -p kraftig-spec --features model --open` shows them.
//!
//! # Layout
//!
//! A protocol's folder has `step` in `step.rs`, its inputs and outputs in `event.rs`, and its state
//! in `state.rs`. [`authorizer`], [`cleanup`], [`connection`], [`fetch_session`], [`moves`],
//! [`producer`], [`quota`], [`repair`], [`telemetry`] and [`tiering`] have a function for each
//! decision instead of a step.
//!
//! # Compatibility
//!
//! Public items stay available in later releases. A renamed item keeps its former name as a
//! deprecated alias, which this documentation does not show. Events, effects, messages, states and
//! their configurations follow Kafka's protocols and may get new variants and fields: match them
//! with a `_` arm. Traits in `model` may get new items: programs call them, but only this crate
//! implements them.
//!
//! # Tests
//!
//! With the feature `model`, the tests are those of the models; without it, those of the cores. The
//! workspace has both builds, so each test is compiled and run once.

#![forbid(unsafe_code)]

#[macro_use]
mod tables;
#[macro_use]
mod mutant;
#[macro_use]
mod aliases;

pub mod authorizer;
pub mod broker;
pub mod cleanup;
#[doc(hidden)]
pub mod collect;
pub mod connection;
pub mod controller;
pub mod coordinator;
pub mod fetch_session;
pub mod group;
#[doc(hidden)]
pub mod java;
pub mod moves;
pub mod partition;
pub mod producer;
pub mod quorum;
pub mod quota;
#[doc(hidden)]
pub mod random;
pub mod repair;
pub mod sasl;
pub mod sender;
pub mod share;
pub mod telemetry;
pub mod tiering;
pub mod trace;
pub mod transaction;
pub mod types;

#[cfg(feature = "model")]
pub mod model;

/// The tables of properties are in the models. Other builds get their names and sentences.
#[cfg(not(feature = "model"))]
mod model {
    macro_rules! tables {
        ($($model:ident),+) => { $(pub(crate) mod $model { pub(crate) mod invariants; })+ };
    }
    tables!(
        authorizer,
        broker,
        connection,
        coordinator,
        group,
        partition,
        quota,
        sasl,
        sender,
        share,
        transaction
    );
}
