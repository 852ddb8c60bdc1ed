//! The quotas of clients on this node: `kraftig_spec::quota` decides, this module measures.
//!
//! A response is sent at once. If its client exceeds a quota, the connection is not read for the
//! throttle time, which the response contains for clients that wait by themselves.

#![allow(clippy::cast_precision_loss, reason = "times and amounts are far below 2^52")]

mod meters;
mod mutations;
mod usage;

#[cfg(test)]
mod tests;

use kraftig_host::clock::Instant;
use kraftig_spec::quota::{Quota, Windows};

use crate::config::Config;
use meters::Meters;
pub(crate) use meters::Sample;
pub(crate) use mutations::{create_partitions, create_topics, delete_topics, throttle_ms_in};
pub(crate) use usage::ClientUsage;

/// What the clients of this node use of the resources with quotas.
#[derive(Debug)]
pub(crate) struct Quotas {
    began: Instant,
    /// `quota.window.*`.
    windows: Windows,
    /// `controller.quota.window.*`.
    controller_windows: Windows,
    /// `num.partitions`.
    default_partitions: i32,
    meters: Meters,
}

impl Quotas {
    /// Creates the quotas of a node.
    pub(crate) fn new(config: &Config) -> Self {
        let windows = |count: i32, seconds: i32| Windows {
            count: count.max(1).unsigned_abs(),
            size_ms: u64::from(seconds.max(1).unsigned_abs()) * 1000,
        };
        let quotas = &config.security.quotas;
        Self {
            began: Instant::now(),
            windows: windows(quotas.windows, quotas.window_seconds),
            controller_windows: windows(
                quotas.controller_windows,
                quotas.controller_window_seconds,
            ),
            default_partitions: config.topics.num_partitions,
            meters: Meters::default(),
        }
    }

    fn windows(&self, quota: Quota) -> Windows {
        if quota == Quota::ControllerMutation { self.controller_windows } else { self.windows }
    }

    fn now_ms(&self) -> u64 {
        u64::try_from(self.began.elapsed().as_millis()).unwrap_or(u64::MAX)
    }

    /// Returns the current use by all clients with a quota, for the metrics.
    pub(crate) fn samples(&self) -> Vec<Sample> {
        self.meters.samples(|quota| self.windows(quota), self.now_ms())
    }
}
