//! The responses to Prometheus and to health checks.

use std::io;
use std::sync::Arc;
use std::time::Duration;

use kraftig_host::clock::unix_ms;
use kraftig_host::net::TcpListener;
use kraftig_http::{Exchange, Head, Limits, Status};

use super::page::Page;
use super::{Observed, figures};
use crate::threads::yielding;

const LIMITS: Limits = Limits { connections: 32, timeout: Duration::from_secs(30) };

/// The head of a page in Prometheus's text format.
const METRICS: Head<'_> =
    Head { status: Status::Ok, media_type: "text/plain; version=0.0.4", headers: "" };

/// Serves requests until it is dropped.
pub(super) async fn serve(listener: TcpListener, observed: Arc<Observed>) {
    let handle = |exchange| respond(exchange, &observed);
    match yielding(kraftig_http::serve(LIMITS, || listener.accept(), handle)).await {}
}

async fn respond(mut exchange: Exchange, observed: &Observed) -> io::Result<()> {
    let explanation;
    let (status, text) = match exchange.request.path.as_str() {
        _ if !exchange.request.only_reads() => {
            (Status::MethodNotAllowed, "There is nothing to change here: GET.\n")
        }
        "/metrics" => {
            if let Ok(scrape) = observed.scrapes.try_acquire() {
                write_metrics(&mut exchange, observed).await?;
                // Released before the connection closes, so that the client can scrape again.
                drop(scrape);
                return exchange.finish().await;
            }
            (Status::ServiceUnavailable, "Other scrapes are still being answered: try later.\n")
        }
        "/ready" => {
            let status;
            (status, explanation) = readiness(observed);
            (status, explanation.as_str())
        }
        "/in-sync" => match observed.check_in_sync().await {
            Ok(()) => (Status::Ok, "in sync\n"),
            Err(reason) => {
                explanation = format!("not in sync\n{reason}\n");
                (Status::ServiceUnavailable, explanation.as_str())
            }
        },
        _ => (Status::NotFound, "There are /metrics, /ready and /in-sync.\n"),
    };
    exchange.respond(Head::plain(status), text).await?;
    exchange.finish().await
}

/// Returns the response of `/ready`. An expired certificate does not change its status: the other
/// listeners and existing connections work, and a rollout with the new one must not be blocked.
fn readiness(observed: &Observed) -> (Status, String) {
    let (status, mut text) = match observed.problem() {
        Some(problem) => (Status::ServiceUnavailable, format!("not ready\n{problem}\n")),
        None if observed.is_ready() => (Status::Ok, "ready\n".to_owned()),
        None => (Status::ServiceUnavailable, "not ready\n".to_owned()),
    };
    let certificates = observed.services.broker.dynamic.security.certificates();
    let expired = certificates.iter().filter(|(_, validity)| validity.has_expired(unix_ms()));
    text.extend(expired.map(|(listener, validity)| {
        format!("A certificate of the listener {listener} expired at {}\n", validity.end())
    }));
    (status, text)
}

async fn write_metrics(exchange: &mut Exchange, observed: &Observed) -> io::Result<()> {
    let Some(body) = exchange.begin(METRICS).await? else { return Ok(()) };
    let mut page = Page::new(Some(body));
    figures::write(observed, &mut page).await?;
    page.end().await
}
