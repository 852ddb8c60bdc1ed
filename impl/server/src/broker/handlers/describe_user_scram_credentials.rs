//! `DescribeUserScramCredentials` (key 50, KIP-554).

use kraftig_spec::controller::{self, DescribedCredentials, Image};
use kraftig_wire::Str;
use kraftig_wire::messages::describe_user_scram_credentials_request::DescribeUserScramCredentialsRequest;
use kraftig_wire::messages::describe_user_scram_credentials_response::{
    CredentialInfo, DescribeUserScramCredentialsResponse, DescribeUserScramCredentialsResult,
};

/// Returns the mechanisms and iterations of the users' credentials.
pub fn handle(
    image: &Image,
    request: &DescribeUserScramCredentialsRequest,
) -> DescribeUserScramCredentialsResponse {
    let users = request.users.iter().flatten().map(|user| user.name.as_str());
    let described = controller::describe_user_scram_credentials(image, &users.collect::<Vec<_>>());
    DescribeUserScramCredentialsResponse {
        results: described.into_iter().map(result).collect(),
        ..DescribeUserScramCredentialsResponse::default()
    }
}

fn result((user, credentials): DescribedCredentials) -> DescribeUserScramCredentialsResult {
    let info = |(mechanism, iterations)| CredentialInfo { mechanism, iterations };
    let (code, message, credentials) = match credentials {
        Ok(credentials) => (0, Some(String::new()), credentials),
        Err(error) => (error.code.code(), error.message, Vec::new()),
    };
    DescribeUserScramCredentialsResult {
        user: Str::from(user),
        error_code: code,
        error_message: message.map(Str::from),
        credential_infos: credentials.into_iter().map(info).collect(),
    }
}
