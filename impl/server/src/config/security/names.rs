//! Warnings about names of principals that probably match no certificate.

/// The attributes that Java writes by name, in upper case.
const ATTRIBUTES: [&str; 9] = ["CN", "OU", "O", "L", "ST", "C", "STREET", "DC", "UID"];

/// Returns the probable spelling of a distinguished name if certificates do not have this one: Java
/// writes no blanks around commas, escapes commas within a value, and begins with the last
/// attribute.
pub(super) fn corrected(name: &str) -> Option<String> {
    let separator = if name.starts_with('/') { '/' } else { ',' };
    let mut attributes: Vec<String> = Vec::new();
    for part in split(name.strip_prefix('/').unwrap_or(name), separator) {
        let keyword =
            part.split_once('=').map(|(keyword, value)| (keyword.trim().to_uppercase(), value));
        match (keyword, attributes.last_mut()) {
            (Some((keyword, value)), _) if ATTRIBUTES.contains(&keyword.as_str()) => {
                attributes.push(format!("{keyword}={}", value.trim()));
            }
            // The separator is a part of the value.
            (_, Some(last)) if separator == ',' => *last = format!("{last}\\,{}", part.trim_end()),
            _ => return None,
        }
    }
    let begins_with = |attribute: Option<&String>, keyword| {
        attribute.is_some_and(|attribute| attribute.starts_with(keyword))
    };
    let is_reversed =
        begins_with(attributes.first(), "C=") && begins_with(attributes.last(), "CN=");
    if separator == '/' || is_reversed {
        attributes.reverse();
    }
    Some(attributes.join(",")).filter(|corrected| corrected != name)
}

/// Splits a text at each separator that is not escaped.
fn split(text: &str, separator: char) -> Vec<&str> {
    let mut is_escaped = false;
    text.split(|c| {
        let splits = c == separator && !is_escaped;
        is_escaped = c == '\\' && !is_escaped;
        splits
    })
    .collect()
}

/// Returns a part of a mapping rule that has probably lost its backslash, such as `s*` in `,s*OU=`.
pub(super) fn lost_backslash(rules: &str) -> Option<&str> {
    let bytes = rules.as_bytes();
    let is_class = |at: usize| {
        let before = bytes[at].is_ascii_alphanumeric() || bytes[at] == b'\\';
        !before && b"sdwSDW".contains(&bytes[at + 1]) && b"*+?{".contains(&bytes[at + 2])
    };
    let at = (0..bytes.len().saturating_sub(2)).find(|at| is_class(*at))?;
    rules.get(at + 1..at + 3)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn names_of_certificates_have_one_spelling() {
        for (name, expected) in [
            ("CN=a,O=b", None),
            ("CN=a,O=Kit\\, Inc.,C=DE", None),
            ("O=b,CN=a", None),
            ("alice", None),
            ("a,b=c", None),
            ("", None),
            ("CN=a, O=b", Some("CN=a,O=b")),
            ("cn=a,o=b", Some("CN=a,O=b")),
            ("CN=a,O=Kit, Inc.,C=DE", Some("CN=a,O=Kit\\, Inc.,C=DE")),
            ("C=DE,O=b,CN=a", Some("CN=a,O=b,C=DE")),
            ("/C=DE/O=b/CN=a", Some("CN=a,O=b,C=DE")),
        ] {
            assert_eq!(corrected(name).as_deref(), expected, "{name}");
        }
    }

    #[test]
    fn a_class_without_its_backslash_is_found() {
        for (rules, expected) in [
            ("DEFAULT", None),
            ("RULE:^CN=(.*?),\\s*OU=.*$/$1/", None),
            ("RULE:^CN=(users?),.*$/$1/L", None),
            ("RULE:^CN=(.*?),s*OU=.*$/$1/", Some("s*")),
            ("RULE:^CN=node(d+),.*$/$1/", Some("d+")),
            ("", None),
        ] {
            assert_eq!(lost_backslash(rules), expected, "{rules}");
        }
    }
}
