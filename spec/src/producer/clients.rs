//! Clients that use sequence numbers again.
//!
//! When its application aborts a transaction, librdkafka takes back the sequence numbers of the
//! batches that wait for a retry, and keeps its epoch. Such a batch may be in the log, or still on
//! its way. A leader cannot always tell it from the next transaction's batch with the same numbers:
//! a former leader lacks the marker between them. So this client has to take a new epoch.

use kraftig_mutable::mutable;

/// Returns whether the software that a client names in `ApiVersions` is librdkafka 2 or later, or
/// a binding of it. Earlier releases cannot recover from the error that demands a new epoch.
pub fn reuses_sequences(software_name: &str, software_version: &str) -> bool {
    let version = match software_version.rsplit_once("rdkafka-") {
        Some((_of_binding, version)) => version,
        None if software_name == "librdkafka" || software_name.starts_with("confluent-kafka-") => {
            software_version
        }
        None => return false,
    };
    version.split('.').next().and_then(|major| major.parse::<u32>().ok()) >= Some(2)
}

/// Returns whether a client that [reuses sequence numbers](reuses_sequences) has to take a new
/// epoch after the end of a transaction. Before a commit, all its batches were acknowledged.
#[mutable]
pub fn needs_new_epoch(commits: bool) -> bool {
    !commits
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn librdkafka_is_recognized_from_release_2_on() {
        for (name, version, expected) in [
            ("librdkafka", "2.0.2", true),
            ("librdkafka", "1.9.2", false),
            ("confluent-kafka-python", "2.16.0-rdkafka-2.16.0", true),
            ("confluent-kafka-python", "2.0.0-rdkafka-1.9.2", false),
            ("confluent-kafka-go", "2.3.0", true),
            ("other-binding", "1.0-librdkafka-2.3.0", true),
            ("apache-kafka-java", "4.2.0", false),
            ("librdkafka", "", false),
        ] {
            assert_eq!(reuses_sequences(name, version), expected, "{name} {version}");
        }
    }
}
