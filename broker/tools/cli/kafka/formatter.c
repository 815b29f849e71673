/* formatter.c - see formatter.h. */
#include "broker/tools/cli/kafka/formatter.h"

#include "broker/tools/cli/kafka/numbers.h"
#include "broker/tools/cli/kafka/props.h"
#include "broker/tools/cli/kafka/system_records.h"

#define PACKAGE "org.apache.kafka.common.serialization."

enum kind {
    KIND_BYTES,
    KIND_LONG,
    KIND_INTEGER,
    KIND_SHORT,
    KIND_BOOLEAN,
    KIND_UUID,
    KIND_DOUBLE,
    KIND_FLOAT,
    KIND_ESCAPED
};

struct formatter {
    struct arena arena;
    struct props props;
    bool silent;
    const struct system_kind *system; /* Prints records of coordinators; NULL: any. */
    bool timestamp, partition, offset, delivery, epoch, headers, key, value;
    const char *key_end, *line_end, *header_end, *null; /* What stands between, and for null. */
    enum kind key_kind, value_kind, header_kind;
};

static enum kind read_kind(const struct opts *opts, const char *name)
{
    static const char *const kinds[] = {"ByteArray", "Long",   "Integer", "Short", "Boolean",
                                        "UUID",      "Double", "Float",   "Bytes"};
    if (!name || strcmp(name, PACKAGE "StringDeserializer") == 0)
        return KIND_BYTES;
    const char *class = strncmp(name, PACKAGE, sizeof PACKAGE - 1) == 0 ? name + sizeof PACKAGE - 1 : "";
    for (size_t i = 0; i < countof(kinds); i++)
        if (strncmp(class, kinds[i], strlen(kinds[i])) == 0 &&
            strcmp(class + strlen(kinds[i]), "Deserializer") == 0)
            return (enum kind)i;
    opts_fail(opts,
              "The deserializer %s is not served here; there are " PACKAGE
              "(String, ByteArray, Long, Integer, Short, Boolean, UUID, Double, Float, Bytes)Deserializer",
              name);
}

static void read_class(struct formatter *formatter, const struct opts *opts)
{
    const char *class = opts_text(opts, "formatter");
    formatter->silent = class && text_ends_with(class, "kafka.tools.consumer.NoOpMessageFormatter");
    formatter->system = class ? system_kind(class) : NULL;
    if (class && !formatter->silent && !formatter->system &&
        !text_ends_with(class, "kafka.tools.consumer.DefaultMessageFormatter"))
        opts_usage(opts, "The formatter %s is not served here", class);
}

struct formatter *formatter_new(const struct opts *opts)
{
    struct formatter *formatter = mem_zalloc(sizeof *formatter);
    struct props *props = &formatter->props;
    props_read(props, opts, "formatter-config",
               opts_renamed(opts, "formatter-property", "property", "Option"), &formatter->arena);
    formatter->timestamp = props_is_true(props, "print.timestamp", false);
    formatter->partition = props_is_true(props, "print.partition", false);
    formatter->offset = props_is_true(props, "print.offset", false);
    formatter->delivery = props_is_true(props, "print.delivery", false);
    formatter->epoch = props_is_true(props, "print.epoch", false);
    formatter->headers = props_is_true(props, "print.headers", false);
    formatter->key = props_is_true(props, "print.key", false);
    formatter->value = props_is_true(props, "print.value", true);
    formatter->key_end = props_get(props, "key.separator", "\t");
    formatter->line_end = props_get(props, "line.separator", "\n");
    formatter->header_end = props_get(props, "headers.separator", ",");
    formatter->null = props_get(props, "null.literal", "null");
    formatter->key_kind =
        read_kind(opts, props_get(props, "key.deserializer", opts_text(opts, "key-deserializer")));
    formatter->value_kind =
        read_kind(opts, props_get(props, "value.deserializer", opts_text(opts, "value-deserializer")));
    formatter->header_kind = read_kind(opts, props_get(props, "headers.deserializer", NULL));
    read_class(formatter, opts);
    return formatter;
}

void formatter_free(struct formatter *formatter)
{
    props_free(&formatter->props);
    arena_free(&formatter->arena);
    mem_free(formatter);
}

static void put_fraction(struct bytes value, struct buf *out)
{
    char text[JAVA_DOUBLE];
    if (value.size == sizeof(double)) {
        double number;
        memcpy(&number, &(uint64_t){get_be64(value.data)}, sizeof number);
        java_double(number, text);
    } else {
        float number;
        memcpy(&number, &(uint32_t){get_be32(value.data)}, sizeof number);
        java_float(number, text);
    }
    buf_printf(out, "%s", text);
}

static void put_escaped(struct bytes value, struct buf *out)
{
    for (int32_t i = 0; i < value.size; i++) {
        uint8_t byte = value.data[i];
        if (byte >= ' ' && byte <= '~' && byte != '\\')
            buf_put_u8(out, byte);
        else
            buf_printf(out, "\\x%02X", byte);
    }
}

static bool put_value(const struct formatter *formatter, enum kind kind, struct bytes value, struct buf *out)
{
    static const int32_t sizes[] = {-1, 8, 4, 2, 1, 36, 8, 4, -1};
    if (value.size < 0) {
        buf_put(out, formatter->null, strlen(formatter->null));
        return true;
    }
    if (sizes[kind] >= 0 && value.size != sizes[kind])
        return false;
    switch (kind) {
    case KIND_LONG: buf_printf(out, "%lld", (long long)get_be64(value.data)); break;
    case KIND_INTEGER: buf_printf(out, "%d", (int32_t)get_be32(value.data)); break;
    case KIND_SHORT: buf_printf(out, "%d", (int16_t)get_be16(value.data)); break;
    case KIND_BOOLEAN: buf_printf(out, "%s", value.data[0] ? "true" : "false"); break;
    case KIND_DOUBLE:
    case KIND_FLOAT: put_fraction(value, out); break;
    case KIND_ESCAPED: put_escaped(value, out); break;
    case KIND_BYTES:
    case KIND_UUID: buf_put(out, value.data, (size_t)value.size); break;
    }
    return true;
}

static bool put_headers(const struct formatter *formatter, struct record record, struct buf *out)
{
    struct record_header header;
    const char *between = "";
    bool good = true;
    for (; record_next_header(&record, &header); between = formatter->header_end) {
        buf_printf(out, "%s%.*s:", between, STR_ARG(header.key));
        good &= put_value(formatter, formatter->header_kind, header.value, out);
    }
    if (!*between && record.header_count == 0)
        buf_printf(out, "NO_HEADERS");
    return good;
}

static void end_part(const struct formatter *formatter, struct buf *out)
{
    buf_put(out, formatter->key_end, strlen(formatter->key_end));
}

/* Each with a separator behind it. */
static bool put_parts(const struct formatter *formatter, const struct reading *from,
                      const struct record *record, struct buf *out)
{
    bool good = true;
    if (formatter->timestamp) {
        buf_printf(out, "%s:%lld", from->append_time ? "LogAppendTime" : "CreateTime",
                   (long long)record->timestamp);
        end_part(formatter, out);
    }
    if (formatter->partition) {
        buf_printf(out, "Partition:%d", from->partition);
        end_part(formatter, out);
    }
    if (formatter->offset) {
        buf_printf(out, "Offset:%lld", (long long)record->offset);
        end_part(formatter, out);
    }
    if (formatter->delivery) {
        if (from->deliveries)
            buf_printf(out, "Delivery:%d", from->deliveries);
        else
            buf_printf(out, "Delivery:NOT_PRESENT");
        end_part(formatter, out);
    }
    if (formatter->epoch) {
        buf_printf(out, "Epoch:NOT_PRESENT");
        end_part(formatter, out);
    }
    if (formatter->headers) {
        good &= put_headers(formatter, *record, out);
        end_part(formatter, out);
    }
    if (formatter->key) {
        good &= put_value(formatter, formatter->key_kind, record->key, out);
        end_part(formatter, out);
    }
    if (formatter->value) {
        good &= put_value(formatter, formatter->value_kind, record->value, out);
        end_part(formatter, out);
    }
    return good;
}

bool formatter_put(const struct formatter *formatter, const struct reading *from, const struct record *record,
                   struct buf *out)
{
    size_t before = out->size;
    if (formatter->silent)
        return true;
    bool good = formatter->system ? system_record_print(formatter->system, record, out)
                                  : put_parts(formatter, from, record, out);
    if (!good)
        out->size = before;
    if (out->size == before || formatter->system)
        return good;
    out->size -= strlen(formatter->key_end);
    buf_put(out, formatter->line_end, strlen(formatter->line_end));
    return true;
}
