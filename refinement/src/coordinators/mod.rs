//! Replays the life of each coordinator.

use kraftig_spec::trace::Line;

use crate::brokers::At;
use crate::clients::Clients;
use crate::{Checked, Deviation};

#[derive(Default)]
pub(crate) struct Coordinators {}

impl Coordinators {
    /// Checks the next line of a node.
    pub(crate) fn observe(
        &mut self,
        _at: &At<'_>,
        _line: &Line,
        _clients: &Clients,
    ) -> Result<(), Deviation> {
        Ok(())
    }

    /// Adds what was checked.
    pub(crate) fn count(&self, _checked: &mut Checked) {}
}
