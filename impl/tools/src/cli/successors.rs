//! Advice for flags that Kafka has removed, and for names of commands that people guess.

use clap::error::{ContextKind, ErrorKind};

const BOOTSTRAP: &str =
    "Use --bootstrap-server with the address of a broker, such as localhost:9092.";
const NO_EFFECT: &str = "Omit it.";

/// Removed flags: the tools (empty for all), the flag, and what to do.
const FLAGS: [(&[&str], &str, &str); 18] = [
    (&[], "--zookeeper", BOOTSTRAP),
    (&[], "--zk-tls-config-file", "Use --command-config with a client's properties file."),
    (&[], "--broker-list", BOOTSTRAP),
    (&[], "--new-consumer", NO_EFFECT),
    (&[], "--new-producer", NO_EFFECT),
    (&["acls"], "--authorizer", BOOTSTRAP),
    (&["acls"], "--authorizer-properties", BOOTSTRAP),
    (&["console-consumer", "consumer-perf-test"], "--whitelist", "Use --include."),
    (&["console-consumer"], "--blacklist", "Use --include with the topics to read."),
    (&["console-consumer"], "--delete-consumer-offsets", "Use kraftig consumer-groups --delete."),
    (&["console-producer"], "--queue-size", "Use --max-memory-bytes."),
    (&["consumer-perf-test"], "--threads", NO_EFFECT),
    (&["consumer-perf-test"], "--num-fetch-threads", NO_EFFECT),
    (&["configs"], "--force", NO_EFFECT),
    (&["get-offsets"], "--offsets", NO_EFFECT),
    (&["get-offsets"], "--max-wait-ms", NO_EFFECT),
    (&["topics"], "--force", NO_EFFECT),
    (&["topics"], "--disable-rack-aware", NO_EFFECT),
];

/// Words that are no commands, and the command line for each.
const COMMANDS: [(&[&str], &str); 10] = [
    (&["version"], "kraftig --version"),
    (&["consumer", "read", "tail"], "kraftig consume TOPIC"),
    (&["producer", "write", "send"], "kraftig produce TOPIC"),
    (&["check", "checker"], "kraftig-check, which is a program of its own"),
    (&["start", "run", "serve", "server-start"], "kraftig server start FILE"),
    (&["stop", "server-stop"], "kraftig server stop"),
    (&["format"], "kraftig storage format"),
    (&["explain"], "kraftig quorum explain"),
    (&["preferred-replica-election"], "kraftig leader-election --election-type preferred"),
    (&["consumer-offset-checker", "lag"], "kraftig consumer-groups --describe"),
];

/// Returns the message for a call of a tool with a flag of an earlier release of Kafka.
pub(crate) fn of_flag(args: &[String], error: &clap::Error) -> Option<String> {
    let tool = args.get(1)?.as_str();
    let has = |flag: &str| args.iter().any(|arg| arg.split('=').next() == Some(flag));
    if tool == "topics" && has("--alter") && (has("--config") || has("--delete-config")) {
        return Some(
            "topics --alter only adds partitions. To change a configuration: kraftig configs --bootstrap-server HOST:PORT --alter --topic NAME --add-config KEY=VALUE (or --delete-config KEY)".to_owned(),
        );
    }
    let is_unknown = error.kind() == ErrorKind::UnknownArgument;
    let unknown = error.get(ContextKind::InvalidArg).filter(|_| is_unknown)?.to_string();
    let (_, flag, advice) = FLAGS
        .iter()
        .find(|(tools, flag, _)| *flag == unknown && (tools.is_empty() || tools.contains(&tool)))?;
    Some(format!("{flag} is a flag of earlier releases of Kafka. {advice}"))
}

/// Returns the message for a word in place of a command, if its meaning is clear.
pub(crate) fn of_command(args: &[String]) -> Option<String> {
    let word = args.get(1)?.as_str();
    let (_, command) = COMMANDS.iter().find(|(words, _)| words.contains(&word))?;
    Some(format!("'{word}' is not a command. Use {command}"))
}
