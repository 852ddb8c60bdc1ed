//! Sequences that are aimed at the active controller and at its election.

use std::rc::Rc;
use std::time::Duration;

use kraftig_log::disk::simulated::Access;
use kraftig_wire::messages::vote_request::VoteRequest;

use super::without;
use crate::cluster::nemesis::cluster::{sleep, until};
use crate::cluster::nemesis::fault::{Fault, nodes, seconds};
use crate::cluster::nemesis::links::{Hold, between_nodes, quorum};
use crate::cluster::nemesis::moment::{Event, File, Moment, Traffic};
use crate::cluster::wire::Message;

pub(super) async fn isolated_controller(fault: &Fault) -> Option<()> {
    fault.aim().await?;
    let active = fault.cluster.active_controller()?;
    let timeout = fault.cluster.settings().duration("controller.quorum.fetch.timeout.ms");
    let mut others = fault.shuffled(without(fault.cluster.settings().controllers(), active));
    // One of five voters may receive the uncommitted records, as all brokers do.
    let witness =
        others.pop_if(|_| fault.cluster.settings().controllers().len() == 5 && fault.one_in(2));
    let minority: Vec<i32> = [active].into_iter().chain(witness).collect();

    if fault.one_in(3) {
        let before = fault.length() / 4;
        let _held = split_quorum(fault, minority.clone(), others, before + 2 * timeout);
        sleep(before).await;
        let mut machines = fault.claim_all(minority);
        machines.retain(|machine| machine.crash_or_cut_power().is_some());
        sleep(2 * timeout).await;
        return Some(());
    }
    let _held = split_quorum(fault, minority, others, fault.length());
    sleep(fault.length()).await;

    // The former leader never stopped, and may be elected again with what it had in its memory.
    fault.sleep_ms(200..800).await;
    let successor =
        fault.cluster.active_controller().filter(|id| *id != active && fault.one_in(2))?;
    let machine = fault.claim(successor)?;
    if fault.one_in(2) { machine.stop() } else { machine.pause(2 * timeout) }?;
    until(2 * timeout, || fault.cluster.active_controller() != Some(successor)).await;
    Some(())
}

pub(super) async fn contested_election(fault: &Fault) -> Option<()> {
    let active = fault.cluster.active_controller()?;
    let controllers = fault.cluster.settings().controllers();
    let timeout = fault.cluster.settings().duration("controller.quorum.fetch.timeout.ms");
    let held = split_quorum(fault, vec![active], without(controllers, active), 3 * timeout / 2);

    let vote = |event: &Event<'_>| {
        let (_, occasion) = Moment::Acknowledgement(Traffic::Vote).of(event)?;
        Some((between_nodes(event.message()?)?, occasion))
    };
    let ((voter, winner), occasion) = fault.event(3 * timeout, vote).await?;
    fault.set_occasion(occasion);
    let machine = fault.claim(voter)?;
    machine.crash_or_cut_power()?;
    fault.count();
    drop((machine, held));
    // The winner receives the vote, which is a response. The others remain free to elect another
    // leader in the same epoch.
    let _held = fault.cluster.links.hold(fault.length(), move |message| {
        quorum(message)
            .is_some_and(|(from, to)| from == winner || to == winner && message.is_request())
    });
    let length = seconds(fault.length());
    fault.note(format!(
        "no further message of the quorum reaches or leaves node {winner} for {length}"
    ));
    sleep(fault.length()).await;
    Some(())
}

pub(super) async fn split_vote(fault: &Fault) -> Option<()> {
    let timeout = fault.cluster.settings().duration("controller.quorum.election.timeout.ms");
    let leader = fault.claim(fault.cluster.active_controller()?)?;
    leader.crash()?;
    fault.moment_of(fault.cluster.ids(), Moment::Request(Traffic::Vote)).await?;
    // Further voters request pre-votes meanwhile. All receive them at once, and become candidates
    // before they learn of each other.
    let links = &fault.cluster.links;
    let _pre_votes = links.hold(timeout / 2, |it| it.is::<VoteRequest>() && it.is_response());
    let _requests = links.hold(2 * timeout / 3, |message| candidacy(message).is_some());
    fault.note(format!("the votes of the next election are {} late", seconds(timeout / 2)));

    let (candidate, _) = fault.event(timeout, |event| candidacy(event.message()?)).await?;
    let machine = fault.claim(candidate)?;
    fault.set_occasion("as it requested votes".to_owned());
    machine.crash()?;
    fault.count();
    machine.restart().await?;
    sleep(fault.length()).await;
    Some(())
}

pub(super) async fn failed_vote(fault: &Fault) -> Option<()> {
    let timeout = fault.cluster.settings().duration("controller.quorum.fetch.timeout.ms");
    let leader = fault.claim(fault.cluster.active_controller()?)?;
    leader.stop()?;
    let leader_id = leader.id;
    let request = move |event: &Event<'_>| {
        candidacy(event.message()?).filter(|(_, voter)| *voter != leader_id)
    };
    let (_, voter) = fault.event(3 * timeout, request).await?;
    let machine = fault.claim(voter)?;
    fault.moment_of(vec![voter], Moment::File(File::QuorumState)).await?;
    let errors = machine.fail_disk(0, &[Access::Create, Access::Write, Access::Flush], 1);
    fault.note(format!("a write of node {voter} fails"));
    fault.count_on_effect(|| errors.have_occurred()).await;
    Some(())
}

/// Returns the candidate and the voter, if the message requests a vote, and not a pre-vote.
fn candidacy(message: &Message) -> Option<(i32, i32)> {
    let request = message.request::<VoteRequest>().filter(|_| message.is_request())?;
    let is_pre_vote = request.topics.first()?.partitions.first()?.pre_vote;
    between_nodes(message).filter(|_| !is_pre_vote)
}

/// Holds the messages of the quorum between two groups of controllers. Requests of brokers and of
/// clients still reach both.
fn split_quorum(fault: &Fault, some: Vec<i32>, others: Vec<i32>, duration: Duration) -> Rc<Hold> {
    let (cut_off, length) = (nodes(&some), seconds(duration));
    fault.note(format!("the other controllers exchange no metadata with {cut_off} for {length}"));
    fault.cluster.links.hold(duration, move |message| {
        let crosses = |one, other| some.contains(&one) && others.contains(&other);
        quorum(message).is_some_and(|(from, to)| crosses(from, to) || crosses(to, from))
    })
}
