import java.nio.ByteBuffer;
import java.nio.channels.FileChannel;
import java.nio.file.Path;
import java.nio.file.StandardOpenOption;
import org.apache.kafka.common.compress.Compression;
import org.apache.kafka.common.record.TimestampType;
import org.apache.kafka.common.record.internal.CompressionType;
import org.apache.kafka.common.record.internal.MemoryRecords;
import org.apache.kafka.common.record.internal.MemoryRecordsBuilder;

/**
 * Writes segments with batches of any message format, with Kafka's classes. Kafka's brokers write only the latest format.
 *
 * Arguments: the time of offset 0 in ms, then for each segment `FILE=MAGIC:CODEC:RECORDS,...`. The file's name contains its base offset.
 * `kafka run OldFormats.java TIME FILE=...` prints the offset after each segment.
 */
public class OldFormats {
    public static void main(String[] args) throws Exception {
        long time = Long.parseLong(args[0]);
        for (int i = 1; i < args.length; i++) {
            String[] segment = args[i].split("=", 2);
            Path file = Path.of(segment[0]);
            long offset = Long.parseLong(file.getFileName().toString().replace(".log", ""));
            try (FileChannel out = FileChannel.open(file, StandardOpenOption.CREATE, StandardOpenOption.WRITE, StandardOpenOption.TRUNCATE_EXISTING)) {
                for (String batch : segment[1].split(",")) {
                    String[] words = batch.split(":");
                    int records = Integer.parseInt(words[2]);
                    ByteBuffer bytes = batch(Byte.parseByte(words[0]), words[1], offset, records, time).buffer();
                    while (bytes.hasRemaining()) {
                        out.write(bytes);
                    }
                    offset += records;
                }
            }
            System.out.println(offset);
        }
    }

    private static MemoryRecords batch(byte magic, String codec, long first, int records, long time) {
        TimestampType type = magic == 0 ? TimestampType.NO_TIMESTAMP_TYPE : TimestampType.CREATE_TIME;
        Compression compression = Compression.of(CompressionType.forName(codec)).build();
        MemoryRecordsBuilder builder = MemoryRecords.builder(ByteBuffer.allocate(1 << 16), magic, compression, type, first);
        for (long offset = first; offset < first + records; offset++) {
            byte[] key = offset % 5 == 4 ? null : ("key " + offset).getBytes();
            byte[] value = offset % 7 == 6 ? null : ("format " + magic + " " + codec + " " + offset).repeat(20).getBytes();
            builder.append(time + offset * 1000, key, value);
        }
        return builder.build();
    }
}
