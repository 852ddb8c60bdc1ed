//! Tests of the addresses whose refusals count.

use std::net::SocketAddr;

use super::partitions::placed;
use super::*;
use crate::controller::ProbeOutcome::{Accepted, NoAnswer, Refused};

fn at(port: u16) -> SocketAddr {
    ([127, 0, 0, 1], port).into()
}

fn accept(addresses: &mut ProbedAddresses, controller: &Controller, id: i32, port: u16) {
    let epoch = controller.beat(id).broker_epoch;
    addresses.accepted(controller.image(), NodeId(id), epoch, at(port), 10);
}

fn counts(addresses: &ProbedAddresses, controller: &Controller, id: i32, port: u16) -> bool {
    let epoch = controller.beat(id).broker_epoch;
    addresses.outcome(NodeId(id), epoch, 11, &[(at(port), Refused)]) == Refused
}

#[test]
fn only_addresses_that_have_accepted_count() {
    let controller = placed(&[&[1, 2]]);
    let mut addresses = ProbedAddresses::default();
    assert!(!counts(&addresses, &controller, 1, 1), "a published port");
    accept(&mut addresses, &controller, 1, 1);
    accept(&mut addresses, &controller, 1, 2);
    let epoch = controller.beat(1).broker_epoch;
    let outcome =
        |began_ms, attempts: &[_]| addresses.outcome(NodeId(1), epoch, began_ms, attempts);
    assert_eq!(outcome(11, &[(at(1), Refused), (at(2), Refused)]), Refused);
    assert_eq!(outcome(11, &[(at(1), Refused), (at(3), NoAnswer)]), Refused);
    assert_eq!(outcome(11, &[(at(1), Refused), (at(2), Accepted)]), Accepted);
    assert_eq!(outcome(11, &[(at(1), Refused), (at(2), NoAnswer)]), NoAnswer);
    assert_eq!(outcome(11, &[(at(3), Refused)]), NoAnswer, "the name has another address now");
    assert_eq!(outcome(10, &[(at(1), Refused)]), NoAnswer, "the listener was not open yet");
    assert_eq!(outcome(11, &[]), NoAnswer);
}

#[test]
fn a_new_registration_starts_without_addresses() {
    let mut controller = placed(&[&[1, 2]]);
    let mut addresses = ProbedAddresses::default();
    accept(&mut addresses, &controller, 1, 1);
    let former = controller.stop(1);
    controller.register(1, Some(former));
    assert!(!counts(&addresses, &controller, 1, 1));
    addresses.accepted(controller.image(), NodeId(1), former, at(1), 10);
    assert!(!counts(&addresses, &controller, 1, 1), "a late probe of the former process");
    accept(&mut addresses, &controller, 1, 1);
    assert!(counts(&addresses, &controller, 1, 1));
}

#[test]
fn an_address_of_two_unfenced_brokers_counts_for_neither() {
    let mut controller = placed(&[&[1, 2]]);
    let mut addresses = ProbedAddresses::default();
    for (id, port) in [(1, 1), (2, 1), (1, 2)] {
        accept(&mut addresses, &controller, id, port);
    }
    assert!(!counts(&addresses, &controller, 1, 1) && !counts(&addresses, &controller, 2, 1));
    controller.stop(1);
    accept(&mut addresses, &controller, 2, 1);
    assert!(!counts(&addresses, &controller, 2, 1), "it may still be the listener of broker 1");
    accept(&mut addresses, &controller, 3, 2);
    assert!(counts(&addresses, &controller, 3, 2), "broker 3 has taken over the address");
}
