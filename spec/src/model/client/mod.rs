//! A model of what the clients of one partition observe: acknowledgements and reads, through
//! elections, truncations and crashes.
//!
//! * **Brokers** run the real code of [`crate::partition`] and [`crate::producer`]: replication,
//!   pending writes, sequence numbers, transactions, leader epochs and the limits of reads.
//! * **Producers** send the next write when the previous one is acknowledged. A write that was sent
//!   may arrive at any leader at any later time, and any number of times. This stands for all
//!   retries after errors, timeouts and lost responses.
//! * **Consumers** of both isolation levels read from each broker after each step, from each
//!   offset.
//! * **The controller** is abstract: it elects any member of the ISR or the ELR. The model
//!   [`partition`](super::partition) runs the real one.
//!
//! `papers/client.md` has the assumptions.
//!
//! | file | content |
//! |---|---|
//! | `model.rs` | the [`System`](super::System) and its initial state |
//! | `state.rs` | [`State`] |
//! | `actions.rs` | [`Action`], and the successors of a state |
//! | `invariants.rs` | the safety properties, each with its check |
//! | `producers.rs` | the records and markers, and when each may be sent |
//! | `broker.rs` | a replica with its log, which calls the cores as the server does |
//! | `consumers.rs` | what consumers receive from a broker |

mod actions;
mod bounds;
mod broker;
mod bytes;
mod consumers;
mod display;
mod drawing;
mod invariants;
mod model;
mod mutant;
mod producers;
mod state;
mod summary;
mod witnesses;

pub use actions::{Action, Crash, Response};
pub use bounds::{Bounds, BoundsError, Switch, Switches};
pub use broker::Handling;
pub use invariants::{Property, Violations};
pub use model::{ClientModel, Clients};
pub use mutant::{Mutant, Mutants};
pub use producers::Write;
pub use state::State;
pub use witnesses::Witness;
