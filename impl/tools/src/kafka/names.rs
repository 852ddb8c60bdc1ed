//! The names of Kafka's scripts, and their command lines.

use std::ffi::{OsStr, OsString};
use std::path::Path;

use crate::kafka;

/// The release whose tools this program replaces.
pub(crate) const KAFKA_VERSION: &str = "4.4.0";
/// The scripts that are not in the table of [`kafka`], and their commands.
const SCRIPTS_OUTSIDE_TABLE: [(&str, &[&str]); 6] = [
    ("dump-log", &["dump-log"]),
    ("features", &["features"]),
    ("metadata-quorum", &["metadata-quorum"]),
    ("server-start", &["server", "start"]),
    ("server-stop", &["server", "stop"]),
    ("storage", &["storage"]),
];

/// Returns the command for each script. `kafka-` and `.sh` are omitted.
pub(crate) fn scripts() -> Vec<(String, Vec<String>)> {
    let others = SCRIPTS_OUTSIDE_TABLE.iter().map(|(script, command)| {
        ((*script).to_owned(), command.iter().map(|word| (*word).to_owned()).collect())
    });
    let tools = kafka::all().into_iter().map(|tool| tool.get_name().to_owned());
    others.chain(tools.map(|tool| (tool.clone(), vec![tool]))).collect()
}

/// Converts the command line of one of Kafka's scripts to that of this program.
pub(crate) fn command_line(args: impl IntoIterator<Item = OsString>) -> Vec<OsString> {
    let mut args: Vec<OsString> = args.into_iter().collect();
    let program = args.first().and_then(|program| Path::new(program).file_name());
    let script = program.and_then(OsStr::to_str).and_then(|name| {
        let name = name.strip_suffix(".sh").unwrap_or(name).strip_prefix("kafka-")?;
        scripts().into_iter().find(|(script, _)| script == name)
    });
    if let Some((_, command)) = script {
        let words = std::iter::once("kraftig".to_owned()).chain(command);
        args.splice(..1, words.map(OsString::from));
    }
    if let [_, server, start, daemon, ..] = &mut args[..]
        && *server == "server"
        && *start == "start"
        && *daemon == "-daemon"
    {
        *daemon = "--daemon".into();
    }
    args
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn scripts_are_commands() {
        for (call, command) in [
            ("kraftig topics --list", "kraftig topics --list"),
            ("/opt/bin/kafka-topics.sh --list --topic=-x", "kraftig topics --list --topic=-x"),
            ("kafka-topics --create --topic=a", "kraftig topics --create --topic=a"),
            ("kafka-server-start.sh a.properties", "kraftig server start a.properties"),
            ("kafka-server-start.sh -daemon a", "kraftig server start --daemon a"),
            ("kafka-server-stop --node-id=1", "kraftig server stop --node-id=1"),
            ("kafka-storage random-uuid", "kraftig storage random-uuid"),
            ("kafka-unknown.sh", "kafka-unknown.sh"),
            ("kraftig", "kraftig"),
        ] {
            let args = command_line(call.split(' ').map(OsString::from));
            assert_eq!(args.join(OsStr::new(" ")), command, "{call}");
        }
    }
}
