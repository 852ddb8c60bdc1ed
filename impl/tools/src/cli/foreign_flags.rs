//! Advice for the flags of kcat, rpk and Kafka's tools that `produce` and `consume` lack.

use clap::error::ContextKind;

/// Flags with spaces between them, and what to do instead.
type Advice = (&'static str, &'static str);

const OF_BOTH: [Advice; 7] = [
    ("-t --topic", "Write the topic without a flag."),
    ("-P -C", "The command selects the mode. Omit it."),
    ("--brokers --broker-list", "Use -b HOST:PORT."),
    (
        "-X -F --config --profile --command-property --producer-property --consumer-property \
         --producer.config --consumer.config --user --password --sasl-mechanism --tls-enabled",
        "Put the settings into a file, with the names that Java's client has, and use -c FILE.",
    ),
    ("-J", "Use --json."),
    ("-q -u -v --verbose", "Omit it."),
    (
        "-s -r --schema-id --schema-key-id --use-schema-registry",
        "kraftig has no Avro or Protobuf. With --json, a pipe can carry their bytes.",
    ),
];

const OF_CONSUME: [Advice; 10] = [
    ("--from-beginning", "consume starts at the beginning. Omit it, and add --follow to go on."),
    ("-e --timeout-ms", "consume exits at the end of the topic, unless --follow is set. Omit it."),
    ("--max-messages --num", "Use --count N, or --last N for the newest records."),
    ("--partitions", "Use --partition INDEX, for one partition."),
    ("--isolation-level --read-committed", "Use --committed."),
    ("-g -G --group", "consume joins no group. Use kraftig console-consumer --topic T --group G."),
    ("--regex --include --whitelist", "Use kraftig console-consumer --include REGEX."),
    ("-Z", "A null value is printed as null. --json tells it from that text."),
    ("-k --key", "Use -K TEXT to print the keys."),
    (
        "-D -O --format --meta-only --pretty-print --property --formatter --formatter-property",
        FORMAT,
    ),
];
const FORMAT: &str = "Use -K TEXT for keys, -H for headers, or --json for all fields.";

const OF_PRODUCE: [Advice; 6] = [
    ("-l", "Redirect the file to the standard input: kraftig produce TOPIC < FILE"),
    ("-D", "Each line is a record. To write a file as one record, use --file FILE."),
    (
        "-z --compression --compression-codec",
        "Set compression.type in the file of -c, or use kraftig console-producer --compression-codec.",
    ),
    ("--acks --request-required-acks", "Set acks in the file of -c. The default is all."),
    (
        "--allow-auto-topic-creation",
        "A missing topic is created if the cluster permits it. Omit it.",
    ),
    ("-f --format --property --reader-property", "Use -K TEXT for keys, or --json for all fields."),
];

/// Returns the message for an argument that `produce` or `consume` lacks.
pub(super) fn advice(args: &[String], error: &clap::Error) -> Option<String> {
    let (command, unknown) = (args.get(1)?, error.get(ContextKind::InvalidArg)?.to_string());
    let (own, tool, for_word): (&[Advice], _, _) = match command.as_str() {
        // The value of kcat's `-f`.
        "consume" if args.iter().any(|it| it.contains('%')) => (&OF_CONSUME, "consumer", FORMAT),
        "consume" => (&OF_CONSUME, "consumer", "For several topics: console-consumer --include."),
        "produce" => (&OF_PRODUCE, "producer", "Records come from the standard input, or --file."),
        _ => return None,
    };
    let mut known = own.iter().chain(&OF_BOTH);
    let advice = match known.find(|(flags, _)| flags.split(' ').any(|flag| flag == unknown)) {
        Some((_, advice)) => (*advice).to_owned(),
        None if !unknown.starts_with('-') => for_word.to_owned(),
        // `clap` names a similar flag.
        None if error.get(ContextKind::SuggestedArg).is_some() => return None,
        None => format!("See {command} --help. kraftig console-{tool} has Kafka's flags."),
    };
    Some(format!("unexpected argument '{}'. {advice}", unknown.escape_debug()))
}
