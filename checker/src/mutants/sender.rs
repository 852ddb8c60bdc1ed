//! The model of a producer's retries: [`kraftig_spec::sender`].

use kraftig_spec::model::sender::{Bounds, Senders};

use super::{Protocol, Search};
use crate::{CheckModel, Command};

#[derive(Clone, Copy)]
pub(crate) struct Sender;

impl Protocol for Sender {
    of_system!(Senders, without liveness properties);

    const NAME: &'static str = "sender";
    const BOUNDS: &'static str = "bounds";

    fn flags(bounds: Bounds) -> String {
        let Bounds { records, faults, retries, is_transactional } = bounds;
        let kind = if is_transactional { " --transactional" } else { "" };
        format!("--records {records} --faults {faults} --retries {retries}{kind}")
    }

    fn search(command: Command) -> Option<Search<Self>> {
        match command {
            Command::Check(CheckModel::Sender { sender, run }) => Some(sender.search(&run)),
            _ => None,
        }
    }
}
