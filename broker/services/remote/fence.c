/* fence.c - see fence.h. */
#include "broker/base/metadata/drill.h"
#include "broker/base/metadata/mirrors.h"
#include "broker/base/metadata/recovery.h"
#include "broker/base/metadata/restored_brokers.h"
#include "broker/core/quorum/channel.h"
#include "broker/services/remote/task.h"
#include "common/bugs.h"
#include "common/marks.h"
#include "common/minmax.h"

#define DELETE_RESTORED "remote.log.storage.delete.restored.enable"

enum { PERIODS_IN_INTERVAL = 4, PERIOD_MS_MIN = 250, SOON_MS = 1000, LEASE_MS_MIN = 3000, ASK_MS = 10000 };
enum { PERIODS_IN_LEASE = 3, PERIODS_ABANDONED = 30, RECENT_MS = 86400000 };

static int64_t now_of(const struct remote_store *remote)
{
    return env_now(remote->runtime->env);
}

static int64_t configured_period_ms(const struct remote_store *remote)
{
    int64_t ms =
        broker_setting_int(&remote->view->settings, "remote.log.upload.interval.ms") / PERIODS_IN_INTERVAL;
    ms = max_of(ms, PERIOD_MS_MIN);
    return min_of(ms, CLAIM_PERIOD_MS_MAX);
}

static int64_t period_ms(const struct remote_store *remote)
{
    const struct tier_claim *claim = &remote->fence.view.claim;
    return claim->number >= 0 ? claim->period_ms : configured_period_ms(remote);
}

static int64_t soon_ms(const struct remote_store *remote)
{
    return min_of(period_ms(remote), SOON_MS);
}

static int64_t lease_ms(int64_t period)
{
    return max_of(PERIODS_IN_LEASE * period, LEASE_MS_MIN);
}

static bool deletes_inherited(const struct remote_store *remote)
{
    return broker_setting_bool(&remote->view->settings, DELETE_RESTORED);
}

bool fence_may_write(const struct remote_store *remote)
{
    const struct fence_view *view = &remote->fence.view;
    return view->state == FENCE_OWN || (view->only_lags && remote->is_stopping);
}

bool fence_has_lease(const struct remote_store *remote)
{
    const struct fence *self = &remote->fence;
    return self->view.state == FENCE_OWN && (self->view.has_lease || self->awaits_upgrade);
}

bool fence_may_delete(const struct remote_store *remote)
{
    if (has_bug(BUG_SWEEP_UNFENCED)) /* The claims too would stop a broker whose metadata is outdated. */
        return true;
    return fence_has_lease(remote) &&
           now_of(remote) - remote->fence.view.listed_ms < lease_ms(period_ms(remote));
}

bool fence_made_claim(const struct remote_store *remote)
{
    const struct fence_view *view = &remote->fence.view;
    return view->claim.number >= 0 && claim_eq(&view->claim, &view->proposed);
}

static bool is_claimant(const struct remote_store *remote)
{
    return mirror_sync_broker(remote->view->image) == remote->runtime->id || fence_made_claim(remote);
}

static uint32_t seal_of(const struct remote_store *remote)
{
    return claim_seal_of(remote->view->image, remote->runtime->id, remote->replicas->broker_epoch);
}

static void visit_now(struct remote_store *remote)
{
    remote->fence.view.due_ms = now_of(remote);
    timer_set(&remote->runtime->timers, &remote->fence.tick, now_of(remote));
}

/* ---- requests to the controller ---- */

/* Whether the request was granted shows in the metadata. */
static void on_response(void *context, enum err err, void *body, struct arena *arena)
{
    struct remote_store *remote = context;
    const struct update_tier_response *response = body;
    (void)arena;
    remote->fence.is_asking = false;
    mark_if(err || response->error_code, "backup", "a request to commit a claim on the store fails");
    if (!err && !response->error_code)
        remote->fence.awaits_upgrade = !response->takes_claims;
}

static void draw_claim(struct remote_store *remote)
{
    struct fence_view *view = &remote->fence.view;
    if (claim_follows(&view->proposed, &view->claim))
        return;

    view->proposed = (struct tier_claim){.number = view->claim.number + 1,
                                         .period_ms = configured_period_ms(remote),
                                         .previous_id = view->claim.id};
    remote->runtime->env->ops->random(remote->runtime->env, &view->proposed.id, sizeof view->proposed.id);
    claim_set_seal(&view->proposed, seal_of(remote));
}

/* The proposed claim shows the controller that this broker's metadata is current, for a new generation too.
 */
static void propose(struct remote_store *remote, bool new_generation)
{
    struct fence *self = &remote->fence;
    struct arena arena = {0};
    char text[CLAIM_TEXT];
    if (self->is_asking)
        return;

    draw_claim(remote);
    struct update_tier_request *request = wire_new(&arena, update_tier_request);
    request->broker_id = remote->runtime->id;
    request->broker_epoch = remote->replicas->broker_epoch;
    request->generation = (int64_t)self->view.generation;
    request->claim = str_of(claim_print(&self->view.proposed, text));
    mark_if(new_generation, "backup", "a broker requests a new generation in the remote store");
    request->new_generation = new_generation;

    self->is_asking = true;
    channel_call(remote->quorum, &(struct call){on_response, remote, API_UPDATE_TIER, 0, ASK_MS}, request);
    arena_free(&arena);
}

/* ---- what a listing means ---- */

/* A cluster without a claim has a new generation, or comes from a release without claims. */
static bool may_make_first_claim(const struct fence *self)
{
    return self->view.claim.number < 0 && self->view.match == CLAIM_ABSENT && self->visit_searches &&
           (!*self->visit.newest_key || self->visit.has_objects);
}

static enum fence_state judge(const struct remote_store *remote)
{
    const struct fence *self = &remote->fence;
    const struct fence_view *view = &self->view;
    if (view->match == CLAIM_PRESENT || view->match == CLAIM_PENDING)
        return FENCE_OWN;
    if (may_make_first_claim(self))
        return self->awaits_upgrade ? FENCE_OWN : FENCE_UNSURE;
    if (view->match == CLAIM_ABSENT && self->visit_claim.number < 0 && view->claim.number >= 0)
        return FENCE_UNSURE;
    if (view->match == CLAIM_ABSENT)
        return FENCE_OTHER_STORE;

    bool may_lag = view->state == FENCE_OWN || self->visit.base.begun_ms - view->claim_ms < SOON_MS ||
                   !replicas_are_informed(remote->replicas);
    return may_lag && view->state != FENCE_OTHER_COPY ? FENCE_UNSURE : FENCE_OTHER_COPY;
}

static void watch_inherited(struct remote_store *remote)
{
    const struct claims_visit *visit = &remote->fence.visit;
    struct fence_view *view = &remote->fence.view;
    bool was_idle = view->inherited_is_idle;
    if (visit->inherited_sum != view->inherited_sum) {
        view->inherited_is_live = view->inherited_sum && visit->inherited_sum;
        view->inherited_sum = visit->inherited_sum;
        view->inherited_ms = now_of(remote);
    }

    bool has_expired = view->listed_ms - view->inherited_ms >= lease_ms(visit->inherited_period_ms);
    view->inherited_is_idle = visit->watches_inherited && (!visit->inherited_period_ms || has_expired);
    view->inherited_is_live &= !view->inherited_is_idle;

    /* A broker that is still to be restored reads all that the plan names. */
    view->inherited_is_idle &= !restored_brokers_are_awaited(remote->view->image);
    if (was_idle || !view->inherited_is_idle)
        return;

    /* The sweeps so far have left the inherited generations out. */
    tasks_look_again(remote, LOOK_FOR_GARBAGE);
}

static void take_listing(struct remote_store *remote)
{
    struct fence *self = &remote->fence;
    struct fence_view *view = &self->view;
    struct tier_claim found;
    view->match =
        claims_match(&self->visit.listed, &(struct claim_span){self->visit_claim, view->claim}, &found);
    if (view->match == CLAIM_ABSENT && claims_visit_is_ahead(&self->visit, remote->view->image)) {
        view->match = CLAIM_UNKNOWN;
        found = (struct tier_claim){.period_ms = configured_period_ms(remote), .id = self->visit.rounds};
    }
    view->has_compared |= view->match == CLAIM_ABSENT && self->visit.has_objects;

    if (!claim_eq(&found, &view->found))
        view->found_ms = now_of(remote);
    view->found = found;
    view->listed_ms = self->visit.base.begun_ms;

    bool could_write = fence_may_write(remote);
    bool lacked_claim = view->state == FENCE_OTHER_STORE;
    view->state = judge(remote);
    view->only_lags = claims_show_lag(&self->visit.listed, &view->claim, seal_of(remote));
    view->has_lease = view->state == FENCE_OWN && found.number > view->first_number;
    watch_inherited(remote);
    mark_if(could_write && !fence_may_write(remote), "backup",
            "a broker can no longer confirm its claim on the store");
    if (could_write || !fence_may_write(remote))
        return;

    mark_if(lacked_claim, "backup", "a broker finds the claim that the store had lacked");
    if (lacked_claim)
        tasks_look_again(remote, LOOK_FOR_LOSSES);
    remote_pass_now(remote);
    remote->hooks.on_writable(remote);
}

/* Then the unknown claim is most likely one that the lost quorum has made. */
static bool is_just_recovered(const struct remote_store *remote)
{
    int64_t recovered_ms = image_recovery(remote->view->image).ms;
    return recovered_ms && env_wall(remote->runtime->env) - recovered_ms < RECENT_MS &&
           !deletes_inherited(remote);
}

static void describe_problem(const struct remote_store *remote, struct buf *out)
{
    const struct fence *self = &remote->fence;
    const struct fence_view *view = &self->view;
    char key[STORE_KEY_MAX];
    claims_key(&self->visit, view->generation, view->claim.number >= 0 ? &view->claim : NULL, key);
    long long abandoned_s = (PERIODS_ABANDONED * view->found.period_ms + 999) / 1000;

    if (self->visit.base.err)
        remote_describe_error(self->visit.base.err, &self->visit.base.why, out);
    else if (view->state == FENCE_OTHER_COPY && is_just_recovered(remote))
        buf_printf(
            out,
            "%s is ahead of the metadata from which the quorum was recovered. Uploads continue in a new "
            "generation after %lld s. If they do not, stop the former nodes that still use the store",
            remote->store->url, abandoned_s);
    else if (view->state == FENCE_OTHER_COPY)
        buf_printf(
            out,
            "another copy of this cluster has claimed %s, so this one, which may have been started from a "
            "backup, writes and deletes nothing there. Stop one of the two%s. This one continues in a new "
            "generation once the other has been stopped for %lld s",
            remote->store->url, deletes_inherited(remote) ? ", and remove " DELETE_RESTORED : "",
            abandoned_s);
    else if (view->state == FENCE_OTHER_STORE)
        buf_printf(
            out,
            "%s lacks this cluster's claim, so it is not the store that the cluster uses. Give all brokers "
            "the same remote.log.storage.url and endpoint. If that store is lost and this one replaces "
            "it, create an empty object %s%s in it",
            remote->store->url, key, view->claim.number >= 0 ? "" : "first");
    else if (view->inherited_is_live)
        buf_printf(out, "the cluster that this one was restored from is running, or another copy of it is, "
                        "so its objects are not deleted. Stop that cluster, or remove " DELETE_RESTORED);
}

static void note_problem(struct remote_store *remote, bool is_news)
{
    struct fence *self = &remote->fence;
    self->problem.size = 0;
    describe_problem(remote, &self->problem);
    if (!self->problem.size)
        return;

    buf_put_u8(&self->problem, 0);
    if (is_news)
        log_event(&remote->runtime->logger, LOG_WARN, "tier", "cannot confirm the claim on the remote store",
                  "error=\"%s\"", (const char *)self->problem.data);
}

/* ---- the next step ---- */

static void write_now(struct remote_store *remote)
{
    remote->fence.view.must_write = true;
    visit_now(remote);
}

/* Any broker stands in for a claimant that is late. Without the lease, the claimant may be in another copy.
 */
static bool is_overdue(const struct remote_store *remote)
{
    const struct fence_view *view = &remote->fence.view;
    int64_t period = period_ms(remote);
    return view->listed_ms - view->claim_ms >= (view->has_lease ? period + period / 2 : lease_ms(period));
}

static bool is_next_claim_due(const struct remote_store *remote)
{
    const struct fence *self = &remote->fence;
    const struct fence_view *view = &self->view;
    mark_if(is_overdue(remote), "backup", "a broker renews an overdue claim on the store");
    if (is_overdue(remote))
        return true;
    if (!view->has_lease)
        return view->claim.number == 0 || claim_eq(&self->visit.released, &view->claim);

    /* An early claim fences the backups that lack the latest uploads. */
    int64_t wait_ms = view->has_changes ? soon_ms(remote) : period_ms(remote);
    return is_claimant(remote) && view->listed_ms - view->claim_ms >= wait_ms;
}

static void make_first_claim(struct remote_store *remote)
{
    struct fence *self = &remote->fence;
    if (!is_claimant(remote) && !self->visit.has_newest && !is_overdue(remote))
        return;

    draw_claim(remote);
    for (size_t i = 0; i < self->visit.listed.count; i++)
        if (claim_eq(&self->visit.listed.items[i], &self->view.proposed)) {
            propose(remote, false);
            return;
        }
    if (self->visit.write.number < 0)
        write_now(remote);
}

/* If no broker renews the claim, a store without it will do, provided that it has the cluster's segments. */
static bool needs_new_generation(const struct remote_store *remote)
{
    const struct fence *self = &remote->fence;
    const struct fence_view *view = &self->view;
    int64_t unchanged_ms = view->listed_ms - view->found_ms;
    if (deletes_inherited(remote))
        return false;
    if (view->state == FENCE_OTHER_COPY)
        return unchanged_ms >= PERIODS_ABANDONED * view->found.period_ms;

    bool has_segments = self->visit_searches && (!*self->visit.newest_key || self->visit.has_newest);
    return view->state == FENCE_OTHER_STORE && has_segments &&
           unchanged_ms >= PERIODS_ABANDONED * period_ms(remote);
}

static void take_next_step(struct remote_store *remote)
{
    struct fence *self = &remote->fence;
    const struct fence_view *view = &self->view;
    bool has_written = claim_eq(&self->visit.write, &view->claim);

    if (view->match == CLAIM_PRESENT && is_next_claim_due(remote))
        propose(remote, false);
    else if (view->match == CLAIM_PENDING && !has_written && (fence_made_claim(remote) || is_overdue(remote)))
        write_now(remote);
    else if (may_make_first_claim(self))
        make_first_claim(remote);
    else if (needs_new_generation(remote))
        propose(remote, true);
}

/* ---- visits to the store ---- */

static void on_visited(struct job *job)
{
    struct remote_store *remote = container_of(job, struct remote_store, fence.visit.base.job);
    struct fence *self = &remote->fence;
    self->is_visiting = false;
    if (remote->runtime->closing || self->visit.generations.ids[0] != self->view.generation)
        return;

    enum fence_state before = self->view.state;
    if (!self->visit.base.err)
        take_listing(remote);
    note_problem(remote, !self->problem.size || self->view.state != before);

    bool is_settled = !self->visit.base.err && fence_has_lease(remote);
    self->view.due_ms = now_of(remote) + (is_settled ? period_ms(remote) : soon_ms(remote));
    timer_set(&remote->runtime->timers, &self->tick, now_of(remote) + soon_ms(remote));
    if (!self->visit.base.err && !remote->is_stopping)
        take_next_step(remote);
}

static void name_newest_upload(const struct remote_store *remote, char key[STORE_KEY_MAX])
{
    const struct image *image = remote->view->image;
    const struct topic *topic;
    int64_t newest_ms = -1;
    for (size_t at = 0; map_next(&image->topics, &at, &topic);)
        for (int32_t i = 0; i < topic->partition_count; i++) {
            struct tier_state state = image_tier_state(image, str_of(topic->name), i);
            if (tier_segment_count(&state) == 0 || state.head.uploaded_ms <= newest_ms)
                continue;

            struct tier_place place = remote_place(remote, topic->id, i);
            tier_key(&place, &state.head, ".", key);
            newest_ms = state.head.uploaded_ms;
        }
}

static void start_visit(struct remote_store *remote)
{
    struct fence *self = &remote->fence;
    struct fence_view *view = &self->view;
    struct claims_visit *visit = &self->visit;
    struct env *env = remote->runtime->env;
    claims_visit_free(visit);
    *visit = (struct claims_visit){.base = {.store = remote->store, .begun_ms = now_of(remote)},
                                   .place = remote_place(remote, UUID_ZERO, -1),
                                   .generations = image_tier_generations(remote->view->image),
                                   .write = CLAIM_NONE,
                                   .releases = self->has_released,
                                   .watches_inherited = deletes_inherited(remote)};

    if (view->must_write)
        visit->write = view->claim.number >= 0 ? view->claim : view->proposed;
    view->must_write = false;
    env->ops->random(env, &visit->nonce, sizeof visit->nonce);

    bool is_abandoned = now_of(remote) - view->found_ms >= PERIODS_ABANDONED * period_ms(remote);
    self->visit_searches = view->claim.number < 0 || (view->state == FENCE_OTHER_STORE && is_abandoned);
    if (self->visit_searches)
        name_newest_upload(remote, visit->newest_key);

    if (view->claim.number < 0 && !view->has_compared)
        claims_visit_compare(visit, remote->view->image);

    self->visit_claim = view->claim;
    self->is_visiting = true;
    visit->base.job = (struct job){.work = claims_visit, .done = on_visited, .lane = self};
    env->ops->submit(env, &visit->base.job);
}

static void on_tick(struct timer *timer)
{
    struct remote_store *remote = container_of(timer, struct remote_store, fence.tick);
    const struct fence *self = &remote->fence;
    int64_t now = now_of(remote);
    timer_set(&remote->runtime->timers, timer, now + soon_ms(remote));

    bool is_due =
        now >= self->view.due_ms || (self->view.has_lease && self->view.has_changes && is_claimant(remote));
    if (is_due && !self->is_visiting && !self->has_released)
        start_visit(remote);
}

void fence_refresh(struct remote_store *remote)
{
    struct fence *self = &remote->fence;
    struct fence_view *view = &self->view;
    struct tier_generations generations = image_tier_generations(remote->view->image);
    if (!remote->store || !generations.count || remote->runtime->closing ||
        image_is_drill(remote->view->image))
        return;

    struct tier_claim claim = image_tier_claim(remote->view->image);
    if (!self->tick.fire || generations.ids[0] != view->generation)
        *view = (struct fence_view){.generation = generations.ids[0],
                                    .first_number = max_of(claim.number, 0),
                                    .proposed = CLAIM_NONE,
                                    .found = CLAIM_NONE};
    else if (claim_eq(&claim, &view->claim))
        return;

    self->tick.fire = on_tick;
    self->awaits_upgrade = false;
    view->claim = claim;
    view->claim_ms = view->found_ms = now_of(remote);
    view->has_changes = false;
    view->must_write = claim.number > 0 && fence_made_claim(remote) && fence_may_write(remote);
    if (view->must_write || !view->has_lease)
        visit_now(remote);
}

bool fence_release(struct remote_store *remote)
{
    struct fence *self = &remote->fence;
    if (!self->view.has_lease || (!self->is_visiting && self->visit.base.err))
        return true;

    if (!self->is_visiting && !self->has_released) {
        self->has_released = self->view.must_write = true;
        start_visit(remote);
    }
    return !self->is_visiting;
}

void fence_free(struct remote_store *remote)
{
    timer_cancel(&remote->runtime->timers, &remote->fence.tick);
    claims_visit_free(&remote->fence.visit);
    buf_free(&remote->fence.problem);
}

void fence_check(const struct remote_store *remote)
{
    const struct fence *self = &remote->fence;
    verify(timer_is_set(&self->tick) == (self->tick.fire != NULL));
    verify(implies(self->view.has_lease, self->view.state == FENCE_OWN));
    verify(implies(self->view.state == FENCE_OWN, self->view.match != CLAIM_UNKNOWN));
    verify(implies(self->view.only_lags, self->view.match == CLAIM_UNKNOWN));
    verify(implies(self->has_released, remote->is_stopping));
}
