//! Splits a text as Java's `StreamTokenizer` does with the settings of Kafka's `JaasConfig`.

use std::iter::Peekable;
use std::str::Chars;

use super::{JaasError, QUOTE, error};

/// The position of a character, counted from 1.
#[derive(Clone, Copy, Debug)]
pub(super) struct Position {
    pub line: usize,
    pub column: usize,
}

#[derive(Debug, PartialEq, Eq)]
pub(super) enum Token {
    /// A word, or a text in quotation marks.
    Text(String),
    /// Any other character.
    Symbol(char),
    /// An unquoted number. It has no valid place.
    Number,
}

impl Token {
    pub(super) fn text(self) -> Option<String> {
        match self {
            Self::Text(text) => Some(text),
            Self::Symbol(_) | Self::Number => None,
        }
    }
}

pub(super) struct Tokens<'a> {
    rest: Peekable<Chars<'a>>,
    position: Position,
    /// Whether words can contain `*`, as in JAAS files.
    has_stars: bool,
}

impl<'a> Tokens<'a> {
    pub(super) fn new(text: &'a str) -> Self {
        let position = Position { line: 1, column: 1 };
        Self { rest: text.chars().peekable(), position, has_stars: false }
    }

    pub(super) fn of_file(text: &'a str) -> Self {
        Self { has_stars: true, ..Self::new(text) }
    }

    pub(super) fn position(&self) -> Position {
        self.position
    }

    /// Returns the next token with its position, or `None` at the end of the text.
    pub(super) fn next(&mut self) -> Result<(Position, Option<Token>), JaasError> {
        self.skip_blanks();
        let start = self.position;
        let Some(first) = self.take() else { return Ok((start, None)) };
        let has_stars = self.has_stars;
        let is_letter = |c: char| is_letter(c) || has_stars && c == '*';
        let token = match first {
            '"' | '\'' => Token::Text(self.quoted(first, start)?),
            '-' if !self.rest.peek().is_some_and(|next| is_digit(*next)) => Token::Symbol('-'),
            '-' | '.' | '0'..='9' => {
                let mut has_point = first == '.';
                while let Some(next) = self.rest.peek().filter(|next| is_digit(**next)) {
                    if *next == '.' && std::mem::replace(&mut has_point, true) {
                        break;
                    }
                    self.take();
                }
                Token::Number
            }
            first if is_letter(first) => {
                let mut word = String::from(first);
                let continues = |next: &char| is_letter(*next) || is_digit(*next) || *next == '-';
                while let Some(next) = self.rest.next_if(continues) {
                    self.position.column += 1;
                    word.push(next);
                }
                Token::Text(word)
            }
            first => Token::Symbol(first),
        };
        Ok((start, Some(token)))
    }

    fn take(&mut self) -> Option<char> {
        let next = self.rest.next()?;
        if next == '\n' {
            self.position = Position { line: self.position.line + 1, column: 1 };
        } else {
            self.position.column += 1;
        }
        Some(next)
    }

    /// Skips whitespace and comments. An unfinished comment extends to the end of the text.
    fn skip_blanks(&mut self) {
        while let Some(next) = self.rest.peek().copied() {
            if next > ' ' && next != '/' {
                return;
            }
            self.take();
            if next != '/' {
                continue;
            }
            if self.rest.peek() == Some(&'*') {
                self.take();
                let mut last = ' ';
                while let Some(next) = self.take()
                    && (last, next) != ('*', '/')
                {
                    last = next;
                }
            } else {
                // As in Java, a line break directly after a single slash does not end the comment.
                self.take();
                while self.rest.peek().is_some_and(|next| !matches!(next, '\n' | '\r')) {
                    self.take();
                }
            }
        }
    }

    /// Reads the rest of a text in quotation marks. Java also ends it at a line break, which is
    /// always a mistake.
    fn quoted(&mut self, mark: char, start: Position) -> Result<String, JaasError> {
        let mut text = String::new();
        loop {
            match self.take() {
                Some(next) if next == mark => return Ok(text),
                Some('\\') => match self.take() {
                    Some(next) => text.push(self.escaped(next)),
                    None => break,
                },
                None | Some('\n' | '\r') => break,
                Some(next) => text.push(next),
            }
        }
        error(start, "JAAS config has no closing quotation mark for the one", QUOTE)
    }

    /// Returns the character that a backslash and `first` stand for.
    fn escaped(&mut self, first: char) -> char {
        match first {
            'a' => '\x07',
            'b' => '\x08',
            't' => '\t',
            'n' => '\n',
            'v' => '\x0b',
            'f' => '\x0c',
            'r' => '\r',
            '0'..='7' => {
                let digits = if first <= '3' { 2 } else { 1 };
                let mut value = first.to_digit(8).unwrap_or_default();
                for _ in 0..digits {
                    let Some(digit) = self.rest.peek().and_then(|next| next.to_digit(8)) else {
                        break;
                    };
                    self.take();
                    value = value * 8 + digit;
                }
                char::from_u32(value).unwrap_or_default()
            }
            other => other,
        }
    }
}

fn is_digit(c: char) -> bool {
    matches!(c, '0'..='9' | '.')
}

/// Whether a word can begin with the character. Digits, `.` and `-` may follow.
fn is_letter(c: char) -> bool {
    c.is_ascii_alphabetic() || matches!(c, '_' | '$' | '\u{a0}'..)
}
