/* share_readers.c - see share_readers.h. */
#include "broker/front/api/share/share_readers.h"

#include "broker/core/replica/ownership.h"
#include "broker/core/replica/tiered.h"
#include "broker/front/api/share/share_homes.h"
#include "broker/front/api/share/share_sessions.h"

#include <stdatomic.h>

struct share_identity *share_identity_new(struct share_api *home, struct str group, struct str member)
{
    struct share_identity *who = mem_alloc(sizeof *who);
    *who = (struct share_identity){.home = home, .refs = 1, .group = str_of(mem_copy_str(group))};
    memcpy(who->member, member.data, (size_t)member.size);

    int loop = share_home_claim(home, who->group, str_of(who->member));
    verify(loop == home->common->loop->number);
    return who;
}

void share_identity_unref(struct share_identity *who)
{
    if (--who->refs > 0)
        return;
    share_home_release(who->home, who->group, str_of(who->member));
    mem_free((char *)(uintptr_t)who->group.data);
    mem_free(who);
}

/* ---- reports ---- */

static void on_wake(struct job *job)
{
    struct share_reader *reader = container_of(job, struct share_reader, wake);
    reader->is_waking = false;
    if (!reader->slot)
        return;

    reader->slot->is_ready = true;
    share_session_wake(reader->slot->session);
}

static void report(struct share_reader *reader)
{
    if (reader->reports && !atomic_exchange(&reader->is_waking, true))
        share_run_on(reader->who->home, reader->owner, &reader->wake);
    reader->reports = reader->owner == reader->who->home;
}

static bool may_have_records(const struct share_leader *leader)
{
    const struct partition *partition = share_leader_partition(leader);
    if (!partition || leader->phase != LEADER_ACTIVE)
        return true;

    int64_t next = share_next(&leader->share);
    bool is_deleted = partition->log && leader->share.start < partition_start_offset(partition);
    return is_deleted || (next >= 0 && next < partition->isr.high_watermark);
}

static void on_log(struct partition_watch *watch, bool urgent)
{
    (void)urgent;
    report(container_of(watch, struct share_reader, log));
}

static void on_share(struct share_watch *watch)
{
    struct share_reader *reader = container_of(watch, struct share_reader, share);
    if (may_have_records(reader->leader))
        report(reader);
}

/* A session at its limit reads nothing, so it may not have read since the last report. */
static void on_freed(struct share_watch *watch)
{
    struct share_reader *reader = container_of(watch, struct share_reader, share);
    reader->reports = true;
    report(reader);
}

/* ---- reading ---- */

static void watch(struct share_reader *reader, struct partition *partition, struct share_leader *leader)
{
    if (!reader->log.link.next)
        list_push(&partition->watches, &reader->log.link);
    if (leader) {
        reader->leader = leader;
        share_leader_watch(leader, &reader->share);
    }
}

static void acquire(struct share_read *read, struct share_leader *leader, struct share_demand *demand)
{
    struct share_reader *reader = read->reader;
    struct share_take take = {.member = reader->who->member,
                              .max_bytes = demand->bytes,
                              .max_records = demand->records,
                              .whole_batch = !demand->has_records,
                              .strict = demand->strict,
                              .batch_size = demand->batch_size,
                              .looks = &reader->owner->sharing->looks};
    read->had_time = *take.looks > 0;
    share_leader_take(leader, &take, &read->taken);
    if (leader->share.limits.member_records > 0)
        reader->share.held = share_held(&leader->share, reader->who->member);
    share_leader_changed(leader);

    demand->is_unfinished = read->taken.unfinished;
    if (read->taken.count == 0)
        return;
    demand->records -= read->taken.count;
    demand->bytes -= read->taken.slice.size;
    demand->has_records = true;

    /* It watches behind the others from here on, or the first member would get all records. */
    list_unlink(&reader->log.link);
    list_unlink(&reader->share.link);
}

void share_reader_read(struct share_read *read, struct share_demand *demand)
{
    struct share_reader *reader = read->reader;
    const struct loop *loop = reader->owner->common->loop;
    struct partition *partition =
        replicas_peek(reader->owner->replicas, reader->id.topic_id, reader->id.partition);
    read->has_more = true;
    read->has_moved = !partition || partition->loop != loop->number;
    if (read->has_moved || loop->loops->closing || !share_demand_is_open(demand))
        return;

    struct share_leader *leader = NULL;
    reader->reports = false;
    read->taken.error = share_lead(&reader->owner->sharing->leaders, reader->id, &leader);
    watch(reader, partition, leader);

    bool is_active = !read->taken.error && leader->phase == LEADER_ACTIVE;
    if (is_active && demand->only_measures)
        demand->lacking_bytes -= share_leader_offers(leader, demand->bytes);
    else if (is_active)
        acquire(read, leader, demand);

    watch(reader, partition, leader);
    reader->reports = true;
    read->has_more = read->taken.error || may_have_records(leader);
}

/* ---- life cycle ---- */

static void on_ended(struct job *job)
{
    struct share_reader *reader = container_of(job, struct share_reader, end);
    verify(!reader->is_waking);
    share_identity_unref(reader->who);
    mem_free(reader);
}

static void on_end(struct job *job)
{
    struct share_reader *reader = container_of(job, struct share_reader, end);
    list_unlink(&reader->log.link);
    list_unlink(&reader->share.link);

    struct share_leader *leader = share_leader_find(&reader->owner->sharing->leaders, reader->id);
    if (leader && reader->releases)
        share_release(&leader->share, reader->who->member);
    if (leader)
        share_leader_changed(leader);

    job->done = on_ended;
    share_run_on(reader->who->home, reader->owner, job);
}

void share_reader_end(struct share_slot *slot, bool releases)
{
    struct share_reader *reader = slot->reader;
    if (!reader)
        return;

    slot->reader = NULL;
    reader->slot = NULL;
    reader->releases = releases;
    share_run_on(reader->owner, reader->who->home, &reader->end);
}

struct share_reader *share_reader_of(struct share_slot *slot, const struct partition *partition)
{
    struct share_identity *who = slot->session->who;
    struct share_api *owner = share_api_at(who->home, partition->loop);
    if (slot->reader && slot->reader->owner == owner)
        return slot->reader;

    share_reader_end(slot, false);
    who->refs++;
    slot->reader = mem_alloc(sizeof *slot->reader);
    *slot->reader =
        (struct share_reader){.owner = owner,
                              .who = who,
                              .id = {who->group, slot->topic_id, slot->index},
                              .log.moved = on_log,
                              .share = {.moved = on_share, .member = who->member, .freed = on_freed},
                              .slot = slot,
                              .wake.done = on_wake,
                              .end.done = on_end};
    return slot->reader;
}
