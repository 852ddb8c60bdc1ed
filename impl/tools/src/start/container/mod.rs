//! `kraftig container`: runs a node with the environment variables of the image apache/kafka.

mod bitnami;
mod commands;
mod quorum;
mod secrets;

use std::collections::BTreeMap;
use std::os::unix::fs::MetadataExt;
use std::path::Path;
use std::process::ExitCode;

use clap::Args;
use kraftig_log::meta_properties::MetaProperties;
use kraftig_server::ServerOptions;
use kraftig_server::config::{self, Config, Properties, definitions};
use kraftig_tools_common::logging::{self, Logging};
use kraftig_tools_common::output::{Failure, Output};

use crate::kafka::server;
use crate::kafka::server::first_start::{NewCluster, format_new};

#[derive(Args)]
pub(crate) struct Container {
    /// Print the configuration as a properties file, passwords included, instead of running a node
    #[arg(long)]
    print_config: bool,
    #[command(flatten)]
    logging: Logging,
}

/// The path of a mounted configuration file. Variables take precedence.
const FILE: &str = "mnt/shared/config/server.properties";
/// The default cluster id. It is the same for all nodes, so that they form one cluster.
const CLUSTER_ID: &str = "5L6g3nShT-eMCtK--X86sw";
/// Variables for the cluster id in order of precedence: those of apache/kafka and of Bitnami's
/// image.
const CLUSTER_IDS: [&str; 3] = ["CLUSTER_ID", "KAFKA_CLUSTER_ID", "KAFKA_KRAFT_CLUSTER_ID"];
/// Variables of images that do not set a key.
const OTHER_VARIABLES: [&str; 17] = [
    quorum::INITIAL_CONTROLLERS,
    CLUSTER_IDS[1],
    CLUSTER_IDS[2],
    "KAFKA_ENABLE_KRAFT",
    "KAFKA_HOME",
    "KAFKA_JMX_PORT",
    "KAFKA_VERSION",
    "KAFKA_HEAP_OPTS",
    "KAFKA_LOG4J_OPTS",
    "KAFKA_OPTS",
    "KAFKA_JMX_OPTS",
    "KAFKA_JVM_PERFORMANCE_OPTS",
    "KAFKA_GC_LOG_OPTS",
    ROOT_LEVEL,
    LOGGERS,
    "KAFKA_TOOLS_LOG4J_LOGLEVEL",
    "KAFKA_JMX_HOSTNAME",
];
const ROOT_LEVEL: &str = "KAFKA_LOG4J_ROOT_LOGLEVEL";
const LOGGERS: &str = "KAFKA_LOG4J_LOGGERS";
/// The configuration of a node whose variables do not describe a cluster.
const DEFAULTS: [(&str, &str); 12] = [
    ("process.roles", "broker,controller"),
    ("node.id", "1"),
    ("listeners", "PLAINTEXT://:9092,CONTROLLER://:9093"),
    ("advertised.listeners", "PLAINTEXT://localhost:9092"),
    ("controller.listener.names", "CONTROLLER"),
    ("controller.quorum.voters", "1@localhost:9093"),
    ("log.dirs", "/tmp/kraft-combined-logs"),
    ("offsets.topic.replication.factor", "1"),
    ("transaction.state.log.replication.factor", "1"),
    ("transaction.state.log.min.isr", "1"),
    ("share.coordinator.state.topic.replication.factor", "1"),
    ("share.coordinator.state.topic.min.isr", "1"),
];
/// The path of the volume in the images of Apache and Confluent.
const DATA_VOLUME: &str = "/var/lib/kafka/data";

type Variables = BTreeMap<String, String>;

impl Container {
    pub(crate) fn run(self, out: &mut Output) -> Result<ExitCode, Failure> {
        self.logging.prepare();
        // Keys and their values must be UTF-8.
        let text = |(name, value): (std::ffi::OsString, std::ffi::OsString)| {
            Some((name.into_string().ok()?, value.into_string().ok()?))
        };
        let mut variables: Variables = std::env::vars_os().filter_map(text).collect();
        commands::resolve(&mut variables)?;
        let result = if self.print_config {
            print_config(&variables, out)
        } else {
            self.start(&variables, out)
        };
        result.map_err(|Failure(message)| match message.split_once('\n') {
            // The first line is Kafka's own message.
            Some((rule, rest)) => Failure(format!("{rule}\n{}", with_variables(rest, &variables))),
            None => Failure(message),
        })
    }

    fn start(&self, variables: &Variables, out: &mut Output) -> Result<ExitCode, Failure> {
        let (config, users) = configuration(variables, Path::new("/"))?;
        self.logging.start(&levels(variables), config.node_id);
        let cluster_id = CLUSTER_IDS.iter().find_map(|name| variables.get(*name));
        let cluster_id = cluster_id.filter(|id| !id.is_empty());
        if !users.is_empty() && MetaProperties::read(&config.metadata_log_dir).is_ok() {
            tracing::warn!(
                target: "kraftig::container",
                "The users of SCRAM keep their passwords of the first start. To change one: kraftig configs --alter --user NAME"
            );
        }
        let cluster = NewCluster {
            default_id: Some(CLUSTER_ID),
            scram_users: users,
            quorum: quorum::dynamic_quorum(&config, variables),
        };
        format_new(&config, cluster_id.map(String::as_str), &cluster, out)?;
        server::run_as_kafka(config, ServerOptions::default(), |line| {
            // Testcontainers for Rust reads only standard output, where Kafka logs.
            if !logging::is_json() {
                out.line(line);
            }
        })
    }
}

/// Prints the configuration if it is valid.
fn print_config(variables: &Variables, out: &mut Output) -> Result<ExitCode, Failure> {
    let mut warnings = Vec::new();
    let (properties, _) = properties(variables, Path::new("/"), &mut warnings)?;
    let mut text = String::new();
    for (key, value) in &properties {
        kraftig_log::properties::store(&mut text, key, value);
    }
    Config::from_properties(properties)?;
    for warning in &warnings {
        out.warn(format!("Warning: {warning}"));
    }
    out.write_unescaped(&text);
    Ok(ExitCode::SUCCESS)
}

/// Returns the configuration, and the users of SCRAM for the first start. Mounted files are below
/// `root`.
fn configuration(variables: &Variables, root: &Path) -> Result<(Config, Vec<String>), Failure> {
    let mut warnings = Vec::new();
    let (properties, users) = properties(variables, root, &mut warnings)?;
    let mut config = Config::from_properties(properties)?;
    if !config.is_set("log.dirs")
        && !config.is_set("log.dir")
        && is_mount_point(Path::new(DATA_VOLUME))
    {
        warnings.push(format!(
            "log.dirs is not set, so data is lost with the container: log.dirs={DATA_VOLUME} uses the volume that is mounted there"
        ));
    }
    if !config.voters.is_empty() && quorum::initial_controllers(variables).is_some() {
        let name = quorum::INITIAL_CONTROLLERS;
        warnings.push(format!("Ignoring {name}: controller.quorum.voters is set"));
    }
    config.warnings.splice(..0, warnings);
    for warning in &mut config.warnings {
        *warning = with_variables(warning, variables);
    }
    Ok((config, users))
}

/// Returns whether a directory is on another file system than its parent.
fn is_mount_point(directory: &Path) -> bool {
    match (directory.metadata(), directory.join("..").metadata()) {
        (Ok(own), Ok(parent)) => own.dev() != parent.dev(),
        _ => false,
    }
}

/// Returns the configuration: that of the file, if there is one, overridden by the variables.
/// Also returns the users of SCRAM.
fn properties(
    variables: &Variables,
    root: &Path,
    warnings: &mut Vec<String>,
) -> Result<(Properties, Vec<String>), Failure> {
    let mut variables = variables.clone();
    secrets::resolve(&mut variables, root, warnings)?;
    let mut set = Properties::new();
    // In Bitnami's image, too, KAFKA_LISTENERS takes precedence over KAFKA_CFG_LISTENERS.
    for is_bitnami in [true, false] {
        let named =
            variables.iter().filter(|(name, _)| name.starts_with(bitnami::PREFIX) == is_bitnami);
        for (name, value) in named {
            if let Some(key) = key(name) {
                set.insert(key, unescape(name, value)?);
            }
        }
    }
    let is_controller = set.get("process.roles").is_some_and(|roles| roles == "controller");
    if is_controller && set.get(ADVERTISED).is_some_and(String::is_empty) {
        set.remove(ADVERTISED);
    }
    if !is_controller
        && set.get("listeners").is_none_or(String::is_empty)
        && let Some(advertised) = set.get(ADVERTISED).filter(|text| !text.is_empty())
    {
        set.insert("listeners".to_owned(), on_every_interface(advertised));
    }
    let users = bitnami::configure(&variables, root, &mut set, warnings)?;
    let file = root.join(FILE);
    if file.exists() {
        let set: Vec<_> = set.into_iter().collect();
        return Ok((config::read(&file, &set, warnings)?, users));
    }
    if !set.keys().any(|key| describes_cluster(key)) {
        for (key, value) in DEFAULTS {
            // `log.dirs` would take precedence over `log.dir`.
            if key != "log.dirs" || !set.contains_key("log.dir") {
                set.entry(key.to_owned()).or_insert_with(|| value.to_owned());
            }
        }
    }
    config::resolve(&mut set, warnings)?;
    Ok((set, users))
}

/// Returns whether a key sets the identity of the node, its addresses or its controllers. With such
/// a key, [`DEFAULTS`] could turn an incomplete member of a cluster into a cluster of its own.
fn describes_cluster(key: &str) -> bool {
    matches!(key, "process.roles" | "node.id" | "broker.id" | "listeners")
        || ["advertised.", "controller.", "zookeeper."].iter().any(|start| key.starts_with(start))
}

/// Resolves the escapes in a value: the images write it into a properties file. A line break
/// without a backslash stays in the value.
fn unescape(variable: &str, value: &str) -> Result<String, Failure> {
    let mut line = "key=".to_owned();
    let mut is_escaped = false;
    for next in value.trim().replace("\r\n", "\n").chars() {
        match next {
            '\n' | '\r' if !is_escaped => line.push_str("\\n"),
            _ => line.push(next),
        }
        is_escaped = next == '\\' && !is_escaped;
    }
    let mut parsed = kraftig_log::properties::parse(&line)
        .map_err(|error| Failure(format!("{variable}, {error}. Write a backslash twice.")))?;
    Ok(parsed.pop().map_or_default(|property| property.value))
}

/// Reads a file that a variable names, without its last line breaks.
fn read_file(variable: &str, path: &Path) -> Result<String, Failure> {
    let text = std::fs::read_to_string(path).map_err(|error| {
        let path = path.display();
        Failure(format!(
            "Cannot read {path} for {variable}: {error}. Mount it, or correct the variable."
        ))
    })?;
    Ok(text.trim_end_matches(['\r', '\n']).to_owned())
}

const ADVERTISED: &str = "advertised.listeners";

/// Returns the key that a variable sets: `KAFKA_LOG_DIRS` is `log.dirs`, two `_` stand for `_`, and
/// three for `-`.
fn key(variable: &str) -> Option<String> {
    if OTHER_VARIABLES.contains(&variable) || bitnami::is_own_variable(variable) {
        return None;
    }
    let name =
        variable.strip_prefix(bitnami::PREFIX).or_else(|| variable.strip_prefix("KAFKA_"))?;
    Some(name.to_lowercase().replace('_', ".").replace("...", "-").replace("..", "_"))
}

/// Replaces keys in a message by the variables that set them.
fn with_variables(text: &str, variables: &Variables) -> String {
    let is_of_key = |c: char| c.is_ascii_lowercase() || c.is_ascii_digit() || "._-".contains(c);
    let variable =
        |word: &str| match variables.keys().find(|name| key(name).as_deref() == Some(word)) {
            Some(name) => Some(name.clone()),
            None => definitions::find(word).map(|_| {
                let name = word.replace('_', "__").replace('-', "___").replace('.', "_");
                format!("KAFKA_{}", name.to_uppercase())
            }),
        };
    let mut shown = String::new();
    let mut rest = text;
    while let Some(start) = rest.find(is_of_key) {
        shown.push_str(&rest[..start]);
        rest = &rest[start..];
        let end = rest.find(|c| !is_of_key(c)).unwrap_or(rest.len());
        // The last dot may end a sentence.
        let word = rest[..end].trim_end_matches('.');
        // `listeners` may also be an ordinary word.
        let is_key = word.contains('.') || rest[end..].starts_with('=');
        shown.push_str(&variable(word).filter(|_| is_key).unwrap_or_else(|| word.to_owned()));
        shown.push_str(&rest[word.len()..end]);
        rest = &rest[end..];
    }
    shown + rest
}

/// Returns listeners with the same names and ports on every interface.
fn on_every_interface(advertised: &str) -> String {
    let listener = |entry: &str| match (entry.split_once("://"), entry.rsplit_once(':')) {
        (Some((name, _)), Some((_, port))) => format!("{name}://0.0.0.0:{port}"),
        _ => entry.to_owned(),
    };
    advertised.split(',').map(listener).collect::<Vec<_>>().join(",")
}

/// Returns the log levels in the image's variables. `LOGGERS` may contain Java loggers, which do
/// not exist here.
fn levels(variables: &Variables) -> String {
    let named = |name| variables.get(name).map_or("", String::as_str);
    let root = Some(named(ROOT_LEVEL)).filter(|level| !level.is_empty()).unwrap_or("info");
    format!("{root},{}", named(LOGGERS))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn set(variables: &[(&str, &str)]) -> Variables {
        variables.iter().map(|(name, value)| ((*name).into(), (*value).into())).collect()
    }

    fn of(variables: &[(&str, &str)]) -> Properties {
        properties(&set(variables), Path::new("/no/such/root"), &mut Vec::new()).unwrap().0
    }

    #[test]
    fn variables_are_keys() {
        let cases = [
            ("KAFKA_LISTENERS", "listeners"),
            ("KAFKA_LOG_DIRS", "log.dirs"),
            ("KAFKA_ABC__DEF", "abc_def"),
            ("KAFKA_ABC___DEF", "abc-def"),
            (
                "KAFKA_LISTENER_NAME_CLIENTS___1_MAX_CONNECTIONS",
                "listener.name.clients-1.max.connections",
            ),
        ];
        for (variable, name) in cases {
            assert_eq!(key(variable).as_deref(), Some(name));
        }
        assert_eq!(key("CLUSTER_ID"), None);
        let properties =
            of(&[("KAFKA_HEAP_OPTS", "-Xmx1G"), ("KAFKA_NODE_ID", " 7\n"), ("PATH", "/")]);
        assert_eq!(properties, Properties::from([("node.id".into(), "7".into())]));
    }

    #[test]
    fn config_providers_are_asked() {
        let class = "org.apache.kafka.common.config.provider.EnvVarConfigProvider";
        let variables = set(&[
            ("KAFKA_PROCESS_ROLES", "broker"),
            ("KAFKA_NODE_ID", "2"),
            ("KAFKA_CONTROLLER_LISTENER_NAMES", "CONTROLLER"),
            ("KAFKA_CONTROLLER_QUORUM_VOTERS", "1@localhost:9093"),
            ("KAFKA_CONFIG_PROVIDERS", "env"),
            ("KAFKA_CONFIG_PROVIDERS_ENV_CLASS", class),
            ("KAFKA_BROKER_RACK", "${env:PATH}"),
        ]);
        let (config, _) = configuration(&variables, Path::new("/no/such/root")).unwrap();
        assert_eq!(config.rack, std::env::var("PATH").ok());
    }

    #[test]
    fn defaults_are_a_combined_node() {
        let config = Config::from_properties(of(&[("CLUSTER_ID", "x")])).unwrap();
        assert_eq!(config.warnings, Vec::<String>::new());
        assert_eq!(config.check_served(), Ok(()));
        assert_eq!(config.listeners.advertised_broker[0].to_string(), "PLAINTEXT://localhost:9092");
    }

    #[test]
    fn defaults_apply_unless_a_variable_describes_the_cluster() {
        let tuned = of(&[("KAFKA_LOG_DIR", "/data"), ("KAFKA_NUM_PARTITIONS", "3")]);
        let config = Config::from_properties(tuned).unwrap();
        assert_eq!(config.log_dirs, [Path::new("/data")]);
        assert_eq!(config.topics.num_partitions, 3);
        let member = of(&[("KAFKA_CONTROLLER_QUORUM_BOOTSTRAP_SERVERS", "a:9093")]);
        assert!(!member.contains_key("process.roles"));
    }

    #[test]
    fn listeners_follow_from_what_is_advertised() {
        let advertised =
            ("KAFKA_ADVERTISED_LISTENERS", "PLAINTEXT://broker:19092,HOST://localhost:9092");
        let listeners = |more| of(&[advertised, more]).get("listeners").cloned();
        let everywhere = "PLAINTEXT://0.0.0.0:19092,HOST://0.0.0.0:9092";
        assert_eq!(listeners(("KAFKA_NODE_ID", "1")).as_deref(), Some(everywhere));
        assert_eq!(listeners(("KAFKA_LISTENERS", "A://:1")).as_deref(), Some("A://:1"));
        let controller =
            [("KAFKA_PROCESS_ROLES", "controller"), ("KAFKA_ADVERTISED_LISTENERS", "")];
        assert!(!of(&controller).contains_key("advertised.listeners"));
    }

    /// The compose file of Bitnami's image.
    #[test]
    fn variables_of_bitnamis_image() {
        let variables = [
            ("KAFKA_CFG_NODE_ID", "0"),
            ("KAFKA_CFG_PROCESS_ROLES", "controller,broker"),
            ("KAFKA_CFG_LISTENERS", "PLAINTEXT://:9092,CONTROLLER://:9093"),
            (
                "KAFKA_CFG_LISTENER_SECURITY_PROTOCOL_MAP",
                "CONTROLLER:PLAINTEXT,PLAINTEXT:PLAINTEXT",
            ),
            ("KAFKA_CFG_CONTROLLER_QUORUM_VOTERS", "0@kafka:9093"),
            ("KAFKA_CFG_CONTROLLER_LISTENER_NAMES", "CONTROLLER"),
            ("KAFKA_CFG_NUM_PARTITIONS", "2"),
            ("KAFKA_NUM_PARTITIONS", "3"),
            ("KAFKA_KRAFT_CLUSTER_ID", "4L6g3nShT-eMCtK--X86sw"),
        ];
        let (config, _) = configuration(&set(&variables), Path::new("/no/such/root")).unwrap();
        assert_eq!(config.log_dirs, [Path::new("/bitnami/kafka/data")]);
        assert_eq!(config.topics.num_partitions, 3);
        assert_eq!(config.value("offsets.topic.replication.factor").as_deref(), Some("1"));
        assert_eq!((config.check_served(), config.warnings), (Ok(()), Vec::new()));
    }

    #[test]
    fn messages_name_variables() {
        let variables = set(&[("KAFKA_CFG_LISTENERS", "A://:1"), ("KAFKA_CREATE_TOPICS", "a:1:1")]);
        for (text, wanted) in [
            ("listeners=A://:2", "KAFKA_CFG_LISTENERS=A://:2"),
            ("listeners has A, ...", "listeners has A, ..."),
            ("Remove broker.id.", "Remove KAFKA_BROKER_ID."),
            ("no such keys: create.topics", "no such keys: KAFKA_CREATE_TOPICS"),
            ("see kafka.apache.org", "see kafka.apache.org"),
        ] {
            assert_eq!(with_variables(text, &variables), wanted);
        }
    }

    /// Variables of images for brokers with `ZooKeeper`. The node starts with the variables that
    /// the error message names.
    #[test]
    fn variables_for_zookeeper_are_refused_with_others_to_write_instead() {
        for variables in [
            &[
                ("KAFKA_BROKER_ID", "1"),
                ("KAFKA_ZOOKEEPER_CONNECT", "zookeeper:2181"),
                ("KAFKA_LISTENER_SECURITY_PROTOCOL_MAP", "PLAINTEXT:PLAINTEXT,HOST:PLAINTEXT"),
                ("KAFKA_ADVERTISED_LISTENERS", "PLAINTEXT://broker:29092,HOST://localhost:9092"),
            ][..],
            &[
                ("KAFKA_ADVERTISED_HOST_NAME", "192.168.99.100"),
                ("KAFKA_ZOOKEEPER_CONNECT", "zookeeper:2181"),
            ],
            &[
                ("KAFKA_CFG_ZOOKEEPER_CONNECT", "zookeeper:2181"),
                ("ALLOW_PLAINTEXT_LISTENER", "yes"),
            ],
        ] {
            let mut variables = set(variables);
            let Failure(message) =
                configuration(&variables, Path::new("/no/such/root")).unwrap_err();
            let message = with_variables(&message, &variables);
            let advised = message.lines().filter_map(|line| line.trim().split_once('='));
            let advised: Variables =
                advised.map(|(name, value)| (name.into(), value.into())).collect();
            assert!(advised.keys().all(|name| name.starts_with("KAFKA_")), "{message}");
            variables.extend(advised);
            let (config, _) = configuration(&variables, Path::new("/no/such/root")).unwrap();
            assert_eq!(config.check_served(), Ok(()), "{message}");
        }
    }

    #[test]
    fn values_have_the_escapes_of_properties_files() {
        for (value, expected) in [
            ("a \\\n   b", "a b"),
            (r#"a\nb \"c\" \\s \u00e9"#, "a\nb \"c\" \\s \u{e9}"),
            ("-----BEGIN\n#a=b\r\n-----END\n", "-----BEGIN\n#a=b\n-----END"),
            ("=a\\\\\nb", "=a\\\nb"),
        ] {
            assert_eq!(of(&[("KAFKA_A", value)])["a"], expected);
        }
        assert!(unescape("KAFKA_A", "\\user").unwrap_err().0.starts_with("KAFKA_A"));
    }

    /// The variables of Kafka's compose files with TLS.
    #[test]
    fn stores_and_passwords_are_in_the_directory_of_secrets() {
        let root = tempfile::tempdir().unwrap();
        let secrets = root.path().join("etc/kafka/secrets");
        let mut variables = set(&[
            ("KAFKA_ADVERTISED_LISTENERS", "SSL://localhost:9093"),
            ("KAFKA_SSL_KEYSTORE_FILENAME", "keys.jks"),
            ("KAFKA_SSL_KEYSTORE_CREDENTIALS", "a"),
            ("KAFKA_SSL_KEY_CREDENTIALS", "b"),
            ("KAFKA_SSL_TRUSTSTORE_FILENAME", "trust.jks"),
            ("KAFKA_SSL_TRUSTSTORE_CREDENTIALS", "c"),
            ("KAFKA_SSL_CLIENT_AUTH", "required"),
        ]);
        let Failure(missing) = properties(&variables, root.path(), &mut Vec::new()).unwrap_err();
        assert!(missing.contains("secrets/a for KAFKA_SSL_KEYSTORE_CREDENTIALS"), "{missing}");
        std::fs::create_dir_all(&secrets).unwrap();
        for name in ["a", "b", "c"] {
            std::fs::write(secrets.join(name), format!("of {name}\n")).unwrap();
        }
        let (set, _) = properties(&variables, root.path(), &mut Vec::new()).unwrap();
        let passwords =
            ["keystore", "key", "truststore"].map(|of| &set[&format!("ssl.{of}.password")]);
        assert_eq!(passwords, ["of a", "of b", "of c"]);
        assert_eq!(Path::new(&set["ssl.truststore.location"]), secrets.join("trust.jks"));
        assert!(!set.contains_key("ssl.keystore.filename"));
        // The image does not use this trust store, so it need not exist.
        variables.remove("KAFKA_SSL_CLIENT_AUTH");
        let mut warnings = Vec::new();
        let (set, _) = properties(&variables, root.path(), &mut warnings).unwrap();
        assert_eq!((set.get("ssl.truststore.location"), warnings.len()), (None, 1));
    }

    #[test]
    fn a_location_and_a_password_replace_missing_files() {
        let set = of(&[
            ("KAFKA_ADVERTISED_LISTENERS", "SSL://localhost:9093"),
            ("KAFKA_SSL_KEYSTORE_FILENAME", "missing"),
            ("KAFKA_SSL_KEYSTORE_LOCATION", "/keys"),
            ("KAFKA_SSL_TRUSTSTORE_CREDENTIALS", "missing"),
            ("KAFKA_SSL_TRUSTSTORE_LOCATION", "/trust"),
            ("KAFKA_SSL_TRUSTSTORE_PASSWORD", "a"),
        ]);
        assert_eq!(set["ssl.keystore.location"], "/keys");
        assert_eq!(set["ssl.truststore.password"], "a");
    }

    #[test]
    fn bitnamis_variables_complete_other_settings() {
        let tls = of(&[
            ("KAFKA_CFG_LISTENERS", "SSL://:9092"),
            ("KAFKA_CFG_SSL_KEYSTORE_LOCATION", "/keys"),
            ("KAFKA_TLS_CLIENT_AUTH", "required"),
            ("KAFKA_CERTIFICATE_PASSWORD", "a"),
            ("KAFKA_CLIENT_USERS", "unused"),
        ]);
        assert_eq!(tls["ssl.client.auth"], "required");
        assert_eq!(tls["ssl.keystore.password"], "a");
        let sasl = of(&[
            ("KAFKA_CFG_LISTENERS", "SASL_PLAINTEXT://:9092"),
            ("KAFKA_OPTS", "-Djava.security.auth.login.config=/jaas"),
        ]);
        assert!(!sasl.contains_key("listener.name.sasl_plaintext.plain.sasl.jaas.config"));
    }

    #[test]
    fn users_and_certificates_of_bitnamis_image() {
        let mut variables = set(&[
            ("KAFKA_CFG_NODE_ID", "0"),
            ("KAFKA_CFG_PROCESS_ROLES", "controller,broker"),
            ("KAFKA_CFG_CONTROLLER_QUORUM_VOTERS", "0@kafka:9093"),
            ("KAFKA_CFG_LISTENERS", "SASL_SSL://:9092,CONTROLLER://:9093"),
            (
                "KAFKA_CFG_LISTENER_SECURITY_PROTOCOL_MAP",
                "CONTROLLER:SASL_PLAINTEXT,SASL_SSL:SASL_SSL",
            ),
            ("KAFKA_CFG_CONTROLLER_LISTENER_NAMES", "CONTROLLER"),
            ("KAFKA_CFG_INTER_BROKER_LISTENER_NAME", "SASL_SSL"),
            ("KAFKA_CFG_SASL_MECHANISM_CONTROLLER_PROTOCOL", "PLAIN"),
            ("KAFKA_CFG_SASL_MECHANISM_INTER_BROKER_PROTOCOL", "SCRAM-SHA-512"),
            ("KAFKA_CFG_LISTENER_NAME_SASL_SSL_SSL_CLIENT_AUTH", "requested"),
            ("KAFKA_CLIENT_LISTENER_NAME", "SASL_SSL"),
            ("KAFKA_CLIENT_USERS", "a@b,c"),
            ("KAFKA_CLIENT_PASSWORDS", "1\",2"),
            ("KAFKA_CONTROLLER_PASSWORD", "3"),
            ("KAFKA_INTER_BROKER_PASSWORD", "4"),
            ("KAFKA_CERTIFICATE_PASSWORD", "5"),
        ]);
        let root = Path::new("/no/such/root");
        let (config, scram) = configuration(&variables, root).unwrap();
        assert_eq!((&config.warnings, &config.security.missing_login_module), (&Vec::new(), &None));
        let users = |listener: &str| {
            let sasl = config.security.listeners[listener].sasl.as_ref().unwrap();
            let users = &sasl.mechanisms[&kraftig_spec::sasl::Mechanism::Plain].users;
            users.iter().map(|(name, password)| format!("{name}={password}")).collect::<Vec<_>>()
        };
        assert_eq!(users("SASL_SSL"), ["a@b=1\"", "c=2", "user=4"]);
        assert_eq!(users("CONTROLLER"), ["controller_user=3"]);
        assert_eq!(scram.len(), 5);
        assert_eq!(scram[4], "SCRAM-SHA-512=[name=\"user\",password=\"4\"]");
        let tls = &config.security.listeners["SASL_SSL"].tls;
        assert_eq!(
            (tls.get("ssl.key.password"), tls.get("ssl.client.auth")),
            (Some("5"), Some("requested"))
        );
        for name in ["KAFKA_INTER_BROKER_PASSWORD", "KAFKA_CLIENT_PASSWORDS"] {
            variables.remove(name);
            let Failure(message) = configuration(&variables, root).unwrap_err();
            assert!(message.contains(name), "{message}");
        }
    }
}
