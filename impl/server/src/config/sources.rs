//! Reads the properties of a node or a client from its file, its overrides and config providers.

use std::path::Path;

use kraftig_connection::{ConfigError, Properties};
use kraftig_security::JavaOptions;

use super::{FileError, LoadError, file, parse_file, providers, security};

/// Reads a file and `overrides`, and resolves the variables of config providers. Adds possible
/// mistakes to `warnings`.
pub fn read(
    path: &Path,
    overrides: &[(String, String)],
    warnings: &mut Vec<String>,
) -> Result<Properties, LoadError> {
    let mut properties = read_file(path, warnings)?;
    properties.extend(overrides.iter().cloned());
    resolve(&mut properties, warnings)?;
    Ok(properties)
}

/// Like [`read`], for a client. It may have no file, and reads the JAAS file itself.
pub fn read_client(
    path: Option<&Path>,
    overrides: &[(String, String)],
    warnings: &mut Vec<String>,
) -> Result<Properties, LoadError> {
    let mut properties =
        path.map(|path| read_file(path, warnings)).transpose()?.unwrap_or_default();
    properties.extend(overrides.iter().cloned());
    providers::check_classes(&properties, &JavaOptions::of_client)?;
    providers::resolve(&mut properties, &providers::environment, warnings)?;
    Ok(properties)
}

/// Reads a file, without resolving its variables.
pub fn read_file(path: &Path, warnings: &mut Vec<String>) -> Result<Properties, LoadError> {
    let bytes =
        std::fs::read(path).map_err(|source| LoadError::Io { path: path.to_owned(), source })?;
    let properties = parse_file(&bytes).map_err(|source| {
        let path = path.to_owned();
        match source {
            FileError::Syntax(source) => LoadError::Syntax { path, source },
            source => LoadError::File { path, source },
        }
    })?;
    file::warn_of_habits(&properties, warnings);
    Ok(properties)
}

/// Replaces variables by the values of config providers, and adds the JAAS file that the Java
/// options name. [`Config::from_properties`](super::Config::from_properties) does not do that.
pub fn resolve(properties: &mut Properties, warnings: &mut Vec<String>) -> Result<(), ConfigError> {
    providers::check_classes(properties, &JavaOptions::of_node)?;
    providers::check_passwords(properties)?;
    providers::resolve(properties, &providers::environment, warnings)?;
    security::read_jaas_file(properties, &JavaOptions::of_node, warnings)
}
