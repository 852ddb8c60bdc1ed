import java.util.HashMap;
import java.util.Map;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.errors.TimeoutException;
import org.apache.kafka.common.serialization.StringSerializer;

/** The producer of tests/faults/test_restarts.py in Java. Arguments: the brokers, the topic, and the transactional id if it has one. */
class Numbers {
    static final int PARTITIONS = 3;
    static final int PER_TRANSACTION = 100;

    public static void main(String[] args) throws Exception {
        boolean isTransactional = args.length > 2;
        Map<String, Object> config = new HashMap<>(Map.of("bootstrap.servers", args[0]));
        if (isTransactional) {
            config.put("transactional.id", args[2]);
        }
        int sent = 0;
        try (KafkaProducer<String, String> producer = new KafkaProducer<>(config, new StringSerializer(), new StringSerializer())) {
            if (isTransactional) {
                untilDone(producer::initTransactions);
            }
            while (System.in.available() == 0) {
                if (isTransactional) {
                    producer.beginTransaction();
                }
                for (int end = sent + PER_TRANSACTION; sent < end; sent++) {
                    producer.send(new ProducerRecord<>(args[1], sent % PARTITIONS, null, String.valueOf(sent)), (metadata, error) -> {
                        if (error != null) {
                            error.printStackTrace();
                            Runtime.getRuntime().halt(1);
                        }
                    });
                    Thread.sleep(2);
                }
                if (isTransactional) {
                    producer.flush(); // otherwise a sender thread that is preempted can send the commit before the records
                    untilDone(producer::commitTransaction);
                }
            }
        } catch (RuntimeException error) { // the launcher of source files cannot print Kafka's, which have no stack trace
            error.printStackTrace();
            System.exit(1);
        }
        System.out.println(sent);
    }

    static void untilDone(Runnable call) {
        while (true) {
            try {
                call.run();
                return;
            } catch (TimeoutException error) {
                error.printStackTrace();
            }
        }
    }
}
