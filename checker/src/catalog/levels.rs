//! The model of cordoned log directories and feature levels.

use kraftig_spec::model::levels::{Bounds, Levels};

use super::{BoundFlags, Changes, Flags, Guide, Instance, Model};

pub(super) const MODEL: Model = Model {
    name: "levels",
    about: "Cordoned log directories, upgrades of levels, and the unregistration of controllers",
    title: "levels (KIP-778, KIP-1066, KIP-1312)",
    guide: GUIDE,
    ..Model::of::<Levels, LevelsFlags>()
};

bound_flags! {
    struct LevelsFlags for Bounds {
        /// Number of log directories of the broker that can be cordoned.
        #[arg(long, value_name = "N", default_value_t = 2)]
        directories: u8 => "{} log dirs",
        /// Number of controllers. 2: also one that stops, and starts with another release.
        #[arg(long, visible_alias = "nodes", value_name = "N", default_value_t = 1)]
        controllers: u8 => ", {} controllers, any number of restarts and topics",
    }
}

impl Flags for LevelsFlags {
    fn instantiate(&self, changes: &Changes) -> Result<Instance, String> {
        let subject =
            self.subject(&MODEL, "none").leave_out_if(self.controllers == 1, &["LevelIsSupported"]);
        changes.instance::<Levels>(self.bounds(), subject)
    }

    fn to_line(&self) -> String {
        self.line()
    }
}

const GUIDE: Guide = Guide {
    about: "An operator cordons the log directories of a broker, creates topics, raises levels and \
            unregisters controllers. Controller 1 is active, and decides with the server's own \
            functions. A second broker is always available, and is not shown.",
    notation: &[
        ("[a b]", "a set of log directories of broker 1"),
        ("late", "a heartbeat that was sent and has not arrived"),
        ("old release", "supports metadata.version 29 and share.version 1"),
    ],
};
