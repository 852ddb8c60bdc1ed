//! Calls `kraftig client-metrics` as a user does, with a running node.

use super::*;

#[test]
fn subscriptions_are_changed_described_and_deleted() {
    let node = Node::start();
    let run = |flags: &str| node.run(&format!("client-metrics {flags}"));
    let ok = |text: &str| (text.to_owned(), 0);
    assert_eq!(run("--list"), ok("\n"));
    let alter = "--alter --name producers --interval 30000 --metrics org.apache.kafka.producer.";
    assert_eq!(run(alter), ok("Altered client metrics config for producers.\n"));
    assert_eq!(run("--list"), ok("producers\n"));
    let (described, _) = run("--describe --name producers");
    let mut lines: Vec<&str> = described.lines().collect();
    lines[1..].sort_unstable();
    let expected = ["  interval.ms=30000", "  metrics=org.apache.kafka.producer."];
    assert_eq!(lines[0], "Client metrics configs for producers are:");
    assert!(expected.iter().all(|line| lines.contains(line)), "{described}");
    assert_eq!(
        run("--describe --name others"),
        ok("The client metric resource others doesn't exist and doesn't have dynamic config.\n")
    );
    assert_eq!(run("--delete --name others").1, 1);
    let (wrong, status) = run("--alter --name producers --match no_such_key=x");
    assert!(wrong.starts_with("Error while executing client metrics command : "), "{wrong}");
    assert_eq!((wrong.lines().count(), status), (1, 1));
    assert_eq!(
        run("--delete --name producers"),
        ok("Deleted client metrics config for producers.\n")
    );
    assert_eq!(run("--list --json"), ok("[]\n"));
    let (generated, _) = run("--alter --generate-name --metrics org.apache.kafka.consumer.");
    assert_eq!(generated.len(), "Altered client metrics config for .\n".len() + 22);
    assert_eq!(run("--alter --metrics x"), (String::new(), 1));
}
