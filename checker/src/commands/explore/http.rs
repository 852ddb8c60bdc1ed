//! The responses of the explorers.

use std::io;
use std::net::TcpListener;
use std::sync::Arc;
use std::time::Duration;

use kraftig_http::{Exchange, Head, Hosts, Limits, Request, Status};
use tokio::runtime::Builder;
use tokio::task::spawn_blocking;

const LIMITS: Limits = Limits { connections: 32, timeout: Duration::from_mins(10) };

/// A page, its media type, and the number of seconds until the browser should reload it.
pub(super) struct Page {
    pub(super) kind: &'static str,
    pub(super) text: String,
    pub(super) refresh: Option<u64>,
}

/// An explorer. Its methods may block.
pub(super) trait Site: Send + Sync {
    /// Returns the page at a path, if it exists.
    fn page(&self, path: &str) -> Option<Page>;

    /// Handles the request to start the search.
    fn start_search(&self);
}

/// Responds to all requests. Returns only if the listener cannot be used.
pub(super) fn serve(listener: TcpListener, hosts: &Hosts, site: &Arc<dyn Site>) -> io::Result<()> {
    listener.set_nonblocking(true)?;
    Builder::new_current_thread().enable_all().build()?.block_on(async {
        let listener = tokio::net::TcpListener::from_std(listener)?;
        let handle = |exchange| respond(exchange, hosts, Arc::clone(site));
        match kraftig_http::serve(LIMITS, || listener.accept(), handle).await {}
    })
}

async fn respond(mut exchange: Exchange, hosts: &Hosts, site: Arc<dyn Site>) -> io::Result<()> {
    let plain = |text: &str| Page { kind: "text/plain", text: text.to_owned(), refresh: None };
    let (request, path) = (&exchange.request, exchange.request.path.clone());
    let (status, page) = if let Some(why) = refusal(request, hosts) {
        (Status::Forbidden, plain(why))
    } else if request.only_reads() {
        match spawn_blocking(move || site.page(&path)).await? {
            Some(page) => (Status::Ok, page),
            None => (Status::NotFound, plain("no steps lead here; the start is at /\n")),
        }
    } else if request.method == "POST" && path == "/.runtocompletion" {
        spawn_blocking(move || site.start_search()).await?;
        (Status::Ok, plain(""))
    } else {
        (Status::MethodNotAllowed, plain("pages can only be read: GET\n"))
    };
    let refresh = page.refresh.map_or_default(|seconds| format!("Refresh: {seconds}\r\n"));
    let headers = &format!("X-Frame-Options: DENY\r\n{refresh}");
    exchange.respond(Head { status, media_type: page.kind, headers }, &page.text).await?;
    exchange.finish().await
}

/// Returns the reason if a request may be that of another web site.
fn refusal(request: &Request, hosts: &Hosts) -> Option<&'static str> {
    let follows_link =
        request.only_reads() && request.headers("Sec-Fetch-Dest").any(|it| it == "document");
    if !request.headers("Host").all(|host| hosts.allow(host)) {
        Some("the explorer is not served under this name: use localhost, or --allow-host NAME\n")
    } else if request.is_cross_origin() && !follows_link {
        Some("only the explorer's own pages may send this request\n")
    } else {
        None
    }
}
