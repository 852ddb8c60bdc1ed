//! `kraftig-check`: explores the models of the server's protocols, and compares traces of a running server with them.

mod arguments;
mod authorizer;
mod bounds;
mod broker;
mod check;
mod cluster;
mod counterexample;
mod crosscheck;
mod explore;
mod group;
mod html;
mod kraft_tla;
mod list;
mod live;
mod merge;
mod mutants;
mod partition;
mod pre_votes;
mod protocol;
mod quota;
#[cfg(feature = "replay")]
mod replay;
mod report;
mod sasl;
mod sender;
mod transaction;

use std::io::Write;
use std::path::PathBuf;
use std::process::ExitCode;

use clap::{Args, CommandFactory, Parser, Subcommand, ValueEnum};
use kraftig_spec::model::quorum::{Network, QuorumModel};
use kraftig_spec::quorum::mutant::{Mutant, Mutants};
use kraftig_spec::quorum::properties::Property;

use authorizer::AuthorizerArgs;
use bounds::BoundsArgs;
use broker::{BrokerArgs, LiveBrokerArgs};
use check::RunArgs;
use cluster::{ClusterArgs, LiveClusterArgs};
use explore::{ExploreArgs, guide};
use group::{GroupArgs, LiveGroupArgs};
use kraft_tla::KraftTlaArgs;
use live::LiveArgs;
use mutants::{Protocol, Quorum};
use partition::{LivePartitionArgs, PartitionArgs};
use quota::QuotaArgs;
use report::Subject;
use sasl::SaslArgs;
use sender::SenderArgs;
use transaction::{LiveTransactionArgs, TransactionArgs};

/// Model checker of kraftig.
///
/// It explores the same functions that the server runs. A model embeds them in an environment in which messages are lost, disks lose
/// unflushed data and nodes crash at any time, and explores all possible behaviours within bounds.
#[derive(Parser)]
#[command(version, name = "kraftig-check", after_help = EXAMPLES)]
struct Cli {
    #[command(subcommand)]
    command: Command,
}

const EXAMPLES: &str = "Examples; times are those of 2 cores:
  kraftig-check list
  kraftig-check check quorum --nodes 3 --epochs 2 --values 1                                     # 10 s
  kraftig-check check quorum --nodes 3 --voters 2 --adds 1 --removes 1 --epochs 1 --values 1     # 1 min
  kraftig-check check quorum --mutant grants-twice --epochs 1 --values 0 --html report.html
  kraftig-check check kraft-tla --servers 3 --elections 2 --symmetry                             # 3 min
  kraftig-check check quorum --nodes 5 --epochs 4 --values 3 --swarm 0..1000 --shard 1/4 --json >share-1.json
  kraftig-check merge share-*.json
  kraftig-check mutants quorum                                                                   # some minutes
  kraftig-check check group --protocol consumer --generations 3
  kraftig-check check partition                                                                  # seconds
  kraftig-check check broker --brokers 3                                                         # 1 s
  kraftig-check check cluster                                                                    # seconds
  kraftig-check live quorum --mutant never-checks-quorum                                         # up to 15 s
  kraftig-check crosscheck quorum --rows quick                                                   # 25 s
  kraftig-check explore quorum --nodes 2 --epochs 1 --values 1
  kraftig-check replay trace.jsonl --dir LOGDIR/__cluster_metadata-0

Exit codes: 0 complete and clean (replay: the trace is the model's; mutants: all went as it must; crosscheck:
equal), 1 violated (refused, differs), 2 usage, 3 partial, 4 vacuous.";

#[derive(Subcommand)]
enum Command {
    /// List the models with their properties and witnesses.
    List,
    /// Explore all possible behaviours within the bounds, and check the properties.
    #[command(subcommand)]
    Check(CheckModel),
    /// Merge the reports of all shares of a sample (`check ... --swarm SEEDS --shard I/N --json`). The result equals that of a single run
    /// with all seeds.
    Merge {
        /// The output of each of the N runs. The last line of each is its report.
        #[arg(required = true, value_name = "REPORT")]
        files: Vec<PathBuf>,
        /// Print the verdict as one line of JSON at the end.
        #[arg(long)]
        json: bool,
    },
    /// Inject known bugs, one at a time, and show that a property detects each. Then omit each property, and show that a bug remains
    /// undetected without it.
    Mutants {
        model: ModelName,
        /// Run only this bug. May be repeated.
        #[arg(long, value_name = "NAME")]
        mutant: Vec<String>,
        /// Treat this property as always true. Bugs that only this property detects are then missed, and the run fails.
        #[arg(long, value_name = "PROPERTY")]
        without: Option<String>,
        /// List the bugs without running them.
        #[arg(long)]
        list: bool,
        /// Number of threads.
        #[arg(long, value_name = "N", value_parser = threads,
              default_value_t = std::thread::available_parallelism().map_or(1, usize::from))]
        threads: usize,
        /// Print the verdict as one line of JSON at the end.
        #[arg(long)]
        json: bool,
    },
    /// Check liveness properties: what must eventually happen after the last fault, in all fair behaviours.
    #[command(subcommand)]
    Live(LiveModelName),
    /// Explore the full forms of a model, such as networks with individual messages, and compare the node states with those of the form
    /// that `check` uses. Both sets must be equal in every row.
    Crosscheck {
        model: NetworkName,
        /// The rows to run. Those of partitions and brokers are all quick.
        #[arg(long, value_enum, default_value = "all")]
        rows: Rows,
        /// Inject this bug into the nodes. If it invalidates an assumption of the model, a difference is reported.
        #[arg(long, value_name = "NAME")]
        mutant: Vec<String>,
        /// Number of threads.
        #[arg(long, value_name = "N", value_parser = threads,
              default_value_t = std::thread::available_parallelism().map_or(1, usize::from))]
        threads: usize,
        /// Print the verdict as one line of JSON at the end.
        #[arg(long)]
        json: bool,
    },
    /// Explore the states in a browser.
    #[command(subcommand)]
    Explore(ExploreModel),
    /// Replay traces (`kraftig server start --trace-dir DIR`) with the functions of the model.
    ///
    /// The traces are those of one node or of all voters. With all voters, every received message must have been sent, and the properties
    /// are checked across all nodes. Traces of partitions can be from any nodes.
    #[cfg(feature = "replay")]
    Replay {
        /// Traces, the oldest of a node first: files, or the directories that the nodes wrote.
        #[arg(required = true, value_name = "PATH")]
        files: Vec<PathBuf>,
        /// The metadata log of a single node after its last trace. Its content must match the trace.
        #[arg(long, value_name = "DIR")]
        dir: Option<PathBuf>,
        /// Print the verdict as one line of JSON at the end.
        #[arg(long)]
        json: bool,
    },
}

/// The models for `check`.
#[derive(Subcommand)]
enum CheckModel {
    /// KIP-595, KIP-630, KIP-853: the leader and the committed records of the metadata log.
    Quorum {
        #[command(flatten)]
        bounds: BoundsArgs,
        #[command(flatten)]
        broken: BrokenArgs,
        #[command(flatten)]
        run: RunArgs,
    },
    /// Consumer groups: the assignment of partitions, and committed offsets.
    Group {
        #[command(flatten)]
        group: GroupArgs,
        #[command(flatten)]
        run: RunArgs,
    },
    /// Replication of partitions: the leader, the in-sync replicas, and the committed records.
    Partition {
        #[command(flatten)]
        partition: PartitionArgs,
        #[command(flatten)]
        run: RunArgs,
    },
    /// Brokers: registration, fencing and controlled shutdown.
    Broker {
        #[command(flatten)]
        broker: BrokerArgs,
        #[command(flatten)]
        run: RunArgs,
    },
    /// A whole cluster with one partition: registration of its brokers, and their replicas.
    Cluster {
        #[command(flatten)]
        cluster: ClusterArgs,
        #[command(flatten)]
        run: RunArgs,
    },
    /// Transactions: fencing of producers, and committed transactions.
    Transaction {
        #[command(flatten)]
        transaction: TransactionArgs,
        #[command(flatten)]
        run: RunArgs,
    },
    /// The authorizer: who may perform an operation, by ACLs.
    Authorizer {
        #[command(flatten)]
        authorizer: AuthorizerArgs,
        #[command(flatten)]
        run: RunArgs,
    },
    /// The authentication of clients by SASL.
    Sasl {
        #[command(flatten)]
        sasl: SaslArgs,
        #[command(flatten)]
        run: RunArgs,
    },
    /// Quotas: how many bytes clients may send and receive.
    Quota {
        #[command(flatten)]
        quota: QuotaArgs,
        #[command(flatten)]
        run: RunArgs,
    },
    /// The retries of a producer: sequence numbers, epochs and split batches.
    Sender {
        #[command(flatten)]
        sender: SenderArgs,
        #[command(flatten)]
        run: RunArgs,
    },
    /// A second specification, with the semantics of the public TLA+ specification KRaft.tla. The comparison with the numbers of TLC
    /// validates the engine.
    KraftTla {
        #[command(flatten)]
        bounds: KraftTlaArgs,
        #[command(flatten)]
        run: RunArgs,
    },
}

/// The models for `live`.
#[derive(Subcommand)]
enum LiveModelName {
    /// KIP-595: elections and replication of the metadata log.
    Quorum(LiveArgs),
    /// Consumer groups.
    Group(LiveGroupArgs),
    /// Replication of partitions.
    Partition(LivePartitionArgs),
    /// Registration of brokers.
    Broker(LiveBrokerArgs),
    /// Brokers with their replicas.
    Cluster(LiveClusterArgs),
    /// Transactions.
    Transaction(LiveTransactionArgs),
}

/// The models for `explore`.
#[derive(Subcommand)]
enum ExploreModel {
    /// KIP-595: elections and replication of the metadata log.
    Quorum {
        #[command(flatten)]
        bounds: BoundsArgs,
        #[command(flatten)]
        broken: BrokenArgs,
        #[command(flatten)]
        run: ExploreArgs,
    },
    /// Consumer groups.
    Group {
        #[command(flatten)]
        group: GroupArgs,
        #[command(flatten)]
        run: ExploreArgs,
    },
    /// Replication of partitions.
    Partition {
        #[command(flatten)]
        partition: PartitionArgs,
        #[command(flatten)]
        run: ExploreArgs,
    },
    /// Registration of brokers.
    Broker {
        #[command(flatten)]
        broker: BrokerArgs,
        #[command(flatten)]
        run: ExploreArgs,
    },
    /// Brokers with their replicas.
    Cluster {
        #[command(flatten)]
        cluster: ClusterArgs,
        #[command(flatten)]
        run: ExploreArgs,
    },
    /// Transactions.
    Transaction {
        #[command(flatten)]
        transaction: TransactionArgs,
        #[command(flatten)]
        run: ExploreArgs,
    },
    /// The authorizer.
    Authorizer {
        #[command(flatten)]
        authorizer: AuthorizerArgs,
        #[command(flatten)]
        run: ExploreArgs,
    },
    /// The authentication of clients by SASL.
    Sasl {
        #[command(flatten)]
        sasl: SaslArgs,
        #[command(flatten)]
        run: ExploreArgs,
    },
    /// Quotas.
    Quota {
        #[command(flatten)]
        quota: QuotaArgs,
        #[command(flatten)]
        run: ExploreArgs,
    },
    /// The retries of a producer: sequence numbers, epochs and split batches.
    Sender {
        #[command(flatten)]
        sender: SenderArgs,
        #[command(flatten)]
        run: ExploreArgs,
    },
    /// The public TLA+ specification KRaft.tla.
    KraftTla {
        #[command(flatten)]
        bounds: KraftTlaArgs,
        #[command(flatten)]
        run: ExploreArgs,
    },
}

#[derive(Clone, Copy, ValueEnum)]
enum ModelName {
    /// KIP-595: elections and replication of the metadata log.
    Quorum,
    /// Consumer groups.
    Group,
    /// Replication of partitions.
    Partition,
    /// Registration of brokers.
    Broker,
    /// Brokers with their replicas.
    Cluster,
    /// Transactions.
    Transaction,
    /// The authorizer.
    Authorizer,
    /// The authentication of clients by SASL.
    Sasl,
    /// Quotas.
    Quota,
    /// The retries of a producer.
    Sender,
}

/// The models with full forms.
#[derive(Clone, Copy, ValueEnum)]
enum NetworkName {
    /// KIP-595: elections and replication of the metadata log.
    Quorum,
    /// Replication of partitions.
    Partition,
    /// Registration of brokers.
    Broker,
}

/// The rows for `crosscheck`.
#[derive(Clone, Copy, PartialEq, Eq, ValueEnum)]
enum Rows {
    /// Rows that take seconds.
    Quick,
    /// All rows. None takes more than a minute.
    All,
}

/// The bounds of a check, known bugs to inject, and properties to omit.
#[derive(Args)]
struct BrokenArgs {
    /// Inject this bug into the nodes (see `kraftig-check mutants quorum --list`). May be repeated.
    #[arg(long, value_name = "NAME", value_parser = Quorum::mutant)]
    mutant: Vec<Mutant>,
    /// Representation of messages: rpc, slots, late-slots, set or whole-set. All others reach the same node states as `rpc`, but with many
    /// more states.
    #[arg(long, value_name = "FORM", value_parser = network, default_value = "rpc")]
    network: Network,
    /// Treat this property as always true. May be repeated.
    #[arg(long, value_name = "PROPERTY", value_parser = Quorum::property)]
    without: Vec<Property>,
    /// With --mutant, end at the first step that breaks a rule of the proof (`StepsAreProved`). Without mutants, this is always checked.
    #[arg(long)]
    rules: bool,
}

impl BrokenArgs {
    fn model(self, bounds: BoundsArgs) -> Result<QuorumModel, String> {
        let model = QuorumModel::new(bounds.into()).map_err(|error| error.to_string())?;
        let model = model.over(self.network).map_err(|error| error.to_string())?;
        let model = model.with_mutants(Mutants::of(&self.mutant));
        let model = if self.rules { model.with_rules() } else { model };
        Ok(self.without.into_iter().fold(model, QuorumModel::without))
    }
}

/// Describes a check of the quorum.
fn quorum(model: &QuorumModel) -> Subject {
    let left_out = Property::ALL.into_iter().filter(|property| !model.judges(*property));
    Subject {
        name: "quorum",
        model: "quorum (KIP-595, KIP-630, KIP-853)".to_owned(),
        network: model.network().name().to_owned(),
        bounds: bounds::sentence(model.bounds()),
        bounds_machine: bounds::machine(model.bounds()),
        mutants: model.mutants().iter().map(|mutant| mutant.name().to_owned()).collect(),
        left_out: left_out.map(Property::name).collect(),
    }
}

fn network(name: &str) -> Result<Network, String> {
    let mut all = Network::ALL.into_iter();
    all.find(|network| network.name() == name).ok_or_else(|| {
        let names = Network::ALL.map(Network::name).join(", ");
        format!("there is no network '{name}'; there are {names}")
    })
}

fn threads(text: &str) -> Result<usize, String> {
    match text.parse() {
        Ok(count @ 1..) => Ok(count),
        _ => Err(format!("'{text}' is not a number from 1 on")),
    }
}

fn named<T>(names: &[String], find: fn(&str) -> Result<T, String>) -> Result<Vec<T>, String> {
    names.iter().map(|name| find(name)).collect()
}

/// Prints the report. A closed pipe (`| head`) is not an error, but a full disk is.
fn print(text: &str) -> Result<(), String> {
    match std::io::stdout().write_all(text.as_bytes()) {
        Err(error) if error.kind() != std::io::ErrorKind::BrokenPipe => {
            Err(format!("cannot write the report: {error}"))
        }
        _ => Ok(()),
    }
}

fn main() -> ExitCode {
    let arguments = arguments::model_first(&Cli::command(), std::env::args_os().collect());
    let done = match Cli::parse_from(arguments).command {
        Command::List => list::run(),
        Command::Check(CheckModel::Quorum { bounds, broken, run }) => {
            broken.model(bounds).and_then(|model| check::run(quorum(&model), model, &run))
        }
        Command::Check(CheckModel::KraftTla { bounds, run }) => {
            bounds.model().and_then(|(subject, model)| check::run(subject, model, &run))
        }
        Command::Merge { files, json } => merge::run(&files, json),
        Command::Check(CheckModel::Group { group, run }) => group::check(&group, &run),
        Command::Check(CheckModel::Partition { partition, run }) => {
            partition::check(&partition, &run)
        }
        Command::Check(CheckModel::Broker { broker, run }) => broker::check(&broker, &run),
        Command::Check(CheckModel::Cluster { cluster, run }) => cluster::check(&cluster, &run),
        Command::Check(CheckModel::Transaction { transaction, run }) => {
            transaction::check(&transaction, &run)
        }
        Command::Check(CheckModel::Authorizer { authorizer, run }) => {
            authorizer::check(&authorizer, &run)
        }
        Command::Check(CheckModel::Sasl { sasl, run }) => sasl::check(&sasl, &run),
        Command::Check(CheckModel::Quota { quota, run }) => quota::check(&quota, &run),
        Command::Check(CheckModel::Sender { sender, run }) => sender::check(&sender, &run),
        Command::Mutants { model: ModelName::Quorum, list: true, .. } => mutants::list::<Quorum>(),
        Command::Mutants { model: ModelName::Group, list: true, .. } => {
            mutants::list::<mutants::Group>()
        }
        Command::Mutants { model: ModelName::Partition, list: true, .. } => {
            mutants::list::<mutants::Partition>()
        }
        Command::Mutants { model: ModelName::Broker, list: true, .. } => {
            mutants::list::<mutants::Broker>()
        }
        Command::Mutants { model: ModelName::Cluster, list: true, .. } => {
            mutants::list::<mutants::Cluster>()
        }
        Command::Mutants { model: ModelName::Transaction, list: true, .. } => {
            mutants::list::<mutants::Transaction>()
        }
        Command::Mutants { model: ModelName::Authorizer, list: true, .. } => {
            mutants::list::<mutants::Authorizer>()
        }
        Command::Mutants { model: ModelName::Sasl, list: true, .. } => {
            mutants::list::<mutants::Sasl>()
        }
        Command::Mutants { model: ModelName::Quota, list: true, .. } => {
            mutants::list::<mutants::Quota>()
        }
        Command::Mutants { model: ModelName::Sender, list: true, .. } => {
            mutants::list::<mutants::Sender>()
        }
        Command::Mutants { model, mutant, without, threads, json, .. } => {
            let run = match model {
                ModelName::Quorum => mutants::run::<Quorum>,
                ModelName::Group => mutants::run::<mutants::Group>,
                ModelName::Partition => mutants::run::<mutants::Partition>,
                ModelName::Broker => mutants::run::<mutants::Broker>,
                ModelName::Cluster => mutants::run::<mutants::Cluster>,
                ModelName::Transaction => mutants::run::<mutants::Transaction>,
                ModelName::Authorizer => mutants::run::<mutants::Authorizer>,
                ModelName::Sasl => mutants::run::<mutants::Sasl>,
                ModelName::Quota => mutants::run::<mutants::Quota>,
                ModelName::Sender => mutants::run::<mutants::Sender>,
            };
            run(&mutant, without.as_deref(), threads, json)
        }
        Command::Live(LiveModelName::Quorum(args)) => live::run(&args),
        Command::Live(LiveModelName::Group(args)) => group::live(&args),
        Command::Live(LiveModelName::Partition(args)) => partition::live(&args),
        Command::Live(LiveModelName::Broker(args)) => broker::live(&args),
        Command::Live(LiveModelName::Cluster(args)) => cluster::live(&args),
        Command::Live(LiveModelName::Transaction(args)) => transaction::live(&args),
        Command::Crosscheck { model: NetworkName::Quorum, rows, mutant, threads, json } => {
            let mutants = named(&mutant, Quorum::mutant);
            mutants.and_then(|mutants| crosscheck::run(rows, &mutants, threads, json))
        }
        Command::Crosscheck { model: NetworkName::Partition, mutant, threads, json, .. } => {
            let mutants = named(&mutant, mutants::Partition::mutant);
            mutants.and_then(|it| crosscheck::forms::run::<mutants::Partition>(&it, threads, json))
        }
        Command::Crosscheck { model: NetworkName::Broker, mutant, threads, json, .. } => {
            let mutants = named(&mutant, mutants::Broker::mutant);
            mutants.and_then(|it| crosscheck::forms::run::<mutants::Broker>(&it, threads, json))
        }
        Command::Explore(ExploreModel::Quorum { bounds, broken, run }) => {
            let model = broken.model(bounds);
            model.and_then(|model| explore::run(&quorum(&model), &guide::QUORUM, model, &run))
        }
        Command::Explore(ExploreModel::KraftTla { bounds, run }) => {
            let model = bounds.model();
            model
                .and_then(|(subject, model)| explore::run(&subject, &guide::KRAFT_TLA, model, &run))
        }
        Command::Explore(ExploreModel::Group { group, run }) => group::explore(&group, &run),
        Command::Explore(ExploreModel::Partition { partition, run }) => {
            partition::explore(&partition, &run)
        }
        Command::Explore(ExploreModel::Broker { broker, run }) => broker::explore(&broker, &run),
        Command::Explore(ExploreModel::Cluster { cluster, run }) => {
            cluster::explore(&cluster, &run)
        }
        Command::Explore(ExploreModel::Transaction { transaction, run }) => {
            transaction::explore(&transaction, &run)
        }
        Command::Explore(ExploreModel::Authorizer { authorizer, run }) => {
            authorizer::explore(&authorizer, &run)
        }
        Command::Explore(ExploreModel::Sasl { sasl, run }) => sasl::explore(&sasl, &run),
        Command::Explore(ExploreModel::Quota { quota, run }) => quota::explore(&quota, &run),
        Command::Explore(ExploreModel::Sender { sender, run }) => sender::explore(&sender, &run),
        #[cfg(feature = "replay")]
        Command::Replay { files, dir, json } => replay::run(&files, dir.as_deref(), json),
    };
    done.unwrap_or_else(|message| {
        let _ = writeln!(std::io::stderr(), "kraftig-check: {message}");
        ExitCode::from(2)
    })
}
