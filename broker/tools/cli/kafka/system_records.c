/* system_records.c - see system_records.h. */
#include "broker/tools/cli/kafka/system_records.h"

#include "broker/base/metadata/meta_record.h"
#include "broker/front/operations/coordinator_records.h"
#include "messages.h"

#include <stdlib.h>

#define PACKAGE "org.apache.kafka.tools.consumer."

struct system_kind {
    const char *class;
    const struct coordinator_record *records; /* NULL: those of the metadata log. */
    int16_t first, last;                      /* Types that are printed. */
};

static const struct system_kind kinds[] = {
    {PACKAGE "OffsetsMessageFormatter", coordinator_group_records, 0, 1},
    {PACKAGE "GroupMetadataMessageFormatter", coordinator_group_records, 2, 2},
    {PACKAGE "ShareGroupMessageFormatter", coordinator_group_records, 10, 15},
    {PACKAGE "TransactionLogMessageFormatter", coordinator_transaction_records, 0, 0},
    {PACKAGE "group.share.ShareGroupStateMessageFormatter", coordinator_share_records, 0, 1},
    {"offsets-decoder", coordinator_group_records, 0, COORDINATOR_RECORD_PRIVATE - 1},
    {"transaction-log-decoder", coordinator_transaction_records, 0, INT16_MAX},
    {"share-group-state-decoder", coordinator_share_records, 0, INT16_MAX},
    {"cluster-metadata-decoder", NULL, 0, 0},
};

const struct system_kind *system_kind(const char *class)
{
    for (size_t i = 0; i < countof(kinds); i++)
        if (strcmp(kinds[i].class, class) == 0)
            return &kinds[i];
    return NULL;
}

/* Replaces the number of the state by its name in the JSON from `begin` on, where no user's text precedes it.
 */
static void name_transaction_state(struct buf *out, size_t begin)
{
    static const char *const names[] = {"Empty",        "Ongoing",          "PrepareCommit",
                                        "PrepareAbort", "CompleteCommit",   "CompleteAbort",
                                        "Dead",         "PrepareEpochFence"};
    static const char key[] = "\"transactionStatus\":";
    char *json = mem_copy_text((const char *)out->data + begin, out->size - begin), *rest;
    const char *field = strstr(json, key);
    verify(field != NULL);

    long state = strtol(field + strlen(key), &rest, 10);
    out->size = begin + (size_t)(field - json) + strlen(key);
    if (state >= 0 && state < (long)countof(names))
        buf_printf(out, "\"%s\"%s", names[state], rest);
    else
        buf_printf(out, "\"%ld\"%s", state, rest);
    mem_free(json);
}

/* {"type":1,"data":{...}}. A dump has the number in quotes, and looks into what consumers tell each other. */
static bool print_part(const char *what, const struct wire_message *message, struct bytes bytes, bool dumped,
                       struct buf *out)
{
    if (bytes.size < 2)
        return false;

    size_t begin = out->size;
    buf_printf(out, dumped ? "{\"%s\":\"%d\",\"data\":" : "{\"%s\":%d,\"data\":", what,
               (int16_t)get_be16(bytes.data));
    if (coordinator_record_print(message, bytes, dumped, out)) {
        out->size = begin;
        return false;
    }
    if (message == &transaction_log_value_message)
        name_transaction_state(out, begin);
    buf_printf(out, "}");
    return true;
}

/* NULL: it is not of this kind. */
static const struct coordinator_record *find(const struct system_kind *kind, int16_t type)
{
    bool is_printed = kind->records && type >= kind->first && type <= kind->last;
    return is_printed ? coordinator_record_find(kind->records, type) : NULL;
}

bool system_record_print(const struct system_kind *kind, const struct record *record, struct buf *out)
{
    if (record->key.size < 2)
        return record->key.size < 0;
    const struct coordinator_record *found = find(kind, (int16_t)get_be16(record->key.data));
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
    const struct coordinator_record *found = find(kind, type);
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
