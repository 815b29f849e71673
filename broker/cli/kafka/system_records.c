/* system_records.c - see system_records.h. */
#include "broker/cli/kafka/system_records.h"

#include "broker/metadata/meta_record.h"
#include "messages.h"

#define PACKAGE "org.apache.kafka.tools.consumer."

struct system_kind {
    const char *class;
    const struct system_record *records; /* NULL: those of the metadata log. */
    int16_t first, last;                 /* Types that are printed. */
};

struct system_record { /* A key begins with its type, which is its version as well. */
    int16_t first, last;
    const struct wire_message *key, *value;
};

#define RECORD(first, last, name)                               \
    {                                                           \
        first, last, &name##_key_message, &name##_value_message \
    }

static const struct system_record groups[] = {RECORD(0, 1, offset_commit),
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
                                              {0}},
                                  transactions[] = {RECORD(0, 0, transaction_log), {0}},
                                  shares[] = {RECORD(0, 0, share_snapshot), RECORD(1, 1, share_update), {0}};

static const struct system_kind kinds[] = {
    {PACKAGE "OffsetsMessageFormatter", groups, 0, 1},
    {PACKAGE "GroupMetadataMessageFormatter", groups, 2, 2},
    {PACKAGE "ShareGroupMessageFormatter", groups, 10, 15},
    {PACKAGE "TransactionLogMessageFormatter", transactions, 0, 0},
    {PACKAGE "group.share.ShareGroupStateMessageFormatter", shares, 0, 1},
    {"offsets-decoder", groups, 0, INT16_MAX},
    {"transaction-log-decoder", transactions, 0, INT16_MAX},
    {"share-group-state-decoder", shares, 0, INT16_MAX},
    {"cluster-metadata-decoder", NULL, 0, 0},
};

const struct system_kind *system_kind(const char *class)
{
    for (size_t i = 0; i < countof(kinds); i++)
        if (strcmp(kinds[i].class, class) == 0)
            return &kinds[i];
    return NULL;
}

/* A message behind its version. NULL: it is none. */
static void *decode(const struct wire_message *message, struct bytes bytes, struct arena *arena,
                    int16_t *version)
{
    struct cursor in = cursor_of(bytes.data, bytes.size > 0 ? (size_t)bytes.size : 0);
    void *body;
    *version = (int16_t)cursor_u16(&in);
    return !in.bad && *version >= message->min_version && *version <= message->max_version &&
                   !wire_decode_part(message, *version, &in, arena, &body)
               ? body
               : NULL;
}

static bool unwrap_member(const struct wire_field *field, struct bytes bytes, struct buf *out)
{
    const struct wire_message *message = strcmp(field->name, "subscription") == 0
                                             ? &consumer_protocol_subscription_message
                                             : &consumer_protocol_assignment_message;
    struct arena arena = {0};
    int16_t version;
    const void *body = decode(message, bytes, &arena, &version);
    if (body)
        wire_print(message, version, body, NULL, out);
    arena_free(&arena);
    return body != NULL;
}

/* {"type":1,"data":{...}}. A dump has the number in quotes, and looks into what consumers tell each other. */
static bool print_part(const char *what, const struct wire_message *message, struct bytes bytes, bool dumped,
                       struct buf *out)
{
    struct arena arena = {0};
    int16_t version;
    const void *body = decode(message, bytes, &arena, &version);
    if (body) {
        bool consumers = dumped && message == &group_metadata_value_message &&
                         str_is(((const struct group_metadata_value *)body)->protocol_type, "consumer");
        buf_printf(out, dumped ? "{\"%s\":\"%d\",\"data\":" : "{\"%s\":%d,\"data\":", what, version);
        wire_print(message, version, body, consumers ? unwrap_member : NULL, out);
        buf_printf(out, "}");
    }
    arena_free(&arena);
    return body != NULL;
}

/* NULL: it is not of this kind. */
static const struct system_record *find(const struct system_kind *kind, int16_t type)
{
    const struct system_record *found = kind->records;
    if (!found)
        return NULL;
    while (found->key && (type < found->first || type > found->last))
        found++;
    return found->key && type >= kind->first && type <= kind->last ? found : NULL;
}

bool system_record_print(const struct system_kind *kind, const struct record *record, struct buf *out)
{
    if (record->key.size < 2)
        return record->key.size < 0;
    const struct system_record *found = find(kind, (int16_t)get_be16(record->key.data));
    if (!found)
        return true;
    buf_printf(out, "{\"key\":");
    bool good = print_part("type", found->key, record->key, false, out);
    buf_printf(out, ",\"value\":");
    if (record->value.size < 0)
        buf_printf(out, "null");
    else
        good = good && print_part("version", found->value, record->value, false, out);
    buf_printf(out, "}");
    return good;
}

bool system_control_dump(int type, struct bytes value, struct buf *out)
{
    static const struct {
        const char *label;
        const struct wire_message *message;
    } controls[] = {[2] = {"LeaderChange:", &leader_change_message_message},
                    {"SnapshotHeader", &snapshot_header_record_message},
                    {"SnapshotFooter", &snapshot_footer_record_message},
                    {"KRaftVersion", &kraft_version_record_message},
                    {"KRaftVoters", &voters_record_message}};
    const struct wire_message *message = (size_t)type < countof(controls) ? controls[type].message : NULL;
    if (!message || value.size < 2)
        return false;
    struct arena arena = {0};
    struct cursor in = cursor_of(value.data, (size_t)value.size);
    int16_t version = (int16_t)get_be16(value.data); /* It is their first field. */
    void *body;
    bool good = version >= message->min_version && version <= message->max_version &&
                !wire_decode_part(message, version, &in, &arena, &body);
    if (good) {
        buf_printf(out, " %s ", controls[type].label);
        wire_print(message, version, body, NULL, out);
    }
    arena_free(&arena);
    return good;
}

static void dump_metadata(const struct record *record, struct buf *out)
{
    buf_printf(out, " payload: ");
    if (record->value.size <= 0 || !meta_print(record->value.data, (size_t)record->value.size, out))
        buf_printf(out, "Error at %lld, skipping. It is no record of Cairn's metadata.",
                   (long long)record->offset);
}

void system_record_dump(const struct system_kind *kind, const struct record *record, struct buf *out)
{
    if (!kind->records) {
        dump_metadata(record, out);
        return;
    }
    int16_t type = record->key.size >= 2 ? (int16_t)get_be16(record->key.data) : -1;
    const struct system_record *found = find(kind, type);
    buf_printf(out, " key: ");
    size_t begin = out->size;
    bool good = found && print_part("type", found->key, record->key, true, out);
    buf_printf(out, " payload: %s", record->value.size < 0 ? "<DELETE>" : "");
    if (good && (record->value.size < 0 || print_part("version", found->value, record->value, true, out)))
        return;
    out->size = begin;
    if (found || record->key.size < 2)
        buf_printf(out, "Error at offset %lld, skipping. It is no such record.", (long long)record->offset);
    else
        buf_printf(out, "Unknown record type %d at offset %lld, skipping.", type, (long long)record->offset);
}
