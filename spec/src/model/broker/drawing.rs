//! Steps in sequence diagrams. The lanes are the machines, and the controller after them.

use super::actions::{Action, Finding, Request, Successors, inputs};
use super::controller::{Input, Silence};
use super::invariants::check_decision;
use super::model::BrokerLifecycle;
use super::state::{Epoch, State, broker_on};
use super::symmetry::settled;
use crate::broker::Answer;
use crate::model::kit::set::Set;
use crate::model::{Drawing, Transit};

/// Draws a step.
pub(super) fn step(
    model: &BrokerLifecycle,
    before: &State,
    action: Action,
    after: &State,
) -> Drawing {
    let controller = usize::from(model.bounds.machines());
    let drawing = Drawing::default().fault_if(action.faults() > 0);
    match action {
        Action::Start(by) => drawing.note(by.into(), "starts"),
        Action::Restart { by, cleanly } => {
            let is_registered = after.runs(broker_on(by, model.bounds.brokers)) == Some(by);
            let response = if is_registered { "registered" } else { "rejected" };
            let drawing = match (before.machine(by).stage, cleanly) {
                (None, _) => drawing.note(by.into(), "starts"),
                (Some(_), true) => drawing.note(by.into(), "stops cleanly, restarts"),
                (Some(_), false) => drawing.crash(by.into(), "crashes, restarts"),
            };
            drawing.request(by.into(), controller, "Registration", Transit::Delivered).response(
                controller,
                by.into(),
                response,
                Transit::Delivered,
            )
        }
        Action::Ask { by, is_answered, .. } => {
            let Some((input, answer)) = exchange(model, before, action, after) else {
                return drawing;
            };
            let label = request_text(before, input);
            expired(drawing, controller, before, input, model)
                .request(by.into(), controller, label, Transit::Delivered)
                .response(
                    controller,
                    by.into(),
                    answer_text(input, answer),
                    Transit::lost_if(!is_answered),
                )
        }
        Action::Delay { by, .. } => {
            let input = after.late.and_then(|late| inputs(after, late, model.bounds).pop());
            let label = input.map_or_default(|input| request_text(after, input));
            drawing.request(by.into(), controller, label, Transit::Sent)
        }
        Action::Late(_) => {
            let late = before.late.zip(exchange(model, before, action, after));
            let Some((late, (input, answer))) = late else { return drawing };
            let label = request_text(before, input);
            expired(drawing, controller, before, input, model)
                .request(before.sender(late).into(), controller, label, Transit::Arrived)
                .note(controller, format!("decides: {}", answer_text(input, answer)))
        }
        Action::Replay(by) => {
            drawing.response(controller, by.into(), "metadata", Transit::Delivered)
        }
        Action::Stop(by) => drawing.note(by.into(), "receives SIGTERM"),
        Action::GiveUp(by) => drawing.note(by.into(), "times out, exits"),
        Action::Crash(by) => drawing.crash(by.into(), "crashes"),
        Action::Expire(id) => {
            drawing.note(controller, format!("the session of {} expires", id + 1))
        }
        Action::Probe { id, finding } => {
            let machine = before.registered(id).map_or(id, |it| it.process.machine);
            draw_probe(controller, machine.into(), finding)
        }
        Action::Unregister(id) => drawing.note(controller, format!("unregisters {}", id + 1)),
        Action::Compare => drawing.note(controller, "compares the logs"),
        Action::Failover => drawing.crash(controller, "fails, another takes over"),
        Action::Join(id) => match before.leadership().leader.and_then(|leader| before.runs(leader))
        {
            Some(leader) => {
                let label = format!("AlterPartition: add {} to the ISR", id + 1);
                drawing.request(leader.into(), controller, label, Transit::Delivered)
            }
            None => drawing,
        },
        Action::Elect(id) => drawing.note(controller, format!("elects {}", id + 1)),
        Action::Calm => drawing.note(controller, "no more faults"),
    }
}

/// Draws the controller's attempt to connect to a broker, which fails.
pub(in crate::model) fn draw_probe(controller: usize, broker: usize, finding: Finding) -> Drawing {
    let drawing = Drawing::default().fault_if(true);
    if finding == Finding::NoAnswer {
        return drawing.request(controller, broker, "probe", Transit::Lost);
    }
    drawing.request(controller, broker, "probe", Transit::Delivered).response(
        broker,
        controller,
        "connection refused",
        Transit::Delivered,
    )
}

/// Adds a note if a registration arrives after the session of a running process has expired.
fn expired(
    drawing: Drawing,
    controller: usize,
    before: &State,
    input: Input,
    model: &BrokerLifecycle,
) -> Drawing {
    let Input::Register { process, silence: Silence::Over, .. } = input else { return drawing };
    let id = broker_on(process.machine, model.bounds.brokers);
    if before.runs(id).is_none() {
        return drawing;
    }
    drawing.note(controller, format!("the session of {} expires", id + 1))
}

/// Returns the request of a step and the controller's response. The action contains neither, so
/// these are the ones that explain the controller's next state and the violations best.
fn exchange(
    model: &BrokerLifecycle,
    before: &State,
    action: Action,
    after: &State,
) -> Option<(Input, Answer)> {
    let bounds = model.bounds;
    let requests = match action {
        Action::Ask { by, what, .. } => {
            let successors = Successors::new(bounds, &model.controller, 0, before);
            let machine = *before.machine(by);
            let mut requests = successors.requests(by, machine, machine.stage?);
            requests.retain(|request| Request::of(*request) == what);
            requests
        }
        _ => vec![before.late?],
    };
    let mut found = Vec::new();
    for input in requests.into_iter().flat_map(|request| inputs(before, request, bounds)) {
        for outcome in model.controller.outcomes(before.known, input).iter() {
            let next = settled(State { known: outcome.next, ..*after }, bounds);
            let violations = check_decision(before, bounds, input, outcome) ^ after.violations;
            let distance = (next.known != after.known, violations.count_ones());
            found.push((distance, (input, outcome.answer)));
        }
    }
    found.into_iter().min_by_key(|(distance, _)| *distance).map(|(_, exchange)| exchange)
}

fn request_text(state: &State, input: Input) -> String {
    match input {
        Input::Heartbeat { broker, is_present, replayed, stops, .. } => {
            let handovers = replayed.and(state.waits()).without(Set::of(broker));
            let progress = if !is_present {
                " of an outdated registration".to_owned()
            } else if state.is_fenced(broker) && !stops {
                let verb = if replayed.contains(broker) { "has" } else { "has not" };
                format!(": {verb} replayed its registration")
            } else if !handovers.is_empty() && !stops {
                format!(": has replayed the handover of {}", handovers.text())
            } else {
                String::new()
            };
            format!("Heartbeat{progress}{}", if stops { ": wants to shut down" } else { "" })
        }
        Input::Register { found: Epoch::Former | Epoch::Present, .. } => {
            "Registration after a clean shutdown".to_owned()
        }
        _ => "Registration".to_owned(),
    }
}

fn answer_text(input: Input, answer: Answer) -> &'static str {
    let is_stopping = matches!(input, Input::Heartbeat { stops: true, .. });
    match answer {
        Answer::Registered => "registered",
        Answer::SameId => "rejected: duplicate id",
        Answer::Refused | Answer::Silence => "rejected",
        Answer::Heartbeat(reply) if is_stopping && !reply.should_shut_down => {
            "may not shut down yet"
        }
        Answer::Heartbeat(reply) => reply_text(reply.is_fenced, reply.should_shut_down),
    }
}

/// Describes the response to a heartbeat that is accepted.
pub(in crate::model) fn reply_text(is_fenced: bool, should_shut_down: bool) -> &'static str {
    match (should_shut_down, is_fenced) {
        (true, _) => "may shut down",
        (false, true) => "fenced",
        (false, false) => "not fenced",
    }
}
