//! Finds the JAAS file, and replaces its placeholders by Java's system properties.

use std::fmt::Write as _;
use std::path::{Path, PathBuf};

use super::{LoginModule, parse_file};
use crate::java::file_path;
use crate::{JavaOptions, SettingError};

/// The system property with the path of the JAAS file.
pub const FILE_PROPERTY: &str = "java.security.auth.login.config";

/// Returns the text of the JAAS file without placeholders, or `None` if there is no such file.
pub fn read_file(java: &JavaOptions) -> Result<Option<String>, SettingError> {
    let in_home = java.get("user.home").map(|home| format!("{home}/.java.login.config"));
    let in_home = in_home.filter(|path| Path::new(path).exists());
    let Some(name) = java.get(FILE_PROPERTY).or(in_home.as_deref()) else { return Ok(None) };
    let refuse = |rule: String, way_out: String| SettingError {
        key: FILE_PROPERTY.to_owned(),
        value: Some(name.to_owned()),
        rule,
        way_out,
    };
    // After a second equals sign, Java reads no other file.
    let path = java.expand(name.strip_prefix('=').unwrap_or(name)).map_err(|property| {
        let rule = format!("${{{property}}} in the path of the JAAS file has no value");
        refuse(rule, format!("Add -D{property}=VALUE to the variable KAFKA_OPTS."))
    })?;
    let path = file_path(&path).unwrap_or_else(|| PathBuf::from(&path));
    let bytes = std::fs::read(path).map_err(|error| {
        let way_out = "Correct its permissions, or the path in the Java options (KAFKA_OPTS).";
        refuse(format!("Cannot read the JAAS file: {error}"), way_out.to_owned())
    })?;
    // Comments may have another encoding.
    let text = String::from_utf8_lossy(&bytes);
    let expanded = expand(text.trim_start_matches('\u{feff}'), java);
    expanded.map(Some).map_err(|(rule, way_out)| refuse(rule, way_out))
}

/// Returns the text of a JAAS file with the values of its placeholders. The error is the violated
/// rule and its fix.
pub fn expand(text: &str, java: &JavaOptions) -> Result<String, (String, String)> {
    let blocks = parse_file(text).map_err(|error| (error.to_string(), error.way_out.to_owned()))?;
    let mut expanded = String::new();
    for (block, mut modules) in blocks {
        for (option, value) in modules.iter_mut().flat_map(|module| &mut module.options) {
            *value = expand_value(value, java).map_err(|(rule, way_out)| {
                (format!("Option {option} in block {block} of the JAAS file: {rule}"), way_out)
            })?;
        }
        let modules: String = modules.iter().map(LoginModule::to_text).collect();
        // Writing to a string cannot fail.
        let _ = writeln!(expanded, "{} {{ {modules} }};", quote(&block));
    }
    Ok(expanded)
}

fn expand_value(value: &str, java: &JavaOptions) -> Result<String, (String, String)> {
    if value.contains(char::REPLACEMENT_CHARACTER) {
        return Err(("the value is not UTF-8".to_owned(), "Save the file as UTF-8.".to_owned()));
    }
    let name = match java.expand(value) {
        Ok(expanded) if value.is_empty() || !expanded.is_empty() => return Ok(expanded),
        // A part of a longer value may be a part of a password.
        Err(name) if value == format!("${{{name}}}") => name,
        _ => "NAME",
    };
    let way_out =
        format!("Add -D{name}=VALUE to the variable KAFKA_OPTS, or write the value itself.");
    Err((format!("the placeholder ${{{name}}} has no value"), way_out))
}

impl LoginModule {
    /// Returns the module in the syntax of `sasl.jaas.config`, including its passwords.
    pub fn to_text(&self) -> String {
        let option =
            |(name, value): (&String, &String)| format!("{}={}", quote(name), quote(value));
        let options: Vec<_> = self.options.iter().map(option).collect();
        format!("{} required {};", quote(&self.class), options.join(" "))
    }
}

fn quote(text: &str) -> String {
    let text = text.replace('\\', "\\\\").replace('"', "\\\"");
    format!("\"{}\"", text.replace('\n', "\\n").replace('\r', "\\r"))
}
