//! One side of TLS connections, which the check `tests/security/matrix` controls.
//!
//! Reads commands as lines of JSON, and responds to each with one line. `Peer.java` in the check
//! has the same commands for Kafka's classes.

use std::io;

use kraftig_security::tls::{Client, Server, explain};
use kraftig_security::{MappingRules, SettingError, Settings};
use serde_json::Value;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::{TcpListener, TcpStream};
use tokio::runtime::Runtime;

fn main() -> io::Result<()> {
    let runtime = Runtime::new()?;
    let mut accepted = None;
    for line in io::stdin().lines() {
        let command: Value = serde_json::from_str(&line?)?;
        let text = |name: &str| command[name].as_str().unwrap_or_default();
        let mut settings = Settings::default();
        for (key, value) in command["settings"].as_object().into_iter().flatten() {
            settings.set(key, key, value.as_str().unwrap_or_default());
        }
        let response = match text("command") {
            "serve" => match Server::new(&settings) {
                Ok(server) => {
                    let listener = runtime.block_on(TcpListener::bind("127.0.0.1:0"))?;
                    let port = listener.local_addr()?.port();
                    accepted = Some(runtime.spawn(accept(server, listener)));
                    format!("yes {port}")
                }
                Err(error) => invalid(&error),
            },
            "result" => verdict(runtime.block_on(accepted.take().expect("a server was started"))?),
            "connect" => match Client::new(&settings) {
                Ok(client) => {
                    verdict(runtime.block_on(connect(client, text("host"), text("port"))))
                }
                Err(error) => invalid(&error),
            },
            "map" => match MappingRules::parse(text("rules")) {
                Ok(rules) => verdict(rules.apply(text("name")).map_err(io::Error::other)),
                Err(reason) => format!("invalid {reason}"),
            },
            other => return Err(io::Error::other(format!("unknown command {other}"))),
        };
        println!("{response}");
    }
    Ok(())
}

/// Returns the principal of the first client.
async fn accept(server: Server, listener: TcpListener) -> io::Result<String> {
    let mut peer = server.accept(listener.accept().await?.0).await?;
    peer.stream.write_u8(1).await?;
    peer.stream.flush().await?;
    Ok(peer.principal.unwrap_or_else(|| "ANONYMOUS".to_owned()))
}

async fn connect(client: Client, host: &str, port: &str) -> io::Result<String> {
    let stream = TcpStream::connect(format!("127.0.0.1:{port}")).await?;
    client.connect(host, stream).await?.read_u8().await.map_err(explain)?;
    Ok(String::new())
}

fn verdict(result: io::Result<String>) -> String {
    result.map_or_else(|error| format!("no {error}"), |text| format!("yes {text}"))
}

fn invalid(error: &SettingError) -> String {
    format!("invalid {}: {}", error.key, error.rule)
}
