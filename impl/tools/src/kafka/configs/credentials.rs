//! The SCRAM credentials of users.

use kraftig_client::{Client, To};
use kraftig_spec::sasl::ScramHash;
use kraftig_tools_common::client::refuse;
use kraftig_tools_common::output::{Failure, fail};
use kraftig_wire::ErrorCode;
use kraftig_wire::messages::alter_user_scram_credentials_request::{
    AlterUserScramCredentialsRequest, ScramCredentialDeletion, ScramCredentialUpsertion,
};
use kraftig_wire::messages::describe_user_scram_credentials_request::{
    DescribeUserScramCredentialsRequest, UserName,
};
use kraftig_wire::messages::describe_user_scram_credentials_response::{
    CredentialInfo, DescribeUserScramCredentialsResult as Credentials,
};
use serde_json::{Map, Value, json};

use super::changes::Changes;
use crate::common::scram::{self, DEFAULT_ITERATIONS, ITERATIONS};

/// Returns the hash function of a mechanism, whose name is the key of the configuration.
pub(super) fn hash(key: &str) -> Option<ScramHash> {
    ScramHash::ALL.into_iter().find(|hash| hash.mechanism().name() == key)
}

/// Returns the credentials of users, or of all users if there are no names.
pub(super) async fn describe(
    client: &Client,
    names: &[String],
) -> Result<Vec<Credentials>, Failure> {
    let users = names.iter().map(|name| UserName { name: name.into() }).collect();
    let request =
        DescribeUserScramCredentialsRequest { users: (!names.is_empty()).then_some(users) };
    let response = client.send(To::Controller, &request, |response| response.error_code).await?;
    refuse(response.error_code, response.error_message.as_ref())?;
    let mut users = response.results;
    users.retain(|user| ErrorCode(user.error_code) != ErrorCode::RESOURCE_NOT_FOUND);
    for user in &users {
        refuse(user.error_code, user.error_message.as_ref())?;
    }
    Ok(users)
}

/// Sets and deletes credentials of a user.
pub(super) async fn alter(client: &Client, user: &str, changes: &Changes) -> Result<(), Failure> {
    let deleted = changes.delete.iter().filter_map(|key| hash(key));
    let deletion =
        |hash: ScramHash| ScramCredentialDeletion { name: user.into(), mechanism: hash.id() };
    let set = changes.set.iter().filter_map(|(key, value)| Some((hash(key)?, value)));
    let request = AlterUserScramCredentialsRequest {
        deletions: deleted.map(deletion).collect(),
        upsertions: set
            .map(|(hash, value)| upsertion(user, hash, value))
            .collect::<Result<_, _>>()?,
    };
    let response = client.send(To::Controller, &request, |response| {
        response.results.first().map_or(0, |user| user.error_code)
    });
    let mut results = response.await?.results.into_iter();
    results.try_for_each(|user| refuse(user.error_code, user.error_message.as_ref()))
}

/// Derives a credential from the value of `--add-config`.
fn upsertion(
    user: &str,
    hash: ScramHash,
    value: &str,
) -> Result<ScramCredentialUpsertion, Failure> {
    let mechanism = hash.mechanism().name();
    let Some((iterations, password)) = parse(value) else {
        // The value may contain a password.
        return fail(format!(
            "Invalid credential property {mechanism}. Write {mechanism}=[iterations=4096,password=PASSWORD]"
        ));
    };
    let minimum = *ITERATIONS.start();
    if iterations < i64::from(minimum) {
        return fail(format!(
            "Iterations {iterations} is less than the minimum {minimum} required for {mechanism}"
        ));
    }
    let Some(iterations) = u32::try_from(iterations).ok().filter(|it| ITERATIONS.contains(it))
    else {
        return fail(format!(
            "Iterations {iterations} is greater than the maximum {} for {mechanism}",
            ITERATIONS.end()
        ));
    };
    scram::upsertion(user, hash, password, iterations)
}

/// Returns the iterations and the password in `iterations=COUNT,password=PASSWORD`. The iterations
/// are optional.
fn parse(value: &str) -> Option<(i64, &str)> {
    let default = i64::from(DEFAULT_ITERATIONS);
    let (iterations, rest) = match value.strip_prefix("iterations=") {
        None => (default, value),
        Some(rest) => {
            let (iterations, rest) = rest.split_once(',')?;
            (iterations.parse().ok()?, rest)
        }
    };
    let password = rest.strip_prefix("password=").filter(|password| !password.is_empty())?;
    Some((if iterations == -1 { default } else { iterations }, password))
}

pub(super) fn line(user: &Credentials) -> String {
    let infos = user.credential_infos.iter();
    let infos = infos.map(|it| format!("{}=iterations={}", mechanism(it.mechanism), it.iterations));
    format!(
        "SCRAM credential configs for user-principal '{}' are {}",
        user.user,
        infos.collect::<Vec<_>>().join(", ")
    )
}

pub(super) fn object(user: &Credentials) -> Value {
    let iterations = |it: &CredentialInfo| {
        (mechanism(it.mechanism).to_owned(), json!({ "iterations": it.iterations }))
    };
    let credentials: Map<_, _> = user.credential_infos.iter().map(iterations).collect();
    json!({ "entity": { "user": &*user.user }, "credentials": credentials })
}

fn mechanism(id: i8) -> &'static str {
    ScramHash::find(id).map_or("UNKNOWN", |hash| hash.mechanism().name())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn iterations_are_optional() {
        for (value, expected) in [
            ("password=a", Some((4096, "a"))),
            ("password=a,iterations=1", Some((4096, "a,iterations=1"))),
            ("iterations=8192,password=a,b=c", Some((8192, "a,b=c"))),
            ("iterations=-1,password=a", Some((4096, "a"))),
            ("iterations=x,password=a", None),
            ("iterations=4096", None),
            ("password=", None),
            ("a", None),
        ] {
            assert_eq!(parse(value), expected, "{value}");
        }
    }
}
