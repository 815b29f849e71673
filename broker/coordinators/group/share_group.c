/* share_group.c - members of share groups and what they get; see share_group.h. */
#include "broker/coordinators/group/share_group.h"

#include "broker/coordinators/group/group.h"
#include "common/marks.h"

/* ---- members ---- */

struct share_member *share_member_find(const struct group *group, struct str id)
{
    return map_get_str(&group->share->members, id);
}

static void on_silence(struct timer *timer)
{
    struct share_member *member = container_of(timer, struct share_member, session);
    struct shard *shard = member->group->groups->shard;
    if (group_was_deaf(member->group, timer)) {
        share_member_heard(member);
        return;
    }
    share_member_remove(member, "a member's session timed out");
    coordinator_write(shard);
}

struct share_member *share_member_add(struct group *group, struct str id)
{
    struct share_member *member = mem_zalloc(sizeof *member);
    member->group = group;
    member->id = mem_copy_str(id);
    member->session.fire = on_silence;
    map_put_str(&group->share->members, id, member);
    return member;
}

void share_member_count(struct share_member *member)
{
    const char *const texts[] = {member->id, member->id, member->rack, member->client_id,
                                 member->client_host};
    room_count(member->group->groups, &member->counted,
               sizeof *member + room_of_texts(texts, countof(texts)) + names_room(&member->names));
}

void share_member_forget(struct share_member *member)
{
    room_count(member->group->groups, &member->counted, 0);
    map_remove_str(&member->group->share->members, str_of(member->id));
    timer_cancel(timers_of(member->group), &member->session);
    names_free(&member->names);
    vec_free(&member->topics);
    pset_free(&member->assigned);
    pset_free(&member->target);
    mem_free(member->id);
    mem_free(member->rack);
    mem_free(member->client_id);
    mem_free(member->client_host);
    mem_free(member);
}

void share_member_remove(struct share_member *member, const char *why)
{
    struct group *group = member->group;
    group_note_rebalance(group, "%s member=%s client=%s", why, member->id, member->client_id);
    share_put_gone(member);
    share_member_forget(member);
    group->share->epoch = epoch_after(group->share->epoch);
    share_put_epoch(group);
}

void share_member_heard(struct share_member *member)
{
    const struct coordinators *coordinators = coordinators_of(member->group->groups);
    timer_set(coordinators->timers, &member->session,
              env_now(coordinators->env) + group_setting_int(coordinators->settings,
                                                             str_of(member->group->id),
                                                             "share.session.timeout.ms"));
}

void share_member_advance(struct share_member *member)
{
    int32_t epoch = member->group->share->target_epoch;
    if (member->epoch == epoch)
        return;
    pset_free(&member->assigned);
    pset_copy(&member->assigned, &member->target);
    member->previous_epoch = member->epoch;
    member->epoch = epoch;
    share_put_current(member);
}

/* ---- targets ---- */

/* Its topics, with the partitions from the first on that have a ledger. false: others have none yet. */
static bool resolve(struct share_member *member)
{
    const struct group *group = member->group;
    size_t kept = 0;
    bool is_complete = true;

    names_resolve(&member->names, coordinators_of(group->groups)->settings->image, &member->topics);
    for (size_t i = 0; i < member->topics.count; i++) {
        struct assign_topic topic = member->topics.items[i];
        int32_t ready = pset_count_leading(&group->share->ready, topic.id);
        if (ready < topic.partitions) {
            topic.partitions = ready;
            is_complete = false;
        }
        if (topic.partitions > 0)
            member->topics.items[kept++] = topic;
    }
    member->topics.count = kept;
    return is_complete;
}

void share_member_subscribed(struct share_member *member)
{
    struct share_group *share = member->group->share;

    /* The end of the round that is under way looks at all members anyway. */
    if (!resolve(member) && !share->busy)
        share->resolved = false;
}

/* true: somebody's topics are others than before. */
static bool resolve_all(struct group *group)
{
    struct share_group *share = group->share;
    const struct image *image = coordinators_of(group->groups)->settings->image;
    struct share_member *member;
    bool changed = false;
    if (share->resolved && share->topics_version == image->topics_version)
        return false;
    share->resolved = true;
    share->topics_version = image->topics_version;
    for (size_t at = 0; map_next(&share->members, &at, &member);) {
        topic_list before = member->topics;
        member->topics = (topic_list){0};
        resolve(member);
        size_t kept = member->topics.count;
        changed |= kept != before.count ||
                   (kept && memcmp(before.items, member->topics.items, kept * sizeof before.items[0]) != 0);
        vec_free(&before);
    }
    return changed;
}

static void make_target(struct group *group)
{
    struct share_group *share = group->share;
    timer_cancel(timers_of(group), &share->delay);
    struct assign_member *members = mem_zalloc((share->members.count + 1) * sizeof *members);
    struct share_member *member;
    size_t count = 0;
    for (size_t at = 0; map_next(&share->members, &at, &member);) {
        struct assign_member *out = &members[count++];
        *out = (struct assign_member){
            .id = member->id, .topics = member->topics.items, .topic_count = member->topics.count};
        pset_copy(&out->target, &member->target);
    }
    assign_shared(members, count);
    for (size_t i = 0; i < count; i++) {
        member = share_member_find(group, str_of(members[i].id));
        if (!pset_equal(&member->target, &members[i].target)) {
            pset_take(&member->target, &members[i].target);
            share_put_target(member);
        }
        pset_free(&members[i].target);
    }
    mem_free(members);
    share->target_epoch = share->epoch;
    share->target_ms = env_wall(coordinators_of(group->groups)->env);
    share_put_target_epoch(group);
}

static void on_delay(struct timer *timer)
{
    struct group *group = container_of(timer, struct share_group, delay)->group;
    mark_if(!coordinator_writable(group->groups->shard), "share-groups",
            "a share group's delayed assignment cannot be written");
    if (!coordinator_writable(group->groups->shard) || group->share->members.count == 0)
        return;                       /* The next heartbeat does it. */
    share_group_begin_ledgers(group); /* Or nobody would begin those of a topic that has come meanwhile. */
    share_group_retarget(group, false);
    coordinator_write(group->groups->shard);
}

void share_group_retarget(struct group *group, bool changed)
{
    struct share_group *share = group->share;
    if (resolve_all(group) || changed) {
        share->metadata_hash = 0; /* It was of other topics. */
        share->epoch = epoch_after(share->epoch);
        share_put_epoch(group);
    }
    if (share->epoch <= share->target_epoch)
        return;
    int64_t wait = group_target_wait_ms(group, "share.assignment.interval.ms", share->target_ms);
    if (!wait)
        make_target(group);
    else if (!timer_is_set(&share->delay))
        timer_set(timers_of(group), &share->delay, env_now(coordinators_of(group->groups)->env) + wait);
}

/* ---- the group ---- */

void share_group_make(struct group *group)
{
    group->share = mem_zalloc(sizeof *group->share);
    group->share->group = group;
    group->share->delay.fire = on_delay;
    list_init(&group->share->rounds);
    list_init(&group->share->callers);
}

void share_group_free(struct group *group)
{
    struct share_group *share = group->share;
    struct share_member *member;
    list_each_safe(&share->rounds, link)
        share_round_drop((struct share_round *)(void *)link);
    share_group_answer_callers(group, true);
    for (size_t at = 0; map_next(&share->members, &at, &member);)
        share_member_forget(member);
    timer_cancel(timers_of(group), &share->delay);
    map_free(&share->members);
    pset_free(&share->ready);
    pset_free(&share->beginning);
    pset_free(&share->firsts);
    vec_free(&share->ending);
    share_group_index_topics(group);
    mem_free(share);
    group->share = NULL;
}

bool share_group_is_used(const struct group *group)
{
    const struct share_group *share = group->share;
    return share->members.count > 0 || share->ready.list.count > 0 || share->beginning.list.count > 0 ||
           share->ending.count > 0;
}

const char *share_group_state(const struct group *group)
{
    return group->share->members.count > 0 ? "Stable" : "Empty";
}

void share_group_add_topics(const struct group *group, struct read_topics *topics)
{
    struct share_member *member;
    for (size_t at = 0; map_next(&group->share->members, &at, &member);)
        for (size_t i = 0; i < member->names.count; i++)
            map_put_str(&topics->names, str_of(member->names.items[i]), member);
}
