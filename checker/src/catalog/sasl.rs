//! The model of authentication by SASL.

use kraftig_spec::model::sasl::{Authentication, Bounds};
use kraftig_spec::sasl::properties::Property;

use super::{BoundFlags, Changes, Flags, Guide, Instance, Model, names};

pub(super) const MODEL: Model = Model {
    name: "sasl",
    about: "The authentication of clients by SASL (KIP-43, KIP-48, KIP-84, KIP-255, KIP-368)",
    title: "authentication by SASL (KIP-43, KIP-48, KIP-84, KIP-255, KIP-368)",
    guide: GUIDE,
    early_properties: || names(&[Property::NonceIsFresh]),
    ..Model::of::<Authentication, SaslFlags>()
};

bound_flags! {
    struct SaslFlags for Bounds {
        /// Number of connections. 1: that of a client. 2: also that of an attacker.
        #[arg(long, value_name = "N", default_value_t = 2)]
        connections: u8 => "{} connections",
        /// Number of seconds that pass.
        #[arg(long, value_name = "N", default_value_t = 1)]
        seconds: u8 => ", {} seconds",
        /// Maximum number of authentications by SCRAM, on all connections together.
        #[arg(long, value_name = "N", default_value_t = 2)]
        exchanges: u8 => ", {} authentications by SCRAM",
    }
}

impl Flags for SaslFlags {
    fn instantiate(&self, changes: &Changes) -> Result<Instance, String> {
        let subject = self
            .subject(&MODEL, "an attacker repeats what it has seen")
            .leave_out_if(self.seconds == 0, &["ExpiredServesNothing"])
            .leave_out_if(self.connections == 1, &["ServerIsProved"]);
        changes.instance::<Authentication>(self.bounds(), subject)
    }

    fn to_line(&self) -> String {
        self.line()
    }
}

const GUIDE: Guide = Guide {
    about: "A client with the users alice and bob, and an attacker with the user mallory, send frames to one server. The attacker also repeats \
            the client's proofs, and has a server that does not know the client's password. The server runs its own functions. \
            A step is one frame, an authentication to the attacker's server, or a second that passes.",
    notation: &[
        ("session ends at", "the end of the session, if it has a limit"),
        ("nonce", "the last nonce of SCRAM: the client's part, and a number of the server"),
        ("alice to act as mallory", "the client requests the authorization id mallory"),
    ],
};
