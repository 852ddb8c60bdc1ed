import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Scanner;
import org.apache.kafka.clients.admin.Admin;
import org.apache.kafka.clients.admin.TransactionDescription;
import org.apache.kafka.clients.consumer.ConsumerGroupMetadata;
import org.apache.kafka.clients.consumer.OffsetAndMetadata;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.serialization.StringSerializer;

/**
 * Runs transactional producers. Each line of standard input is a command; the output is "ok" and the result, or an error:
 * BOOTSTRAP MAX_BLOCK_MS. Producers are not closed, as that would abort their transactions.
 */
class Producers {
    static final List<KafkaProducer<String, String>> all = new ArrayList<>();
    static final Map<String, KafkaProducer<String, String>> current = new HashMap<>();

    public static void main(String[] args) {
        Map<String, Object> common = Map.of("bootstrap.servers", args[0], "reconnect.backoff.max.ms", 200);
        try (Admin admin = Admin.create(common)) {
            Scanner lines = new Scanner(System.in);
            while (lines.hasNextLine()) {
                String output;
                try {
                    output = "ok " + execute(common, args[1], admin, lines.nextLine().split(" "));
                } catch (Exception error) {
                    output = error.toString().replace('\n', ' ');
                }
                System.out.println(output);
                System.out.flush();
            }
        }
        Runtime.getRuntime().halt(0);
    }

    static String execute(Map<String, Object> common, String maxBlockMs, Admin admin, String[] words) throws Exception {
        String id = words[1];
        KafkaProducer<String, String> producer = current.get(id);
        switch (words[0]) {
            case "describe" -> { // ID
                TransactionDescription found = admin.describeTransactions(List.of(id)).description(id).get();
                return found.state() + " " + found.producerId() + " " + found.producerEpoch();
            }
            case "init" -> { // ID TIMEOUT_MS
                Map<String, Object> config = new HashMap<>(common);
                config.putAll(Map.of("transactional.id", id, "transaction.timeout.ms", words[2], "max.block.ms", maxBlockMs));
                producer = new KafkaProducer<>(config, new StringSerializer(), new StringSerializer());
                all.add(producer);
                current.put(id, producer);
                producer.initTransactions();
            }
            case "begin" -> producer.beginTransaction(); // ID
            case "write" -> producer.send(new ProducerRecord<>("t", Integer.parseInt(words[3]), null, words[2])).get(); // ID VALUE PARTITION
            case "offset" -> producer.sendOffsetsToTransaction( // ID GROUP OFFSET
                Map.of(new TopicPartition("t", 0), new OffsetAndMetadata(Long.parseLong(words[3]))), new ConsumerGroupMetadata(words[2]));
            case "commit" -> producer.commitTransaction(); // ID
            case "abort" -> producer.abortTransaction(); // ID
            default -> throw new IllegalArgumentException(words[0]);
        }
        return "";
    }
}
