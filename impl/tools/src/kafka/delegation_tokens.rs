//! `kraftig delegation-tokens`: the flags and the output of `kafka-delegation-tokens.sh`.

use std::fmt;
use std::process::ExitCode;
use std::str::FromStr;

use base64::Engine;
use base64::engine::general_purpose::STANDARD as BASE64;
use bytes::Bytes;
use clap::{ArgGroup, Args};
use kraftig_client::{Client, To};
use kraftig_tools_common::client::{Brokers, block_on, refuse};
use kraftig_tools_common::output::{Failure, Output, fail};
use kraftig_tools_common::time;
use kraftig_wire::messages::create_delegation_token_request::{
    CreatableRenewers, CreateDelegationTokenRequest,
};
use kraftig_wire::messages::describe_delegation_token_request::{
    DescribeDelegationTokenOwner, DescribeDelegationTokenRequest,
};
use kraftig_wire::messages::describe_delegation_token_response::{
    DescribedDelegationToken as Token, DescribedDelegationTokenRenewer,
};
use kraftig_wire::messages::expire_delegation_token_request::ExpireDelegationTokenRequest;
use kraftig_wire::messages::renew_delegation_token_request::RenewDelegationTokenRequest;
use kraftig_wire::{ErrorCode, Str};
use serde_json::{Value, json};

use crate::common::columns::pad;

const EXAMPLES: &str = "\
Examples:
  kraftig delegation-tokens --bootstrap-server localhost:9092 --command-config ann.properties --create --max-life-time-period -1 --renewer-principal User:bob
  kraftig delegation-tokens --bootstrap-server localhost:9092 --command-config ann.properties --describe
  kraftig delegation-tokens --bootstrap-server localhost:9092 --command-config ann.properties --renew --renew-time-period -1 --hmac HMAC
  kraftig delegation-tokens --bootstrap-server localhost:9092 --command-config ann.properties --expire --expiry-time-period -1 --hmac HMAC";

const WIDTHS: [usize; 8] = [15, 30, 15, 15, 25, 15, 15, 15];

/// Create, renew, expire and describe delegation tokens (kafka-delegation-tokens.sh)
///
/// The client must be authenticated: name its properties file with --command-config. The output is
/// that of Kafka's tool, with times in UTC.
#[derive(Args)]
#[group(skip)]
#[command(after_help = EXAMPLES)]
#[command(group(ArgGroup::new("action").required(true).args(["create", "renew", "expire", "describe"])))]
pub(crate) struct DelegationTokens {
    #[command(flatten)]
    brokers: Brokers,
    /// Create a token
    #[arg(long, requires = "max_life_time_period")]
    create: bool,
    /// Extend the time until a token expires
    #[arg(long, requires = "hmac", requires = "renew_time_period")]
    renew: bool,
    /// Change the time at which a token expires, or remove the token
    #[arg(long, requires = "hmac", requires = "expiry_time_period")]
    expire: bool,
    /// Print the tokens that the client owns, can renew or may describe
    #[arg(long)]
    describe: bool,
    /// The owner of the new token, or of the tokens to print. Can be repeated, with --describe
    /// [default: the client]
    #[arg(long, value_name = "TYPE:NAME", conflicts_with_all = ["renew", "expire"])]
    owner_principal: Vec<Principal>,
    /// A further user that may renew the new token. Can be repeated
    #[arg(long, value_name = "TYPE:NAME", requires = "create")]
    renewer_principal: Vec<Principal>,
    /// The maximum lifetime of the new token. -1: delegation.token.max.lifetime.ms of the
    /// controller
    #[arg(long, value_name = "MS", allow_negative_numbers = true, requires = "create")]
    max_life_time_period: Option<i64>,
    /// The time until the token expires. -1: delegation.token.expiry.time.ms of the controller
    #[arg(long, value_name = "MS", allow_negative_numbers = true, requires = "renew")]
    renew_time_period: Option<i64>,
    /// The time until the token expires. -1 removes it immediately
    #[arg(long, value_name = "MS", allow_negative_numbers = true, requires = "expire")]
    expiry_time_period: Option<i64>,
    /// The HMAC of the token, as --create prints it
    #[arg(long, value_name = "BASE64", conflicts_with_all = ["create", "describe"])]
    hmac: Option<Hmac>,
    /// Print JSON, with --create or --describe
    #[arg(long, conflicts_with_all = ["renew", "expire"])]
    json: bool,
}

#[derive(Clone)]
struct Principal {
    kind: Str,
    name: Str,
}

impl FromStr for Principal {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        match text.trim().split_once(':') {
            Some((kind, name)) if !kind.is_empty() && !name.is_empty() => {
                Ok(Self { kind: kind.into(), name: name.into() })
            }
            _ => Err("write TYPE:NAME, for example User:ann".to_owned()),
        }
    }
}

impl fmt::Display for Principal {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}:{}", self.kind, self.name)
    }
}

#[derive(Clone)]
struct Hmac(Bytes);

impl FromStr for Hmac {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        let bytes = BASE64.decode(text.trim()).map_err(|_| "it is not valid Base64")?;
        Ok(Self(bytes.into()))
    }
}

impl DelegationTokens {
    pub(crate) fn run(self, out: &mut Output) -> Result<ExitCode, Failure> {
        block_on(self.execute(out)).map(|()| ExitCode::SUCCESS)
    }

    async fn execute(&self, out: &mut Output) -> Result<(), Failure> {
        let client = self.brokers.client()?;
        let hmac = || self.hmac.as_ref().map_or_default(|hmac| hmac.0.clone());
        if let Some(max_lifetime_ms) = self.max_life_time_period {
            self.create(&client, max_lifetime_ms, out).await
        } else if let Some(renew_period_ms) = self.renew_time_period {
            out.line(format!(
                "Calling renew token operation with hmac :{} , renew-time-period :{renew_period_ms}",
                BASE64.encode(hmac())
            ));
            let request = RenewDelegationTokenRequest { hmac: hmac(), renew_period_ms };
            let response = client.send(To::Controller, &request, |response| response.error_code);
            let response = response.await?;
            check(response.error_code)?;
            let expiry = date(response.expiry_timestamp_ms);
            out.line(format!("Completed renew operation. New expiry date : {expiry}"));
            Ok(())
        } else if let Some(expiry_time_period_ms) = self.expiry_time_period {
            out.line(format!(
                "Calling expire token operation with hmac :{} , expire-time-period :{expiry_time_period_ms}",
                BASE64.encode(hmac())
            ));
            let request = ExpireDelegationTokenRequest { hmac: hmac(), expiry_time_period_ms };
            let response = client.send(To::Controller, &request, |response| response.error_code);
            let response = response.await?;
            check(response.error_code)?;
            let expiry = date(response.expiry_timestamp_ms);
            out.line(format!("Completed expire operation. New expiry date : {expiry}"));
            Ok(())
        } else {
            self.describe(&client, out).await
        }
    }

    async fn create(
        &self,
        client: &Client,
        max_lifetime_ms: i64,
        out: &mut Output,
    ) -> Result<(), Failure> {
        if !self.json {
            out.line(format!(
                "Calling create token operation with renewers :{} , max-life-time-period :{max_lifetime_ms}",
                list(&self.renewer_principal)
            ));
        }
        if self.owner_principal.len() > 1 {
            out.warn("Warning: A token has one owner. The first --owner-principal applies.");
        }
        let renewers = self.renewer_principal.iter();
        let owner = self.owner_principal.first();
        let request = CreateDelegationTokenRequest {
            owner_principal_type: owner.map(|owner| owner.kind.clone()),
            owner_principal_name: owner.map(|owner| owner.name.clone()),
            renewers: renewers
                .clone()
                .map(|renewer| CreatableRenewers {
                    principal_type: renewer.kind.clone(),
                    principal_name: renewer.name.clone(),
                })
                .collect(),
            max_lifetime_ms,
        };
        let response = client.send(To::Controller, &request, |response| response.error_code);
        let response = response.await?;
        check(response.error_code)?;
        let token = Token {
            principal_type: response.principal_type,
            principal_name: response.principal_name,
            token_requester_principal_type: response.token_requester_principal_type,
            token_requester_principal_name: response.token_requester_principal_name,
            issue_timestamp: response.issue_timestamp_ms,
            expiry_timestamp: response.expiry_timestamp_ms,
            max_timestamp: response.max_timestamp_ms,
            token_id: response.token_id,
            hmac: response.hmac,
            renewers: renewers
                .map(|renewer| DescribedDelegationTokenRenewer {
                    principal_type: renewer.kind.clone(),
                    principal_name: renewer.name.clone(),
                })
                .collect(),
        };
        if self.json {
            out.line(object(&token));
            return Ok(());
        }
        out.line(format!("Created delegation token with tokenId : {}\n", token.token_id));
        print(&[token], out);
        Ok(())
    }

    async fn describe(&self, client: &Client, out: &mut Output) -> Result<(), Failure> {
        let owners = &self.owner_principal;
        if self.json {
        } else if owners.is_empty() {
            out.line("Calling describe token operation for current user.");
        } else {
            out.line(format!("Calling describe token operation for owners: {}", list(owners)));
        }
        let owner = |owner: &Principal| DescribeDelegationTokenOwner {
            principal_type: owner.kind.clone(),
            principal_name: owner.name.clone(),
        };
        let request = DescribeDelegationTokenRequest {
            owners: (!owners.is_empty()).then_some(owners.iter().map(owner).collect()),
        };
        let response = client.send(To::Any, &request, |response| response.error_code).await?;
        check(response.error_code)?;
        if self.json {
            out.line(response.tokens.iter().map(object).collect::<Value>());
            return Ok(());
        }
        out.line(format!("Total number of tokens : {}", response.tokens.len()));
        print(&response.tokens, out);
        Ok(())
    }
}

/// Returns Kafka's message for the error in a response, if there is one.
fn check(code: i16) -> Result<(), Failure> {
    let message = match ErrorCode(code) {
        ErrorCode::DELEGATION_TOKEN_AUTH_DISABLED => {
            "Delegation Token feature is not enabled. Set delegation.token.secret.key on all nodes."
        }
        ErrorCode::DELEGATION_TOKEN_NOT_FOUND => "Delegation Token is not found on server.",
        ErrorCode::DELEGATION_TOKEN_OWNER_MISMATCH => {
            "Specified Principal is not valid Owner/Renewer."
        }
        ErrorCode::DELEGATION_TOKEN_REQUEST_NOT_ALLOWED => {
            "Delegation Token requests are not allowed on PLAINTEXT/1-way SSL channels and on delegation token authenticated channels."
        }
        ErrorCode::DELEGATION_TOKEN_AUTHORIZATION_FAILED => {
            "Delegation Token authorization failed."
        }
        ErrorCode::DELEGATION_TOKEN_EXPIRED => "Delegation Token is expired.",
        _ => return refuse(code, None),
    };
    fail(message)
}

fn print(tokens: &[Token], out: &mut Output) {
    let titles =
        ["TOKENID", "HMAC", "OWNER", "REQUESTER", "RENEWERS", "ISSUEDATE", "EXPIRYDATE", "MAXDATE"];
    out.line(pad(&titles, &WIDTHS));
    for token in tokens {
        let cells = [
            token.token_id.to_string(),
            BASE64.encode(&token.hmac),
            owner(token).to_string(),
            requester(token).to_string(),
            list(&renewers(token)),
            date(token.issue_timestamp),
            date(token.expiry_timestamp),
            date(token.max_timestamp),
        ];
        out.line(format!("\n{}", pad(&cells, &WIDTHS)));
    }
}

fn object(token: &Token) -> Value {
    json!({
        "tokenId": &*token.token_id,
        "hmac": BASE64.encode(&token.hmac),
        "owner": owner(token).to_string(),
        "requester": requester(token).to_string(),
        "renewers": renewers(token).iter().map(ToString::to_string).collect::<Vec<_>>(),
        "issueTimestampMs": token.issue_timestamp,
        "expiryTimestampMs": token.expiry_timestamp,
        "maxTimestampMs": token.max_timestamp,
    })
}

fn owner(token: &Token) -> Principal {
    Principal { kind: token.principal_type.clone(), name: token.principal_name.clone() }
}

fn requester(token: &Token) -> Principal {
    Principal {
        kind: token.token_requester_principal_type.clone(),
        name: token.token_requester_principal_name.clone(),
    }
}

fn renewers(token: &Token) -> Vec<Principal> {
    let renewer = |renewer: &DescribedDelegationTokenRenewer| Principal {
        kind: renewer.principal_type.clone(),
        name: renewer.principal_name.clone(),
    };
    token.renewers.iter().map(renewer).collect()
}

/// Formats principals like a Java list.
fn list(principals: &[Principal]) -> String {
    let principals: Vec<_> = principals.iter().map(ToString::to_string).collect();
    format!("[{}]", principals.join(", "))
}

fn date(ms: i64) -> String {
    time::format("yyyy-MM-dd'T'HH:mm", ms)
}
