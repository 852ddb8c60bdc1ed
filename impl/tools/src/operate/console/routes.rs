//! The URLs of the console.

use std::sync::Arc;
use std::time::Instant;

use kraftig_http::{Request, Status};
use serde_json::Value;
use tokio::sync::{Mutex, Semaphore};

use super::access::Access;
use super::http::{HttpError, Response};
use super::monitor::{Monitor, REQUEST_TIMEOUT};
use super::query::Query;
use super::records::Search;
use super::sizes::SizeMonitor;
use super::timeline::Timeline;
use super::{Cluster, brokers, groups, overview, records, settings, topics};
use crate::operate::survey::Pool;
use crate::operate::troubleshoot;

/// Maximum number of lists of records that are read at the same time. Each may hold a large batch.
const MAX_LISTS: usize = 4;
/// Maximum number of searches at the same time. They take longer, and must not hold up the lists.
const MAX_SEARCHES: usize = 2;
/// Maximum number of whole records in memory. Each remains there until its client has received it.
const MAX_WHOLE_RECORDS: usize = 4;

const SCRIPT: &str = "text/javascript";
/// The path, the media type and the content of each file of the page.
const FILES: [(&str, &str, &str); 20] = [
    ("/", "text/html", include_str!("page/index.html")),
    ("/icon.svg", "image/svg+xml", include_str!("page/icon.svg")),
    ("/style.css", "text/css", include_str!("page/style.css")),
    ("/api.js", SCRIPT, include_str!("page/api.js")),
    ("/broker.js", SCRIPT, include_str!("page/broker.js")),
    ("/bytes.js", SCRIPT, include_str!("page/bytes.js")),
    ("/dom.js", SCRIPT, include_str!("page/dom.js")),
    ("/format.js", SCRIPT, include_str!("page/format.js")),
    ("/groups.js", SCRIPT, include_str!("page/groups.js")),
    ("/help.js", SCRIPT, include_str!("page/help.js")),
    ("/main.js", SCRIPT, include_str!("page/main.js")),
    ("/numbers.js", SCRIPT, include_str!("page/numbers.js")),
    ("/overview.js", SCRIPT, include_str!("page/overview.js")),
    ("/plot.js", SCRIPT, include_str!("page/plot.js")),
    ("/record.js", SCRIPT, include_str!("page/record.js")),
    ("/records.js", SCRIPT, include_str!("page/records.js")),
    ("/search.js", SCRIPT, include_str!("page/search.js")),
    ("/timeline.js", SCRIPT, include_str!("page/timeline.js")),
    ("/topics.js", SCRIPT, include_str!("page/topics.js")),
    ("/widgets.js", SCRIPT, include_str!("page/widgets.js")),
];

/// The state that all requests share.
pub(super) struct Site {
    pub(super) monitor: Monitor,
    pub(super) sizes: SizeMonitor,
    access: Access,
    /// Connections for the settings of brokers.
    pool: Pool,
    timeline: Mutex<Timeline>,
    list_permits: Semaphore,
    search_permits: Semaphore,
    record_permits: Arc<Semaphore>,
}

impl Site {
    pub(super) fn new(cluster: &Cluster, access: Access) -> Self {
        Self {
            monitor: Monitor::new(),
            sizes: SizeMonitor::default(),
            access,
            pool: Pool::new(&cluster.options, REQUEST_TIMEOUT),
            timeline: Mutex::new(Timeline::new(cluster)),
            list_permits: Semaphore::new(MAX_LISTS),
            search_permits: Semaphore::new(MAX_SEARCHES),
            record_permits: Arc::new(Semaphore::new(MAX_WHOLE_RECORDS)),
        }
    }

    pub(super) async fn handle(&self, request: &Request) -> Result<Response, HttpError> {
        self.access.check(request)?;
        let (path, query) = (request.path.as_str(), request.query.as_str());
        // The other files are the same for every cluster.
        if path == "/" || path.starts_with("/api/") {
            self.access.check_token(request)?;
        }
        if let Some(&(_, media_type, content)) = FILES.iter().find(|file| file.0 == path) {
            return Ok(Response::file(media_type, content));
        }
        // Another site cannot read the response, but it could cause load on the cluster.
        if request.is_cross_origin() {
            return Err(HttpError::new(
                Status::Forbidden,
                "Only the console's page may request its data.",
            ));
        }
        let name = path.strip_prefix("/api/").ok_or_else(not_found)?;
        let permit = match name {
            "record" => self.record_permits.clone().acquire_owned().await.ok(),
            _ => None,
        };
        Ok(Response::json(&self.data(name, &Query::parse(query)).await?, permit))
    }

    async fn data(&self, name: &str, query: &Query) -> Result<Value, HttpError> {
        let snapshot = self.monitor.snapshot().await;
        let survey = &snapshot.survey;
        match name {
            "health" => Ok(overview::health(survey)),
            "overview" => Ok(overview::describe(survey, &self.monitor.history())),
            "help" => {
                let text = troubleshoot::section(query.required("section")?);
                text.map(Value::from).ok_or_else(not_found)
            }
            "broker" => brokers::describe(survey, &self.sizes.latest(), query),
            "broker-settings" => settings::of_broker(survey, &self.pool, query).await,
            "topics" => topics::list(survey, &self.sizes.latest(), query),
            "topic" => topics::describe(&snapshot, &self.sizes.latest(), query).await,
            "settings" => settings::of_topic(&snapshot, query).await,
            "records" => {
                let search = Search::parse(query)?;
                let permits =
                    if search.is_some() { &self.search_permits } else { &self.list_permits };
                let _permit = permits.acquire().await;
                records::list(&snapshot, query, search.as_ref()).await
            }
            "record" => records::describe(&snapshot, query).await,
            "groups" => groups::list(survey, query),
            "group" => groups::describe(&snapshot, query).await,
            "timeline" => {
                let requested = Instant::now();
                self.timeline.lock().await.list(&snapshot, query, requested).await
            }
            _ => Err(not_found()),
        }
    }
}

fn not_found() -> HttpError {
    HttpError::new(Status::NotFound, "There is no such page. The console is at /.")
}
