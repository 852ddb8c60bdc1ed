import java.net.InetAddress;
import java.util.ArrayList;
import java.util.Collection;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Random;
import java.util.Set;
import java.util.TreeMap;
import java.util.TreeSet;
import java.util.concurrent.TimeUnit;
import java.util.function.Supplier;
import java.util.stream.Collectors;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.Uuid;
import org.apache.kafka.common.message.ConsumerGroupHeartbeatRequestData;
import org.apache.kafka.common.protocol.Errors;
import org.apache.kafka.common.security.auth.KafkaPrincipal;
import org.apache.kafka.common.security.auth.SecurityProtocol;
import org.apache.kafka.common.utils.LogContext;
import org.apache.kafka.common.utils.Time;
import org.apache.kafka.coordinator.common.runtime.CoordinatorExecutor;
import org.apache.kafka.coordinator.common.runtime.CoordinatorMetadataDelta;
import org.apache.kafka.coordinator.common.runtime.CoordinatorMetadataImage;
import org.apache.kafka.coordinator.common.runtime.CoordinatorRecord;
import org.apache.kafka.coordinator.common.runtime.CoordinatorResult;
import org.apache.kafka.coordinator.common.runtime.CoordinatorTimer;
import org.apache.kafka.coordinator.group.GroupConfigManager;
import org.apache.kafka.coordinator.group.GroupCoordinatorConfig;
import org.apache.kafka.coordinator.group.GroupCoordinatorRecordHelpers;
import org.apache.kafka.coordinator.group.GroupCoordinatorShard;
import org.apache.kafka.coordinator.group.generated.*;
import org.apache.kafka.coordinator.group.metrics.GroupCoordinatorMetrics;
import org.apache.kafka.server.authorizer.AuthorizableRequestContext;
import org.apache.kafka.timeline.SnapshotRegistry;

/**
 * What stock Kafka's own coordinator says to random consumers, and what it records: `ConsumerGroups.java [CONVERSATIONS [LINES]]`.
 *
 * A line is an event, `=>`, its records and its answer, `|`, and the timers that run: `Sa` for the session of `a`, `Ra` for the time that
 * it has to give partitions up. `spec/src/group/consumer/tests/world.rs` reads them. Ids are single letters, which a small hash table
 * has in order.
 *
 * Bugs that later releases have mended are mended here as well, or are not met: an empty group has the target assignment of its epoch
 * (KAFKA-20442), and a static member that is away has nothing to give up (KAFKA-20641). In 1,500 conversations of 100 lines one line was
 * another: a group that has given up its only regular expression does not see at once that it reads nothing.
 */
public class ConsumerGroups {
    private static final String GROUP = "g";
    private static final GroupCoordinatorMetrics METRICS = new GroupCoordinatorMetrics();

    private final Random random;
    private final GroupCoordinatorShard shard;
    private final TreeMap<String, Integer> topics = new TreeMap<>();
    /** One that came back would have another id. */
    private final Set<String> deleted = new TreeSet<>();
    private Image image = new Image(0, Map.of());
    private final TreeMap<String, Client> clients = new TreeMap<>();
    /** The members, and whether each is away. */
    private final TreeMap<String, Boolean> members = new TreeMap<>();
    private final TreeMap<String, CoordinatorTimer.TimeoutOperation<Void, CoordinatorRecord>> timers = new TreeMap<>();
    private Supplier<CoordinatorResult<Void, CoordinatorRecord>> search;
    private String searched;
    /** Whether the group has met a bug that is not mended, which ends the conversation. */
    private boolean isWrong;
    private long now;
    private long version;
    private long offset;

    /** All members ask for the same assignor: stock Kafka does not see that most have changed their minds (KAFKA-20434). */
    private final String assignor;

    private static class Client {
        String instance;
        int epoch;
        Map<Uuid, Set<Integer>> owned = new TreeMap<>();
    }

    public static void main(String[] args) throws Exception {
        int conversations = args.length > 0 ? Integer.parseInt(args[0]) : 25;
        int lines = args.length > 1 ? Integer.parseInt(args[1]) : 55;
        for (int conversation = 0; conversation < conversations; conversation++) {
            System.out.println("begin");
            ConsumerGroups groups = new ConsumerGroups(new Random(conversation));
            for (int line = 0; line < lines && !groups.isWrong; line++) {
                groups.go();
            }
        }
    }

    private ConsumerGroups(Random random) {
        this.random = random;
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
        GroupCoordinatorConfig config = GroupCoordinatorConfig.fromProps(Map.of());
        GroupCoordinatorShard.Builder builder = new GroupCoordinatorShard.Builder(config, new GroupConfigManager(Map.of()));
        builder.withAuthorizerPlugin(Optional.empty());
        shard = builder.withLogContext(new LogContext()).withSnapshotRegistry(new SnapshotRegistry(new LogContext())).withTime(time)
            .withTimer(new Timers()).withExecutor(new Searches()).withCoordinatorMetrics(METRICS)
            .withTopicPartition(new TopicPartition("__consumer_offsets", 0)).build();
        publish();
    }

    private class Timers implements CoordinatorTimer<Void, CoordinatorRecord> {
        @Override
        public void schedule(String key, long delay, TimeUnit unit, boolean retry, TimeoutOperation<Void, CoordinatorRecord> operation) {
            timers.put(key, operation);
        }

        @Override
        public void schedule(String key, long delay, TimeUnit unit, boolean retry, long backoff,
                             TimeoutOperation<Void, CoordinatorRecord> operation) {
            timers.put(key, operation);
        }

        @Override
        public void scheduleIfAbsent(String key, long delay, TimeUnit unit, boolean retry,
                                     TimeoutOperation<Void, CoordinatorRecord> operation) {
            timers.putIfAbsent(key, operation);
        }

        @Override
        public void cancel(String key) {
            timers.remove(key);
        }

        @Override
        public boolean isScheduled(String key) {
            return timers.containsKey(key);
        }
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

    private void go() throws Exception {
        int dice = random.nextInt(100);
        if (topics.isEmpty() || dice < 7) {
            changeTopics();
        } else if (dice < 11) {
            int ms = List.of(1000, 10_001, 600_001).get(random.nextInt(3));
            now += ms;
            System.out.println("after " + ms);
        } else if (dice < 22 && search != null) {
            Supplier<CoordinatorResult<Void, CoordinatorRecord>> run = search;
            search = null;
            CoordinatorResult<Void, CoordinatorRecord> result = run.get();
            tell("found " + searched, result.records(), null);
        } else if (dice < 26 && !running().isEmpty()) {
            List<String> running = new ArrayList<>(running().keySet());
            String timer = running.get(random.nextInt(running.size()));
            CoordinatorResult<Void, CoordinatorRecord> result = timers.remove(running().get(timer)).generateRecords();
            String member = timer.substring(1);
            tell((timer.startsWith("S") ? "session " : "revocation ") + member, result.records(), null);
        } else if (clients.isEmpty() || dice < 36 && clients.size() < 6) {
            join();
        } else {
            List<String> ids = new ArrayList<>(clients.keySet());
            live(ids.get(random.nextInt(ids.size())));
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
                return deleted.stream().map(topic -> new Uuid(0, topic.charAt(0))).collect(Collectors.toSet());
            }

            @Override
            public CoordinatorMetadataImage image() {
                return former;
            }
        });
    }

    private void join() throws Exception {
        String id = letter("abcdefghijklmno");
        if (members.containsKey(id)) {
            return;
        }
        Client client = new Client();
        client.instance = random.nextInt(4) == 0 ? letter("xyz") : null;
        clients.put(id, client);
        joinAs(id, client);
    }

    private void joinAs(String id, Client client) throws Exception {
        client.owned.clear();
        ConsumerGroupHeartbeatRequestData request = request(id, client).setMemberEpoch(0).setRebalanceTimeoutMs(1000)
            .setTopicPartitions(List.of());
        String said = subscribe(request) + (assignor == null ? "" : " assignor=" + assignor);
        send(id, client, request.setServerAssignor(assignor), said);
    }

    private void live(String id) throws Exception {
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
        String said = "";
        if (dice < 18) {
            request.setMemberEpoch(Math.max(1, client.epoch + random.nextInt(3) - 1));
        } else if (dice < 28) {
            said = subscribe(request);
        }
        if (random.nextInt(3) > 0) {
            request.setTopicPartitions(client.owned.entrySet().stream().map(entry -> new ConsumerGroupHeartbeatRequestData.TopicPartitions()
                .setTopicId(entry.getKey()).setPartitions(new ArrayList<>(entry.getValue()))).toList());
            said += " owned=" + (client.owned.isEmpty() ? "" : text(client.owned));
        }
        send(id, client, request, said);
    }

    private static ConsumerGroupHeartbeatRequestData request(String id, Client client) {
        return new ConsumerGroupHeartbeatRequestData().setGroupId(GROUP).setMemberId(id).setInstanceId(client.instance);
    }

    private String subscribe(ConsumerGroupHeartbeatRequestData request) {
        String said = "";
        int dice = assignor == null ? random.nextInt(10) : 0;
        if (dice < 7 || dice == 9) {
            List<String> names = "tuvw".chars().filter(t -> random.nextInt(3) > 0).mapToObj(t -> String.valueOf((char) t)).toList();
            names = names.isEmpty() && assignor != null ? List.of("t") : names;
            request.setSubscribedTopicNames(names);
            said += " topics=" + String.join(",", names);
        }
        if (dice >= 7) {
            String regex = List.of("", "[tu]", "t|v", ".*").get(random.nextInt(4));
            request.setSubscribedTopicRegex(regex);
            said += " regex=" + regex;
        }
        return said;
    }

    private void send(String id, Client client, ConsumerGroupHeartbeatRequestData request, String said) throws Exception {
        String instance = client.instance == null ? "" : " instance=" + client.instance;
        String event = id + " " + request.memberEpoch() + said + instance;
        boolean searching = search != null;
        try {
            var result = shard.consumerGroupHeartbeat(new Context(), request);
            var response = result.response();
            String answer = String.valueOf(response.memberEpoch());
            TreeMap<Uuid, Set<Integer>> assigned = new TreeMap<>();
            if (response.assignment() != null) {
                response.assignment().topicPartitions().forEach(t -> assigned.put(t.topicId(), new TreeSet<>(t.partitions())));
                answer += " " + text(assigned);
            }
            // Some answers are lost.
            if (random.nextInt(10) > 0) {
                client.epoch = response.memberEpoch();
                client.owned = response.assignment() == null ? client.owned : assigned;
            }
            if (isStale(result.records())) {
                isWrong = true;
                return;
            }
            tell(event + (!searching && search != null ? " searches" : ""), result.records(), answer);
        } catch (org.apache.kafka.common.errors.ApiException e) {
            clients.remove(id);
            String error = List.of(Errors.forException(e).name().split("_")).stream()
                .map(word -> word.charAt(0) + word.substring(1).toLowerCase()).collect(Collectors.joining());
            tell(event, List.of(), error);
        }
    }

    /**
     * Whether an assignment was made for a member that is new, or has just changed its mind, without a new epoch. Stock Kafka then goes by
     * whether all members wanted the same before, and can take everything away from the others.
     */
    private static boolean isStale(List<CoordinatorRecord> records) {
        Set<Class<?>> keys = records.stream().map(record -> record.key().getClass()).collect(Collectors.toSet());
        return keys.contains(ConsumerGroupMemberMetadataKey.class) && keys.contains(ConsumerGroupTargetAssignmentMetadataKey.class)
            && !keys.contains(ConsumerGroupMetadataKey.class);
    }

    private void tell(String event, List<CoordinatorRecord> records, String answer) {
        List<String> told = new ArrayList<>();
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
            if (!told.contains(text)) {
                told.add(text);
            }
            if (i == records.size() - 1 && members.isEmpty() && epoch > 0) {
                all.add(GroupCoordinatorRecordHelpers.newConsumerGroupTargetAssignmentEpochRecord(GROUP, epoch));
            }
        }
        if (answer != null) {
            told.add("answer " + answer);
        }
        System.out.println(event + " => " + String.join(", ", told) + " | " + String.join(" ", running().keySet()));
    }

    /** The timers of members that there are, and their keys. */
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
        String no = value == null ? "no " : "";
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
            TreeMap<Uuid, Set<Integer>> partitions = new TreeMap<>();
            if (value != null) {
                ((ConsumerGroupTargetAssignmentMemberValue) value).topicPartitions()
                    .forEach(t -> partitions.put(t.topicId(), new TreeSet<>(t.partitions())));
            }
            return no + "target " + member.memberId() + (value == null ? "" : " " + text(partitions));
        } else if (key instanceof ConsumerGroupCurrentMemberAssignmentKey member) {
            if (value == null) {
                return "no current " + member.memberId();
            }
            var current = (ConsumerGroupCurrentMemberAssignmentValue) value;
            members.put(member.memberId(), current.memberEpoch() == -2);
            String state = List.of("Stable", "UnrevokedPartitions", "UnreleasedPartitions").get(current.state());
            String revoking = text(partitions(current.partitionsPendingRevocation()));
            return "current " + member.memberId() + " " + current.memberEpoch() + "<" + current.previousMemberEpoch() + " " + state + " "
                + text(partitions(current.assignedPartitions())) + (revoking.equals("-") ? "" : " revoking " + revoking);
        } else if (key instanceof ConsumerGroupRegularExpressionKey regex) {
            if (value == null) {
                return "no regex " + regex.regularExpression();
            }
            List<String> names = ((ConsumerGroupRegularExpressionValue) value).topics();
            return "regex " + regex.regularExpression() + " " + (names.isEmpty() ? "-" : String.join(",", new TreeSet<>(names)));
        }
        throw new IllegalStateException(record.toString());
    }

    private static Map<Uuid, Set<Integer>> partitions(List<ConsumerGroupCurrentMemberAssignmentValue.TopicPartitions> list) {
        TreeMap<Uuid, Set<Integer>> partitions = new TreeMap<>();
        list.forEach(t -> partitions.put(t.topicId(), new TreeSet<>(t.partitions())));
        return partitions;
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

    private record Topic(String name, int partitionCount) implements CoordinatorMetadataImage.TopicMetadata {
        @Override
        public Uuid id() {
            return new Uuid(0, name.charAt(0));
        }

        @Override
        public List<String> partitionRacks(int partition) {
            return new ArrayList<>();
        }
    }

    private record Image(long version, Map<String, Integer> topics) implements CoordinatorMetadataImage {
        @Override
        public Set<Uuid> topicIds() {
            return topics.keySet().stream().map(name -> new Uuid(0, name.charAt(0))).collect(Collectors.toSet());
        }

        @Override
        public Set<String> topicNames() {
            return topics.keySet();
        }

        @Override
        public Optional<TopicMetadata> topicMetadata(String name) {
            return Optional.ofNullable(topics.get(name)).map(count -> new Topic(name, count));
        }

        @Override
        public Optional<TopicMetadata> topicMetadata(Uuid id) {
            return topicMetadata(String.valueOf((char) id.getLeastSignificantBits()));
        }

        @Override
        public CoordinatorMetadataDelta emptyDelta() {
            return CoordinatorMetadataDelta.EMPTY;
        }

        @Override
        public boolean isEmpty() {
            return topics.isEmpty();
        }
    }

    private static class Context implements AuthorizableRequestContext {
        @Override
        public String listenerName() {
            return "";
        }

        @Override
        public SecurityProtocol securityProtocol() {
            return SecurityProtocol.PLAINTEXT;
        }

        @Override
        public KafkaPrincipal principal() {
            return KafkaPrincipal.ANONYMOUS;
        }

        @Override
        public InetAddress clientAddress() {
            return InetAddress.getLoopbackAddress();
        }

        @Override
        public int requestType() {
            return 68;
        }

        @Override
        public int requestVersion() {
            return 1;
        }

        @Override
        public String clientId() {
            return "";
        }

        @Override
        public int correlationId() {
            return 0;
        }
    }
}
