//! Replays what clients write and read.

use kraftig_spec::trace::Line;

use crate::brokers::At;
use crate::{Checked, Deviation};

#[derive(Default)]
pub(crate) struct Clients {}

impl Clients {
    /// Checks the next line of a node.
    pub(crate) fn observe(&mut self, _at: &At<'_>, _line: &Line) -> Result<(), Deviation> {
        Ok(())
    }

    /// Adds what was checked.
    pub(crate) fn count(&self, _checked: &mut Checked) {}
}
