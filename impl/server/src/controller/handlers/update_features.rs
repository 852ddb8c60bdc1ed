//! The handler of `UpdateFeatures` (KIP-584, KIP-853), including the upgrade of `kraft.version`.

use kraftig_spec::controller::{ChangeFeatures, FeatureUpdate, Image, KRAFT_VERSION, UpgradeType};
use kraftig_spec::types::ReplicaKey;
use kraftig_wire::messages::update_features_request::{FeatureUpdateKey, UpdateFeaturesRequest};
use kraftig_wire::messages::update_features_response::{
    UpdatableFeatureResult, UpdateFeaturesResponse,
};
use kraftig_wire::{ErrorCode, Str};

use super::voters::VoterChanges;
use crate::config::Config;
use crate::controller::{ControllerError, ControllerHandle, TIMED_OUT};
use crate::quorum::{KRAFT_VERSIONS, QuorumHandle, Voter};

/// The first version with the type of an update.
const KIND_VERSION: i16 = 1;

/// The parts of a node that the handler needs.
pub struct Controllers<'a> {
    /// Decides on all features but `kraft.version`.
    pub controller: &'a ControllerHandle,
    /// Contains the current `kraft.version`.
    pub quorum: &'a QuorumHandle,
    /// Changes the `kraft.version`.
    pub voters: &'a VoterChanges,
    /// Contains the static voters.
    pub config: &'a Config,
    /// Contains the endpoints of registered controllers.
    pub image: &'a Image,
}

/// Changes the levels of features: all of them, or none on an error.
pub async fn handle(
    controllers: Controllers<'_>,
    version: i16,
    request: &UpdateFeaturesRequest,
) -> Result<UpdateFeaturesResponse, ControllerError> {
    controllers.update(change(version, request)).await?;
    let result = |update: &FeatureUpdateKey| UpdatableFeatureResult {
        feature: update.feature.clone(),
        // Kafka sends the name of the error code.
        error_message: Some(Str::from_static("NONE")),
        ..UpdatableFeatureResult::default()
    };
    Ok(UpdateFeaturesResponse {
        error_message: None,
        results: request.feature_updates.iter().map(result).collect(),
        ..UpdateFeaturesResponse::default()
    })
}

/// Returns the response for an error.
pub fn refuse(error: &ControllerError) -> UpdateFeaturesResponse {
    let text = error.text();
    let text = if error.code == ErrorCode::INVALID_UPDATE_VERSION {
        Str::from(format!(
            "The update failed for all features since the following feature had an error: {text}"
        ))
    } else {
        text
    };
    UpdateFeaturesResponse {
        error_code: error.code.0,
        error_message: Some(text),
        ..UpdateFeaturesResponse::default()
    }
}

fn change(version: i16, request: &UpdateFeaturesRequest) -> ChangeFeatures {
    let kind = |update: &FeatureUpdateKey| match update.upgrade_type {
        _ if version < KIND_VERSION => {
            Some(if update.allow_downgrade { UpgradeType::Downgrade } else { UpgradeType::Upgrade })
        }
        1 => Some(UpgradeType::Upgrade),
        2 => Some(UpgradeType::Downgrade),
        3 => Some(UpgradeType::UnsafeDowngrade),
        _ => None,
    };
    let update = |update: &FeatureUpdateKey| FeatureUpdate {
        name: update.feature.to_string(),
        level: update.max_version_level,
        kind: kind(update),
    };
    ChangeFeatures {
        updates: request.feature_updates.iter().map(update).collect(),
        validate_only: request.validate_only,
        ..ChangeFeatures::default()
    }
}

impl Controllers<'_> {
    async fn update(&self, mut request: ChangeFeatures) -> Result<(), ControllerError> {
        let Some(local) = self
            .quorum
            .status()
            .local
            .filter(|local| Some(local.id) == self.quorum.status().leader)
        else {
            return Err(ControllerError::not_controller());
        };
        request.static_voters = self.config.voters.iter().map(|voter| voter.id).collect();
        request.kraft_version = self.quorum.voters().kraft_version;
        if request.updates.iter().any(|update| update.name == KRAFT_VERSION) {
            // The upgrade of the quorum cannot be reverted, so all other updates are checked first.
            let all = ChangeFeatures { validate_only: true, ..request.clone() };
            match self.controller.change_features(all).await? {
                Some(level) => {
                    self.voters.upgrade(self.own(local), request.validate_only).await?;
                    request.kraft_version = level;
                }
                None if request.kraft_version > 0 => self.check_committed().await?,
                None => {}
            }
            if request.validate_only {
                return Ok(());
            }
        }
        self.controller.change_features(request).await.map(drop)
    }

    /// Returns an error if the voters in the log are not committed, because the log may lose them.
    async fn check_committed(&self) -> Result<(), ControllerError> {
        let described = self.quorum.describe().await.ok_or_else(ControllerError::not_controller)?;
        if described.names_voters {
            Ok(())
        } else {
            Err(ControllerError::new(ErrorCode::REQUEST_TIMED_OUT, TIMED_OUT))
        }
    }

    /// Returns this node as a voter. Without a registration, the endpoints come from the
    /// configuration.
    fn own(&self, replica: ReplicaKey) -> Voter {
        let registered = self.image.controllers.get(&replica.id).map(|it| it.end_points.clone());
        let configured = || self.quorum.voters().get(replica.id).map(|it| it.endpoints.clone());
        let endpoints = registered.or_else(configured).unwrap_or_default();
        Voter { replica, endpoints, kraft_versions: KRAFT_VERSIONS }
    }
}
