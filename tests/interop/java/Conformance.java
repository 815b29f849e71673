/* Every message in every version: what Kafka's generated classes write is read and written alike by Cairn, and the other way round. */
import java.io.DataInputStream;
import java.io.DataOutputStream;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.charset.StandardCharsets;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import java.util.Random;
import java.util.Set;
import java.util.TreeMap;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.concurrent.Future;
import org.apache.kafka.common.Uuid;
import org.apache.kafka.common.message.ApiMessageType;
import org.apache.kafka.common.protocol.ByteBufferAccessor;
import org.apache.kafka.common.protocol.Message;
import org.apache.kafka.common.protocol.MessageUtil;
import org.apache.kafka.common.protocol.types.BoundField;
import org.apache.kafka.common.protocol.types.Schema;
import org.apache.kafka.common.protocol.types.Struct;
import org.apache.kafka.common.protocol.types.TaggedFields;
import org.apache.kafka.common.protocol.types.Type;
import org.apache.kafka.common.record.internal.MemoryRecords;

/**
 * Takes the path of the program that speaks for Cairn (echo.c) and the number of messages for each version and direction.
 */
public class Conformance {
    private static final int ECHO = 0, FILL = 1, LIST = 2;
    private static final List<String> PACKAGES = List.of("org.apache.kafka.common.message.", "org.apache.kafka.coordinator.group.generated.",
        "org.apache.kafka.coordinator.transaction.generated.", "org.apache.kafka.coordinator.share.generated.",
        "org.apache.kafka.server.log.remote.metadata.storage.generated.", "org.apache.kafka.common.metadata.");

    /** What Kafka's group coordinator notes down for itself in optional fields; whoever does not know them passes over them. */
    private static final Set<String> NOTES = Set.of("metadata_hash", "assignment_timestamp", "assignment_epochs");

    private final Random random = new Random(1);
    private final DataInputStream from;
    private final DataOutputStream to;
    private final int count;
    private final ExecutorService writer = Executors.newSingleThreadExecutor();
    private int messages, versions, failures;

    private Conformance(Process cairn, int count) {
        from = new DataInputStream(new java.io.BufferedInputStream(cairn.getInputStream()));
        to = new DataOutputStream(new java.io.BufferedOutputStream(cairn.getOutputStream()));
        this.count = count;
    }

    private void ask(int command, int version, String name, byte[] rest) throws IOException {
        byte[] text = name.getBytes(StandardCharsets.UTF_8);
        to.writeInt(5 + text.length + rest.length);
        to.writeByte(command);
        to.writeShort(version);
        to.writeShort(text.length);
        to.write(text);
        to.write(rest);
    }

    /** The next answer, or null when the message was refused. */
    private byte[] answer() throws IOException {
        int size = from.readInt();
        return size < 0 ? null : from.readNBytes(size);
    }

    private byte[] bytes() {
        byte[] bytes = new byte[random.nextInt(20)];
        random.nextBytes(bytes);
        return bytes;
    }

    private Object fill(Type type) {
        if (type.isNullable() && random.nextInt(4) == 0)
            return null;
        if (type.isArray()) {
            Object[] items = new Object[random.nextInt(4)];
            Arrays.setAll(items, i -> fill(type.arrayElementType().get()));
            return items;
        }
        if (type instanceof Schema schema) {
            Struct struct = new Struct(schema);
            for (BoundField field : schema.fields())
                struct.set(field, fill(field.def.type));
            return struct;
        }
        if (type instanceof TaggedFields tagged) {
            TreeMap<Integer, Object> fields = new TreeMap<>();
            tagged.fields().forEach((tag, field) -> {
                Object value = random.nextBoolean() ? fill(field.type) : null;
                if (NOTES.contains(field.name))
                    return;
                if (value != null || (field.type.isNullable() && !(field.type instanceof Schema)))
                    fields.put(tag, value); // For a struct that is null, Schema and the classes do not agree.
            });
            return fields;
        }
        return switch (type.toString()) {
            case "BOOLEAN" -> random.nextBoolean();
            case "INT8" -> (byte) random.nextInt();
            case "INT16" -> (short) random.nextInt();
            case "UINT16" -> random.nextInt(1 << 16);
            case "INT32" -> random.nextInt();
            case "UINT32" -> random.nextInt() & 0xffffffffL;
            case "INT64" -> random.nextLong();
            case "FLOAT64" -> random.nextGaussian();
            case "UUID" -> new Uuid(random.nextLong(), random.nextLong());
            case "STRING", "COMPACT_STRING", "NULLABLE_STRING", "COMPACT_NULLABLE_STRING" -> "\u00e4".repeat(random.nextInt(3)) + random.nextInt();
            case "BYTES", "COMPACT_BYTES", "NULLABLE_BYTES", "COMPACT_NULLABLE_BYTES" -> ByteBuffer.wrap(bytes());
            case "RECORDS", "COMPACT_RECORDS", "NULLABLE_RECORDS", "COMPACT_NULLABLE_RECORDS" -> MemoryRecords.readableRecords(ByteBuffer.wrap(bytes()));
            default -> throw new IllegalStateException(type.toString());
        };
    }

    /** Reads with the generated class, which must take all bytes, and writes again. */
    private static byte[] through(Message message, short version, ByteBuffer bytes) {
        message.read(new ByteBufferAccessor(bytes), version);
        if (bytes.hasRemaining())
            throw new IllegalStateException(bytes.remaining() + " bytes are left");
        return MessageUtil.byteBufferToArray(MessageUtil.toByteBufferAccessor(message, version).buffer());
    }

    private void fail(String name, int version, String how, byte[] expected, byte[] got) {
        if (failures++ < 20)
            System.out.printf("%s v%d %s:%n  Kafka %s%n  Cairn %s%n", name, version, how, hex(expected), hex(got));
    }

    private static String hex(byte[] bytes) {
        return bytes == null ? "refuses it" : java.util.HexFormat.of().formatHex(bytes, 0, Math.min(bytes.length, 200));
    }

    /** `shift`: what Cairn adds to the version. */
    private void check(String name, Class<?> message, Schema[] schemas, int min, int max, int shift) throws Exception {
        for (short version = (short) min; version <= max; version++, versions++) {
            List<byte[]> sent = new ArrayList<>();
            for (int i = 0; i < count; i++) {
                Struct struct = (Struct) fill(schemas[version]);
                ByteBuffer written = ByteBuffer.allocate(schemas[version].sizeOf(struct));
                schemas[version].write(written, struct);
                sent.add(through(newOf(message), version, written.flip()));
            }
            int asked = version + shift;
            Future<?> writing = writer.submit(() -> {
                for (byte[] bytes : sent) {
                    ask(ECHO, asked, name, bytes);
                    ask(FILL, asked, name, ByteBuffer.allocate(8).putLong(random.nextLong()).array());
                }
                to.flush();
                return null;
            });
            for (byte[] theirs : sent) {
                byte[] echo = answer(), ours = answer(), read = null;
                if (!Arrays.equals(theirs, echo))
                    fail(name, version, "from Kafka", theirs, echo);
                try {
                    read = ours == null ? null : through(newOf(message), version, ByteBuffer.wrap(ours));
                } catch (RuntimeException e) {
                    System.out.println(name + " v" + version + ": " + e);
                }
                if (ours == null || !Arrays.equals(ours, read))
                    fail(name, version, "from Cairn", read, ours);
                messages += 2;
            }
            writing.get();
        }
    }

    private static Message newOf(Class<?> message) throws Exception {
        return (Message) message.getDeclaredConstructor().newInstance();
    }

    /** GroupMetadataKey for group_metadata_key. */
    private static Class<?> classOf(String name) throws ClassNotFoundException {
        StringBuilder camel = new StringBuilder();
        for (String word : name.replaceFirst("^kafka_", "").split("_"))
            camel.append(word.equals("kraft") ? "KRaft" : Character.toUpperCase(word.charAt(0)) + word.substring(1));
        for (String place : PACKAGES)
            for (String ending : List.of("", "Data"))
                try {
                    return Class.forName(place + camel + ending);
                } catch (ClassNotFoundException e) {
                    // In the next one, then.
                }
        throw new ClassNotFoundException(name);
    }

    private static String snake(ApiMessageType api, String part) {
        return api.name.replaceAll("([a-z])([A-Z])", "$1_$2").toLowerCase() + "_" + part;
    }

    private void checkApis() throws Exception {
        for (ApiMessageType api : ApiMessageType.values()) {
            int min = api.lowestSupportedVersion(), max = api.highestSupportedVersion(false);
            if (max < min)
                continue; // Removed in Kafka 4.
            check(snake(api, "request"), api.newRequest().getClass(), api.requestSchemas(), min, max, 0);
            check(snake(api, "response"), api.newResponse().getClass(), api.responseSchemas(), min, max, 0);
        }
    }

    private void checkData() throws Exception {
        ask(LIST, 0, "", new byte[0]);
        to.flush();
        for (String line : new String(answer(), StandardCharsets.UTF_8).split("\n")) {
            String[] words = line.split(" ");
            if (words[0].startsWith("mirror_mark_"))
                continue; // Cairn's own record in __consumer_offsets, which Kafka skips.
            if (words[0].equals("table_state"))
                continue; // The state of an Iceberg table, which Kafka does not have.
            if (words[0].equals("connection_filter"))
                continue; // A part of Cairn's own requests about connections.
            Class<?> message = classOf(words[0]);
            int min = Integer.parseInt(words[1]), max = Integer.parseInt(words[2]);
            int lowest = message.getField("LOWEST_SUPPORTED_VERSION").getShort(null), highest = message.getField("HIGHEST_SUPPORTED_VERSION").getShort(null);
            // The type of a record stands where a version would: that of a key, which has but one.
            int type = words[0].endsWith("_key") ? max : 0;
            Clients.check(max - type == highest, "%s goes to version %d, Kafka's to %d", words[0], max, highest);
            check(words[0], message, (Schema[]) message.getField("SCHEMAS").get(null), Math.max(min - type, lowest), highest, type);
        }
    }

    private void run() throws Exception {
        checkApis();
        checkData();
        writer.shutdown();
        System.out.printf("%d messages in %d versions, %d differ%n", messages, versions, failures);
        Clients.check(failures == 0, "not every message is the same");
    }

    public static void main(String[] args) throws Exception {
        Process cairn = new ProcessBuilder(args[0]).redirectError(ProcessBuilder.Redirect.INHERIT).start();
        try {
            new Conformance(cairn, Integer.parseInt(args[1])).run();
        } finally {
            cairn.destroy();
        }
    }
}
