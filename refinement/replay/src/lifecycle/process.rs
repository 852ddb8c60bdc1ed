//! Repeats the steps of one process, and compares them with the observations.

use kraftig_spec::broker::trace::{
    HeartbeatResponse, Line, Moment, RegistrationResponse, Settings, Wakeup,
};
use kraftig_spec::broker::{
    Effect, Event, HeartbeatResult, Metadata, Phase, Registration, RegistrationResult, State, step,
};
use kraftig_spec::controller::{Health, Heartbeat};
use kraftig_spec::types::{NodeId, Offset, Uuid};
use kraftig_wire::ErrorCode;

use super::Rule;
use super::exchange::Exchange;
use super::files::Files;
use super::timers::{Timers, millis};
use crate::Deviation;

/// Maximum number of wakeups for other events before the driver sends a request or notices a new
/// controller, besides those for failed log directories.
const MAX_OTHER_EVENTS: usize = 4;

#[allow(clippy::struct_excessive_bools, reason = "they are independent")]
pub(super) struct Process {
    state: State,
    settings: Settings,
    pub(super) files: Files,
    timers: Timers,
    registration: Exchange<Registration, RegistrationResponse>,
    heartbeat: Exchange<Heartbeat, HeartbeatResponse>,
    /// The health that the last heartbeat has to report, until a line shows that it does.
    unsent_health: Health,
    /// The end offset in the response to the last heartbeat, if that dismisses the broker.
    dismissal: Option<Offset>,
    /// The ids of this process and of the previous one in their registrations.
    incarnation: Option<Uuid>,
    previous_incarnation: Option<Uuid>,
    last_wakeup: Option<Wakeup>,
    /// The number of wakeups since an election that the core does not know yet.
    unreported_election: Option<usize>,
    /// The metadata for the next event.
    published: Option<Metadata>,
    /// The phase in which the node was requested to stop.
    stop_requested: Option<Phase>,
    are_logs_open: bool,
    has_applied: bool,
    /// What the effects allow.
    may_apply: bool,
    may_serve: bool,
    may_fetch: bool,
}

impl Process {
    pub(super) fn new(node: NodeId, settings: Settings, previous: Option<Self>) -> Self {
        Self {
            state: State::new(node, settings.controlled_shutdown_enable),
            settings,
            files: previous.as_ref().map_or_default(|it| it.files.next(&it.state)),
            timers: Timers::default(),
            registration: Exchange::new("registration"),
            heartbeat: Exchange::new("heartbeat"),
            unsent_health: Health::Fit,
            dismissal: None,
            incarnation: None,
            previous_incarnation: previous.and_then(|previous| previous.incarnation),
            last_wakeup: None,
            unreported_election: None,
            published: None,
            stop_requested: None,
            are_logs_open: false,
            has_applied: false,
            may_apply: false,
            may_serve: false,
            may_fetch: true,
        }
    }

    pub(super) fn observe(&mut self, line: &Line) -> Result<(), Deviation> {
        let phase = self.state.phase;
        match line {
            Line::Settings(_) => {
                return Err(
                    Rule::LifecycleStep.broken("the lifecycle begins again without a start")
                );
            }
            Line::Step { ms, event, effects } => self.step(*ms, event, effects)?,
            Line::Wakeup(wakeup) => self.wake_up(wakeup)?,
            Line::RegistrationSent { incarnation, request } => {
                self.registration.sent(request)?;
                self.check_incarnation(*incarnation)?;
            }
            Line::HeartbeatSent(heartbeat) => self.heartbeat.sent(heartbeat)?,
            Line::RegistrationEnded(response) => self.registration.ended(*response)?,
            Line::HealthSent(health) => self.check_health(health)?,
            Line::DismissalReceived(end) => self.dismissal = Some(*end),
            Line::HeartbeatEnded(response) => {
                self.heartbeat.ended(*response)?;
                self.check_health(&Health::Fit)?;
            }
            Line::Applied { end, published } => self.applied(*end, *published)?,
            Line::Published(metadata) => self.published = Some(*metadata),
            Line::FirstRequest => Rule::ServesAfterUnfencing
                .require(self.may_serve, || format!("serves a client in the phase {phase:?}"))?,
            Line::StopRequested => self.stop_requested = Some(phase),
            Line::LogsOpened { unchecked } => {
                self.files.logs_opened(unchecked)?;
                self.are_logs_open = true;
            }
            Line::LogsClosed { directories } => self.files.logs_closed(directories)?,
            Line::Files { moment, directories } => {
                self.check_phase(*moment)?;
                for directory in directories {
                    self.files.read(*moment, *directory)?;
                }
            }
            Line::FileRefused(id) => self.files.refuse(*id),
        }
        Ok(())
    }

    fn step(&mut self, ms: u64, event: &Event, traced: &[Effect]) -> Result<(), Deviation> {
        self.check_cause(ms, event)?;
        let effects = step(&mut self.state, event.clone());
        Rule::LifecycleStep.require(effects == traced, || {
            format!("the core does {effects:?} here, and not {traced:?}")
        })?;
        for effect in effects {
            match effect {
                Effect::SendRegistration(request) => self.registration.request(request, ms),
                Effect::SendHeartbeat(request) => {
                    self.heartbeat.request(request, ms);
                    (self.unsent_health, self.dismissal) = (self.state.health.clone(), None);
                    self.timers.heartbeat_requested(ms);
                }
                Effect::SetTimer(timer) => self.timers.set(timer, ms, &self.settings),
                Effect::ApplyMetadata(_) => self.may_apply = true,
                Effect::Serve => self.may_serve = true,
                Effect::StopFetching => self.may_fetch = false,
                Effect::StopServing(_) => {
                    self.registration.abandon();
                    self.heartbeat.abandon();
                }
                Effect::WriteCleanShutdown { epoch, directories } => {
                    self.files.request(epoch, &directories);
                }
                _ => {}
            }
        }
        Ok(())
    }

    /// A failed directory is checked at the next wakeup. A start, a new controller, a contradiction
    /// and a failure of the start need no cause.
    fn check_cause(&mut self, ms: u64, event: &Event) -> Result<(), Deviation> {
        let cause = Rule::LifecycleEventHasCause;
        match event {
            Event::CleanShutdownTaken { directories, .. } => self.files.taken(directories),
            Event::LogsRecovered => {
                cause.require(self.are_logs_open, || "the logs are not open".to_owned())
            }
            Event::Registration(result) => self.check_registration(*result),
            Event::Heartbeat(result) => self.check_heartbeat(ms, *result),
            Event::Metadata(metadata) => self.check_metadata(*metadata),
            Event::Timeout(timer) => self.timers.expire(*timer, ms),
            Event::Stop => cause.require(self.stop_requested.is_some(), || {
                "the node was not requested to stop".to_owned()
            }),
            Event::Fail => Rule::ShutdownIsControlled
                .require(self.stop_requested != Some(Phase::Serving), || {
                    "the broker was requested to stop, and stops as after a failure".to_owned()
                }),
            Event::LogsFlushed { directories } => {
                let online = self.last_wakeup.as_ref().map_or(&[][..], |it| &it.directories);
                self.files.logs_flushed(directories, online)
            }
            Event::ControllerChanged => {
                self.unreported_election = None;
                Ok(())
            }
            Event::EnableSelfFencing
            | Event::Start
            | Event::Join
            | Event::DirectoryFailed(_)
            | Event::CordonChanged
            | Event::HandOver(_)
            | Event::Health(_)
            | Event::Isolated(_)
            | Event::Contradicted => Ok(()),
        }
    }

    fn check_registration(&mut self, result: RegistrationResult) -> Result<(), Deviation> {
        let response = self.registration.take_response()?;
        Rule::TimersExpireOnTime
            .require(response.is_some() || self.state.phase != Phase::Registering, || {
                "the first registration is abandoned before its timer expires".to_owned()
            })?;
        let expected = match response.map(|response| (ErrorCode(response.error), response.epoch)) {
            Some((ErrorCode::NONE, epoch)) => RegistrationResult::Registered(epoch),
            Some((ErrorCode::DUPLICATE_BROKER_REGISTRATION, _)) => RegistrationResult::DuplicateId,
            Some((ErrorCode::UNKNOWN_SERVER_ERROR, _)) => RegistrationResult::NotReady,
            Some(_) => RegistrationResult::Refused,
            None => RegistrationResult::NoResponse,
        };
        Rule::LifecycleEventHasCause.require(result == expected, || {
            format!("the registration has ended with {expected:?}, and the event has {result:?}")
        })
    }

    fn check_health(&mut self, sent: &Health) -> Result<(), Deviation> {
        let health = std::mem::take(&mut self.unsent_health);
        Rule::BrokerRequestMatches.require(*sent == health, || {
            format!("reports the health {sent:?} instead of {health:?}")
        })
    }

    fn check_heartbeat(&mut self, ms: u64, result: HeartbeatResult) -> Result<(), Deviation> {
        let response = self.heartbeat.take_response()?;
        let elapsed = ms.saturating_sub(self.heartbeat.requested_ms);
        let timeout = millis(self.settings.session_timeout_ms);
        Rule::TimersExpireOnTime.require(response.is_some() || elapsed >= timeout, || {
            format!("a heartbeat is abandoned after {elapsed} ms instead of {timeout} ms")
        })?;
        let expected = match response {
            Some(HeartbeatResponse { error: 0, reply }) => {
                self.dismissal.map_or(HeartbeatResult::Accepted(reply), HeartbeatResult::Dismissed)
            }
            Some(_) => HeartbeatResult::Refused,
            None if result == HeartbeatResult::OwnControllerIsSlow => result,
            None => HeartbeatResult::NoResponse,
        };
        Rule::LifecycleEventHasCause.require(result == expected, || {
            format!("the heartbeat has ended with {expected:?}, and the event has {result:?}")
        })
    }

    /// More metadata may be published between the event and its trace.
    fn check_metadata(&mut self, metadata: Metadata) -> Result<(), Deviation> {
        let published = self.published.take();
        let is_applied = self.may_apply && published.is_some_and(|it| metadata.end <= it.end);
        let differ = || format!("the node has {published:?}, and the event has {metadata:?}");
        Rule::MetadataIsAppliedFirst.require(is_applied, differ)?;
        let matches = published.is_some_and(|it| metadata.end < it.end || metadata == it);
        Rule::LifecycleEventHasCause.require(matches, differ)
    }

    /// The first image may have been published for the node's controller before.
    fn applied(&mut self, end: Offset, published: Offset) -> Result<(), Deviation> {
        let rule = Rule::MetadataIsAppliedFirst;
        rule.require(self.may_apply, || {
            "the replicas apply metadata before the registration or the recovery".to_owned()
        })?;
        let is_first = !std::mem::replace(&mut self.has_applied, true);
        let seen = if is_first { self.state.metadata.end } else { published };
        rule.require(seen < end || seen == Offset::ZERO, || {
            format!("the metadata up to {seen} is published while that up to {end} is applied")
        })
    }

    fn check_incarnation(&mut self, id: Uuid) -> Result<(), Deviation> {
        let is_own = *self.incarnation.get_or_insert(id) == id;
        Rule::BrokerRequestMatches.require(is_own && self.previous_incarnation != Some(id), || {
            format!("the incarnation id {id} is not the one and only id of this process")
        })
    }

    fn check_phase(&self, moment: Moment) -> Result<(), Deviation> {
        let (phase, rule) = (self.state.phase, Rule::ShutdownIsControlled);
        match moment {
            Moment::Start | Moment::Opening => Ok(()),
            Moment::Closing | Moment::Closed => rule.require(phase == Phase::Flushing, || {
                format!("the logs are closed in the phase {phase:?}")
            }),
            Moment::Exit => rule.require(phase == Phase::Exited, || {
                format!("the node exits in the phase {phase:?}")
            }),
        }
    }

    /// By now, the driver has passed on all that it saw at the last wakeup, and has executed the
    /// effects.
    fn wake_up(&mut self, now: &Wakeup) -> Result<(), Deviation> {
        let State { epoch, metadata, directories, failed_directories: failed, .. } = &self.state;
        Rule::LifecycleEffectsRun.require(now.epoch == *epoch, || {
            format!("the node uses the broker epoch {} instead of {epoch}", now.epoch)
        })?;
        Rule::LifecycleEffectsRun.require(now.may_fetch == self.may_fetch, || {
            "the replicas must fetch until the controlled shutdown, and no longer".to_owned()
        })?;
        for id in &now.directories {
            Rule::LifecycleEventHasCause
                .require(directories.contains(id) && !failed.contains(id), || {
                    format!("the log directory {} is online, but not for the core", id.0)
                })?;
        }
        if let Some(last) = self.last_wakeup.replace(now.clone()) {
            if last.quorum_epoch < now.quorum_epoch {
                self.unreported_election.get_or_insert(0);
            }
            Rule::LifecycleEventsArrive.require(last.metadata_end <= metadata.end, || {
                format!("the core does not get the metadata up to {}", last.metadata_end)
            })?;
            for id in directories {
                Rule::LifecycleEventsArrive
                    .require(last.directories.contains(id) || failed.contains(id), || {
                        format!("the core does not learn that the log directory {} failed", id.0)
                    })?;
            }
        }
        let max_other_events = MAX_OTHER_EVENTS + directories.len();
        if let Some(wakeups) = &mut self.unreported_election {
            *wakeups += 1;
            Rule::LifecycleEventsArrive.require(*wakeups <= max_other_events, || {
                format!("the core does not learn of the quorum's epoch {}", now.quorum_epoch.0)
            })?;
        }
        self.registration.wake_up(max_other_events)?;
        self.heartbeat.wake_up(max_other_events)?;
        self.timers.wake_up(now.ms)
    }
}
