"""Two instances of Windows.java in a streams group, and the check of their counts."""

from collections import Counter

from confluent_kafka.admin import NewTopic

from tests.faults.histories.application import OUT, Application, each_has_one_total
from tests.faults.histories.brokers import THREE_REPLICAS, start_with_topics
from tests.faults.histories.clients import PARTITIONS, TOPIC
from tests.harness.assertions import eq
from tests.harness.programs import KAFKA, run
from tests.harness.streams import describe, tasks_of
from tests.harness.waiting import LIMIT_S, until

GROUP, THREADS = "windows", 2
TASKS = [(id, partition) for id in "012" for partition in PARTITIONS]
STATEFUL = [task for task in TASKS if task[0] != "0"]
KEYS: dict = THREE_REPLICAS | {"auto.leader.rebalance.enable": "false", "group.streams.num.standby.replicas": 1}


class Windows(Application):
    """Starts the cluster too."""

    def __init__(self, cluster, transaction_timeout_ms):
        run(KAFKA, "install", "applications", limit=3 * LIMIT_S)
        start_with_topics(cluster, *(NewTopic(topic, len(PARTITIONS), 3) for topic in (TOPIC, OUT)))
        super().__init__(cluster, "Windows.java", str(transaction_timeout_ms))

    def await_progress(self):
        self.await_stable()
        super().await_progress()

    def await_stable(self):
        """Waits until the running instances have all tasks, and two of them also a standby for each store. Returns the coordinator and the group."""
        hosts = sorted(instance.directory.name for instance in self.instances * THREADS)
        groups = {}

        def stable():
            for instance in self.instances:
                instance.output()
            groups.update({node: describe(node, GROUP) for node in self.cluster.brokers.values() if node.alive()})
            return next(((node, group) for node, group in groups.items() if node.alive() and is_stable(group, hosts)), None)
        try:
            return until("the group is stable", stable, every_s=0.5)
        except AssertionError as error:
            raise AssertionError(f"{error}; {[group for group in groups.values() if not group['ErrorCode']]}") from None

    def check(self):
        numbers, totals, _ = self.finish()
        print(f"{len(numbers)} numbers")
        counted_once(numbers, totals)


def is_stable(group, hosts):
    """Whether the group is stable with the members on these hosts. Fails if its tasks are wrong."""
    if group["GroupState"] != "Stable" or sorted(member["UserEndpoint"]["Host"] for member in group["Members"]) != hosts:
        return False
    active, standby = ([(task, member["ProcessId"]) for member in group["Members"] for task in tasks_of(member["Assignment"][role])]
                       for role in ("ActiveTasks", "StandbyTasks"))
    eq(sorted(task for task, _ in active), TASKS, "the active tasks")
    eq(sorted(task for task, _ in standby), STATEFUL if len(set(hosts)) > 1 else [], "the standby tasks")
    eq(set(active) & set(standby), set(), "tasks that a process has in both roles")
    return True


def counted_once(numbers, totals):
    """Each number has exactly one count, which is one more than the previous count of its digit and window."""
    each_has_one_total(numbers, totals)
    counts = Counter()
    for number, window, count in (total.split(":") for total in totals):
        counts[number[-1], window] += 1
        eq(int(count), counts[number[-1], window], f"the count after {number} in the window {window}")
