//! Serializes bytes as Base64, for `#[serde(with)]`.

use base64::Engine as _;
use base64::prelude::BASE64_STANDARD;
use bytes::Bytes;
use serde::de::Error as _;
use serde::{Deserialize, Deserializer, Serialize, Serializer};

pub(crate) fn serialize<S: Serializer>(bytes: &Bytes, serializer: S) -> Result<S::Ok, S::Error> {
    serializer.serialize_str(&BASE64_STANDARD.encode(bytes))
}

pub(crate) fn deserialize<'de, D: Deserializer<'de>>(deserializer: D) -> Result<Bytes, D::Error> {
    let text = String::deserialize(deserializer)?;
    BASE64_STANDARD.decode(text).map(Bytes::from).map_err(D::Error::custom)
}

#[derive(Serialize, Deserialize)]
struct Encoded(#[serde(with = "crate::trace::base64")] Bytes);

/// The same for optional bytes.
pub(crate) mod optional {
    use super::{Bytes, Deserialize as _, Deserializer, Encoded, Serialize as _, Serializer};

    #[allow(clippy::ref_option, reason = "serde passes a reference to the field")]
    pub(crate) fn serialize<S: Serializer>(
        bytes: &Option<Bytes>,
        serializer: S,
    ) -> Result<S::Ok, S::Error> {
        bytes.clone().map(Encoded).serialize(serializer)
    }

    pub(crate) fn deserialize<'de, D: Deserializer<'de>>(
        deserializer: D,
    ) -> Result<Option<Bytes>, D::Error> {
        Ok(Option::<Encoded>::deserialize(deserializer)?.map(|encoded| encoded.0))
    }
}

/// The same for a list of names with bytes.
pub(crate) mod pairs {
    use std::sync::Arc;

    use super::{Bytes, Deserialize as _, Deserializer, Encoded, Serializer};

    pub(crate) fn serialize<S: Serializer>(
        pairs: &[(Arc<str>, Bytes)],
        serializer: S,
    ) -> Result<S::Ok, S::Error> {
        serializer.collect_seq(pairs.iter().map(|(name, bytes)| (name, Encoded(bytes.clone()))))
    }

    pub(crate) fn deserialize<'de, D: Deserializer<'de>>(
        deserializer: D,
    ) -> Result<Vec<(Arc<str>, Bytes)>, D::Error> {
        let pairs = Vec::<(Arc<str>, Encoded)>::deserialize(deserializer)?;
        Ok(pairs.into_iter().map(|(name, encoded)| (name, encoded.0)).collect())
    }
}
