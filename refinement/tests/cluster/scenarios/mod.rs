//! Scenarios that hold the nodes in the moments in which a faulty driver deviates. Each is a test:
//! without a bug, its traces refine the model.

use crate::run::Scenario;

/// Declares a test for each of these functions, and the list `ALL` of them.
macro_rules! scenarios {
    ($($scenario:ident),* $(,)?) => {
        pub(super) const ALL: &[(&str, crate::run::Scenario)] =
            &[$((stringify!($scenario), |cluster| Box::pin($scenario(cluster)))),*];

        mod refines {
            $(#[test]
            fn $scenario() {
                crate::run::Run::refining(super::super::named(stringify!($scenario)));
            })*
        }
    };
}

pub(crate) mod cleanup;
pub(crate) mod client;
pub(crate) mod controller;
pub(crate) mod group;
pub(crate) mod lifecycle;
pub(crate) mod quorum;
pub(crate) mod recovery;
pub(crate) mod repair;
pub(crate) mod settings;
pub(crate) mod share;
pub(crate) mod streams_group;
pub(crate) mod tiering;
pub(crate) mod transaction;

pub(crate) fn named(name: &str) -> Scenario {
    let all = [
        quorum::ALL,
        controller::ALL,
        lifecycle::ALL,
        client::ALL,
        cleanup::ALL,
        recovery::ALL,
        repair::ALL,
        tiering::ALL,
        group::ALL,
        transaction::ALL,
        share::ALL,
        streams_group::ALL,
        settings::ALL,
    ];
    let found = all.into_iter().flatten().find(|(known, _)| *known == name);
    found.unwrap_or_else(|| panic!("there is no scenario {name}")).1
}
