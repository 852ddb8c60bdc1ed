//! States, actions and violations as text.

use std::fmt;

use super::actions::Action;
use super::bounds::Bounds;
use super::model::Members;
use super::request::{MEMBERS, letter, mask, timer_at};
use super::state::State;
use super::table::CachedGroup;
use crate::group::{Kind, Timer};
use crate::model::system::Fields;
use crate::model::text::bits_text;
use crate::model::walk::name_violators;

display_as_debug!(State);

/// The names of the lanes.
pub(super) fn lanes(bounds: Bounds) -> Vec<String> {
    let members = (0..usize::from(bounds.members)).map(|number| letter(number).to_string());
    members.chain(["coordinator", "log", "under way"].map(str::to_owned)).collect()
}

/// The fields of each lane.
pub(super) fn state_fields(model: &Members, state: &State) -> Vec<Fields> {
    let members = 0..usize::from(model.bounds.members);
    let mut lanes: Vec<_> = members.map(|number| member_fields(state, number)).collect();
    let timers = (0..64).filter(|at| state.timers >> at & 1 == 1).map(timer_at);
    let timers: Vec<_> = timers.map(|timer| format!("{timer:?}").to_lowercase()).collect();
    let mut group = group_fields(&model.table.get(state.group));
    group.push(("timers", timers.join(" ").replace('"', "")));
    lanes.push(group);
    lanes.push(group_fields(&model.table.get(state.log)));
    let late =
        state.late.iter().map(|it| format!("{} {} {}", it.kind.name(), it.id.text(), it.epoch));
    lanes.push(vec![("", late.collect::<Vec<_>>().join("; "))]);
    lanes
}

fn member_fields(state: &State, number: usize) -> Fields {
    let member = &state.members[number];
    let generation = if member.epoch > 0 { member.epoch.to_string() } else { String::new() };
    vec![
        ("role", member.turn.name().to_owned()),
        ("id", member.id.text().to_string()),
        ("epoch", generation),
        ("reads", bits_text(member.owned)),
        (
            "is to read",
            if member.target == member.owned { String::new() } else { bits_text(member.target) },
        ),
    ]
}

fn group_fields(cached: &CachedGroup) -> Fields {
    let (state, members) = match &cached.group.kind {
        Kind::Classic(_) => {
            let known = cached.group.describe_classic();
            let members = known.iter().flat_map(|known| &known.members).map(|member| {
                let reads = bits_text(member.assignment.first().copied().unwrap_or(0));
                format!("{}:{reads}", member.id)
            });
            (known.as_ref().map_or("", |known| known.state), members.collect::<Vec<_>>())
        }
        Kind::Consumer(consumer) => {
            let members = consumer.members.iter().map(|(id, member)| {
                let current = &member.current;
                let mut reads = bits_text(mask(&current.assigned));
                if !current.revoking.is_empty() {
                    reads += "-";
                    reads += &bits_text(mask(&current.revoking));
                }
                format!("{id}@{}:{reads}", current.epoch)
            });
            ("Consumer", members.collect())
        }
        Kind::None | Kind::Other(_) => ("no group", Vec::new()),
    };
    let offsets: Vec<_> =
        cached.offsets.iter().enumerate().filter(|(_, offset)| **offset != 0).collect();
    let offsets: Vec<_> = offsets.iter().map(|(at, offset)| format!("{at}@{offset}")).collect();
    let generation =
        if cached.generation > 0 { cached.generation.to_string() } else { String::new() };
    vec![
        ("role", state.to_owned()),
        ("epoch", generation),
        ("members", members.join(" ")),
        ("offsets", offsets.join(" ")),
    ]
}

fn name(member: u8) -> char {
    letter(member.into())
}

impl fmt::Display for Action {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let lost = match *self {
            Self::Starts(by) => return write!(f, "{} starts", name(by)),
            Self::Dies(by) => return write!(f, "{} dies", name(by)),
            Self::GivesUp(by) => return write!(f, "{} gives up waiting", name(by)),
            Self::Settles(by) => return write!(f, "{} adopts its assignment", name(by)),
            Self::Delays { kind, by } => {
                return write!(f, "{} of {} is delayed", kind.name(), name(by));
            }
            Self::Expires => return f.write_str("old offsets expire"),
            Self::Fails => return f.write_str("the coordinator fails, another replays the log"),
            Self::Asks { kind, by, again, lost } => {
                write!(f, "{} of {}", kind.name(), name(by))?;
                if again {
                    f.write_str(", will arrive again")?;
                }
                lost
            }
            Self::Arrives { kind, by, lost } => {
                write!(f, "a late {} of {} arrives", kind.name(), name(by))?;
                lost
            }
            Self::Fires { timer, lost } => {
                match timer_at(timer) {
                    Timer::Join => f.write_str("the time to join ends"),
                    Timer::Sync => f.write_str("the time to sync ends"),
                    Timer::Assignment => f.write_str("the assignment may be computed again"),
                    Timer::Session(id) => write!(f, "the session of {id} ends"),
                    Timer::Pending(id) => write!(f, "{id} has not joined in time"),
                    Timer::Revocation(id) => write!(f, "{id} has not given up partitions in time"),
                }?;
                lost
            }
        };
        for member in (0..MEMBERS as u8).filter(|member| lost >> member & 1 == 1) {
            write!(f, "; the response to {} is lost", name(member))?;
        }
        Ok(())
    }
}

/// Names the members that read the same partition.
pub(super) fn sharing_members(state: &State) -> String {
    let owned = |at: usize| state.members[at].owned;
    let shares = |at: &usize| (0..MEMBERS).any(|it| it != *at && owned(*at) & owned(it) != 0);
    name_violators(
        "member",
        (0..MEMBERS).filter(shares).map(letter),
        "which read the same partition",
    )
}

/// Names the member whose request violates a property.
pub(super) fn sender(action: Action, how: &str) -> String {
    let sender = match action {
        Action::Asks { by, .. } | Action::Arrives { by, .. } => Some(name(by)),
        _ => None,
    };
    name_violators("member", sender, how)
}
