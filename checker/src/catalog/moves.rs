//! The model of moves between log directories.

use kraftig_spec::model::moves::{Bounds, LivenessProperty, Moves};

use super::{BoundFlags, Changes, Flags, Guide, Instance, Live, LiveFlags, LiveInstance, Model};

pub(super) const MODEL: Model = Model {
    name: "moves",
    about: "A replica that moves between two log directories, which may fail or be removed",
    title: "moves between log directories (KIP-113, KIP-858)",
    guide: GUIDE,
    live: Some(Live::of::<LivenessProperty, MoveFlags>()),
    ..Model::of::<Moves, MoveFlags>()
};

bound_flags! {
    struct MoveFlags for Bounds {
        /// Maximum number of appends, and of truncations.
        #[arg(long, value_name = "N", default_value_t = 1)]
        writes: u8 => "{} writes",
        /// Maximum number of requested moves.
        #[arg(long, value_name = "N", default_value_t = 2)]
        moves: u8 => ", {} moves",
        /// Maximum number of shutdowns, crashes and power losses.
        #[arg(long, value_name = "N", default_value_t = 2)]
        stops: u8 => ", {} stops",
        /// Maximum number of failures of a directory.
        #[arg(long, value_name = "N", default_value_t = 1)]
        failures: u8 => ", {} failures",
    }
}

impl Flags for MoveFlags {
    fn instantiate(&self, changes: &Changes) -> Result<Instance, String> {
        let subject = self.subject(&MODEL, "none").leave_out_if(
            self.moves == 0 && self.stops == 0,
            &["LossIsNoticed", "MoveLosesNothing"],
        );
        changes.instance::<Moves>(self.bounds(), subject)
    }

    fn to_line(&self) -> String {
        self.line()
    }
}

impl LiveFlags for MoveFlags {
    fn instantiate(&self, changes: &Changes) -> Result<LiveInstance, String> {
        changes.live_instance::<Moves>(self.bounds(), self.subject(&MODEL, "none"))
    }

    fn to_line(&self) -> String {
        self.line()
    }
}

const GUIDE: Guide = Guide {
    about: "A broker copies a replica to its other log directory, reports that directory to the \
            controller, and switches to the copy. It decides with the server's own functions.",
    notation: &[
        ("[r0 r1]", "the records of a log or a copy"),
        ("assigned to", "the directory of the replica in the metadata"),
        ("reports", "the directories that the controller has not applied yet"),
        ("flushed", "the records that the replica must not lose unnoticed"),
    ],
};
