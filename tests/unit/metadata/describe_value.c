/* describe_value.c - see describe.h. Members are listed here by hand, so that two cannot swap unnoticed. */
#include "broker/base/metadata/cut_topics.h"
#include "broker/base/metadata/deleted_times.h"
#include "broker/base/metadata/deleted_topics.h"
#include "broker/base/metadata/directories.h"
#include "broker/base/metadata/reach.h"
#include "broker/base/metadata/recovery.h"
#include "broker/base/metadata/remote_deletions.h"
#include "broker/base/metadata/store_holds.h"
#include "broker/base/metadata/table_claim.h"
#include "broker/base/metadata/table_positions.h"
#include "broker/base/metadata/tier_claim.h"
#include "broker/base/metadata/time_gaps.h"
#include "tests/unit/metadata/describe.h"

#define ID "BwAAAAAAAAAAAAAAAAAAAA"
static const struct uuid SOME_ID = {{7}};

enum { BROKER_EPOCH = 12 };

struct subject {
    const char *text;
    struct image *image;
    struct buf *out;
};

static void put_numbers(struct buf *out, const int64_t *numbers, size_t count)
{
    for (size_t i = 0; i < count; i++)
        buf_printf(out, "%lld ", (long long)numbers[i]);
}

#define PUT(self, ...) put_numbers((self)->out, (int64_t[]){__VA_ARGS__}, countof(((int64_t[]){__VA_ARGS__})))

static void store(const struct subject *self, int32_t type, const char *name, const char *key)
{
    image_apply(self->image,
                &(struct meta_record){.type = META_CONFIG,
                                      .config = {type, str_of(name), str_of(key), str_of(self->text)}});
}

static bool describe_hold(const struct subject *self)
{
    struct store_hold hold = store_hold_parse(self->text);
    PUT(self, hold.leader_epoch, (int64_t)hold.count);
    for (size_t i = 0; i < hold.count; i++)
        PUT(self, hold.states[i].until_ms, hold.states[i].partition.first_base, hold.states[i].partition.end);

    buf_printf(self->out, "=> ");
    store_hold_print(&hold, self->out);
    return true;
}

static bool describe_directory(const struct subject *self)
{
    char id[UUID_TEXT];
    store(self, RESOURCE_DIRECTORIES, "1", "3");
    struct known_directory directory = image_directory(self->image, 1, 3);

    buf_printf(self->out, "%d %s %lld", directory.number, uuid_print(directory.id, id),
               (long long)directory.stamp);
    return true;
}

static bool describe_gaps(const struct subject *self)
{
    store(self, RESOURCE_CLOCKS, "", CLOCKS_KEY_GAPS);
    store(self, RESOURCE_CLOCKS, "", CLOCKS_KEY_RECORDED);
    struct time_gaps gaps = image_time_gaps(self->image);
    PUT(self, gaps.recorded_ms);
    for (size_t i = 0; i < gaps.count; i++)
        PUT(self, gaps.items[i].end_ms, gaps.items[i].length_ms);

    buf_printf(self->out, "=> ");
    time_gaps_print(&gaps, self->out);
    return true;
}

static bool describe_deleted_times(const struct subject *self)
{
    store(self, RESOURCE_DELETED_TOPIC, "t", DELETED_KEY_TIMES);
    PUT(self, deleted_times_delay_ms(self->image, STR("t"), 10000, 10000));

    buf_printf(self->out, "=> ");
    deleted_times_print(self->image, STR("t"), (struct deleted_time){.start_ms = 1, .end_ms = 2}, self->out);
    return true;
}

static bool describe_table(const struct subject *self)
{
    char id[UUID_TEXT], text[TABLE_RECORD_TEXT];
    struct table_record table;
    store(self, RESOURCE_TABLE, "", ID);
    if (!image_table(self->image, SOME_ID, &table))
        return false;

    const struct table_commit *commit = &table.commit;
    PUT(self, table.role, table.was_inherited, table.owned_offset, commit->sequence, commit->nonce,
        commit->state_size, commit->time_ms, commit->rows, commit->files, commit->bytes, commit->gaps,
        commit->gap_ms, commit->url_crc);
    buf_printf(self->out, "%s %s => %s", uuid_print(table.topic_id, id), table.first_name,
               table_record_print(&table, text));
    return true;
}

static bool describe_reach(const struct subject *self)
{
    image_apply(self->image,
                &(struct meta_record){.type = META_BROKER, .broker = {.id = 1, .epoch = BROKER_EPOCH}});
    store(self, RESOURCE_NODE_CONFIGS, REACH_SET, "1");
    buf_printf(self->out, "%d", (int)broker_reach(self->image, 1));
    return true;
}

static bool describe_table_claim(const struct subject *self)
{
    char text[TABLE_CLAIM_TEXT];
    store(self, RESOURCE_TABLE, TABLE_CLAIM_NAME, TABLE_CLAIM_NAME);
    struct table_claim claim = image_table_claim(self->image);
    if (!claim.number)
        return false;

    PUT(self, claim.generation, claim.number, claim.nonce, claim.period_ms, claim.made_offset,
        claim.confirmed_offset);
    buf_printf(self->out, "=> %s", table_claim_print(&claim, text));
    return true;
}

static bool describe_table_claim_name(const struct subject *self)
{
    char text[TABLE_CLAIM_TEXT];
    struct table_claim claim = {.made_offset = 1, .confirmed_offset = 1};
    if (!table_claim_parse_name(self->text, &claim))
        return false;

    PUT(self, claim.generation, claim.number, claim.nonce, claim.period_ms, claim.made_offset,
        claim.confirmed_offset);
    buf_printf(self->out, "=> %s", table_claim_print_name(&claim, text));
    return true;
}

static bool describe_tier_claim(const struct subject *self)
{
    char text[CLAIM_TEXT];
    struct tier_claim claim;
    if (!claim_parse(str_of(self->text), &claim))
        return false;

    PUT(self, claim.number, claim.period_ms, (int64_t)claim.id, (int64_t)claim.previous_id);
    buf_printf(self->out, "=> %s", claim_print(&claim, text));
    return true;
}

/* What is printed is the next recovery. */
static bool describe_recovery(const struct subject *self)
{
    store(self, RESOURCE_CONTROLLER, "recovery", "last");
    struct recovery last = image_recovery(self->image);
    PUT(self, last.ms, last.previous_ms, last.kept_offset, last.kept_epoch, last.offset, last.epoch,
        last.survivor_id, last.voter_id);

    self->image->next_offset = 3;
    self->image->epoch = 4;
    struct image *next = recovery_make_image(
        self->image, &(struct recovery_request){.now_ms = 1, .survivor_id = -5, .voter_id = 6});
    buf_printf(self->out, "=> %s",
               next ? image_config(next, RESOURCE_CONTROLLER, STR("recovery"), "last") : "none");
    image_free(next);
    return true;
}

static bool describe_restore_point(const struct subject *self)
{
    char id[UUID_TEXT];
    struct restore_point point;
    if (!restore_point_parse(str_of(self->text), &point))
        return false;

    PUT(self, point.examined_ms, point.cut_ms, point.covered_ms, point.bytes, point.uncovered, point.limit,
        point.index);
    buf_printf(self->out, "%s => ", uuid_print(point.topic_id, id));
    restore_point_print(&point, self->out);
    return true;
}

static bool describe_tier_state(const struct subject *self)
{
    struct tier_state state;
    if (!tier_state_parse(str_of(self->text), &state))
        return false;

    const struct remote_segment *head = &state.head;
    PUT(self, state.version, state.start, state.first_sequence, state.first_base, state.first_bytes_before,
        head->sequence, head->base, head->end, head->stable_end, head->size, head->bytes_before,
        head->max_timestamp, head->uploaded_ms, (int64_t)head->generation, (int64_t)head->id,
        head->leader_epoch, head->last_epoch, head->index_size, head->index_crc);
    buf_printf(self->out, "=> ");
    tier_state_print(&state, self->out);
    return true;
}

static bool describe_backup_state(const struct subject *self)
{
    struct backup_state state;
    if (!backup_state_parse(str_of(self->text), &state))
        return false;

    PUT(self, state.version, state.start, state.start_ms, state.restarted_ms, state.kept_epoch,
        state.base.end, state.base.clean_offset, state.base.taken_ms, state.base.stored_ms, state.next.end,
        state.next.clean_offset, state.next.taken_ms, state.next.stored_ms, state.base.segments.version,
        state.next.segments.version, state.log.version);
    buf_printf(self->out, "=> ");
    backup_state_print(&state, self->out);
    return true;
}

/* The values that are one number, or begin with one. */
static bool describe_number(const struct subject *self)
{
    store(self, RESOURCE_BACKUP, "", BACKUP_KEY_SINCE);
    store(self, RESOURCE_BACKUP, "t", BACKUP_KEY_JOINED);
    store(self, RESOURCE_TIER_DELETED, "", ID);
    store(self, RESOURCE_TABLE, TABLE_POSITIONS_NAME, ID "/0");
    store(self, RESOURCE_DELETED_TOPIC, "t", DELETED_KEY_TIME);
    store(self, RESOURCE_DELETED_TOPIC, "t", DELETED_KEY_HAD "t");

    char name[] = "t";
    PUT(self, image_backup_since_ms(self->image), image_joined_cut_ms(self->image, STR("t")),
        image_deleted_epoch(self->image, SOME_ID), image_table_position(self->image, SOME_ID, 0),
        image_deleted_topic(self->image, &(struct topic){.name = name}).time_ms);
    buf_printf(self->out, "%lld", (long long)self->image->renamed_end);
    return true;
}

static const struct {
    const char *kind;
    bool (*describe)(const struct subject *self); /* false: the text is refused. */
} KINDS[] = {
    {"hold", describe_hold},
    {"directory", describe_directory},
    {"gaps", describe_gaps},
    {"deleted_times", describe_deleted_times},
    {"table", describe_table},
    {"reach", describe_reach},
    {"table_claim", describe_table_claim},
    {"table_claim_name", describe_table_claim_name},
    {"tier_claim", describe_tier_claim},
    {"recovery", describe_recovery},
    {"restore_point", describe_restore_point},
    {"tier_state", describe_tier_state},
    {"backup_state", describe_backup_state},
    {"number", describe_number},
};

void describe_value(const char *kind, const char *text, struct buf *out)
{
    const struct subject self = {text, image_new(), out};

    for (size_t i = 0; i < countof(KINDS); i++)
        if (strcmp(KINDS[i].kind, kind) == 0 && !KINDS[i].describe(&self))
            buf_printf(out, "refused");
    image_free(self.image);
}
