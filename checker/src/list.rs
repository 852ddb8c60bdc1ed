//! `list`: lists the models.

use std::fmt::Write as _;
use std::process::ExitCode;

use kraftig_spec::authorizer::properties::Property as AuthorizerProperty;
use kraftig_spec::broker::properties::Property as BrokerProperty;
use kraftig_spec::group::properties::Property as GroupProperty;
use kraftig_spec::model::authorizer::Witness as AuthorizerWitness;
use kraftig_spec::model::broker::{
    LivePromise as BrokerPromise, Switch as BrokerSwitch, Witness as BrokerWitness,
};
use kraftig_spec::model::cluster::{self, Property as ClusterProperty};
use kraftig_spec::model::group::{LivePromise, Witness as GroupWitness};
use kraftig_spec::model::partition::{
    LivePromise as PartitionPromise, Switch, Witness as PartitionWitness,
};
use kraftig_spec::model::proof;
use kraftig_spec::model::quorum::Witness;
use kraftig_spec::model::quota::Witness as QuotaWitness;
use kraftig_spec::model::sasl::Witness as SaslWitness;
use kraftig_spec::model::sender::Witness as SenderWitness;
use kraftig_spec::model::transaction::{
    LivePromise as TransactionPromise, Witness as TransactionWitness,
};
use kraftig_spec::partition::properties::Property as PartitionProperty;
use kraftig_spec::quorum::properties::Property;
use kraftig_spec::quota::properties::Property as QuotaProperty;
use kraftig_spec::sasl::properties::Property as SaslProperty;
use kraftig_spec::sender::properties::Property as SenderProperty;
use kraftig_spec::transaction::properties::Property as TransactionProperty;

fn names(text: &mut String, what: &str, names: &[&str]) {
    let _ = writeln!(text, "            {what}:");
    for name in names {
        let _ = writeln!(text, "              {name}");
    }
}

fn sentences(text: &mut String, properties: &[(&str, &str)]) {
    let _ = writeln!(text, "            properties:");
    for (name, meaning) in properties {
        let _ = writeln!(text, "              {name:<32} {meaning}");
    }
}

pub(crate) fn run() -> Result<ExitCode, String> {
    let mut text = String::from(
        "quorum      elections and replication of the metadata log (KIP-595), snapshots (KIP-630), voters that change (KIP-853)
            bounds: --nodes, --epochs, --values, --crashes N|any, --snapshots [stored], --voters N --adds N --removes N --wipes N
",
    );
    let proved = (proof::NAME, proof::MEANING);
    let properties = Property::ALL.iter().map(|it| (it.name(), it.meaning()));
    sentences(&mut text, &properties.chain([proved]).collect::<Vec<_>>());
    text.push_str("            coverage:\n");
    for witness in Witness::ALL {
        let _ = writeln!(text, "              {}", witness.name());
    }
    text.push_str(
        "            promises (live quorum): EventuallyLeader, LeaderStays, NoZombieLeader, ValueDecided, FollowersConverge
            bounds of these: --nodes, --faults, --values

group       consumer groups: generations (classic), epochs (KIP-848), static members (KIP-345), offsets
            bounds: --protocol eager|cooperative|consumer, --static, --members, --partitions, --generations, --late, --crashes any|0
",
    );
    let promises = LivePromise::ALL.map(LivePromise::name).join(", ");
    sentences(&mut text, &GroupProperty::ALL.map(|it| (it.name(), it.meaning())));
    names(&mut text, "coverage", &GroupWitness::ALL.map(GroupWitness::name));
    let _ = writeln!(text, "            promises (live group): {promises}");
    text.push_str(
        "
partition   the replication of partitions: ISR (KIP-497), leader epochs (KIP-101, KIP-279, KIP-320), eligible leader replicas (KIP-966)
            bounds: --brokers, --length, --min-insync, --faults kills|unclean|lossy|any, --epochs, --with NAME,...
",
    );
    names(&mut text, "--with", &Switch::ALL.map(Switch::name));
    sentences(&mut text, &PartitionProperty::ALL.map(|it| (it.name(), it.meaning())));
    names(&mut text, "coverage", &PartitionWitness::ALL.map(PartitionWitness::name));
    let promises = PartitionPromise::ALL.map(PartitionPromise::name).join(", ");
    let _ = writeln!(text, "            promises (live partition): {promises}");
    text.push_str(
        "
broker      the life of brokers: registration and fencing (KIP-631), controlled shutdown (KIP-841), clean restarts (KIP-966)
            bounds: --brokers, --with NAME,...
",
    );
    names(&mut text, "--with", &BrokerSwitch::ALL.map(BrokerSwitch::name));
    sentences(&mut text, &BrokerProperty::ALL.map(|it| (it.name(), it.meaning())));
    names(&mut text, "witnesses", &BrokerWitness::ALL.map(BrokerWitness::name));
    let promises = BrokerPromise::ALL.map(BrokerPromise::name).join(", ");
    let _ = writeln!(text, "            promises (live broker): {promises}");
    text.push_str(
        "
cluster     brokers with their replicas: what the models of both assume of each other
            bounds: --brokers, --length, --faults kills|unclean|lossy|any, --epochs
",
    );
    sentences(&mut text, &ClusterProperty::ALL.map(|it| (it.name(), it.meaning())));
    names(&mut text, "coverage", &cluster::witnesses());
    text.push_str(
        "            promises (live cluster): Heals

transaction transactions: who may write, and what is committed (KIP-98, KIP-890)
            bounds: --protocol 1|2, --producers, --epochs, --late, --exhausted
",
    );
    sentences(&mut text, &TransactionProperty::ALL.map(|it| (it.name(), it.meaning())));
    names(&mut text, "coverage", &TransactionWitness::ALL.map(TransactionWitness::name));
    let promises = TransactionPromise::ALL.map(TransactionPromise::name).join(", ");
    let _ = writeln!(text, "            promises (live transaction): {promises}");
    text.push_str(
        "
authorizer  decisions by ACLs (KIP-11, KIP-290, KIP-801)
            bounds: --acls
",
    );
    sentences(&mut text, &AuthorizerProperty::ALL.map(|it| (it.name(), it.meaning())));
    names(&mut text, "coverage", &AuthorizerWitness::ALL.map(AuthorizerWitness::name));
    text.push_str(
        "
sasl        the authentication of clients (KIP-43, KIP-48, KIP-84, KIP-255, KIP-368)
            bounds: --connections, --seconds, --exchanges
",
    );
    sentences(&mut text, &SaslProperty::ALL.map(|it| (it.name(), it.meaning())));
    names(&mut text, "coverage", &SaslWitness::ALL.map(SaslWitness::name));
    text.push_str(
        "
quota       the bytes that clients may send and receive (KIP-13, KIP-55, KIP-219)
            bounds: --connections
",
    );
    sentences(&mut text, &QuotaProperty::ALL.map(|it| (it.name(), it.meaning())));
    names(&mut text, "coverage", &QuotaWitness::ALL.map(QuotaWitness::name));
    text.push_str(
        "
sender      the retries of a producer: sequence numbers, epochs and split batches (KIP-98, KIP-360)
            bounds: --records, --faults, --retries, --transactional
",
    );
    sentences(&mut text, &SenderProperty::ALL.map(|it| (it.name(), it.meaning())));
    names(&mut text, "coverage", &SenderWitness::ALL.map(SenderWitness::name));
    text.push_str(
        "
kraft-tla   the public TLA+ specification KRaft.tla; TLC counts the same
            bounds: --servers, --values, --elections, --restarts, --symmetry
            judged: NoLogDivergence, NeverTwoLeadersInSameEpoch, LeaderHasAllAckedValues; NoIllegalState with --check-illegal-state
",
    );
    crate::print(&text)?;
    Ok(ExitCode::SUCCESS)
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The tables in the documentation must match the reports.
    #[test]
    fn properties_are_documented() {
        let all = [
            vec![(proof::NAME, proof::MEANING)],
            Property::ALL.map(|it| (it.name(), it.meaning())).to_vec(),
            GroupProperty::ALL.map(|it| (it.name(), it.meaning())).to_vec(),
            PartitionProperty::ALL.map(|it| (it.name(), it.meaning())).to_vec(),
            BrokerProperty::ALL.map(|it| (it.name(), it.meaning())).to_vec(),
            ClusterProperty::ALL.map(|it| (it.name(), it.meaning())).to_vec(),
            TransactionProperty::ALL.map(|it| (it.name(), it.meaning())).to_vec(),
            AuthorizerProperty::ALL.map(|it| (it.name(), it.meaning())).to_vec(),
            SaslProperty::ALL.map(|it| (it.name(), it.meaning())).to_vec(),
            QuotaProperty::ALL.map(|it| (it.name(), it.meaning())).to_vec(),
            SenderProperty::ALL.map(|it| (it.name(), it.meaning())).to_vec(),
        ];
        let rows = include_str!("../../docs/checker.md").replace(" * | ", " | ");
        for (name, meaning) in all.concat() {
            assert!(rows.contains(&format!("| {name} | {meaning} |")), "{name}: {meaning}");
        }
    }
}
