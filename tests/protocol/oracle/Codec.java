import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.databind.ObjectMapper;
import java.io.BufferedReader;
import java.io.InputStreamReader;
import java.lang.reflect.Field;
import java.lang.reflect.Modifier;
import java.lang.reflect.ParameterizedType;
import java.lang.reflect.Type;
import java.nio.ByteBuffer;
import java.nio.charset.StandardCharsets;
import java.util.ArrayList;
import java.util.Collection;
import java.util.HashMap;
import java.util.HexFormat;
import java.util.Iterator;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import org.apache.kafka.common.Uuid;
import org.apache.kafka.common.message.ApiMessageType;
import org.apache.kafka.common.message.RequestHeaderData;
import org.apache.kafka.common.message.ResponseHeaderData;
import org.apache.kafka.common.protocol.ApiMessage;
import org.apache.kafka.common.protocol.ByteBufferAccessor;
import org.apache.kafka.common.protocol.Errors;
import org.apache.kafka.common.protocol.Message;
import org.apache.kafka.common.protocol.MessageUtil;
import org.apache.kafka.common.protocol.types.BoundField;
import org.apache.kafka.common.protocol.types.Schema;
import org.apache.kafka.common.protocol.types.TaggedFields;
import org.apache.kafka.common.record.internal.BaseRecords;
import org.apache.kafka.common.record.internal.MemoryRecords;
import org.apache.kafka.common.record.internal.RecordBatch;
import org.apache.kafka.common.utils.Utils;

/**
 * Translates between JSON and the wire with Kafka's generated message classes. It prints the keys of the APIs and the names of the
 * errors, and then answers each line of its input with one line.
 *
 * Kafka's JsonConverters require every field of a request, and omit records and unknown tagged fields from a response. So this program
 * reads and sets the fields itself. They have the names of Kafka's schemas, and bytes are hexadecimal.
 */
public final class Codec {
    private static final HexFormat HEX = HexFormat.of();
    private static final ObjectMapper JSON = new ObjectMapper();

    private final ApiMessageType api;
    private final short version;

    private Codec(JsonNode task) {
        api = ApiMessageType.fromApiKey(task.get("key").shortValue());
        version = task.get("version").shortValue();
    }

    public static void main(String[] arguments) throws Exception {
        Map<String, Short> keys = new HashMap<>();
        for (ApiMessageType api : ApiMessageType.values()) keys.put(api.name, api.apiKey());
        Map<Short, String> errors = new HashMap<>();
        for (Errors error : Errors.values()) errors.put(error.code(), error.name());
        System.out.println(JSON.writeValueAsString(Map.of("keys", keys, "errors", errors)));

        BufferedReader input = new BufferedReader(new InputStreamReader(System.in, StandardCharsets.UTF_8));
        for (String line = input.readLine(); line != null; line = input.readLine()) {
            JsonNode task = JSON.readTree(line);
            Codec codec = new Codec(task);
            Object result;
            try {
                result = task.has("request") ? codec.encode(task.get("request")) : codec.decode(bytes(task.get("response")));
            } catch (RuntimeException problem) {
                result = Map.of("malformed", problem.toString());
            }
            System.out.write(JSON.writeValueAsBytes(result));
            System.out.println();
        }
    }

    private Map<String, Object> encode(JsonNode fields) throws Exception {
        Message header = new RequestHeaderData().setRequestApiKey(api.apiKey()).setRequestApiVersion(version).setClientId("oracle");
        Message request = (Message) fromJson(api.newRequest().getClass(), fields);
        return Map.of("frame", hex(MessageUtil.toByteBufferAccessor(header, api.requestHeaderVersion(version)).buffer())
            + hex(MessageUtil.toByteBufferAccessor(request, version).buffer()));
    }

    private Object decode(ByteBuffer frame) throws Exception {
        ResponseHeaderData header = new ResponseHeaderData(new ByteBufferAccessor(frame), api.responseHeaderVersion(version));
        if (!header.unknownTaggedFields().isEmpty()) throw new IllegalStateException("tagged fields in the header");
        ApiMessage response = api.newResponse();
        response.read(new ByteBufferAccessor(frame), version);
        if (frame.hasRemaining()) throw new IllegalStateException(frame.remaining() + " bytes after the response");
        return toJson(response);
    }

    /** Fields that the JSON lacks keep their defaults. Fields that the version lacks are ignored. */
    private Object fromJson(Type type, JsonNode json) throws Exception {
        if (json.isNull()) return null;
        if (type == String.class) return json.textValue();
        if (type == boolean.class) return json.booleanValue();
        if (type == byte.class || type == Byte.class) return (byte) json.intValue();
        if (type == short.class || type == Short.class) return json.shortValue();
        if (type == int.class || type == Integer.class) return json.intValue();
        if (type == long.class || type == Long.class) return json.longValue();
        if (type == double.class) return json.doubleValue();
        if (type == Uuid.class) return Uuid.fromString(json.textValue());
        if (type == byte[].class) return bytes(json).array();
        if (type == ByteBuffer.class) return bytes(json);
        if (type == BaseRecords.class) return MemoryRecords.readableRecords(bytes(json));
        if (type instanceof ParameterizedType list) return elements(list, json);
        Class<?> kind = (Class<?>) type;
        if (json.isArray()) {
            List<Object> elements = elements((ParameterizedType) kind.getGenericSuperclass(), json);
            return kind.getConstructor(Iterator.class).newInstance(elements.iterator());
        }
        Object message = kind.getConstructor().newInstance();
        Map<String, Field> present = fieldsOfVersion(kind);
        for (Map.Entry<String, JsonNode> given : json.properties()) {
            Field field = field(kind, given.getKey());
            if (present.containsKey(given.getKey())) field.set(message, fromJson(field.getGenericType(), given.getValue()));
        }
        return message;
    }

    private List<Object> elements(ParameterizedType collection, JsonNode json) throws Exception {
        List<Object> elements = new ArrayList<>();
        for (JsonNode element : json) elements.add(fromJson(collection.getActualTypeArguments()[0], element));
        return elements;
    }

    private Object toJson(Object value) throws Exception {
        if (value instanceof Uuid id) return id.toString();
        if (value instanceof byte[] bytes) return HEX.formatHex(bytes);
        if (value instanceof ByteBuffer bytes) return hex(bytes);
        if (value instanceof MemoryRecords records) {
            List<Object> batches = new ArrayList<>();
            for (RecordBatch batch : records.batches()) batches.add(batch(batch));
            return batches;
        }
        if (value instanceof Collection<?> collection) {
            List<Object> elements = new ArrayList<>();
            for (Object element : collection) elements.add(toJson(element));
            return elements;
        }
        if (!(value instanceof Message message)) return value;
        Map<String, Object> fields = new LinkedHashMap<>();
        for (Map.Entry<String, Field> field : fieldsOfVersion(value.getClass()).entrySet()) {
            fields.put(field.getKey(), toJson(field.getValue().get(value)));
        }
        message.unknownTaggedFields().forEach(tagged -> fields.put("unknown_tag_" + tagged.tag(), HEX.formatHex(tagged.data())));
        return fields;
    }

    private static Map<String, Object> batch(RecordBatch batch) {
        batch.ensureValid();
        List<Object> entries = new ArrayList<>();
        batch.forEach(record -> entries.add(Map.of("offset", record.offset(), "timestamp", record.timestamp(),
            "key", hex(record.key()), "value", hex(record.value()), "header_count", record.headers().length)));
        String attributes = batch.compressionType() + " " + batch.timestampType()
            + (batch.isTransactional() ? " transactional" : "") + (batch.isControlBatch() ? " control" : "");
        return Map.of("base_offset", batch.baseOffset(), "last_offset", batch.lastOffset(), "leader_epoch", batch.partitionLeaderEpoch(),
            "attributes", attributes, "max_timestamp", batch.maxTimestamp(), "producer_id", batch.producerId(),
            "producer_epoch", batch.producerEpoch(), "base_sequence", batch.baseSequence(), "entries", entries);
    }

    private Map<String, Field> fieldsOfVersion(Class<?> message) throws Exception {
        Map<String, Field> fields = new LinkedHashMap<>();
        for (BoundField bound : ((Schema[]) message.getField("SCHEMAS").get(null))[version].fields()) {
            var declared = bound.def.type instanceof TaggedFields tagged ? tagged.fields().values() : List.of(bound.def);
            for (var one : declared) fields.put(one.name, field(message, one.name));
        }
        return fields;
    }

    private static Field field(Class<?> message, String name) {
        String letters = name.replace("_", "");
        for (Field field : message.getDeclaredFields()) {
            if (Modifier.isStatic(field.getModifiers()) || !field.getName().equalsIgnoreCase(letters)) continue;
            field.setAccessible(true);
            return field;
        }
        throw new IllegalArgumentException(message.getSimpleName() + " has no field " + name);
    }

    private static ByteBuffer bytes(JsonNode hex) {
        return ByteBuffer.wrap(HEX.parseHex(hex.textValue()));
    }

    private static String hex(ByteBuffer bytes) {
        return bytes == null ? "null" : HEX.formatHex(Utils.toArray(bytes));
    }
}
