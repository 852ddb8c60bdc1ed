//! The model of quotas.

use kraftig_spec::model::quota::{Bounds, Quotas};
use kraftig_spec::quota::properties::Property;

use super::{BoundFlags, Changes, Flags, Guide, Instance, Model, names};

pub(super) const MODEL: Model = Model {
    name: "quota",
    about: "Quotas: how many bytes clients may send and receive (KIP-13, KIP-55, KIP-219)",
    title: "quota (KIP-13, KIP-55, KIP-219)",
    guide: GUIDE,
    early_properties: || names(&[Property::PausesAreShort, Property::UnusedQuotaServes]),
    ..Model::of::<Quotas, QuotaFlags>()
};

bound_flags! {
    struct QuotaFlags for Bounds {
        /// Number of connections that share the limit.
        #[arg(long, value_name = "N", default_value_t = 2)]
        connections: u8 => "{} connections, any number of requests, a limit that is lowered once",
    }
}

impl Flags for QuotaFlags {
    fn instantiate(&self, changes: &Changes) -> Result<Instance, String> {
        changes.instance::<Quotas>(self.bounds(), self.subject(&MODEL, "none"))
    }

    fn to_line(&self) -> String {
        self.line()
    }
}

const GUIDE: Guide = Guide {
    about: "Connections that share a limit send or fetch records, and are not read while they are paused. The meter and the choice of the \
            quota are the server's own functions. A step is a request, or time that passes.",
    notation: &[
        ("paused for", "the time until the connection is read again"),
        ("last request", "size of the connection's last request or response"),
        ("beyond the limit", "accepted bytes beyond the limit, in the worst interval until now"),
        ("rate windows", "the periods over which the broker measures the rate"),
        ("measured", "the bytes that the broker still counts in its rate windows"),
        ("allowed burst", "the quota of all windows, plus the last request of each connection"),
        ("unused for", "the time since bytes were last accepted"),
    ],
};
