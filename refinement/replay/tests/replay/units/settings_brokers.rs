//! Tests of `settings::brokers`.

use kraftig_replay::settings::Rule;
use kraftig_replay::settings::sources::Sources;
use kraftig_spec::controller::record::GROUP_RESOURCE;
use kraftig_spec::trace::settings::Change;
use kraftig_spec::types::{NodeId, Offset};

#[test]
fn a_group_has_a_new_value_from_the_round_after_its_image() {
    const KEY: &str = "group.consumer.session.timeout.ms";
    let mut sources = Sources::new(NodeId(1), [(KEY.to_owned(), "50000".to_owned())].into());
    let change = Change {
        resource_type: GROUP_RESOURCE,
        resource: "g".to_owned(),
        key: "consumer.session.timeout.ms".to_owned(),
        value: Some("60000".to_owned()),
    };
    sources.change(Offset(7), &[change]);
    sources.applied_to_groups(Offset(6), 10);
    sources.applied_to_groups(Offset(7), 20);
    for (group, round, used, is_right) in [
        ("g", 15, 45_000, false),
        ("g", 15, 50_000, true),
        ("g", 15, 60_000, true),
        ("g", 25, 50_000, false),
        ("g", 25, 60_000, true),
        ("other", 25, 50_000, true),
        ("other", 25, 60_000, false),
    ] {
        let (rule, oldest) = (Rule::GroupUsesSettings, sources.applied_to_groups_before(round));
        let checked =
            sources.require(rule, oldest, &[(KEY, used)], &|it, key| it.of_group(group, key));
        assert_eq!(checked.is_ok(), is_right, "{used} for {group} at {round}");
    }
}
