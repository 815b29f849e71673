/* coordinator_records.c - see coordinator_records.h. */
#include "broker/front/operations/coordinator_records.h"

#include "messages.h"

enum { ARENA_BYTES = 1024 * 1024, ARENA_BYTES_PER_BYTE = 16 };

#define RECORD(first, last, name)                                      \
    {                                                                  \
        first, last, #name, &name##_key_message, &name##_value_message \
    }

const struct coordinator_record coordinator_group_records[] = {
    RECORD(0, 1, offset_commit),
    RECORD(2, 2, group_metadata),
    RECORD(3, 3, consumer_group_metadata),
    RECORD(4, 4, consumer_group_partition_metadata),
    RECORD(5, 5, consumer_group_member_metadata),
    RECORD(6, 6, consumer_group_target_assignment_metadata),
    RECORD(7, 7, consumer_group_target_assignment_member),
    RECORD(8, 8, consumer_group_current_member_assignment),
    RECORD(10, 10, share_group_member_metadata),
    RECORD(11, 11, share_group_metadata),
    RECORD(12, 12, share_group_target_assignment_metadata),
    RECORD(13, 13, share_group_target_assignment_member),
    RECORD(14, 14, share_group_current_member_assignment),
    RECORD(15, 15, share_group_state_partition_metadata),
    RECORD(17, 17, streams_group_metadata),
    RECORD(19, 19, streams_group_member_metadata),
    RECORD(20, 20, streams_group_target_assignment_metadata),
    RECORD(21, 21, streams_group_target_assignment_member),
    RECORD(22, 22, streams_group_current_member_assignment),
    RECORD(23, 23, streams_group_topology),
    RECORD(COORDINATOR_RECORD_PRIVATE, COORDINATOR_RECORD_PRIVATE, mirror_mark),
    {0},
};

const struct coordinator_record coordinator_transaction_records[] = {RECORD(0, 0, transaction_log), {0}};

const struct coordinator_record coordinator_share_records[] = {
    RECORD(0, 0, share_snapshot),
    RECORD(1, 1, share_update),
    {0},
};

const struct coordinator_record *coordinator_record_find(const struct coordinator_record *records,
                                                         int16_t type)
{
    for (; records->name; records++)
        if (type >= records->first_type && type <= records->last_type)
            return records;
    return NULL;
}

static bool unwrap_member(const struct wire_field *field, struct bytes bytes, struct buf *out)
{
    const struct wire_message *message = strcmp(field->name, "subscription") == 0
                                             ? &consumer_protocol_subscription_message
                                             : &consumer_protocol_assignment_message;
    return !coordinator_record_print(message, bytes, false, out);
}

enum err coordinator_record_print(const struct wire_message *message, struct bytes bytes, bool unwraps,
                                  struct buf *out)
{
    struct cursor in = cursor_of(bytes.data, bytes.size > 0 ? (size_t)bytes.size : 0);
    int16_t version = (int16_t)cursor_u16(&in);
    if (in.bad)
        return ERR_CORRUPT;
    if (version < message->min_version || version > message->max_version)
        return ERR_UNSUPPORTED;

    struct arena arena = {.limit = ARENA_BYTES + ARENA_BYTES_PER_BYTE * (size_t)bytes.size};
    void *body;
    enum err err = wire_decode_part(message, version, &in, &arena, &body);
    if (!err) {
        bool has_consumers = message == &group_metadata_value_message &&
                             str_is(((const struct group_metadata_value *)body)->protocol_type, "consumer");
        wire_print(message, version, body, unwraps && has_consumers ? unwrap_member : NULL, out);
    }

    arena_free(&arena);
    return err;
}
