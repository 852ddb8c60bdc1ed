//! Checks that `listeners` contains the names in `controller.listener.names` of a controller.

use super::typos::nearest;
use super::values::Values;
use super::{ConfigError, config_error};

const NAMES: &str = "controller.listener.names";

/// A name that is missing in `listeners`.
pub(super) struct Missing {
    pub(super) error: ConfigError,
    /// Whether a listener has a similar name.
    pub(super) is_typo: bool,
}

/// Returns the first controller listener that is missing in `listeners`, regardless of other
/// errors.
pub(super) fn missing(values: &Values) -> Option<Missing> {
    if values.list("process.roles").iter().all(|role| role != "controller") {
        return None;
    }
    let listeners = values.list("listeners").iter().filter_map(|one| one.split_once("://"));
    let listeners: Vec<String> = listeners.map(|(name, _)| name.to_uppercase()).collect();
    let names = values.list(NAMES);
    let wrong = names.iter().find(|name| !listeners.contains(name))?;
    let rule = if names.iter().any(|name| listeners.contains(name)) {
        "controller.listener.names must only contain values appearing in the 'listeners' configuration when running the KRaft controller role"
    } else {
        "controller.listener.names must contain at least one value appearing in the 'listeners' configuration when running the KRaft controller role"
    };
    let instead = |name: &str| {
        let names = names.iter().map(|one| if one == wrong { name } else { one });
        names.collect::<Vec<_>>().join(",")
    };
    let others =
        listeners.iter().map(String::as_str).filter(|name| names.iter().all(|one| one != name));
    let near = nearest(wrong, others);
    let advice = match near {
        Some(near) => format!("Set {NAMES}={}.", instead(near)),
        // Listener names are in upper case.
        None if wrong.to_uppercase() != *wrong => {
            let upper = wrong.to_uppercase();
            format!("Add {upper}://:9093 to listeners, and set {NAMES}={}.", instead(&upper))
        }
        None => format!("Add {wrong}://:9093 to listeners, or correct {NAMES}."),
    };
    let way_out = format!("listeners has {}, but no {wrong}. {advice}", listeners.join(", "));
    let error = config_error(NAMES, values.show(NAMES).as_deref(), rule, way_out);
    Some(Missing { error, is_typo: near.is_some() })
}
