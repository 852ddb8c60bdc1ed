//! Downloads the state from which a follower continues behind a remote segment.

use kraftig_log::remote::parse_epochs;
use kraftig_log::{RemoteState, parse_producers};
use kraftig_spec::tiering::{LeaderStarts, RemoteSegment};
use kraftig_tiering::{Index, StoreError};
use kraftig_wire::ErrorCode;

use super::{Tiering, name};
use crate::storage::Partition;
use crate::warnings::warn_occasionally;

impl Tiering {
    /// Returns the leader epochs and the producers at the end of a segment.
    pub(crate) async fn download_state(
        &self,
        partition: &Partition,
        segment: &RemoteSegment,
        starts: LeaderStarts,
    ) -> Result<RemoteState, ErrorCode> {
        let name = name(&partition.topic, partition.key(), segment);
        let download = async {
            let manifest = self.objects.manifest(&name).await?;
            let epochs = self.objects.index(&name, &manifest, Index::Epochs).await?;
            let producers = self.objects.index(&name, &manifest, Index::Producers).await?;
            Ok::<_, StoreError>((epochs, producers))
        };
        let downloaded = download.await;
        self.note(&downloaded);
        let (epochs, producers) = downloaded.map_err(|_| ErrorCode::KAFKA_STORAGE_ERROR)?;
        let unusable = |reason: &str| {
            warn_occasionally!(
                "{}-{} cannot continue behind the remote segment {}, at offset {}: {reason}",
                partition.topic,
                partition.index,
                segment.id.0,
                segment.offsets.end
            );
            ErrorCode::CORRUPT_MESSAGE
        };
        let stored = parse_epochs(&epochs).ok_or_else(|| unusable("its epochs are damaged"))?;
        let producers =
            parse_producers(&producers).ok_or_else(|| unusable("its producers are damaged"))?;
        let catalog = self.broker.replicas.catalogs().get(partition.key());
        let catalog = catalog.ok_or(ErrorCode::REPLICA_NOT_AVAILABLE)?;
        let epochs = starts.epochs(&catalog, segment, &stored).ok_or_else(|| {
            unusable("its epochs contradict its record, or the store lacks earlier records")
        })?;
        Ok(RemoteState { epochs, producers })
    }
}
