//! Failed authentications. They are logged at most once per minute for each address and reason,
//! because health checks of load balancers and misconfigured clients fail every few seconds.

use std::net::{IpAddr, SocketAddr};
use std::sync::Mutex;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use kraftig_host::clock::Instant;
use kraftig_host::hash::HashMap;
use kraftig_host::sync::lock;

/// Minimum interval between two lines for the same address and reason.
const INTERVAL: Duration = Duration::from_mins(1);
/// Maximum number of addresses and reasons. Above, new ones are not logged.
const MAX_ENTRIES: usize = 1000;
/// Maximum number of reasons of an address. Further ones count as one: a client can cause any
/// number of them, and must not hide the failures of others.
const MAX_REASONS: usize = 10;
/// Maximum number of characters of a reason. It can contain names that the client has sent.
const MAX_REASON_LENGTH: usize = 500;

/// The failed authentications on a listener.
#[derive(Debug, Default)]
pub(super) struct Failures {
    /// Those that were logged recently.
    recent: Mutex<HashMap<(IpAddr, String), Repeated>>,
    /// The number of refused authentications and re-authentications.
    refusals: [AtomicU64; 2],
}

#[derive(Debug)]
struct Repeated {
    logged: Instant,
    /// The number of failures since then.
    more: u32,
}

impl Failures {
    /// Counts a client that was refused, as opposed to one that has disconnected or timed out.
    pub(super) fn count_refusal(&self, is_reauthentication: bool) {
        self.refusals[usize::from(is_reauthentication)].fetch_add(1, Ordering::Relaxed);
    }

    /// Returns the number of refused authentications and re-authentications.
    pub(super) fn refusals(&self) -> [u64; 2] {
        self.refusals.each_ref().map(|count| count.load(Ordering::Relaxed))
    }

    /// Logs a failed authentication of `peer`, unless the same was logged recently. `local` is the
    /// address that the client connected to. `action` is `authentication` or `re-authentication`.
    pub(super) fn report(
        &self,
        action: &str,
        peer: SocketAddr,
        local: Option<SocketAddr>,
        reason: &str,
    ) {
        let ip = peer.ip().to_canonical();
        let end = reason.char_indices().nth(MAX_REASON_LENGTH).map_or(reason.len(), |(at, _)| at);
        let reason = &reason[..end];
        let Some(more) = self.count(ip, reason, Instant::now()) else { return };
        let local = local.map_or_default(|local| local.to_string());
        let repeated = if more == 0 {
            String::new()
        } else {
            format!(", and {more} more times since this was last logged")
        };
        // Operators search for the first words.
        tracing::info!(
            "Failed {action} with /{ip} (channelId={local}-{peer}) ({reason}){repeated}"
        );
    }

    /// Counts a failure. Returns the number of failures since the last line if a new one is due.
    fn count(&self, ip: IpAddr, reason: &str, now: Instant) -> Option<u32> {
        let mut entries = lock(&self.recent);
        let is_recent = |entry: &Repeated| now.duration_since(entry.logged) < INTERVAL;
        let mut key = (ip, reason.to_owned());
        let is_of_host =
            |((other, _), entry): &(&(IpAddr, String), &Repeated)| *other == ip && is_recent(entry);
        if !entries.contains_key(&key) && entries.iter().filter(is_of_host).count() >= MAX_REASONS {
            key.1.clear();
        }
        if let Some(entry) = entries.get_mut(&key) {
            if is_recent(entry) {
                entry.more += 1;
                return None;
            }
            entry.logged = now;
            return Some(std::mem::take(&mut entry.more));
        }
        if entries.len() >= MAX_ENTRIES {
            entries.retain(|_, entry| is_recent(entry));
        }
        if entries.len() >= MAX_ENTRIES {
            return None;
        }
        entries.insert(key, Repeated { logged: now, more: 0 });
        Some(0)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_address_and_reason_has_one_line_per_minute() {
        let failures = Failures::default();
        let start = Instant::now();
        let at = |seconds| start + Duration::from_secs(seconds);
        let (one, other) = (IpAddr::from([127, 0, 0, 1]), IpAddr::from([127, 0, 0, 2]));
        assert_eq!(failures.count(one, "a", at(0)), Some(0));
        assert_eq!(failures.count(one, "a", at(30)), None);
        assert_eq!(failures.count(one, "b", at(30)), Some(0));
        assert_eq!(failures.count(other, "a", at(30)), Some(0));
        assert_eq!(failures.count(one, "a", at(59)), None);
        assert_eq!(failures.count(one, "a", at(60)), Some(2));
        assert_eq!(failures.count(one, "a", at(61)), None);
    }

    #[test]
    fn a_client_with_many_reasons_does_not_hide_the_failures_of_others() {
        let failures = Failures::default();
        let now = Instant::now();
        let (one, other) = (IpAddr::from([127, 0, 0, 1]), IpAddr::from([127, 0, 0, 2]));
        let lines = (0..2 * MAX_ENTRIES)
            .filter_map(|number| failures.count(one, &number.to_string(), now))
            .count();
        assert_eq!(lines, MAX_REASONS + 1);
        assert_eq!(failures.count(other, "a", now), Some(0));
    }

    #[test]
    fn the_number_of_lines_is_limited() {
        let failures = Failures::default();
        let now = Instant::now();
        let count = |number: usize, now| {
            let ip = IpAddr::from(u32::try_from(number).unwrap().to_be_bytes());
            failures.count(ip, "a", now)
        };
        assert_eq!(
            (0..2 * MAX_ENTRIES).filter_map(|number| count(number, now)).count(),
            MAX_ENTRIES
        );
        assert_eq!(count(2 * MAX_ENTRIES, now + INTERVAL), Some(0));
    }
}
