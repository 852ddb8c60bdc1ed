//! The errors in responses of the controller, with Kafka's codes.

/// The code of an error in a controller's response.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
#[repr(i16)]
#[expect(missing_docs, reason = "the names are Kafka's own and `message` says what each means")]
pub enum ErrorCode {
    UnknownServerError = -1,
    UnknownTopicOrPartition = 3,
    NotLeaderOrFollower = 6,
    InvalidTopicException = 17,
    UnsupportedSaslMechanism = 33,
    UnsupportedVersion = 35,
    TopicAlreadyExists = 36,
    InvalidPartitions = 37,
    InvalidReplicationFactor = 38,
    InvalidReplicaAssignment = 39,
    InvalidConfig = 40,
    NotController = 41,
    InvalidRequest = 42,
    PolicyViolation = 44,
    DelegationTokenNotFound = 62,
    DelegationTokenOwnerMismatch = 63,
    DelegationTokenExpired = 66,
    InvalidPrincipalType = 67,
    TopicDeletionDisabled = 73,
    FencedLeaderEpoch = 74,
    StaleBrokerEpoch = 77,
    PreferredLeaderNotAvailable = 80,
    EligibleLeadersNotAvailable = 83,
    ElectionNotNeeded = 84,
    NoReassignmentInProgress = 85,
    ResourceNotFound = 91,
    DuplicateResource = 92,
    UnacceptableCredential = 93,
    InvalidUpdateVersion = 95,
    UnknownTopicId = 100,
    DuplicateBrokerRegistration = 101,
    BrokerIdNotRegistered = 102,
    InconsistentClusterId = 104,
    IneligibleReplica = 107,
    NewLeaderElected = 108,
    InvalidRegistration = 119,
    ControllerIdNotRegistered = 136,
}

impl ErrorCode {
    /// Returns the code in Kafka's format.
    pub fn code(self) -> i16 {
        self as i16
    }
}

/// An error in a response: Kafka's code, and a message.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{code:?}: {}", message.as_deref().unwrap_or("no message"))]
pub struct ApiError {
    /// The code.
    pub code: ErrorCode,
    /// The message, which tools print. `None` where Kafka sends none.
    pub message: Option<String>,
}

impl ApiError {
    /// Returns the error for a request whose records do not fit into one batch.
    pub fn too_many_records() -> Self {
        Self::new(
            ErrorCode::PolicyViolation,
            "Unable to perform excessively large batch operation.",
        )
    }

    /// Creates an error with a message.
    pub fn new(code: ErrorCode, message: impl Into<String>) -> Self {
        Self { code, message: Some(message.into()) }
    }
}
