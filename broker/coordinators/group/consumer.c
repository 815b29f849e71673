/* consumer.c - members that move to their targets; see consumer.h. */
#include "broker/coordinators/group/consumer.h"

#include "broker/base/metadata/deleted_topics.h"
#include "broker/coordinators/group/group.h"
#include "common/bugs.h"
#include "common/marks.h"

#include <stdlib.h>

/* ---- members ---- */

struct consumer_member *consumer_find(const struct group *group, struct str id)
{
    return map_get_str(&group->consumer->members, id);
}

static void on_silence(struct timer *timer);
static void on_slow(struct timer *timer);

struct consumer_member *consumer_add(struct group *group, struct str id)
{
    struct consumer_member *member = mem_zalloc(sizeof *member);
    member->group = group;
    member->id = mem_copy_str(id);
    member->session.fire = on_silence;
    member->rebalance.fire = on_slow;
    verify(!map_put_str(&group->consumer->members, id, member));
    return member;
}

struct consumer_member *consumer_add_as(struct group *group, struct str id, struct str instance_id)
{
    struct consumer_member *member = consumer_add(group, id);
    member->instance_id = mem_copy_str(instance_id);
    if (member->instance_id)
        map_put_str(&group->consumer->instances, instance_id, member);
    return member;
}

void consumer_count(struct consumer_member *member)
{
    const char *const texts[] = {member->id,          member->id,   member->instance_id,
                                 member->instance_id, member->rack, member->client_id,
                                 member->client_host, member->user, member->regex};
    size_t found = member->match ? member->topics.cap * sizeof *member->topics.items : 0;
    /* A partition stands in the target too, and among the owners. */
    size_t owned =
        (member->assigned.list.count + member->revoking.list.count) * 5 * sizeof(struct group_partition);
    room_count(member->group->groups, &member->counted,
               sizeof *member + owned + room_of_texts(texts, countof(texts)) +
                   protocols_room(&member->protocols) + names_room(&member->names) + found);
}

bool consumer_is_full(const struct group *group)
{
    return (int64_t)group->consumer->members.count >=
           config_int(coordinators_of(group->groups)->settings->config, "group.consumer.max.size");
}

static void own(struct consumer_member *member, const struct partition_set *set, bool owns)
{
    struct map *owners = &member->group->consumer->owners;
    for (size_t i = 0; i < set->list.count; i++) {
        const struct group_partition *partition = &set->list.items[i];
        if (owns)
            map_put(owners, partition, PARTITION_KEY, member);
        else if (map_get(owners, partition, PARTITION_KEY) == member)
            map_remove(owners, partition, PARTITION_KEY);
    }
}

void consumer_index_owners(struct group *group)
{
    struct consumer *consumer = group->consumer;
    struct consumer_member *member;
    size_t held = 0;

    for (size_t at = 0; map_next(&consumer->members, &at, &member);) {
        own(member, &member->assigned, true);
        own(member, &member->revoking, true);
        held += member->assigned.list.count + member->revoking.list.count;
    }
    consumer->has_overlap = held > consumer->owners.count;
}

bool consumer_set_owned(struct consumer_member *member, struct partition_set *assigned,
                        struct partition_set *revoking)
{
    bool changed = !pset_equal(&member->assigned, assigned);
    if (changed)
        member->confirmed = false;
    changed |= !pset_equal(&member->revoking, revoking);
    own(member, &member->assigned, false);
    own(member, &member->revoking, false);
    pset_take(&member->assigned, assigned);
    pset_take(&member->revoking, revoking);
    own(member, &member->assigned, true);
    own(member, &member->revoking, true);
    if (changed && member->group->consumer->has_overlap) /* Another member may hold what this one gave up. */
        consumer_index_owners(member->group);
    if (changed)
        consumer_count(member);
    return changed;
}

void consumer_forget(struct consumer_member *member)
{
    struct consumer *consumer = member->group->consumer;
    struct partition_set none = {0}, nothing = {0};
    consumer_set_owned(member, &none, &nothing);
    timer_cancel(timers_of(member->group), &member->session);
    timer_cancel(timers_of(member->group), &member->rebalance);
    room_count(member->group->groups, &member->counted, 0);
    map_remove_str(&consumer->members, str_of(member->id));
    if (member->instance_id && map_get_str(&consumer->instances, str_of(member->instance_id)) == member)
        map_remove_str(&consumer->instances, str_of(member->instance_id));
    names_free(&member->names);
    protocols_clear(&member->protocols);
    vec_free(&member->protocols);
    vec_free(&member->topics);
    match_drop(member->match);
    pset_free(&member->assigned);
    pset_free(&member->revoking);
    pset_free(&member->target);
    mem_free(member->regex);
    mem_free(member->assignor);
    mem_free(member->id);
    mem_free(member->instance_id);
    mem_free(member->rack);
    mem_free(member->client_id);
    mem_free(member->client_host);
    mem_free(member->user);
    user_groups_free(&member->user_groups);
    mem_free(member);
}

void consumer_remove(struct consumer_member *member)
{
    consumer_put_gone(member);
    consumer_forget(member);
}

struct consumer_member *consumer_succeed(struct consumer_member *old, struct str id, struct str assignor,
                                         bool names)
{
    struct group *group = old->group;
    struct consumer_member heritage = {0};
    struct partition_set none = {0}, nothing = {0};
    pset_take(&heritage.target, &old->target);
    if (names && !old->match && str_eq(assignor, str_of(old->assignor))) {
        heritage.names = old->names;
        heritage.topics = old->topics;
        old->names = (name_list){0};
        old->topics = (topic_list){0};
    }
    consumer_set_owned(old, &none, &nothing);
    char *instance_id = mem_copy_str(str_of(old->instance_id));
    consumer_remove(old);
    struct consumer_member *member = consumer_add_as(group, id, str_of(instance_id));
    mem_free(instance_id);
    member->names = heritage.names;
    member->topics = heritage.topics;
    pset_take(&member->target, &heritage.target);
    consumer_put_target(member);
    return member;
}

void consumer_heard(struct consumer_member *member)
{
    const struct group *group = member->group;
    int64_t session = member->classic_session_ms
                          ? member->classic_session_ms
                          : group_setting_int(coordinators_of(group->groups)->settings, str_of(group->id),
                                              "consumer.session.timeout.ms");
    timer_set(timers_of(member->group), &member->session, group_now(member->group) + session);
}

void consumer_set_deadline(struct consumer_member *member)
{
    if (member->state == MEMBER_REVOKING && !member->classic_session_ms)
        timer_set(timers_of(member->group), &member->rebalance,
                  group_now(member->group) + member->rebalance_ms);
    else
        timer_cancel(timers_of(member->group), &member->rebalance);
}

void consumer_after_leave(struct group *group)
{
    migrate_back_if_due(group);
    if (!group->consumer)
        return;
    group->consumer->epoch = epoch_after(group->consumer->epoch);
    consumer_put_epoch(group);
}

/* It goes, and what it had is for the others. */
static void fence(struct consumer_member *member, const char *why)
{
    struct group *group = member->group;
    group_note_rebalance(group, "%s member=%s client=%s", why, member->id, member->client_id);
    consumer_remove(member);
    consumer_after_leave(group);
    coordinator_write(group->groups->shard);
}

static void on_silence(struct timer *timer)
{
    struct consumer_member *member = container_of(timer, struct consumer_member, session);
    if (group_was_deaf(member->group, timer))
        consumer_heard(member);
    else
        fence(member, "a member's session timed out");
}

static void on_slow(struct timer *timer)
{
    struct consumer_member *member = container_of(timer, struct consumer_member, rebalance);
    if (coordinator_writable(member->group->groups->shard))
        fence(member, "a member did not revoke its partitions in time");
    else
        timer_set(timers_of(member->group), timer, group_now(member->group) + 1000);
}

/* ---- topics ---- */

bool consumer_set_names(struct consumer_member *member, const struct str *names, int32_t count)
{
    return names_set(&member->names, names, count);
}

/*
 * A pattern stands for the topics that its client may see. Who he is does not stand in the log: until he is
 * heard again, he sees what anybody in the group has.
 */
static bool sees(const struct consumer_member *member, const struct topic *topic)
{
    const struct coordinators *coordinators = coordinators_of(member->group->groups);
    const struct acl_rules *rules = coordinators->acl_rules;
    if (!rules || !rules->on)
        return true;
    const char *host = member->client_host ? member->client_host : "";
    const struct acl_who who = {rules, &coordinators->settings->image->acls, str_of(member->user),
                                str_of(*host == '/' ? host + 1 : host), member->user_groups};
    if (member->user)
        return acl_may(&who, ACL_DESCRIBE, ACL_TOPIC, str_of(topic->name));
    for (int32_t i = 0; i < topic->partition_count; i++) {
        struct group_partition partition = partition_of(topic->id, i);
        if (map_get(&member->group->consumer->owners, &partition, PARTITION_KEY))
            return true;
    }
    return false;
}

bool consumer_resolve(struct consumer_member *member)
{
    const struct image *image = coordinators_of(member->group->groups)->settings->image;
    topic_list before = member->topics;
    const struct match *match = member->match;
    const struct topic *topic;
    if (match) {
        match_refresh(member->match);
        if (!match->made)
            return false; /* What it had holds until this is known. */
        member->made = match->made;
    }
    member->topics = (topic_list){0};
    names_resolve(&member->names, image, &member->topics);
    for (size_t i = 0; match && i < match->found.count; i++)
        if ((topic = image_visible_topic(image, match->found.items[i])) && sees(member, topic))
            vec_push(&member->topics, ((struct assign_topic){topic->id, topic->partition_count}));
    if (match) {
        topics_sort(&member->topics);
        consumer_count(member);
    }
    bool changed = before.count != member->topics.count ||
                   (before.count &&
                    memcmp(before.items, member->topics.items, before.count * sizeof before.items[0]) != 0);
    vec_free(&before);
    return changed;
}

/* true: somebody's topics are others than before. */
static bool resolve_all(struct group *group)
{
    const struct coordinators *coordinators = coordinators_of(group->groups);
    uint64_t version = coordinators->settings->image->topics_version;
    uint64_t made = coordinators->matches ? coordinators->matches->made : 0;
    struct consumer *consumer = group->consumer;
    struct consumer_member *member;
    bool moved = consumer->topics_version != version, changed = false;
    if ((!moved && consumer->matches_made == made) || has_bug(BUG_TOPICS_UNNOTICED))
        return false;
    consumer->topics_version = version;
    consumer->matches_made = made;
    for (size_t at = 0; map_next(&consumer->members, &at, &member);)
        if (moved || (member->match && member->match->made != member->made))
            changed |= consumer_resolve(member);
    return changed;
}

void consumer_add_topics(const struct group *group, struct read_topics *topics)
{
    const struct image *image = coordinators_of(group->groups)->settings->image;
    const topic_list *last = NULL;
    struct consumer_member *member;
    for (size_t at = 0; map_next(&group->consumer->members, &at, &member);) {
        const topic_list *list = &member->topics;
        for (size_t i = 0; i < member->names.count; i++) /* The list has them only after a heartbeat. */
            map_put_str(&topics->names, str_of(member->names.items[i]), member);

        topics->all |= member->match && !member->match->made;
        if (list->count == 0 || (last && last->count == list->count &&
                                 memcmp(last->items, list->items, list->count * sizeof list->items[0]) == 0))
            continue; /* As a rule all read the same. */
        last = list;
        for (size_t i = 0; i < list->count; i++) {
            const struct topic *topic = image_visible_topic(image, list->items[i].id);
            if (topic)
                map_put_str(&topics->names, str_of(topic->name), member);
        }
    }
}

/* ---- targets ---- */

/* What most members want; without a majority the first that the configuration names. */
const char *consumer_assignor(const struct group *group)
{
    struct consumer_member *member;
    int uniform = 0, range = 0;
    for (size_t at = 0; map_next(&group->consumer->members, &at, &member);) {
        uniform += member->assignor && strcmp(member->assignor, "uniform") == 0;
        range += member->assignor && strcmp(member->assignor, "range") == 0;
    }
    if (uniform != range)
        return uniform > range ? "uniform" : "range";
    const char *at =
        config_text(coordinators_of(group->groups)->settings->config, "group.consumer.assignors");
    struct str first;
    return list_next(&at, &first) && str_is(first, "range") ? "range" : "uniform";
}

static void make_target(struct group *group)
{
    struct consumer *consumer = group->consumer;
    size_t count = 0;
    struct assign_member *members = mem_zalloc((consumer->members.count + 1) * sizeof *members);
    struct consumer_member *member;
    for (size_t at = 0; map_next(&consumer->members, &at, &member);) {
        struct assign_member *out = &members[count++];
        *out = (struct assign_member){.id = member->id,
                                      .instance_id = member->instance_id,
                                      .topics = member->topics.items,
                                      .topic_count = member->topics.count};
        pset_copy(&out->target, &member->target);
    }
    if (strcmp(consumer_assignor(group), "range") == 0)
        assign_range(members, count);
    else
        assign_uniform(members, count);
    for (size_t i = 0; i < count; i++) {
        member = consumer_find(group, str_of(members[i].id));
        if (!pset_equal(&member->target, &members[i].target)) {
            pset_take(&member->target, &members[i].target);
            consumer_put_target(member);
        }
        pset_free(&members[i].target);
    }
    mem_free(members);
    consumer->target_epoch = consumer->epoch;
    consumer->target_ms = env_wall(coordinators_of(group->groups)->env);
    consumer_put_target_epoch(group);
}

static void on_delay(struct timer *timer)
{
    struct group *group = container_of(timer, struct consumer, delay)->group;
    mark_if(!coordinator_writable(group->groups->shard), "groups",
            "a consumer group's delayed assignment cannot be written");
    if (!coordinator_writable(group->groups->shard) || group->consumer->members.count == 0)
        return; /* The next heartbeat does it. */
    consumer_retarget(group, false);
    coordinator_write(group->groups->shard);
}

static void make_target_in_time(struct group *group)
{
    struct consumer *consumer = group->consumer;
    int64_t wait = group_target_wait_ms(group, "consumer.assignment.interval.ms", consumer->target_ms);
    if (wait)
        timer_set(timers_of(group), &consumer->delay, group_now(group) + wait);
    else
        make_target(group);
}

void consumer_retarget(struct group *group, bool changed)
{
    struct consumer *consumer = group->consumer;
    bool topics = resolve_all(group);
    if (consumer->unjudged) {
        topics = false; /* They are others than before only because nothing was known before. */
        consumer_judge(group);
    }
    topics |= consumer->outdated;
    consumer->outdated = false;
    if (topics && !changed)
        group_note_rebalance(group, "the metadata of subscribed topics changed");
    if (topics)
        consumer->metadata_hash = 0; /* It was of other topics. */
    if (changed || topics) {
        consumer->epoch = epoch_after(consumer->epoch);
        consumer_put_epoch(group);
    }
    if (consumer->epoch > consumer->target_epoch && !consumer->unjudged && !timer_is_set(&consumer->delay))
        make_target_in_time(group);
}

/* ---- from here to there ---- */

static bool has_any(const struct partition_set *owned, const struct partition_set *of)
{
    for (size_t i = 0; owned && i < of->list.count; i++)
        if (pset_has(owned, of->list.items[i]))
            return true;
    return !owned; /* It did not say, so it may. */
}

/* true: something is new that must be written down. */
static bool advance(struct consumer_member *member, int32_t epoch, const struct partition_set *owned)
{
    struct consumer *consumer = member->group->consumer;
    struct partition_set keep = {0}, revoke = {0}, wanted = {0};
    enum member_state state = MEMBER_STABLE;
    pset_split(&member->assigned, &member->target, &keep, &revoke);
    pset_split(&member->target, &member->assigned, NULL, &wanted);
    if (revoke.list.count && has_any(owned, &revoke)) {
        state = MEMBER_REVOKING;
    } else {
        epoch = consumer->target_epoch;
        revoke.list.count = 0;
        for (size_t i = 0; i < wanted.list.count; i++) {
            struct group_partition partition = wanted.list.items[i];
            partition.since = epoch;
            if (map_get(&consumer->owners, &partition, PARTITION_KEY) && !has_bug(BUG_TWO_OWNERS))
                state = MEMBER_WAITING;
            else
                pset_add(&keep, partition);
        }
    }
    bool changed =
        consumer_set_owned(member, &keep, &revoke) || state != member->state || epoch != member->epoch;
    if (epoch != member->epoch)
        member->previous_epoch = member->epoch;
    member->epoch = epoch;
    member->state = state;
    pset_free(&wanted);
    return changed;
}

void consumer_reconcile(struct consumer_member *member, const struct partition_set *owned)
{
    struct group *group = member->group;
    enum member_state before = member->state;
    int32_t epoch = member->epoch;
    if (before == MEMBER_STABLE && epoch == group->consumer->target_epoch)
        return;
    if (before == MEMBER_REVOKING) {
        if (has_any(owned, &member->revoking))
            return;
        struct partition_set kept = {0}, none = {0};
        pset_copy(&kept, &member->assigned);
        consumer_set_owned(member, &kept, &none); /* It let go of them: they are free. */
        epoch = epoch_after(epoch);
    }
    if (advance(member, epoch, owned))
        consumer_put_current(member);
    consumer_set_deadline(member);
}

/* ---- the group ---- */

struct consumer *consumer_new(struct group *group)
{
    struct consumer *consumer = mem_zalloc(sizeof *consumer);
    consumer->group = group;
    consumer->delay.fire = on_delay;
    return group->consumer = consumer;
}

bool consumer_make(struct group *group)
{
    if (group->consumer)
        return true;
    if (!group_is_empty(group))
        return false;
    int32_t epoch = group->classic.generation;
    group->epoch_ms = group->classic.since_ms;
    group_put_tombstone(group);
    classic_free(group);
    classic_init(group);
    struct consumer *consumer = consumer_new(group);
    consumer->epoch = consumer->target_epoch = epoch > EPOCH_NEW_GROUP ? epoch : EPOCH_NEW_GROUP;
    return true;
}

void consumer_unmake(struct group *group)
{
    struct consumer *consumer = group->consumer;
    struct consumer_member *member;
    consumer->has_overlap = false;
    for (size_t at = 0; map_next(&consumer->members, &at, &member);)
        consumer_forget(member);
    timer_cancel(timers_of(group), &consumer->delay);
    map_free(&consumer->members);
    map_free(&consumer->instances);
    map_free(&consumer->owners);
    mem_free(consumer);
    group->consumer = NULL;
}

const char *consumer_state(const struct group *group)
{
    const struct consumer *consumer = group->consumer;
    struct consumer_member *member;
    if (consumer->members.count == 0)
        return "Empty";
    if (consumer->epoch > consumer->target_epoch)
        return "Assigning";
    for (size_t at = 0; map_next(&consumer->members, &at, &member);)
        if (member->state != MEMBER_STABLE || member->epoch != consumer->target_epoch)
            return "Reconciling";
    return "Stable";
}

int16_t consumer_check_member(const struct group *group, struct str member_id, int32_t epoch)
{
    const struct consumer_member *member = consumer_find(group, member_id);
    if (!member)
        return KE_UNKNOWN_MEMBER_ID;
    if (member->classic_session_ms)
        return epoch == member->epoch ? KE_NONE : KE_ILLEGAL_GENERATION;
    return epoch == member->epoch ? KE_NONE : KE_STALE_MEMBER_EPOCH;
}

/*
 * KIP-1251: an epoch that has just ended is still good for what the member already had in it. Not in the
 * classic protocol: there a member gives up everything before it joins again, and may have begun anew by now.
 */
const struct consumer_member *consumer_find_late(const struct group *group, struct str member_id,
                                                 int32_t epoch)
{
    const struct consumer_member *member = consumer_find(group, member_id);
    return member && !member->classic_session_ms && epoch >= 0 && epoch < member->epoch ? member : NULL;
}

bool consumer_had(const struct consumer_member *member, struct group_partition partition, int32_t epoch)
{
    const struct group_partition *had = pset_find(&member->assigned, partition);
    if (!had)
        had = pset_find(&member->revoking, partition);
    return had && had->since <= epoch;
}
