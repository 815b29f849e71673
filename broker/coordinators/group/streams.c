/* streams.c - members of Streams applications and their tasks; see streams.h. */
#include "broker/coordinators/group/streams.h"

#include "broker/coordinators/group/group.h"
#include "broker/coordinators/group/streams_description.h"
#include "broker/coordinators/group/task_assignor.h"
#include "common/bugs.h"
#include "common/marks.h"

static int64_t setting(const struct group *group, const char *name)
{
    return group_setting_int(coordinators_of(group->groups)->settings, str_of(group->id), name);
}

/* ---- members ---- */

struct streams_member *streams_find(const struct group *group, struct str id)
{
    return map_get_str(&group->streams->members, id);
}

static void on_silence(struct timer *timer);
static void on_slow(struct timer *timer);

struct streams_member *streams_add(struct group *group, struct str id)
{
    struct streams_member *member = mem_zalloc(sizeof *member);
    member->group = group;
    member->id = mem_copy_str(id);
    member->state = STREAMS_STABLE;
    member->session.fire = on_silence;
    member->rebalance.fire = on_slow;
    map_put_str(&group->streams->members, id, member);
    return member;
}

void streams_count(struct streams_member *member)
{
    enum { TASK_BYTES = 256 }; /* In its sets, and among the holders. */
    size_t tasks = 0;
    for (int kind = 0; kind < TASK_KINDS; kind++)
        tasks += member->assigned.of[kind].list.count + member->revoking.of[kind].list.count;

    room_count(member->group->groups, &member->counted,
               sizeof *member + strlen(member->id) + kept_room(&member->info) + kept_room(&member->offsets) +
                   tasks * TASK_BYTES);
}

void streams_forget(struct streams_member *member)
{
    room_count(member->group->groups, &member->counted, 0);
    timer_cancel(timers_of(member->group), &member->session);
    timer_cancel(timers_of(member->group), &member->rebalance);
    map_remove_str(&member->group->streams->members, str_of(member->id));
    task_holders_remove(member);
    tasks_free(&member->assigned);
    tasks_free(&member->revoking);
    tasks_free(&member->target);
    kept_free(&member->info);
    kept_free(&member->offsets);
    mem_free(member->id);
    mem_free(member);
}

void streams_remove(struct streams_member *member, const char *why)
{
    struct group *group = member->group;
    struct streams *streams = group->streams;
    group_note_rebalance(group, "%s member=%s client=%.*s", why, member->id,
                         STR_ARG(streams_info(member)->client_id));
    streams->endpoint_epoch += streams_info(member)->user_endpoint != NULL;
    streams_put_gone(member);
    streams_forget(member);
    streams->epoch = epoch_after(streams->epoch);
    streams_put_epoch(group);
    if (streams->members.count > 0)
        return;
    mem_free(streams->stopped_by); /* Whoever comes now begins anew. */
    streams->stopped_by = NULL;
    streams->target_ms = 0;
}

static void end_member(struct streams_member *member, const char *why)
{
    struct group *group = member->group;
    streams_remove(member, why);
    coordinator_write(group->groups->shard);
}

static void on_silence(struct timer *timer)
{
    struct streams_member *member = container_of(timer, struct streams_member, session);
    if (group_was_deaf(member->group, timer))
        streams_heard(member);
    else
        end_member(member, "a member's session timed out");
}

static void on_slow(struct timer *timer)
{
    struct streams_member *member = container_of(timer, struct streams_member, rebalance);
    if (coordinator_writable(member->group->groups->shard))
        end_member(member, "a member did not revoke its tasks in time");
    else
        timer_set(timers_of(member->group), timer, group_now(member->group) + 1000);
}

void streams_heard(struct streams_member *member)
{
    timer_set(timers_of(member->group), &member->session,
              group_now(member->group) + setting(member->group, "streams.session.timeout.ms"));
}

void streams_set_deadline(struct streams_member *member)
{
    struct group *group = member->group;
    if (member->state == STREAMS_REVOKING)
        timer_set(timers_of(group), &member->rebalance,
                  group_now(group) + streams_info(member)->rebalance_timeout_ms);
    else
        timer_cancel(timers_of(group), &member->rebalance);
}

/* ---- targets ---- */

/* true: there is other work than before. */
static bool replan(struct group *group)
{
    struct streams *streams = group->streams;
    const struct image *image = coordinators_of(group->groups)->settings->image;
    struct task_plan plan = {0};
    if (streams->topics_version == image->topics_version)
        return false;
    streams->topics_version = image->topics_version;
    plan_make(&plan, streams_topology(streams), image);
    bool same = plan_is_same(&streams->plan, &plan);
    plan_free(&streams->plan);
    streams->plan = plan;
    return !same;
}

static struct task_part *list_parts(const struct streams *streams, int32_t *count)
{
    const topology_value *topology = streams_topology(streams);
    struct task_part *parts = mem_zalloc((streams->plan.tasks.count + 1) * sizeof *parts);
    *count = streams->plan.status == STREAMS_FINE ? (int32_t)streams->plan.tasks.count : 0;
    for (int32_t i = 0; i < *count; i++)
        parts[i] = (struct task_part){streams->plan.tasks.items[i],
                                      topology->subtopologies.items[i].state_changelog_topics.count > 0};
    return parts;
}

static void make_target(struct group *group)
{
    struct streams *streams = group->streams;
    struct task_worker *workers = mem_zalloc((streams->members.count + 1) * sizeof *workers);
    struct streams_member *member;
    int32_t part_count;
    size_t count = 0;
    for (size_t at = 0; map_next(&streams->members, &at, &member);) {
        const struct str process = streams_info(member)->process_id;
        workers[count].id = member->id;
        workers[count].process = mem_copy_text(process.data, process.size > 0 ? (size_t)process.size : 0);
        task_offsets_list(member, &workers[count]);
        tasks_copy(&workers[count++].target, &member->target);
    }
    struct task_part *parts = list_parts(streams, &part_count);
    assign_tasks(workers, count, parts, part_count, streams->copies);
    for (size_t i = 0; i < count; i++) {
        member = streams_find(group, str_of(workers[i].id));
        if (!tasks_equal(&member->target, &workers[i].target)) {
            tasks_take(&member->target, &workers[i].target);
            streams_put_target(member);
        }
        tasks_free(&workers[i].target);
        vec_free(&workers[i].stored);
        mem_free((char *)(uintptr_t)workers[i].process);
    }
    mem_free(workers);
    mem_free(parts);
    streams->target_epoch = streams->epoch;
    streams->target_ms = env_wall(coordinators_of(group->groups)->env);
    streams_put_target_epoch(group);
}

void streams_set_topology(struct group *group, const topology_value *topology)
{
    struct streams *streams = group->streams;
    struct streams_member *member;
    if (!kept_set(&streams->topology, &streams_group_topology_value_message, topology))
        return;
    room_count(group->groups, &streams->counted, kept_room(&streams->topology));
    description_forget(group);
    for (size_t at = 0; map_next(&streams->members, &at, &member);) { /* Only a damaged log has any. */
        task_holders_remove(member);
        tasks_free(&member->assigned);
        tasks_free(&member->revoking);
        tasks_free(&member->target);
    }
    plan_free(&streams->plan);
    streams->topics_version = UINT64_MAX;
}

static void on_delay(struct timer *timer)
{
    struct group *group = container_of(timer, struct streams, delay)->group;
    mark_if(!coordinator_writable(group->groups->shard), "groups",
            "a streams group's delayed assignment cannot be written");
    if (!coordinator_writable(group->groups->shard) || group->streams->members.count == 0)
        return; /* The next heartbeat does it. */
    streams_retarget(group, false);
    coordinator_write(group->groups->shard);
}

static void make_target_in_time(struct group *group)
{
    struct streams *streams = group->streams;
    int64_t wait = group_target_wait_ms(group, "streams.assignment.interval.ms", streams->target_ms);
    if (wait)
        timer_set(timers_of(group), &streams->delay, group_now(group) + wait);
    else
        make_target(group);
}

void streams_retarget(struct group *group, bool changed)
{
    struct streams *streams = group->streams;
    int32_t copies = (int32_t)setting(group, "streams.num.standby.replicas");
    bool topics = replan(group) || streams->outdated;
    if (topics && !changed)
        group_note_rebalance(group, "the metadata of the topology's topics changed");
    streams->outdated = false;
    if (changed || topics || copies != streams->copies) {
        streams->copies = copies;
        streams->epoch = epoch_after(streams->epoch);
        streams_put_epoch(group);
    }
    if (streams->epoch > streams->target_epoch && !timer_is_set(&streams->delay))
        make_target_in_time(group);
}

/* ---- from here to there ---- */

/* Takes what is free of its target. A copy of the task that it has kept for that ends. */
static void take_free(struct streams_member *member, int32_t epoch)
{
    struct task_set wanted = {0}, granted = {0}, next = {0};
    for (int kind = 0; kind < TASK_KINDS; kind++) {
        pset_split(&member->target.of[kind], &member->assigned.of[kind], NULL, &wanted.of[kind]);
        for (size_t i = 0; i < wanted.of[kind].list.count; i++) {
            struct group_partition task = wanted.of[kind].list.items[i];
            task.since = kind == TASK_ACTIVE ? epoch : 0;
            if (task_holders_block(member, (enum task_kind)kind, task))
                member->state = STREAMS_WAITING;
            else
                vec_push(&granted.of[kind].list, task);
        }

        pset_split(&member->assigned.of[kind], &granted.of[TASK_ACTIVE], NULL, &next.of[kind]);
        for (size_t i = 0; i < granted.of[kind].list.count; i++)
            vec_push(&next.of[kind].list, granted.of[kind].list.items[i]);
        pset_sort(&next.of[kind]);
    }

    tasks_take(&member->assigned, &next);
    tasks_free(&wanted);
    tasks_free(&granted);
}

/* Splits its tasks into those it keeps and those it revokes. One that changes its role stays open. */
static void split_assigned(const struct streams_member *member, struct task_set *keep,
                           struct task_set *revoke)
{
    const struct task_set *target = &member->target;
    for (int kind = 0; kind < TASK_KINDS; kind++)
        for (size_t i = 0; i < member->assigned.of[kind].list.count; i++) {
            struct group_partition task = member->assigned.of[kind].list.items[i];
            if (pset_has(&target->of[kind], task) || pset_has(&target->of[TASK_ACTIVE], task)) {
                vec_push(&keep->of[kind].list, task);
                continue;
            }

            bool becomes_standby =
                pset_has(&target->of[TASK_STANDBY], task) && !task_holders_block(member, TASK_STANDBY, task);
            if (kind == TASK_ACTIVE || !becomes_standby)
                vec_push(&revoke->of[kind].list, task);
            task.since = 0;
            if (becomes_standby)
                vec_push(&keep->of[TASK_STANDBY].list, task);
        }
    pset_sort(&keep->of[TASK_STANDBY]);
}

/*
 * Has it yet to revoke any of these? It may not have carried out a change of role, so a task that it does not
 * keep counts in every role. Who did not say what it has may have all of it.
 */
static bool still_has(const struct streams_member *member, const struct task_set *owned,
                      const struct task_set *revoked)
{
    for (int kind = 0; kind < TASK_KINDS; kind++)
        for (size_t i = 0; i < revoked->of[kind].list.count; i++) {
            struct group_partition task = revoked->of[kind].list.items[i];
            if (!owned || pset_has(&owned->of[kind], task) ||
                (tasks_have(owned, task) && !tasks_have(&member->assigned, task)))
                return true;
        }
    return false;
}

static void advance(struct streams_member *member, int32_t epoch, const struct task_set *owned)
{
    struct task_set keep = {0}, revoke = {0};
    task_holders_remove(member);
    split_assigned(member, &keep, &revoke);
    tasks_take(&member->assigned, &keep);
    tasks_free(&member->revoking);
    if (still_has(member, owned, &revoke)) {
        tasks_take(&member->revoking, &revoke);
        member->state = STREAMS_REVOKING;
    } else {
        epoch = member->group->streams->target_epoch;
        member->state = STREAMS_STABLE;
        take_free(member, epoch);
    }
    task_holders_add(member);
    streams_count(member);
    if (epoch != member->epoch)
        member->previous_epoch = member->epoch;
    member->epoch = epoch;
    tasks_free(&revoke);
}

void streams_reconcile(struct streams_member *member, const struct task_set *owned)
{
    struct group *group = member->group;
    enum streams_member_state state = member->state;
    int32_t epoch = member->epoch;
    struct task_set before = {0}, revoking = {0};
    if (state == STREAMS_STABLE && epoch == group->streams->target_epoch)
        return;
    if (state == STREAMS_REVOKING && still_has(member, owned, &member->revoking))
        return;
    tasks_copy(&before, &member->assigned);
    tasks_copy(&revoking, &member->revoking);
    advance(member, epoch + (state == STREAMS_REVOKING), owned);
    bool other = !tasks_equal(&before, &member->assigned);
    if (other || epoch != member->epoch || state != member->state ||
        !tasks_equal(&revoking, &member->revoking))
        streams_put_current(member);
    if (other) {
        member->confirmed = false;
        group->streams->endpoint_epoch += streams_info(member)->user_endpoint != NULL;
    }
    streams_set_deadline(member);
    tasks_free(&before);
    tasks_free(&revoking);
}

/* ---- the group ---- */

struct streams *streams_new(struct group *group)
{
    struct streams *streams = mem_zalloc(sizeof *streams);
    streams->group = group;
    plan_free(&streams->plan);
    streams->topics_version = UINT64_MAX;
    /* A member that waits for its first tasks has an epoch, too. */
    streams->epoch = streams->target_epoch = EPOCH_NEW_GROUP;
    streams->copies = -1;
    /* Members remember what they heard from an earlier coordinator. */
    streams->endpoint_epoch = (int32_t)((uint32_t)group->groups->shard->leader_epoch << 16 & INT32_MAX);
    streams->delay.fire = on_delay;
    return group->streams = streams;
}

void streams_free(struct group *group)
{
    struct streams *streams = group->streams;
    struct streams_member *member;
    for (size_t at = 0; map_next(&streams->members, &at, &member);)
        streams_forget(member);
    timer_cancel(timers_of(group), &streams->delay);
    map_free(&streams->members);
    map_free(&streams->holders);
    plan_free(&streams->plan);
    room_count(group->groups, &streams->counted, 0);
    kept_free(&streams->topology);
    description_forget(group);
    mem_free(streams->stopped_by);
    mem_free(streams);
    group->streams = NULL;
}

const char *streams_state(const struct group *group)
{
    const struct streams *streams = group->streams;
    const struct streams_member *member;
    if (streams->members.count == 0)
        return "Empty";
    if (streams->plan.status != STREAMS_FINE)
        return "NotReady";
    if (streams->epoch > streams->target_epoch)
        return "Assigning";
    for (size_t at = 0; map_next(&streams->members, &at, &member);)
        if (member->state != STREAMS_STABLE || member->epoch != streams->target_epoch)
            return "Reconciling";
    return "Stable";
}

void streams_add_topics(const struct group *group, struct read_topics *topics)
{
    const topology_value *topology = streams_topology(group->streams);
    struct str name;
    for (int32_t i = 0; group->streams->members.count > 0 && i < topology->subtopologies.count; i++)
        for (size_t at = 0; topology_next_source(topology, i, &at, &name);)
            map_put_str(&topics->names, name, group->streams);
}

int16_t streams_check_member(const struct group *group, struct str member_id, int32_t epoch)
{
    const struct streams_member *member = streams_find(group, member_id);
    return !member ? KE_UNKNOWN_MEMBER_ID : epoch == member->epoch ? KE_NONE : KE_STALE_MEMBER_EPOCH;
}

bool streams_had(const struct group *group, struct str member_id, int32_t epoch, struct str topic,
                 int32_t partition)
{
    const struct streams_member *member = streams_find(group, member_id);
    const topology_value *topology = streams_topology(group->streams);
    if (!member || epoch < 0 || epoch > member->epoch)
        return false;
    for (int32_t i = 0; i < topology->subtopologies.count; i++) {
        if (!topology_part_reads(topology, i, topic))
            continue;
        const struct group_partition *had =
            pset_find(&member->assigned.of[TASK_ACTIVE], task_of(i, partition));
        if (!had)
            had = pset_find(&member->revoking.of[TASK_ACTIVE], task_of(i, partition));
        if (had && had->since <= epoch)
            return true;
    }
    return false;
}
