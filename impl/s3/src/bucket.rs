//! A bucket as a store.

use std::fmt;
use std::ops::Range;
use std::pin::Pin;
use std::time::Duration;

use bytes::Bytes;
use kraftig_tiering::{Caller, Failure, Parts, Reply, S3, Store, StoreError, Threads};
use object_store::aws::AmazonS3;
use object_store::multipart::{MultipartStore, PartId};
use object_store::path::Path;
use object_store::{BackoffConfig, ObjectStoreExt, PutPayload, RetryConfig};

use crate::errors::{explain, response_of};
use crate::settings::{self, Environment};
use crate::transport::{CALLER, Connector};

/// The key that [`Store::check`] reads. It need not exist.
const PROBE_KEY: &str = "kraftig-probe";
const RANGE_NOT_SATISFIABLE: u16 = 416;

/// Retries of one call. Its caller has a deadline, and retries of its own.
const RETRIES: RetryConfig = RetryConfig {
    backoff: BackoffConfig {
        init_backoff: Duration::from_millis(100),
        max_backoff: Duration::from_secs(1),
        base: 2.0,
    },
    max_retries: 2,
    retry_timeout: Duration::from_secs(10),
};

#[derive(Clone)]
pub(crate) struct Bucket {
    client: AmazonS3,
    name: String,
    /// The URL of its service.
    service: String,
    reads: Threads,
    writes: Threads,
}

impl Bucket {
    pub(crate) fn open(s3: &S3, environment: Environment<'_>) -> Result<Self, StoreError> {
        let refused = |reason: &str| StoreError {
            failure: Failure::Refused,
            message: format!("Cannot use s3://{}: {reason}", s3.bucket),
        };
        let (builder, service) = settings::builder(s3, environment).map_err(refused)?;
        let client = builder
            .with_http_connector(Connector)
            .with_retry(RETRIES)
            // Not all services have it, and a segment has only three objects.
            .with_disable_bulk_delete(true)
            .build()
            .map_err(|error| refused(&explain(&error).1))?;
        let (reads, writes) = (Threads::default(), Threads::default());
        Ok(Self { client, name: s3.bucket.clone(), service, reads, writes })
    }

    fn delete(&self, key: &str) -> Reply<'static, ()> {
        self.call(&self.writes, "remove", key, async |client, path| client.delete(path).await)
    }

    /// Runs the requests for an object on a thread of their own. That includes their signatures,
    /// which hash all the bytes.
    fn call<T: Send + 'static>(
        &self,
        threads: &Threads,
        verb: &str,
        key: &str,
        requests: impl AsyncFnOnce(&AmazonS3, &Path) -> object_store::Result<T> + Send + 'static,
    ) -> Reply<'static, T> {
        let (client, path) = (self.client.clone(), Path::parse(key));
        let action = format!("Cannot {verb} s3://{}/{key} at {}", self.name, self.service);
        // `Path` drops a leading slash, and would name another object than the plugin does.
        let has_slash = key.starts_with('/');
        threads.run(move |caller| {
            let failed = |(failure, reason): (Failure, String)| StoreError {
                failure,
                message: format!("{action}: {reason}"),
            };
            let Some(path) = path.ok().filter(|_| !has_slash) else {
                let reason = "a part of the key is empty, '.' or '..', or has a control character";
                return Err(failed((Failure::Refused, reason.to_owned())));
            };
            let mut result = None;
            block_on(caller, Box::pin(async { result = Some(requests(&client, &path).await) }))
                .map_err(|error| failed((Failure::Unavailable, error.to_string())))?;
            result.expect("the future has completed").map_err(|error| failed(explain(&error)))
        })
    }
}

/// Runs a future on this thread. The node's runtime is not used, because it may shut down first.
fn block_on(
    caller: &Caller,
    future: Pin<Box<dyn Future<Output = ()> + '_>>,
) -> std::io::Result<()> {
    let runtime = tokio::runtime::Builder::new_current_thread().enable_time().build()?;
    runtime.block_on(CALLER.scope(caller.clone(), future));
    Ok(())
}

impl Store for Bucket {
    fn check(&self) -> Reply<'_, ()> {
        self.call(&self.reads, "read", PROBE_KEY, async |client, path| {
            let Err(error) = client.get_range(path, 0..1).await else { return Ok(()) };
            // S3 checks bucket and signature before permissions, which may be limited to a prefix.
            // A denial by the source of the credentials is another variant.
            let is_denied = matches!(error, object_store::Error::PermissionDenied { .. });
            match response_of(&error) {
                Some((404, "NoSuchKey") | (RANGE_NOT_SATISFIABLE, _)) => Ok(()),
                Some((403, "AccessDenied")) if is_denied => Ok(()),
                _ => Err(error),
            }
        })
    }

    fn get<'a>(&'a self, key: &'a str, range: Range<u64>) -> Reply<'a, Bytes> {
        if range.is_empty() {
            return Box::pin(std::future::ready(Ok(Bytes::new())));
        }
        self.call(&self.reads, "read", key, async move |client, path| {
            match client.get_range(path, range).await {
                Err(error) if matches!(response_of(&error), Some((RANGE_NOT_SATISFIABLE, _))) => {
                    Ok(Bytes::new())
                }
                result => result,
            }
        })
    }

    fn put<'a>(&'a self, key: &'a str, bytes: Bytes) -> Reply<'a, ()> {
        self.call(&self.writes, "write", key, async move |client, path| {
            client.put(path, PutPayload::from(bytes)).await.map(drop)
        })
    }

    fn put_parts<'a>(&'a self, key: &'a str) -> Reply<'a, Box<dyn Parts>> {
        let created = self.call(&self.writes, "write", key, async |client, path| {
            client.create_multipart(path).await
        });
        Box::pin(async move {
            let id = created.await?;
            let upload =
                Upload { bucket: self.clone(), key: key.to_owned(), id, parts: Vec::new() };
            Ok(Box::new(upload) as Box<dyn Parts>)
        })
    }

    fn remove<'a>(&'a self, keys: &'a [String]) -> Reply<'a, ()> {
        Box::pin(async move {
            for key in keys {
                match self.delete(key).await {
                    Err(error) if error.failure != Failure::NotFound => return Err(error),
                    _ => {}
                }
            }
            Ok(())
        })
    }
}

impl fmt::Debug for Bucket {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Bucket").field("name", &self.name).finish_non_exhaustive()
    }
}

/// A multipart upload.
struct Upload {
    bucket: Bucket,
    key: String,
    id: String,
    parts: Vec<PartId>,
}

impl Parts for Upload {
    fn add(&mut self, part: Bytes) -> Reply<'_, ()> {
        let (bucket, id, index) = (&self.bucket, self.id.clone(), self.parts.len());
        let sent = bucket.call(&bucket.writes, "write", &self.key, async move |client, path| {
            client.put_part(path, &id, index, PutPayload::from(part)).await
        });
        Box::pin(async move {
            let part = sent.await?;
            self.parts.push(part);
            Ok(())
        })
    }

    fn finish(&mut self) -> Reply<'_, ()> {
        let (bucket, id, parts) = (&self.bucket, self.id.clone(), self.parts.clone());
        bucket.call(&bucket.writes, "write", &self.key, async move |client, path| {
            client.complete_multipart(path, &id, parts).await.map(drop)
        })
    }

    fn abort(&mut self) -> Reply<'_, ()> {
        let (bucket, id) = (&self.bucket, self.id.clone());
        bucket.call(&bucket.writes, "discard the parts of", &self.key, async move |client, path| {
            client.abort_multipart(path, &id).await
        })
    }
}
