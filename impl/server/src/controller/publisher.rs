//! Applies committed images on this node and publishes them.
//!
//! This is a separate task. Creating and deleting partitions can wait for slow disks and for
//! appends in progress, which must not delay decisions for other nodes.

use std::sync::{Arc, Mutex, MutexGuard};
use std::time::Duration;

use arc_swap::ArcSwap;
use kraftig_host::clock::Instant;
use kraftig_host::sync::lock;
use kraftig_host::task::{block_in_place, spawn};
use kraftig_mutable::mutable;
use kraftig_spec::controller::{Image, MetadataVersion};
use kraftig_spec::types::Offset;
use tokio::sync::{Notify, watch};
use tokio::task::JoinHandle;
use tokio::time::sleep;

use super::driver::Respond;
use super::observe_configs::ConfigObserver;
use super::recently_fenced::RecentlyFenced;
use super::{Apply, Observer, invalid_acls};

/// Maximum time that a response waits for the disks of this node. Clients of other brokers do not
/// depend on them.
const MAX_WAIT: Duration = Duration::from_secs(2);

/// The handle of the task. After a drop, the task completes its work and ends.
pub(super) struct Publisher(Arc<ReceivedUpdates>);

#[derive(Default)]
struct ReceivedUpdates {
    next: Mutex<Next>,
    more: Notify,
}

/// The pending work of the task.
#[derive(Default)]
struct Next {
    /// The latest image, and whether the partitions of this node are open. It includes the changes
    /// of earlier images that were skipped.
    image: Option<(Image, bool)>,
    /// Responses to send when the image is published.
    responses: Vec<Respond>,
    is_last: bool,
}

/// Starts the task. `published_offset` receives the end offset of each image that is applied and
/// published.
pub(super) fn start(
    published: Arc<ArcSwap<Image>>,
    apply: Apply,
    published_offset: watch::Sender<Offset>,
    recently_fenced: Arc<RecentlyFenced>,
    observer: Observer,
    configs: ConfigObserver,
) -> (Publisher, JoinHandle<()>) {
    let received_updates = Arc::new(ReceivedUpdates::default());
    let publishing = Publishing {
        published,
        apply,
        applied: None,
        published_offset,
        recently_fenced,
        observer,
        configs,
        digests_paused_until: None,
    };
    let task = spawn(publishing.run(received_updates.clone()));
    (Publisher(received_updates), task)
}

impl Publisher {
    /// Publishes an image, unless a later one replaces it first. `is_open`: whether the partitions
    /// of this node can be changed.
    pub(super) fn publish(&self, image: Image, is_open: bool) {
        self.update(|next| next.image = Some((image, is_open)));
    }

    /// Sends a response when all earlier images are published, or after a timeout: its content is
    /// already committed.
    pub(super) fn respond(&self, respond: Respond) {
        let send = |pending: &Mutex<Option<Respond>>| {
            let respond = lock(pending).take();
            if let Some(respond) = respond {
                respond(Ok(()));
            }
        };
        let pending = Arc::new(Mutex::new(Some(respond)));
        let late = pending.clone();
        spawn(async move {
            sleep(MAX_WAIT).await;
            send(&late);
        });
        self.update(|next| next.responses.push(Box::new(move |_| send(&pending))));
    }

    fn update(&self, change: impl FnOnce(&mut Next)) {
        change(&mut self.0.lock());
        self.0.more.notify_one();
    }
}

impl Drop for Publisher {
    fn drop(&mut self) {
        self.update(|next| next.is_last = true);
    }
}

impl ReceivedUpdates {
    fn lock(&self) -> MutexGuard<'_, Next> {
        lock(&self.next)
    }
}

struct Publishing {
    published: Arc<ArcSwap<Image>>,
    apply: Apply,
    /// The image that `apply` received last.
    applied: Option<Image>,
    published_offset: watch::Sender<Offset>,
    recently_fenced: Arc<RecentlyFenced>,
    observer: Observer,
    configs: ConfigObserver,
    digests_paused_until: Option<Instant>,
}

#[mutable]
impl Publishing {
    async fn run(mut self, received_updates: Arc<ReceivedUpdates>) {
        loop {
            received_updates.more.notified().await;
            let Next { image, responses, is_last } = std::mem::take(&mut *received_updates.lock());
            if let Some((image, is_open)) = image {
                self.publish(image, is_open);
                self.observer.published(&self.published.load(), &mut self.digests_paused_until);
            }
            for respond in responses {
                respond(Ok(()));
            }
            if is_last {
                return;
            }
        }
    }

    fn publish(&mut self, new: Image, is_open: bool) {
        let old = self.published.load_full();
        // Records of a newer metadata version may describe topics that this node cannot read. Their
        // partitions must not be deleted.
        let may_apply = is_open && new.metadata_version().is_none_or(MetadataVersion::is_supported);
        let is_first = may_apply && self.applied.is_none();
        if new.end == old.end && old.end != Offset::ZERO && !is_first {
            return;
        }
        if let Some(warning) = invalid_acls::warning(&old, &new) {
            tracing::warn!("{warning}");
        }
        self.configs.applying(&new);
        let has_changed = self.applied.as_ref().is_none_or(|applied| {
            !new.topics.ptr_eq(&applied.topics)
                // A withheld replica resigns again when the broker of another one starts.
                || !new.brokers.ptr_eq(&applied.brokers)
                || !new.configs.ptr_eq(&applied.configs)
                || !new.client_quotas.ptr_eq(&applied.client_quotas)
        });
        if may_apply && has_changed {
            let applied = self.applied.take().unwrap_or_default();
            // It makes and removes directories.
            block_in_place(|| (self.apply)(&applied, &new));
            self.applied = Some(new.clone());
        }
        let end = new.end;
        self.recently_fenced.update(&old, &new);
        self.published.store(Arc::new(new));
        if may_apply {
            self.configs.applied();
        }
        if is_open {
            self.published_offset.send_replace(end);
        }
    }
}
