use std::time::Duration;

use super::{context::Context, plan::Plan, settings::Settings, world::World};

#[derive(Clone, Debug, serde::Serialize, serde::Deserialize)]
pub(crate) struct Planned;
pub(crate) fn plan(_: &Settings, _: &mut fastrand::Rng) -> Vec<Planned> {
    Vec::new()
}
pub(crate) struct Nemesis;
impl Nemesis {
    pub(crate) fn new(_: &Plan, _: &Context, _: &World) -> Self {
        Self
    }
    pub(crate) fn step(&mut self, _: &mut World) {}
    pub(crate) fn end(&mut self, _: &mut World) {}
    pub(crate) fn struck(&self) -> Vec<(Duration, String)> {
        Vec::new()
    }
}
