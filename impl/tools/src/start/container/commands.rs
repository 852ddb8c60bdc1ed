//! The variables of Bitnami's image whose values are shell commands. They let all containers of a
//! cluster share one definition: `KAFKA_NODE_ID_COMMAND='echo ${HOSTNAME##*-}'`.

use std::process::{Command, Stdio};

use kraftig_tools_common::output::{Failure, fail};

use super::Variables;

/// The variables that can be set to the output of a command, in `NAME_COMMAND`.
const COMPUTED: [&str; 2] = ["KAFKA_NODE_ID", "KAFKA_CONTROLLER_QUORUM_VOTERS"];

/// Runs the commands, and replaces their variables by those with the results.
pub(super) fn resolve(variables: &mut Variables) -> Result<(), Failure> {
    for name in COMPUTED {
        let source = format!("{name}_COMMAND");
        let Some(command) = variables.remove(&source).filter(|text| !text.trim().is_empty()) else {
            continue;
        };
        let output = Command::new("sh")
            .args(["-c", command.as_str()])
            .stderr(Stdio::inherit())
            .output()
            .map_err(|error| Failure(format!("Cannot run sh for {source}: {error}")))?;
        if !output.status.success() {
            return fail(format!("The command in {source} has failed ({}).", output.status));
        }
        let value = String::from_utf8_lossy(&output.stdout).trim().to_owned();
        variables.insert(name.to_owned(), value);
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    fn resolved(command: &str) -> Result<Variables, Failure> {
        let mut variables =
            Variables::from([("KAFKA_NODE_ID_COMMAND".to_owned(), command.to_owned())]);
        resolve(&mut variables).map(|()| variables)
    }

    #[test]
    fn a_command_is_replaced_by_its_output() {
        let expected = Variables::from([("KAFKA_NODE_ID".to_owned(), "7".to_owned())]);
        assert_eq!(resolved("echo $((3 + 4))").unwrap(), expected);
        assert!(resolved("").unwrap().is_empty());
        let Failure(message) = resolved("echo 7; exit 3").unwrap_err();
        assert!(message.contains("KAFKA_NODE_ID_COMMAND"), "{message}");
    }
}
