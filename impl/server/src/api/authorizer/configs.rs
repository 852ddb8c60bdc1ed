//! The configurations of topics, groups, brokers, loggers and client metrics.

use kraftig_spec::authorizer::Operation::{self, AlterConfigs, ClusterAction, DescribeConfigs};
use kraftig_spec::controller::record::{
    BROKER_LOGGER_RESOURCE, BROKER_RESOURCE, CLIENT_METRICS_RESOURCE, GROUP_RESOURCE,
    TOPIC_RESOURCE,
};
use kraftig_wire::ErrorCode;
use kraftig_wire::messages::alter_configs_request::AlterConfigsRequest;
use kraftig_wire::messages::describe_configs_request::DescribeConfigsRequest;
use kraftig_wire::messages::describe_configs_response::{
    DescribeConfigsResponse, DescribeConfigsResult,
};
use kraftig_wire::messages::incremental_alter_configs_request::IncrementalAlterConfigsRequest;
use kraftig_wire::messages::{alter_configs_response, incremental_alter_configs_response};

use super::{Access, Authorize, Verdict, each, message};
use crate::controller::ControllerError;

impl Access<'_> {
    /// Checks an operation on the configuration of a resource.
    fn config(&self, operation: Operation, resource_type: i8, name: &str) -> Result<(), ErrorCode> {
        match resource_type {
            TOPIC_RESOURCE => self.topic(operation, name),
            GROUP_RESOURCE => self.group(operation, name),
            BROKER_RESOURCE | BROKER_LOGGER_RESOURCE | CLIENT_METRICS_RESOURCE => {
                self.cluster(operation)
            }
            // The handler rejects it.
            _ => Ok(()),
        }
    }

    /// Checks a change of a broker's configuration, before the broker validates it.
    pub(in crate::api) fn alters_brokers(&self) -> Result<(), ControllerError> {
        self.cluster(AlterConfigs).map_err(|code| ControllerError { code, message: None })
    }
}

impl Authorize for DescribeConfigsRequest {
    const REQUIRES: &'static str = "topic, group or cluster: DescribeConfigs";

    fn authorize(&mut self, access: &Access<'_>) -> Verdict<DescribeConfigsResponse> {
        each(
            &mut self.resources,
            |one| access.config(DescribeConfigs, one.resource_type, &one.resource_name),
            |one, error| DescribeConfigsResult {
                error_code: error.0,
                error_message: Some(message(error)),
                resource_type: one.resource_type,
                resource_name: one.resource_name,
                configs: Vec::new(),
            },
            |response| &mut response.results,
        )
    }
}

macro_rules! alter_request {
    ($request:ty, $response:ident :: $name:ident, $of_loggers:ident, $requires:literal) => {
        impl Authorize for $request {
            const REQUIRES: &'static str = $requires;

            fn authorize(&mut self, access: &Access<'_>) -> Verdict<$response::$name> {
                each(
                    &mut self.resources,
                    |one| match one.resource_type {
                        // Those of a controller: a broker changes its own before it forwards.
                        BROKER_LOGGER_RESOURCE => access.cluster($of_loggers),
                        other => access.config(AlterConfigs, other, &one.resource_name),
                    },
                    |one, error| $response::AlterConfigsResourceResponse {
                        error_code: error.0,
                        error_message: Some(message(error)),
                        resource_type: one.resource_type,
                        resource_name: one.resource_name,
                    },
                    |response| &mut response.responses,
                )
            }
        }
    };
}

alter_request!(
    AlterConfigsRequest,
    alter_configs_response::AlterConfigsResponse,
    AlterConfigs,
    "topic, group or cluster: AlterConfigs"
);
alter_request!(
    IncrementalAlterConfigsRequest,
    incremental_alter_configs_response::IncrementalAlterConfigsResponse,
    ClusterAction,
    "topic, group or cluster: AlterConfigs. Loggers of controllers, cluster: ClusterAction"
);
