//! The extensions that a client sends with its token (KIP-342), such as `logicalCluster`.

/// The fields that follow the token in a client's first message, each after a separator.
pub(crate) struct Extensions(String);

impl Extensions {
    /// Reads the options of a login module whose names have the prefix. The error is the violated
    /// rule.
    pub(crate) fn new<'a>(
        options: impl Iterator<Item = (&'a str, &'a str)>,
        prefix: &str,
    ) -> Result<Self, String> {
        let mut fields = String::new();
        for (option, value) in options {
            let Some(name) = option.strip_prefix(prefix) else { continue };
            if name.is_empty() || name == "auth" || !name.bytes().all(|c| c.is_ascii_alphabetic()) {
                return Err(format!(
                    "Extension name {name} is invalid: it must consist of letters, and not be auth."
                ));
            }
            let is_valid = |c: u8| c.is_ascii_graphic() || b" \t\r\n".contains(&c);
            if value.is_empty() || !value.bytes().all(is_valid) {
                return Err(format!("The value of extension {name} must be text in ASCII."));
            }
            fields.extend(["\x01", name, "=", value]);
        }
        Ok(Self(fields))
    }

    /// Returns the token with the extensions, as the first message contains them.
    pub(crate) fn after(&self, token: &str) -> String {
        format!("{token}{}", self.0)
    }
}

#[cfg(test)]
mod tests {
    use kraftig_spec::sasl::{ClientExchange, Login};

    use super::*;

    #[test]
    fn extensions_follow_the_token() {
        let options = [("clientId", "a"), ("extension_pool", "p-1"), ("extension_x", "y z")];
        let token = Extensions::new(options.into_iter(), "extension_").unwrap().after("a.b.c");
        let (_, message) = ClientExchange::start(&Login::OauthBearer { token }, "");
        assert_eq!(message, b"n,,\x01auth=Bearer a.b.c\x01pool=p-1\x01x=y z\x01\x01");
        for option in [("auth", "a"), ("a1", "a"), ("", "a"), ("a", ""), ("a", "b\x01c=d")] {
            assert!(Extensions::new(std::iter::once(option), "").is_err(), "{option:?}");
        }
    }
}
