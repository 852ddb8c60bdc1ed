//! Tests of `controller::responses`.

use kraftig_replay::controller::responses::Responses;
use kraftig_replay::controller::wire::Exchange;
use kraftig_spec::controller::trace::Outcome;
use kraftig_spec::controller::{DeleteTopics, Event, TopicRef};
use kraftig_spec::types::{Offset, TopicId};

fn deletion(names: &[&str]) -> Event {
    let topic =
        |name: &&str| TopicRef { name: Some((*name).to_owned()), topic_id: TopicId::default() };
    let topics = names.iter().map(topic).collect();
    Event::DeleteTopics(DeleteTopics { api_version: 5, topics })
}

#[test]
fn responses_to_overlapping_requests_leave_in_any_order() {
    let mut responses = Responses::default();
    let outcomes = || vec![Outcome::new("a", 0)];
    for (number, names) in [(1, &["a"][..]), (2, &["a", "invalid"])] {
        responses.decided(&deletion(names), outcomes(), None);
        assert!(responses.release(number, Offset::ZERO).is_ok());
    }
    for names in [&["a", "invalid"][..], &["a"]] {
        let exchange = Exchange::of_client(deletion(names), outcomes());
        assert!(responses.sent(0, &exchange).is_ok(), "{names:?}");
    }
}
