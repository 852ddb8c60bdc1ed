"""The alert rules, with made-up samples. These tests need `promtool`, and no node."""

import json
import re

from tests.harness.programs import ROOT, run
from tests.operations.monitoring.files import FOLDER, RULES, alerts, metrics_in, queries, rules

PAGE = (ROOT / "docs" / "reference" / "metrics.md").read_text()
CONTROLLER, REPLICAS, CLEANER = "kafka_controller_kafkacontroller_", "kafka_server_replicamanager_", "kafka_log_logcleanermanager_"
ACTIVE = CONTROLLER + "activecontrollercount"
ERRORS = 'kafka_network_requestmetrics_errors_total{error="%s"}'
LOGINS = "kafka_server_socket_server_metrics_failed_authentication_total"
HANGING, UNSTABLE = REPLICAS + "partitionswithlatetransactionscount", "kafka_cluster_partition_laststableoffsetlag"
BACKLOG = "kafka_server_brokertopicmetrics_remotecopylagbytes"
EXPIRY, ISSUED = "kraftig_certificate_expiry_timestamp_seconds", "kraftig_certificate_start_timestamp_seconds"
LAG, STARTED = CONTROLLER + "lastappliedrecordlagms", "process_start_time_seconds"
AGE, SCRUBBED = "kraftig_log_scrub_age_seconds", "kraftig_log_scrubbed_bytes_total"
DAY, MIB = 86400, 1 << 20
STEP_MINUTES, HEALTHY_STEPS, STEPS = 2, 3, 25


def constant(value):
    return lambda _: value


def growing(start, per_minute):
    return lambda minutes: start + per_minute * minutes


# For each alert: a series, its healthy value, and its value by the minutes since the fault.
FAULTS = {
    "NodeDown": ("up", 1, constant(0)),
    "ProcessorsBusy": ("kafka_network_socketserver_networkprocessoravgidlepercent", 0.4, constant(0.2)),
    "FewFileDescriptors": ("process_open_fds", 800, constant(950)),
    "CertificateExpiresSoon": (EXPIRY, 31 * DAY, constant(29 * DAY)),
    "CertificateExpired": (EXPIRY, 31 * DAY, constant(0)),
    "NoActiveController": (ACTIVE, 1, constant(0)),
    "ControllerCutOff": (LAG, 400, growing(400, 60_000)),
    "BrokerFenced": (CONTROLLER + "fencedbrokercount", 0, constant(1)),
    "MetadataErrors": (CONTROLLER + "metadataerrorcount", 0, constant(1)),
    "BrokerMetadataErrors": ("kafka_server_broker_metadata_metrics_metadata_load_error_count", 0, constant(1)),
    "MetadataTrouble": ("kraftig_metadata_trouble", 0, constant(4)),
    "MetadataStalled": ("kraftig_metadata_stalled", 0, constant(1)),
    "PartitionsOffline": (CONTROLLER + "offlinepartitionscount", 0, constant(1)),
    "PartitionsUnderMinIsr": (REPLICAS + "underminisrpartitioncount", 0, constant(1)),
    "PartitionsUnderReplicated": (REPLICAS + "underreplicatedpartitions", 0, constant(1)),
    "UncleanElection": ("kafka_controller_controllerstats_uncleanleaderelections_total", 3, constant(4)),
    "DiskFailed": ("kafka_log_logmanager_offlinelogdirectorycount", 0, constant(1)),
    "DiskStalled": ("kraftig_disk_stalled", 0, constant(1)),
    "DiskFull": ('kraftig_disk_available_bytes{directory="small"}', 48 * MIB, constant(47 * MIB)),
    "DiskAlmostFull": ("kraftig_disk_size_bytes", 5000 * MIB, constant(11_000 * MIB)),
    "DiskFillsUp": ("kraftig_disk_available_bytes", 1000 * MIB, growing(1000 * MIB, -10 * MIB)),
    "CompactionFails": (CLEANER + "uncleanable_partitions_count", 0, lambda minutes: int(minutes % 6 == 0)),
    "CleanerStalled": (CLEANER + "time_since_last_run_ms", 15_000, growing(1_800_000, 60_000)),
    "DamageNoticed": ("kraftig_log_damages_total", 3, constant(4)),
    "DamageRemains": ("kraftig_log_damaged_replicas", 0, constant(1)),
    "NoIntactCopy": ("kraftig_log_replicas_without_donor", 0, constant(1)),
    "ReplicaWithheld": ("kraftig_log_withheld_replicas", 0, constant(1)),
    "CommittedRecordsCut": ("kraftig_log_cut_offsets_total", 3, constant(100)),
    "RecordsGivenUp": ("kraftig_log_given_up_offsets_total", 3, constant(100)),
    "ScrubOverdue": (AGE, 9 * 86400, constant(15 * 86400)),
    "UploadsFallBehind": (BACKLOG, 0, growing(1000, 100)),
    "StoreFails": ("kraftig_tiering_store_failing", 0, constant(1)),
    "StoreNotShared": ("kraftig_tiering_store_not_shared", 0, constant(1)),
    "RemoteObjectsMissing": ("kraftig_tiering_replicas_missing_objects", 0, constant(1)),
    "TieringWaits": ("kraftig_tiering_waiting_partitions", 0, constant(1)),
    "RemoteRecordsMissing": ("kraftig_tiering_partitions_with_gap", 0, constant(1)),
    "GroupFallsBehind": ("kafka_consumergroup_lag_sum", 50_000, growing(50_000, 100)),
    "TransactionHangs": (HANGING, 0, constant(1)),
    "ServerErrors": (ERRORS % "UNKNOWN_SERVER_ERROR", 3, growing(3, 1)),
    "StorageErrors": (ERRORS % "KAFKA_STORAGE_ERROR", 3, growing(3, 10)),
    "LoginsFail": (LOGINS, 3, growing(3, 10)),
}
# The time of these tests begins at 0.
HEALTHY = {series: value for series, value, _ in FAULTS.values()} | {
    "kafka_server_raft_metrics_current_epoch": 7, "process_max_fds": 1000, UNSTABLE: 2, STARTED: -DAY, ISSUED: -300 * DAY}
OTHER_CONTROLLER = [(LAG + '{job="kraftig",instance="two"}', 400)]


def case(name, faults, firing, others=()):
    """Returns a test for promtool: a healthy node gets `faults`, and at the end exactly the alerts `firing` must fire. `others` are further series."""
    def values(series):
        fault = faults.get(series, constant(HEALTHY.get(series)))
        healthy = [HEALTHY.get(series, 0)] * HEALTHY_STEPS
        return " ".join(map(str, healthy + [fault(step * STEP_MINUTES) for step in range(STEPS - HEALTHY_STEPS + 1)]))

    def labelled(series):
        metric, _, labels = series.rstrip("}").partition("{")
        return f'{metric}{{job="kraftig",instance="one",{labels}}}'

    inputs = [{"series": labelled(series), "values": values(series)} for series in HEALTHY | faults]
    inputs += [{"series": series, "values": f"{value}+0x{STEPS}"} for series, value in others]
    fired = 'count by (alertname) (count_over_time(ALERTS{alertstate="firing"}[1d]))'
    expected = [{"labels": f'{{alertname="Kraftig{alert}"}}', "value": 1} for alert in firing]
    check = {"expr": fired, "eval_time": f"{STEPS * STEP_MINUTES}m", "exp_samples": expected}
    return {"name": name, "interval": f"{STEP_MINUTES}m", "input_series": inputs, "promql_expr_test": [check]}


def promtool_test(directory, cases):
    file = directory / "test.yml"
    file.write_text(json.dumps({"rule_files": [str(RULES)], "evaluation_interval": f"{STEP_MINUTES}m", "tests": cases}))
    return run("promtool", "test", "rules", file, ok=False)


def test_each_alert_fires_for_its_fault_and_for_no_other(tmp_path):
    assert [alert.name for alert in alerts()] == [f"Kraftig{name}" for name in FAULTS]
    cases = [case(name, {series: fault}, [name], OTHER_CONTROLLER) for name, (series, _, fault) in FAULTS.items()]
    restart = {series: lambda minutes, series=series: 1 - HEALTHY[series] if minutes == 0 else HEALTHY[series]
               for series in ("up", ACTIVE, CONTROLLER + "fencedbrokercount", REPLICAS + "underreplicatedpartitions")}
    harmless = {
        ERRORS % "NOT_LEADER_OR_FOLLOWER": growing(0, 1000),
        ERRORS % "KAFKA_STORAGE_ERROR": growing(3, 1),
        LOGINS: growing(3, 1),
        "kafka_consumergroup_lag_sum": growing(50_000, -100),
        BACKLOG: growing(50_000, -100),
        "kraftig_tiering_store_failing": lambda minutes: int(minutes <= 5),
    }
    never_scrubbed = {SCRUBBED: constant(1), AGE: lambda minutes: "_" if minutes else "stale"}
    cases += [
        case("healthy", {}, []),
        case("a restart", restart, []),
        case("harmless changes", harmless, []),
        case("transactions with old timestamps complete", {HANGING: constant(1), UNSTABLE: lambda minutes: 90 - 10 * (minutes % 4)}, []),
        case("no upload ends", {BACKLOG: constant(1000)}, ["UploadsFallBehind"]),
        case("another program is down", {}, [], [('up{job="other"}', 0)]),
        case("no controller is scraped", {ACTIVE: lambda minutes: "_" if minutes else "stale"}, ["NoActiveController"]),
        case("two active controllers", {}, ["NoActiveController"], [(ACTIVE + '{job="kraftig",instance="two"}', 1), *OTHER_CONTROLLER]),
        case("a controller starts while it is cut off", {LAG: lambda minutes: "_" if minutes else "stale"}, ["ControllerCutOff"], OTHER_CONTROLLER),
        case("no controller writes records", {LAG: growing(400, 60_000)}, []),
        case("a short-lived certificate", {ISSUED: constant(-4 * DAY), EXPIRY: constant(3 * DAY)}, []),
        case("it is not renewed", {ISSUED: constant(-5 * DAY), EXPIRY: constant(2 * DAY)}, ["CertificateExpiresSoon"]),
        case("events between a start and the first scrape", {STARTED: constant(300)}, ["UncleanElection", "DamageNoticed", "CommittedRecordsCut", "RecordsGivenUp"]),
        case("a start without events", {STARTED: constant(300)} | {series: constant(0) for series in HEALTHY if series.endswith("_total")}, []),
        case("the first scrub does not end", never_scrubbed | {STARTED: constant(-15 * DAY)}, ["ScrubOverdue"]),
        case("the first scrub runs", never_scrubbed, []),
        case("an old process has scrubbed", {SCRUBBED: constant(1), STARTED: constant(-15 * DAY)}, []),
        case("an old controller has no scrub", {AGE: never_scrubbed[AGE], STARTED: constant(-15 * DAY)}, []),
        case("two clusters", {}, [], [(ACTIVE + '{job="kraftig-2"}', 1), ('kafka_server_raft_metrics_current_epoch{job="kraftig-2"}', 1)]),
    ]
    result = promtool_test(tmp_path, cases)
    assert result.returncode == 0, result.stdout + result.stderr


def test_detects_an_unexpected_alert(tmp_path):
    result = promtool_test(tmp_path, [case("wrong", {"up": constant(0)}, [])])
    assert result.returncode == 1 and "KraftigNodeDown" in result.stdout + result.stderr


def test_the_configuration_is_valid():
    run("promtool", "check", "config", FOLDER / "prometheus.yml")


def test_the_manual_lists_the_rules_of_the_file():
    section = PAGE.split("### Alerts")[1].split("\n#")[0]
    rows = [[cell.strip() for cell in line.split("|")[1:-1]] for line in section.splitlines() if line.startswith("|")][2:]
    assert rows == [[f"[{alert.name}](../{alert.link})", alert.severity, alert.after, alert.meaning, f"`{alert.condition}`"] for alert in alerts()]


def test_each_alert_links_a_section_of_the_troubleshooting_page():
    headings = re.findall(r"^#+ (.*)", (ROOT / "docs" / "troubleshooting.md").read_text(), re.M)
    links = {"troubleshooting.md#" + re.sub(r"[^\w -]", "", heading.lower()).replace(" ", "-") for heading in headings}
    assert {alert.link for alert in alerts()} - links == set()


def test_each_description_names_its_subject_with_labels_that_exist():
    labels_of = {metric: re.findall(r"`(\w+)`", labels) for metric, labels in re.findall(r"^\| `(\w+)` \|(.*?)\|", PAGE, re.M)}
    for rule in rules():
        of_series = {"instance", *(label for metric in metrics_in(rule["expr"]) for label in labels_of[metric])}
        named = set(re.findall(r"\$labels\.(\w+)", rule["annotations"]["description"]))
        assert named and named - {"job"} <= (set() if "by (job)" in rule["expr"] else of_series), rule["alert"]


def test_a_notification_has_its_values_and_a_link_to_the_configured_manual(tmp_path):
    def notification(external_labels, docs):
        labels = {"severity": "critical", "job": "kraftig", "instance": "one", "directory": "small"}
        annotations = {"summary": "Less than 48 MiB of a disk are available, so writes can fail",
                       "description": "The disk of small on one has only 47MiB available.",
                       "runbook_url": f"{docs}/troubleshooting.md#a-disk-is-full"}
        check = {"eval_time": "20m", "alertname": "KraftigDiskFull", "exp_alerts": [{"exp_labels": labels, "exp_annotations": annotations}]}
        series, _, fault = FAULTS["DiskFull"]
        return case(docs, {series: fault}, ["DiskFull"]) | {"external_labels": external_labels, "alert_rule_test": [check]}
    result = promtool_test(tmp_path, [notification({}, "docs"), notification({"kraftig_docs": "https://example.com/d"}, "https://example.com/d")])
    assert result.returncode == 0, result.stdout + result.stderr


def test_rules_and_dashboard_use_only_documented_metrics():
    """A test of the server compares the documented metrics with those of a node."""
    documented = set(re.findall(r"^\| `(\w+)` \|", PAGE, re.M))
    used = metrics_in(" ".join(queries() + [alert.condition for alert in alerts()]))
    assert used and used - documented == set()
