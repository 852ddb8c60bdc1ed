import java.io.FileReader;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.Properties;
import java.util.Scanner;
import org.apache.kafka.clients.consumer.ConsumerRecords;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.serialization.StringDeserializer;
import org.apache.kafka.common.serialization.StringSerializer;

/**
 * The Java clients of tests/kafka/mixed/test_migration.py: CLIENT_PROPERTIES. They print the events that workload.py describes.
 * Each line of standard input is a command: "begin" and "commit" a long transaction, and "stop" the producers.
 */
class Migration {
    static final int PARTITIONS = 3;
    static final Duration POLL = Duration.ofMillis(200);
    static final Properties common = new Properties();
    static volatile boolean isWriting = true;
    static int transactions;

    interface Work {
        void run() throws Exception;
    }

    public static void main(String[] args) throws Exception {
        common.load(new FileReader(args[0]));
        List<Thread> writers = List.of(start("java", Migration::write), start("transactions", Migration::writeTransactions));
        start("copier", Migration::copy);
        for (String protocol : List.of("classic", "consumer")) {
            start("java-" + protocol, () -> read("java-" + protocol, protocol));
        }
        var held = producer(Map.of("transactional.id", "app-held", "transaction.timeout.ms", "900000"));
        held.initTransactions();
        Scanner commands = new Scanner(System.in);
        for (int number = 0; commands.hasNextLine(); number++) {
            String command = commands.nextLine();
            switch (command) {
                case "begin" -> {
                    held.beginTransaction();
                    held.send(new ProducerRecord<>("app-held", 0, null, "" + number)).get();
                }
                case "commit" -> held.commitTransaction();
                default -> {
                    isWriting = false;
                    for (Thread writer : writers) writer.join();
                }
            }
            print("done", command);
        }
        Runtime.getRuntime().halt(0);
    }

    /** Runs a client, and a new one after an exception, as an application does. */
    static Thread start(String name, Work work) {
        Thread thread = new Thread(() -> {
            while (true) {
                try {
                    work.run();
                    return;
                } catch (Exception error) {
                    print("error", name, error.toString().replace('\n', ' '));
                }
            }
        });
        thread.setDaemon(true);
        thread.start();
        return thread;
    }

    static void write() throws Exception {
        try (var producer = producer(Map.of("delivery.timeout.ms", "900000"))) {
            for (int number = 0; isWriting; number++) {
                long start = System.nanoTime();
                String value = "" + start;
                producer.send(new ProducerRecord<>("app-java", number % PARTITIONS, null, value), (written, error) -> {
                    if (error != null) print("error", "java", error);
                    else print("acknowledged", "app-java", written.partition(), written.offset(), value, (System.nanoTime() - start) / 1e9);
                });
                Thread.sleep(50);
            }
        }
    }

    /** Each transaction writes its number to all partitions. Every fourth one is aborted. */
    static void writeTransactions() throws Exception {
        try (var producer = producer(Map.of("transactional.id", "app-transactions"))) {
            producer.initTransactions();
            while (isWriting) {
                int number = transactions++;
                producer.beginTransaction();
                for (int partition = 0; partition < PARTITIONS; partition++) {
                    producer.send(new ProducerRecord<>("app-transactions", partition, null, "" + number));
                }
                producer.flush();
                if (number % 4 == 0) producer.abortTransaction();
                else producer.commitTransaction();
                print("transaction", number, number % 4 == 0 ? "aborted" : "committed");
                Thread.sleep(300);
            }
        }
    }

    /** Copies each record exactly once. */
    static void copy() throws Exception {
        try (var producer = producer(Map.of("transactional.id", "app-copier")); var consumer = consumer("copier", "classic")) {
            producer.initTransactions();
            while (true) {
                var records = consumer.poll(POLL);
                if (records.isEmpty()) continue;
                printRead("copier", records);
                producer.beginTransaction();
                records.forEach(record -> producer.send(new ProducerRecord<>("app-copy", record.partition(), null, record.value())));
                producer.sendOffsetsToTransaction(records.nextOffsets(), consumer.groupMetadata());
                producer.commitTransaction();
                printCommitted("copier", records);
                Thread.sleep(300);
            }
        }
    }

    static void read(String group, String protocol) throws Exception {
        try (var consumer = consumer(group, protocol)) {
            while (true) {
                var records = consumer.poll(POLL);
                if (records.isEmpty()) continue;
                printRead(group, records);
                consumer.commitSync(records.nextOffsets());
                printCommitted(group, records);
                Thread.sleep(300);
            }
        }
    }

    static void printRead(String group, ConsumerRecords<String, String> records) {
        records.forEach(record -> print("read", group, record.partition(), record.offset()));
    }

    static void printCommitted(String group, ConsumerRecords<String, String> records) {
        records.nextOffsets().forEach((partition, next) -> print("committed", group, partition.partition(), next.offset()));
    }

    static KafkaProducer<String, String> producer(Map<String, String> keys) {
        return new KafkaProducer<>(with(keys), new StringSerializer(), new StringSerializer());
    }

    static KafkaConsumer<String, String> consumer(String group, String protocol) {
        var keys = Map.of("group.id", "app-" + group, "group.protocol", protocol, "auto.offset.reset", "earliest", "enable.auto.commit", "false",
                          "isolation.level", "read_committed");
        var consumer = new KafkaConsumer<>(with(keys), new StringDeserializer(), new StringDeserializer());
        consumer.subscribe(List.of("app-java"));
        return consumer;
    }

    static Properties with(Map<String, String> keys) {
        Properties all = new Properties();
        all.putAll(common);
        all.putAll(keys);
        return all;
    }

    static void print(Object... words) {
        StringBuilder line = new StringBuilder();
        for (Object word : words) line.append(word).append('\t');
        System.out.println(line.toString().strip());
    }
}
