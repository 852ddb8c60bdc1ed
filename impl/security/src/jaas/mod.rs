//! Login modules, as `sasl.jaas.config` and JAAS files contain them.
//!
//! Both have the syntax of Java's `StreamTokenizer`, with its peculiarities: an unquoted value
//! cannot begin with a digit, and a slash outside of quotation marks begins a comment.

mod file;
mod login;
mod tokens;

use std::collections::BTreeMap;
use std::fmt;

pub use file::{FILE_PROPERTY, expand, read_file};
pub use login::{class_of, login};
use tokens::{Position, Token, Tokens};

/// A login module with its options.
#[derive(Clone, PartialEq, Eq)]
pub struct LoginModule {
    /// The Java class.
    pub class: String,
    /// The options, which include passwords.
    pub options: BTreeMap<String, String>,
}

impl fmt::Debug for LoginModule {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("LoginModule").field("class", &self.class).finish_non_exhaustive()
    }
}

/// A syntax error. It contains no part of the text, which may be a password.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{rule} at {}", position(*.line, *.column))]
pub struct JaasError {
    /// The violated rule.
    pub rule: &'static str,
    /// How to fix it.
    pub way_out: &'static str,
    /// The line, counted from 1.
    pub line: usize,
    /// The character in the line, counted from 1.
    pub column: usize,
}

fn position(line: usize, column: usize) -> String {
    if line == 1 {
        format!("character {column}")
    } else {
        format!("line {line}, character {column}")
    }
}

const QUOTE: &str = "Enclose each value in quotation marks, and write \\\" for a quotation mark in it and \\\\ for a backslash. A properties file needs each backslash twice: \\\\\" and \\\\\\\\.";
const END: &str = "End the login module with a semicolon.";
const FORM: &str = "Write the class of the login module, `required`, its options and a semicolon: CLASS required username=\"alice\" password=\"...\";";
const BLOCK: &str = "Write each block as NAME { CLASS required OPTION=\"VALUE\"; };";

fn error<T>(position: Position, rule: &'static str, way_out: &'static str) -> Result<T, JaasError> {
    Err(JaasError { rule, way_out, line: position.line, column: position.column })
}

/// Parses the value of `sasl.jaas.config`: `CLASS required OPTION="VALUE" ...;`.
pub fn parse_module(text: &str) -> Result<LoginModule, JaasError> {
    let mut tokens = Tokens::new(text);
    let (position, class) = tokens.next()?;
    let Some(class) = class else {
        return error(position, "Login module not specified in JAAS config", FORM);
    };
    let module = module(class, position, &mut tokens)?;
    match tokens.next()? {
        (_, None) => Ok(module),
        (position, Some(_)) => error(
            position,
            "JAAS config property contains more than 1 login module, should be 1 module: the second begins",
            "Remove what follows the first semicolon outside of quotation marks, or enclose the value that contains the semicolon in quotation marks.",
        ),
    }
}

/// Parses a JAAS file. Returns the login modules of each block by its name. [`expand`] replaces
/// placeholders.
pub fn parse_file(text: &str) -> Result<BTreeMap<String, Vec<LoginModule>>, JaasError> {
    let mut tokens = Tokens::of_file(text);
    let mut blocks = BTreeMap::new();
    loop {
        let name = match tokens.next()? {
            (_, None) => return Ok(blocks),
            (_, Some(Token::Text(name))) => name,
            (position, Some(_)) => return error(position, "The name of a block is missing", BLOCK),
        };
        match tokens.next()? {
            (_, Some(Token::Symbol('{'))) => {}
            (position, _) => return error(position, "The { of a block is missing", BLOCK),
        }
        let mut modules = Vec::new();
        loop {
            match tokens.next()? {
                (_, Some(Token::Symbol('}'))) => break,
                (position, Some(class)) => modules.push(module(class, position, &mut tokens)?),
                (position, None) => return error(position, "The } of a block is missing", BLOCK),
            }
        }
        match tokens.next()? {
            (_, Some(Token::Symbol(';'))) => {}
            (position, _) => return error(position, "The ; after a block is missing", BLOCK),
        }
        if blocks.insert(name, modules).is_some() {
            return error(
                tokens.position(),
                "A second block with the same name ends",
                "Merge them.",
            );
        }
    }
}

/// Parses a login module after its class.
fn module(
    class: Token,
    position: Position,
    tokens: &mut Tokens<'_>,
) -> Result<LoginModule, JaasError> {
    let Some(class) = class.text().filter(|class| !class.is_empty()) else {
        return error(position, "Login module not specified in JAAS config", FORM);
    };
    let flags = ["required", "requisite", "sufficient", "optional"];
    match tokens.next()? {
        (_, Some(Token::Text(flag))) if flags.iter().any(|one| flag.eq_ignore_ascii_case(one)) => {}
        (position, _) => {
            return error(position, "Invalid login module control flag in JAAS config", FORM);
        }
    }
    let mut options = BTreeMap::new();
    loop {
        let name = match tokens.next()? {
            (_, Some(Token::Symbol(';'))) => return Ok(LoginModule { class, options }),
            (_, Some(Token::Text(name))) => name,
            (position, Some(_)) => return error(position, "Invalid option in JAAS config", QUOTE),
            (position, None) => {
                return error(position, "JAAS config entry not terminated by semi-colon", END);
            }
        };
        match tokens.next()? {
            (_, Some(Token::Symbol('='))) => {}
            (position, _) => {
                return error(position, "Value not specified for an option in JAAS config", QUOTE);
            }
        }
        match tokens.next()? {
            (_, Some(Token::Text(value))) => options.insert(name, value),
            (position, _) => {
                return error(position, "Invalid value of an option in JAAS config", QUOTE);
            }
        };
    }
}

#[cfg(test)]
mod tests;
