import java.io.BufferedReader;
import java.io.FileReader;
import java.io.InputStreamReader;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Properties;
import java.util.concurrent.Executors;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicInteger;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.serialization.StringSerializer;

/**
 * The Java producers of producers.py. They share a JVM, which takes long to start.
 *
 * <p>An input line "FILE TOPIC PARTITIONS INTERVAL_MS" starts a producer, and an empty one closes all. The output has a line "TOPIC PARTITION" for
 * each acknowledged record, and "TOPIC ERROR" for each failed one.
 */
public class Producers {
    public static void main(String[] args) throws Exception {
        var input = new BufferedReader(new InputStreamReader(System.in));
        var closers = new ArrayList<Runnable>();
        for (String line; (line = input.readLine()) != null; ) {
            if (line.isEmpty()) {
                closers.forEach(Runnable::run);
                closers.clear();
            } else {
                var words = line.split(" ");
                closers.add(start(words[0], words[1], Integer.parseInt(words[2]), Long.parseLong(words[3])));
            }
        }
        System.exit(0);
    }

    /** Starts a producer, and returns the action that closes it. */
    static Runnable start(String file, String topic, int partitions, long intervalMs) throws Exception {
        var properties = new Properties();
        try (var reader = new FileReader(file)) {
            properties.load(reader);
        }
        var producer = new KafkaProducer<>(properties, new StringSerializer(), new StringSerializer());
        var count = new AtomicInteger();
        Runnable send = () -> producer.send(
            new ProducerRecord<>(topic, count.getAndIncrement() % partitions, null, "x"),
            (written, error) -> System.out.println(topic + " " + (error == null ? written.partition() : error)));
        var timer = Executors.newSingleThreadScheduledExecutor();
        timer.scheduleWithFixedDelay(send, 0, intervalMs, TimeUnit.MILLISECONDS);
        return () -> {
            timer.shutdown();
            producer.close(Duration.ZERO);
        };
    }
}
