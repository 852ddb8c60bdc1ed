//! The model of a fetch session.

use kraftig_spec::model::fetch_session::{Bounds, FetchSession};

use super::{BoundFlags, Changes, Flags, Guide, Instance, Model};

pub(super) const MODEL: Model = Model {
    name: "fetch-session",
    about: "A fetch session that skips an idle partition, and the lag of its follower",
    title: "fetch session (KIP-227)",
    guide: GUIDE,
    ..Model::of::<FetchSession, FetchSessionFlags>()
};

bound_flags! {
    struct FetchSessionFlags for Bounds {
        /// Maximum number of records.
        #[arg(long, value_name = "N", default_value_t = 1)]
        records: u8 => "{} records",
    }
}

impl Flags for FetchSessionFlags {
    fn instantiate(&self, changes: &Changes) -> Result<Instance, String> {
        changes.instance::<FetchSession>(self.bounds(), self.subject(&MODEL, "none"))
    }

    fn to_line(&self) -> String {
        self.line()
    }
}

const GUIDE: Guide = Guide {
    about: "A consumer or a follower fetches a partition that changes at any time. The server's \
            own functions decide which fetches read it, and whether the follower lags.",
    notation: &[
        ("active", "the next check reads the partition"),
        ("notified", "the partition has reported a change, which the next check handles"),
        ("unsent", "the client lacks new offsets or a redirection"),
        ("idle", "the fetches that skip the partition count as caught up"),
        ("unchecked", "the periodic checks for lag pause"),
    ],
};
