//! The values with which each key may end.

use std::collections::{BTreeMap, BTreeSet};

use bytes::Bytes;

use super::Rule;
use super::values::Values;
use crate::cluster::anomaly::Anomaly;

/// A record. Without a value it is a tombstone.
#[derive(Clone, Debug)]
pub struct Change {
    pub key: Bytes,
    pub value: Option<Bytes>,
}

/// The writes that may be committed. Each key has one writer, which sends one request at a time.
#[derive(Debug, Default)]
pub struct Writes(BTreeMap<Bytes, OfKey>);

#[derive(Clone, Debug, Default)]
struct OfKey {
    /// The last acknowledged value.
    acknowledged: Option<Bytes>,
    /// The values of the writes with an unknown result. They may arrive after any later one.
    unknown: Vec<Option<Bytes>>,
}

impl Writes {
    pub fn add(&mut self, Change { key, value }: Change, is_acknowledged: bool) {
        let of_key = self.0.entry(key).or_default();
        if is_acknowledged {
            of_key.acknowledged = value;
        } else {
            of_key.unknown.push(value);
        }
    }

    /// Checks a replica that has all committed records.
    pub fn check(&self, values: &Values) -> Result<(), Anomaly> {
        let keys: BTreeSet<&Bytes> = self.0.keys().chain(values.last.keys()).collect();
        for key in keys {
            let shown = values.last.get(key).and_then(|(_, value)| value.clone());
            let of_key = self.0.get(key).cloned().unwrap_or_default();
            let holds = shown == of_key.acknowledged || of_key.unknown.contains(&shown);
            Rule::ValuesAreAcknowledged.require(holds, || {
                format!("node {} shows {shown:?} for the key {key:?}: {of_key:?}", values.node)
            })?;
        }
        Ok(())
    }
}
