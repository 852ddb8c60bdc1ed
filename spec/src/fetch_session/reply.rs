//! What a quota leaves of the response to a fetch.

use kraftig_mutable::mutable;

/// The content of a response.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Reply {
    /// The results of the last check, and the id of the session, if there is one.
    Results,
    /// Only the id of the session. It stores none of the results, so its next fetch reads them.
    OnlySession,
    /// Neither results nor a session.
    Nothing,
}

#[mutable]
impl Reply {
    /// `is_incremental`: the fetch continues a session. `is_throttled`: its client has already
    /// exceeded a quota.
    ///
    /// After a response without a session, franz-go never requests one again. But Java's client
    /// ignores a new session in a throttled response, so that one would stay unused.
    #[inline]
    pub fn of(is_incremental: bool, is_throttled: bool) -> Self {
        if !is_throttled {
            Self::Results
        } else if is_incremental {
            Self::OnlySession
        } else {
            Self::Nothing
        }
    }
}
