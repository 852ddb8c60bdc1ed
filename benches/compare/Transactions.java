import java.util.Properties;
import java.util.UUID;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.serialization.ByteArraySerializer;

/** Commits transactions one after another: BOOTSTRAP TOPIC TRANSACTIONS RECORDS. For each it prints how many ns it took, and how many of them its commit. */
class Transactions {
    public static void main(String[] args) {
        Properties config = new Properties();
        config.put("bootstrap.servers", args[0]);
        config.put("transactional.id", UUID.randomUUID().toString());
        config.put("linger.ms", 0);
        int transactions = Integer.parseInt(args[2]);
        int records = Integer.parseInt(args[3]);
        byte[] value = new byte[100];
        StringBuilder took = new StringBuilder();
        try (KafkaProducer<byte[], byte[]> producer = new KafkaProducer<>(config, new ByteArraySerializer(), new ByteArraySerializer())) {
            producer.initTransactions();
            for (int i = 0; i < transactions; i++) {
                long began = System.nanoTime();
                producer.beginTransaction();
                for (int j = 0; j < records; j++) {
                    producer.send(new ProducerRecord<>(args[1], value));
                }
                long commits = System.nanoTime();
                // Otherwise a sender thread that is preempted can send the commit before the records.
                producer.flush();
                producer.commitTransaction();
                long ended = System.nanoTime();
                took.append(ended - began).append(' ').append(ended - commits).append('\n');
            }
        } catch (RuntimeException error) { // the launcher of source files cannot print Kafka's, which have no stack trace
            error.printStackTrace();
            System.exit(1);
        }
        System.out.print(took);
    }
}
