/*
 * wire.h - Kafka's message encoding, driven by tables that come from protocol/schema/.
 *
 * WHY TABLES. Ninety APIs in up to nineteen versions differ only in facts. The facts stand in the
 * schema; one reader and one writer interpret them, so there is one decoder to bound and to fuzz.
 *
 * A NUL INSIDE A TEXT is legal, and some clients send one. Here texts are kept with a NUL behind them, so one
 * that is inside stands as C0 80, which no other text has, until it goes out again. Java's class files do it
 * that way, too.
 *
 * A BYTE THAT IS NO UTF-8 becomes U+FFFD, as in Kafka. Names are told to other clients, and some of those
 * crash.
 *
 * DECODED TEXT AND BYTES point into the message; arrays come from the arena, whose limit bounds what
 * a peer can make us allocate. All-zero structs are not defaults: make them with wire_new().
 *
 * SPEC: KIP-482 (tagged fields, compact types). Limits: 1,000,000 array elements, 10,000 tags.
 */
#ifndef PROTOCOL_WIRE_H
#define PROTOCOL_WIRE_H

#include "common/arena.h"
#include "common/cursor.h"
#include "common/env.h"
#include "common/err.h"
#include "common/uuid.h"

enum wire_type {
    WIRE_BOOL,
    WIRE_INT8,
    WIRE_INT16,
    WIRE_UINT16,
    WIRE_INT32,
    WIRE_UINT32,
    WIRE_INT64,
    WIRE_FLOAT64,
    WIRE_UUID,
    WIRE_STRING,
    WIRE_BYTES,
    WIRE_RECORDS,
    WIRE_STRUCT,
};

/* Record batches: either in memory or still in a file, from where they go out without a copy. */
struct records {
    const uint8_t *data;
    int32_t size;      /* -1: null. */
    struct file *file; /* When set, `data` is unused and the bytes stand at `pos`. */
    int64_t pos;
};

struct wire_array {
    void *items;
    int32_t count; /* -1: null. */
};

struct wire_struct;

struct wire_field {
    const char *name;
    uint8_t type;
    bool array;
    int16_t min_version, max_version;
    int16_t null_version;             /* Null is legal from here on; -1: never. */
    int16_t tag;                      /* -1: not tagged. */
    uint32_t offset;                  /* In the C struct. */
    const struct wire_struct *fields; /* Of a struct. */
    int64_t value;                    /* The default of a number. */
    bool null_default;
};

struct wire_struct {
    const struct wire_field *fields;
    uint32_t field_count;
    uint32_t size;        /* Of the C struct. */
    uint32_t tags_from;   /* No field before this one is tagged. */
    const void *defaults; /* One with every default in place; NULL: all zero. */
};

struct wire_message {
    const char *name;
    int16_t min_version, max_version;
    int16_t flexible_version; /* INT16_MAX: never. */
    const struct wire_struct *fields;
};

struct wire_api {
    int16_t key;
    const char *name;
    const struct wire_message *request, *response;
};

/*
 * Cairn's own APIs follow Kafka's in the table. On the wire their keys begin at WIRE_PRIVATE_KEY, far from
 * any that Kafka will use, and ApiVersions does not list them.
 */
enum { WIRE_KAFKA_API_COUNT = 95, WIRE_API_COUNT = 114, WIRE_PRIVATE_KEY = 31000 };

/* From the table's number to the key on the wire, and back. */
static inline int16_t wire_key_swap(int16_t key)
{
    enum { SHIFT = WIRE_PRIVATE_KEY - WIRE_KAFKA_API_COUNT };
    if (key >= WIRE_KAFKA_API_COUNT && key < WIRE_API_COUNT)
        return (int16_t)(key + SHIFT);
    return (int16_t)(key >= WIRE_PRIVATE_KEY && key < WIRE_API_COUNT + SHIFT ? key - SHIFT : key);
}

/* By API key; `name` is NULL where there is none. */
extern const struct wire_api wire_apis[WIRE_API_COUNT];
/* Messages that travel inside of records or of others, in the order of their schemas. */
extern const struct wire_message *const wire_data[];
extern const size_t wire_data_count;

/* Of one value in the C struct, or one item of an array. */
size_t wire_value_size(const struct wire_field *field);

/* `count` structs with every default in place. */
void *wire_make(struct arena *arena, const struct wire_struct *schema, int32_t count);
#define wire_new(arena, type) ((struct type *)wire_make(arena, &type##_schema, 1))
/* wire_array(arena, &response->topics, fetch_response_topic, n) sizes an array field. */
#define wire_array(arena, array, type, n) \
    ((array)->items = (struct type *)wire_make(arena, &type##_schema, n), (array)->count = (n))

/*
 * Decodes one message that must fill `in` exactly. `version` must be one that `message` has.
 * ERR_CORRUPT: not such a message. ERR_LIMIT: it would take too much memory.
 */
NODISCARD enum err wire_decode(const struct wire_message *message, int16_t version, struct cursor *in,
                               struct arena *arena, void **out);

/* The same without the demand that nothing follows. */
NODISCARD enum err wire_decode_part(const struct wire_message *message, int16_t version, struct cursor *in,
                                    struct arena *arena, void **out);

/* A place in an encoded message where bytes of a file belong. */
struct wire_splice {
    size_t at; /* Bytes of the buffer before it. */
    struct file *file;
    int64_t pos;
    size_t size;
};

struct wire_splices {
    struct wire_splice *items;
    size_t count, cap;
    size_t bytes; /* All of them. */
};

/* `splices` may be NULL when no records stand in files. Fields that `version` lacks are left out. */
void wire_encode(const struct wire_message *message, int16_t version, const void *in, struct buf *out,
                 struct wire_splices *splices);
/* The same. false: it was given up soon after `out` had more than `most` bytes, which are of no use. */
bool wire_encode_within(size_t most, const struct wire_message *message, int16_t version, const void *in,
                        struct buf *out, struct wire_splices *splices);

/* Has the field of this struct its default? Then it is not sent if it is tagged. */
bool wire_is_default(const struct wire_field *field, const void *in);

/*
 * For texts that stand in no message. Taking one may need memory; false: too much of it, or it has more than
 * 32767 bytes then. wire_text_size() is how many wire_put_text() writes.
 */
NODISCARD bool wire_take_text(struct arena *arena, struct str *text);
int32_t wire_text_size(struct str text);
void wire_put_text(struct buf *out, struct str text);

/* Prints the message that stands in the bytes of a field. false: there is none, and nothing was printed. */
typedef bool wire_unwrapper(const struct wire_field *field, struct bytes bytes, struct buf *out);
/* As JSON, with the names that Kafka's tools give to fields; bytes in base64, unless `unwrap` (may be NULL)
 * knows better. Records are only counted. */
void wire_print(const struct wire_message *message, int16_t version, const void *in, wire_unwrapper *unwrap,
                struct buf *out);

#endif
