import java.lang.reflect.Proxy;
import java.net.InetAddress;
import java.nio.ByteBuffer;
import java.security.Provider;
import java.security.SecureRandomSpi;
import java.security.Security;
import java.util.ArrayList;
import java.util.Collection;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Random;
import java.util.Set;
import java.util.TreeMap;
import java.util.TreeSet;
import java.util.UUID;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeUnit;
import java.util.function.Supplier;
import java.util.regex.Pattern;
import java.util.stream.Collectors;
import org.apache.kafka.clients.consumer.ConsumerPartitionAssignor.Assignment;
import org.apache.kafka.clients.consumer.ConsumerPartitionAssignor.Subscription;
import org.apache.kafka.clients.consumer.internals.ConsumerProtocol;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.Uuid;
import org.apache.kafka.common.message.ConsumerGroupHeartbeatRequestData;
import org.apache.kafka.common.message.HeartbeatRequestData;
import org.apache.kafka.common.message.JoinGroupRequestData;
import org.apache.kafka.common.message.JoinGroupRequestData.JoinGroupRequestProtocol;
import org.apache.kafka.common.message.JoinGroupResponseData;
import org.apache.kafka.common.message.LeaveGroupRequestData;
import org.apache.kafka.common.message.LeaveGroupRequestData.MemberIdentity;
import org.apache.kafka.common.message.SyncGroupRequestData;
import org.apache.kafka.common.message.SyncGroupRequestData.SyncGroupRequestAssignment;
import org.apache.kafka.common.message.SyncGroupResponseData;
import org.apache.kafka.common.protocol.Errors;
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
import org.apache.kafka.coordinator.group.GroupCoordinatorShard;
import org.apache.kafka.coordinator.group.classic.ClassicGroup;
import org.apache.kafka.coordinator.group.generated.*;
import org.apache.kafka.coordinator.group.metrics.GroupCoordinatorMetrics;
import org.apache.kafka.server.authorizer.AuthorizableRequestContext;
import org.apache.kafka.timeline.SnapshotRegistry;

/**
 * What stock Kafka's own coordinator makes of random groups whose members speak the classic protocol, the consumer protocol or both.
 *
 * Behind `>` is what reaches the group, in the words of `spec/src/group/test_scripts.rs`; below it are the answers and the records, sorted, then which
 * protocol the group has, and its members. Each conversation ends with an empty line. An argument is the number of conversations.
 */
public class MixedGroups implements CoordinatorTimer<Void, CoordinatorRecord> {
    static {
        System.setProperty("log4j2.level", "OFF");
    }

    private static final String GROUP = "g";
    private static final Ids IDS = new Ids();
    private static final GroupCoordinatorMetrics METRICS = new GroupCoordinatorMetrics();

    private final Random random;
    private final GroupCoordinatorShard shard;
    private final Map<String, TimeoutOperation<Void, CoordinatorRecord>> timers = new TreeMap<>();
    private final List<String> happened = new ArrayList<>();
    private final TreeMap<String, Client> clients = new TreeMap<>();
    private final Map<String, String> names = new TreeMap<>();
    private Client joining;
    private String state = "";
    private Set<String> members = Set.of();
    private int caller = 0;

    /** A consumer, and what it believes. */
    private static class Client {
        String name;
        String id = "";
        String instance;
        boolean isModern;
        /** Whether it gives up all partitions before it joins a rebalance. */
        boolean isEager;
        String topics;
        String owned = "";
        int generation;
        boolean leads;
    }

    /** Java's UUIDs, so that a hash map has them in the order of their names. */
    private static class Ids extends SecureRandomSpi {
        private Random random = new Random(0);
        private String prefix = "";
        private int bucket = 0;

        @Override
        protected void engineNextBytes(byte[] bytes) {
            do {
                random.nextBytes(bytes);
            } while (bytes.length == 16 && !fits(bytes));
        }

        private boolean fits(byte[] bytes) {
            long most = 0;
            long least = 0;
            for (int i = 0; i < 8; i++) {
                most = most << 8 | bytes[i] & 0xff;
                least = least << 8 | bytes[i + 8] & 0xff;
            }
            UUID id = new UUID(most & ~0xf000L | 0x4000L, least & 0x3fffffffffffffffL | 0x8000000000000000L);
            // In a group of the consumer protocol an id is written another way.
            Uuid alone = new Uuid(id.getMostSignificantBits(), id.getLeastSignificantBits());
            int hash = (prefix.isEmpty() ? alone.toString() : prefix + id).hashCode();
            return ((hash ^ hash >>> 16) & 15) == bucket;
        }

        @Override
        protected void engineSetSeed(byte[] seed) { }

        @Override
        protected byte[] engineGenerateSeed(int count) {
            return new byte[count];
        }
    }

    private static class Known extends Provider {
        Known() {
            super("Known", "1", "random numbers that are known");
            putService(new Service(this, "SecureRandom", "Known", Ids.class.getName(), null, null) {
                @Override
                public Object newInstance(Object parameter) {
                    return IDS;
                }
            });
        }
    }

    public static void main(String[] args) {
        Security.insertProviderAt(new Known(), 1);
        int count = args.length > 0 ? Integer.parseInt(args[0]) : 40;
        for (int seed = 0; seed < count; seed++) {
            MixedGroups groups = new MixedGroups(seed);
            for (int step = 0; step < 30; step++) {
                groups.step();
            }
            System.out.println();
        }
    }

    private MixedGroups(int seed) {
        random = new Random(seed);
        IDS.random = new Random(seed);
        CoordinatorExecutor<CoordinatorRecord> executor = new CoordinatorExecutor<>() {
            @Override
            public <R> boolean schedule(String key, TaskRunnable<R> task, TaskOperation<CoordinatorRecord, R> operation) {
                return false;
            }

            @Override
            public boolean isScheduled(String key) {
                return false;
            }

            @Override
            public void cancel(String key) { }
        };
        GroupCoordinatorShard.Builder builder = new GroupCoordinatorShard.Builder(GroupCoordinatorConfig.fromProps(Map.of()), new GroupConfigManager(Map.of()));
        builder.withAuthorizerPlugin(Optional.empty());
        builder.withLogContext(new LogContext()).withSnapshotRegistry(new SnapshotRegistry(new LogContext())).withTime(Time.SYSTEM).withTimer(this)
            .withExecutor(executor).withCoordinatorMetrics(METRICS).withTopicPartition(new TopicPartition("__consumer_offsets", 0));
        shard = builder.build();
        shard.onLoaded(new Image());
        describe();
    }

    private void describe() {
        var classic = shard.describeGroups(context(5), List.of(GROUP), Long.MAX_VALUE).get(0);
        state = classic.groupState();
        members = classic.members().stream().map(member -> name(member.memberId())).collect(Collectors.toCollection(TreeSet::new));
        var modern = shard.consumerGroupDescribe(List.of(GROUP), Long.MAX_VALUE).get(0);
        if (modern.errorCode() == 0) {
            state = "consumers";
            members = modern.members().stream().map(member -> name(member.memberId())).collect(Collectors.toCollection(TreeSet::new));
        }
    }

    private void step() {
        Client client = clients.isEmpty() ? null : one(List.copyOf(clients.values()));
        int dice = random.nextInt(100);
        if (client == null || dice < 15 && clients.size() < 4) {
            join();
        } else if (dice < 20) {
            leave(client);
        } else if (dice < 23 || state.equals("PreparingRebalance") && dice < 50) {
            fire();
        } else if (client.isModern) {
            live(client, client.generation);
        } else if (members.isEmpty() && state.equals("consumers") && !client.id.isEmpty()) {
            // The answer would be right, and the group gone without a record.
            clients.remove(client.name);
        } else if (client.generation < 0 || random.nextInt(8) == 0) {
            joinAgain(client);
        } else if (random.nextInt(3) > 0) {
            sync(client);
        } else {
            heartbeat(client);
        }
    }

    private void join() {
        Client client = new Client();
        char letter = 'a';
        while (clients.containsKey(String.valueOf(letter)) || members.contains(String.valueOf(letter))) {
            letter++;
        }
        client.name = String.valueOf(letter);
        client.topics = one(List.of("t", "t", "t,u", "u"));
        client.isModern = random.nextInt(2) == 0;
        client.isEager = random.nextInt(2) == 0;
        client.instance = random.nextInt(5) == 0 ? one(List.of("i", "j")) : null;
        Client former = clients.values().stream().filter(other -> client.instance != null && client.instance.equals(other.instance)).findFirst().orElse(null);
        if (former != null) {
            // A consumer that has not left keeps its place, and a downgrade needs no rebalance there.
            if (former.isModern || former.generation < 0) {
                return;
            }
        }
        if (client.instance != null) {
            // Other topics need no rebalance there (KAFKA-12759).
            client.topics = client.instance.equals("i") ? "t" : "t,u";
        }
        if (client.isModern) {
            // What members read is forgotten there when a rebalance is cut short.
            if (state.equals("PreparingRebalance") || state.equals("CompletingRebalance")) {
                return;
            }
            client.id = client.name;
            names.values().removeIf(client.name::equals);
            names.put(client.id, client.name);
        }
        if (former != null) {
            clients.remove(former.name);
        }
        clients.put(client.name, client);
        if (client.isModern) {
            live(client, 0);
        } else {
            IDS.prefix = state.equals("consumers") && !members.isEmpty() ? "" : (client.instance == null ? "client" : client.instance) + "-";
            IDS.bucket = letter & 15;
            client.generation = -1;
            joinAgain(client);
        }
    }

    private void joinAgain(Client client) {
        if (client.isEager) {
            client.owned = "";
        }
        if (client.id.isEmpty()) {
            joining = client;
        }
        JoinGroupRequestData request = new JoinGroupRequestData().setGroupId(GROUP).setMemberId(client.id).setGroupInstanceId(client.instance)
            .setProtocolType("consumer").setSessionTimeoutMs(10_000).setRebalanceTimeoutMs(60_000);
        List<TopicPartition> owned = partitions(client.owned);
        Subscription subscription = new Subscription(List.of(client.topics.split(",")), null, owned, -1, Optional.empty());
        byte[] metadata = array(ConsumerProtocol.serializeSubscription(subscription));
        request.protocols().add(new JoinGroupRequestProtocol().setName("range").setMetadata(metadata));
        int asked = ++caller;
        int version = client.id.isEmpty() && random.nextInt(2) == 0 ? 3 : 5;
        String said = asked + " join" + (client.id.isEmpty() ? "" : " " + client.name) + (version == 3 ? " old" : "")
            + (client.id.isEmpty() ? " new=" + client.name : "") + word(" static=", client.instance) + " range=" + client.topics + "/" + client.owned;
        CompletableFuture<JoinGroupResponseData> future = new CompletableFuture<>();
        future.thenAccept(response -> {
            Errors error = Errors.forCode(response.errorCode());
            String member = name(response.memberId());
            if (error != Errors.NONE) {
                happened.add((asked + " " + tell(error) + " " + member).trim());
                failed(client, error);
                return;
            }
            client.id = response.memberId();
            client.generation = response.generationId();
            client.leads = response.leader().equals(client.id);
            String leader = response.leader().isEmpty() ? "no leader" : name(response.leader()) + " leads";
            String known = response.members().stream().map(one -> ", " + name(one.memberId()) + "=" + subscription(one.metadata())).sorted().collect(Collectors.joining());
            happened.add(asked + " " + member + " is in " + client.generation + " " + response.protocolName() + ", " + leader + known);
        });
        client.generation = -1;
        attempt(asked, client, () -> shard.classicGroupJoin(context(version), request, future));
        said(said);
    }

    private void failed(Client client, Errors error) {
        client.generation = -1;
        if (error != Errors.MEMBER_ID_REQUIRED && error != Errors.REBALANCE_IN_PROGRESS) {
            clients.remove(client.name, client);
        }
    }

    private void attempt(int asked, Client client, Supplier<CoordinatorResult<?, CoordinatorRecord>> call) {
        try {
            done(call.get());
        } catch (RuntimeException e) {
            Errors error = Errors.forException(e);
            happened.add(asked + " " + tell(error));
            failed(client, error);
        }
    }

    private void sync(Client client) {
        SyncGroupRequestData request = new SyncGroupRequestData().setGroupId(GROUP).setMemberId(client.id).setGroupInstanceId(client.instance)
            .setGenerationId(client.generation);
        StringBuilder words = new StringBuilder();
        if (client.leads) {
            Map<String, String> assigned = new TreeMap<>();
            int next = 0;
            List<String> all = List.copyOf(members);
            for (String partition : List.of("t0", "t1", "t2", "t3", "u0", "u1")) {
                String member = all.isEmpty() ? client.name : all.get(next++ % all.size());
                String before = assigned.getOrDefault(member, "");
                boolean same = before.contains(partition.substring(0, 1));
                assigned.put(member, before + (same ? partition.substring(1) : (before.isEmpty() ? "" : ",") + partition));
            }
            assigned.forEach((member, partitions) -> {
                words.append(" ").append(member).append("=").append(partitions);
                byte[] assignment = array(ConsumerProtocol.serializeAssignment(new Assignment(partitions(partitions))));
                request.assignments().add(new SyncGroupRequestAssignment().setMemberId(id(member)).setAssignment(assignment));
            });
        }
        int asked = ++caller;
        String said = asked + " sync " + client.name + " " + client.generation + word(" static=", client.instance) + words;
        CompletableFuture<SyncGroupResponseData> future = new CompletableFuture<>();
        future.thenAccept(response -> {
            Errors error = Errors.forCode(response.errorCode());
            if (error != Errors.NONE) {
                happened.add(asked + " " + tell(error));
                failed(client, error);
                return;
            }
            client.owned = assignment(response.assignment());
            happened.add(asked + " reads " + (client.owned.isEmpty() ? "nothing" : client.owned));
        });
        attempt(asked, client, () -> shard.classicGroupSync(context(5), request, future));
        said(said);
    }

    private void heartbeat(Client client) {
        HeartbeatRequestData request = new HeartbeatRequestData().setGroupId(GROUP).setMemberId(client.id).setGroupInstanceId(client.instance)
            .setGenerationId(client.generation);
        int asked = ++caller;
        String said = asked + " heartbeat " + client.name + " " + client.generation + word(" static=", client.instance);
        attempt(asked, client, () -> {
            var result = shard.classicGroupHeartbeat(context(4), request);
            Errors error = Errors.forCode(result.response().errorCode());
            happened.add(asked + " " + (error == Errors.NONE ? "ok" : tell(error)));
            if (error != Errors.NONE) {
                failed(client, error);
            }
            return result;
        });
        said(said);
    }

    private void live(Client client, int epoch) {
        ConsumerGroupHeartbeatRequestData request = new ConsumerGroupHeartbeatRequestData().setGroupId(GROUP).setMemberId(client.id)
            .setInstanceId(client.instance).setMemberEpoch(epoch).setRebalanceTimeoutMs(60_000);
        String said = " live " + client.name + " " + epoch + word(" static=", client.instance);
        if (epoch >= 0 && (epoch == 0 || random.nextInt(2) == 0)) {
            client.owned = epoch == 0 ? "" : client.owned;
            Map<String, List<Integer>> owned = partitions(client.owned).stream()
                .collect(Collectors.groupingBy(TopicPartition::topic, TreeMap::new, Collectors.mapping(TopicPartition::partition, Collectors.toList())));
            request.setTopicPartitions(owned.entrySet().stream().map(entry -> new ConsumerGroupHeartbeatRequestData.TopicPartitions()
                .setTopicId(new Uuid(0, entry.getKey().charAt(0))).setPartitions(entry.getValue())).toList());
            said += " owned=" + client.owned;
        }
        if (epoch == 0) {
            request.setSubscribedTopicNames(List.of(client.topics.split(",")));
            said += " topics=" + client.topics;
        }
        int asked = ++caller;
        attempt(asked, client, () -> {
            var result = shard.consumerGroupHeartbeat(context(1), request);
            var response = result.response();
            client.generation = response.memberEpoch();
            String answer = asked + " " + client.name + " is in " + response.memberEpoch();
            if (response.assignment() != null) {
                TreeMap<Uuid, Set<Integer>> assigned = new TreeMap<>();
                response.assignment().topicPartitions().forEach(t -> assigned.put(t.topicId(), new TreeSet<>(t.partitions())));
                client.owned = text(assigned).replace("nothing", "");
                answer += ", reads " + text(assigned);
            }
            happened.add(answer);
            return result;
        });
        if (epoch < 0) {
            clients.remove(client.name, client);
        }
        said(asked + said);
    }

    private void leave(Client client) {
        if (client.isModern) {
            live(client, -1);
            return;
        }
        if (client.generation < 0) {
            return;
        }
        LeaveGroupRequestData request = new LeaveGroupRequestData().setGroupId(GROUP);
        request.members().add(new MemberIdentity().setMemberId(client.id).setGroupInstanceId(client.instance));
        int asked = ++caller;
        attempt(asked, client, () -> {
            var result = shard.classicGroupLeave(context(5), request);
            Errors error = Errors.forCode(result.response().members().get(0).errorCode());
            happened.add(asked + " " + (client.instance == null ? client.name : client.instance) + " " + (error == Errors.NONE ? "left" : tell(error)));
            return result;
        });
        clients.remove(client.name, client);
        said(asked + " leave " + client.name + word(" static=", client.instance));
    }

    private void fire() {
        if (timers.isEmpty()) {
            return;
        }
        String key = timers.containsKey("join-" + GROUP) ? "join-" + GROUP : one(List.copyOf(timers.keySet()));
        String event = "join";
        if (!key.equals("join-" + GROUP)) {
            String id = key.substring(key.indexOf("-" + GROUP + "-") + 3);
            String name = name(id);
            if (!names.containsKey(id) || !members.contains(name) || key.startsWith("session") != state.equals("consumers") && !key.startsWith("sync")) {
                timers.remove(key);
                return;
            }
            event = (key.startsWith("sync") ? "revocation " : "session ") + name;
        }
        done(timers.remove(key).generateRecords());
        said("fire " + event);
    }

    private void done(CoordinatorResult<?, CoordinatorRecord> result) {
        for (CoordinatorRecord record : result.records()) {
            if (result.replayRecords()) {
                shard.replay(0, -1, (short) -1, record);
            }
            String told = text(record);
            if (told != null) {
                happened.add(told);
            }
        }
        if (result.appendFuture() != null) {
            result.appendFuture().complete(null);
        }
    }

    private void said(String event) {
        String before = state;
        describe();
        if (before.equals("consumers") && state.equals("PreparingRebalance")) {
            // Any member leads a group that comes from the consumer protocol.
            String leader = members.iterator().next();
            happened.replaceAll(told -> told.startsWith("write") ? told.replaceFirst("[a-z] leads", leader + " leads") : told);
            try {
                var manager = GroupCoordinatorShard.class.getDeclaredField("groupMetadataManager");
                manager.setAccessible(true);
                var groups = manager.get(shard);
                var find = groups.getClass().getDeclaredMethod("classicGroup", String.class, long.class);
                find.setAccessible(true);
                ((ClassicGroup) find.invoke(groups, GROUP, Long.MAX_VALUE)).setLeaderId(Optional.of(id(leader)));
            } catch (ReflectiveOperationException e) {
                throw new IllegalStateException(e);
            }
        }
        System.out.println("> " + event);
        happened.replaceAll(this::named);
        if (members.isEmpty()) {
            // An empty group has the target assignment of its epoch (KAFKA-20442).
            happened.removeIf(told -> told.startsWith("targets of"));
        }
        // Some records are written twice.
        TreeSet<String> sorted = new TreeSet<>(happened);
        happened.clear();
        happened.addAll(sorted);
        happened.add(state + members.stream().map(member -> " " + member).collect(Collectors.joining()));
        System.out.println(String.join("; ", happened));
        happened.clear();
        clients.values().removeIf(client -> client.isModern && !members.contains(client.name));
    }

    private String text(CoordinatorRecord record) {
        var key = record.key();
        var value = record.value() == null ? null : record.value().message();
        if (key instanceof GroupMetadataKey) {
            if (value == null) {
                return "no classic group";
            }
            var group = (GroupMetadataValue) value;
            StringBuilder told = new StringBuilder("write " + group.generation());
            if (group.protocol() != null && group.leader() != null) {
                told.append(" ").append(group.protocol()).append(", ").append(name(group.leader())).append(" leads");
            }
            group.members().stream().map(member -> ", " + name(member.memberId()) + " reads " + (member.assignment().length == 0 ? "nothing"
                : assignment(member.assignment()).isEmpty() ? "nothing" : assignment(member.assignment()))).sorted().forEach(told::append);
            return told.toString();
        } else if (key instanceof ConsumerGroupMetadataKey) {
            return value == null ? "no consumer group" : "epoch " + ((ConsumerGroupMetadataValue) value).epoch();
        } else if (key instanceof ConsumerGroupMemberMetadataKey member) {
            String name = name(member.memberId());
            return value == null ? "no " + name
                : name + " speaks " + (((ConsumerGroupMemberMetadataValue) value).classicMemberMetadata() == null ? "consumer" : "classic");
        } else if (key instanceof ConsumerGroupTargetAssignmentMetadataKey) {
            return value == null ? "no targets" : "targets of " + ((ConsumerGroupTargetAssignmentMetadataValue) value).assignmentEpoch();
        } else if (key instanceof ConsumerGroupTargetAssignmentMemberKey member) {
            TreeMap<Uuid, Set<Integer>> partitions = new TreeMap<>();
            if (value == null) {
                return "no target of " + name(member.memberId());
            }
            ((ConsumerGroupTargetAssignmentMemberValue) value).topicPartitions().forEach(t -> partitions.put(t.topicId(), new TreeSet<>(t.partitions())));
            return name(member.memberId()) + " is to read " + text(partitions);
        } else if (key instanceof ConsumerGroupCurrentMemberAssignmentKey member) {
            if (value == null) {
                return name(member.memberId()) + " reads nothing";
            }
            var current = (ConsumerGroupCurrentMemberAssignmentValue) value;
            String revoking = text(partitions(current.partitionsPendingRevocation()));
            return name(member.memberId()) + " in " + current.memberEpoch() + " reads " + text(partitions(current.assignedPartitions()))
                + (revoking.equals("nothing") ? "" : " gives up " + revoking);
        }
        return null;
    }

    private static Map<Uuid, Set<Integer>> partitions(List<ConsumerGroupCurrentMemberAssignmentValue.TopicPartitions> list) {
        TreeMap<Uuid, Set<Integer>> partitions = new TreeMap<>();
        list.forEach(t -> partitions.put(t.topicId(), new TreeSet<>(t.partitions())));
        return partitions;
    }

    private static String text(Map<Uuid, Set<Integer>> partitions) {
        return partitions.isEmpty() ? "nothing" : partitions.entrySet().stream()
            .map(entry -> (char) entry.getKey().getLeastSignificantBits() + entry.getValue().stream().map(String::valueOf).collect(Collectors.joining()))
            .collect(Collectors.joining(","));
    }

    private static String text(Collection<TopicPartition> partitions) {
        TreeMap<Uuid, Set<Integer>> known = new TreeMap<>();
        partitions.forEach(one -> known.computeIfAbsent(new Uuid(0, one.topic().charAt(0)), topic -> new TreeSet<>()).add(one.partition()));
        return known.isEmpty() ? "" : text(known);
    }

    private static List<TopicPartition> partitions(String text) {
        List<TopicPartition> partitions = new ArrayList<>();
        for (String topic : text.split(",")) {
            topic.chars().skip(1).forEach(digit -> partitions.add(new TopicPartition(topic.substring(0, 1), digit - '0')));
        }
        return partitions;
    }

    private static String assignment(byte[] bytes) {
        return bytes.length == 0 ? "" : text(ConsumerProtocol.deserializeAssignment(ByteBuffer.wrap(bytes)).partitions());
    }

    private static String subscription(byte[] bytes) {
        Subscription subscription = ConsumerProtocol.deserializeSubscription(ByteBuffer.wrap(bytes));
        return String.join(",", subscription.topics()) + "/" + text(subscription.ownedPartitions());
    }

    private static byte[] array(ByteBuffer buffer) {
        byte[] bytes = new byte[buffer.remaining()];
        buffer.get(bytes);
        return bytes;
    }

    private String id(String name) {
        return names.entrySet().stream().filter(entry -> entry.getValue().equals(name)).map(Map.Entry::getKey).findFirst().orElse(name);
    }

    private String named(String text) {
        return Pattern.compile("((client|i|j)-)?[0-9a-f]{8}-[0-9a-f-]{27}").matcher(text).replaceAll(found -> name(found.group()));
    }

    /** An id that was not seen before is that of who joins. */
    private String name(String id) {
        if (!id.isEmpty() && !names.containsKey(id) && joining != null) {
            joining.id = id;
            names.values().removeIf(joining.name::equals);
            names.put(id, joining.name);
            joining = null;
        }
        return names.getOrDefault(id, id);
    }

    private static String word(String key, String value) {
        return value == null ? "" : key + value;
    }

    private static String tell(Errors error) {
        StringBuilder told = new StringBuilder();
        for (String word : error.name().split("_")) {
            told.append(word.charAt(0)).append(word.substring(1).toLowerCase());
        }
        return told.toString();
    }

    private <T> T one(List<T> choices) {
        return choices.get(random.nextInt(choices.size()));
    }

    private static AuthorizableRequestContext context(int version) {
        return (AuthorizableRequestContext) Proxy.newProxyInstance(MixedGroups.class.getClassLoader(), new Class<?>[] {AuthorizableRequestContext.class},
            (proxy, method, arguments) -> switch (method.getName()) {
                case "clientId" -> "client";
                case "requestVersion" -> version;
                case "clientAddress" -> InetAddress.getLoopbackAddress();
                default -> null;
            });
    }

    @Override
    public void schedule(String key, long delay, TimeUnit unit, boolean retry, TimeoutOperation<Void, CoordinatorRecord> operation) {
        if (key.equals("join-" + GROUP) || key.startsWith("heartbeat-") || key.startsWith("session-timeout-") || key.startsWith("sync-" + GROUP + "-")) {
            timers.put(key, operation);
        }
    }

    @Override
    public void schedule(String key, long delay, TimeUnit unit, boolean retry, long backoff, TimeoutOperation<Void, CoordinatorRecord> operation) {
        schedule(key, delay, unit, retry, operation);
    }

    @Override
    public void scheduleIfAbsent(String key, long delay, TimeUnit unit, boolean retry, TimeoutOperation<Void, CoordinatorRecord> operation) {
        if (!timers.containsKey(key)) {
            schedule(key, delay, unit, retry, operation);
        }
    }

    @Override
    public void cancel(String key) {
        timers.remove(key);
    }

    @Override
    public boolean isScheduled(String key) {
        return timers.containsKey(key);
    }

    private record Topic(String name) implements CoordinatorMetadataImage.TopicMetadata {
        @Override
        public Uuid id() {
            return new Uuid(0, name.charAt(0));
        }

        @Override
        public int partitionCount() {
            return 4;
        }

        @Override
        public List<String> partitionRacks(int partition) {
            return new ArrayList<>();
        }
    }

    private record Image() implements CoordinatorMetadataImage {
        @Override
        public Set<Uuid> topicIds() {
            return Set.of(new Uuid(0, 't'), new Uuid(0, 'u'));
        }

        @Override
        public Set<String> topicNames() {
            return Set.of("t", "u");
        }

        @Override
        public Optional<TopicMetadata> topicMetadata(String name) {
            return Optional.of(new Topic(name));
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
        public long version() {
            return 0;
        }

        @Override
        public boolean isEmpty() {
            return false;
        }
    }
}
