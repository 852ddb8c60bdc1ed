//! Java's predefined character classes, in the syntax of the crate `regex`.

/// The POSIX classes: name, members, and members with the flag `U`.
const POSIX: [(&str, &str, &str); 14] = [
    ("Lower", "a-z", r"\p{Lowercase}"),
    ("Upper", "A-Z", r"\p{Uppercase}"),
    ("ASCII", r"\x00-\x7F", r"\x00-\x7F"),
    ("Alpha", "a-zA-Z", r"\p{Alphabetic}"),
    ("Digit", "0-9", r"\p{Nd}"),
    ("Alnum", "a-zA-Z0-9", r"\p{Alphabetic}\p{Nd}"),
    ("Punct", r"\x21-\x2F\x3A-\x40\x5B-\x60\x7B-\x7E", r"\p{P}"),
    ("Graph", r"\x21-\x7E", r"[^\p{White_Space}\p{Cc}\p{Cn}]"),
    ("Print", r"\x20-\x7E", r"[^\p{Zl}\p{Zp}\p{Cc}\p{Cn}]"),
    ("Blank", r"\x20\t", r"\p{Zs}\t"),
    ("Cntrl", r"\x00-\x1F\x7F", r"\p{Cc}"),
    ("XDigit", "0-9a-fA-F", r"\p{Nd}\p{Hex_Digit}"),
    ("Space", r"\x20\t-\r", r"\p{White_Space}"),
    ("Word", "a-zA-Z0-9_", r"\w"),
];

/// Properties that have another name in Unicode.
const PROPERTIES: [(&str, &str); 11] = [
    ("javaLowerCase", r"\p{Lowercase}"),
    ("javaUpperCase", r"\p{Uppercase}"),
    ("javaAlphabetic", r"\p{Alphabetic}"),
    ("javaLetter", r"\p{L}"),
    ("javaDigit", r"\p{Nd}"),
    ("javaLetterOrDigit", r"\p{L}\p{Nd}"),
    ("javaSpaceChar", r"\p{Z}"),
    ("javaWhitespace", r"\t-\r\x1C-\x1F[\p{Z}&&[^\xA0\x{2007}\x{202F}]]"),
    ("LD", r"\p{L}\p{Nd}"),
    ("L1", r"\x00-\xFF"),
    ("all", r"\x00-\x{10FFFF}"),
];

/// Returns the members of `\d`, `\s`, `\w`, `\h` or `\v`.
pub(super) fn shorthand(letter: char, is_unicode: bool) -> Option<&'static str> {
    match letter {
        'd' => posix("Digit", is_unicode),
        's' => posix("Space", is_unicode),
        'w' => posix("Word", is_unicode),
        'h' => Some(r"\t\x{180E}\p{Zs}"),
        'v' => Some(r"\n-\r\x85\x{2028}\x{2029}"),
        _ => None,
    }
}

fn posix(name: &str, is_unicode: bool) -> Option<&'static str> {
    let (_, ascii, unicode) = POSIX.iter().find(|(known, ..)| *known == name)?;
    Some(if is_unicode { unicode } else { ascii })
}

/// Returns the members of `\p{name}`.
pub(super) fn property(name: &str, is_unicode: bool, ignores_case: bool) -> Result<String, String> {
    let (name, is_unicode) =
        name.strip_prefix("Is").map_or((name, is_unicode), |name| (name, true));
    let name = match name {
        "Lower" | "Upper" if ignores_case => "Alpha",
        "Ll" | "Lu" | "Lt" | "javaLowerCase" | "javaUpperCase" if ignores_case => "LC",
        name => name,
    };
    let renamed = PROPERTIES.iter().find(|(known, _)| *known == name).map(|(_, members)| *members);
    if let Some(members) = posix(name, is_unicode).or(renamed) {
        return Ok(members.to_owned());
    }
    let members = format!(r"\p{{{name}}}");
    let is_name = name.chars().all(|c| c.is_ascii_alphanumeric() || "_= ".contains(c));
    if is_name && fancy_regex::Regex::new(&members).is_ok() {
        Ok(members)
    } else {
        Err(format!("the character property {name} is unknown or not supported"))
    }
}
