import java.time.Duration;
import java.util.HashMap;
import java.util.Map;
import java.util.Properties;
import java.util.Random;
import java.util.List;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.stream.Collectors;
import org.apache.kafka.clients.consumer.ConsumerRecord;
import org.apache.kafka.clients.consumer.ConsumerRecords;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.consumer.OffsetAndMetadata;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.KafkaException;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.errors.ApplicationRecoverableException;
import org.apache.kafka.common.errors.TimeoutException;
import org.apache.kafka.common.serialization.StringDeserializer;
import org.apache.kafka.common.serialization.StringSerializer;

/** Copies records in transactions and prints its operations, like copier.py: BOOTSTRAP NAME TRANSACTIONAL_ID classic|consumer. */
class Transform {
    static final int PARTITIONS = 3;

    static void emit(String format, Object... fields) {
        System.out.println(String.format(format, fields));
        System.out.flush();
    }

    public static void main(String[] args) {
        Properties common = new Properties();
        common.put("bootstrap.servers", args[0]);
        common.put("client.id", args[1]);
        common.put("reconnect.backoff.max.ms", 300);
        Properties writes = new Properties();
        writes.putAll(common);
        writes.put("transactional.id", args[2]);
        writes.put("transaction.timeout.ms", 10_000);
        Properties reads = new Properties();
        reads.putAll(common);
        reads.put("group.id", "transformers");
        reads.put("group.protocol", args[3]);
        reads.put("enable.auto.commit", false);
        reads.put("auto.offset.reset", "earliest");
        reads.put("isolation.level", "read_committed");
        reads.put("max.poll.records", 200);
        if (args[3].equals("classic")) {
            reads.put("session.timeout.ms", 6000);
            reads.put("heartbeat.interval.ms", 500);
        }
        AtomicBoolean over = new AtomicBoolean();
        Thread ends = new Thread(() -> {
            try {
                System.in.readAllBytes();
            } catch (java.io.IOException e) {
                // It ends then, too.
            }
            over.set(true);
        });
        ends.setDaemon(true);
        ends.start();
        Random chance = new Random(args[1].hashCode());
        try (KafkaProducer<String, String> producer = new KafkaProducer<>(writes, new StringSerializer(), new StringSerializer());
             KafkaConsumer<String, String> consumer = new KafkaConsumer<>(reads, new StringDeserializer(), new StringDeserializer())) {
            producer.initTransactions();
            consumer.subscribe(List.of("numbers"));
            for (int number = 0; !over.get(); number++) {
                ConsumerRecords<String, String> records = consumer.poll(Duration.ofMillis(100));
                if (!records.isEmpty()) {
                    transform(producer, consumer, records, args[1] + "/" + number, chance.nextInt(100) < 15);
                }
            }
        }
    }

    /** Runs one transaction; if it is aborted, its records are read again. */
    static void transform(KafkaProducer<String, String> producer, KafkaConsumer<String, String> consumer, ConsumerRecords<String, String> records,
                          String transaction, boolean givesUp) {
        Map<TopicPartition, Long> first = new HashMap<>();
        Map<TopicPartition, OffsetAndMetadata> following = new HashMap<>();
        String outcome = "aborted";
        int count = 0;
        producer.beginTransaction();
        try {
            for (ConsumerRecord<String, String> record : records) {
                TopicPartition at = new TopicPartition(record.topic(), record.partition());
                first.putIfAbsent(at, record.offset());
                following.put(at, new OffsetAndMetadata(record.offset() + 1));
                String value = transaction + "." + count++;
                emit("{\"op\":\"send\",\"partition\":%d,\"value\":\"%s\",\"source\":[%d,%d,\"%s\"]}", record.partition(), value,
                    record.partition(), record.offset(), record.value().split(" ")[0]);
                producer.send(new ProducerRecord<>("copies", record.partition(), null, value));
            }
            String last = transaction + "." + count;
            emit("{\"op\":\"send\",\"partition\":%d,\"value\":\"%s\",\"source\":null}", PARTITIONS, last);
            producer.send(new ProducerRecord<>("copies", PARTITIONS, null, last));
            emit("{\"op\":\"offsets\",\"transaction\":\"%s\",\"offsets\":[%s]}", transaction, following.entrySet().stream()
                .map(entry -> "[" + entry.getKey().partition() + "," + entry.getValue().offset() + "]").collect(Collectors.joining(",")));
            producer.sendOffsetsToTransaction(following, consumer.groupMetadata());
            if (!givesUp) {
                commit(producer);
                emit("{\"op\":\"ended\",\"transaction\":\"%s\",\"outcome\":\"committed\"}", transaction);
                return;
            }
        } catch (ApplicationRecoverableException | TimeoutException error) {
            throw error; // the outcome is unknown, or another producer has this id: the application must be restarted
        } catch (KafkaException error) {
            outcome = "refused";
        }
        producer.abortTransaction();
        emit("{\"op\":\"ended\",\"transaction\":\"%s\",\"outcome\":\"%s\"}", transaction, outcome);
        first.forEach((at, offset) -> {
            if (consumer.assignment().contains(at)) {
                consumer.seek(at, offset);
            }
        });
    }

    /** Repeats an operation while it times out. */
    static void commit(KafkaProducer<String, String> producer) {
        for (int times = 0;; times++) {
            try {
                producer.commitTransaction();
                return;
            } catch (TimeoutException error) {
                if (times == 2) {
                    throw error;
                }
            }
        }
    }
}
