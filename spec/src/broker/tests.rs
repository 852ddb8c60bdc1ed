use super::*;
use crate::controller::HeartbeatReply;

fn heard(is_caught_up: bool, is_fenced: bool, should_shut_down: bool) -> Answer {
    Answer::Heartbeat(HeartbeatReply { is_caught_up, is_fenced, should_shut_down })
}

#[test]
fn stages_follow_responses() {
    use Stage::{Joining, Leaving, Registering, Serving, Stopping};
    let (fenced, serves, stops) =
        (heard(true, true, false), heard(true, false, false), heard(true, true, true));
    for (stage, answer, next) in [
        (Registering, Answer::SameId, Registering),
        (Registering, Answer::Registered, Joining),
        (Registering, Answer::Refused, Stopping),
        (Registering, Answer::Silence, Stopping),
        (Joining, heard(false, true, false), Joining),
        (Joining, fenced, Joining),
        (Joining, Answer::Refused, Joining),
        (Joining, Answer::Silence, Joining),
        (Joining, serves, Serving),
        (Serving, fenced, Serving),
        (Serving, Answer::Refused, Serving),
        (Serving, Answer::Silence, Serving),
        (Leaving, serves, Leaving),
        (Leaving, stops, Stopping),
        (Leaving, Answer::Refused, Stopping),
        (Leaving, Answer::Silence, Stopping),
    ] {
        assert_eq!(stage.after(answer), next, "{stage:?}, {answer:?}");
    }
}

#[test]
fn last_registration_is_stored_at_clean_shutdown() {
    for (found, registered, epoch) in
        [(-1, -1, None), (5, -1, Some(5)), (-1, 9, Some(9)), (5, 9, Some(9))]
    {
        assert_eq!(epoch_at_stop(found, registered), epoch);
    }
}
