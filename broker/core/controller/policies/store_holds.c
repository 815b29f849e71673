/* store_holds.c - see store_holds.h. */
#include "broker/core/controller/policies/store_holds.h"

#include "broker/base/metadata/drill.h"
#include "broker/base/metadata/levels.h"
#include "broker/base/metadata/remote_deletions.h"
#include "broker/base/metadata/store_holds.h"
#include "broker/core/controller/policies/tables.h"
#include "common/bugs.h"
#include "common/minmax.h"

enum { REVIEW_MS = 1000 };

static int64_t delay_ms(const struct controller *controller)
{
    return broker_setting_int(&controller->settings, HOLD_DELAY);
}

static int64_t end_of_new_hold(const struct controller *controller)
{
    int64_t stamp_ms = controller->deletions.stamp_ms;
    return max_of(stamp_ms, controller->wall_ms) + delay_ms(controller);
}

static void set_hold(struct controller *controller, struct str key, const struct store_hold *hold)
{
    struct buf text = {0};
    if (hold->count > 0)
        store_hold_print(hold, &text);

    controller_set_config(controller, RESOURCE_STORE_HOLDS, STR(HOLDS_NAME), key,
                          hold->count > 0 ? (struct str){(const char *)text.data, (int32_t)text.size}
                                          : STR_NULL);
    buf_free(&text);
}

/* ---- making them ---- */

/* The states that are made for one move have the same end, by which they can be taken back. */
static int64_t end_of_move(struct controller *controller)
{
    if (!controller->holds.move_until_ms)
        controller->holds.move_until_ms = end_of_new_hold(controller);
    return controller->holds.move_until_ms;
}

/* A move that closely follows another shares its state, which bounds their number. */
static void add_state(struct controller *controller, struct uuid id, int32_t index, struct held_state state)
{
    char key[HOLD_KEY_TEXT];
    struct store_hold hold = image_store_hold(controller->image, id, index);
    if (!image_checks_nodes(controller->image) || image_is_drill(controller->image) || !delay_ms(controller))
        return;

    int64_t close_ms = state.until_ms - delay_ms(controller) / (HELD_STATES_MAX - 1);
    if (hold.count == 0 || (hold.count < HELD_STATES_MAX && hold.states[hold.count - 1].until_ms <= close_ms))
        hold.states[hold.count++] = state;
    if (index != HOLD_OF_WHOLE)
        hold.leader_epoch = image_topic_by_id(controller->image, id)->partitions[index].leader_epoch;

    set_hold(controller, str_of(store_hold_key(id, index, key)), &hold);
}

static void hold_topic(struct controller *controller, struct uuid id)
{
    add_state(controller, id, HOLD_OF_WHOLE,
              (struct held_state){.until_ms = end_of_move(controller),
                                  .topic = {.deleted_epoch = image_deleted_epoch(controller->image, id),
                                            .moved_ms = controller->wall_ms + controller->cut_ahead_ms}});
}

static void hold_partitions(struct controller *controller, const struct topic *topic)
{
    for (int32_t i = 0; i < topic->partition_count; i++) {
        const struct tier_state state = image_tier_state(controller->image, str_of(topic->name), i);
        add_state(controller, topic->id, i,
                  (struct held_state){.until_ms = end_of_move(controller),
                                      .partition = {.first_base = state.first_base, .end = state.head.end}});
    }
}

static void hold_table(struct controller *controller, const struct table_record *table, int64_t until_ms)
{
    if (table->commit.sequence > 0)
        add_state(controller, table->id, HOLD_OF_WHOLE,
                  (struct held_state){.until_ms = until_ms,
                                      .table = {table->commit.sequence, table->commit.nonce}});
}

/* All of it is in one batch, even if that is full: what is left out would not be held. */
void holds_on_move(struct controller *controller)
{
    const struct image *image = controller->image;
    const struct topic *topic;
    struct table_record table;

    /* The first broker may come long after a deletion that this controller has held. */
    controller->holds.early_until_ms = controller->holds.move_until_ms;
    controller->holds.move_until_ms = 0;

    for (size_t at = 0; map_next(&image->topics, &at, (void *)&topic);) {
        bool is_tiered = image_is_tiered(image, str_of(topic->name));
        if (is_tiered || image_config_set(image, RESOURCE_BACKUP, str_of(topic->name)))
            hold_topic(controller, topic->id);
        if (is_tiered)
            hold_partitions(controller, topic);
    }

    for (size_t at = 0; image_next_table(image, &at, &table);)
        if (table.role == TABLE_CURRENT)
            hold_table(controller, &table, end_of_move(controller));
    controller_review_held_tables(controller);

    if (image_store_holds(image))
        log_event(
            controller->logger, LOG_INFO, "tier",
            "all brokers have rebooted or moved, so the objects that they had stay in the store for a while",
            HOLD_DELAY "=%lld", (long long)delay_ms(controller));
}

/* Before the first heartbeat it is not known whether all brokers have moved. */
void holds_on_deletion(struct controller *controller, struct uuid topic_id)
{
    if (!controller->holds.has_heartbeat)
        hold_topic(controller, topic_id);
}

/* An inherited table may belong to a cluster that is stopped, however long ago this one has moved. */
bool holds_on_drop(struct controller *controller, const struct table_record *table)
{
    if (table->role == TABLE_INHERITED)
        hold_table(controller, table, end_of_new_hold(controller));
    else if (!controller->holds.has_heartbeat)
        hold_table(controller, table, end_of_move(controller));

    return image_store_hold(controller->image, table->id, HOLD_OF_WHOLE).count > 0;
}

/* ---- ending them ---- */

struct ending { /* The states whose ends are in this range are removed. */
    int64_t first_ms, last_ms;
    bool spares_tables;
};

static bool is_of_table(const struct image *image, struct str key)
{
    struct table_record table;
    struct uuid id;
    return uuid_parse(key, &id) && image_table(image, id, &table);
}

/* An end that is too far ahead comes from a longer delay, from a wrong clock, or from release 1.2.0. */
static void review_hold(struct controller *controller, struct str key, struct ending ending)
{
    const struct store_hold old =
        store_hold_parse(map_get_str(&image_store_holds(controller->image)->values, key));
    struct store_hold next = {.leader_epoch = old.leader_epoch};
    int64_t latest_ms = has_bug(BUG_HOLD_OUTLASTS_STEP) ? INT64_MAX / 2 : end_of_new_hold(controller);
    bool is_shortened = false;

    for (size_t i = 0; i < old.count; i++) {
        struct held_state state = old.states[i];
        if (state.until_ms >= ending.first_ms && state.until_ms <= ending.last_ms)
            continue;

        is_shortened |= state.until_ms > latest_ms + REVIEW_MS;
        state.until_ms = state.until_ms > latest_ms + REVIEW_MS ? latest_ms : state.until_ms;
        next.states[next.count++] = state;
    }

    if (is_shortened || next.count < old.count)
        set_hold(controller, key, &next);
}

static void end_states(struct controller *controller, struct ending ending)
{
    const struct config_set *holds = image_store_holds(controller->image);
    VEC(struct str) keys = {0};
    struct arena arena = {0};
    const char *text;
    struct str key;

    for (size_t at = 0; holds && map_next_key(&holds->values, &at, &key, (void *)&text);)
        if (!ending.spares_tables || !is_of_table(controller->image, key))
            vec_push(&keys, arena_str(&arena, key));
    for (size_t i = 0; i < keys.count; i++)
        review_hold(controller, keys.items[i], ending);
    controller_review_held_tables(controller);

    vec_free(&keys);
    arena_free(&arena);
}

void holds_take_back_move(struct controller *controller)
{
    const int64_t ends_ms[] = {controller->holds.early_until_ms, controller->holds.move_until_ms};
    controller->holds.early_until_ms = controller->holds.move_until_ms = 0;

    for (size_t i = 0; i < countof(ends_ms); i++)
        if (ends_ms[i])
            end_states(controller, (struct ending){ends_ms[i], ends_ms[i], false});
}

/* A review reads all holds, so it is rarer if they are many. */
int64_t holds_deadline(const struct controller *controller)
{
    const struct config_set *holds = image_store_holds(controller->image);
    return holds ? controller->holds.reviewed_ms + REVIEW_MS + (int64_t)holds->values.count : INT64_MAX;
}

void holds_review(struct controller *controller, int64_t now_ms)
{
    if (now_ms < holds_deadline(controller))
        return;

    controller->holds.reviewed_ms = now_ms;
    if (controller->holds.agreed_ms && !has_bug(BUG_HOLD_ENDLESS))
        end_states(controller, (struct ending){INT64_MIN, controller->holds.agreed_ms, false});
}

void holds_on_new_generation(struct controller *controller)
{
    end_states(controller, (struct ending){INT64_MIN, INT64_MAX, true});
}

bool holds_end_all(struct controller *controller)
{
    bool had_holds = image_store_holds(controller->image) != NULL;
    end_states(controller, (struct ending){INT64_MIN, INT64_MAX, false});
    return had_holds;
}

const struct policy store_holds_policy = {.tick = holds_review, .deadline = holds_deadline};
