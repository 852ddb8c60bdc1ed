//! Tests that the replay accepts the traces of the server, and refuses changed ones.

mod changed_lines;
mod controller;
mod partition;
mod recorded;
mod settings;
mod units;

use changed_lines::{numbers, with};
