//! The lines of a broker's [trace](crate::trace) for its lifecycle.

use serde::{Deserialize, Serialize};

/// A line of a trace.
#[derive(Debug, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub enum Line {}
