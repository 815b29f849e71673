/* claim.c - see claim.h. */
#include "broker/services/table/tables.h"

#include "broker/base/metadata/drill.h"
#include "broker/base/metadata/mirrors.h"
#include "broker/base/metadata/recovery.h"
#include "broker/core/quorum/channel.h"
#include "broker/core/replica/replicas.h"
#include "common/crc32c.h"
#include "common/marks.h"
#include "common/minmax.h"
#include "storage/tier.h"

#include <stdio.h>

enum { PERIODS_IN_INTERVAL = 4, PERIODS_WAITED = 3, PERIODS_WATCHED = 10, ASK_MS = 10000, REMOVED_MAX = 16 };

/* ---- a visit, in a job ---- */

struct listing {
    struct claim_visit *visit;
    char earlier[REMOVED_MAX][STORE_KEY_MAX];
    size_t earlier_count;
};

static bool take_object(void *context, const struct store_object *object)
{
    struct listing *listing = context;
    struct claim_visit *visit = listing->visit;
    struct table_claim found;
    if (!table_claim_parse_name(object->key + strlen(visit->place.folder), &found))
        return true;

    if (found.generation != visit->place.claim.generation) {
        visit->others_sum += crc32c(0, object->key, strlen(object->key));
        if (found.period_ms > visit->others_period_ms)
            visit->others_period_ms = found.period_ms;
    } else if (found.nonce == 0) {
        return true;
    } else if (found.number >= visit->place.claim.number) {
        bool is_own = found.number == visit->place.claim.number && found.nonce == visit->place.claim.nonce;
        visit->has_own |= is_own;
        visit->has_foreign |= !is_own;
    } else if (listing->earlier_count < REMOVED_MAX) {
        text_join(listing->earlier[listing->earlier_count++], STORE_KEY_MAX, str_of(object->key), "");
    }
    return true;
}

static void list_claims(struct claim_visit *visit, struct listing *listing)
{
    listing->earlier_count = 0;
    visit->others_sum = 0;
    store_visit_list(&visit->base, visit->place.folder, "", take_object, listing);
}

static enum err put_claim(struct store_visit *visit, const char *folder, const struct table_claim *claim)
{
    char name[TABLE_CLAIM_TEXT], key[STORE_KEY_MAX];
    text_join(key, sizeof key, str_of(folder), table_claim_print_name(claim, name));
    return visit->store->ops->put(visit->store, key, &(struct store_body){.data = ""}, &visit->why);
}

static void visit_store(struct job *job)
{
    struct claim_visit *visit = container_of(job, struct claim_visit, base.job);
    struct store_visit *base = &visit->base;
    struct listing listing = {.visit = visit};
    const char *keys[REMOVED_MAX];

    base->err = visit->lost.number ? put_claim(base, visit->place.folder, &visit->lost) : OK;
    list_claims(visit, &listing);
    if (!base->err && visit->renews && !visit->has_own && !visit->has_foreign) {
        base->err = put_claim(base, visit->place.folder, &visit->place.claim);
        list_claims(visit, &listing);
    }

    for (size_t i = 0; i < listing.earlier_count; i++)
        keys[i] = listing.earlier[i];
    if (!base->err && visit->renews && visit->has_own && !visit->has_foreign && listing.earlier_count > 0)
        base->err = base->store->ops->remove(base->store, keys, listing.earlier_count, &base->why);
}

/* ---- what follows from it ---- */

static int64_t now_of(const struct tables *tables)
{
    return env_now(tables->runtime->env);
}

static bool is_after_start(const struct tables *tables, int64_t offset)
{
    return tables->replicas->broker_epoch >= 0 && offset > tables->replicas->broker_epoch;
}

static bool is_same(const struct table_claim *a, const struct table_claim *b)
{
    return a->generation == b->generation && a->number == b->number;
}

static bool is_needed(const struct claimer *self)
{
    return self->renews || self->watch.is_on || self->lost.number;
}

static bool has_new_broker(const struct tables *tables)
{
    const struct image_broker *broker;
    for (size_t at = 0; map_next(&tables->view->image->brokers, &at, (void *)&broker);)
        if (!broker->info.fenced && broker->info.epoch >= tables->claimer.claim.confirmed_offset)
            return true;
    return false;
}

static int64_t next_renewal_ms(const struct tables *tables)
{
    const struct claimer *self = &tables->claimer;
    const struct table_claim *claim = &self->claim;
    bool is_visited = is_same(claim, &self->visit.place.claim),
         is_own = is_after_start(tables, claim->made_offset);
    if (self->trouble)
        return self->visit.base.begun_ms + claim->period_ms;

    if (!is_visited && (!is_own || claim->number == self->made_number))
        return now_of(tables);
    if (is_own && !self->has_hurried && has_new_broker(tables))
        return now_of(tables);

    bool is_first = mirror_sync_broker(tables->view->image) == tables->runtime->id;
    int64_t begun_ms = self->visit.base.begun_ms;
    int64_t next_ms = (is_visited ? begun_ms : self->claim_ms) + claim->period_ms * (is_first ? 2 : 3) / 2;
    int64_t waited_ms = self->seen_ms + PERIODS_WAITED * claim->period_ms;
    return self->seen_ms >= 0 && waited_ms > begun_ms ? min_of(next_ms, waited_ms) : next_ms;
}

static void schedule(struct tables *tables)
{
    struct claimer *self = &tables->claimer;
    int64_t next_ms = self->renews ? next_renewal_ms(tables) : INT64_MAX;
    bool is_urgent = (self->lost.number && !is_same(&self->lost, &self->visit.lost)) ||
                     (self->watch.is_on && !self->watch.has_begun);
    if (is_urgent && !self->trouble)
        next_ms = now_of(tables);
    else if (self->lost.number || self->watch.is_on)
        next_ms = min_of(next_ms, self->visit.base.begun_ms + claim_period_ms(tables));

    self->is_busy = false;
    if (next_ms == INT64_MAX)
        timer_cancel(&tables->runtime->timers, &self->timer);
    else
        timer_set(&tables->runtime->timers, &self->timer, next_ms);
}

static void on_response(void *context, enum err err, void *body, struct arena *arena)
{
    struct tables *tables = context;
    struct claimer *self = &tables->claimer;
    const struct update_table_response *response = body;
    bool is_done = !err && !response->error_code && !tables->runtime->closing;
    (void)arena;

    /* The lost quorum has renewed a claim from before a recovery, so that shows no other copy. */
    bool is_before_recovery =
        self->visit.place.claim.made_offset < image_recovery(tables->view->image).offset;
    if (is_done && self->visit.is_compared && !self->visit.has_foreign)
        self->made_number = self->visit.place.claim.number + 1;
    else if (is_done && self->visit.is_compared && !is_before_recovery)
        self->lost_ms = now_of(tables);
    schedule(tables);
}

/* The controller ignores the comparison if the visit's claim is no longer the newest that it has made. */
static void ask_controller(struct tables *tables)
{
    const struct claim_visit *visit = &tables->claimer.visit;
    struct update_table_request request = {.broker_id = tables->runtime->id,
                                           .broker_epoch = tables->replicas->broker_epoch,
                                           .claim_period_ms = claim_period_ms(tables),
                                           .claim_nonce = visit->is_compared ? visit->place.claim.nonce : 0,
                                           .is_claim_lost = visit->is_compared && visit->has_foreign,
                                           .lost_generation = visit->lost.generation};
    mark_if(request.is_claim_lost, "tables", "the store of tables has a claim that a broker does not know");

    channel_call(tables->quorum, &(struct call){on_response, tables, API_UPDATE_TABLE, 0, ASK_MS}, &request);
}

static void note_trouble(struct tables *tables)
{
    struct claimer *self = &tables->claimer;
    struct store_visit *visit = &self->visit.base;
    if (!self->trouble)
        self->trouble_ms = now_of(tables);
    if (visit->err && !visit->why.size)
        buf_printf(&visit->why, "%s", err_text(visit->err));

    mem_free(self->trouble);
    self->trouble = visit->err ? mem_copy_text((const char *)visit->why.data, visit->why.size) : NULL;
}

static void note_others(struct tables *tables)
{
    struct claim_watch *watch = &tables->claimer.watch;
    const struct claim_visit *visit = &tables->claimer.visit;
    if (!watch->has_begun)
        *watch = (struct claim_watch){
            .is_on = true, .has_begun = true, .sum = visit->others_sum, .begun_ms = now_of(tables)};

    watch->has_live_other |= visit->others_sum != watch->sum;
    if (!visit->others_period_ms ||
        visit->base.begun_ms - watch->begun_ms >= PERIODS_WATCHED * visit->others_period_ms)
        watch->quiet_until_ms = now_of(tables) + claim_period_ms(tables);
}

static bool is_due(struct tables *tables)
{
    struct claimer *self = &tables->claimer;
    const struct table_claim *claim = &self->claim;
    if (self->seen_ms < 0)
        self->seen_ms = now_of(tables);

    if (!is_after_start(tables, claim->made_offset))
        return self->visit.base.begun_ms - self->seen_ms >= PERIODS_WAITED * claim->period_ms;
    return self->visit.base.begun_ms - self->claim_ms >= claim->period_ms || has_new_broker(tables);
}

/* While the store fails, another copy may be unable to renew its claim, so each wait begins again. */
static void on_visited(struct job *job)
{
    struct tables *tables = container_of(job, struct tables, claimer.visit.base.job);
    struct claimer *self = &tables->claimer;
    struct claim_visit *visit = &self->visit;
    if (!is_needed(self)) {
        schedule(tables);
        return;
    }

    note_trouble(tables);
    tables_refresh(tables);
    if (visit->base.err) {
        self->seen_ms = -1;
        self->watch.begun_ms = now_of(tables);
    } else if (self->watch.is_on) {
        note_others(tables);
    }

    bool is_usable =
        !visit->base.err && visit->renews && self->renews && is_same(&visit->place.claim, &self->claim);
    visit->is_compared = is_usable && (visit->has_foreign || (visit->has_own && is_due(tables)));
    if (visit->is_compared || (!visit->base.err && visit->lost.number && self->lost.number))
        ask_controller(tables);
    else
        schedule(tables);
}

static void on_timer(struct timer *timer)
{
    struct tables *tables = container_of(timer, struct tables, claimer.timer);
    struct claimer *self = &tables->claimer;
    struct env *env = tables->runtime->env;

    buf_free(&self->visit.base.why);
    self->visit = (struct claim_visit){.base = {.store = env->table_store, .begun_ms = now_of(tables)},
                                       .lost = self->lost,
                                       .renews = self->renews};
    claim_locate(tables, &self->visit.place);
    if ((self->renews || self->lost.number) && env->table_store->ops->expect_used)
        env->table_store->ops->expect_used(env->table_store);

    self->has_hurried |= is_after_start(tables, self->claim.made_offset) && has_new_broker(tables);
    self->is_busy = true;
    self->visit.base.job = (struct job){.work = visit_store, .done = on_visited, .lane = self};
    env->ops->submit(env, &self->visit.base.job);
}

/* ---- for the tables ---- */

int64_t claim_period_ms(const struct tables *tables)
{
    int64_t ms = broker_setting_int(&tables->view->settings, TABLE_INTERVAL) / PERIODS_IN_INTERVAL;
    if (ms < TABLE_CLAIM_PERIOD_MS_MIN)
        return TABLE_CLAIM_PERIOD_MS_MIN;
    return min_of(ms, TABLE_CLAIM_PERIOD_MS_MAX);
}

void claim_locate(const struct tables *tables, struct claim_place *place)
{
    struct tier_place cluster;
    tier_place_cluster(&cluster, image_store_cluster_id(tables->view->image));

    (void)snprintf(place->folder, sizeof place->folder, TABLE_CLAIMS_FOLDER "%s/", cluster.cluster);
    place->claim = tables->claimer.claim;
}

void claim_refresh(struct tables *tables, bool watches)
{
    struct claimer *self = &tables->claimer;
    struct table_claim claim = image_table_claim(tables->view->image);
    bool can_visit = tables->runtime->env->table_store && !tables->runtime->closing;
    self->timer.fire = on_timer;
    self->renews = can_visit && claim.number && tables->is_store_used;

    if (!is_same(&claim, &self->claim)) {
        self->claim = claim;
        self->claim_ms = now_of(tables);
        self->has_hurried = false;
        self->seen_ms = -1;
    }
    if (self->watch.is_on != (can_visit && watches))
        self->watch = (struct claim_watch){.is_on = can_visit && watches};

    self->lost = can_visit && tables->has_inherited_files ? image_lost_table_claim(tables->view->image)
                                                          : (struct table_claim){0};
    if (!is_needed(self)) {
        mem_free(self->trouble);
        self->trouble = NULL;
    }
    if (!self->is_busy)
        schedule(tables);
}

/* Without a claim the cluster has no table with a commit, and its first commit makes one. */
enum claim_verdict claim_verdict_on(const struct tables *tables, const struct table_record *record)
{
    const struct claimer *self = &tables->claimer;
    struct table_claim claim = image_table_claim(tables->view->image);
    bool is_allowed = !claim.number || is_after_start(tables, claim.confirmed_offset);

    if (record->was_inherited) {
        if (self->watch.has_live_other)
            return CLAIM_FORBIDS;
        is_allowed = now_of(tables) < self->watch.quiet_until_ms && !self->trouble;
    }

    if (is_allowed)
        return CLAIM_ALLOWS;
    return self->trouble ? CLAIM_FAILS : CLAIM_WAITS;
}

void claim_free(struct claimer *claimer)
{
    buf_free(&claimer->visit.base.why);
    mem_free(claimer->trouble);
}

void claim_check(const struct tables *tables)
{
    const struct claimer *self = &tables->claimer;
    verify(timer_is_set(&self->timer) == (is_needed(self) && !self->is_busy));
    verify(implies(self->trouble, is_needed(self)));
}
