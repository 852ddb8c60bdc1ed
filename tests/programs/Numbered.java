import java.nio.charset.StandardCharsets;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.Properties;
import java.util.stream.IntStream;
import org.apache.kafka.clients.consumer.ConsumerRecord;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.serialization.ByteArrayDeserializer;

/**
 * Reads a topic of tests/tiering from offset 0 to its end, and prints the number of its records. It fails if a record is missing, repeated or
 * misplaced. Arguments: the brokers, the topic, and its number of partitions.
 */
class Numbered {
    static final int DIGITS = 12;

    public static void main(String[] args) {
        Properties config = new Properties();
        config.put("bootstrap.servers", args[0]);
        config.put("auto.offset.reset", "none");
        config.put("default.api.timeout.ms", 240_000);
        int count = Integer.parseInt(args[2]);
        List<TopicPartition> partitions = IntStream.range(0, count).mapToObj(index -> new TopicPartition(args[1], index)).toList();
        try (KafkaConsumer<byte[], byte[]> consumer = new KafkaConsumer<>(config, new ByteArrayDeserializer(), new ByteArrayDeserializer())) {
            consumer.assign(partitions);
            partitions.forEach(partition -> consumer.seek(partition, 0));
            Map<TopicPartition, Long> ends = consumer.endOffsets(partitions);
            long[] positions = new long[count];
            long records = 0;
            while (partitions.stream().anyMatch(partition -> positions[partition.partition()] < ends.get(partition))) {
                for (ConsumerRecord<byte[], byte[]> record : consumer.poll(Duration.ofSeconds(1))) {
                    long expected = positions[record.partition()]++;
                    long number = Long.parseLong(new String(record.value(), 0, DIGITS, StandardCharsets.US_ASCII));
                    if (record.offset() != expected || number != expected * count + record.partition()) {
                        throw new AssertionError(
                            "partition " + record.partition() + ": record " + number + " at offset " + record.offset() + ", where offset " + expected + " is next");
                    }
                    records++;
                }
            }
            System.out.println(records);
        }
    }
}
