use super::*;

/// The check `tests/security/matrix` compares this file with Java.
#[test]
fn patterns_match_as_in_java() {
    let cases = include_str!("../../tests/data/patterns.tsv");
    assert!(cases.lines().count() > 50);
    for line in cases.lines() {
        let [pattern, text, expected] = line.split('\t').collect::<Vec<_>>()[..] else {
            panic!("{line}")
        };
        let compiled = JavaPattern::new(pattern);
        let verdict = match compiled.as_ref().map(|pattern| pattern.matches(text).unwrap()) {
            Ok(true) => "yes",
            Ok(false) => "no",
            Err(_) => "invalid",
        };
        assert_eq!(verdict, expected, "{pattern} and {text}: {compiled:?}");
    }
}

#[test]
fn backtracking_is_limited() {
    let pattern = JavaPattern::new(r"(a|aa)+\1(?=b)c*").unwrap();
    assert_eq!(pattern.matches(&"a".repeat(60)), Err(TooManySteps));
    assert_eq!(JavaPattern::new("^(a|aa)+b$").unwrap().matches(&"a".repeat(60)), Ok(false));
}

#[test]
fn errors_name_the_cause() {
    for (pattern, expected) in [
        ("*", "'*' follows nothing that can be repeated"),
        ("a)(b", "a ')' has no '('"),
        (r"\p{InGreek}", "the character property InGreek is unknown or not supported"),
        (r"\X", r"the escape '\X' is invalid or not supported"),
    ] {
        assert_eq!(JavaPattern::new(pattern).unwrap_err(), expected);
    }
}
