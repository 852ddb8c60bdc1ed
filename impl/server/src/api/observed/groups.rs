//! Traces the requests of groups.

use super::{Observed, Responded};
use crate::broker::Broker;

pub(super) fn received(_broker: &Broker, _request: &Observed) {}

pub(super) fn responded(_broker: &Broker, _response: &Responded<'_>) {}
