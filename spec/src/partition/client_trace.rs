//! The lines of a broker's [trace](crate::trace) for what clients write and read.

use serde::{Deserialize, Serialize};

/// A line of a trace.
#[derive(Debug, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub enum Line {}
