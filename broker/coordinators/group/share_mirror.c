/* share_mirror.c - see share_mirror.h. */
#include "broker/coordinators/group/share_mirror.h"

#include "broker/coordinators/group/mirror_marks.h"

typedef struct commit_mirror_offsets_request_offset sent_offset;
typedef VEC(const sent_offset *) sent_list;

static struct mirror_mark_key key_of(const struct share_mirror *self, struct uuid topic_id, int32_t index)
{
    return (struct mirror_mark_key){self->sent->group_id, topic_id, index};
}

static bool is_due(const struct group *group, const mirror_mark *mark, const sent_offset *sent)
{
    bool ready = group && pset_has(&group->share->ready, partition_of(sent->topic_id, sent->index));

    if (!mark)
        return !ready;
    if (mark->source_offset != sent->source_offset || (mark->copied_offset < 0 && !ready))
        return true;
    return group && group->share->epoch == mark->group_epoch && sent->offset > mark->copied_offset;
}

/* Lists those to be stored. Of the others it notes that they were delivered. */
static int16_t list_due(struct share_mirror *self, const struct group *group, sent_list *due)
{
    struct coordinators *coordinators = coordinators_of(self->groups);
    struct read_topics read = {0};
    int16_t error = KE_NONE;

    if (group)
        group_add_topics(group, &read);

    for (int32_t i = 0; i < self->sent->offsets.count && !error; i++) {
        const sent_offset *sent = &self->sent->offsets.items[i];
        const struct topic *topic = image_topic_by_id(coordinators->settings->image, sent->topic_id);
        struct mirror_mark_key key = key_of(self, sent->topic_id, sent->index);
        const mirror_mark *mark = mirror_mark_find(self->groups, key);
        mirror_mark own = {.source_offset = sent->source_offset, .copied_offset = sent->source_offset};
        bool in_use = topic_is_read(&read, str_of(topic->name));

        if (coordinator_batch_is_full(self->groups->shard) ||
            (!mark && !coordinators_may_keep(coordinators, LASTING_OFFSETS, 1)))
            error = KE_COORDINATOR_NOT_AVAILABLE;
        else if (!in_use && is_due(group, mark, sent))
            vec_push(due, sent);
        else
            mirror_mark_set(self->groups, key, mark && !in_use ? *mark : own);
    }

    map_free(&read.names);
    return error;
}

static void on_moved(void *context, const struct share_stop *stops, int32_t count)
{
    struct share_mirror *self = context;
    int16_t error = count < 0 ? KE_NOT_COORDINATOR : KE_NONE;

    for (int32_t i = 0; i < count; i++) {
        struct mirror_mark_key key = key_of(self, stops[i].topic_id, stops[i].partition);
        const mirror_mark *mark = mirror_mark_find(self->groups, key);
        if (stops[i].error)
            error = KE_COORDINATOR_NOT_AVAILABLE;
        else if (mark)
            mirror_mark_set(self->groups, key,
                            (mirror_mark){mark->source_offset, stops[i].start, mark->group_epoch});
    }

    if (count >= 0)
        coordinator_write(self->groups->shard);
    self->done(self, error);
}

/* The mirror's own change raises the group's epoch too, which must not look like a client's. */
static void carry_epoch(struct share_mirror *self, const struct share_group *share)
{
    for (size_t i = 0; i < share->ready.list.count; i++) {
        struct group_partition partition = share->ready.list.items[i];
        struct mirror_mark_key key = key_of(self, partition.topic_id, partition.index);
        const mirror_mark *mark = mirror_mark_find(self->groups, key);
        if (mark && mark->group_epoch == share->epoch && mark->copied_offset < mark->source_offset)
            mirror_mark_set(
                self->groups, key,
                (mirror_mark){mark->source_offset, mark->copied_offset, epoch_after(share->epoch)});
    }
}

/* The marks are committed together with the group's new epoch, before any start offset changes. */
static int16_t move(struct share_mirror *self, struct group *group, const sent_list *due)
{
    if (group && !group_is_empty(group))
        return KE_NON_EMPTY_GROUP;
    if (!group && !group_has_room(self->groups, self->sent->group_id))
        return KE_COORDINATOR_NOT_AVAILABLE;
    if (!group) {
        group = group_make(self->groups, self->sent->group_id);
        share_group_make(group);
    }

    struct share_stop *stops = mem_alloc(due->count * sizeof *stops);
    carry_epoch(self, group->share);
    for (size_t i = 0; i < due->count; i++) {
        const sent_offset *sent = due->items[i];
        stops[i] =
            (struct share_stop){.topic_id = sent->topic_id, .partition = sent->index, .start = sent->offset};
        mirror_mark_set(self->groups, key_of(self, sent->topic_id, sent->index),
                        (mirror_mark){sent->source_offset, -1, epoch_after(group->share->epoch)});
    }

    int16_t error =
        share_group_move(group, stops, (int32_t)due->count, (struct share_change){on_moved, self});
    mem_free(stops);
    return error;
}

void share_mirror_take(struct share_mirror *self)
{
    struct group *group = group_find(self->groups, self->sent->group_id);
    sent_list due = {0};

    if (group && (!group->share || group->share->busy)) {
        self->done(self, group->share ? KE_COORDINATOR_NOT_AVAILABLE : KE_GROUP_ID_NOT_FOUND);
        return;
    }

    int16_t error = list_due(self, group, &due);
    if (!error && due.count)
        error = move(self, group, &due);
    if (error || !due.count)
        self->done(self, error);
    vec_free(&due);
}
