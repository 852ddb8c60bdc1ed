//! The configuration of a store.

use std::fmt::{self, Debug, Display};
use std::path::PathBuf;
use std::sync::Arc;

use crate::{Store, StoreError};

/// The location of a store.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Place {
    /// A directory that all brokers share.
    Directory(PathBuf),
    /// A bucket of S3, or of a service with the same interface.
    S3(Box<S3>),
}

impl Display for Place {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Directory(root) => write!(f, "file://{}", root.display()),
            Self::S3(s3) => write!(f, "s3://{}", s3.bucket),
        }
    }
}

/// A bucket, and how to reach it.
#[derive(Clone, PartialEq, Eq)]
pub struct S3 {
    /// Its name.
    pub bucket: String,
    /// Its region. The default is that of the environment, or else `us-east-1`.
    pub region: Option<String>,
    /// The URL of the service. The default is that of the environment, or else that of AWS.
    pub endpoint: Option<String>,
    /// Whether a URL has the bucket in its path, and not in its host name.
    pub is_path_style: bool,
    /// The source of the keys that sign requests.
    pub credentials: Credentials,
}

impl Debug for S3 {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        // A URL may have a password before its host.
        let endpoint = self.endpoint.as_deref().and_then(|url| url.rsplit('@').next());
        f.debug_struct("S3")
            .field("bucket", &self.bucket)
            .field("region", &self.region)
            .field("endpoint", &endpoint)
            .field("is_path_style", &self.is_path_style)
            .field("credentials", &self.credentials)
            .finish()
    }
}

/// The source of the keys for S3.
#[derive(Clone, PartialEq, Eq)]
pub enum Credentials {
    /// A key from the configuration.
    Static {
        /// The access key id.
        id: String,
        /// The secret access key.
        secret: String,
    },
    /// The variables `AWS_*`: a key, a web identity, or the role of a container.
    Environment,
    /// The role of the machine, from the metadata service of its cloud.
    Instance,
}

impl Debug for Credentials {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Static { .. } => "Static",
            Self::Environment => "Environment",
            Self::Instance => "Instance",
        })
    }
}

/// The kinds of stores that a program has.
pub trait Stores: Debug + Send + Sync {
    /// Returns the store at a place, without any I/O.
    fn open(&self, place: &Place) -> Result<Arc<dyn Store>, StoreError>;
}
