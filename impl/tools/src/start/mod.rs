//! The commands that configure, format and run nodes in one step: for a first look, a lesson, a
//! test or a container.

pub(crate) mod container;
pub(crate) mod dev;
pub(crate) mod playground;
pub(crate) mod quickstart;
mod secured;
