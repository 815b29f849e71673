/* records_cursor.c - see records_cursor.h. */
#include "broker/front/http/routes/records_cursor.h"

#include "broker/base/sasl/jwt.h"
#include "common/cursor.h"
#include "common/date.h"
#include "common/minmax.h"

enum { VERSION = 1, FLAG_BACKWARDS = 1, FLAG_WHOLE_TOPIC = 2 };
enum { MINUTE_MS = 60000, HOUR_MS = 60 * MINUTE_MS, DAY_MS = 24 * HOUR_MS };

/* ---- from ---- */

/* Skips the next character if it is one of `characters`, and returns it; otherwise 0. */
static char skip(struct cursor *in, const char *characters)
{
    return cursor_left(in) && *in->at && strchr(characters, *in->at) ? (char)*in->at++ : 0;
}

static int64_t read_number(struct cursor *in, int64_t max)
{
    int64_t value = 0;
    int count = 0;
    for (char digit; (digit = skip(in, "0123456789")); count++)
        in->bad |=
            __builtin_mul_overflow(value, 10, &value) || __builtin_add_overflow(value, digit - '0', &value);
    in->bad |= count == 0 || value > max;
    return in->bad ? 0 : value;
}

static int64_t read_duration(struct cursor *in)
{
    int64_t count = read_number(in, INT64_MAX / DAY_MS);
    char unit = skip(in, "smhd");
    in->bad |= !unit;
    return count * (unit == 's' ? 1000 : unit == 'm' ? MINUTE_MS : unit == 'h' ? HOUR_MS : DAY_MS);
}

bool records_from_parse(struct str text, int64_t now_ms, struct records_from *from)
{
    struct cursor in = cursor_of(text.data, text.size > 0 ? (size_t)text.size : 0);
    struct date date;
    if (str_is(text, "earliest") || str_is(text, "latest")) {
        *from = (struct records_from){str_is(text, "latest") ? FROM_LATEST : FROM_EARLIEST, 0};
        return true;
    }
    *from = (struct records_from){FROM_TIME, 0};
    if (skip(&in, "@")) {
        from->value = read_number(&in, INT64_MAX);
    } else if (skip(&in, "-")) {
        from->value = now_ms - read_duration(&in);
    } else if (date_parse_query(text, &date) == DATE_OK) {
        from->value = date.ms;
        in.at += text.size;
    } else {
        *from = (struct records_from){FROM_OFFSET, read_number(&in, INT64_MAX)};
    }
    from->value = max_of(from->value, 0);
    return !in.bad && cursor_left(&in) == 0;
}

/* ---- cursor ---- */

void records_cursor_print(const struct records_cursor *cursor, struct buf *out)
{
    struct buf bytes = {0};
    uint64_t before = 0;
    verify(cursor->count >= 0 && cursor->count <= CURSOR_PARTITIONS_MAX);
    buf_put_u8(&bytes, VERSION);
    buf_put_u8(&bytes,
               (cursor->backwards ? FLAG_BACKWARDS : 0) | (cursor->whole_topic ? FLAG_WHOLE_TOPIC : 0));
    buf_put(&bytes, &cursor->topic_id, sizeof cursor->topic_id);
    buf_put_u8(&bytes, (uint8_t)cursor->from.kind);
    buf_put_uvarint(&bytes, (uint64_t)cursor->from.value);
    buf_put_uvarint(&bytes, (uint64_t)cursor->first);
    buf_put_uvarint(&bytes, (uint64_t)cursor->count);
    for (int32_t i = 0; i < cursor->count; before = (uint64_t)cursor->positions[i++])
        buf_put_varint(&bytes, (int64_t)((uint64_t)cursor->positions[i] - before));
    jwt_encode(out, bytes.data, bytes.size);
    buf_free(&bytes);
}

static uint64_t read_at_most(struct cursor *in, uint64_t max)
{
    uint64_t value = cursor_uvarint(in);
    in->bad |= value > max;
    return in->bad ? 0 : value;
}

bool records_cursor_parse(struct str text, struct records_cursor *cursor)
{
    struct buf bytes = {0};
    bool is_base64 = jwt_decode(text, &bytes);
    struct cursor in = cursor_of(bytes.data, bytes.size);
    in.bad = cursor_u8(&in) != VERSION || !is_base64;
    uint64_t flags = read_at_most(&in, FLAG_BACKWARDS | FLAG_WHOLE_TOPIC), position = 0;
    const uint8_t *id = cursor_take(&in, sizeof cursor->topic_id);
    *cursor =
        (struct records_cursor){.backwards = flags & FLAG_BACKWARDS, .whole_topic = flags & FLAG_WHOLE_TOPIC};
    if (id)
        memcpy(&cursor->topic_id, id, sizeof cursor->topic_id);
    cursor->from.kind = (enum from_kind)read_at_most(&in, FROM_KINDS - 1);
    cursor->from.value = (int64_t)read_at_most(&in, INT64_MAX);
    cursor->first = (int32_t)read_at_most(&in, INT32_MAX - CURSOR_PARTITIONS_MAX);
    cursor->count = (int32_t)read_at_most(&in, CURSOR_PARTITIONS_MAX);
    for (int32_t i = 0; i < cursor->count; i++) {
        position += (uint64_t)cursor_varint(&in);
        cursor->positions[i] = (int64_t)position;
        in.bad |= cursor->positions[i] < POSITION_UNKNOWN;
    }
    bool is_valid = !in.bad && cursor_left(&in) == 0 && (cursor->whole_topic || cursor->count == 1);
    buf_free(&bytes);
    return is_valid;
}
