import java.nio.ByteBuffer;
import java.util.ArrayList;
import java.util.Collection;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.TreeMap;
import java.util.TreeSet;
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
import org.apache.kafka.common.utils.Time;
import org.apache.kafka.coordinator.common.runtime.CoordinatorRecord;
import org.apache.kafka.coordinator.common.runtime.CoordinatorResult;
import org.apache.kafka.coordinator.group.GroupCoordinatorShard;
import org.apache.kafka.coordinator.group.classic.ClassicGroup;
import org.apache.kafka.coordinator.group.generated.*;

/**
 * Prints how Kafka's coordinator handles random groups whose members use the classic protocol, the consumer protocol or both.
 *
 * A line with `>` is an event, in the syntax of `spec/src/group/test_scripts.rs`. The next line has the responses and records, sorted, then which
 * protocol the group has, and its members. Each conversation ends with an empty line. An argument is the number of conversations.
 */
public class MixedGroups extends GroupHarness {
    private final List<String> effects = new ArrayList<>();
    private final TreeMap<String, Client> clients = new TreeMap<>();
    private final Map<String, String> names = new TreeMap<>();
    private Client joining;
    private String state = "";
    private Set<String> members = Set.of();
    private int caller = 0;

    /** The state of a consumer. */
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

    public static void main(String[] args) {
        printConversations(args, 40, MixedGroups::new);
    }

    private MixedGroups(int seed) {
        super(seed, new TreeMap<>());
        createShard(Map.of(), Time.SYSTEM, new NoTasks());
        shard.onLoaded(new Image(0, Map.of("t", 4, "u", 4)));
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

    @Override
    void step() {
        Client client = clients.isEmpty() ? null : one(List.copyOf(clients.values()));
        int dice = random.nextInt(100);
        if (client == null || dice < 15 && clients.size() < 4) {
            join();
        } else if (dice < 20) {
            leave(client);
        } else if (dice < 23 || state.equals("PreparingRebalance") && dice < 50) {
            fire();
        } else if (client.isModern) {
            consumerHeartbeat(client, client.generation);
        } else if (members.isEmpty() && state.equals("consumers") && !client.id.isEmpty()) {
            // The response would be right, but Kafka would remove the group without a record.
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
            // A consumer that has not left keeps its place, and a downgrade needs no rebalance in Kafka.
            if (former.isModern || former.generation < 0) {
                return;
            }
        }
        if (client.instance != null) {
            // Other topics need no rebalance in Kafka (KAFKA-12759).
            client.topics = client.instance.equals("i") ? "t" : "t,u";
        }
        if (client.isModern) {
            // Kafka loses the assignments when a rebalance is interrupted.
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
            consumerHeartbeat(client, 0);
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
        int call = ++caller;
        int version = client.id.isEmpty() && random.nextInt(2) == 0 ? 3 : 5;
        String event = call + " join" + (client.id.isEmpty() ? "" : " " + client.name) + (version == 3 ? " old" : "")
            + (client.id.isEmpty() ? " new=" + client.name : "") + word(" static=", client.instance) + " range=" + client.topics + "/" + client.owned;
        CompletableFuture<JoinGroupResponseData> future = new CompletableFuture<>();
        future.thenAccept(response -> {
            Errors error = Errors.forCode(response.errorCode());
            String member = name(response.memberId());
            if (error != Errors.NONE) {
                effects.add((call + " " + text(error) + " " + member).trim());
                failed(client, error);
                return;
            }
            client.id = response.memberId();
            client.generation = response.generationId();
            client.leads = response.leader().equals(client.id);
            String leader = response.leader().isEmpty() ? "no leader" : name(response.leader()) + " leads";
            String known = response.members().stream().map(one -> ", " + name(one.memberId()) + "=" + subscription(one.metadata())).sorted().collect(Collectors.joining());
            effects.add(call + " " + member + " is in " + client.generation + " " + response.protocolName() + ", " + leader + known);
        });
        client.generation = -1;
        attempt(call, client, () -> shard.classicGroupJoin(context(version), request, future));
        print(event);
    }

    private void failed(Client client, Errors error) {
        client.generation = -1;
        if (error != Errors.MEMBER_ID_REQUIRED && error != Errors.REBALANCE_IN_PROGRESS) {
            clients.remove(client.name, client);
        }
    }

    private void attempt(int call, Client client, Supplier<CoordinatorResult<?, CoordinatorRecord>> handler) {
        try {
            apply(handler.get());
        } catch (RuntimeException e) {
            Errors error = Errors.forException(e);
            effects.add(call + " " + text(error));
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
        int call = ++caller;
        String event = call + " sync " + client.name + " " + client.generation + word(" static=", client.instance) + words;
        CompletableFuture<SyncGroupResponseData> future = new CompletableFuture<>();
        future.thenAccept(response -> {
            Errors error = Errors.forCode(response.errorCode());
            if (error != Errors.NONE) {
                effects.add(call + " " + text(error));
                failed(client, error);
                return;
            }
            client.owned = assignment(response.assignment());
            effects.add(call + " reads " + (client.owned.isEmpty() ? "nothing" : client.owned));
        });
        attempt(call, client, () -> shard.classicGroupSync(context(5), request, future));
        print(event);
    }

    private void heartbeat(Client client) {
        HeartbeatRequestData request = new HeartbeatRequestData().setGroupId(GROUP).setMemberId(client.id).setGroupInstanceId(client.instance)
            .setGenerationId(client.generation);
        int call = ++caller;
        String event = call + " heartbeat " + client.name + " " + client.generation + word(" static=", client.instance);
        attempt(call, client, () -> {
            var result = shard.classicGroupHeartbeat(context(4), request);
            Errors error = Errors.forCode(result.response().errorCode());
            effects.add(call + " " + (error == Errors.NONE ? "ok" : text(error)));
            if (error != Errors.NONE) {
                failed(client, error);
            }
            return result;
        });
        print(event);
    }

    private void consumerHeartbeat(Client client, int epoch) {
        ConsumerGroupHeartbeatRequestData request = new ConsumerGroupHeartbeatRequestData().setGroupId(GROUP).setMemberId(client.id)
            .setInstanceId(client.instance).setMemberEpoch(epoch).setRebalanceTimeoutMs(60_000);
        String event = " live " + client.name + " " + epoch + word(" static=", client.instance);
        if (epoch >= 0 && (epoch == 0 || random.nextInt(2) == 0)) {
            client.owned = epoch == 0 ? "" : client.owned;
            Map<String, List<Integer>> owned = partitions(client.owned).stream()
                .collect(Collectors.groupingBy(TopicPartition::topic, TreeMap::new, Collectors.mapping(TopicPartition::partition, Collectors.toList())));
            request.setTopicPartitions(owned.entrySet().stream().map(entry -> new ConsumerGroupHeartbeatRequestData.TopicPartitions()
                .setTopicId(topicId(entry.getKey())).setPartitions(entry.getValue())).toList());
            event += " owned=" + client.owned;
        }
        if (epoch == 0) {
            request.setSubscribedTopicNames(List.of(client.topics.split(",")));
            event += " topics=" + client.topics;
        }
        int call = ++caller;
        attempt(call, client, () -> {
            var result = shard.consumerGroupHeartbeat(context(1), request);
            var response = result.response();
            client.generation = response.memberEpoch();
            String outcome = call + " " + client.name + " is in " + response.memberEpoch();
            if (response.assignment() != null) {
                var assigned = byTopic(response.assignment().topicPartitions(), t -> t.topicId(), t -> t.partitions());
                client.owned = text(assigned).replace("nothing", "");
                outcome += ", reads " + text(assigned);
            }
            effects.add(outcome);
            return result;
        });
        if (epoch < 0) {
            clients.remove(client.name, client);
        }
        print(call + event);
    }

    private void leave(Client client) {
        if (client.isModern) {
            consumerHeartbeat(client, -1);
            return;
        }
        if (client.generation < 0) {
            return;
        }
        LeaveGroupRequestData request = new LeaveGroupRequestData().setGroupId(GROUP);
        request.members().add(new MemberIdentity().setMemberId(client.id).setGroupInstanceId(client.instance));
        int call = ++caller;
        attempt(call, client, () -> {
            var result = shard.classicGroupLeave(context(5), request);
            Errors error = Errors.forCode(result.response().members().get(0).errorCode());
            effects.add(call + " " + (client.instance == null ? client.name : client.instance) + " " + (error == Errors.NONE ? "left" : text(error)));
            return result;
        });
        clients.remove(client.name, client);
        print(call + " leave " + client.name + word(" static=", client.instance));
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
        apply(timers.remove(key).generateRecords());
        print("fire " + event);
    }

    private void apply(CoordinatorResult<?, CoordinatorRecord> result) {
        for (CoordinatorRecord record : result.records()) {
            if (result.replayRecords()) {
                shard.replay(0, -1, (short) -1, record);
            }
            String line = text(record);
            if (line != null) {
                effects.add(line);
            }
        }
        if (result.appendFuture() != null) {
            result.appendFuture().complete(null);
        }
    }

    private void print(String event) {
        String before = state;
        describe();
        if (before.equals("consumers") && state.equals("PreparingRebalance")) {
            // Any member leads a group that comes from the consumer protocol. Kraftig's record names none.
            String leader = members.iterator().next();
            effects.replaceAll(line -> line.startsWith("write") ? line.replaceFirst(", [a-z] leads", "") : line);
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
        effects.replaceAll(this::named);
        if (members.isEmpty()) {
            // An empty group has the target assignment of its epoch (KAFKA-20442).
            effects.removeIf(line -> line.startsWith("targets of"));
        }
        // Some records are written twice.
        TreeSet<String> sorted = new TreeSet<>(effects);
        effects.clear();
        effects.addAll(sorted);
        effects.add(state + members.stream().map(member -> " " + member).collect(Collectors.joining()));
        System.out.println(String.join("; ", effects));
        effects.clear();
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
            StringBuilder line = new StringBuilder("write " + group.generation());
            if (group.protocol() != null && group.leader() != null) {
                line.append(" ").append(group.protocol()).append(", ").append(name(group.leader())).append(" leads");
            }
            group.members().stream().map(member -> ", " + name(member.memberId()) + " reads " + (member.assignment().length == 0 ? "nothing"
                : assignment(member.assignment()).isEmpty() ? "nothing" : assignment(member.assignment()))).sorted().forEach(line::append);
            return line.toString();
        } else if (key instanceof ConsumerGroupMetadataKey) {
            return value == null ? "no consumer group" : "epoch " + ((ConsumerGroupMetadataValue) value).epoch();
        } else if (key instanceof ConsumerGroupMemberMetadataKey member) {
            String name = name(member.memberId());
            return value == null ? "no " + name
                : name + " speaks " + (((ConsumerGroupMemberMetadataValue) value).classicMemberMetadata() == null ? "consumer" : "classic");
        } else if (key instanceof ConsumerGroupTargetAssignmentMetadataKey) {
            return value == null ? "no targets" : "targets of " + ((ConsumerGroupTargetAssignmentMetadataValue) value).assignmentEpoch();
        } else if (key instanceof ConsumerGroupTargetAssignmentMemberKey member) {
            if (value == null) {
                return "no target of " + name(member.memberId());
            }
            var partitions = byTopic(((ConsumerGroupTargetAssignmentMemberValue) value).topicPartitions(), t -> t.topicId(), t -> t.partitions());
            return name(member.memberId()) + " is to read " + text(partitions);
        } else if (key instanceof ConsumerGroupCurrentMemberAssignmentKey member) {
            if (value == null) {
                return name(member.memberId()) + " reads nothing";
            }
            var current = (ConsumerGroupCurrentMemberAssignmentValue) value;
            String revoking = text(byTopic(current.partitionsPendingRevocation()));
            return name(member.memberId()) + " in " + current.memberEpoch() + " reads " + text(byTopic(current.assignedPartitions()))
                + (revoking.equals("nothing") ? "" : " gives up " + revoking);
        }
        return null;
    }

    private static String text(Map<Uuid, Set<Integer>> partitions) {
        return partitions.isEmpty() ? "nothing" : partitions.entrySet().stream()
            .map(entry -> (char) entry.getKey().getLeastSignificantBits() + entry.getValue().stream().map(String::valueOf).collect(Collectors.joining()))
            .collect(Collectors.joining(","));
    }

    private static String text(Collection<TopicPartition> partitions) {
        TreeMap<Uuid, Set<Integer>> known = new TreeMap<>();
        partitions.forEach(one -> known.computeIfAbsent(topicId(one.topic()), topic -> new TreeSet<>()).add(one.partition()));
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

    /** An id that was not seen before belongs to the joining member. */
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

    @Override
    public void schedule(String key, long delay, TimeUnit unit, boolean retry, TimeoutOperation<Void, CoordinatorRecord> operation) {
        if (key.equals("join-" + GROUP) || key.startsWith("heartbeat-") || key.startsWith("session-timeout-") || key.startsWith("sync-" + GROUP + "-")) {
            timers.put(key, operation);
        }
    }
}
