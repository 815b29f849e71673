/* proto_scan.c - see proto_scan.h. */
#include "broker/base/schema/proto_scan.h"

#include "common/sort.h"

enum { SKIPPED_MAX = 8 * SCHEMA_DECODED_MAX, KEY_UNKNOWN = INT32_MAX };

static void fail(struct proto_scan *scan, enum err err, const char *reason)
{
    if (scan->err)
        return;

    scan->err = err;
    scan->reason = reason;
}

static bool next(struct proto_scan *scan, struct cursor *in, struct proto_wire *wire)
{
    if (scan->err || !proto_wire_next(in, wire)) {
        if (in->bad)
            fail(scan, ERR_INVALID, "a field is cut off or malformed");
        return false;
    }

    scan->skipped += wire->type == PROTO_WIRE_GROUP ? (size_t)wire->bytes.size : 0;
    if (scan->skipped > SKIPPED_MAX)
        fail(scan, ERR_LIMIT, "its groups are too large for how deeply they are nested");
    return !scan->err;
}

/* NULL: the message has no such field, or the field has another wire type. */
static const struct proto_field *field_of(const struct proto_message *message, const struct proto_wire *wire)
{
    const struct proto_field *field = proto_field_by_number(message, wire->number);
    if (!field || field->type == PROTO_UNRESOLVED)
        return NULL;

    bool is_packed = wire->type == PROTO_WIRE_BYTES && field->is_repeated && proto_is_packable(field->type);
    return is_packed || wire->type == proto_wire_type_of(field->type) ? field : NULL;
}

static bool has_unknown_field(const struct proto_message *message, struct str bytes)
{
    struct proto_wire wire;
    for (struct cursor in = proto_cursor(bytes); proto_wire_next(&in, &wire);) {
        if (!field_of(message, &wire))
            return true;
    }
    return false;
}

/* The members of a oneof share a key. A map has no room for unknown fields, so such an entry is unknown. */
static uint64_t key_of(const struct proto_message *message, const struct proto_wire *wire)
{
    const struct proto_field *field = field_of(message, wire);
    if (!field || (proto_is_map(field) && has_unknown_field(field->message, wire->bytes)))
        return KEY_UNKNOWN;
    return (uint64_t)(field->oneof ? field->oneof->lowest_number : field->number);
}

bool proto_is_unknown(const struct proto_message *message, const struct proto_wire *wire)
{
    return key_of(message, wire) == KEY_UNKNOWN;
}

static void add_all(struct proto_scan *scan, const struct proto_message *message, struct str bytes)
{
    struct proto_wire wire;
    struct cursor in = proto_cursor(bytes);
    for (const uint8_t *start = in.at; next(scan, &in, &wire); start = in.at) {
        uint64_t pos = (uint64_t)((const char *)start - scan->in.data);
        vec_push(&scan->occurrences, key_of(message, &wire) << 32 | pos);
        if (scan->occurrences.count > PROTO_OCCURRENCES_MAX)
            fail(scan, ERR_LIMIT, "it has more than a million fields");
    }
}

static struct proto_run sort_from(struct proto_scan *scan, size_t first)
{
    if (scan->err)
        scan->occurrences.count = first;

    /* Serializers write the fields in the order of their numbers. */
    size_t count = scan->occurrences.count - first, sorted = 1;
    while (sorted < count &&
           scan->occurrences.items[first + sorted - 1] < scan->occurrences.items[first + sorted])
        sorted++;

    if (sorted < count)
        sort_items(scan->occurrences.items + first, (int64_t)count, sizeof(uint64_t), sort_by_int64);
    return (struct proto_run){first, first + count};
}

struct proto_run proto_scan_open(struct proto_scan *scan, const struct proto_message *message,
                                 struct str bytes)
{
    size_t first = scan->occurrences.count;
    add_all(scan, message, bytes);
    return sort_from(scan, first);
}

struct proto_run proto_scan_merge(struct proto_scan *scan, const struct proto_message *message,
                                  struct proto_run parts)
{
    size_t first = scan->occurrences.count;
    for (size_t i = parts.first; i < parts.end; i++)
        add_all(scan, message, proto_scan_at(scan, i).bytes);
    return sort_from(scan, first);
}

void proto_scan_close(struct proto_scan *scan, struct proto_run message)
{
    verify(message.first <= scan->occurrences.count);
    scan->occurrences.count = message.first;
}

static struct cursor cursor_at(const struct proto_scan *scan, size_t index)
{
    verify(index < scan->occurrences.count);
    uint32_t pos = (uint32_t)scan->occurrences.items[index];
    return cursor_of(scan->in.data + pos, (size_t)scan->in.size - pos);
}

static int64_t number_at(const struct proto_scan *scan, size_t index)
{
    struct cursor in = cursor_at(scan, index);
    return (int64_t)(cursor_uvarint(&in) >> 3);
}

const struct proto_field *proto_scan_field(const struct proto_scan *scan, const struct proto_message *message,
                                           struct proto_run *rest, struct proto_run *run)
{
    if (scan->err)
        rest->first = rest->end;

    const uint64_t *all = scan->occurrences.items;
    if (proto_run_is_empty(*rest) || all[rest->first] >> 32 == KEY_UNKNOWN)
        return NULL;

    size_t first = rest->first;
    while (rest->first < rest->end && all[rest->first] >> 32 == all[first] >> 32)
        rest->first++;

    /* Another member of a oneof clears all that came before it. */
    *run = (struct proto_run){rest->first - 1, rest->first};
    int64_t number = number_at(scan, run->first);
    while (run->first > first && number_at(scan, run->first - 1) == number)
        run->first--;
    return proto_field_by_number(message, number);
}

struct proto_wire proto_scan_at(struct proto_scan *scan, size_t index)
{
    struct proto_wire wire = {.bytes = STR("")};
    struct cursor in = cursor_at(scan, index);
    next(scan, &in, &wire);
    return wire;
}

struct proto_wire proto_scan_last(struct proto_scan *scan, struct proto_run run)
{
    return proto_run_is_empty(run) ? (struct proto_wire){.bytes = STR("")} : proto_scan_at(scan, run.end - 1);
}

bool proto_scan_item(struct proto_scan *scan, const struct proto_field *field, struct proto_items *items,
                     struct proto_wire *item)
{
    while (!scan->err && !cursor_left(&items->packed)) {
        if (proto_run_is_empty(items->run))
            return false;

        *item = proto_scan_at(scan, items->run.first++);
        if (item->type != PROTO_WIRE_BYTES || !proto_is_packable(field->type))
            return !scan->err;
        items->packed = proto_cursor(item->bytes);
    }

    *item = (struct proto_wire){field->number, proto_wire_type_of(field->type), 0, STR("")};
    item->bits = proto_wire_read_bits(&items->packed, item->type);
    if (items->packed.bad)
        fail(scan, ERR_INVALID, "a packed list ends within a number");
    return !scan->err;
}
