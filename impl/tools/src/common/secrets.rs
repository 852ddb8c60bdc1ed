//! Recognizes secrets on a command line.

const SECRET_WORDS: [&str; 6] = ["password", "secret", "jaas", "hmac", "scram", "ssl.key"];

/// Returns whether a part of a command line names or contains a secret. It must then stay out of
/// messages.
pub(crate) fn may_contain_secret(text: &str) -> bool {
    let text = text.to_lowercase();
    SECRET_WORDS.iter().any(|word| text.contains(word))
}
