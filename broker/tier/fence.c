/* fence.c - see fence.h. */
#include "broker/metadata/mirrors.h"
#include "broker/metadata/restored_brokers.h"
#include "broker/quorum/channel.h"
#include "broker/tier/work.h"
#include "common/bugs.h"

#define DELETE_RESTORED "remote.log.storage.delete.restored.enable"

enum { PERIODS_IN_INTERVAL = 4, PERIOD_MS_MIN = 250, SOON_MS = 1000, LEASE_MS_MIN = 3000, ASK_MS = 10000 };
enum { PERIODS_IN_LEASE = 3, PERIODS_ABANDONED = 30 };

static int64_t now_of(const struct tiers *tiers)
{
    return env_now(tiers->runtime->env);
}

static int64_t configured_period_ms(const struct tiers *tiers)
{
    int64_t ms =
        broker_setting_int(&tiers->view->settings, "remote.log.upload.interval.ms") / PERIODS_IN_INTERVAL;
    ms = ms > PERIOD_MS_MIN ? ms : PERIOD_MS_MIN;
    return ms < CLAIM_PERIOD_MS_MAX ? ms : CLAIM_PERIOD_MS_MAX;
}

static int64_t period_ms(const struct tiers *tiers)
{
    const struct tier_claim *claim = &tiers->fence.view.claim;
    return claim->number >= 0 ? claim->period_ms : configured_period_ms(tiers);
}

static int64_t soon_ms(const struct tiers *tiers)
{
    return period_ms(tiers) < SOON_MS ? period_ms(tiers) : SOON_MS;
}

static int64_t lease_ms(int64_t period)
{
    return PERIODS_IN_LEASE * period > LEASE_MS_MIN ? PERIODS_IN_LEASE * period : LEASE_MS_MIN;
}

static bool deletes_inherited(const struct tiers *tiers)
{
    return broker_setting_bool(&tiers->view->settings, DELETE_RESTORED);
}

bool fence_may_write(const struct tiers *tiers)
{
    return tiers->fence.view.state == FENCE_OWN;
}

bool fence_has_lease(const struct tiers *tiers)
{
    return fence_may_write(tiers) && (tiers->fence.view.has_lease || tiers->fence.awaits_upgrade);
}

bool fence_may_delete(const struct tiers *tiers)
{
    if (has_bug(BUG_SWEEP_UNFENCED)) /* The claims too would stop a broker whose metadata is outdated. */
        return true;
    return fence_has_lease(tiers) && now_of(tiers) - tiers->fence.view.listed_ms < lease_ms(period_ms(tiers));
}

bool fence_made_claim(const struct tiers *tiers)
{
    const struct fence_view *view = &tiers->fence.view;
    return view->claim.number >= 0 && claim_eq(&view->claim, &view->proposed);
}

static bool is_claimant(const struct tiers *tiers)
{
    return mirror_sync_broker(tiers->view->image) == tiers->runtime->id || fence_made_claim(tiers);
}

static void visit_now(struct tiers *tiers)
{
    tiers->fence.view.due_ms = now_of(tiers);
    timer_set(&tiers->runtime->timers, &tiers->fence.tick, now_of(tiers));
}

/* ---- requests to the controller ---- */

/* Whether the request was granted shows in the metadata. */
static void on_response(void *context, enum err err, void *body, struct arena *arena)
{
    struct tiers *tiers = context;
    const struct update_tier_response *response = body;
    (void)arena;
    tiers->fence.is_asking = false;
    if (!err && !response->error_code)
        tiers->fence.awaits_upgrade = !response->takes_claims;
}

static void draw_claim(struct tiers *tiers)
{
    struct fence_view *view = &tiers->fence.view;
    if (claim_follows(&view->proposed, &view->claim))
        return;

    view->proposed = (struct tier_claim){.number = view->claim.number + 1,
                                         .period_ms = configured_period_ms(tiers),
                                         .previous_id = view->claim.id};
    tiers->runtime->env->ops->random(tiers->runtime->env, &view->proposed.id, sizeof view->proposed.id);
}

/* The proposed claim shows the controller that this broker's metadata is current, for a new generation too.
 */
static void propose(struct tiers *tiers, bool new_generation)
{
    struct fence *self = &tiers->fence;
    struct arena arena = {0};
    char text[CLAIM_TEXT];
    if (self->is_asking)
        return;

    draw_claim(tiers);
    struct update_tier_request *request = wire_new(&arena, update_tier_request);
    request->broker_id = tiers->runtime->id;
    request->broker_epoch = tiers->replicas->broker_epoch;
    request->generation = (int64_t)self->view.generation;
    request->claim = str_of(claim_print(&self->view.proposed, text));
    request->new_generation = new_generation;

    self->is_asking = true;
    channel_call(tiers->quorum, &(struct call){on_response, tiers, API_UPDATE_TIER, 0, ASK_MS}, request);
    arena_free(&arena);
}

/* ---- what a listing means ---- */

/* A cluster without a claim has a new generation, or comes from a release without claims. */
static bool may_make_first_claim(const struct fence *self)
{
    return self->view.claim.number < 0 && self->view.match == CLAIM_ABSENT && self->visit_searches &&
           (!*self->visit.newest_key || self->visit.has_objects);
}

static enum fence_state judge(const struct tiers *tiers)
{
    const struct fence *self = &tiers->fence;
    const struct fence_view *view = &self->view;
    if (view->match == CLAIM_PRESENT || view->match == CLAIM_PENDING)
        return FENCE_OWN;
    if (may_make_first_claim(self))
        return self->awaits_upgrade ? FENCE_OWN : FENCE_UNSURE;
    if (view->match == CLAIM_ABSENT && self->visit_claim.number < 0 && view->claim.number >= 0)
        return FENCE_UNSURE;
    if (view->match == CLAIM_ABSENT)
        return FENCE_OTHER_STORE;

    bool may_lag = view->state == FENCE_OWN || self->visit_ms - view->claim_ms < SOON_MS ||
                   !replicas_are_informed(tiers->replicas);
    return may_lag && view->state != FENCE_OTHER_COPY ? FENCE_UNSURE : FENCE_OTHER_COPY;
}

static void watch_inherited(struct tiers *tiers)
{
    const struct claims_visit *visit = &tiers->fence.visit;
    struct fence_view *view = &tiers->fence.view;
    bool was_idle = view->inherited_is_idle;
    if (visit->inherited_sum != view->inherited_sum) {
        view->inherited_is_live = view->inherited_sum && visit->inherited_sum;
        view->inherited_sum = visit->inherited_sum;
        view->inherited_ms = now_of(tiers);
    }

    bool has_expired = view->listed_ms - view->inherited_ms >= lease_ms(visit->inherited_period_ms);
    view->inherited_is_idle = visit->watches_inherited && (!visit->inherited_period_ms || has_expired);
    view->inherited_is_live &= !view->inherited_is_idle;

    /* A broker that is still to be restored reads all that the plan names. */
    view->inherited_is_idle &= !restored_brokers_are_awaited(tiers->view->image);
    if (was_idle || !view->inherited_is_idle)
        return;

    /* The sweeps so far have left the inherited generations out. */
    list_each(&tiers->all, link)
        container_of(link, struct tier_work, in_all)->due_ms[TASK_EXPIRED] = now_of(tiers);
    backups_suspect_all(tiers);
}

/* A store that lacked the claim may be an empty replacement, so each newest segment is looked for. */
static void suspect_newest_segments(struct tiers *tiers)
{
    list_each(&tiers->all, link) {
        struct tier_work *work = container_of(link, struct tier_work, in_all);
        work->suspects_newest = true;
        work->idle.holds = false;
    }
    backups_suspect_all(tiers);
}

static void take_listing(struct tiers *tiers)
{
    struct fence *self = &tiers->fence;
    struct fence_view *view = &self->view;
    struct tier_claim found;
    view->match =
        claims_match(&self->visit.listed, &(struct claim_span){self->visit_claim, view->claim}, &found);
    if (view->match == CLAIM_ABSENT && claims_visit_is_ahead(&self->visit, tiers->view->image)) {
        view->match = CLAIM_UNKNOWN;
        found = (struct tier_claim){.period_ms = configured_period_ms(tiers), .id = self->visit.rounds};
    }
    view->has_compared |= view->match == CLAIM_ABSENT && self->visit.has_objects;

    if (!claim_eq(&found, &view->found))
        view->found_ms = now_of(tiers);
    view->found = found;
    view->listed_ms = self->visit_ms;

    bool could_write = fence_may_write(tiers);
    bool lacked_claim = view->state == FENCE_OTHER_STORE;
    view->state = judge(tiers);
    view->has_lease = view->state == FENCE_OWN && found.number > view->first_number;
    watch_inherited(tiers);
    if (could_write || !fence_may_write(tiers))
        return;

    if (lacked_claim)
        suspect_newest_segments(tiers);
    tiers_pass_now(tiers);
    checkpoints_refresh(tiers);
}

static void describe_problem(const struct tiers *tiers, struct buf *out)
{
    const struct fence *self = &tiers->fence;
    const struct fence_view *view = &self->view;
    char key[STORE_KEY_MAX];
    claims_key(&self->visit, view->generation, view->claim.number >= 0 ? &view->claim : NULL, key);

    if (self->err)
        tiers_describe_error(self->err, &self->visit.why, out);
    else if (view->state == FENCE_OTHER_COPY)
        buf_printf(
            out,
            "another copy of this cluster has claimed %s, so this one, which may have been started from a "
            "backup, writes and deletes nothing there. Stop one of the two%s. This one continues in a new "
            "generation once the other has been stopped for %lld s",
            tiers->store->url, deletes_inherited(tiers) ? ", and remove " DELETE_RESTORED : "",
            (long long)(PERIODS_ABANDONED * view->found.period_ms + 999) / 1000);
    else if (view->state == FENCE_OTHER_STORE)
        buf_printf(
            out,
            "%s lacks this cluster's claim, so it is not the store that the cluster uses. Give all brokers "
            "the same remote.log.storage.url and endpoint. If that store is lost and this one replaces "
            "it, create an empty object %s%s in it",
            tiers->store->url, key, view->claim.number >= 0 ? "" : "first");
    else if (view->inherited_is_live)
        buf_printf(out, "the cluster that this one was restored from is running, or another copy of it is, "
                        "so its objects are not deleted. Stop that cluster, or remove " DELETE_RESTORED);
}

static void note_problem(struct tiers *tiers, bool is_news)
{
    struct fence *self = &tiers->fence;
    self->problem.size = 0;
    describe_problem(tiers, &self->problem);
    if (!self->problem.size)
        return;

    buf_put_u8(&self->problem, 0);
    if (is_news)
        log_event(&tiers->runtime->logger, LOG_WARN, "tier", "cannot confirm the claim on the remote store",
                  "error=\"%s\"", (const char *)self->problem.data);
}

/* ---- the next step ---- */

static void write_now(struct tiers *tiers)
{
    tiers->fence.view.must_write = true;
    visit_now(tiers);
}

/* Any broker stands in for a claimant that is late. Without the lease, the claimant may be in another copy.
 */
static bool is_overdue(const struct tiers *tiers)
{
    const struct fence_view *view = &tiers->fence.view;
    int64_t period = period_ms(tiers);
    return view->listed_ms - view->claim_ms >= (view->has_lease ? period + period / 2 : lease_ms(period));
}

static bool is_next_claim_due(const struct tiers *tiers)
{
    const struct fence *self = &tiers->fence;
    const struct fence_view *view = &self->view;
    if (is_overdue(tiers))
        return true;
    if (!view->has_lease)
        return view->claim.number == 0 || claim_eq(&self->visit.released, &view->claim);

    /* An early claim fences the backups that lack the latest uploads. */
    int64_t wait_ms = view->has_changes ? soon_ms(tiers) : period_ms(tiers);
    return is_claimant(tiers) && view->listed_ms - view->claim_ms >= wait_ms;
}

static void make_first_claim(struct tiers *tiers)
{
    struct fence *self = &tiers->fence;
    if (!is_claimant(tiers) && !self->visit.has_newest && !is_overdue(tiers))
        return;

    draw_claim(tiers);
    for (size_t i = 0; i < self->visit.listed.count; i++)
        if (claim_eq(&self->visit.listed.items[i], &self->view.proposed)) {
            propose(tiers, false);
            return;
        }
    if (self->visit.write.number < 0)
        write_now(tiers);
}

/* If no broker renews the claim, a store without it will do, provided that it has the cluster's segments. */
static bool needs_new_generation(const struct tiers *tiers)
{
    const struct fence *self = &tiers->fence;
    const struct fence_view *view = &self->view;
    int64_t unchanged_ms = view->listed_ms - view->found_ms;
    if (deletes_inherited(tiers))
        return false;
    if (view->state == FENCE_OTHER_COPY)
        return unchanged_ms >= PERIODS_ABANDONED * view->found.period_ms;

    bool has_segments = self->visit_searches && (!*self->visit.newest_key || self->visit.has_newest);
    return view->state == FENCE_OTHER_STORE && has_segments &&
           unchanged_ms >= PERIODS_ABANDONED * period_ms(tiers);
}

static void take_next_step(struct tiers *tiers)
{
    struct fence *self = &tiers->fence;
    const struct fence_view *view = &self->view;
    bool has_written = claim_eq(&self->visit.write, &view->claim);

    if (view->match == CLAIM_PRESENT && is_next_claim_due(tiers))
        propose(tiers, false);
    else if (view->match == CLAIM_PENDING && !has_written && (fence_made_claim(tiers) || is_overdue(tiers)))
        write_now(tiers);
    else if (may_make_first_claim(self))
        make_first_claim(tiers);
    else if (needs_new_generation(tiers))
        propose(tiers, true);
}

/* ---- visits to the store ---- */

static void run_visit(struct job *job)
{
    struct fence *self = container_of(job, struct fence, job);
    self->err = claims_visit(&self->visit);
}

static void on_visited(struct job *job)
{
    struct tiers *tiers = container_of(job, struct tiers, fence.job);
    struct fence *self = &tiers->fence;
    self->is_visiting = false;
    if (tiers->runtime->closing || self->visit.generations.ids[0] != self->view.generation)
        return;

    enum fence_state before = self->view.state;
    if (!self->err)
        take_listing(tiers);
    note_problem(tiers, !self->problem.size || self->view.state != before);

    bool is_settled = !self->err && fence_has_lease(tiers);
    self->view.due_ms = now_of(tiers) + (is_settled ? period_ms(tiers) : soon_ms(tiers));
    timer_set(&tiers->runtime->timers, &self->tick, now_of(tiers) + soon_ms(tiers));
    if (!self->err && !tiers->is_stopping)
        take_next_step(tiers);
}

static void name_newest_upload(const struct tiers *tiers, char key[STORE_KEY_MAX])
{
    const struct image *image = tiers->view->image;
    const struct topic *topic;
    int64_t newest_ms = -1;
    for (size_t at = 0; map_next(&image->topics, &at, &topic);)
        for (int32_t i = 0; i < topic->partition_count; i++) {
            struct tier_state state = image_tier_state(image, str_of(topic->name), i);
            if (tier_segment_count(&state) == 0 || state.head.uploaded_ms <= newest_ms)
                continue;

            struct tier_place place = tiers_place(tiers, topic->id, i);
            tier_key(&place, &state.head, ".", key);
            newest_ms = state.head.uploaded_ms;
        }
}

static void start_visit(struct tiers *tiers)
{
    struct fence *self = &tiers->fence;
    struct fence_view *view = &self->view;
    struct claims_visit *visit = &self->visit;
    struct env *env = tiers->runtime->env;
    claims_visit_free(visit);
    *visit = (struct claims_visit){.store = tiers->store,
                                   .place = tiers_place(tiers, UUID_ZERO, -1),
                                   .generations = image_tier_generations(tiers->view->image),
                                   .write = CLAIM_NONE,
                                   .releases = self->has_released,
                                   .watches_inherited = deletes_inherited(tiers)};

    if (view->must_write)
        visit->write = view->claim.number >= 0 ? view->claim : view->proposed;
    view->must_write = false;
    env->ops->random(env, &visit->nonce, sizeof visit->nonce);

    bool is_abandoned = now_of(tiers) - view->found_ms >= PERIODS_ABANDONED * period_ms(tiers);
    self->visit_searches = view->claim.number < 0 || (view->state == FENCE_OTHER_STORE && is_abandoned);
    if (self->visit_searches)
        name_newest_upload(tiers, visit->newest_key);

    if (view->claim.number < 0 && !view->has_compared)
        claims_visit_compare(visit, tiers->view->image);

    self->visit_claim = view->claim;
    self->visit_ms = now_of(tiers);
    self->is_visiting = true;
    self->job = (struct job){.work = run_visit, .done = on_visited, .lane = self};
    env->ops->submit(env, &self->job);
}

static void on_tick(struct timer *timer)
{
    struct tiers *tiers = container_of(timer, struct tiers, fence.tick);
    const struct fence *self = &tiers->fence;
    int64_t now = now_of(tiers);
    timer_set(&tiers->runtime->timers, timer, now + soon_ms(tiers));

    bool is_due =
        now >= self->view.due_ms || (self->view.has_lease && self->view.has_changes && is_claimant(tiers));
    if (is_due && !self->is_visiting && !self->has_released)
        start_visit(tiers);
}

void fence_refresh(struct tiers *tiers)
{
    struct fence *self = &tiers->fence;
    struct fence_view *view = &self->view;
    struct tier_generations generations = image_tier_generations(tiers->view->image);
    if (!tiers->store || !generations.count || tiers->runtime->closing)
        return;

    struct tier_claim claim = image_tier_claim(tiers->view->image);
    if (!self->tick.fire || generations.ids[0] != view->generation)
        *view = (struct fence_view){.generation = generations.ids[0],
                                    .first_number = claim.number > 0 ? claim.number : 0,
                                    .proposed = CLAIM_NONE,
                                    .found = CLAIM_NONE};
    else if (claim_eq(&claim, &view->claim))
        return;

    self->tick.fire = on_tick;
    self->awaits_upgrade = false;
    view->claim = claim;
    view->claim_ms = view->found_ms = now_of(tiers);
    view->has_changes = false;
    view->must_write = claim.number > 0 && fence_made_claim(tiers) && fence_may_write(tiers);
    if (view->must_write || !view->has_lease)
        visit_now(tiers);
}

bool fence_release(struct tiers *tiers)
{
    struct fence *self = &tiers->fence;
    if (!self->view.has_lease || (!self->is_visiting && self->err))
        return true;

    if (!self->is_visiting && !self->has_released) {
        self->has_released = self->view.must_write = true;
        start_visit(tiers);
    }
    return !self->is_visiting;
}

void fence_free(struct tiers *tiers)
{
    timer_cancel(&tiers->runtime->timers, &tiers->fence.tick);
    claims_visit_free(&tiers->fence.visit);
    buf_free(&tiers->fence.problem);
}

void fence_check(const struct tiers *tiers)
{
    const struct fence *self = &tiers->fence;
    verify(timer_is_set(&self->tick) == (self->tick.fire != NULL));
    verify(implies(self->view.has_lease, self->view.state == FENCE_OWN));
    verify(implies(self->view.state == FENCE_OWN, self->view.match != CLAIM_UNKNOWN));
    verify(implies(self->has_released, tiers->is_stopping));
}
