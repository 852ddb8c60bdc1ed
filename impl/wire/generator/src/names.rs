//! Converts Kafka's names to Rust's and JSON's conventions.

/// Converts `ReplicaId` to `replica_id`. `KRaft` counts as one word. `Type` and `Match` are
/// keywords and are escaped.
pub fn snake(name: &str) -> String {
    let name: Vec<char> = name.replace("KRaft", "Kraft").chars().collect();
    let mut out = String::new();
    for (index, c) in name.iter().enumerate() {
        let after_lower = index > 0 && !name[index - 1].is_uppercase();
        let before_lower = name.get(index + 1).is_some_and(|next| next.is_lowercase());
        if c.is_uppercase() && index > 0 && (after_lower || before_lower) {
            out.push('_');
        }
        out.extend(c.to_lowercase());
    }
    if ["type", "match"].contains(&out.as_str()) { format!("r#{out}") } else { out }
}

/// Converts `ReplicaId` to `replicaId`, as in Kafka's JSON.
pub fn camel(name: &str) -> String {
    let mut rest = name.chars();
    rest.next().into_iter().flat_map(char::to_lowercase).chain(rest).collect()
}

#[cfg(test)]
mod tests {
    #[test]
    fn words_are_kept_together() {
        for (kafka, rust) in [
            ("ReplicaId", "replica_id"),
            ("KRaftVersionFeature", "kraft_version_feature"),
            ("LastKnownElr", "last_known_elr"),
            ("TopicId", "topic_id"),
            ("Type", "r#type"),
            ("Match", "r#match"),
        ] {
            assert_eq!(super::snake(kafka), rust);
        }
    }
}
