import java.util.ArrayList;
import java.util.Collection;
import java.util.Collections;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Random;
import java.util.Set;
import java.util.TreeMap;
import java.util.TreeSet;
import java.util.stream.Collectors;
import org.apache.kafka.common.Uuid;
import org.apache.kafka.coordinator.common.runtime.CoordinatorMetadataDelta;
import org.apache.kafka.coordinator.common.runtime.CoordinatorMetadataImage;
import org.apache.kafka.coordinator.group.Utils;
import org.apache.kafka.coordinator.group.api.assignor.ConsumerGroupPartitionAssignor;
import org.apache.kafka.coordinator.group.api.assignor.SubscribedTopicDescriber;
import org.apache.kafka.coordinator.group.api.assignor.SubscriptionType;
import org.apache.kafka.coordinator.group.assignor.RangeAssignor;
import org.apache.kafka.coordinator.group.assignor.UniformAssignor;
import org.apache.kafka.coordinator.group.modern.Assignment;
import org.apache.kafka.coordinator.group.modern.GroupSpecImpl;
import org.apache.kafka.coordinator.group.modern.MemberSubscriptionAndAssignmentImpl;

/**
 * Prints the results of Kafka's assignors for random groups, and its hashes of topics.
 *
 * `uniform mixed t:4 u:2 | a tu t:01 | b/i u - = t:0123 u:01`: whether all members are taken to want the same; the topics with their numbers of
 * partitions; each member, `/` its instance, with its subscription and what it was to read; behind the `=` what each is to read. The
 * groups go on from line to line: members come, go and change their minds, topics grow. `hash foo ID rack,rack;rack = NUMBER` is a topic with the racks of each partition.
 */
public class Assignments {
    private static final String TOPICS = "tuvwTUV";

    private final Random random;
    private final TreeMap<String, Member> members = new TreeMap<>();
    private final TreeMap<String, Integer> topics = new TreeMap<>();

    private static class Member {
        String instance;
        Set<String> wants = new TreeSet<>();
        Map<Uuid, Set<Integer>> target = Map.of();
    }

    private Assignments(Random random) {
        this.random = random;
    }

    public static void main(String[] args) {
        for (int group = 0; group < 100; group++) {
            Assignments assignments = new Assignments(new Random(group));
            boolean uniform = group % 4 != 0;
            boolean homogeneous = group % 2 == 0 || group % 8 == 1;
            for (int step = 0; step < 7; step++) {
                assignments.change(homogeneous);
                System.out.println(assignments.assign(uniform ? new UniformAssignor() : new RangeAssignor(), homogeneous));
            }
        }
        hashes();
    }

    private void change(boolean homogeneous) {
        // In a hash table of a few, small letters are in order, as Kafka's assignor for equal subscriptions goes through them.
        String letters = homogeneous ? TOPICS.substring(0, 4) : TOPICS;
        for (int i = topics.isEmpty() ? 3 : random.nextInt(2); i > 0; i--) {
            String topic = letter(letters);
            topics.merge(topic, 1 + random.nextInt(6), (old, more) -> Math.min(old + more, 10));
        }
        for (int i = members.isEmpty() ? 1 + random.nextInt(4) : random.nextInt(3); i > 0; i--) {
            String id = letter("abcdefgh");
            if (members.size() > 1 && random.nextInt(3) == 0) {
                members.remove(members.firstKey());
            } else if (!members.containsKey(id)) {
                Member member = new Member();
                member.instance = random.nextInt(4) == 0 ? letter("klmno") + id : null;
                members.put(id, member);
            }
        }
        Set<String> same = some();
        boolean changes = random.nextInt(3) == 0;
        for (Member member : members.values()) {
            if (homogeneous) {
                member.wants = changes || members.values().stream().anyMatch(m -> m.wants.isEmpty()) ? same : member.wants;
            } else if (member.wants.isEmpty() || random.nextInt(5) == 0) {
                member.wants = some();
            }
        }
        if (homogeneous) {
            Set<String> wants = members.firstEntry().getValue().wants;
            members.values().forEach(member -> member.wants = wants);
        }
    }

    private String letter(String letters) {
        int index = random.nextInt(letters.length());
        return letters.substring(index, index + 1);
    }

    private Set<String> some() {
        Set<String> some = topics.keySet().stream().filter(t -> random.nextInt(3) > 0).collect(Collectors.toCollection(TreeSet::new));
        return some.isEmpty() ? new TreeSet<>(Set.of(topics.firstKey())) : some;
    }

    private String assign(ConsumerGroupPartitionAssignor assignor, boolean homogeneous) {
        StringBuilder line = new StringBuilder(assignor.name()).append(homogeneous ? " same" : " mixed");
        topics.forEach((topic, count) -> line.append(' ').append(topic).append(':').append(count));
        TreeMap<String, MemberSubscriptionAndAssignmentImpl> specs = new TreeMap<>();
        Map<Uuid, Map<Integer, String>> owners = new HashMap<>();
        members.forEach((id, member) -> {
            line.append(" | ").append(id).append(member.instance == null ? "" : "/" + member.instance)
                .append(' ').append(String.join("", member.wants)).append(' ').append(text(member.target));
            Set<Uuid> wants = member.wants.stream().map(Assignments::id).collect(Collectors.toCollection(TreeSet::new));
            specs.put(id, new MemberSubscriptionAndAssignmentImpl(
                Optional.empty(), Optional.ofNullable(member.instance), wants, new Assignment(member.target)));
            member.target.forEach((topic, partitions) ->
                partitions.forEach(p -> owners.computeIfAbsent(topic, t -> new HashMap<>()).put(p, id)));
        });
        SubscriptionType type = homogeneous ? SubscriptionType.HOMOGENEOUS : SubscriptionType.HETEROGENEOUS;
        var assigned = assignor.assign(new GroupSpecImpl(specs, type, owners), new SubscribedTopicDescriber() {
            @Override
            public int numPartitions(Uuid id) {
                return topics.getOrDefault(name(id), -1);
            }

            @Override
            public Set<String> racksForPartition(Uuid id, int partition) {
                return Set.of();
            }
        }).members();
        line.append(" =");
        members.forEach((id, member) -> {
            TreeMap<Uuid, Set<Integer>> target = new TreeMap<>();
            if (assigned.containsKey(id)) {
                assigned.get(id).partitions().forEach((topic, partitions) -> target.put(topic, new TreeSet<>(partitions)));
            }
            member.target = target;
            line.append(' ').append(text(target));
        });
        return line.toString();
    }

    /** Capital letters are ids that are negative for Java. */
    private static Uuid id(String topic) {
        char letter = topic.charAt(0);
        return new Uuid(Character.isUpperCase(letter) ? -1 : 0, letter);
    }

    private static String name(Uuid id) {
        return String.valueOf((char) id.getLeastSignificantBits());
    }

    private static String text(Map<Uuid, Set<Integer>> partitions) {
        return partitions.isEmpty() ? "-" : partitions.entrySet().stream()
            .map(entry -> name(entry.getKey()) + ":" + entry.getValue().stream().map(String::valueOf).collect(Collectors.joining()))
            .collect(Collectors.joining("+"));
    }

    private record Topic(String name, Uuid id, List<List<String>> racks) implements CoordinatorMetadataImage.TopicMetadata {
        @Override
        public int partitionCount() {
            return racks.size();
        }

        @Override
        public List<String> partitionRacks(int partition) {
            return new ArrayList<>(racks.get(partition));
        }
    }

    private record Image(Collection<Topic> topics) implements CoordinatorMetadataImage {
        @Override
        public Set<Uuid> topicIds() {
            return topics.stream().map(Topic::id).collect(Collectors.toSet());
        }

        @Override
        public Set<String> topicNames() {
            return topics.stream().map(Topic::name).collect(Collectors.toSet());
        }

        @Override
        public Optional<TopicMetadata> topicMetadata(String name) {
            return topics.stream().filter(topic -> topic.name().equals(name)).map(topic -> (TopicMetadata) topic).findFirst();
        }

        @Override
        public Optional<TopicMetadata> topicMetadata(Uuid id) {
            return topics.stream().filter(topic -> topic.id().equals(id)).map(topic -> (TopicMetadata) topic).findFirst();
        }

        @Override
        public CoordinatorMetadataDelta emptyDelta() {
            throw new UnsupportedOperationException();
        }

        @Override
        public long version() {
            return 0;
        }

        @Override
        public boolean isEmpty() {
            return topics.isEmpty();
        }
    }

    /** Topics of all the lengths between which the hash makes a difference. */
    private static void hashes() {
        Random random = new Random(1);
        for (int count : new int[] {1, 1, 2, 3, 5, 8, 13, 40, 70}) {
            TreeMap<String, Topic> topics = new TreeMap<>();
            StringBuilder line = new StringBuilder("hash");
            for (int i = random.nextInt(3); i >= 0; i--) {
                String name = "topic-" + random.nextInt(1000) + "x".repeat(random.nextInt(20));
                List<List<String>> racks = new ArrayList<>();
                for (int partition = 0; partition < count; partition++) {
                    List<String> partitionRacks = new ArrayList<>();
                    for (int replica = random.nextInt(4); replica > 0; replica--) {
                        partitionRacks.add(List.of("a", "rack-b", "über").get(random.nextInt(3)));
                    }
                    Collections.sort(partitionRacks);
                    racks.add(partitionRacks);
                }
                topics.put(name, new Topic(name, new Uuid(random.nextLong(), random.nextLong()), racks));
            }
            Image image = new Image(topics.values());
            Map<String, Long> hashes = new HashMap<>();
            topics.forEach((name, topic) -> {
                hashes.put(name, Utils.computeTopicHash(name, image));
                line.append(' ').append(name).append(' ').append(topic.id()).append(' ')
                    .append(topic.racks().stream().map(racks -> String.join(",", racks)).collect(Collectors.joining(";", "[", "]")));
            });
            System.out.println(line.append(" = ").append(Utils.computeGroupHash(hashes)));
        }
    }
}
