//! Access control entries.

use super::record::Acl;
use super::*;

/// The resource type, name and pattern type of a new entry, and its error message if it is invalid.
type Row = (i8, &'static str, i8, Option<&'static str>);

fn acl(resource_type: i8, name: &str, pattern_type: i8) -> Acl {
    Acl {
        resource_type,
        resource_name: name.to_owned(),
        pattern_type,
        principal: "User:alice".to_owned(),
        host: "*".to_owned(),
        operation: 3,
        permission_type: 3,
    }
}

fn everything() -> AclFilter {
    AclFilter {
        resource_type: 1,
        resource_name: None,
        pattern_type: 1,
        principal: None,
        host: None,
        operation: 1,
        permission_type: 1,
    }
}

impl Controller {
    fn create_acls(&mut self, acls: Vec<Acl>) -> (usize, Vec<Option<ApiError>>) {
        let acls = acls.into_iter().map(|acl| (self.new_id(), acl)).collect();
        let decision = create_acls(self.image(), &CreateAcls { acls });
        (decision.records.len(), self.take(decision))
    }

    fn names(&self, filter: &AclFilter) -> Vec<(i8, String, i8)> {
        let found = describe_acls(self.image(), filter).unwrap();
        let mut names: Vec<_> = found
            .map(|(_, acl)| (acl.resource_type, acl.resource_name.clone(), acl.pattern_type))
            .collect();
        names.sort();
        names
    }
}

#[test]
fn invalid_entries_fail_individually() {
    let rows: [Row; 9] = [
        (2, "t", 3, None),
        (4, "kafka-cluster", 3, None),
        (4, "other", 3, Some("The only valid name for the CLUSTER resource is kafka-cluster")),
        (2, "", 3, Some("Invalid empty resource name")),
        (1, "t", 3, Some("Invalid resourceType ANY")),
        (99, "t", 3, Some("Invalid resourceType UNKNOWN")),
        (2, "t", 2, Some("Invalid patternType MATCH")),
        (2, "t", 0, Some("Invalid patternType UNKNOWN")),
        (2, "p", 4, None),
    ];
    let mut controller = Controller::active();
    let acls =
        rows.map(|(resource_type, name, pattern_type, _)| acl(resource_type, name, pattern_type));
    let without_type = Acl { principal: "alice".to_owned(), ..acl(2, "t", 3) };
    let for_any = Acl { operation: 1, ..acl(2, "t", 3) };
    let unsure = Acl { permission_type: 1, ..acl(2, "t", 3) };
    let (records, errors) =
        controller.create_acls(acls.into_iter().chain([without_type, for_any, unsure]).collect());
    assert_eq!(records, 3);
    let messages: Vec<_> = errors
        .iter()
        .map(|error| {
            let error = error.as_ref()?;
            assert_eq!(error.code, ErrorCode::InvalidRequest);
            error.message.as_deref()
        })
        .collect();
    let expected = rows.map(|(.., message)| message);
    assert_eq!(messages[..9], expected);
    assert!(
        messages[9]
            .is_some_and(|message| message.starts_with("Could not parse principal from `alice`"))
    );
    assert_eq!(messages[10..], [Some("Invalid operation ANY"), Some("Invalid permissionType ANY")]);
}

/// Returns the number of records, and the error of an entry for a host at a `metadata.version`.
fn create_for_host(level: i16, host: &str) -> (usize, Option<ApiError>) {
    let mut image = Image::default();
    image.features.insert(METADATA_VERSION.into(), level);
    let entry = Acl { host: host.to_owned(), ..acl(2, "t", 3) };
    let request = CreateAcls { acls: vec![(crate::types::Uuid([1; 16]), entry)] };
    let mut decision = crate::controller::create_acls(&image, &request);
    (decision.records.len(), decision.response.remove(0))
}

#[test]
fn an_address_range_needs_its_level() {
    for host in ["127.0.0.0/8", "::/0"] {
        let (records, error) = create_for_host(31, host);
        let error = error.unwrap();
        assert_eq!((records, error.code), (0, ErrorCode::UnsupportedVersion));
        let message = error.message.unwrap();
        assert!(message.contains("4.4-IV1 or higher") && message.contains("metadata.version=32"));
        assert_eq!(create_for_host(32, host), (1, None));
    }
}

#[test]
fn an_invalid_range_is_not_stored() {
    for host in ["127.0.0.0/33", "::ffff:127.0.0.0/104", "localhost/8", ""] {
        let (records, error) = create_for_host(33, host);
        assert_eq!((records, error.unwrap().code), (0, ErrorCode::InvalidRequest), "{host}");
    }
}

#[test]
fn an_entry_exists_once() {
    let mut controller = Controller::active();
    assert_eq!(controller.create_acls(vec![acl(2, "t", 3), acl(2, "t", 3)]), (1, vec![None, None]));
    assert_eq!(controller.create_acls(vec![acl(2, "t", 3), acl(2, "t", 4)]), (1, vec![None, None]));
    assert_eq!(controller.image().acls.len(), 2);
}

#[test]
fn filters_match_patterns_or_names() {
    let mut controller = Controller::active();
    controller.create_acls(vec![
        acl(2, "abc", 3),
        acl(2, "*", 3),
        acl(2, "ab", 4),
        acl(2, "x", 4),
        acl(3, "abc", 3),
    ]);
    let all = [(2, "*", 3), (2, "ab", 4), (2, "abc", 3), (2, "x", 4), (3, "abc", 3)];
    let topic =
        || AclFilter { resource_type: 2, resource_name: Some("abc".to_owned()), ..everything() };
    for (filter, expected) in [
        (everything(), &all[..]),
        (AclFilter { pattern_type: 2, ..topic() }, &all[..3]),
        (topic(), &all[2..3]),
        (AclFilter { pattern_type: 3, ..topic() }, &all[2..3]),
        (AclFilter { pattern_type: 4, ..topic() }, &[]),
        (AclFilter { pattern_type: 4, ..everything() }, &[all[1], all[3]]),
        (AclFilter { principal: Some("User:bob".to_owned()), ..everything() }, &[]),
        (AclFilter { operation: 4, ..everything() }, &[]),
    ] {
        let expected: Vec<_> = expected
            .iter()
            .map(|(kind, name, pattern)| (*kind, (*name).to_owned(), *pattern))
            .collect();
        assert_eq!(controller.names(&filter), expected, "{filter:?}");
    }
    let unknown = AclFilter { resource_type: 0, ..everything() };
    assert!(describe_acls(controller.image(), &unknown).is_err());
}

#[test]
fn deletions_name_the_deleted_entries() {
    let mut controller = Controller::active();
    controller.create_acls(vec![acl(2, "a", 3), acl(2, "b", 3), acl(3, "a", 3)]);
    let named = |name: &str| AclFilter { resource_name: Some(name.to_owned()), ..everything() };
    let unknown = AclFilter { operation: 0, ..everything() };
    // The first entry matches two filters.
    let topics = AclFilter { resource_type: 2, ..named("a") };
    let request = DeleteAcls { filters: vec![named("a"), topics, unknown, named("c")] };
    let decision = delete_acls(controller.image(), &request).unwrap();
    assert_eq!(decision.records.len(), 2);
    let deleted = controller.take(decision);
    let counts: Vec<_> =
        deleted.iter().map(|deleted| deleted.as_ref().ok().map(Vec::len)).collect();
    assert_eq!(counts, [Some(2), Some(1), None, Some(0)]);
    assert_eq!(controller.names(&everything()), [(2, "b".to_owned(), 3)]);
}

#[test]
fn a_request_changes_a_limited_number_of_entries() {
    let mut controller = Controller::active();
    let acls = |count: usize| (0..count).map(|number| acl(2, &format!("t{number}"), 3)).collect();
    let (records, errors) = controller.create_acls(acls(MAX_RECORDS_PER_BATCH + 1));
    assert_eq!(records, 0);
    assert!(errors.iter().flatten().all(|error| error.code == ErrorCode::PolicyViolation));
    assert_eq!(errors.iter().flatten().count(), MAX_RECORDS_PER_BATCH + 1);
    controller.create_acls(acls(MAX_RECORDS_PER_BATCH));
    let all = DeleteAcls { filters: vec![everything()] };
    let decision = delete_acls(controller.image(), &all).unwrap();
    assert_eq!(decision.records.len(), MAX_RECORDS_PER_BATCH);
    controller.create_acls(vec![acl(3, "g", 3)]);
    let error = delete_acls(controller.image(), &all).unwrap_err();
    assert_eq!(
        error.message.unwrap(),
        "Cannot remove more than 10000 acls in a single delete operation."
    );
}

#[test]
fn loaded_metadata_equals_replayed_metadata() {
    let add = |id, acl| Record::AccessControlEntry { id: Uuid([id; 16]), acl };
    let remove = |id| Record::RemoveAccessControlEntry { id: Uuid([id; 16]) };
    let records = [
        add(1, acl(2, "orders", 3)),
        add(2, Acl { operation: 4, ..acl(2, "orders", 3) }),
        add(3, acl(2, "orders", 3)),
        add(4, acl(2, "ord", 4)),
        add(4, acl(3, "read", 4)),
        remove(1),
        Record::BeginTransaction { name: None },
        add(5, acl(2, "a", 4)),
        remove(4),
        Record::EndTransaction,
        remove(2),
    ];
    for loaded_records in 0..records.len() {
        let (mut replayed, mut loaded) = (Metadata::default(), Metadata::loading());
        for (index, record) in records.iter().enumerate() {
            if index == loaded_records {
                loaded.finish_loading();
            }
            for metadata in [&mut replayed, &mut loaded] {
                metadata.replay(record, Offset(index as i64), Epoch(1)).unwrap();
            }
            assert!(index < loaded_records || loaded == replayed, "{loaded_records}, {index}");
        }
    }
}
