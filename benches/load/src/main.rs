//! The load generators and the delaying proxy of `benches.requests` and `benches.tail`.
//!
//! All use only loopback. They have no dependencies, so that `rustc` alone compiles them in
//! seconds, without the crates that are measured.

mod delay;
mod send;
mod steady;

use std::error::Error;
use std::net::{Ipv4Addr, TcpStream};
use std::process::ExitCode;
use std::time::Duration;
use std::{env, io};

const USAGE: &str = "usage:
    kraftig-load send PORT COUNT IN_FLIGHT RESPONSE_FILE REQUEST_FILE...
    kraftig-load steady MAX_TICKS PERIOD_MS BATCH_COUNT LEADER_PORT...
    kraftig-load delay PORT TARGET_PORT MILLISECONDS";

/// The length of the size at the start of a frame.
const SIZE_BYTES: usize = 4;
/// The limit for one read or write, which only detects a server that hangs.
const TIMEOUT: Duration = Duration::from_mins(2);

type Result<T> = std::result::Result<T, Box<dyn Error + Send + Sync>>;

fn main() -> ExitCode {
    let arguments: Vec<String> = env::args().skip(1).collect();
    match run(&arguments.iter().map(String::as_str).collect::<Vec<_>>()) {
        Ok(()) => ExitCode::SUCCESS,
        Err(error) => {
            eprintln!("kraftig-load: {error}");
            ExitCode::FAILURE
        }
    }
}

fn run(arguments: &[&str]) -> Result<()> {
    match arguments {
        ["send", port, count, in_flight, response, requests @ ..] if !requests.is_empty() => {
            send::run(port.parse()?, count.parse()?, in_flight.parse()?, response, requests)
        }
        ["steady", max_ticks, period_ms, batch_count, ports @ ..] if !ports.is_empty() => {
            let leaders = ports.iter().map(|port| Ok(port.parse()?)).collect::<Result<_>>()?;
            steady::run(max_ticks.parse()?, period_ms.parse()?, batch_count.parse()?, leaders)
        }
        ["delay", port, target, ms] => {
            delay::run(port.parse()?, target.parse()?, Duration::from_millis(ms.parse()?))
        }
        _ => Err(USAGE.into()),
    }
}

fn connect(port: u16) -> io::Result<TcpStream> {
    let socket = TcpStream::connect((Ipv4Addr::LOCALHOST, port))?;
    socket.set_nodelay(true)?;
    Ok(socket)
}

fn await_line() -> Result<()> {
    io::stdin().read_line(&mut String::new())?;
    Ok(())
}
