//! Tests of `html`.

use kraftig_checker::counterexample::Counterexample;
use kraftig_checker::html::{Escaped, of_check, of_live};
use kraftig_checker::report::liveness::{LiveReport, LivenessResult};
use kraftig_checker::report::{PropertyResult, Report, Subject, Verdict};
use kraftig_spec::model::{Diagram, Drawing, Lane, PathStep, Transit, Witness};

const HOSTILE: &str = "</script><script>alert(\"1\")</script> & '<b>";

fn counterexample(title: &str) -> Counterexample {
    let lanes = vec![Lane::node(HOSTILE), Lane::node("node 2"), Lane::other("committed")];
    let step = |value: &str| PathStep {
        action: format!("{HOSTILE}, answer lost; {HOSTILE} crashes"),
        message: Some((0, 1)),
        lanes: vec![
            vec![("role", value.to_owned())],
            vec![("log", format!("[{HOSTILE}]"))],
            vec![("", format!("{HOSTILE}{value}"))],
        ],
    };
    let drawing = Drawing::default().request(0, 1, HOSTILE, Transit::Lost).crash(0, HOSTILE);
    let steps = ["one", HOSTILE, "three", HOSTILE].map(|value| (step(value), drawing.clone()));
    Counterexample::new(title.to_owned(), HOSTILE.to_owned(), Diagram::new(lanes, steps.into()))
}

fn subject() -> Subject {
    let (network, bounds) = (HOSTILE.to_owned(), HOSTILE.to_owned());
    Subject { model: HOSTILE, network, bounds, mutants: vec![HOSTILE], ..Subject::default() }
}

fn check() -> String {
    of_check(&Report {
        subject: subject(),
        verdict: Verdict::new(HOSTILE, HOSTILE, 1),
        unique: 2,
        levels: vec![1, 1],
        properties: vec![PropertyResult { name: HOSTILE, status: HOSTILE, meaning: HOSTILE }],
        witnesses: vec![(Witness { name: HOSTILE, required: true }, 0)],
        counterexamples: vec![counterexample(HOSTILE)],
        ..Report::default()
    })
}

/// Returns a page for a liveness property with a counterexample of three steps, whose loop
/// begins after step `begins`.
fn live(begins: usize) -> String {
    let broken = Counterexample { begins: Some(begins), ..counterexample(HOSTILE) };
    of_live(&LiveReport {
        subject: subject(),
        verdict: Verdict::new("violated", HOSTILE, 1),
        properties: vec![LivenessResult { name: HOSTILE, status: "broken", pending: 1 }],
        counterexamples: vec![broken],
        ..LiveReport::default()
    })
}

#[test]
fn what_comes_from_the_model_is_text() {
    assert_eq!(
        Escaped("<a href=\"'&'\">").to_string(),
        "&lt;a href=&quot;&#39;&amp;&#39;&quot;&gt;"
    );
    for page in [check(), live(1), live(3)] {
        assert!(page.contains("&lt;/script&gt;&lt;script&gt;alert(&quot;1&quot;)"), "{page}");
        assert!(!page.contains("alert(\"") && !page.contains("<b>,"), "{page}");
        assert_eq!(page.matches("<script").count(), 1);
        assert_eq!(page.matches("</script").count(), 1);
    }
}

#[test]
fn nothing_is_fetched() {
    for page in [check(), live(1)] {
        for word in ["http:", "https:", "://", " src=", "@import", "url("] {
            let found = page.find(word).map(|at| &page[at..page.len().min(at + 60)]);
            assert_eq!(found, None, "{word}");
        }
    }
}

#[test]
fn a_step_shows_what_it_changes_and_from_what() {
    let page = check();
    let (start, step) = page.split_once("data-step=\"1\">\n<p class").expect("two steps");
    assert!(!start.contains("<del>"));
    assert!(
        step.contains("role</th><td><span class=\"old\"><del>one</del> → </span><ins>&lt;/script")
    );
}

#[test]
fn a_loop_is_marked_where_it_begins_and_where_it_closes() {
    let turns = |page: &str| {
        let details = page.split("<div class=\"details\"").skip(1);
        details.map(|step| step.contains("<p class=\"turn\">")).collect::<Vec<_>>()
    };
    let page = live(1);
    assert!(
        page.contains(" data-begins=\"1\">") && page.contains("left:calc(100% * 1 / 3)"),
        "{page}"
    );
    assert_eq!(turns(&page), [false, true, false, true]);
    assert_eq!(page.matches("class=\"banner turn\"").count(), 2);
    assert_eq!(page.matches("class=\"around\"").count(), 1);
    // The behaviour ends, so there is no loop.
    let page = live(3);
    assert!(!page.contains("data-begins=") && !page.contains("class=\"around\""), "{page}");
    assert_eq!(turns(&page), [false, false, false, true]);
    assert_eq!(turns(&check()), [false; 4]);
}
