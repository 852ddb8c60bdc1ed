//! Implements [`System`] for the authentication.

use std::sync::Arc;

use super::account::Accounts;
use super::action::{Action, client};
use super::connection::{Connection, Stage};
use super::finder::{Proofs, Steps, rules};
use super::table::{Memo, Table};
use super::witness::Witness;
use super::world::{Bounds, BoundsError, Transition, World};
use crate::model::{Checked, System};
use crate::sasl::properties::{Property, Violations};
use crate::sasl::{Rules, mutant};

/// The model of the authentication within bounds. Its states refer to connections in its own cache, so that they are valid only for this
/// model and its clones.
pub type SaslModel = Checked<Authentication>;

/// A server with its connections.
#[derive(Clone, Debug)]
pub struct Authentication {
    pub(super) bounds: Bounds,
    pub(super) rules: Rules,
    pub(super) accounts: Arc<Accounts>,
    pub(super) connections: Arc<Table<Connection>>,
    pub(super) proofs: Arc<Table<Proofs>>,
    /// The steps of a connection, by a state with only this connection and its number.
    pub(super) steps: Arc<Memo<(World, usize), Steps>>,
}

impl System for Authentication {
    type World = World;
    type Action = Action;
    type Bounds = Bounds;
    type Error = BoundsError;
    type Property = Property;
    type Witness = Witness;
    type Mutant = mutant::Mutant;
    type Mutants = mutant::Mutants;

    fn new(bounds: Bounds) -> Result<Self, BoundsError> {
        bounds.check()?;
        Ok(Self {
            bounds,
            rules: rules(),
            accounts: Arc::new(Accounts::new()),
            connections: Arc::default(),
            proofs: Arc::default(),
            steps: Arc::default(),
        })
    }

    fn bounds(&self) -> Bounds {
        self.bounds
    }

    fn initial(&self) -> World {
        let new = self.connections.hold(Connection::default());
        let proofs = self.proofs.hold(Vec::new());
        World { clock: 0, nonces: 0, connections: [new; 2], proofs, violations: 0 }
    }

    fn successors(&self, world: &World, enabled: u64) -> Vec<Transition> {
        self.find_successors(world, enabled as Violations)
    }

    fn violations(world: &World) -> u64 {
        world.violations.into()
    }

    fn faults(_: Action) -> u8 {
        0
    }

    fn describe_violation(
        &self,
        property: Property,
        _: &World,
        action: Action,
        _: &World,
    ) -> String {
        let connection = match action {
            Action::Send { connection, .. } => usize::from(connection),
            Action::MeetImpostor | Action::Wait => 0,
        };
        let what = match property {
            Property::UserIsProved => "authenticated as a user of another client",
            Property::ServedIsAuthenticated => "served before its authentication",
            Property::FailureIsFinal => "served after a failure",
            Property::ExpiredServesNothing => "served after the end of its session",
            Property::UserStays => "authenticated as another user than before",
            Property::NonceIsFresh => "which received a nonce that is not new",
            Property::NonceIsRepeated => "authenticated with another nonce",
            Property::ServerIsProved => "which accepted the attacker's server",
        };
        format!("the {}, {what}", client(connection))
    }

    fn describe_action(&self, action: Action) -> String {
        action.to_string()
    }

    fn lanes(&self) -> Vec<String> {
        let clients = (0..usize::from(self.bounds.connections)).map(|it| client(it).to_owned());
        clients.chain(["time".to_owned()]).collect()
    }

    fn describe_state(&self, world: &World) -> Vec<Vec<(&'static str, String)>> {
        let connections = world.connections.iter().take(self.bounds.connections.into());
        let mut lanes: Vec<_> =
            connections.map(|print| about(&self.connections.get(*print))).collect();
        lanes.push(vec![("second", world.clock.to_string())]);
        lanes
    }
}

fn about(connection: &Connection) -> Vec<(&'static str, String)> {
    let (stage, until) = match connection.stage {
        Stage::New => ("connected", None),
        Stage::Authenticating => ("authenticating", None),
        Stage::Authenticated { until } => ("authenticated", until),
        Stage::Closed => ("closed", None),
    };
    vec![
        ("state", stage.to_owned()),
        ("user", connection.user.clone().unwrap_or_default()),
        ("until second", until.map(|until| until.to_string()).unwrap_or_default()),
        ("nonce", connection.nonce.clone().unwrap_or_default()),
    ]
}
