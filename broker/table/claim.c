/* claim.c - see claim.h. */
#include "broker/table/tables.h"

#include "broker/metadata/drill.h"
#include "broker/metadata/mirrors.h"
#include "broker/quorum/channel.h"
#include "broker/replica/replicas.h"
#include "common/crc32c.h"
#include "common/marks.h"
#include "storage/tier.h"

#include <stdio.h>

enum { PERIODS_IN_INTERVAL = 4, PERIODS_WAITED = 3, ASK_MS = 10000, REMOVED_MAX = 16 };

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
    if (!table_claim_parse_name(object->key + strlen(visit->folder), &found))
        return true;

    if (found.generation != visit->claim.generation) {
        visit->others_sum += crc32c(0, object->key, strlen(object->key));
        if (found.period_ms > visit->others_period_ms)
            visit->others_period_ms = found.period_ms;
    } else if (found.number >= visit->claim.number) {
        bool is_own = found.number == visit->claim.number && found.nonce == visit->claim.nonce;
        visit->has_own |= is_own;
        visit->has_foreign |= !is_own;
    } else if (listing->earlier_count < REMOVED_MAX) {
        text_join(listing->earlier[listing->earlier_count++], STORE_KEY_MAX, str_of(object->key), "");
    }
    return true;
}

static enum err list_claims(struct claim_visit *visit, struct listing *listing)
{
    listing->earlier_count = 0;
    visit->others_sum = 0;
    return visit->store->ops->list(visit->store, visit->folder, "", take_object, listing, &visit->why);
}

static enum err put_claim(struct claim_visit *visit)
{
    char name[TABLE_CLAIM_TEXT], key[STORE_KEY_MAX];
    text_join(key, sizeof key, str_of(visit->folder), table_claim_print_name(&visit->claim, name));
    return visit->store->ops->put(visit->store, key, &(struct store_body){.data = ""}, &visit->why);
}

static void visit_store(struct job *job)
{
    struct claim_visit *visit = &container_of(job, struct claimer, job)->visit;
    struct listing listing = {.visit = visit};
    const char *keys[REMOVED_MAX];

    visit->err = list_claims(visit, &listing);
    if (!visit->err && visit->claim.number && !visit->has_own && !visit->has_foreign) {
        visit->err = put_claim(visit);
        if (!visit->err)
            visit->err = list_claims(visit, &listing);
    }

    for (size_t i = 0; i < listing.earlier_count; i++)
        keys[i] = listing.earlier[i];
    if (!visit->err && visit->has_own && !visit->has_foreign && listing.earlier_count > 0)
        visit->err = visit->store->ops->remove(visit->store, keys, listing.earlier_count, &visit->why);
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

/* A claim that the store may lack is written at once. */
static void schedule(struct tables *tables)
{
    struct claimer *self = &tables->claimer;
    struct table_claim claim = image_table_claim(tables->view->image);
    int64_t period_ms = claim.number ? claim.period_ms : claim_period_ms(tables);
    bool is_new = self->others_ms < 0 || (tables->is_store_used && !is_same(&claim, &self->visit.claim));

    self->is_busy = false;
    if (self->is_needed && !tables->runtime->closing)
        timer_set(&tables->runtime->timers, &self->timer,
                  is_new && !self->trouble ? now_of(tables) : self->visit.begun_ms + period_ms);
}

static void on_response(void *context, enum err err, void *body, struct arena *arena)
{
    (void)err, (void)body, (void)arena;
    schedule(context);
}

/* The controller ignores the request if the visit's claim is no longer the newest that it has made. */
static void ask_controller(struct tables *tables)
{
    const struct claim_visit *visit = &tables->claimer.visit;
    mark_if(visit->has_foreign, "tables", "the store of tables has a claim that a broker does not know");

    channel_call(tables->quorum, &(struct call){on_response, tables, API_UPDATE_TABLE, 0, ASK_MS},
                 &(struct update_table_request){.broker_id = tables->runtime->id,
                                                .broker_epoch = tables->replicas->broker_epoch,
                                                .claim_period_ms = claim_period_ms(tables),
                                                .claim_nonce = visit->claim.nonce,
                                                .is_claim_lost = visit->has_foreign});
}

static void note_trouble(struct tables *tables)
{
    struct claimer *self = &tables->claimer;
    struct claim_visit *visit = &self->visit;
    if (!self->trouble)
        self->trouble_ms = now_of(tables);
    if (visit->err && !visit->why.size)
        buf_printf(&visit->why, "%s", err_text(visit->err));

    mem_free(self->trouble);
    self->trouble = visit->err ? mem_copy_text((const char *)visit->why.data, visit->why.size) : NULL;
}

static void note_others(struct tables *tables)
{
    struct claimer *self = &tables->claimer;
    const struct claim_visit *visit = &self->visit;
    if (self->others_ms < 0 || visit->others_sum != self->others_sum) {
        self->has_live_other = self->others_ms >= 0;
        self->others_ms = now_of(tables);
        self->others_sum = visit->others_sum;
    }

    bool is_quiet = !visit->others_period_ms ||
                    visit->begun_ms - self->others_ms >= PERIODS_WAITED * visit->others_period_ms;
    self->has_live_other &= !is_quiet;
    self->quiet_until_ms = is_quiet ? now_of(tables) + PERIODS_WAITED * claim_period_ms(tables) : 0;
}

static bool is_due(struct tables *tables)
{
    struct claimer *self = &tables->claimer;
    const struct claim_visit *visit = &self->visit;
    if (!is_same(&visit->claim, &self->seen)) {
        self->seen = visit->claim;
        self->seen_ms = now_of(tables);
        return false;
    }

    return is_after_start(tables, visit->claim.made_offset) ||
           visit->begun_ms - self->seen_ms >= PERIODS_WAITED * visit->claim.period_ms;
}

static void on_visited(struct job *job)
{
    struct tables *tables = container_of(job, struct tables, claimer.job);
    const struct claim_visit *visit = &tables->claimer.visit;
    if (tables->runtime->closing || !tables->claimer.is_needed) {
        schedule(tables);
        return;
    }

    note_trouble(tables);
    if (!visit->err)
        note_others(tables);

    if (!visit->err && (visit->has_foreign || (visit->has_own && is_due(tables))))
        ask_controller(tables);
    else
        schedule(tables);
}

static void on_timer(struct timer *timer)
{
    struct tables *tables = container_of(timer, struct tables, claimer.timer);
    struct claimer *self = &tables->claimer;
    struct env *env = tables->runtime->env;
    struct tier_place place;

    buf_free(&self->visit.why);
    self->visit = (struct claim_visit){.store = env->table_store, .begun_ms = now_of(tables)};
    tier_place_cluster(&place, image_store_cluster_id(tables->view->image));
    (void)snprintf(self->visit.folder, sizeof self->visit.folder, TABLE_CLAIMS_FOLDER "%s/", place.cluster);

    if (tables->is_store_used) {
        self->visit.claim = image_table_claim(tables->view->image);
        if (env->table_store->ops->expect_used)
            env->table_store->ops->expect_used(env->table_store);
    }

    self->is_busy = true;
    self->job = (struct job){.work = visit_store, .done = on_visited, .lane = self};
    env->ops->submit(env, &self->job);
}

/* ---- for the tables ---- */

int64_t claim_period_ms(const struct tables *tables)
{
    int64_t ms = broker_setting_int(&tables->view->settings, TABLE_INTERVAL) / PERIODS_IN_INTERVAL;
    if (ms < TABLE_CLAIM_PERIOD_MS_MIN)
        return TABLE_CLAIM_PERIOD_MS_MIN;
    return ms < TABLE_CLAIM_PERIOD_MS_MAX ? ms : TABLE_CLAIM_PERIOD_MS_MAX;
}

void claim_refresh(struct tables *tables, bool is_needed)
{
    struct claimer *self = &tables->claimer;
    bool was_needed = self->is_needed;
    self->timer.fire = on_timer;
    self->is_needed = is_needed && tables->runtime->env->table_store &&
                      mirror_sync_broker(tables->view->image) == tables->runtime->id;

    if (!was_needed || !self->is_needed) {
        timer_cancel(&tables->runtime->timers, &self->timer);
        mem_free(self->trouble);
        self->trouble = NULL;
        self->others_ms = -1;
        self->quiet_until_ms = 0;
        self->has_live_other = false;
    }
    if (!self->is_busy)
        schedule(tables);
}

/* A table without a commit has no rows, unless another copy has committed them, which its own objects show.
 */
bool claim_allows_deleting(const struct tables *tables, const struct table_record *record, struct buf *why)
{
    const struct claimer *self = &tables->claimer;
    bool is_allowed = record->commit.sequence == 0 ||
                      is_after_start(tables, image_table_claim(tables->view->image).confirmed_offset);
    if (record->was_inherited)
        is_allowed = now_of(tables) < self->quiet_until_ms;
    if (is_allowed || !why)
        return is_allowed;

    if (self->trouble)
        buf_printf(why, "%s", self->trouble);
    else if (record->was_inherited && self->has_live_other)
        buf_printf(why, "another copy of the cluster still uses the store. Stop it, or leave the files to it "
                        "with cairn table drop --keep-files");
    else
        buf_printf(why, "the broker first makes sure that no other copy of the cluster uses the store, which "
                        "takes up to two minutes");
    return false;
}

void claim_free(struct claimer *claimer)
{
    buf_free(&claimer->visit.why);
    mem_free(claimer->trouble);
}

void claim_check(const struct tables *tables)
{
    const struct claimer *self = &tables->claimer;
    verify(timer_is_set(&self->timer) == (self->is_needed && !self->is_busy));
    verify(implies(self->trouble || self->quiet_until_ms, self->is_needed));
}
