import java.lang.reflect.Proxy;
import java.net.InetAddress;
import java.nio.charset.StandardCharsets;
import java.security.Provider;
import java.security.SecureRandomSpi;
import java.security.Security;
import java.util.ArrayList;
import java.util.Collections;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Random;
import java.util.TreeMap;
import java.util.TreeSet;
import java.util.UUID;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeUnit;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import java.util.stream.Collectors;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.config.AbstractConfig;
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
import org.apache.kafka.common.utils.LogContext;
import org.apache.kafka.common.utils.Time;
import org.apache.kafka.coordinator.common.runtime.CoordinatorExecutor;
import org.apache.kafka.coordinator.common.runtime.CoordinatorMetadataImage;
import org.apache.kafka.coordinator.common.runtime.CoordinatorRecord;
import org.apache.kafka.coordinator.common.runtime.CoordinatorResult;
import org.apache.kafka.coordinator.common.runtime.CoordinatorTimer;
import org.apache.kafka.coordinator.group.GroupConfigManager;
import org.apache.kafka.coordinator.group.GroupCoordinatorConfig;
import org.apache.kafka.coordinator.group.GroupCoordinatorShard;
import org.apache.kafka.coordinator.group.generated.GroupMetadataValue;
import org.apache.kafka.coordinator.group.metrics.GroupCoordinatorMetrics;
import org.apache.kafka.server.authorizer.AuthorizableRequestContext;
import org.apache.kafka.timeline.SnapshotRegistry;

/**
 * What stock Kafka's own coordinator makes of random conversations with a classic group.
 *
 * Behind `>` is what reaches the group, in the words of `spec/src/group/test_scripts.rs`; below it are the answers and the records, sorted, then which
 * of the timers `join` and `sync` was set, then the group's state and its members. Each conversation ends with an empty line. An argument is
 * the number of conversations.
 */
public class ClassicGroups implements CoordinatorTimer<Void, CoordinatorRecord> {
    static {
        System.setProperty("log4j2.level", "OFF");
    }

    private static final String GROUP = "g";
    private static final String NO_ID = "";
    private static final int MAX_SIZE = 4;
    private static final Ids IDS = new Ids();
    private static final GroupCoordinatorMetrics METRICS = new GroupCoordinatorMetrics();

    private final Random random;
    /** Whether members have a group.instance.id: then no member is removed for a missing SyncGroup (KAFKA-8220). */
    private final boolean isStatic;
    private final List<CoordinatorRecord> records = new ArrayList<>();
    private final Map<String, TimeoutOperation<Void, CoordinatorRecord>> timers = new LinkedHashMap<>();
    private final Map<String, Long> set = new TreeMap<>();
    private final List<String> happened = new ArrayList<>();
    /** Names of one letter for the ids of members and of those who have only an id; what each said last. */
    private final TreeMap<String, String> ids = new TreeMap<>();
    private final Map<String, String> once = new TreeMap<>();
    private final Map<String, String> instances = new TreeMap<>();
    private final Map<String, String> protocols = new TreeMap<>();
    private final TreeSet<String> pending = new TreeSet<>();
    private GroupCoordinatorShard shard;
    private DescribedGroup group;
    private boolean isFirstRebalance = false;
    private int generation = 0;
    private String leader = NO_ID;
    private int caller = 0;

    /** Java's UUIDs, so that a hash map has them in the order of their names: where stock Kafka takes any member, it takes the first. */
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
            int hash = (prefix + "-" + id).hashCode();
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
        int count = args.length > 0 ? Integer.parseInt(args[0]) : 60;
        for (int seed = 0; seed < count; seed++) {
            ClassicGroups groups = new ClassicGroups(seed);
            for (int step = 0; step < 30; step++) {
                groups.step();
            }
            System.out.println();
        }
    }

    private ClassicGroups(int seed) {
        random = new Random(seed);
        isStatic = seed % 2 == 0;
        IDS.random = new Random(seed);
        load();
    }

    /** A coordinator that has only the records. */
    private void load() {
        timers.clear();
        pending.clear();
        isFirstRebalance = false;
        AbstractConfig config = new AbstractConfig(GroupCoordinatorConfig.CONFIG_DEF, Map.of("group.max.size", MAX_SIZE), false);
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
        GroupCoordinatorShard.Builder builder = new GroupCoordinatorShard.Builder(new GroupCoordinatorConfig(config), new GroupConfigManager(Map.of()));
        builder.withAuthorizerPlugin(Optional.empty());
        builder.withLogContext(new LogContext()).withSnapshotRegistry(new SnapshotRegistry(new LogContext())).withTime(Time.SYSTEM).withTimer(this)
            .withExecutor(executor).withCoordinatorMetrics(METRICS).withTopicPartition(new TopicPartition("__consumer_offsets", 0));
        shard = builder.build();
        records.forEach(this::replay);
        shard.onLoaded(CoordinatorMetadataImage.EMPTY);
        describe();
        ids.clear();
        instances.clear();
        for (DescribedGroupMember member : group.members()) {
            String name = once.get(member.memberId());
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

    private void step() {
        TreeSet<String> members = group.members().stream().map(member -> name(member.memberId())).collect(Collectors.toCollection(TreeSet::new));
        String member = one(members);
        // Something that takes the group further, or anything.
        int what = switch (group.groupState()) {
            case "PreparingRebalance" -> one(List.of(0, 1, 1, 1, 2, 2, 2, 2));
            case "CompletingRebalance" -> one(List.of(0, 1, 3, 3, 3, 3, 3, 3));
            case "Stable" -> one(List.of(0, 1, 1, 2, 3, 4));
            default -> one(List.of(0, 0, 0, 1));
        };
        switch (random.nextInt(4) == 0 ? random.nextInt(7) : what) {
            case 0 -> joinAnew();
            case 1 -> {
                String back = random.nextInt(2) == 0 && !pending.isEmpty() ? one(pending) : member;
                // A full group that rejects an awaited member need not wait longer; stock Kafka does.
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
                    said("replay");
                }
            }
        }
    }

    private void joinAnew() {
        String taken = String.join("", ids.keySet());
        int bucket = 0;
        while (taken.indexOf('a' + bucket) >= 0) {
            bucket++;
        }
        String instance = isStatic && random.nextInt(2) == 0 ? one(List.of("i", "j")) : null;
        Optional<String> before = instances.entrySet().stream().filter(entry -> entry.getValue().equals(instance)).map(Map.Entry::getKey).findFirst();
        // Whether other topics need a rebalance is not what stock Kafka thinks (KAFKA-12759).
        String wanted = before.map(protocols::get).orElseGet(this::protocols);
        String name = Character.toString('a' + bucket);
        IDS.prefix = instance == null ? "client" : instance;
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
            String[] said = protocol.split("=");
            request.protocols().add(new JoinGroupRequestProtocol().setName(said[0]).setMetadata(said[1].getBytes(StandardCharsets.UTF_8)));
        }
        int asked = ++caller;
        CompletableFuture<JoinGroupResponseData> future = new CompletableFuture<>();
        future.thenAccept(response -> happened.add(asked + " " + tell(response)));
        String fresh = name;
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
        this.fresh = fresh;
        done(shard.classicGroupJoin(context(version), request, future));
        if (happened.stream().anyMatch(answer -> answer.matches(asked + " (UnknownMemberId|GroupMaxSizeReached).*"))) {
            pending.remove(member);
        }
        String flag = version < 4 ? " old" : version == 9 ? " skip" : "";
        said(asked + " join" + word(member) + flag + (name.isEmpty() ? "" : " new=" + name) + (instance == null ? "" : " static=" + instance) + " type=connect " + wanted);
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
        int asked = ++caller;
        CompletableFuture<SyncGroupResponseData> future = new CompletableFuture<>();
        future.thenAccept(response -> {
            Errors error = Errors.forCode(response.errorCode());
            happened.add(asked + " " + (error == Errors.NONE ? "reads " + text(response.assignment()) : tell(error)));
        });
        done(shard.classicGroupSync(context(5), request, future));
        said(asked + " sync" + word(member) + " " + of + word("static=", instances.get(member)) + words);
    }

    private void heartbeat(String member) {
        int of = generation - (random.nextInt(4) == 0 ? 1 : 0);
        int asked = ++caller;
        String answer = "ok";
        try {
            HeartbeatRequestData request = new HeartbeatRequestData().setGroupId(GROUP).setMemberId(id(member)).setGroupInstanceId(instances.get(member)).setGenerationId(of);
            Errors error = Errors.forCode(shard.classicGroupHeartbeat(context(4), request).response().errorCode());
            answer = error == Errors.NONE ? "ok" : tell(error);
        } catch (RuntimeException e) {
            answer = tell(Errors.forException(e));
        }
        happened.add(asked + " " + answer);
        said(asked + " heartbeat" + word(member) + " " + of + word("static=", instances.get(member)));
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
        int asked = ++caller;
        String answer;
        try {
            CoordinatorResult<org.apache.kafka.common.message.LeaveGroupResponseData, CoordinatorRecord> result = shard.classicGroupLeave(context(5), request);
            done(result);
            answer = result.response().members().stream().map(one -> {
                Errors error = Errors.forCode(one.errorCode());
                String who = one.groupInstanceId() == null ? name(one.memberId()) : one.groupInstanceId();
                return who + " " + (error == Errors.NONE ? "left" : tell(error));
            }).collect(Collectors.joining(", "));
        } catch (RuntimeException e) {
            return;
        }
        happened.add(asked + " " + answer);
        pending.removeAll(leaving);
        said(asked + " leave" + word("static=", instance) + leaving.stream().map(this::word).collect(Collectors.joining()));
    }

    private void fire(TreeSet<String> members) {
        String key = random.nextInt(2) == 0 && timers.containsKey("join-" + GROUP) ? "join-" + GROUP : one(timers.keySet());
        String name = key.startsWith("heartbeat-") ? name(key.substring(("heartbeat-" + GROUP + "-").length())) : "";
        boolean isMember = members.contains(name);
        // Of a member that is gone, or of a first rebalance, which stock Kafka then cuts short.
        if (key.equals(NO_ID) || !name.isEmpty() && (isFirstRebalance || !isMember && !pending.contains(name)) || isStatic && key.startsWith("sync-")) {
            return;
        }
        done(timers.remove(key).generateRecords());
        pending.remove(name);
        said("fire " + (name.isEmpty() ? key.substring(0, 4) : (isMember ? "session " : "pending ") + name));
    }

    private void done(CoordinatorResult<?, CoordinatorRecord> result) {
        for (CoordinatorRecord record : result.records()) {
            records.add(record);
            if (result.replayRecords()) {
                replay(record);
            }
            GroupMetadataValue value = (GroupMetadataValue) record.value().message();
            StringBuilder told = new StringBuilder("write " + value.generation());
            if (value.protocol() != null && value.leader() != null) {
                told.append(" ").append(value.protocol()).append(", ").append(value.leader()).append(" leads");
            }
            value.members().forEach(member -> told.append(", ").append(member.memberId()).append(" reads ").append(text(member.assignment())));
            happened.add(told.toString());
        }
        if (result.appendFuture() != null) {
            result.appendFuture().complete(null);
        }
    }

    /** Writes down an event and what came of it. */
    private void said(String event) {
        String before = group.groupState();
        describe();
        String state = group.groupState();
        isFirstRebalance = state.equals("PreparingRebalance") && (isFirstRebalance || !before.equals(state) && (before.equals("Empty") || before.equals("Dead")));
        System.out.println("> " + event);
        happened.replaceAll(this::named);
        Collections.sort(happened);
        set.forEach((key, ms) -> {
            if (timers.containsKey(key)) {
                happened.add(key.substring(0, 4) + " in " + ms);
            }
        });
        happened.add(state + group.members().stream().map(DescribedGroupMember::memberId).map(this::name).sorted().map(this::word).collect(Collectors.joining()));
        System.out.println(String.join("; ", happened));
        happened.clear();
        set.clear();
        TreeSet<String> there = group.members().stream().map(member -> name(member.memberId())).collect(Collectors.toCollection(TreeSet::new));
        pending.removeAll(there);
        there.addAll(pending);
        ids.keySet().retainAll(there);
        instances.keySet().retainAll(there);
    }

    private String fresh = NO_ID;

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
            once.put(id, fresh);
            return fresh;
        }
        return id;
    }

    private String id(String name) {
        return ids.getOrDefault(name, name);
    }

    private String tell(JoinGroupResponseData response) {
        Errors error = Errors.forCode(response.errorCode());
        String member = response.memberId().isEmpty() ? "" : name(response.memberId());
        if (error == Errors.MEMBER_ID_REQUIRED) {
            pending.add(member);
        }
        if (error != Errors.NONE) {
            return (tell(error) + " " + member).trim();
        }
        generation = response.generationId();
        leader = name(response.leader());
        String members = response.members().stream().map(one -> ", " + name(one.memberId()) + "=" + text(one.metadata())).sorted().collect(Collectors.joining());
        return member + " is in " + generation + " " + response.protocolName() + ", " + leader + " leads" + members + (response.skipAssignment() ? ", nothing to assign" : "");
    }

    private static String tell(Errors error) {
        StringBuilder told = new StringBuilder();
        for (String word : error.name().split("_")) {
            told.append(word.charAt(0)).append(word.substring(1).toLowerCase());
        }
        return told.toString();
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

    private <T> T one(List<T> choices) {
        return choices.get(random.nextInt(choices.size()));
    }

    private String one(java.util.Set<String> choices) {
        return choices.isEmpty() ? NO_ID : one(List.copyOf(choices));
    }

    private static AuthorizableRequestContext context(int version) {
        return (AuthorizableRequestContext) Proxy.newProxyInstance(ClassicGroups.class.getClassLoader(), new Class<?>[] {AuthorizableRequestContext.class},
            (proxy, method, arguments) -> switch (method.getName()) {
                case "clientId" -> "client";
                case "requestVersion" -> version;
                case "clientAddress" -> InetAddress.getLoopbackAddress();
                default -> null;
            });
    }

    @Override
    public void schedule(String key, long delay, TimeUnit unit, boolean retry, TimeoutOperation<Void, CoordinatorRecord> operation) {
        if (key.equals("join-" + GROUP) || key.equals("sync-" + GROUP)) {
            set.put(key, delay);
        } else if (!key.startsWith("heartbeat-")) {
            // Of offsets and metrics.
            return;
        }
        timers.put(key, operation);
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
}
