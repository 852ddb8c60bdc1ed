//! The producer ids and epochs that any client receives.

use std::collections::BTreeMap;
use std::time::Duration;

use kraftig_host::simulated::now;
use kraftig_spec::transaction::Producer;
use kraftig_wire::Str;
use kraftig_wire::messages::end_txn_request::EndTxnRequest;
use kraftig_wire::messages::init_producer_id_request::InitProducerIdRequest;

use super::Rule;
use crate::cluster::anomaly::Anomaly;
use crate::cluster::wire::Message;
use crate::requests::END_WITH_EPOCH;

/// A response with a producer id and an epoch.
#[derive(Clone, Debug)]
pub struct Grant {
    /// `None` for an idempotent producer.
    pub transactional_id: Option<Str>,
    pub producer: Producer,
    /// The producer in the request. The same request may then get the same response again.
    pub former: Option<Producer>,
    pub requested_at: Duration,
    pub responded_at: Duration,
}

impl Grant {
    /// Returns the grant in a response to `InitProducerId` or `EndTxn`.
    pub(super) fn of(message: &Message) -> Option<Self> {
        let (transactional_id, former, producer) = if message.is::<InitProducerIdRequest>() {
            let response = message.response::<InitProducerIdRequest>();
            let response = response.filter(|it| it.error_code == 0)?;
            let request = message.request::<InitProducerIdRequest>()?;
            let former = Producer { id: request.producer_id, epoch: request.producer_epoch };
            let producer = Producer { id: response.producer_id, epoch: response.producer_epoch };
            (request.transactional_id, former, producer)
        } else {
            let response = message.response::<EndTxnRequest>();
            let response =
                response.filter(|it| it.error_code == 0 && message.version >= END_WITH_EPOCH)?;
            let request = message.request::<EndTxnRequest>()?;
            let former = Producer { id: request.producer_id, epoch: request.producer_epoch };
            let producer = Producer { id: response.producer_id, epoch: response.producer_epoch };
            (Some(request.transactional_id), former, producer)
        };
        Some(Self {
            transactional_id,
            producer,
            former: Some(former).filter(|former| former.id >= 0),
            requested_at: message.requested_at,
            responded_at: now(),
        })
    }

    /// Checks that the epoch is above that of the request.
    pub(super) fn check_alone(&self) -> Result<(), Anomaly> {
        let Some(former) = self.former.filter(|it| it.id == self.producer.id) else {
            return Ok(());
        };
        Rule::EpochsIncrease.require(former.epoch < self.producer.epoch, || {
            format!("{}, but has sent epoch {}", self.describe(), former.epoch)
        })
    }

    fn describe(&self) -> String {
        let Producer { id, epoch } = self.producer;
        format!("{:?} gets epoch {epoch} of producer {id}", self.transactional_id)
    }
}

/// The grants by producer id.
#[derive(Debug, Default)]
pub struct Grants(BTreeMap<i64, Vec<Grant>>);

impl Grants {
    /// Checks that the producer id has had no other owner.
    pub fn check_id(&self, grant: &Grant) -> Result<(), Anomaly> {
        let Some(first) = self.of_same_id(grant).first() else {
            Rule::ProducerIdHasOneOwner.checked();
            return Ok(());
        };
        let owner = &grant.transactional_id;
        Rule::ProducerIdHasOneOwner.require(
            owner.is_some() && first.transactional_id == *owner,
            || {
                format!(
                    "producer id {} is assigned to {owner:?}, and was assigned to {:?} at {:.3?}",
                    grant.producer.id, first.transactional_id, first.responded_at
                )
            },
        )
    }

    /// Checks that a new producer gets an unused epoch, above all earlier ones.
    pub fn check_epoch(&self, grant: &Grant) -> Result<(), Anomaly> {
        let epoch = grant.producer.epoch;
        if grant.former.is_some() {
            return Ok(());
        }
        Rule::EpochsIncrease.checked();
        let conflict = self.of_same_id(grant).iter().find(|other| {
            other.producer.epoch == epoch && other.former.is_none()
                || other.producer.epoch >= epoch && other.responded_at < grant.requested_at
        });
        conflict.map_or(Ok(()), |other| {
            let (epoch, at) = (other.producer.epoch, other.responded_at);
            let why = format!("{}, but epoch {epoch} was assigned at {at:.3?}", grant.describe());
            Err(Rule::EpochsIncrease.broken(why))
        })
    }

    pub fn add(&mut self, grant: Grant) {
        self.0.entry(grant.producer.id).or_default().push(grant);
    }

    fn of_same_id(&self, grant: &Grant) -> &[Grant] {
        self.0.get(&grant.producer.id).map_or(&[], Vec::as_slice)
    }
}
