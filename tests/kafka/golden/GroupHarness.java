import java.lang.reflect.Proxy;
import java.net.InetAddress;
import java.nio.ByteBuffer;
import java.security.Provider;
import java.security.SecureRandomSpi;
import java.security.Security;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Random;
import java.util.Set;
import java.util.TreeMap;
import java.util.TreeSet;
import java.util.UUID;
import java.util.concurrent.TimeUnit;
import java.util.function.Function;
import java.util.function.IntFunction;
import java.util.stream.Collectors;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.Uuid;
import org.apache.kafka.common.protocol.Errors;
import org.apache.kafka.common.utils.LogContext;
import org.apache.kafka.common.utils.Time;
import org.apache.kafka.coordinator.common.runtime.*;
import org.apache.kafka.coordinator.group.GroupConfigManager;
import org.apache.kafka.coordinator.group.GroupCoordinatorConfig;
import org.apache.kafka.coordinator.group.GroupCoordinatorShard;
import org.apache.kafka.coordinator.group.generated.ConsumerGroupCurrentMemberAssignmentValue;
import org.apache.kafka.coordinator.group.metrics.GroupCoordinatorMetrics;
import org.apache.kafka.server.authorizer.AuthorizableRequestContext;
import org.apache.kafka.timeline.SnapshotRegistry;

/** Runs Kafka's group coordinator without a broker, with timers that fire on demand and with reproducible member ids. */
abstract class GroupHarness implements CoordinatorTimer<Void, CoordinatorRecord> {
    static final Ids IDS = new Ids();

    static {
        System.setProperty("log4j2.level", "OFF");
        Security.insertProviderAt(new IdProvider(), 1);
    }

    static final String GROUP = "g";
    private static final GroupCoordinatorMetrics METRICS = new GroupCoordinatorMetrics();

    final Random random;
    final Map<String, TimeoutOperation<Void, CoordinatorRecord>> timers;
    GroupCoordinatorShard shard;

    /** The order of `timers` determines which timer a random number selects. */
    GroupHarness(int seed, Map<String, TimeoutOperation<Void, CoordinatorRecord>> timers) {
        this.timers = timers;
        random = new Random(seed);
        IDS.random = new Random(seed);
    }

    /** Runs one random event, and prints it with its effects. */
    abstract void step();

    /** Prints conversations of 30 events, each followed by an empty line. An argument overrides their number. */
    static void printConversations(String[] args, int count, IntFunction<GroupHarness> withSeed) {
        for (int seed = 0; seed < (args.length > 0 ? Integer.parseInt(args[0]) : count); seed++) {
            GroupHarness harness = withSeed.apply(seed);
            for (int step = 0; step < 30; step++) {
                harness.step();
            }
            System.out.println();
        }
    }

    void createShard(Map<String, Object> config, Time time, CoordinatorExecutor<CoordinatorRecord> executor) {
        var builder = new GroupCoordinatorShard.Builder(GroupCoordinatorConfig.fromProps(config), new GroupConfigManager(Map.of()));
        builder.withAuthorizerPlugin(Optional.empty());
        shard = builder.withLogContext(new LogContext()).withSnapshotRegistry(new SnapshotRegistry(new LogContext())).withTime(time).withTimer(this)
            .withExecutor(executor).withCoordinatorMetrics(METRICS).withTopicPartition(new TopicPartition("__consumer_offsets", 0)).build();
    }

    static AuthorizableRequestContext context(int version) {
        return (AuthorizableRequestContext) Proxy.newProxyInstance(GroupHarness.class.getClassLoader(), new Class<?>[] {AuthorizableRequestContext.class},
            (proxy, method, arguments) -> switch (method.getName()) {
                case "clientId" -> "client";
                case "requestVersion" -> version;
                case "clientAddress" -> InetAddress.getLoopbackAddress();
                default -> null;
            });
    }

    <T> T one(List<T> choices) {
        return choices.get(random.nextInt(choices.size()));
    }

    /** Returns the name of an error in camel case. */
    static String text(Errors error) {
        return Arrays.stream(error.name().split("_")).map(word -> word.charAt(0) + word.substring(1).toLowerCase()).collect(Collectors.joining());
    }

    /** Returns the partitions of each topic, sorted. Each message has its own class for them. */
    static <T> Map<Uuid, Set<Integer>> byTopic(List<T> topics, Function<T, Uuid> id, Function<T, List<Integer>> partitions) {
        Map<Uuid, Set<Integer>> sorted = new TreeMap<>();
        topics.forEach(topic -> sorted.put(id.apply(topic), new TreeSet<>(partitions.apply(topic))));
        return sorted;
    }

    static Map<Uuid, Set<Integer>> byTopic(List<ConsumerGroupCurrentMemberAssignmentValue.TopicPartitions> topics) {
        return byTopic(topics, topic -> topic.topicId(), topic -> topic.partitions());
    }

    /** The name of a topic is one letter, and so is its id. */
    static Uuid topicId(String name) {
        return new Uuid(0, name.charAt(0));
    }

    @Override
    public void schedule(String key, long delay, TimeUnit unit, boolean retry, TimeoutOperation<Void, CoordinatorRecord> operation) {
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

    /** An executor that rejects all tasks. */
    static class NoTasks implements CoordinatorExecutor<CoordinatorRecord> {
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
    }

    /** Generates UUIDs that a hash map orders like the names of their members: where Kafka selects any member, it selects the first. */
    static class Ids extends SecureRandomSpi {
        private Random random = new Random(0);
        /** The start of the next member id; empty in a group of the consumer protocol, which also formats ids differently. */
        String prefix = "";
        int bucket = 0;

        @Override
        protected void engineNextBytes(byte[] bytes) {
            do {
                random.nextBytes(bytes);
            } while (bytes.length == 16 && !fits(bytes));
        }

        private boolean fits(byte[] bytes) {
            var buffer = ByteBuffer.wrap(bytes);
            long most = buffer.getLong() & ~0xf000L | 0x4000L;
            long least = buffer.getLong() & 0x3fffffffffffffffL | 0x8000000000000000L;
            int hash = (prefix.isEmpty() ? new Uuid(most, least).toString() : prefix + new UUID(most, least)).hashCode();
            return ((hash ^ hash >>> 16) & 15) == bucket;
        }

        @Override
        protected void engineSetSeed(byte[] seed) { }

        @Override
        protected byte[] engineGenerateSeed(int count) {
            return new byte[count];
        }
    }

    private static class IdProvider extends Provider {
        IdProvider() {
            super("Ids", "1", "reproducible random numbers");
            putService(new Service(this, "SecureRandom", "Ids", Ids.class.getName(), null, null) {
                @Override
                public Object newInstance(Object parameter) {
                    return IDS;
                }
            });
        }
    }

    record Topic(String name, int partitionCount) implements CoordinatorMetadataImage.TopicMetadata {
        @Override
        public Uuid id() {
            return topicId(name);
        }

        @Override
        public List<String> partitionRacks(int partition) {
            return new ArrayList<>();
        }
    }

    /** Metadata with the number of partitions of each topic. */
    record Image(long version, Map<String, Integer> topics) implements CoordinatorMetadataImage {
        @Override
        public Set<Uuid> topicIds() {
            return topics.keySet().stream().map(GroupHarness::topicId).collect(Collectors.toSet());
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
}
