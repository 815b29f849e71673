/*
 * balancer.c - the balancer's round; see balancer.h.
 *
 * INACTIVE --it is switched on, a mark exists, or a client asks--> ACTIVE --none of these--> INACTIVE
 *
 * While it is active, each tick compares the brokers and the configs with what it saw last, ends what has
 * run its time, and starts moves. A plan is made at regular intervals, and soon after any change. While it is
 * inactive it holds no broker, report or plan.
 */
#include "broker/core/balancer/state.h"

#include "broker/base/metadata/cordons.h"
#include "broker/base/metadata/levels.h"
#include "broker/base/metadata/min_isr.h"
#include "broker/base/metadata/reach.h"
#include "broker/base/metadata/rules.h"
#include "broker/core/controller/maintenance.h"
#include "common/bugs.h"
#include "common/crc32c.h"
#include "common/marks.h"
#include "common/minmax.h"

enum { BUSY_TICK_MS = 100, IDLE_TICK_MS = 500, GRACE_MS_MAX = 60000, INTEREST_MS = 30000 };
enum { INQUIRY_IDLE_MS = 10000 }; /* After this without a repetition, its command has given up. */

/* The time between two plans is the first of each pair, and a millisecond for so many partitions. */
enum { BUSY_MS = 1000, BUSY_PARTITIONS = 10, IDLE_MS = 5000, IDLE_PARTITIONS = 4 };
enum { SOONEST_MS = 100, SOONEST_PARTITIONS = 50 };

/* ---- times ---- */

static bool is_busy(const struct balancer *balancer)
{
    return balancer->moves.count > 0 || (balancer->plan && balancer->plan->moves.count > 0);
}

/* With INT64_MAX it returns the longest interval. */
int64_t balancer_interval_ms(const struct balancer *balancer, int64_t now_ms)
{
    int64_t partitions = balancer->controller->image->partition_count;
    if (now_ms != INT64_MAX && (is_busy(balancer) || now_ms < balancer->interest_ms))
        return BUSY_MS + partitions / BUSY_PARTITIONS;
    return IDLE_MS + partitions / IDLE_PARTITIONS;
}

int64_t balancer_grace_ms(const struct balancer *balancer)
{
    int64_t threshold_ms = balancer->settings.threshold_ms;
    return threshold_ms >= 0 && threshold_ms < GRACE_MS_MAX ? threshold_ms : GRACE_MS_MAX;
}

static int64_t held_ms(const struct balancer *balancer, int32_t id)
{
    const struct meta_broker *broker = image_broker(balancer->controller->image, id);
    int64_t wall_ms = balancer->controller->wall_ms;
    return broker && broker->repairs_held_until_ms > wall_ms ? broker->repairs_held_until_ms - wall_ms : 0;
}

/* -1: it is up, and has no offline replicas. */
static int64_t failed_since_ms(const struct watched_broker *watched)
{
    return watched->down_ms >= 0 ? watched->down_ms : watched->offline_ms;
}

int64_t balancer_rack_wait_ms(const struct balancer *balancer, const struct watched_broker *watched,
                              int64_t now_ms)
{
    int64_t since_ms = failed_since_ms(watched), threshold_ms = balancer->settings.rack_threshold_ms;
    const struct meta_broker *broker = image_broker(balancer->controller->image, watched->id);

    if (!broker || broker->rack.size < 0)
        return 0;
    return since_ms < 0 || threshold_ms < 0 ? -1 : max_of(threshold_ms - (now_ms - since_ms), 0);
}

int64_t balancer_repair_in_ms(const struct balancer *balancer, const struct watched_broker *watched,
                              int64_t now_ms)
{
    int64_t since_ms = failed_since_ms(watched);
    if (!balancer->settings.is_enabled || balancer->settings.threshold_ms < 0 || since_ms < 0)
        return -1;

    int64_t left_ms = has_bug(BUG_REPAIR_AT_ONCE) ? 0 : balancer->settings.threshold_ms - (now_ms - since_ms);
    return max_of(left_ms, held_ms(balancer, watched->id));
}

static enum repair_wait repair_wait_of(const struct balancer *balancer, const struct watched_broker *watched,
                                       int64_t now_ms)
{
    int64_t left_ms = balancer_repair_in_ms(balancer, watched, now_ms);
    if (left_ms < 0 || (has_bug(BUG_REPAIR_FORGOTTEN) && watched->was_found_down))
        return REPAIR_NEVER;
    if (left_ms == 0)
        return REPAIR_DUE;
    return held_ms(balancer, watched->id) == left_ms ? REPAIR_AFTER_MAINTENANCE : REPAIR_AFTER_THRESHOLD;
}

/* ---- what has changed ---- */

void balancer_invalidate(struct balancer *balancer)
{
    balancer->changes++;
    balancer->is_plan_due = true;
}

struct watched_broker *balancer_watched(const struct balancer *balancer, int32_t id)
{
    return map_get_int(&balancer->brokers, id);
}

static struct watched_broker *watch(struct balancer *balancer, int32_t id, int64_t now_ms)
{
    struct watched_broker *watched = balancer_watched(balancer, id);
    if (watched)
        return watched;

    watched = mem_alloc(sizeof *watched);
    *watched = (struct watched_broker){.id = id, .shape = ~0U, .down_ms = now_ms, .offline_ms = -1};
    watched->was_found_down = !image_broker_alive(balancer->controller->image, id);
    mark_if(watched->was_found_down, "balancer", "the balancer begins to watch a broker that is down");
    map_put_int(&balancer->brokers, id, watched);
    return watched;
}

static void unwatch(struct balancer *balancer, struct watched_broker *watched)
{
    balancer_invalidate(balancer);
    map_remove_int(&balancer->brokers, watched->id);
    watched_forget_reports(watched);
    mem_free(watched);
}

static bool is_unreachable(const struct balancer *balancer, const struct watched_broker *watched,
                           int64_t now_ms)
{
    return watched->down_ms >= 0 && now_ms - watched->down_ms >= balancer_grace_ms(balancer);
}

/* A bit for each fact about the broker that a plan depends on. */
static unsigned shape_of(const struct balancer *balancer, const struct watched_broker *watched,
                         int64_t now_ms)
{
    const struct image *image = balancer->controller->image;
    const struct meta_broker *broker = image_broker(image, watched->id);
    const bool facts[] = {watched->down_ms >= 0,
                          is_unreachable(balancer, watched, now_ms),
                          watched->repair == REPAIR_DUE,
                          balancer_rack_wait_ms(balancer, watched, now_ms) == 0,
                          broker && (broker->in_shutdown || broker->in_maintenance),
                          broker && broker->removing,
                          broker && broker_is_cordoned(image, broker),
                          broker_is_misconfigured(image, watched->id),
                          broker_awaits_check(image, watched->id)};
    unsigned shape = 0;

    for (size_t i = 0; i < countof(facts); i++)
        shape = 2 * shape + facts[i];
    return shape;
}

static void review_broker(struct balancer *balancer, struct watched_broker *watched, int64_t now_ms)
{
    const struct live_broker *live = map_get_int(&balancer->controller->live, watched->id);
    bool is_up = image_broker_alive(balancer->controller->image, watched->id);
    bool was_fenced = live && live->fenced_offset != watched->fenced_offset;

    if (is_up != (watched->down_ms < 0) || was_fenced) {
        watched->down_ms = is_up ? -1 : now_ms;
        watched->offline_ms = -1;
        watched->was_found_down &= !is_up;
        watched->fenced_offset = live ? live->fenced_offset : 0;
        watched_forget_reports(watched);
        balancer->changed_ms = now_ms;
        balancer_invalidate(balancer);
    }

    watched->repair = repair_wait_of(balancer, watched, now_ms);
    unsigned shape = shape_of(balancer, watched, now_ms);
    if (shape != watched->shape)
        balancer_invalidate(balancer);
    watched->shape = shape;
}

static struct balancer_settings settings_in_force(const struct balancer *balancer)
{
    struct balancer_settings settings = balancer_settings_of(&balancer->controller->settings);
    settings.is_enabled &=
        !image_has_balancer_flag(balancer->controller->image, BALANCER_PAUSED) || has_bug(BUG_PAUSE_IGNORED);
    return settings;
}

static void review_settings(struct balancer *balancer)
{
    struct balancer_settings now = settings_in_force(balancer), old = balancer->settings;
    uint32_t crc = crc32c(crc32c(0, now.excluded_names, strlen(now.excluded_names) + 1),
                          now.excluded_prefixes, strlen(now.excluded_prefixes));

    if (now.is_enabled != old.is_enabled || now.evens_any_load != old.evens_any_load ||
        crc != balancer->lists_crc || now.disk_load_max != old.disk_load_max ||
        now.uneven_bytes_min != old.uneven_bytes_min)
        balancer_invalidate(balancer);

    now.excluded_names = now.excluded_prefixes = NULL;
    balancer->settings = now;
    balancer->lists_crc = crc;
}

static void review(struct balancer *balancer, int64_t now_ms)
{
    const struct image_broker *broker;
    struct watched_broker *watched;

    review_settings(balancer);
    for (size_t at = 0; map_next(&balancer->controller->image->brokers, &at, &broker);)
        watch(balancer, broker->info.id, now_ms);
    for (size_t at = 0; map_next(&balancer->brokers, &at, &watched);)
        review_broker(balancer, watched, now_ms);
}

/* ---- what has run its time ---- */

bool balancer_raise_level(struct balancer *balancer, struct buf *why)
{
    if (!controller_supports_level(balancer->controller, CAIRN_BALANCER, why))
        return false;
    controller_raise_level(balancer->controller, CAIRN_BALANCER);
    return true;
}

void balancer_set_flag(struct balancer *balancer, const char *key, bool is_set)
{
    if (is_set != image_has_balancer_flag(balancer->controller->image, key))
        controller_set_config(balancer->controller, RESOURCE_BALANCER, STR(""), str_of(key),
                              is_set ? STR("true") : STR_NULL);
}

static bool was_drained(const struct balancer *balancer, int32_t id)
{
    for (size_t i = 0; balancer->plan && i < balancer->plan->brokers.count; i++)
        if (balancer->plan->brokers.items[i].id == id)
            return balancer->plan->brokers.items[i].replica_count == 0;
    return false;
}

/* A running broker would register again without its mark, so it must have been silent for a session. A
 * voter's removal is not complete. */
static void finish_removal(struct balancer *balancer, int32_t id, int64_t now_ms)
{
    struct controller *controller = balancer->controller;
    const struct live_broker *live = map_get_int(&controller->live, id);
    if (image_broker_alive(controller->image, id) || ids_has(&controller->voters, id) ||
        now_ms - live->heard_ms < controller->session_ms ||
        now_ms - balancer_watched(balancer, id)->down_ms < controller->session_ms ||
        !was_drained(balancer, id) || broker_has_replicas(controller->image, id))
        return;

    struct arena arena = {0};
    struct unregister_broker_response response = {0};
    log_event(controller->logger, LOG_INFO, "balancer", "unregistering a removed broker, which has stopped",
              "broker=%d", id);
    decommission_unregister(controller, &(struct unregister_broker_request){.broker_id = id}, &arena,
                            &response);
    arena_free(&arena);
}

static void end_marks(struct balancer *balancer, int64_t now_ms)
{
    struct controller *controller = balancer->controller;
    const struct watched_broker *watched;

    for (size_t at = 0; map_next(&balancer->brokers, &at, &watched);) {
        const struct meta_broker *broker = image_broker(controller->image, watched->id);
        if (broker && broker->repairs_held_until_ms && broker->repairs_held_until_ms <= controller->wall_ms)
            maintenance_end(controller, (struct maintenance_scope){.broker_id = watched->id});
        else if (broker && broker->removing)
            finish_removal(balancer, watched->id, now_ms);
    }
}

/* The plan is current, so no command has come since it was begun. */
static void end_goals(struct balancer *balancer)
{
    struct controller *controller = balancer->controller;
    struct balancer_plan *plan = balancer->plan;

    for (size_t i = 0; i < plan->finished_topics.count; i++) {
        const struct topic *topic = image_topic_by_id(controller->image, plan->finished_topics.items[i]);
        if (topic && image_wanted_factor(controller->image, str_of(topic->name)))
            controller_set_config(controller, RESOURCE_BALANCER, str_of(topic->name), STR(BALANCER_FACTOR),
                                  STR_NULL);
    }
    plan->finished_topics.count = 0;

    if (plan->is_even || !balancer->settings.is_enabled)
        balancer_set_flag(balancer, BALANCER_EVENING, false);
}

/* ---- ticks ---- */

static bool has_marked_broker(const struct image *image)
{
    const struct image_broker *broker;
    for (size_t at = 0; map_next(&image->brokers, &at, &broker);)
        if (broker->info.removing || broker->info.repairs_held_until_ms)
            return true;
    return false;
}

bool balancer_is_active(const struct balancer *balancer, int64_t now_ms)
{
    return balancer->may_have_work || balancer->moves.count > 0 || balancer->is_planning ||
           balancer->inquiry.is_open || now_ms < balancer->interest_ms ||
           settings_in_force(balancer).is_enabled || has_marked_broker(balancer->controller->image);
}

void balancer_note_interest(struct balancer *balancer, int64_t now_ms)
{
    balancer->interest_ms = now_ms + INTEREST_MS;
}

static void forget_all(struct balancer *balancer)
{
    struct watched_broker *watched;
    for (size_t at = 0; map_next(&balancer->brokers, &at, &watched);) {
        watched_forget_reports(watched);
        mem_free(watched);
    }
    map_free(&balancer->brokers);

    inquiry_close(balancer);
    moves_free(balancer);
    balancer_plan_free(balancer->plan);
    balancer->plan = NULL;
    balancer->logged_stalls = 0;
    balancer->lacks_level = false;
}

int64_t balancer_tick(struct balancer *balancer, int64_t now_ms)
{
    if (balancer->inquiry.is_open && now_ms - balancer->inquiry.asked_ms > INQUIRY_IDLE_MS)
        inquiry_close(balancer);
    if (!balancer_is_active(balancer, now_ms)) {
        forget_all(balancer);
        return INT64_MAX;
    }

    review(balancer, now_ms);
    end_marks(balancer, now_ms);
    if (balancer->plan && balancer->plan->changes == balancer->changes)
        end_goals(balancer);
    moves_advance(balancer, now_ms);

    bool is_urgent = is_busy(balancer) || balancer->is_plan_due || balancer->inquiry.is_open;
    return now_ms + (is_urgent ? BUSY_TICK_MS : IDLE_TICK_MS);
}

/* ---- plans ---- */

static void add_broker(struct balancer_plan *plan, const struct balancer *balancer,
                       const struct watched_broker *watched, int64_t now_ms)
{
    const struct image *image = balancer->controller->image;
    const struct meta_broker *broker = image_broker(image, watched->id);
    struct usage_report *report = watched_recent_report(balancer, watched, now_ms);

    if (broker_awaits_check(image, watched->id)) /* It gets nothing until another broker has reached it. */
        report = NULL;
    if (report)
        report->refs++;
    vec_push(&plan->brokers,
             ((struct plan_broker){.id = watched->id,
                                   .rack = broker ? arena_str(&plan->texts, broker->rack) : STR_NULL,
                                   .is_down = watched->down_ms >= 0,
                                   .is_unreachable = is_unreachable(balancer, watched, now_ms),
                                   .is_stopping = broker && (broker->in_shutdown || broker->in_maintenance),
                                   .is_removing = broker && broker->removing,
                                   .is_cordoned = !broker || broker_is_cordoned(image, broker) ||
                                                  broker_is_misconfigured(image, watched->id),
                                   .was_empty = watched->was_empty,
                                   .repair = watched->repair,
                                   .is_rack_given_up = balancer_rack_wait_ms(balancer, watched, now_ms) == 0,
                                   .report = report,
                                   .is_relieving = watched->is_relieving}));
}

static void add_topics(struct balancer_plan *plan, const struct controller *controller, bool may_have_factors)
{
    const struct image *image = controller->image;
    int32_t min_isr = min_isr_config(&controller->settings, STR("")), own;
    struct topic *topic;

    for (size_t at = 0; map_next(&image->topics, &at, &topic);) {
        struct str name = str_of(topic->name);
        const char *text = image_config(image, RESOURCE_TOPIC, name, "min.insync.replicas");
        vec_push(
            &plan->topics,
            ((struct plan_topic){.topic = topic_ref(topic),
                                 .min_isr = text && item_number(str_of(text), &own) ? own : min_isr,
                                 .wanted_factor = may_have_factors ? image_wanted_factor(image, name) : 0}));
    }
}

/* The plan is made as if the command had been accepted. */
static void assume_inquiry(struct balancer_plan *plan, const struct inquiry *inquiry)
{
    plan->is_trial = true;
    for (size_t i = 0; i < plan->brokers.count; i++)
        if (inquiry->action == BALANCER_REMOVE_BROKER && plan->brokers.items[i].id == inquiry->broker_id)
            plan->brokers.items[i].is_removing = plan->brokers.items[i].is_cordoned = true;

    for (size_t i = 0; i < plan->topics.count; i++)
        if (inquiry->action == BALANCER_SET_REPLICATION &&
            uuid_eq(plan->topics.items[i].topic->id, inquiry->topic_id)) {
            plan->topics.items[i].wanted_factor = inquiry->factor;
            plan->topics.items[i].is_on_trial = true;
        }
}

static bool is_trial_due(const struct balancer *balancer, int64_t now_ms)
{
    const struct inquiry *inquiry = &balancer->inquiry;
    return inquiry_needs_trial(balancer) && (balancer_has_reports_since(balancer, inquiry->opened_ms) ||
                                             now_ms - inquiry->opened_ms > balancer->controller->session_ms);
}

static bool is_regular_due(const struct balancer *balancer, int64_t now_ms)
{
    int64_t soonest_ms = SOONEST_MS + balancer->controller->image->partition_count / SOONEST_PARTITIONS;
    return !balancer->plan ||
           now_ms - balancer->planned_ms >=
               (balancer->is_plan_due ? soonest_ms : balancer_interval_ms(balancer, now_ms));
}

struct balancer_plan *balancer_begin_plan(struct balancer *balancer, int64_t now_ms)
{
    const struct controller *controller = balancer->controller;
    bool is_trial = is_trial_due(balancer, now_ms);
    if (balancer->is_planning || !balancer->brokers.count || !(is_trial || is_regular_due(balancer, now_ms)))
        return NULL;

    struct balancer_plan *plan = mem_zalloc(sizeof *plan);
    plan->settings = settings_in_force(balancer);
    plan->settings.excluded_names = arena_printf(&plan->texts, "%s", plan->settings.excluded_names).data;
    plan->settings.excluded_prefixes =
        arena_printf(&plan->texts, "%s", plan->settings.excluded_prefixes).data;
    plan->is_evening = image_has_balancer_flag(controller->image, BALANCER_EVENING);
    plan->is_settled = now_ms - balancer->changed_ms >= balancer_grace_ms(balancer);
    plan->changes = balancer->changes;

    const struct watched_broker *watched;
    for (size_t at = 0; map_next(&balancer->brokers, &at, &watched);)
        add_broker(plan, balancer, watched, now_ms);
    add_topics(plan, controller, balancer->may_have_work);

    if (is_trial)
        assume_inquiry(plan, &balancer->inquiry);
    balancer->trial_number = balancer->inquiry.number;
    balancer->is_plan_due &= is_trial;
    balancer->is_planning = true;
    return plan;
}

static void take_broker(struct balancer *balancer, const struct plan_broker *found, int64_t now_ms)
{
    const struct image *image = balancer->controller->image;
    struct watched_broker *watched = watch(balancer, found->id, now_ms);
    if (!image_broker(image, found->id) && found->replica_count == 0) {
        unwatch(balancer, watched);
        return;
    }

    if (!found->has_offline_replicas || found->is_down)
        watched->offline_ms = -1;
    else if (watched->offline_ms < 0)
        watched->offline_ms = now_ms;

    bool is_empty = found->replica_count == 0 && balancer->plan->partition_count > 0 &&
                    balancer->plan->settings.is_enabled;
    balancer->is_plan_due |= is_empty && !watched->was_empty;
    watched->was_empty = is_empty || (watched->was_empty && !(balancer->plan->is_even && found->was_empty));
    watched->is_relieving = found->is_relieving;
    watched->needed_room = found->needed_room;
    watched->optional_room = found->optional_room;
}

static void log_stalls(struct balancer *balancer)
{
    unsigned causes = 0;
    for (size_t i = 0; i < balancer->plan->stalls.count; i++) {
        const struct stall *stall = &balancer->plan->stalls.items[i];
        bool is_new = !((causes | balancer->logged_stalls) & 1U << stall->cause);
        causes |= 1U << stall->cause;
        if (!is_new || stall_is_temporary(stall->cause))
            continue;

        struct arena arena = {0};
        struct describe_balancer_response_stall text = {0};
        stall_describe(balancer, stall, &arena, &text);
        log_event(balancer->controller->logger, LOG_WARN, "balancer", "the balancer is stalled",
                  "cause=%s problem=\"%.*s\" remedy=\"%.*s\"", stall_cause_name(stall->cause),
                  STR_ARG(text.message), STR_ARG(text.remedy));
        arena_free(&arena);
    }
    balancer->logged_stalls = causes;
}

void balancer_take_plan(struct balancer *balancer, struct balancer_plan *plan, int64_t now_ms)
{
    verify(balancer->is_planning);
    balancer->is_planning = false;
    balancer_plan_release_inputs(plan);

    if (plan->is_trial) {
        mark_if(!balancer->inquiry.is_open || balancer->trial_number != balancer->inquiry.number, "balancer",
                "a trial plan ends after its command was abandoned");
        if (inquiry_needs_trial(balancer) && balancer->trial_number == balancer->inquiry.number)
            balancer->inquiry.verdict = plan;
        else
            balancer_plan_free(plan);
        return;
    }

    balancer_plan_free(balancer->plan);
    balancer->plan = plan;
    balancer->planned_ms = now_ms;
    mark_if(plan->changes != balancer->changes, "balancer", "a balancer plan is outdated when it is ready");
    if (plan->changes == balancer->changes)
        balancer->may_have_work =
            plan->has_factor_changes || (plan->is_evening && !plan->settings.is_enabled);

    for (size_t i = 0; i < plan->brokers.count; i++)
        take_broker(balancer, &plan->brokers.items[i], now_ms);
    moves_take_plan(balancer, now_ms);
    log_stalls(balancer);
}

/* ---- its life ---- */

struct balancer *balancer_new(struct controller *controller, int64_t now_ms)
{
    struct balancer *balancer = mem_zalloc(sizeof *balancer);
    balancer->controller = controller;
    balancer->changed_ms = now_ms;
    balancer->may_have_work = image_feature(controller->image, CAIRN_FEATURE) >= CAIRN_BALANCER;
    return balancer;
}

void balancer_free(struct balancer *balancer)
{
    if (!balancer)
        return;
    mark_if(balancer->is_planning, "balancer", "a controller's leadership ends while its balancer plans");
    mark_if(balancer->moves.count > 0, "balancer", "a controller's leadership ends during balancer moves");
    forget_all(balancer);
    mem_free(balancer);
}

void balancer_check(const struct balancer *balancer)
{
    const struct watched_broker *watched;
    for (size_t at = 0; map_next(&balancer->brokers, &at, &watched);) {
        verify(!watched->report || watched->down_ms < 0);
        verify(!watched->report || watched->report->replicas.count == (size_t)watched->report->total);
        verify(!watched->incoming || watched->incoming->replicas.count < (size_t)watched->incoming->total);
    }

    verify(!balancer->plan || !balancer->plan->is_trial);
    verify(!balancer->plan || balancer->plan->moves.count <= PLAN_MOVES_MAX);
    verify(!balancer->plan || balancer->plan->topics.count == 0);
    verify(implies(balancer->inquiry.verdict, balancer->inquiry.is_open));
}
