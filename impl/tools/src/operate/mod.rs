//! The commands for operators that Kafka does not have. Each module is a command, except `survey`,
//! which collects the state of a cluster for `status`, `console` and `migration`, and `nodes`,
//! which sends single requests.

pub(crate) mod can_stop;
pub(crate) mod console;
pub(crate) mod migration;
mod nodes;
pub(crate) mod quorum;
pub(crate) mod replicas;
pub(crate) mod report;
pub(crate) mod status;
mod survey;
pub(crate) mod troubleshoot;
