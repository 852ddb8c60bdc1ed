import java.util.ArrayList;
import java.util.Collection;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.TreeMap;
import java.util.TreeSet;
import java.util.function.Supplier;
import java.util.stream.Collectors;
import org.apache.kafka.common.Uuid;
import org.apache.kafka.common.message.ConsumerGroupHeartbeatRequestData;
import org.apache.kafka.common.protocol.Errors;
import org.apache.kafka.common.utils.Time;
import org.apache.kafka.coordinator.common.runtime.CoordinatorExecutor;
import org.apache.kafka.coordinator.common.runtime.CoordinatorMetadataDelta;
import org.apache.kafka.coordinator.common.runtime.CoordinatorMetadataImage;
import org.apache.kafka.coordinator.common.runtime.CoordinatorRecord;
import org.apache.kafka.coordinator.common.runtime.CoordinatorResult;
import org.apache.kafka.coordinator.group.GroupCoordinatorRecordHelpers;
import org.apache.kafka.coordinator.group.generated.*;

/**
 * Prints the responses and records of Kafka's coordinator for random consumers: `ConsumerGroups [CONVERSATIONS [LINES]]`.
 *
 * A line is an event, `=>`, its records and its response, `|`, and the running timers: `Sa` for the session of `a`, `Ra` for its rebalance
 * timeout. `spec/src/group/consumer/tests/golden.rs` reads them. Ids are single letters, which a small hash table keeps in order.
 *
 * Bugs that later releases have fixed are fixed here as well, or avoided: an empty group has the target assignment of its epoch
 * (KAFKA-20442), and a static member that is away has nothing to revoke (KAFKA-20641). In 1,500 conversations of 100 lines, one line
 * differed: a group that has dropped its only regular expression does not detect at once that it subscribes to nothing.
 */
public class ConsumerGroups extends GroupHarness {
    private final TreeMap<String, Integer> topics = new TreeMap<>();
    /** Deleted topics are not recreated, as they would need another id. */
    private final Set<String> deleted = new TreeSet<>();
    private Image image = new Image(0, Map.of());
    private final TreeMap<String, Client> clients = new TreeMap<>();
    /** The members, and whether each is away. */
    private final TreeMap<String, Boolean> members = new TreeMap<>();
    private Supplier<CoordinatorResult<Void, CoordinatorRecord>> search;
    private String searched;
    /** Whether the group has met a bug that is not fixed, which ends the conversation. */
    private boolean isWrong;
    private long now;
    private long version;
    private long offset;

    /** All members request the same assignor: Kafka does not detect that the majority has changed (KAFKA-20434). */
    private final String assignor;

    private static class Client {
        String instance;
        int epoch;
        Map<Uuid, Set<Integer>> owned = new TreeMap<>();
    }

    public static void main(String[] args) {
        int conversations = args.length > 0 ? Integer.parseInt(args[0]) : 25;
        int lines = args.length > 1 ? Integer.parseInt(args[1]) : 55;
        for (int conversation = 0; conversation < conversations; conversation++) {
            System.out.println("begin");
            ConsumerGroups groups = new ConsumerGroups(conversation);
            for (int line = 0; line < lines && !groups.isWrong; line++) {
                groups.step();
            }
        }
    }

    private ConsumerGroups(int seed) {
        super(seed, new TreeMap<>());
        assignor = random.nextInt(4) == 0 ? "range" : null;
        Time time = new Time() {
            @Override
            public long milliseconds() {
                return now;
            }

            @Override
            public long nanoseconds() {
                return now * 1_000_000;
            }

            @Override
            public void sleep(long ms) {
                throw new UnsupportedOperationException();
            }

            @Override
            public void waitObject(Object object, Supplier<Boolean> condition, long deadline) {
                throw new UnsupportedOperationException();
            }
        };
        createShard(Map.of(), time, new Searches());
        publish();
    }

    private class Searches implements CoordinatorExecutor<CoordinatorRecord> {
        @Override
        @SuppressWarnings("unchecked")
        public <R> boolean schedule(String key, TaskRunnable<R> task, TaskOperation<CoordinatorRecord, R> operation) {
            search = () -> {
                try {
                    R found = task.run();
                    searched = ((Map<String, org.apache.kafka.coordinator.group.modern.consumer.ResolvedRegularExpression>) found)
                        .entrySet().stream().sorted(Map.Entry.comparingByKey())
                        .map(entry -> entry.getKey() + "=" + String.join(",", new TreeSet<>(entry.getValue().topics())))
                        .collect(Collectors.joining(" "));
                    return operation.onComplete(found, null);
                } catch (Throwable e) {
                    throw new IllegalStateException(e);
                }
            };
            return true;
        }

        @Override
        public boolean isScheduled(String key) {
            return search != null;
        }

        @Override
        public void cancel(String key) {
            throw new UnsupportedOperationException();
        }
    }

    @Override
    void step() {
        int dice = random.nextInt(100);
        if (topics.isEmpty() || dice < 7) {
            changeTopics();
        } else if (dice < 11) {
            int ms = one(List.of(1000, 10_001, 600_001));
            now += ms;
            System.out.println("after " + ms);
        } else if (dice < 22 && search != null) {
            Supplier<CoordinatorResult<Void, CoordinatorRecord>> run = search;
            search = null;
            CoordinatorResult<Void, CoordinatorRecord> result = run.get();
            print("found " + searched, result.records(), null);
        } else if (dice < 26 && !running().isEmpty()) {
            String timer = one(List.copyOf(running().keySet()));
            CoordinatorResult<Void, CoordinatorRecord> result = timers.remove(running().get(timer)).generateRecords();
            String member = timer.substring(1);
            print((timer.startsWith("S") ? "session " : "revocation ") + member, result.records(), null);
        } else if (clients.isEmpty() || dice < 36 && clients.size() < 6) {
            join();
        } else {
            heartbeat(one(List.copyOf(clients.keySet())));
        }
    }

    private void changeTopics() {
        String topic = letter("tuvw");
        if (deleted.contains(topic)) {
            return;
        }
        int count = random.nextInt(8) == 0 ? 0 : Math.min(9, topics.getOrDefault(topic, 0) + 1 + random.nextInt(5));
        if (count == 0) {
            topics.remove(topic);
            deleted.add(topic);
        } else {
            topics.put(topic, count);
        }
        System.out.println("topic " + topic + " " + count);
        version++;
        publish();
    }

    private void publish() {
        Collection<Uuid> all = "tuvw".chars().mapToObj(letter -> new Uuid(0, letter)).toList();
        Image former = image;
        image = new Image(version, Map.copyOf(topics));
        shard.onNewMetadataImage(image, new CoordinatorMetadataDelta() {
            @Override
            public Collection<Uuid> createdTopicIds() {
                return all;
            }

            @Override
            public Collection<Uuid> changedTopicIds() {
                return all;
            }

            @Override
            public Set<Uuid> deletedTopicIds() {
                return deleted.stream().map(GroupHarness::topicId).collect(Collectors.toSet());
            }

            @Override
            public CoordinatorMetadataImage image() {
                return former;
            }
        });
    }

    private void join() {
        String id = letter("abcdefghijklmno");
        if (members.containsKey(id)) {
            return;
        }
        Client client = new Client();
        client.instance = random.nextInt(4) == 0 ? letter("xyz") : null;
        clients.put(id, client);
        joinAs(id, client);
    }

    private void joinAs(String id, Client client) {
        client.owned.clear();
        ConsumerGroupHeartbeatRequestData request = request(id, client).setMemberEpoch(0).setRebalanceTimeoutMs(1000)
            .setTopicPartitions(List.of());
        String words = subscribe(request) + (assignor == null ? "" : " assignor=" + assignor);
        send(id, client, request.setServerAssignor(assignor), words);
    }

    private void heartbeat(String id) {
        Client client = clients.get(id);
        ConsumerGroupHeartbeatRequestData request = request(id, client).setMemberEpoch(client.epoch);
        int dice = random.nextInt(100);
        if (dice < 5 || client.epoch == 0) {
            // A static member that joins twice is refused, which ends a Java client (apache/kafka#23542).
            if (client.instance == null) {
                joinAs(id, client);
            } else {
                clients.remove(id);
            }
            return;
        }
        if (dice < 12) {
            clients.remove(id);
            boolean away = client.instance != null && random.nextInt(3) > 0;
            send(id, client, request.setMemberEpoch(away ? -2 : -1), "");
            return;
        }
        String words = "";
        if (dice < 18) {
            request.setMemberEpoch(Math.max(1, client.epoch + random.nextInt(3) - 1));
        } else if (dice < 28) {
            words = subscribe(request);
        }
        if (random.nextInt(3) > 0) {
            request.setTopicPartitions(client.owned.entrySet().stream().map(entry -> new ConsumerGroupHeartbeatRequestData.TopicPartitions()
                .setTopicId(entry.getKey()).setPartitions(new ArrayList<>(entry.getValue()))).toList());
            words += " owned=" + (client.owned.isEmpty() ? "" : text(client.owned));
        }
        send(id, client, request, words);
    }

    private static ConsumerGroupHeartbeatRequestData request(String id, Client client) {
        return new ConsumerGroupHeartbeatRequestData().setGroupId(GROUP).setMemberId(id).setInstanceId(client.instance);
    }

    private String subscribe(ConsumerGroupHeartbeatRequestData request) {
        String words = "";
        int dice = assignor == null ? random.nextInt(10) : 0;
        if (dice < 7 || dice == 9) {
            List<String> names = "tuvw".chars().filter(t -> random.nextInt(3) > 0).mapToObj(t -> String.valueOf((char) t)).toList();
            names = names.isEmpty() && assignor != null ? List.of("t") : names;
            request.setSubscribedTopicNames(names);
            words += " topics=" + String.join(",", names);
        }
        if (dice >= 7) {
            String regex = one(List.of("", "[tu]", "t|v", ".*"));
            request.setSubscribedTopicRegex(regex);
            words += " regex=" + regex;
        }
        return words;
    }

    private void send(String id, Client client, ConsumerGroupHeartbeatRequestData request, String words) {
        String instance = client.instance == null ? "" : " instance=" + client.instance;
        String event = id + " " + request.memberEpoch() + words + instance;
        boolean searching = search != null;
        try {
            var result = shard.consumerGroupHeartbeat(context(1), request);
            var response = result.response();
            String outcome = String.valueOf(response.memberEpoch());
            Map<Uuid, Set<Integer>> assigned = null;
            if (response.assignment() != null) {
                assigned = byTopic(response.assignment().topicPartitions(), t -> t.topicId(), t -> t.partitions());
                outcome += " " + text(assigned);
            }
            // Some responses are lost.
            if (random.nextInt(10) > 0) {
                client.epoch = response.memberEpoch();
                client.owned = response.assignment() == null ? client.owned : assigned;
            }
            if (isStale(result.records())) {
                isWrong = true;
                return;
            }
            print(event + (!searching && search != null ? " searches" : ""), result.records(), outcome);
        } catch (org.apache.kafka.common.errors.ApiException e) {
            clients.remove(id);
            print(event, List.of(), text(Errors.forException(e)));
        }
    }

    /**
     * Whether an assignment was computed for a new or changed member without a new epoch. Kafka then uses the previous subscription type, and
     * can revoke all partitions of the other members.
     */
    private static boolean isStale(List<CoordinatorRecord> records) {
        Set<Class<?>> keys = records.stream().map(record -> record.key().getClass()).collect(Collectors.toSet());
        return keys.contains(ConsumerGroupMemberMetadataKey.class) && keys.contains(ConsumerGroupTargetAssignmentMetadataKey.class)
            && !keys.contains(ConsumerGroupMetadataKey.class);
    }

    private void print(String event, List<CoordinatorRecord> records, String outcome) {
        List<String> effects = new ArrayList<>();
        List<CoordinatorRecord> all = new ArrayList<>(records);
        int epoch = 0;
        for (int i = 0; i < all.size(); i++) {
            CoordinatorRecord record = all.get(i);
            if (record.value() != null && record.value().message() instanceof ConsumerGroupCurrentMemberAssignmentValue value
                && value.memberEpoch() == -2 && value.state() == 1) {
                value.setState((byte) 0);
            }
            if (record.value() != null && record.value().message() instanceof ConsumerGroupMetadataValue value) {
                epoch = value.epoch();
            }
            shard.replay(offset++, -1, (short) -1, record);
            String text = text(record);
            // The target of a static member that comes back under another id is written twice.
            if (!effects.contains(text)) {
                effects.add(text);
            }
            if (i == records.size() - 1 && members.isEmpty() && epoch > 0) {
                all.add(GroupCoordinatorRecordHelpers.newConsumerGroupTargetAssignmentEpochRecord(GROUP, epoch));
            }
        }
        if (outcome != null) {
            effects.add("answer " + outcome);
        }
        System.out.println(event + " => " + String.join(", ", effects) + " | " + String.join(" ", running().keySet()));
    }

    /** Returns the keys of the timers of current members, by their short names. */
    private TreeMap<String, String> running() {
        TreeMap<String, String> running = new TreeMap<>();
        members.forEach((id, isAway) -> timers.keySet().stream().filter(key -> key.endsWith("-" + id)).forEach(key -> {
            if (key.startsWith("session")) {
                running.put("S" + id, key);
            } else if (!isAway) {
                running.put("R" + id, key);
            }
        }));
        return running;
    }

    private String text(CoordinatorRecord record) {
        var key = record.key();
        var value = record.value() == null ? null : record.value().message();
        if (key instanceof ConsumerGroupMetadataKey) {
            var epoch = (ConsumerGroupMetadataValue) value;
            return String.format("epoch %d #%04x", epoch.epoch(), epoch.metadataHash() & 0xffff);
        } else if (key instanceof ConsumerGroupMemberMetadataKey member) {
            if (value == null) {
                members.remove(member.memberId());
                return "no member " + member.memberId();
            }
            members.putIfAbsent(member.memberId(), false);
            var about = (ConsumerGroupMemberMetadataValue) value;
            return "member " + member.memberId() + " " + String.join(",", about.subscribedTopicNames()) + "/" + about.subscribedTopicRegex()
                + (about.instanceId() == null ? "" : " instance " + about.instanceId())
                + (about.serverAssignor() == null ? "" : " " + about.serverAssignor()) + " " + about.rebalanceTimeoutMs();
        } else if (key instanceof ConsumerGroupTargetAssignmentMetadataKey) {
            return "target epoch " + ((ConsumerGroupTargetAssignmentMetadataValue) value).assignmentEpoch();
        } else if (key instanceof ConsumerGroupTargetAssignmentMemberKey member) {
            if (value == null) {
                return "no target " + member.memberId();
            }
            var topics = ((ConsumerGroupTargetAssignmentMemberValue) value).topicPartitions();
            return "target " + member.memberId() + " " + text(byTopic(topics, t -> t.topicId(), t -> t.partitions()));
        } else if (key instanceof ConsumerGroupCurrentMemberAssignmentKey member) {
            if (value == null) {
                return "no current " + member.memberId();
            }
            var current = (ConsumerGroupCurrentMemberAssignmentValue) value;
            members.put(member.memberId(), current.memberEpoch() == -2);
            String state = List.of("Stable", "UnrevokedPartitions", "UnreleasedPartitions").get(current.state());
            String revoking = text(byTopic(current.partitionsPendingRevocation()));
            return "current " + member.memberId() + " " + current.memberEpoch() + "<" + current.previousMemberEpoch() + " " + state + " "
                + text(byTopic(current.assignedPartitions())) + (revoking.equals("-") ? "" : " revoking " + revoking);
        } else if (key instanceof ConsumerGroupRegularExpressionKey regex) {
            if (value == null) {
                return "no regex " + regex.regularExpression();
            }
            List<String> names = ((ConsumerGroupRegularExpressionValue) value).topics();
            return "regex " + regex.regularExpression() + " " + (names.isEmpty() ? "-" : String.join(",", new TreeSet<>(names)));
        }
        throw new IllegalStateException(record.toString());
    }

    private static String text(Map<Uuid, Set<Integer>> partitions) {
        return partitions.isEmpty() ? "-" : partitions.entrySet().stream()
            .map(entry -> (char) entry.getKey().getLeastSignificantBits() + ":"
                + entry.getValue().stream().map(String::valueOf).collect(Collectors.joining()))
            .collect(Collectors.joining("+"));
    }

    private String letter(String letters) {
        int index = random.nextInt(letters.length());
        return letters.substring(index, index + 1);
    }
}
