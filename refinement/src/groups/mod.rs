//! Replays consumer groups.

use kraftig_spec::trace::Line;

use crate::brokers::At;
use crate::clients::Clients;
use crate::coordinators::Coordinators;
use crate::{Checked, Deviation};

#[derive(Default)]
pub(crate) struct Groups {}

impl Groups {
    /// Checks the next line of a node.
    pub(crate) fn observe(
        &mut self,
        _at: &At<'_>,
        _line: &Line,
        _clients: &Clients,
        _coordinators: &Coordinators,
    ) -> Result<(), Deviation> {
        Ok(())
    }

    /// Adds what was checked.
    pub(crate) fn count(&self, _checked: &mut Checked) {}
}
