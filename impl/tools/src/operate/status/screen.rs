//! Formats a survey for a terminal. Long lists are cut, so that it fits on one screen.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};

use kraftig_tools_common::logging::escaped;

use crate::common::words::{bytes, count, list, number, shortened, subject};
use crate::operate::survey::{
    Broker, BrokerState, Finding, Group, Integrity, Quorum, Release, Survey, Topic, Voter,
    VoterState, tiering_summary,
};
use crate::operate::troubleshoot;

const MAX_PROBLEMS: usize = 8;
const MAX_CONSEQUENCES: usize = 12;
const MAX_NOTES: usize = 4;
const MAX_BROKERS: usize = 12;
/// Maximum number of groups, and of topics.
const MAX_ROWS: usize = 5;
/// Maximum length of a name in a table.
const MAX_NAME_CHARS: usize = 40;
const UNKNOWN: &str = "unknown";

#[derive(Clone, Copy)]
pub(super) struct Form {
    pub(super) has_colors: bool,
    pub(super) has_rates: bool,
}

/// The parameters of a terminal's escape sequence.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Style {
    Plain = 0,
    Bold = 1,
    Dim = 2,
    Red = 31,
    Green = 32,
    Yellow = 33,
}

/// A part of a line. Its text is escaped, because clients and nodes have chosen the names in it.
struct Span(String, Style);

fn span(text: impl AsRef<str>, style: Style) -> Span {
    Span(escaped(text.as_ref()), style)
}

fn plain(text: impl AsRef<str>) -> Span {
    span(text, Style::Plain)
}

/// Returns the lines of the screen, each with its line break.
pub(super) fn render(survey: &Survey, form: Form) -> String {
    let mut screen = Screen { text: String::new(), form };
    screen.verdict(survey);
    screen.findings(&survey.problems, MAX_PROBLEMS, &span("✗ ", Style::Red));
    screen.findings(&survey.notes, MAX_NOTES, &span("! ", Style::Yellow));
    if survey.cluster_id.is_some() {
        screen.summary(survey);
        screen.brokers(&survey.brokers);
        screen.groups(&survey.groups);
        screen.topics(&survey.topics);
        screen.unchecked(survey);
    }
    screen.text
}

struct Screen {
    text: String,
    form: Form,
}

impl Screen {
    fn line<'a>(&mut self, spans: impl IntoIterator<Item = &'a Span>) {
        for Span(text, style) in spans {
            if self.form.has_colors && *style != Style::Plain {
                let code = (*style as u8).to_string();
                self.text.extend(["\x1b[", &code, "m", text, "\x1b[0m"]);
            } else {
                self.text.push_str(text);
            }
        }
        self.text.truncate(self.text.trim_end_matches(' ').len());
        self.text.push('\n');
    }

    fn omitted(&mut self, total: usize, shown: usize) {
        if total > shown {
            self.line(&[span(
                format!("and {} more: see --json", number(total - shown)),
                Style::Dim,
            )]);
        }
    }

    fn verdict(&mut self, survey: &Survey) {
        let Some(id) = &survey.cluster_id else {
            return self.line(&[span("The cluster cannot be reached.", Style::Red)]);
        };
        let verdict = match survey.causes() {
            0 if survey.unchecked.is_empty() => span("is healthy.", Style::Green),
            0 => span("is healthy, as far as it could be checked.", Style::Green),
            problems => span(format!("has {}.", count(problems, "problem")), Style::Red),
        };
        self.line(&[
            span(format!("Cluster {} ", shortened(id, MAX_NAME_CHARS)), Style::Bold),
            verdict,
        ]);
    }

    fn findings(&mut self, findings: &[Finding], max: usize, mark: &Span) {
        if !findings.is_empty() {
            self.text.push('\n');
        }
        let (mut causes, mut consequences) = (0, 0);
        for finding in findings {
            if finding.consequence && consequences < MAX_CONSEQUENCES {
                consequences += 1;
                self.line(&[span("  → ", mark.1), plain(&finding.sentence)]);
            } else if !finding.consequence && causes < max {
                causes += 1;
                self.line([mark, &plain(&finding.sentence)]);
                self.line(&[plain("    "), span(&finding.command, Style::Bold)]);
                let section = troubleshoot::name_in(finding.help);
                self.line(&[span(format!("    More: kraftig troubleshoot {section}"), Style::Dim)]);
            }
        }
        self.omitted(findings.len(), causes + consequences);
    }

    fn summary(&mut self, survey: &Survey) {
        let unknown = || span(UNKNOWN, Style::Dim);
        let reassignments = survey.reassignments.as_ref().map(|moving| match moving.len() {
            0 => plain("none"),
            moving => span(count(moving, "partition"), Style::Yellow),
        });
        let transactions = survey.hanging_transactions.as_ref().map(|it| match it.len() {
            0 => plain("none hanging"),
            hanging => span(format!("{} hanging", number(hanging)), Style::Red),
        });
        let mut rows = vec![
            ("Quorum", survey.quorum.as_ref().map(quorum)),
            ("Partitions", partitions(survey)),
            ("Reassignments", reassignments),
            ("Transactions", transactions),
        ];
        rows.extend(damage(&survey.brokers).map(|damage| ("Damage", Some(damage))));
        rows.extend(tiering_summary(&survey.tiered_storage).map(|it| ("Tiering", Some(plain(it)))));
        rows.extend(releases(survey).map(|it| ("Version", Some(it))));
        if self.form.has_rates {
            rows.push(("Records/s", Some(rate(survey.records_per_second))));
        }
        self.text.push('\n');
        for (name, value) in rows {
            self.line(&[span(format!("{name:15}"), Style::Bold), value.unwrap_or_else(unknown)]);
        }
    }

    fn brokers(&mut self, brokers: &[Broker]) {
        let mut shown: Vec<&Broker> = brokers.iter().collect();
        shown.sort_by_key(|broker| broker.state == BrokerState::Online);
        shown.truncate(MAX_BROKERS);
        shown.sort_by_key(|broker| broker.id);
        let row = |broker: &Broker| {
            let state = match broker.state {
                BrokerState::Online => span("online", Style::Green),
                BrokerState::Fenced => span("fenced", Style::Red),
                BrokerState::Down => span("down", Style::Red),
                BrokerState::Silent => span("silent", Style::Red),
                BrokerState::Unreachable => span("unreachable", Style::Red),
            };
            vec![
                plain(broker.id.to_string()),
                plain(shortened(broker.address.as_deref().unwrap_or("-"), 2 * MAX_NAME_CHARS)),
                state,
                plain(number(broker.leaders)),
                plain(number(broker.replicas)),
                disks(broker),
            ]
        };
        let headers = ["BROKER", "ADDRESS", "STATE", "LEADERS", "REPLICAS", "DISK"];
        self.table(&headers, &[3, 4], shown.into_iter().map(row).collect(), brokers.len());
    }

    fn groups(&mut self, groups: &[Group]) {
        let mut shown: Vec<&Group> = groups.iter().collect();
        shown.sort_by_key(|it| Reverse((it.stuck, it.behind, it.members != Some(0), it.lag)));
        shown.truncate(MAX_ROWS);
        let known = |value: Option<String>| value.unwrap_or_else(|| "-".to_owned());
        let row = |group: &Group| {
            vec![
                plain(shortened(&group.id, MAX_NAME_CHARS)),
                plain(shortened(&group.state, MAX_NAME_CHARS)),
                plain(known(group.members.map(number))),
                span(
                    known(group.lag.map(number)),
                    if group.stuck { Style::Red } else { Style::Plain },
                ),
                rate(group.records_per_second),
            ]
        };
        let headers = ["GROUP", "STATE", "MEMBERS", "LAG", "RECORDS/S"];
        let headers = &headers[..headers.len() - usize::from(!self.form.has_rates)];
        self.table(headers, &[2, 3, 4], shown.into_iter().map(row).collect(), groups.len());
    }

    /// Adds the topics that receive the most records.
    fn topics(&mut self, topics: &[Topic]) {
        let speed = |topic: &Topic| topic.records_per_second.unwrap_or_default();
        let mut busy: Vec<&Topic> =
            topics.iter().filter(|topic| !topic.internal && speed(topic) > 0.0).collect();
        busy.sort_by(|one, other| speed(other).total_cmp(&speed(one)));
        let row = |topic: &&Topic| {
            vec![
                plain(shortened(&topic.name, MAX_NAME_CHARS)),
                plain(number(topic.partitions.len())),
                rate(topic.records_per_second),
            ]
        };
        let rows = busy.iter().take(MAX_ROWS).map(row).collect();
        self.table(&["TOPIC", "PARTITIONS", "RECORDS/S"], &[1, 2], rows, busy.len());
    }

    fn unchecked(&mut self, survey: &Survey) {
        let mut reasons: Vec<&str> = Vec::new();
        for unchecked in &survey.unchecked {
            if !reasons.contains(&unchecked.reason.as_str()) {
                reasons.push(&unchecked.reason);
            }
        }
        if !reasons.is_empty() {
            self.text.push('\n');
        }
        for reason in reasons {
            let subjects = survey.unchecked.iter().filter(|it| it.reason == reason);
            let subjects = subjects.map(|it| it.subject).collect::<Vec<_>>().join(", ");
            self.line(&[span(format!("Not fully checked: {subjects} ({reason})."), Style::Dim)]);
        }
    }

    /// Adds a table with some of `total` rows. The columns `numeric` are aligned to the right.
    fn table(
        &mut self,
        headers: &[&str],
        numeric: &[usize],
        mut rows: Vec<Vec<Span>>,
        total: usize,
    ) {
        let shown = rows.len();
        if shown == 0 {
            return;
        }
        rows.insert(0, headers.iter().map(|header| span(header, Style::Bold)).collect());
        let width = |cell: &Span| cell.0.chars().count();
        let widths: Vec<usize> = (0..headers.len())
            .map(|column| rows.iter().map(|row| width(&row[column])).max().unwrap_or_default())
            .collect();
        self.text.push('\n');
        for row in rows {
            let mut spans = Vec::new();
            for (column, (cell, widest)) in row.into_iter().zip(&widths).enumerate() {
                let padding = plain(" ".repeat(widest - width(&cell)));
                spans.extend(if numeric.contains(&column) {
                    [padding, cell]
                } else {
                    [cell, padding]
                });
                spans.push(plain("  "));
            }
            self.line(&spans);
        }
        self.omitted(total, shown);
    }
}

/// Names the release of the nodes that respond, or the nodes of each release if they differ.
/// Returns `None` if no node reports one, as in a cluster of Kafka.
fn releases(survey: &Survey) -> Option<Span> {
    let brokers =
        survey.brokers.iter().filter(|it| it.state == BrokerState::Online).map(|it| it.id);
    let voters = survey.quorum.iter().flat_map(|quorum| &quorum.voters);
    let voters = voters.filter(|it| matches!(it.probe, Some(Ok(())))).filter_map(|it| it.id);
    let brokers = brokers.filter(|_| !survey.is_of_controllers);
    let mut nodes: BTreeMap<Option<&Release>, Vec<i32>> = BTreeMap::new();
    for id in brokers.chain(voters).collect::<BTreeSet<i32>>() {
        nodes.entry(survey.releases.get(&id)).or_default().push(id);
    }
    let name = |Release { version, commit }: &Release| {
        let commit = commit.as_ref().map_or_default(|it| format!(" ({it})"));
        shortened(&format!("kraftig {version}{commit}"), MAX_NAME_CHARS)
    };
    if nodes.len() <= 1 {
        return nodes.into_keys().next().flatten().map(name).map(plain);
    }
    let parts = nodes.iter().rev().map(|(release, ids)| {
        format!("{} on {}", release.map_or("not reported".to_owned(), name), subject("node", ids))
    });
    Some(span(parts.collect::<Vec<_>>().join("; "), Style::Yellow))
}

fn quorum(quorum: &Quorum) -> Span {
    let mut parts = vec![match quorum.leader_id.zip(quorum.leader_epoch) {
        Some((id, epoch)) => format!("leader {id} in epoch {epoch}"),
        None => "no leader".to_owned(),
    }];
    let mut style = if quorum.leader_id.is_some() { Style::Plain } else { Style::Red };
    for (state, text) in [
        (VoterState::Follower, "following"),
        (VoterState::NotFetching, "not fetching"),
        (VoterState::Running, "running"),
        (VoterState::Unreachable, "unreachable"),
    ] {
        let names = list(quorum.voters.iter().filter(|it| it.state == state).map(Voter::name));
        if !names.is_empty() {
            parts.push(format!("{names} {text}"));
            if state == VoterState::NotFetching {
                style = Style::Red;
            }
        }
    }
    span(parts.join("; "), style)
}

fn partitions(survey: &Survey) -> Option<Span> {
    let counts = survey.partitions?;
    if counts.total == 0 {
        return Some(plain("none"));
    }
    let total = format!("{} in {}", number(counts.total), count(survey.topics.len(), "topic"));
    let troubles = [
        (counts.offline, "offline"),
        (counts.under_min_isr, "below min.insync.replicas"),
        (counts.unwritable, "blocked"),
        (counts.unreadable, "unreadable in part"),
        (counts.under_replicated, "short of replicas"),
    ];
    let troubles = troubles.into_iter().filter(|(count, _)| *count > 0);
    let troubles: Vec<String> =
        troubles.map(|(count, what)| format!("{} {what}", number(count))).collect();
    Some(if troubles.is_empty() {
        plain(format!("{total}, all in sync"))
    } else {
        span(format!("{total}: {}", troubles.join(", ")), Style::Red)
    })
}

/// Returns `None` if no broker reports damage and scrubs.
fn damage(brokers: &[Broker]) -> Option<Span> {
    let all: Vec<Integrity> = brokers.iter().filter_map(|broker| broker.integrity).collect();
    let oldest_ms = all.iter().map(|it| it.scrub_age_ms).max()?;
    let sum = |value: fn(&Integrity) -> i64| all.iter().map(value).fold(0, i64::saturating_add);
    let damaged = sum(|it| it.damaged_replicas.into());
    let (repairs, set_aside) = (sum(|it| it.repairs), sum(|it| it.set_aside_bytes));
    let mut parts =
        vec![if damaged == 0 { "none found".to_owned() } else { count(damaged, "replica") }];
    parts.extend((repairs > 0).then(|| count(repairs, "repair")));
    parts.extend((set_aside > 0).then(|| format!("{} set aside", bytes(set_aside))));
    parts.push(match oldest_ms.filter(|_| all.iter().all(|it| it.scrub_age_ms.is_some())) {
        Some(ms) => format!("scrubbed {} ago", age(ms / 1000)),
        None => "not completely scrubbed yet".to_owned(),
    });
    let slowest = all.iter().filter_map(|it| it.scrub_percent).min();
    parts.extend(slowest.map(|percent| format!("a scrub is at {percent}%")));
    Some(span(parts.join("; "), if damaged == 0 { Style::Plain } else { Style::Red }))
}

fn age(seconds: i64) -> String {
    let units: [(&str, i64); 3] = [("d", 86_400), ("h", 3600), ("min", 60)];
    let (unit, size) = units.into_iter().find(|(_, size)| seconds / 2 >= *size).unwrap_or(("s", 1));
    format!("{} {unit}", number(seconds / size))
}

/// Describes the failed disks of a broker, or else the one with the least free space.
fn disks(broker: &Broker) -> Span {
    let (failed, all) = (broker.disks.iter().filter(|it| it.failed).count(), broker.disks.len());
    let spaces = broker.disks.iter().filter_map(|disk| disk.free_bytes.zip(disk.total_bytes));
    match spaces.min() {
        _ if failed > 0 => span(format!("{failed} of {all} failed"), Style::Red),
        _ if broker.disks.iter().any(|disk| disk.stalled) => span("stalled", Style::Red),
        Some((free, total)) => {
            let which = if all > 1 { format!(" (the fullest of {all})") } else { String::new() };
            plain(format!("{} of {} free{which}", bytes(free), bytes(total)))
        }
        None => plain("-"),
    }
}

fn rate(per_second: Option<f64>) -> Span {
    plain(match per_second {
        Some(rate) if rate > 0.0 && rate < 10.0 => format!("{rate:.1}"),
        Some(rate) => number(rate.round() as u64),
        None => "-".to_owned(),
    })
}
