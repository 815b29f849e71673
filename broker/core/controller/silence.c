/*
 * silence.c - noticing that a broker hangs, long before its session is over.
 *
 * WHY. A process that ended closes its sockets. One that hangs (a frozen machine, a dead disk) or is cut off
 * just says nothing, and until it is fenced nobody can write to what it leads, nor with acks=all to what it
 * follows. But each broker asks the active controller for metadata and has an answer within half a second,
 * so a living one is heard that often. Whoever is silent for longer is asked whether he is there, over a
 * connection of its own. If he does not answer either, he is fenced. His next report brings him back.
 *
 * FALSE ALARMS. A broker that was back soon was worth waiting for: it gets twice the time, and again, up to a
 * whole session, until it has done well for some minutes. And a controller that slept itself, or is not heard
 * by a majority, accuses nobody: see controller_pardon().
 *
 * AFTER AN OUTAGE of all nodes, the metadata still has every broker in its ISRs. Those that are fenced last
 * stay eligible, and their partitions wait for them. So the ABSENT brokers, which the new controller has not
 * heard from, are fenced first, and the ones that have returned wait briefly with their registrations.
 *
 * PURE. The question itself is in broker/core/quorum/watchman.c.
 */
#include "broker/core/controller/controller.h"
#include "common/backoff.h"

#include <stdio.h>

enum { FORGET_MS = 5 * 60 * 1000 };
/* A broker fetches metadata twice a second, and a silent one is fenced within the second time by default. */
enum { ABSENT_PROBE_MS = 600, ABSENT_WAIT_MS = 2000 };

static int64_t patience_of(const struct controller *controller, const struct live_broker *live)
{
    return backoff_doubled_ms(live->alarms, controller->hang_ms, controller->session_ms);
}

/* When there is something to do about it, if it stays silent: first to ask it, then to fence it. */
static int64_t due_ms(const struct controller *controller, const struct live_broker *live)
{
    return (live->asked ? live->asked_ms : live->seen_ms - live->early_ms) +
           patience_of(controller, live) / 2;
}

/* Is it expected to be heard? The controller's own broker is this very process. */
static bool is_watched(const struct controller *controller, const struct live_broker *live)
{
    const struct meta_broker *broker = image_broker(controller->image, live->id);
    return controller->hang_ms && broker && !broker->fenced && !broker->in_shutdown &&
           live->id != controller->settings.node_id;
}

void controller_hears(struct controller *controller, int32_t id, int64_t now_ms)
{
    struct live_broker *live = map_get_int(&controller->live, id);
    if (!live)
        return;
    if (live->hung && now_ms - live->seen_ms < 2 * patience_of(controller, live)) {
        live->alarms++;
        live->alarm_ms = now_ms;
    } else if (live->alarms && now_ms - live->alarm_ms >= FORGET_MS) {
        live->alarms = 0;
    }
    live->hung = live->asked = false;
    live->seen_ms = live->proved_ms = now_ms;
}

void controller_expects(struct controller *controller, int32_t id, int64_t early_ms)
{
    struct live_broker *live = map_get_int(&controller->live, id);
    if (live)
        live->early_ms = early_ms;
}

void controller_misses(struct controller *controller, int32_t id, int64_t since_ms)
{
    struct live_broker *live = map_get_int(&controller->live, id);
    if (!live)
        return;
    live->asked = true;
    live->seen_ms = since_ms;
    live->asked_ms = since_ms - live->early_ms + patience_of(controller, live) / 2;
}

void controller_pardon(struct controller *controller, int64_t now_ms)
{
    struct live_broker *live;
    for (size_t at = 0; map_next(&controller->live, &at, &live);)
        if (!live->hung) {
            live->asked = false;
            live->seen_ms = now_ms;
        }
}

void controller_slept(struct controller *controller, int64_t now_ms)
{
    struct live_broker *live;
    for (size_t at = 0; map_next(&controller->live, &at, &live);)
        live->heard_ms = now_ms;
}

int32_t controller_whom_to_ask(struct controller *controller, int64_t now_ms)
{
    struct live_broker *live;
    for (size_t at = 0; map_next(&controller->live, &at, &live);)
        if (!live->asked && is_watched(controller, live) && now_ms >= due_ms(controller, live)) {
            live->asked = true;
            live->asked_ms = now_ms;
            return live->id;
        }
    return -1;
}

bool controller_awaits_answer(const struct controller *controller, int32_t id)
{
    const struct live_broker *live = map_get_int(&controller->live, id);
    return live && live->asked && is_watched(controller, live);
}

void controller_fence_hanging(struct controller *controller, int64_t now_ms)
{
    struct live_broker *live;
    for (size_t at = 0; map_next(&controller->live, &at, &live);) {
        if (!live->asked || !is_watched(controller, live) || now_ms < due_ms(controller, live))
            continue;
        char why[100];
        snprintf(why, sizeof why,
                 "it is unresponsive: no contact with controller %d for %lld ms, no reply to a probe",
                 controller->settings.node_id, (long long)(now_ms - live->seen_ms));
        live->hung = true;
        controller_fence(controller, live->id, why);
    }
}

bool controller_is_absent(const struct controller *controller, int32_t id)
{
    const struct live_broker *live = map_get_int(&controller->live, id);
    return live && !live->proved_ms && id != controller->settings.node_id &&
           image_broker_alive(controller->image, id);
}

static int64_t absent_due_ms(const struct controller *controller)
{
    bool is_pending = controller->restart_ms && !controller->has_probed_absent;
    return is_pending ? controller->restart_ms + ABSENT_PROBE_MS : INT64_MAX;
}

bool controller_absent_are_due(struct controller *controller, int64_t now_ms)
{
    bool is_due = now_ms >= absent_due_ms(controller);
    controller->has_probed_absent |= is_due;
    return is_due;
}

bool controller_defers_registration(struct controller *controller, int32_t id, int64_t now_ms)
{
    bool follows_outage = controller->restart_ms && now_ms < controller->restart_ms + ABSENT_WAIT_MS;
    if (!follows_outage || !image_broker_alive(controller->image, id))
        return false;

    controller_hears(controller, id, now_ms);
    struct live_broker *live;
    for (size_t at = 0; map_next(&controller->live, &at, &live);)
        if (controller_is_absent(controller, live->id))
            return true;
    return false;
}

int64_t controller_silence_deadline(const struct controller *controller)
{
    int64_t next = absent_due_ms(controller);
    struct live_broker *live;
    for (size_t at = 0; map_next(&controller->live, &at, &live);)
        if (is_watched(controller, live) && due_ms(controller, live) < next)
            next = due_ms(controller, live);
    return next;
}
