//! The processes of a command: itself, and those that it has started in its process group.

use std::fmt::Display;
use std::fs;

use rustix::process::{
    Pid, Signal, kill_process, kill_process_group, test_kill_process, test_kill_process_group,
};

pub(super) struct Family {
    command: Pid,
    /// `None` if the command has a group of its own.
    shared: Option<SharedGroup>,
}

/// A group with other processes too, such as the calling script or the rest of a pipeline.
pub(super) struct SharedGroup {
    id: String,
    /// An entry of the environment that only the command has got, and that its children inherit.
    mark: String,
}

impl Family {
    pub(super) fn new(command: Pid, shared: Option<SharedGroup>) -> Self {
        Self { command, shared }
    }

    /// Sends a signal, unless the processes have ended. Stopped ones continue, to handle it.
    pub(super) fn send(&self, signal: Signal) {
        let members = self.shared.as_ref().map(|group| self.members(group));
        for signal in [signal, Signal::CONT] {
            if members.is_none() {
                let _ = kill_process_group(self.command, signal);
            }
            for member in members.iter().flatten() {
                let _ = kill_process(*member, signal);
            }
        }
    }

    pub(super) fn exists(&self) -> bool {
        match &self.shared {
            Some(group) => !self.members(group).is_empty(),
            None => test_kill_process_group(self.command).is_ok(),
        }
    }

    fn members(&self, group: &SharedGroup) -> Vec<Pid> {
        let entries = fs::read_dir("/proc").into_iter().flatten().flatten();
        let all = entries.filter_map(|it| parse_id(it.file_name().to_str()?));
        let children = all.filter(|it| *it != self.command && group.has_marked(*it));
        children.chain(test_kill_process(self.command).is_ok().then_some(self.command)).collect()
    }

    /// Parses the command's id, a space, and the [text](SharedGroup::text) of its group, if any.
    pub(super) fn parse(text: &str) -> Option<Self> {
        let mut parts = text.splitn(3, ' ');
        let command = parse_id(parts.next()?)?;
        let shared = parts.next().zip(parts.next());
        let shared = shared.map(|(id, mark)| SharedGroup { id: id.into(), mark: mark.into() });
        Some(Self { command, shared })
    }
}

impl SharedGroup {
    /// Returns the group of this process. Without `/proc`, a family in it is only the command.
    pub(super) fn current(mark: String) -> Self {
        Self { id: group_of("self").unwrap_or_default(), mark }
    }

    pub(super) fn text(&self) -> String {
        format!("{} {}", self.id, self.mark)
    }

    fn has_marked(&self, process: Pid) -> bool {
        let environment = || fs::read(format!("/proc/{process}/environ")).unwrap_or_default();
        group_of(process).as_ref() == Some(&self.id)
            && environment().split(|byte| *byte == 0).any(|entry| entry == self.mark.as_bytes())
    }
}

/// Reads `/proc`, because rustix cannot return the id 0, which a group of another namespace has.
fn group_of(process: impl Display) -> Option<String> {
    let stat = fs::read(format!("/proc/{process}/stat")).ok()?;
    // The name in parentheses is followed by the state, the parent and the group.
    let fields = String::from_utf8_lossy(&stat);
    fields.rsplit_once(')')?.1.split_whitespace().nth(2).map(str::to_owned)
}

fn parse_id(text: &str) -> Option<Pid> {
    // The group 1 would stand for all processes.
    Pid::from_raw(text.parse().ok().filter(|id| *id > 1)?)
}
