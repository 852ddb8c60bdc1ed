//! `ssl.principal.mapping.rules`.

use super::replacement::Replacement;
use crate::{JavaPattern, TooManySteps};

/// The rules that convert distinguished names to names of principals.
#[derive(Clone, Debug)]
pub struct MappingRules {
    rules: Vec<Rule>,
}

#[derive(Clone, Debug)]
enum Rule {
    /// Keeps the name.
    Default,
    /// Replaces a name that matches a pattern.
    Replace { pattern: Box<JavaPattern>, replacement: Replacement, case: Case },
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Case {
    Keep,
    Lower,
    Upper,
}

/// No rule matches a distinguished name.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("No rule of ssl.principal.mapping.rules matches {0}")]
pub struct NoMatchingRule(pub String);

impl MappingRules {
    /// Parses rules, separated by commas: `DEFAULT` or `RULE:pattern/replacement/`, followed by `L`
    /// or `U` to change the case. An error describes the first invalid rule.
    pub fn parse(text: &str) -> Result<Self, String> {
        let mut rules = Vec::new();
        let mut rest = text.trim();
        while !rest.is_empty() {
            if let Some(next) = rest.strip_prefix(',') {
                rest = next.trim_start();
                continue;
            }
            let (rule, next) = parse_rule(rest)?;
            rules.push(rule);
            rest = next.trim_start();
            if !rest.is_empty() && !rest.starts_with(',') {
                return Err(format!("a comma is expected before '{rest}'"));
            }
        }
        Ok(Self { rules })
    }

    /// Returns the name of the principal by the first rule that matches the whole name.
    pub fn apply(&self, name: &str) -> Result<String, NoMatchingRule> {
        for (rule, number) in self.rules.iter().zip(1..) {
            match rule.apply(name) {
                Ok(Some(principal)) => return Ok(principal),
                Ok(None) => {}
                // A later rule could give the client another principal than the intended one.
                Err(error) => {
                    return Err(NoMatchingRule(format!("{name}: in rule {number}, {error}")));
                }
            }
        }
        Err(NoMatchingRule(name.to_owned()))
    }
}

impl Rule {
    fn apply(&self, name: &str) -> Result<Option<String>, TooManySteps> {
        let Self::Replace { pattern, replacement, case } = self else {
            return Ok(Some(name.to_owned()));
        };
        if !pattern.matches(name)? {
            return Ok(None);
        }
        // As Kafka, this replaces what the pattern finds, which can be less than the whole name:
        // `(.*?)` finds as little as possible.
        let replaced = pattern.replace_all(name, |groups| replacement.expand(groups))?;
        Ok(Some(match case {
            Case::Keep => replaced,
            Case::Lower => replaced.to_lowercase(),
            Case::Upper => replaced.to_uppercase(),
        }))
    }
}

fn parse_rule(text: &str) -> Result<(Rule, &str), String> {
    if let Some(rest) = text.strip_prefix("DEFAULT") {
        return Ok((Rule::Default, rest));
    }
    let invalid = || {
        format!("'{text}' is neither DEFAULT nor RULE:pattern/replacement/ with an optional L or U")
    };
    let rest = text.strip_prefix("RULE:").ok_or_else(invalid)?;
    let (pattern, rest) = until_slash(rest).ok_or_else(invalid)?;
    let (replacement, rest) = until_slash(rest).ok_or_else(invalid)?;
    let (case, rest) = match rest.as_bytes().first() {
        Some(b'L') => (Case::Lower, &rest[1..]),
        Some(b'U') => (Case::Upper, &rest[1..]),
        _ => (Case::Keep, rest),
    };
    let pattern = JavaPattern::new(pattern)
        .map_err(|reason| format!("the pattern '{pattern}' is invalid: {reason}"))?;
    let replacement = Replacement::parse(replacement, &pattern)?;
    Ok((Rule::Replace { pattern: Box::new(pattern), replacement, case }, rest))
}

/// Splits at the first slash that is not escaped.
fn until_slash(text: &str) -> Option<(&str, &str)> {
    let mut is_escaped = false;
    let end = text.find(|c| {
        let is_end = c == '/' && !is_escaped;
        is_escaped = c == '\\' && !is_escaped;
        is_end
    })?;
    Some((&text[..end], &text[end + 1..]))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn apply(rules: &str, name: &str) -> Result<String, NoMatchingRule> {
        MappingRules::parse(rules).unwrap().apply(name)
    }

    #[test]
    fn invalid_rules_are_rejected() {
        for rules in [
            "default",
            "DEFAUL",
            "DEFAULT/L",
            "DEFAULT DEFAULT",
            "RULE:CN=(.*?),OU=ServiceUsers.*/$1",
            "rule:^CN=(.*?),OU=ServiceUsers.*$/$1/",
            "RULE:^CN=(.*?),OU=ServiceUsers.*$/$1/L/U",
            "RULE:^CN=(.*?),OU=ServiceUsers.*$/L",
            "RULE:^CN=(.*?),OU=ServiceUsers.*$/LU",
            "RULE:(/a/",
            "RULE:a/$1/",
            "RULE:(a)/$/",
            "RULE:(a)/${b}/",
        ] {
            assert!(MappingRules::parse(rules).is_err(), "{rules}");
        }
        let error = MappingRules::parse("RULE:CN=[a/x/").unwrap_err();
        assert_eq!(error, "the pattern 'CN=[a' is invalid: a '[' has no ']'");
    }

    #[test]
    fn later_rules_do_not_apply_after_too_much_backtracking() {
        let error = apply(r"RULE:(a|aa)+\1(?=b)c*/x/,DEFAULT", &"a".repeat(60)).unwrap_err();
        assert!(error.0.ends_with("in rule 1, the pattern needs too much backtracking"), "{error}");
    }

    #[test]
    fn first_rule_that_matches_the_whole_name_applies() {
        let rules = "RULE:^CN=(.*?),OU=ServiceUsers.*$/$1/L, RULE:^CN=(.*?),OU=(.*?),O=(.*?),L=(.*?),ST=(.*?),C=(.*?)$/$1@$2/L, \
                     RULE:^cn=(.*?),ou=(.*?),dc=(.*?),dc=(.*?)$/$1@$2/U, RULE:^.*[Cc][Nn]=([a-zA-Z0-9.]*).*$/$1/U, DEFAULT";
        for (name, expected) in [
            ("CN=Duke,OU=ServiceUsers,O=Org,C=US", "duke"),
            ("CN=Duke,OU=SME,O=mycp,L=Fulton,ST=MD,C=US", "duke@sme"),
            ("cn=duke,ou=sme,dc=mycp,dc=com", "DUKE@SME"),
            ("cN=duke,OU=JavaSoft,O=Sun Microsystems", "DUKE"),
            ("OU=JavaSoft,O=Sun Microsystems,C=US", "OU=JavaSoft,O=Sun Microsystems,C=US"),
        ] {
            assert_eq!(apply(rules, name).as_deref(), Ok(expected));
        }
        assert_eq!(apply("RULE:CN=a/x/", "CN=ab"), Err(NoMatchingRule("CN=ab".to_owned())));
        assert_eq!(apply("", "CN=a"), Err(NoMatchingRule("CN=a".to_owned())));
    }

    #[test]
    fn rules_are_split_at_commas_outside_of_patterns() {
        let count = |rules| MappingRules::parse(rules).unwrap().rules.len();
        for (rules, expected) in [
            (",   , , ,      , , ,   ", 0),
            ("     ,  , RULE:   /  /U    ,,  ,DEFAULT, ,", 2),
            (r"RULE:\/\\\(\)\n\t/\/\//", 1),
            (
                r"RULE:,RULE:,/,RULE:,\//U,RULE:,/RULE:,/,RULE:,RULE:,/L,RULE:,/L,RULE:, DEFAULT, /DEFAULT/,DEFAULT",
                5,
            ),
        ] {
            assert_eq!(count(rules), expected, "{rules}");
        }
    }

    /// The expected names are those of Kafka.
    #[test]
    fn replacements_refer_to_groups() {
        for (rules, name, expected) in [
            (
                r"RULE:^CN=((\\, *|\w)+)(,.*|$)/$1/,DEFAULT",
                r"CN=Tkac\, Adam,OU=ITZ,DC=geodis",
                Some(r"Tkac\, Adam"),
            ),
            (r"RULE:^CN=(\w*)(,.*)?$/$12-\$1-$9-\//", "CN=a,O=b", Some("a2-$1-$9-/")),
            (
                "RULE:CN=(.)(.)(.)(.)(.)(.)(.)(.)(.)(.)(.)/$11$12$10$2/",
                "CN=abcdefghijk",
                Some("ka2jb"),
            ),
            ("RULE:CN=([^,]+)(,.*|$)/$0$1/L", "CN=A,O=B", Some("cn=a,o=ba")),
            ("RULE:(CN=a)|b/$1$2/", "CN=a", Some("CN=a$2")),
            ("RULE:CN=(?<n>a)/${n}/", "CN=a", Some("a")),
            (r"RULE:CN=(a)/x\\y/", "CN=a", Some(r"x\y")),
            // The pattern finds only `CN=`, although it matches the whole name.
            ("RULE:CN=(.*?)/$1/", "CN=a,O=b", Some("a,O=b")),
            (r"RULE:CN=\w/x/", "CN=ä", None),
            ("RULE:^CN=(?!admin)([^,]+).*/$1/", "CN=alice,O=b", Some("alice")),
            ("RULE:^CN=(?!admin)([^,]+).*/$1/", "CN=admin,O=b", None),
            // The pattern also finds the empty text at the end.
            ("RULE:.*/x/", "CN=a", Some("xx")),
        ] {
            assert_eq!(apply(rules, name).ok().as_deref(), expected, "{rules}");
        }
    }
}
