//! The model of a connection.

use kraftig_spec::model::connection::{Bounds, Connection};

use super::{BoundFlags, Changes, Flags, Guide, Instance, Model};

pub(super) const MODEL: Model = Model {
    name: "connection",
    about: "A connection: the order of overlapping requests and of their responses",
    title: "connection",
    guide: GUIDE,
    ..Model::of::<Connection, ConnectionFlags>()
};

bound_flags! {
    struct ConnectionFlags for Bounds {
        /// Number of requests that the client sends.
        #[arg(long, value_name = "N", default_value_t = 4)]
        requests: u8 => "{} requests",
        /// Maximum number of pending responses.
        #[arg(long, value_name = "N", default_value_t = 2)]
        pending: u8 => ", at most {} pending responses",
    }
}

impl Flags for ConnectionFlags {
    fn instantiate(&self, changes: &Changes) -> Result<Instance, String> {
        let of_order = ["ResponsesAreInOrder", "ReadSeesAcknowledged", "CloseFollowsResponses"];
        let subject = self
            .subject(&MODEL, "none")
            .leave_out_if(self.requests == 1, &of_order)
            .leave_out_if(self.requests <= self.pending, &["PendingAreBounded"]);
        changes.instance::<Connection>(self.bounds(), subject)
    }

    fn to_line(&self) -> String {
        self.line()
    }
}

const GUIDE: Guide = Guide {
    about: "A client sends writes and reads on one connection, and does not wait for responses. \
            The server's own functions decide which requests start, and which response is sent.",
    notation: &[
        ("#2", "the second request, or its record"),
        ("unread", "requests that were sent and have not started"),
        ("pending", "the responses that are not sent yet, in their order"),
    ],
};
