import java.nio.charset.StandardCharsets;
import java.util.ArrayList;
import java.util.Collections;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.TreeMap;
import java.util.TreeSet;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeUnit;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import java.util.stream.Collectors;
import org.apache.kafka.common.message.DescribeGroupsResponseData.DescribedGroup;
import org.apache.kafka.common.message.DescribeGroupsResponseData.DescribedGroupMember;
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
import org.apache.kafka.coordinator.common.runtime.CoordinatorMetadataImage;
import org.apache.kafka.coordinator.common.runtime.CoordinatorRecord;
import org.apache.kafka.coordinator.common.runtime.CoordinatorResult;
import org.apache.kafka.coordinator.group.generated.GroupMetadataValue;

/**
 * Prints how Kafka's coordinator handles random conversations with a classic group.
 *
 * A line with `>` is an event, in the syntax of `spec/src/group/test_scripts.rs`. The next line has the responses and records, sorted, then which
 * of the timers `join` and `sync` was set, then the group's state and its members. Each conversation ends with an empty line. An argument is
 * the number of conversations.
 */
public class ClassicGroups extends GroupHarness {
    private static final String NO_ID = "";
    private static final int MAX_SIZE = 4;

    /** Whether members have a group.instance.id: then no member is removed for a missing SyncGroup (KAFKA-8220). */
    private final boolean isStatic;
    private final List<CoordinatorRecord> records = new ArrayList<>();
    private final Map<String, Long> set = new TreeMap<>();
    private final List<String> effects = new ArrayList<>();
    /** Names of one letter for the ids of members and of those member have only an id; what each parts last. */
    private final TreeMap<String, String> ids = new TreeMap<>();
    private final Map<String, String> formerNames = new TreeMap<>();
    private final Map<String, String> instances = new TreeMap<>();
    private final Map<String, String> protocols = new TreeMap<>();
    private final TreeSet<String> pending = new TreeSet<>();
    private DescribedGroup group;
    private boolean isFirstRebalance = false;
    private int generation = 0;
    private String leader = NO_ID;
    /** The name of the member that joins in the current event, if it is new. */
    private String fresh = NO_ID;
    private int caller = 0;

    public static void main(String[] args) {
        printConversations(args, 60, ClassicGroups::new);
    }

    private ClassicGroups(int seed) {
        super(seed, new LinkedHashMap<>());
        isStatic = seed % 2 == 0;
        load();
    }

    /** Replaces the coordinator by one that has only replayed the records. */
    private void load() {
        timers.clear();
        pending.clear();
        isFirstRebalance = false;
        createShard(Map.of("group.max.size", MAX_SIZE), Time.SYSTEM, new NoTasks());
        records.forEach(this::replay);
        shard.onLoaded(CoordinatorMetadataImage.EMPTY);
        describe();
        ids.clear();
        instances.clear();
        for (DescribedGroupMember member : group.members()) {
            String name = formerNames.get(member.memberId());
            ids.put(name, member.memberId());
            if (member.groupInstanceId() != null) {
                instances.put(name, member.groupInstanceId());
            }
        }
    }

    private void replay(CoordinatorRecord record) {
        shard.replay(0, -1, (short) -1, record);
    }

    private void describe() {
        group = shard.describeGroups(context(5), List.of(GROUP), Long.MAX_VALUE).get(0);
    }

    @Override
    void step() {
        TreeSet<String> members = group.members().stream().map(member -> name(member.memberId())).collect(Collectors.toCollection(TreeSet::new));
        String member = one(members);
        // Mostly an event with which the group makes progress.
        int what = switch (group.groupState()) {
            case "PreparingRebalance" -> one(List.of(0, 1, 1, 1, 2, 2, 2, 2));
            case "CompletingRebalance" -> one(List.of(0, 1, 3, 3, 3, 3, 3, 3));
            case "Stable" -> one(List.of(0, 1, 1, 2, 3, 4));
            default -> one(List.of(0, 0, 0, 1));
        };
        switch (random.nextInt(4) == 0 ? random.nextInt(7) : what) {
            case 0 -> joinAsNew();
            case 1 -> {
                String back = random.nextInt(2) == 0 && !pending.isEmpty() ? one(pending) : member;
                // A full group that rejects an awaited member need not wait longer; Kafka does.
                if (!back.equals(NO_ID) && (members.size() < MAX_SIZE || members.contains(back))) {
                    join(back, instances.get(back), 5, random.nextInt(3) == 0 ? protocols() : protocols.get(back), "");
                }
            }
            case 2 -> fire(members);
            case 3 -> sync(random.nextInt(3) == 0 && members.contains(leader) ? leader : member, members);
            case 4 -> heartbeat(member);
            case 5 -> leave(members);
            default -> {
                if (random.nextInt(4) == 0) {
                    load();
                    print("replay");
                }
            }
        }
    }

    private void joinAsNew() {
        String taken = String.join("", ids.keySet());
        int bucket = 0;
        while (taken.indexOf('a' + bucket) >= 0) {
            bucket++;
        }
        String instance = isStatic && random.nextInt(2) == 0 ? one(List.of("i", "j")) : null;
        Optional<String> before = instances.entrySet().stream().filter(entry -> entry.getValue().equals(instance)).map(Map.Entry::getKey).findFirst();
        // Kafka does not rebalance when a static member returns with other topics (KAFKA-12759).
        String wanted = before.map(protocols::get).orElseGet(this::protocols);
        String name = Character.toString('a' + bucket);
        IDS.prefix = (instance == null ? "client" : instance) + "-";
        IDS.bucket = bucket;
        int version = (int) one(List.of(3, 5, 9));
        join(NO_ID, instance, version, wanted, name);
    }

    private String protocols() {
        String metadata = "=" + one(List.of("1", "2"));
        return one(List.of("x", "x y", "y x", "y x z", "y x", "x y", "y")).replace(" ", metadata + " ") + metadata;
    }

    private void join(String member, String instance, int version, String wanted, String name) {
        JoinGroupRequestData request = new JoinGroupRequestData().setGroupId(GROUP).setMemberId(id(member)).setGroupInstanceId(instance)
            .setProtocolType("connect").setSessionTimeoutMs(10_000).setRebalanceTimeoutMs(60_000);
        for (String protocol : wanted.split(" ")) {
            String[] parts = protocol.split("=");
            request.protocols().add(new JoinGroupRequestProtocol().setName(parts[0]).setMetadata(parts[1].getBytes(StandardCharsets.UTF_8)));
        }
        int call = ++caller;
        CompletableFuture<JoinGroupResponseData> future = new CompletableFuture<>();
        future.thenAccept(response -> effects.add(call + " " + text(response)));
        if (!name.isEmpty()) {
            ids.put(name, NO_ID);
            protocols.put(name, wanted);
            if (instance != null) {
                instances.entrySet().removeIf(entry -> entry.getValue().equals(instance));
                instances.put(name, instance);
            }
        } else {
            protocols.put(member, wanted);
        }
        fresh = name;
        apply(shard.classicGroupJoin(context(version), request, future));
        if (effects.stream().anyMatch(outcome -> outcome.matches(call + " (UnknownMemberId|GroupMaxSizeReached).*"))) {
            pending.remove(member);
        }
        String flag = version < 4 ? " old" : version == 9 ? " skip" : "";
        print(call + " join" + word(member) + flag + (name.isEmpty() ? "" : " new=" + name) + (instance == null ? "" : " static=" + instance) + " type=connect " + wanted);
    }

    private void sync(String member, TreeSet<String> members) {
        int of = generation - (random.nextInt(10) == 0 ? 1 : 0);
        SyncGroupRequestData request = new SyncGroupRequestData().setGroupId(GROUP).setMemberId(id(member)).setGroupInstanceId(instances.get(member)).setGenerationId(of);
        StringBuilder words = new StringBuilder();
        if (member.equals(leader)) {
            for (String other : members) {
                if (random.nextInt(8) > 0) {
                    String assignment = other + of + caller;
                    words.append(" ").append(other).append("=").append(assignment);
                    request.assignments().add(new SyncGroupRequestAssignment().setMemberId(id(other)).setAssignment(assignment.getBytes(StandardCharsets.UTF_8)));
                }
            }
        }
        int call = ++caller;
        CompletableFuture<SyncGroupResponseData> future = new CompletableFuture<>();
        future.thenAccept(response -> {
            Errors error = Errors.forCode(response.errorCode());
            effects.add(call + " " + (error == Errors.NONE ? "reads " + text(response.assignment()) : text(error)));
        });
        apply(shard.classicGroupSync(context(5), request, future));
        print(call + " sync" + word(member) + " " + of + word("static=", instances.get(member)) + words);
    }

    private void heartbeat(String member) {
        int of = generation - (random.nextInt(4) == 0 ? 1 : 0);
        int call = ++caller;
        String outcome = "ok";
        try {
            HeartbeatRequestData request = new HeartbeatRequestData().setGroupId(GROUP).setMemberId(id(member)).setGroupInstanceId(instances.get(member)).setGenerationId(of);
            Errors error = Errors.forCode(shard.classicGroupHeartbeat(context(4), request).response().errorCode());
            outcome = error == Errors.NONE ? "ok" : text(error);
        } catch (RuntimeException e) {
            outcome = text(Errors.forException(e));
        }
        effects.add(call + " " + outcome);
        print(call + " heartbeat" + word(member) + " " + of + word("static=", instances.get(member)));
    }

    private void leave(TreeSet<String> members) {
        TreeSet<String> leaving = new TreeSet<>(List.of(one(members), one(members)));
        // A pending member that leaves causes a rebalance only in Kafka; before the first rebalance no member is awaited.
        if (group.groupState().equals("PreparingRebalance") && !isFirstRebalance) {
            leaving.add(one(pending));
        }
        leaving.remove(NO_ID);
        leaving.removeIf(instances::containsKey);
        LeaveGroupRequestData request = new LeaveGroupRequestData().setGroupId(GROUP);
        String instance = isStatic && random.nextInt(4) == 0 ? one(List.of("i", "j")) : null;
        if (instance != null) {
            leaving.clear();
            request.members().add(new MemberIdentity().setGroupInstanceId(instance));
        } else if (leaving.isEmpty()) {
            return;
        }
        leaving.forEach(name -> request.members().add(new MemberIdentity().setMemberId(id(name))));
        int call = ++caller;
        String outcome;
        try {
            var result = shard.classicGroupLeave(context(5), request);
            apply(result);
            outcome = result.response().members().stream().map(one -> {
                Errors error = Errors.forCode(one.errorCode());
                String member = one.groupInstanceId() == null ? name(one.memberId()) : one.groupInstanceId();
                return member + " " + (error == Errors.NONE ? "left" : text(error));
            }).collect(Collectors.joining(", "));
        } catch (RuntimeException e) {
            return;
        }
        effects.add(call + " " + outcome);
        pending.removeAll(leaving);
        print(call + " leave" + word("static=", instance) + leaving.stream().map(this::word).collect(Collectors.joining()));
    }

    private void fire(TreeSet<String> members) {
        String key = random.nextInt(2) == 0 && timers.containsKey("join-" + GROUP) ? "join-" + GROUP : one(timers.keySet());
        String name = key.startsWith("heartbeat-") ? name(key.substring(("heartbeat-" + GROUP + "-").length())) : "";
        boolean isMember = members.contains(name);
        // Skips the timers of removed members, and those of a first rebalance, which Kafka would end early.
        if (key.equals(NO_ID) || !name.isEmpty() && (isFirstRebalance || !isMember && !pending.contains(name)) || isStatic && key.startsWith("sync-")) {
            return;
        }
        apply(timers.remove(key).generateRecords());
        pending.remove(name);
        print("fire " + (name.isEmpty() ? key.substring(0, 4) : (isMember ? "session " : "pending ") + name));
    }

    private void apply(CoordinatorResult<?, CoordinatorRecord> result) {
        for (CoordinatorRecord record : result.records()) {
            records.add(record);
            if (result.replayRecords()) {
                replay(record);
            }
            GroupMetadataValue value = (GroupMetadataValue) record.value().message();
            StringBuilder line = new StringBuilder("write " + value.generation());
            if (value.protocol() != null && value.leader() != null) {
                line.append(" ").append(value.protocol()).append(", ").append(value.leader()).append(" leads");
            }
            value.members().forEach(member -> line.append(", ").append(member.memberId()).append(" reads ").append(text(member.assignment())));
            effects.add(line.toString());
        }
        if (result.appendFuture() != null) {
            result.appendFuture().complete(null);
        }
    }

    /** Prints an event and its effects. */
    private void print(String event) {
        String before = group.groupState();
        describe();
        String state = group.groupState();
        isFirstRebalance = state.equals("PreparingRebalance") && (isFirstRebalance || !before.equals(state) && (before.equals("Empty") || before.equals("Dead")));
        System.out.println("> " + event);
        effects.replaceAll(this::named);
        Collections.sort(effects);
        set.forEach((key, ms) -> {
            if (timers.containsKey(key)) {
                effects.add(key.substring(0, 4) + " in " + ms);
            }
        });
        effects.add(state + group.members().stream().map(DescribedGroupMember::memberId).map(this::name).sorted().map(this::word).collect(Collectors.joining()));
        System.out.println(String.join("; ", effects));
        effects.clear();
        set.clear();
        TreeSet<String> there = group.members().stream().map(member -> name(member.memberId())).collect(Collectors.toCollection(TreeSet::new));
        pending.removeAll(there);
        there.addAll(pending);
        ids.keySet().retainAll(there);
        instances.keySet().retainAll(there);
    }

    /** The text with names in place of ids. An id that was not seen before belongs to the new member of the event. */
    private String named(String text) {
        Matcher matcher = Pattern.compile("(client|i|j)-[0-9a-f-]{36}").matcher(text);
        return matcher.replaceAll(found -> name(found.group()));
    }

    private String name(String id) {
        for (Map.Entry<String, String> entry : ids.entrySet()) {
            if (entry.getValue().equals(id)) {
                return entry.getKey();
            }
        }
        if (ids.containsKey(fresh) && ids.get(fresh).equals(NO_ID)) {
            ids.put(fresh, id);
            formerNames.put(id, fresh);
            return fresh;
        }
        return id;
    }

    private String id(String name) {
        return ids.getOrDefault(name, name);
    }

    private String text(JoinGroupResponseData response) {
        Errors error = Errors.forCode(response.errorCode());
        String member = response.memberId().isEmpty() ? "" : name(response.memberId());
        if (error == Errors.MEMBER_ID_REQUIRED) {
            pending.add(member);
        }
        if (error != Errors.NONE) {
            return (text(error) + " " + member).trim();
        }
        generation = response.generationId();
        leader = name(response.leader());
        String members = response.members().stream().map(one -> ", " + name(one.memberId()) + "=" + text(one.metadata())).sorted().collect(Collectors.joining());
        return member + " is in " + generation + " " + response.protocolName() + ", " + leader + " leads" + members + (response.skipAssignment() ? ", nothing to assign" : "");
    }

    private static String text(byte[] bytes) {
        return bytes.length == 0 ? "nothing" : new String(bytes, StandardCharsets.UTF_8);
    }

    private String word(String word) {
        return word.isEmpty() ? "" : " " + word;
    }

    private String word(String key, String value) {
        return value == null ? "" : " " + key + value;
    }

    private String one(java.util.Set<String> choices) {
        return choices.isEmpty() ? NO_ID : one(List.copyOf(choices));
    }

    @Override
    public void schedule(String key, long delay, TimeUnit unit, boolean retry, TimeoutOperation<Void, CoordinatorRecord> operation) {
        if (key.equals("join-" + GROUP) || key.equals("sync-" + GROUP)) {
            set.put(key, delay);
        } else if (!key.startsWith("heartbeat-")) {
            // The other timers are for offsets and metrics.
            return;
        }
        timers.put(key, operation);
    }
}
