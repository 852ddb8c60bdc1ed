//! Metrics of a broker: its partitions, their traffic and logs, and its groups.

use std::collections::BTreeMap;
use std::io;
use std::sync::Arc;

use kraftig_host::sync::lock;
use kraftig_host::task::block_in_place;

use super::super::Observed;
use super::super::page::Page;
use super::backlog::Backlog;
use super::cluster::Cluster;
use crate::api::Services;
use crate::storage::{COUNTS, Count, Extent, Partition};

/// Reads a value of a log.
type Figure = fn(&Extent) -> i64;

pub(super) async fn write(
    observed: &Observed,
    cluster: Cluster,
    page: &mut Page<'_>,
) -> io::Result<()> {
    let services = &observed.services;
    let state = "1 starting, 3 running, 6 stopping";
    page.metric("kafka_server_kafkaserver_brokerstate", state).sample(&[], observed.stage());
    page.metric(
        "kafka_server_broker_metadata_metrics_metadata_load_error_count",
        "Errors of this node with the metadata log and its snapshots",
    )
    .sample(&[], services.broker.controller.replayed().errors());
    // This waits for locks, and takes long if there are many partitions.
    let partitions = block_in_place(|| {
        groups(services, page);
        replicas(services, &cluster, page);
        let partitions = services.broker.replicas.partitions();
        traffic(observed, &partitions, page);
        partitions
    });
    for (name, help, partitions) in [
        (
            "kafka_cluster_partition_underreplicated",
            "1 for each partition that this broker leads and that has replicas out of sync",
            cluster.under_replicated,
        ),
        (
            "kafka_cluster_partition_underminisr",
            "1 for each partition that this broker leads with fewer replicas in sync than min.insync.replicas",
            cluster.under_min_isr,
        ),
    ] {
        page.metric(name, help);
        for (topic, index) in &partitions {
            page.sample(&[("topic", topic), ("partition", index)], 1);
            page.relieve().await?;
        }
    }
    logs(services, partitions, page).await
}

fn groups(services: &Services, page: &mut Page<'_>) {
    // The number of groups is unknown while they are being loaded.
    let Some(listed) = services.coordinator.listed_groups() else { return };
    let count = |kind: &str, state: Option<&str>| {
        let is_of_state = |group_state: &str| state.is_none_or(|state| state == group_state);
        let groups = listed.iter();
        groups.filter(|group| &*group.group_type == kind && is_of_state(&group.group_state)).count()
    };
    page.metric(
        "kafka_coordinator_group_groupmetadatamanager_numgroups",
        "Groups of the classic protocol",
    )
    .sample(&[], count("classic", None));
    for (name, state) in [
        ("kafka_coordinator_group_groupmetadatamanager_numgroupsempty", "Empty"),
        (
            "kafka_coordinator_group_groupmetadatamanager_numgroupspreparingrebalance",
            "PreparingRebalance",
        ),
        (
            "kafka_coordinator_group_groupmetadatamanager_numgroupscompletingrebalance",
            "CompletingRebalance",
        ),
        ("kafka_coordinator_group_groupmetadatamanager_numgroupsstable", "Stable"),
    ] {
        page.metric(name, "Groups of the classic protocol in this state")
            .sample(&[], count("classic", Some(state)));
    }
    page.metric("kafka_server_group_coordinator_metrics_group_count", "Groups by protocol");
    for protocol in ["classic", "consumer", "share", "streams"] {
        page.sample(&[("protocol", &protocol)], count(protocol, None));
    }
    page.metric(
        "kafka_server_group_coordinator_metrics_share_group_count",
        "Share groups by state",
    );
    for state in ["Empty", "Stable"] {
        page.sample(&[("state", &state)], count("share", Some(state)));
    }
    page.metric(
        "kafka_server_group_coordinator_metrics_share_group_rebalance_count",
        "Rebalances of share groups",
    )
    .sample(&[], services.coordinator.share_rebalances());
    page.metric(
        "kafka_server_group_coordinator_metrics_streams_group_count",
        "Streams groups by state",
    );
    for state in ["Empty", "NotReady", "Assigning", "Reconciling", "Stable"] {
        page.sample(&[("state", &state)], count("streams", Some(state)));
    }
    page.metric(
        "kafka_server_group_coordinator_metrics_streams_group_rebalance_count",
        "Rebalances of streams groups",
    )
    .sample(&[], services.coordinator.streams_rebalances());
}

fn replicas(services: &Services, cluster: &Cluster, page: &mut Page<'_>) {
    let replicas = &services.broker.replicas;
    let directories = replicas.directories().iter().filter(|directory| directory.is_offline());
    let partitions = replicas.partitions();
    let offline = partitions.iter().filter(|partition| partition.directory.is_offline());
    let mut offline = offline.count();
    replicas.each_unused(|_, _, directory| {
        offline += usize::from(replicas.directories()[directory].is_offline());
    });
    for (name, help, value) in [
        (
            "kafka_server_replicamanager_partitioncount",
            "Partitions with a replica on this broker",
            cluster.here,
        ),
        (
            "kafka_server_replicamanager_leadercount",
            "Partitions that this broker leads",
            cluster.led,
        ),
        (
            "kafka_server_replicamanager_underreplicatedpartitions",
            "Partitions that this broker leads and that have replicas out of sync",
            cluster.under_replicated.len(),
        ),
        (
            "kafka_server_replicamanager_underminisrpartitioncount",
            "Partitions that this broker leads with fewer replicas in sync than min.insync.replicas",
            cluster.under_min_isr.len(),
        ),
        (
            "kafka_server_replicamanager_atminisrpartitioncount",
            "Partitions that this broker leads with as many replicas in sync as min.insync.replicas",
            cluster.at_min_isr,
        ),
        (
            "kafka_server_replicamanager_reassigningpartitions",
            "Partitions that this broker leads and that are being reassigned",
            cluster.reassigning,
        ),
        (
            "kafka_server_replicamanager_offlinereplicacount",
            "Replicas of this broker that cannot be read",
            offline,
        ),
        (
            "kafka_log_logmanager_offlinelogdirectorycount",
            "Log directories that cannot be used",
            directories.count(),
        ),
        (
            "kafka_log_logmanager_cordonedlogdirectorycount",
            "Log directories that get no new replicas",
            replicas.cordoned_directories().len(),
        ),
    ] {
        page.metric(name, help).sample(&[], value);
    }
    let [shrinks, expansions, failures] = replicas.isr_changes();
    for (name, help, value) in [
        (
            "kafka_server_replicamanager_isrshrinks_total",
            "Times that a replica went out of sync with this leader",
            shrinks,
        ),
        (
            "kafka_server_replicamanager_isrexpands_total",
            "Times that a replica came in sync with this leader",
            expansions,
        ),
        (
            "kafka_server_replicamanager_failedisrupdates_total",
            "Changes of in-sync replicas that the controller refused or did not answer",
            failures,
        ),
    ] {
        page.metric(name, help).sample(&[], value);
    }
}

fn traffic(observed: &Observed, partitions: &[Arc<Partition>], page: &mut Page<'_>) {
    let mut topics: BTreeMap<&str, [u64; COUNTS]> = BTreeMap::new();
    let replicas = &observed.services.broker.replicas;
    let names = replicas.topics_here();
    for topic in &names {
        topics.insert(topic, [0; COUNTS]);
    }
    observed.services.broker.fetch_sessions.count_skipped();
    let mut all = replicas.past_traffic.counts();
    for partition in partitions {
        let topic = topics.entry(&partition.topic).or_default();
        for (index, count) in partition.traffic.counts().into_iter().enumerate() {
            topic[index] += count;
            all[index] += count;
        }
    }
    let mut last = lock(&observed.traffic);
    for (count, name, help) in [
        (
            Count::MessagesIn,
            "kafka_server_brokertopicmetrics_messagesin_total",
            "Records written; all, and by topic",
        ),
        (
            Count::BytesIn,
            "kafka_server_brokertopicmetrics_bytesin_total",
            "Bytes of records written; all, and by topic",
        ),
        (
            Count::BytesOut,
            "kafka_server_brokertopicmetrics_bytesout_total",
            "Bytes of records read; all, and by topic",
        ),
        (
            Count::ProduceRequests,
            "kafka_server_brokertopicmetrics_totalproducerequests_total",
            "Partitions in Produce requests; all, and by topic",
        ),
        (
            Count::FetchRequests,
            "kafka_server_brokertopicmetrics_totalfetchrequests_total",
            "Partitions in Fetch requests; all, and by topic",
        ),
        (
            Count::FailedProduceRequests,
            "kafka_server_brokertopicmetrics_failedproducerequests_total",
            "Partitions in Produce requests that failed; all, and by topic",
        ),
        (
            Count::FailedFetchRequests,
            "kafka_server_brokertopicmetrics_failedfetchrequests_total",
            "Partitions in Fetch requests that failed; all, and by topic",
        ),
    ] {
        let index = count as usize;
        last[index] = last[index].max(all[index]);
        page.metric(name, help).sample(&[], last[index]);
        for (topic, counts) in &topics {
            page.sample(&[("topic", topic)], counts[index]);
        }
    }
}

async fn logs(
    services: &Services,
    partitions: Vec<Arc<Partition>>,
    page: &mut Page<'_>,
) -> io::Result<()> {
    let replicas = &services.broker.replicas;
    let mut backlog = Backlog::new(&services.broker);
    let extents = block_in_place(|| {
        let extent = |partition: Arc<Partition>| {
            let figures = partition.figures()?;
            backlog.add(&partition, &figures);
            Some((partition.topic.clone(), partition.index, figures.extent))
        };
        let mut extents: Vec<_> = partitions.into_iter().filter_map(extent).collect();
        replicas.each_unused(|topic, index, directory| {
            if !replicas.directories()[directory].is_offline() {
                extents.push((topic.clone(), index, Extent::default()));
            }
        });
        extents
    });
    let figures: [(&str, &str, Figure); 3] = [
        ("kafka_log_log_size", "Bytes of a partition's log", |log| log.bytes.cast_signed()),
        ("kafka_log_log_logstartoffset", "First offset of a partition's log", |log| {
            log.start_offset
        }),
        ("kafka_log_log_logendoffset", "Offset after a partition's log", |log| log.end_offset),
    ];
    for (name, help, figure) in figures {
        page.metric(name, help);
        for (topic, index, extent) in &extents {
            page.sample(&[("topic", topic), ("partition", index)], figure(extent));
            page.relieve().await?;
        }
    }
    backlog.write(page).await
}
