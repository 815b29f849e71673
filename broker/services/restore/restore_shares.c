/* restore_shares.c - see restore_shares.h. */
#include "broker/services/restore/restore_shares.h"

#include "broker/base/metadata/levels.h"
#include "broker/coordinators/share/ledger.h"
#include "broker/services/restore/cut_shares.h"
#include "common/bugs.h"

#include <stdlib.h>

enum { GROUP_EPOCH = 1 }; /* Of the restored groups and of their states. */

/* ---- the choice ---- */

struct choosing {
    struct restore_draft *draft;
    struct cut_shares shares;
    struct map taken; /* The ids of the restored consumer groups. */
    struct map noted; /* The ids of the share groups that have a note on an estimated start offset. */
};

static void add_offsets(struct choosing *self, const struct checkpoint_groups *newest,
                        struct checkpoint_groups *out)
{
    struct restore_draft *draft = self->draft;
    const struct image *image = draft->cut.settings.image;

    for (size_t i = 0; i < newest->offsets.count; i++) {
        struct checkpoint_offset offset = newest->offsets.items[i];
        const struct topic *topic = image_topic_by_id(image, offset.topic_id);
        if (!topic_partition(topic, offset.index))
            continue;
        if (map_get_str(&self->taken, offset.group)) {
            findings_differ(&draft->findings,
                            "share group %.*s has no start offset in %s-%d, as a consumer group had its id",
                            STR_ARG(offset.group), topic->name, offset.index);
            continue;
        }

        struct cut_share_start start = cut_shares_start(&self->shares, &offset);
        if (start.is_estimate && !map_put_str(&self->noted, offset.group, self))
            findings_differ(
                &draft->findings,
                "share group %.*s has no start offset from before the cut in some partitions, such as "
                "%s-%d. It may receive records there from before it joined. Check its offsets with "
                "kafka-share-groups before its consumers start",
                STR_ARG(offset.group), topic->name, offset.index);

        if (!has_bug(BUG_SHARES_UNCUT))
            offset.offset = start.offset;
        vec_push(&out->offsets, offset);
    }
}

static struct map list_consumer_groups(struct tier_checkpoint *locals)
{
    struct map ids = {0};

    for (size_t g = 0; g < locals->groups.count; g++)
        for (size_t i = 0; i < locals->groups.items[g].offsets.count; i++)
            map_put_str(&ids, locals->groups.items[g].offsets.items[i].group, locals);
    return ids;
}

static void add_coordinator(struct tier_checkpoint *locals, int32_t index)
{
    for (size_t i = 0; i < locals->groups.count; i++)
        if (locals->groups.items[i].index == index)
            return;
    vec_add(&locals->groups)->index = index;
}

void restore_shares_choose(struct restore_draft *draft)
{
    const struct image *image = draft->cut.settings.image;
    const struct topic *states = image_topic(image, STR(SHARE_STATE_TOPIC));
    const struct topic *groups = image_topic(image, STR(OFFSETS_TOPIC));
    struct tier_checkpoint *locals = &draft->plan.locals;
    int32_t lacking = 0;
    if (!states || !groups || !groups->partition_count)
        return;

    struct choosing self = {.draft = draft, .taken = list_consumer_groups(locals)};
    cut_shares_init(&self.shares, &draft->cut, states->partition_count);
    for (int32_t index = 0; index < states->partition_count; index++) {
        const struct checkpoint_groups *newest = self.shares.newest[index];
        struct checkpoint_groups out = {.index = index};
        lacking += !newest;
        if (newest)
            add_offsets(&self, newest, &out);

        for (size_t i = 0; i < out.offsets.count; i++)
            add_coordinator(locals,
                            coordinator_partition(out.offsets.items[i].group, groups->partition_count));
        if (out.offsets.count)
            vec_push(&locals->shares, out);
    }

    if (self.shares.late_ms)
        findings_differ(
            &draft->findings,
            "share groups are in no checkpoint from before the cut, and have start offsets from up to "
            "%lld ms after it. To repeat what they consumed in that time, reset their offsets",
            (long long)(self.shares.late_ms - draft->cut.cut_ms));

    cut_shares_free(&self.shares);
    map_free(&self.taken);
    map_free(&self.noted);

    if (image_feature(image, CAIRN_FEATURE) < CAIRN_BACKUP)
        findings_differ(&draft->findings, "share groups are not restored: that needs cairn.version %d",
                        CAIRN_BACKUP);
    else if (lacking)
        findings_differ(&draft->findings,
                        CUT_INCOMPLETE "%d of the %d partitions of " SHARE_STATE_TOPIC
                                       " are in no checkpoint, so share groups may lack start offsets",
                        lacking, states->partition_count);
}

/* ---- the records ---- */

struct typed {
    const struct wire_message *type;
    const void *content;
};

static void put_record(struct share_records to, struct typed key, struct typed value)
{
    struct buf key_bytes = {0};
    struct buf value_bytes = {0};
    buf_put_u16(&key_bytes, (uint16_t)key.type->max_version);
    wire_encode(key.type, key.type->max_version, key.content, &key_bytes, NULL);
    buf_put_u16(&value_bytes, 0);
    wire_encode(value.type, 0, value.content, &value_bytes, NULL);

    to.put(to.context, &key_bytes, &value_bytes);
    buf_free(&key_bytes);
    buf_free(&value_bytes);
}

void restore_shares_put_states(const struct restore_plan *plan, const struct checkpoint_groups *shares,
                               struct share_records to)
{
    for (size_t i = 0; i < shares->offsets.count; i++) {
        const struct checkpoint_offset *offset = &shares->offsets.items[i];
        const struct share_snapshot_key key = {offset->group, offset->topic_id, offset->index};
        const struct share_snapshot_value value = {.state_epoch = GROUP_EPOCH,
                                                   .leader_epoch = -1,
                                                   .start_offset = offset->offset < 0 ? -1 : offset->offset,
                                                   .delivery_complete_count = offset->offset < 0 ? -1 : 0,
                                                   .create_timestamp = plan->made_ms,
                                                   .write_timestamp = plan->made_ms};
        put_record(to, (struct typed){&share_snapshot_key_message, &key},
                   (struct typed){&share_snapshot_value_message, &value});
    }
}

static int compare_offsets(const void *a, const void *b)
{
    const struct checkpoint_offset *first = a;
    const struct checkpoint_offset *second = b;
    int order = first->group.size - second->group.size;

    if (!order)
        order = memcmp(first->group.data, second->group.data, (size_t)first->group.size);
    if (!order)
        order = memcmp(&first->topic_id, &second->topic_id, sizeof first->topic_id);
    return order ? order : first->index - second->index;
}

/* The offsets are all that one group has, sorted. */
static void put_group(const struct image *image, const struct checkpoint_offset *offsets, size_t count,
                      struct share_records to)
{
    struct share_group_state_partition_metadata_value value = {0};
    struct arena arena = {0};
    int32_t *indexes = arena_alloc(&arena, count * sizeof *indexes);
    int32_t topics = 0;
    value.initialized_topics.items = arena_zalloc(&arena, count * sizeof *value.initialized_topics.items);

    for (size_t i = 0; i < count; i++) {
        if (i == 0 || !uuid_eq(offsets[i].topic_id, offsets[i - 1].topic_id)) {
            const struct topic *topic = image_topic_by_id(image, offsets[i].topic_id);
            value.initialized_topics.items[topics].topic_id = offsets[i].topic_id;
            value.initialized_topics.items[topics].topic_name = str_of(topic ? topic->name : "");
            value.initialized_topics.items[topics++].partitions.items = &indexes[i];
        }
        indexes[i] = offsets[i].index;
        value.initialized_topics.items[topics - 1].partitions.count++;
    }
    value.initialized_topics.count = topics;

    put_record(
        to,
        (struct typed){&share_group_metadata_key_message, &(struct share_group_metadata_key){offsets->group}},
        (struct typed){&share_group_metadata_value_message,
                       &(struct share_group_metadata_value){.epoch = GROUP_EPOCH}});
    put_record(to,
               (struct typed){&share_group_state_partition_metadata_key_message,
                              &(struct share_group_state_partition_metadata_key){offsets->group}},
               (struct typed){&share_group_state_partition_metadata_value_message, &value});
    arena_free(&arena);
}

void restore_shares_put_groups(const struct restore_plan *plan, int32_t index, struct share_records to)
{
    const struct image *image = plan->metadata.image;
    int32_t partition_count = image_topic(image, STR(OFFSETS_TOPIC))->partition_count;
    VEC(struct checkpoint_offset) own = {0};

    for (size_t s = 0; s < plan->locals.shares.count; s++) {
        const struct checkpoint_groups *shares = &plan->locals.shares.items[s];
        for (size_t i = 0; i < shares->offsets.count; i++)
            if (coordinator_partition(shares->offsets.items[i].group, partition_count) == index)
                vec_push(&own, shares->offsets.items[i]);
    }
    if (own.count)
        qsort(own.items, own.count, sizeof *own.items, compare_offsets);

    for (size_t first = 0, next = 0; first < own.count; first = next) {
        while (next < own.count && str_eq(own.items[next].group, own.items[first].group))
            next++;
        put_group(image, &own.items[first], next - first, to);
    }
    vec_free(&own);
}
