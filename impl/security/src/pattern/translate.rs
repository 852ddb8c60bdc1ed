//! Translates Java's syntax into that of `fancy_regex`.
//!
//! Flags mean something else there, so the translation applies them itself. It writes all literals
//! except ASCII letters as escapes, so they cannot get a special meaning.

use std::fmt::Write;

use super::classes;

/// Maximum nesting of character classes.
const MAX_CLASS_DEPTH: usize = 20;

/// Returns the translated pattern, and the name of each group.
pub(super) fn translate(pattern: &str) -> Result<(String, Vec<Option<String>>), String> {
    let pattern = expand_quotes(pattern);
    let mut translator = Translator { rest: &pattern, ..Translator::default() };
    translator.run()?;
    Ok((translator.out, translator.names))
}

/// Replaces the text between `\Q` and `\E` by escapes.
fn expand_quotes(pattern: &str) -> String {
    let mut expanded = String::new();
    let mut rest = pattern;
    while let Some((before, after)) = rest.split_once('\\') {
        expanded += before;
        if let Some(after) = after.strip_prefix('Q') {
            let quoted;
            (quoted, rest) = after.split_once(r"\E").unwrap_or((after, ""));
            expanded.extend(quoted.chars().map(escape));
        } else {
            let mut characters = after.chars();
            expanded.extend(['\\'].into_iter().chain(characters.next()));
            rest = characters.as_str();
        }
    }
    expanded + rest
}

fn escape(c: char) -> String {
    if c.is_ascii_alphabetic() { c.into() } else { format!(r"\x{{{:X}}}", u32::from(c)) }
}

#[derive(Default)]
struct Translator<'a> {
    rest: &'a str,
    out: String,
    /// The letters of the flags that are set.
    flags: String,
    /// The flags outside of each open group.
    outer_flags: Vec<String>,
    names: Vec<Option<String>>,
}

/// The meaning of an escape that is also valid in a class.
enum Escape {
    Character(char),
    Class(String),
}

impl<'a> Translator<'a> {
    fn run(&mut self) -> Result<(), String> {
        while let Some(c) = self.next_token() {
            let translated = match c {
                '(' => self.open_group()?,
                ')' => {
                    self.flags = self.outer_flags.pop().ok_or("a ')' has no '('")?;
                    c.into()
                }
                '[' => {
                    let class = self.class(0)?;
                    self.with_unicode_case(class)
                }
                '\\' => self.escape_outside_class()?,
                '*' | '+' | '?' | '{' => self.quantifier(c)?,
                '.' if self.has('s') => "(?s:.)".to_owned(),
                '.' if self.has('d') => r"[^\n]".to_owned(),
                '.' => r"[^\n\r\x85\x{2028}\x{2029}]".to_owned(),
                '^' | '$' if self.has('m') => format!("(?m:{c})"),
                // Java's `$` also matches before a final line break, which would need backtracking.
                '^' | '$' | '|' => c.into(),
                c => self.literal(c),
            };
            self.out += &translated;
        }
        if self.outer_flags.is_empty() { Ok(()) } else { Err("a '(' has no ')'".to_owned()) }
    }

    fn has(&self, flag: char) -> bool {
        self.flags.contains(flag)
    }

    fn eat(&mut self, prefix: &str) -> bool {
        self.rest.strip_prefix(prefix).map(|rest| self.rest = rest).is_some()
    }

    fn next_char(&mut self) -> Option<char> {
        let c = self.rest.chars().next()?;
        self.rest = &self.rest[c.len_utf8()..];
        Some(c)
    }

    /// Returns the next character that is no blank or comment by the flag `x`.
    fn next_token(&mut self) -> Option<char> {
        loop {
            match self.next_char()? {
                ' ' | '\t'..='\r' if self.has('x') => {}
                '#' if self.has('x') => self.rest = self.rest.split_once('\n')?.1,
                c => return Some(c),
            }
        }
    }

    fn until(&mut self, end: char) -> Result<&'a str, String> {
        let (text, rest) = self.rest.split_once(end).ok_or(format!("a '{end}' is missing"))?;
        self.rest = rest;
        Ok(text)
    }

    fn literal(&self, c: char) -> String {
        if self.has('i') && !self.has('u') && c.is_ascii_alphabetic() {
            format!("[{}{}]", c.to_ascii_lowercase(), c.to_ascii_uppercase())
        } else {
            self.with_unicode_case(escape(c))
        }
    }

    fn with_unicode_case(&self, atom: String) -> String {
        if self.has('i') && self.has('u') { format!("(?i:{atom})") } else { atom }
    }

    fn quantifier(&mut self, first: char) -> Result<String, String> {
        if self.out.is_empty() || self.out.ends_with(['(', '|', ':', '=', '!', '>']) {
            return Err(format!("'{first}' follows nothing that can be repeated"));
        }
        if first != '{' {
            return Ok(first.into());
        }
        let bounds = self.until('}')?;
        let (min, max) = bounds.split_once(',').unwrap_or((bounds, ""));
        let number = |text: &str| text.parse::<u32>().ok().filter(|_| !text.starts_with('+'));
        if number(min).is_some_and(|min| max.is_empty() || number(max) >= Some(min)) {
            Ok(format!("{{{bounds}}}"))
        } else {
            Err(format!("{{{bounds}}} is not a valid number of repetitions"))
        }
    }

    fn open_group(&mut self) -> Result<String, String> {
        self.outer_flags.push(self.flags.clone());
        if let Some(kind) = ["?=", "?!", "?<=", "?<!", "?>"].into_iter().find(|kind| self.eat(kind))
        {
            return Ok(format!("({kind}"));
        }
        let mut name = None;
        if self.eat("?<") || self.eat("?P<") {
            name = Some(self.until('>')?.to_owned());
            if self.names.contains(&name) {
                return Err("two groups have the same name".to_owned());
            }
        } else if self.eat("?") {
            return self.set_flags();
        }
        self.names.push(name);
        Ok("(".to_owned())
    }

    /// Reads the rest of `(?flags)` or of `(?flags:`.
    fn set_flags(&mut self) -> Result<String, String> {
        let mut is_set = true;
        loop {
            match self.next_char() {
                Some(':') => return Ok("(?:".to_owned()),
                Some(')') => {
                    self.outer_flags.pop();
                    return Ok(String::new());
                }
                Some('-') if is_set => is_set = false,
                Some(flag) if "idmsuxU".contains(flag) => {
                    let changed = if flag == 'U' { ['U', 'u'] } else { [flag; 2] };
                    self.flags.retain(|set| !changed.contains(&set));
                    self.flags.extend(changed.iter().filter(|_| is_set));
                }
                _ => return Err("'(?' starts no known group or flag".to_owned()),
            }
        }
    }

    fn escape_outside_class(&mut self) -> Result<String, String> {
        let c = self.next_char().ok_or(r"the pattern ends with '\'")?;
        let group = match c {
            'A' | 'z' | 'Z' | 'b' | 'B' | 'G' | 'R' => return Ok(format!(r"\{c}")),
            'k' if self.eat("<") => {
                let name = self.until('>')?;
                let at = self.names.iter().position(|known| known.as_deref() == Some(name));
                at.ok_or(format!("no group has the name {name}"))? + 1
            }
            '1'..='9' => {
                // A reference has as many digits as an existing group.
                let mut group = c as usize - '0' as usize;
                while let Some(digit) = self.rest.chars().next().and_then(|c| c.to_digit(10))
                    && group * 10 + digit as usize <= self.names.len()
                {
                    group = group * 10 + digit as usize;
                    self.next_char();
                }
                group
            }
            c => {
                return Ok(match self.escape(c)? {
                    Escape::Character(c) => self.literal(c),
                    Escape::Class(class) => class,
                });
            }
        };
        Ok(format!(r"(?{}:\{group})", if self.has('i') { "i" } else { "" }))
    }

    /// Reads the rest of an escape that starts with `\` and `c`.
    fn escape(&mut self, c: char) -> Result<Escape, String> {
        let class = |members: &str| {
            Escape::Class(format!("[{}{members}]", if c.is_ascii_uppercase() { "^" } else { "" }))
        };
        if let Some(members) = classes::shorthand(c.to_ascii_lowercase(), self.has('U')) {
            return Ok(class(members));
        }
        let code = match c {
            'p' | 'P' => {
                let name = match self.next_char() {
                    Some('{') => self.until('}')?.to_owned(),
                    letter => letter.into_iter().collect(),
                };
                return Ok(class(&classes::property(&name, self.has('U'), self.has('i'))?));
            }
            't' => Some(0x09),
            'n' => Some(0x0A),
            'f' => Some(0x0C),
            'r' => Some(0x0D),
            'a' => Some(0x07),
            'e' => Some(0x1B),
            'c' => self.next_char().map(|c| u32::from(c) ^ 0x40),
            '0' => {
                let max = if self.rest.starts_with(['0', '1', '2', '3']) { 3 } else { 2 };
                self.digits(self.rest.chars().take(max).take_while(|c| c.is_digit(8)).count(), 8)
            }
            'x' if self.eat("{") => u32::from_str_radix(self.until('}')?, 16).ok(),
            'x' => self.digits(2, 16),
            'u' => match self.digits(4, 16) {
                Some(high @ 0xD800..0xDC00) if self.eat(r"\u") => (self.digits(4, 16))
                    .and_then(|low| char::decode_utf16([high as u16, low as u16]).next()?.ok())
                    .map(u32::from),
                code => code,
            },
            c if c.is_ascii_alphanumeric() => None,
            c => Some(c.into()),
        };
        let character = code.and_then(char::from_u32).map(Escape::Character);
        character.ok_or_else(|| format!(r"the escape '\{c}' is invalid or not supported"))
    }

    fn digits(&mut self, count: usize, radix: u32) -> Option<u32> {
        let digits;
        (digits, self.rest) = self.rest.split_at_checked(count)?;
        u32::from_str_radix(digits, radix).ok()
    }

    /// Reads the rest of a class that starts with `[`.
    fn class(&mut self, depth: usize) -> Result<String, String> {
        if depth > MAX_CLASS_DEPTH {
            return Err("character classes are nested too deeply".to_owned());
        }
        let negation = if self.eat("^") { "^" } else { "" };
        let mut members = String::new();
        loop {
            match self.next_token().ok_or("a '[' has no ']'")? {
                ']' if !members.is_empty() => {
                    return Ok(format!("[{negation}{}]", members.trim_matches('&')));
                }
                '[' => members += &self.class(depth + 1)?,
                '&' if self.eat("&") => members += "&&",
                c => match self.member(c)? {
                    Escape::Class(class) => members += &class,
                    Escape::Character(first) => members += &self.range(first)?,
                },
            }
        }
    }

    fn member(&mut self, c: char) -> Result<Escape, String> {
        if c != '\\' {
            return Ok(Escape::Character(c));
        }
        let c = self.next_char().ok_or("a '[' has no ']'")?;
        self.escape(c)
    }

    /// Reads the rest of a range, if one starts with `first`.
    fn range(&mut self, first: char) -> Result<String, String> {
        let mut last = first;
        if !self.rest.starts_with("-]") && !self.rest.starts_with("-[") && self.eat("-") {
            let c = self.next_token().ok_or("a '[' has no ']'")?;
            last = match self.member(c)? {
                Escape::Character(last) if last >= first => last,
                _ => return Err(format!("the range that starts with '{first}' is invalid")),
            };
        }
        let mut range = format!("{}-{}", escape(first), escape(last));
        if self.has('i') {
            for c in (first..=last.min('z')).filter(char::is_ascii_alphabetic) {
                let _ = write!(range, "{}{}", c.to_ascii_lowercase(), c.to_ascii_uppercase());
            }
        }
        Ok(range)
    }
}
