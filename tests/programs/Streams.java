import java.util.Properties;
import org.apache.kafka.common.serialization.Serdes;
import org.apache.kafka.common.utils.Bytes;
import org.apache.kafka.streams.KafkaStreams;
import org.apache.kafka.streams.StoreQueryParameters;
import org.apache.kafka.streams.StreamsBuilder;
import org.apache.kafka.streams.StreamsConfig;
import org.apache.kafka.streams.errors.InvalidStateStoreException;
import org.apache.kafka.streams.errors.StreamsUncaughtExceptionHandler.StreamThreadExceptionResponse;
import org.apache.kafka.streams.kstream.KStream;
import org.apache.kafka.streams.kstream.Materialized;
import org.apache.kafka.streams.state.KeyValueIterator;
import org.apache.kafka.streams.state.KeyValueStore;
import org.apache.kafka.streams.state.QueryableStoreTypes;

/**
 * Adds up the numbers of the topic `numbers` by their last digit: BOOTSTRAP DIRECTORY exactly_once_v2|at_least_once.
 *
 * The number of a record is between its last dot and its first space. For each number, a record NUMBER:TOTAL is written to the topic `totals`. An instance
 * prints changes of its state. When its standard input ends, it prints its part of the store, and exits.
 */
class Streams {
    public static void main(String[] args) throws Exception {
        Properties config = new Properties();
        config.put(StreamsConfig.BOOTSTRAP_SERVERS_CONFIG, args[0]);
        config.put(StreamsConfig.STATE_DIR_CONFIG, args[1]);
        config.put(StreamsConfig.PROCESSING_GUARANTEE_CONFIG, args[2]);
        config.put(StreamsConfig.APPLICATION_ID_CONFIG, "adder");
        config.put(StreamsConfig.DEFAULT_KEY_SERDE_CLASS_CONFIG, Serdes.StringSerde.class);
        config.put(StreamsConfig.DEFAULT_VALUE_SERDE_CLASS_CONFIG, Serdes.StringSerde.class);
        config.put(StreamsConfig.STATESTORE_CACHE_MAX_BYTES_CONFIG, 0); // write a record for each number
        config.put(StreamsConfig.ACCEPTABLE_RECOVERY_LAG_CONFIG, Long.MAX_VALUE); // a restarted instance gets its tasks immediately
        config.put("auto.offset.reset", "earliest");
        // Limits the time that the admin client of Kafka 4.2.0 waits for a failed leader, which blocks the rebalance (KAFKA-20673).
        config.put(StreamsConfig.adminClientPrefix("request.timeout.ms"), 10_000);
        config.put(StreamsConfig.adminClientPrefix("default.api.timeout.ms"), 10_000);
        config.put("session.timeout.ms", 10_000); // after a kill, its partitions are reassigned after this time

        StreamsBuilder builder = new StreamsBuilder();
        KStream<String, String> numbers = builder.stream("numbers");
        numbers.mapValues(record -> record.substring(record.lastIndexOf('.', record.indexOf(' ')) + 1, record.indexOf(' ')))
            .selectKey((key, number) -> number.substring(number.length() - 1))
            .groupByKey()
            .aggregate(() -> ":0", (digit, number, last) -> number + ":" + (Long.parseLong(number) + Long.parseLong(last.split(":")[1])),
                Materialized.<String, String, KeyValueStore<Bytes, byte[]>>as("store"))
            .toStream()
            .to("totals");

        KafkaStreams streams = new KafkaStreams(builder.build(), config);
        streams.setUncaughtExceptionHandler(error -> {
            error.printStackTrace();
            Runtime.getRuntime().halt(1);
            return StreamThreadExceptionResponse.SHUTDOWN_CLIENT;
        });
        streams.setStateListener((now, before) -> System.err.println(now));
        streams.start();
        System.in.readAllBytes();
        while (!shows(streams)) {
            Thread.sleep(100);
        }
        streams.close();
    }

    /** Returns whether the store could be read, which fails during a rebalance. */
    static boolean shows(KafkaStreams streams) {
        StringBuilder all = new StringBuilder();
        try (KeyValueIterator<String, String> entries = streams.store(
                StoreQueryParameters.fromNameAndType("store", QueryableStoreTypes.<String, String>keyValueStore())).all()) {
            entries.forEachRemaining(entry -> all.append(entry.key).append(' ').append(entry.value).append('\n'));
        } catch (InvalidStateStoreException | IllegalStateException error) {
            return false;
        }
        System.out.print(all);
        return true;
    }
}
