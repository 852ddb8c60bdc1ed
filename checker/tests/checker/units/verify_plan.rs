//! Tests of `commands::verify::plan`.

use kraftig_checker::commands::verify::plan::{Purpose, Search, Task, core_bug, tasks};
use kraftig_checker::commands::verify::search::instantiate;

fn searches(nodes: u8, with_all_models: bool, mutant: Option<&'static str>) -> Vec<Search> {
    let search = |task| if let Task::Search(search) = task { Some(search) } else { None };
    tasks(nodes, with_all_models, mutant).unwrap().into_iter().filter_map(search).collect()
}

#[test]
fn the_models_accept_all_bounds() {
    for search in (1..=5).flat_map(|nodes| searches(nodes, nodes == 1, None)) {
        assert_eq!(instantiate(&search).err(), None, "{}", search.command());
    }
}

#[test]
fn safety_is_required_with_the_requested_number_of_nodes() {
    for nodes in 1..=5 {
        let mut required = searches(nodes, false, None);
        required.retain(|search| search.purpose == Purpose::Required);
        for start in [
            format!("check quorum --nodes {nodes} "),
            format!("check lifecycle --brokers {nodes} "),
            "live quorum ".to_owned(),
            "live lifecycle ".to_owned(),
        ] {
            assert!(required.iter().any(|it| it.command().starts_with(&start)), "{start}");
        }
        for flag in ["--engine stateright", "--with offline"] {
            assert!(required.iter().any(|it| it.command().ends_with(flag)), "{flag}");
        }
        let late = format!("check quorum --nodes {} ", nodes.min(3));
        let is_late =
            |it: &Search| it.command().starts_with(&late) && it.flags.contains("--in-flight");
        assert!(nodes == 1 || required.iter().any(is_late), "{nodes} nodes");
        assert!(matches!(tasks(nodes, false, None).unwrap()[0], Task::Run));
    }
}

#[test]
fn a_bug_of_a_core_is_first_searched_where_it_shows() {
    for (name, start) in [
        ("commits-old-epochs", "check quorum --nodes 3 --epochs 4 "),
        ("never-checks-quorum", "live quorum --nodes 3 "),
        ("counts-what-was-sent", "check partition "),
    ] {
        let first = searches(1, false, core_bug(name)).remove(0);
        assert!(first.command().starts_with(start), "{}", first.command());
        assert!(first.mutant == Some(name) && first.purpose == Purpose::Required);
    }
    assert_eq!(core_bug("stores-no-vote"), None);
}
