/*
 * reachability.c - records whether other brokers reach a broker; see metadata/reach.h. PURE.
 *
 * The fault may be with the broker that checks. So one success is enough, and a broker that was reached
 * counts as unreachable only after a session without any success.
 */
#include "broker/base/metadata/fields.h"
#include "broker/base/metadata/reach.h"
#include "broker/base/metadata/rules.h"
#include "broker/core/controller/policies/policies.h"

static void record(struct controller *controller, const struct meta_broker *broker, enum reach result)
{
    char text[2 * NUMBER_TEXT];
    fields_text(&reach_fields, &(struct reach_record){broker->epoch, result}, text, sizeof text);

    if (result != REACH_YES)
        log_event(controller->logger, LOG_WARN, "controller",
                  result == REACH_NO ? "other brokers cannot reach a broker at its advertised address; the "
                                       "balancer gives it nothing. Check its advertised.listeners"
                                     : "a broker advertises the same address as another one; the balancer "
                                       "gives it nothing. Check advertised.listeners",
                  "broker=%d", broker->id);
    controller_set_config(controller, RESOURCE_NODE_CONFIGS, STR(REACH_SET),
                          str_of(id_as_text(broker->id).text), str_of(text));
}

static void take_result(struct controller *controller, const struct meta_broker *broker, enum reach result,
                        int64_t now_ms)
{
    struct live_broker *live = map_get_int(&controller->live, broker->id);
    enum reach known = broker_reach(controller->image, broker->id);
    bool was_reached = known == REACH_YES || known == REACH_SHARED;

    /* A new controller has yet to hear from the brokers that reach it. */
    if (result != REACH_NO || (was_reached && !live->reached_ms))
        live->reached_ms = now_ms;

    bool is_outvoted =
        result == REACH_NO && was_reached && now_ms - live->reached_ms < controller->session_ms;
    if (result != known && !is_outvoted)
        record(controller, broker, result);
}

static void after_heartbeat(struct controller *controller, const struct broker_heartbeat_request *request,
                            int64_t now_ms)
{
    for (int32_t i = 0; i < request->reached_brokers.count && i < REACH_CHECKS_MAX; i++) {
        const struct broker_heartbeat_request_reached_broker *item = &request->reached_brokers.items[i];
        if (item->broker_id == request->broker_id || !broker_is_checked(controller->image, item->broker_id) ||
            item->result < REACH_YES || item->result > REACH_SHARED)
            continue;

        const struct meta_broker *broker = image_broker(controller->image, item->broker_id);
        if (broker->epoch == item->broker_epoch && !broker->in_shutdown)
            take_result(controller, broker, (enum reach)item->result, now_ms);
    }
}

const struct policy reachability_policy = {.after_heartbeat = after_heartbeat};
