//! Traces that the broker serves clients.

use super::Responded;
use crate::broker::Broker;

pub(super) fn responded(_broker: &Broker, _response: &Responded<'_>) {}
