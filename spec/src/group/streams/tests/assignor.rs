//! The assignor `sticky`.

use std::collections::{BTreeMap, BTreeSet};

use super::check;
use super::text::{join, tasks, tasks_as_text, topology};
use crate::group::MemberId;
use crate::group::streams::assignor::assign;
use crate::group::streams::{Role, Streams, Tasks};

/// Adds a member, whose first letter is its process.
fn add(group: &mut Streams, id: &str) {
    group.members.entry(id.into()).or_default().about.process = id[..1].into();
}

/// Assigns the tasks of a topology whose topics all have this number of partitions.
fn next(
    group: &Streams,
    text: &str,
    partitions: i32,
    standbys: usize,
) -> BTreeMap<MemberId, Tasks> {
    let topology = topology(text);
    assign(group, &topology, &topology.layout(&|_| Some(partitions)).unwrap(), standbys)
}

/// Returns the assignment of a subtopology with a changelog after `a=A01 b=-`, in that format.
fn after(former: &str, partitions: i32, standbys: usize) -> String {
    let mut group = Streams::EMPTY;
    for (id, text) in former.split(' ').filter_map(|word| word.split_once('=')) {
        add(&mut group, id);
        group.targets.insert(id.into(), tasks(text));
    }
    let targets = next(&group, "t,*c", partitions, standbys);
    join(targets.iter().map(|(id, tasks)| format!("{id}={}", tasks_as_text(tasks))), " ")
}

#[test]
fn a_new_member_gets_only_the_tasks_beyond_the_quota_of_the_others() {
    assert_eq!(after("a=A01234 b=-", 5, 0), "a=A012 b=A34");
    assert_eq!(after("a=A02 b=A13 c=-", 4, 0), "a=A02 b=A1 c=A3");
}

#[test]
fn a_task_goes_to_its_standby_and_its_former_owner_keeps_a_copy() {
    assert_eq!(after("a=S1 b=S0 c=-", 2, 0), "a=A1 b=A0 c=-");
    assert_eq!(after("a=- b=- c=A01", 2, 1), "a=A1 b=S0 c=A0+S1");
}

#[test]
fn standbys_move_to_new_members() {
    assert_eq!(after("a=A0+S1 b=A1+S0 c=- d=-", 2, 1), "a=A0 b=A1 c=S0 d=S1");
}

#[test]
fn a_standby_has_precedence_over_reported_offsets() {
    check(&["topology t,*c
        topic t 1
        topic c 1
        config standbys 1
        a 0
        c 0 -> 3 S0
        b 0 offsets=A0 -> 4 -
        a -1
        c 3 -> 5 A0"]);
}

#[test]
fn equal_loads_alternate_between_processes() {
    assert_eq!(after("a=- a2=- b=- b2=-", 2, 0), "a=A0 a2=- b=A1 b2=-");
}

/// KAFKA-20899: the first former standby has just received the task in another role.
#[test]
fn all_former_standbys_are_considered() {
    assert_eq!(after("a=S0 b=- c=S0", 1, 1), "a=A0 b=- c=S0");
    assert_eq!(after("a=S0 a2=S0 b=- c=S0", 1, 1), "a=A0 a2=- b=- c=S0");
    #[cfg(feature = "mutants")]
    {
        use crate::group::mutant::{Mutant, Mutants, within};
        let bug = Mutants::of(&[Mutant::FirstStandbyDecides]);
        assert_eq!(within(bug, || after("a=S0 b=- c=S0", 1, 1)), "a=A0 b=S0 c=-");
    }
}

#[test]
fn a_restarted_member_gets_the_tasks_of_its_files() {
    check(&["topic t 2
        config delay 1
        a 0 offsets=A1
        b 0 offsets=A0
        delayed => target a A1, target b A0, target epoch 3"]);
}

#[test]
fn a_member_gets_tasks_of_each_subtopology() {
    let mut group = Streams::EMPTY;
    add(&mut group, "a");
    let alone = next(&group, "t;t", 2, 0);
    add(&mut group, "b");
    for former in [BTreeMap::new(), alone] {
        group.targets = former;
        let targets = next(&group, "t;t", 2, 0);
        assert_eq!(join(targets.values().map(tasks_as_text), " "), "A0+A1:0 A1+A1:1");
    }
}

#[test]
fn each_task_is_active_once_and_has_its_standbys_in_other_processes() {
    let ids = ["a", "a2", "b", "a3", "c", "b2", "d"];
    for (partitions, standbys) in (1..=7).flat_map(|n| (0..=2).map(move |copies| (n, copies))) {
        let mut group = Streams::EMPTY;
        // The members join, and leave in the same order.
        for id in ids.iter().chain(&ids[..ids.len() - 1]) {
            if group.members.remove(*id).is_none() {
                add(&mut group, id);
            }
            group.targets = next(&group, "t,*c;t", partitions, standbys);
            assert_is_valid(&group, partitions as usize, standbys);
            let again = next(&group, "t,*c;t", partitions, standbys);
            let active = |tasks: &Tasks| {
                tasks.iter().filter(|it| it.0 == Role::Active).cloned().collect::<Tasks>()
            };
            assert!(again.values().map(active).eq(group.targets.values().map(active)));
        }
    }
}

fn assert_is_valid(group: &Streams, partitions: usize, standbys: usize) {
    let processes: BTreeSet<_> = group.members.values().map(|it| &it.about.process).collect();
    let (mut in_process, mut copies) = (BTreeSet::new(), BTreeMap::new());
    for (id, tasks) in &group.targets {
        for (role, task) in tasks {
            assert!(in_process.insert((&id[..1], task)), "{id} has {task:?} again");
            copies.entry(task).or_insert([0, 0])[*role as usize] += 1;
        }
        let active = tasks.iter().filter(|(role, _)| *role == Role::Active).count();
        let (all, members) = (2 * partitions, group.members.len());
        assert!((all / members..=all.div_ceil(members)).contains(&active), "{id} has {active}");
    }
    assert_eq!(copies.len(), 2 * partitions);
    for (task, found) in copies {
        let standbys =
            if &*task.subtopology == "0" { standbys.min(processes.len() - 1) } else { 0 };
        assert_eq!(found, [1, standbys], "{task:?}");
    }
}
