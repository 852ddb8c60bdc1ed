import java.security.MessageDigest;
import java.time.Duration;
import java.util.HexFormat;
import java.util.List;
import java.util.Map;
import java.util.Scanner;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.common.KafkaException;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.serialization.ByteArrayDeserializer;

/** Reads topics with Kafka's own consumer. tests/clients/aged/programs.py describes its input and output. */
class Reader {
    public static void main(String[] args) throws Exception {
        for (Scanner input = new Scanner(System.in); input.hasNext(); ) {
            read(input.next(), new TopicPartition(input.next(), 0), input.next(), input.nextLong());
        }
    }

    static void read(String bootstrap, TopicPartition partition, String isolation, long end) throws Exception {
        Map<String, Object> config = Map.of("bootstrap.servers", bootstrap, "auto.offset.reset", "earliest", "isolation.level", isolation);
        MessageDigest md5 = MessageDigest.getInstance("MD5");
        try (var consumer = new KafkaConsumer<>(config, new ByteArrayDeserializer(), new ByteArrayDeserializer())) {
            consumer.assign(List.of(partition));
            while (consumer.position(partition, Duration.ofDays(1)) < end) {
                for (var record : consumer.poll(Duration.ofMillis(50))) {
                    System.out.println("record " + record.offset() + " " + hex(record.key()) + " " + hex(record.value() == null ? null : md5.digest(record.value())));
                }
            }
        } catch (KafkaException error) {
            System.out.println("failed " + error);
            return;
        }
        System.out.println("done");
    }

    static String hex(byte[] bytes) {
        return bytes == null ? "-" : HexFormat.of().formatHex(bytes);
    }
}
