/* isr.c - see isr.h. */
#include "broker/core/replica/isr.h"

#include "common/bugs.h"
#include "common/check.h"

enum { IN_VAIN = 3, ROUND_MS = 2000, AWAITED_MS = 2 * ROUND_MS };

static struct follower *find(struct isr *isr, int32_t id)
{
    for (int32_t i = 0; i < isr->count; i++)
        if (isr->followers[i].id == id)
            return &isr->followers[i];
    return NULL;
}

void isr_check(const struct isr *isr)
{
    verify(isr->count < REPLICAS_MAX);
    for (int32_t i = 0; i < isr->count; i++)
        verify(isr->followers[i].id != isr->self);
}

void isr_set(struct isr *isr, const struct meta_partition *state, int32_t self, bool new_epoch,
             int64_t now_ms)
{
    struct isr old = *isr;
    isr->self = self;
    isr->count = 0;
    isr->proposing = isr->unsure = false;
    isr->outsiders = state->eligible.count > 0;
    for (int32_t i = 0; i < state->replicas.count; i++) {
        int32_t id = state->replicas.ids[i];
        if (id == self)
            continue;
        struct follower *known = new_epoch ? NULL : find(&old, id);
        struct follower *follower = &isr->followers[isr->count++];
        /* Whoever is in sync gets the whole time to show up at the new leader. */
        *follower = known ? *known
                          : (struct follower){.id = id,
                                              .end_offset = -1,
                                              .start_offset = -1,
                                              .disk_speed = DISK_UNCERTAIN,
                                              .caught_up_ms = now_ms,
                                              .broker_epoch = -1};
        follower->member = ids_has(&state->isr, id);
        follower->proposed = false;
        follower->awaited &= !follower->member;
    }
    isr_check(isr);
}

/* A question that waits for records is seen here again and again: only a new offset can fall short. */
static void note_nearness(struct isr *isr, struct follower *follower, const struct isr_fetch *fetch)
{
    bool known = follower->end_offset >= 0 && fetch->broker_epoch == follower->broker_epoch;
    if (known && fetch->offset == follower->end_offset)
        return;
    bool near = fetch->offset >= follower->leader_end || fetch->offset >= isr->high_watermark;
    follower->awaited =
        known && near && fetch->offset >= isr->epoch_start && fetch->now_ms - follower->gained_ms <= ROUND_MS;
    follower->gained_ms = fetch->now_ms;
    isr->awaits |= follower->awaited;
}

void isr_on_fetch(struct isr *isr, const struct isr_fetch *fetch)
{
    struct follower *follower = find(isr, fetch->id);
    /*
     * Bytes of a connection that was given up may arrive behind those of the next one. In one life and under
     * one leader a log only grows, so a smaller offset is old news; that of an earlier life may even tell of
     * records which are lost (KIP-903). Who is not registered tells of a life that nobody can tell from the
     * next one.
     */
    if (!follower || fetch->broker_epoch < 0 || fetch->broker_epoch < follower->broker_epoch ||
        (fetch->broker_epoch == follower->broker_epoch && fetch->offset < follower->end_offset))
        return;
    if (fetch->start_offset > follower->start_offset || fetch->broker_epoch > follower->broker_epoch)
        follower->start_offset = fetch->start_offset;
    follower->disk_speed = fetch->disk_speed;
    if (fetch->full)
        return;
    if (!follower->member)
        note_nearness(isr, follower, fetch);
    /* It had everything now, or everything of the time of its last fetch (KIP-16). */
    if (fetch->offset >= fetch->leader_end)
        follower->caught_up_ms = fetch->now_ms;
    else if (fetch->offset >= follower->leader_end && follower->fetched_ms > follower->caught_up_ms)
        follower->caught_up_ms = follower->fetched_ms;
    if (fetch->offset > follower->end_offset)
        follower->advanced_ms = fetch->now_ms;
    follower->end_offset = fetch->offset;
    follower->fetched_ms = fetch->now_ms;
    follower->leader_end = fetch->leader_end;
    follower->broker_epoch = fetch->broker_epoch;
}

bool isr_counts_on(const struct isr *isr, int32_t id, int64_t broker_epoch)
{
    for (int32_t i = 0; i < isr->count; i++)
        if (isr->followers[i].id == id)
            return isr->followers[i].end_offset >= 0 && isr->followers[i].broker_epoch == broker_epoch;
    return false;
}

bool isr_on_given(struct isr *isr, int32_t id, int64_t offset)
{
    struct follower *follower = find(isr, id);
    if (!follower)
        return false;
    follower->given_again = offset == follower->given_offset ? follower->given_again + 1 : 0;
    follower->given_offset = offset;
    return follower->given_again == IN_VAIN;
}

void isr_on_append(struct isr *isr, int64_t old_end, int64_t now_ms)
{
    for (int32_t i = 0; i < isr->count; i++)
        if (isr->followers[i].end_offset >= old_end)
            isr->followers[i].caught_up_ms = now_ms;
}

int32_t isr_size(const struct isr *isr)
{
    int32_t size = 1;
    for (int32_t i = 0; i < isr->count; i++)
        size += isr->followers[i].member;
    return size;
}

bool isr_suffices(const struct isr *isr)
{
    int32_t least = isr->min < isr->count + 1 ? isr->min : isr->count + 1;
    return isr_size(isr) >= least && !isr->outsiders;
}

bool isr_advance(struct isr *isr, int64_t leader_end)
{
    if (!isr_suffices(isr) && !has_bug(BUG_TOO_FEW_COMMIT))
        return false;
    int64_t safe = leader_end;
    for (int32_t i = 0; i < isr->count; i++) {
        const struct follower *follower = &isr->followers[i];
        bool counts =
            follower->member || follower->awaited || (follower->proposed && !has_bug(BUG_PROPOSED_IGNORED));
        if (counts && follower->end_offset < safe)
            safe = follower->end_offset;
    }
    if (safe <= isr->high_watermark)
        return false;
    isr->high_watermark = safe;
    return true;
}

/* Who has all there is need not have asked lately: followers name only partitions that changed. */
static bool keeps_up(const struct follower *follower, const struct isr_moment *moment)
{
    return follower->end_offset >= moment->leader_end ||
           moment->now_ms - follower->caught_up_ms <= moment->lag_ms;
}

static bool has_enough_fast(const struct isr *isr, const struct isr_moment *moment)
{
    int32_t fast = isr->disk_speed == DISK_FAST;
    for (int32_t i = 0; i < isr->count; i++) {
        const struct follower *follower = &isr->followers[i];
        fast += follower->member && follower->disk_speed == DISK_FAST && keeps_up(follower, moment);
    }
    return fast > 0 && fast >= isr->min;
}

bool isr_drops_disk(const struct isr *isr, int8_t disk_speed, const struct isr_moment *moment)
{
    return disk_speed == DISK_SLOW && has_enough_fast(isr, moment);
}

static bool stays(const struct isr *isr, const struct follower *follower, const struct isr_moment *moment)
{
    if (keeps_up(follower, moment))
        return !isr_drops_disk(isr, follower->disk_speed, moment);

    bool advances = follower->advanced_ms && moment->now_ms - follower->advanced_ms <= moment->lag_ms;
    return advances && follower->disk_speed != DISK_FAST && !has_enough_fast(isr, moment);
}

bool isr_bars_disk(const struct isr *isr, int8_t disk_speed)
{
    if (disk_speed != DISK_SLOW)
        return false;

    int32_t better = isr->disk_speed != DISK_SLOW;
    for (int32_t i = 0; i < isr->count; i++)
        better += isr->followers[i].member && isr->followers[i].disk_speed != DISK_SLOW;
    return better > 0 && better >= isr->min && !isr->outsiders;
}

void isr_let_go(struct isr *isr, const struct isr_moment *moment)
{
    isr->awaits = false;
    for (int32_t i = 0; i < isr->count; i++) {
        struct follower *follower = &isr->followers[i];
        follower->awaited &= moment->now_ms - follower->gained_ms <= AWAITED_MS &&
                             keeps_up(follower, moment) && ids_has(moment->able, follower->id);
        isr->awaits |= follower->awaited;
    }
}

bool isr_propose(struct isr *isr, const struct isr_moment *moment, struct isr_proposal *proposal)
{
    bool changed = false;
    if (isr->proposing)
        return false;
    *proposal =
        (struct isr_proposal){.members = {.count = 1, .ids = {isr->self}}, .epochs = {moment->broker_epoch}};
    for (int32_t i = 0; i < isr->count; i++) {
        const struct follower *follower = &isr->followers[i];
        bool member = follower->member;
        /*
         * P6: it joins once it has all that is committed, the beginning of this epoch included. While too few
         * are in sync nothing more is committed (KIP-966), so that alone would let in who is far behind, and
         * the next look would send it away again.
         */
        bool has_all =
            (follower->end_offset >= isr->high_watermark && follower->end_offset >= isr->epoch_start) ||
            has_bug(BUG_JOINS_BEHIND);
        if (!member)
            member = keeps_up(follower, moment) && follower->end_offset >= 0 && has_all &&
                     ids_has(moment->able, follower->id);
        else
            member = stays(isr, follower, moment);
        changed |= member != follower->member || (follower->proposed && !member);
        if (member) {
            proposal->epochs[proposal->members.count] = follower->broker_epoch;
            ids_add(&proposal->members, follower->id);
        }
    }
    if (!changed)
        return false;
    isr->proposing = true;
    isr->proposals++;
    for (int32_t i = 0; i < isr->count; i++)
        isr->followers[i].proposed |= ids_has(&proposal->members, isr->followers[i].id);
    return true;
}

void isr_refused(struct isr *isr)
{
    isr->proposing = false;
    for (int32_t i = 0; i < isr->count && !isr->unsure; i++)
        isr->followers[i].proposed = false;
}

void isr_uncertain(struct isr *isr)
{
    isr->proposing = false;
    isr->unsure = true;
}
