//! Tests of `pre_votes`.

use kraftig_checker::pre_votes::PreVotes;
use kraftig_spec::model::quorum::{Bounds, QuorumModel};
use kraftig_spec::model::{Drawing, Walk};

/// Node 1 requests a pre-vote from node 2, which results in a majority of three, and receives
/// the response.
#[test]
fn response_names_the_voter_that_received_the_request() {
    let model = QuorumModel::new(Bounds::of((3, 1, 0), None)).unwrap();
    let mut world = model.start().world;
    let mut steps = vec![(model.start().told, Drawing::default())];
    for action in
        ["1 times out", "PreVote 1 -> 2, answer lost", "PreVote 1 -> 3: its answer arrives"]
    {
        let lanes = steps.last().unwrap().0.lanes.clone();
        let found = model.steps(&world).into_iter();
        let mut found = found.filter(|it| it.told.action == action && it.told.lanes != lanes);
        let step = found.next().expect(action);
        steps.push((step.told, Drawing::default()));
        world = step.world;
    }
    PreVotes::correct(&mut steps);
    let actions: Vec<_> = steps.iter().map(|(step, _)| step.action.as_str()).collect();
    let wanted = [
        "start",
        "1 times out",
        "PreVote 1 -> 2, answer on its way",
        "PreVote 1 -> 2: its answer arrives",
    ];
    assert_eq!(actions, wanted);
    assert_eq!(steps[3].0.message, Some((1, 0)));
    let corrected = steps.clone();
    PreVotes::correct(&mut steps);
    assert_eq!(steps, corrected, "a corrected path does not change again");
}
