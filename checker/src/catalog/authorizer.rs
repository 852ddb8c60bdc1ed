//! The model of the authorizer.

use kraftig_spec::model::authorizer::{ACLS, Authorizer, Bounds};

use super::{BoundFlags, Changes, Flags, Guide, Instance, Model};
use crate::report::Subject;

pub(super) const MODEL: Model = Model {
    name: "authorizer",
    about: "The authorizer: decisions by ACLs (KIP-11, KIP-290, KIP-801)",
    title: "authorizer (KIP-11, KIP-290, KIP-801)",
    guide: GUIDE,
    ..Model::of::<Authorizer, AuthorizerFlags>()
};

bound_flags! {
    struct AuthorizerFlags for Bounds {
        /// Maximum number of ACLs at the same time.
        #[arg(long, value_name = "N", default_value_t = 2)]
        acls: u8,
    }
}

impl Flags for AuthorizerFlags {
    fn instantiate(&self, changes: &Changes) -> Result<Instance, String> {
        let bounds =
            format!("up to {} of {ACLS} ACLs, in any order of additions and removals", self.acls);
        changes.instance::<Authorizer>(
            self.bounds(),
            Subject { bounds, ..self.subject(&MODEL, "none") },
        )
    }

    fn to_line(&self) -> String {
        self.line()
    }
}

const GUIDE: Guide = Guide {
    about: "ACLs are added and removed. After each change, clients ask whether they may perform an operation on a resource. The index and \
            the decisions are the server's own functions. A step is one change.",
    notation: &[
        ("ALLOW User:alice@* Read Topic a", "Alice may read the topic a, from each address"),
        (
            "DENY User:*@* All Topic prefix a",
            "no client may do anything with topics that begin with a",
        ),
        ("Topic *", "all topics"),
        ("index", "the structure in which the authorizer looks up the ACLs of a resource"),
        ("denied by default", "the index has returned no ACL for the request"),
    ],
};
