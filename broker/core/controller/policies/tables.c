/* tables.c - see tables.h. */
#include "broker/core/controller/policies/tables.h"

#include "broker/base/metadata/deleted_topics.h"
#include "broker/base/metadata/drill.h"
#include "broker/base/metadata/levels.h"
#include "broker/base/metadata/store_holds.h"
#include "broker/base/metadata/table_claim.h"
#include "broker/base/metadata/table_positions.h"
#include "broker/core/controller/policies/places.h"
#include "broker/core/controller/policies/store_holds.h"
#include "common/bugs.h"
#include "common/store_config.h"

static void set_claim(struct controller *controller, const char *key, const struct table_claim *claim)
{
    char text[TABLE_CLAIM_TEXT];
    controller_set_config(controller, RESOURCE_TABLE, STR(TABLE_CLAIM_NAME), str_of(key),
                          claim ? str_of(table_claim_print(claim, text)) : STR_NULL);
}

static bool has_own_commits(const struct image *image)
{
    struct table_record table;
    for (size_t at = 0; image_next_table(image, &at, &table);)
        if (table_has_own_commits(&table))
            return true;
    return false;
}

static void set_record(struct controller *controller, struct uuid id, const struct table_record *table)
{
    char key[UUID_TEXT], text[TABLE_RECORD_TEXT];
    controller_set_config(controller, RESOURCE_TABLE, STR(""), str_of(uuid_print(id, key)),
                          table ? str_of(table_record_print(table, text)) : STR_NULL);

    if (!table || table->role != TABLE_CURRENT)
        controller_remove_configs(controller, RESOURCE_TABLE, STR(TABLE_POSITIONS_NAME), key);

    bool is_given_up = !table || table->role == TABLE_INHERITED;
    if (is_given_up && image_table_claim(controller->image).number && !has_own_commits(controller->image))
        set_claim(controller, TABLE_CLAIM_NAME, NULL);
}

static void add_table(struct controller *controller, struct uuid topic_id, struct str name)
{
    struct table_record table = {
        .id = controller_new_id(controller), .topic_id = topic_id, .role = TABLE_CURRENT};
    char id[UUID_TEXT];

    text_join(table.first_name, sizeof table.first_name, name, "");
    set_record(controller, table.id, &table);
    if (image_table_count(controller->image) == 1)
        places_review(controller);

    log_event(controller->logger, LOG_INFO, "table", "created a table", "topic=%s table=%s", table.first_name,
              uuid_print(table.id, id));
}

static bool is_held(const struct controller *controller, const struct table_record *table)
{
    return image_store_hold(controller->image, table->id, HOLD_OF_WHOLE).count > 0;
}

void controller_review_held_tables(struct controller *controller)
{
    VEC(struct table_record) changed = {0};
    struct table_record table;

    for (size_t at = 0; image_next_table(controller->image, &at, &table);) {
        if (table.role == TABLE_WAITING && !is_held(controller, &table))
            table.role = TABLE_DROPPING;
        else if (table.owned_offset != TABLE_NOT_OWNED && is_held(controller, &table))
            table.owned_offset = TABLE_NOT_OWNED;
        else
            continue;
        vec_push(&changed, table);
    }

    for (size_t i = 0; i < changed.count; i++)
        set_record(controller, changed.items[i].id, &changed.items[i]);
    vec_free(&changed);
}

/* ---- configs ---- */

static const char *why_no_table(const struct controller *controller, struct str topic)
{
    if (topic_is_internal(topic))
        return "An internal topic cannot have a table.";
    if (!config_text(controller->settings.config, TABLE_URL))
        return "The cluster has no store for tables. Set " TABLE_URL " on all nodes, controllers included.";
    if (!image_checks_nodes(controller->image))
        return "Tables need " CAIRN_FEATURE " 8. Upgrade all nodes first.";
    if (image_is_drill(controller->image))
        return "A cluster from `cairn restore --drill` writes no tables.";
    if (image_table_count(controller->image) >= TABLES_MAX)
        return "The cluster has 10,000 tables. Drop some of those that `cairn table list` shows.";
    return NULL;
}

static int16_t check_enabling(const struct controller *controller, const struct next_topic *next,
                              struct buf *why)
{
    if (!str_is_any_case(next_topic_config(next, TABLE_ENABLE), "true") ||
        topic_wants_table(controller->image, next->name))
        return KE_NONE;

    if (!controller_may(controller, ACL_READ, ACL_TOPIC, next->name)) {
        buf_printf(why, TABLE_ENABLE "=true needs Read on the topic, because the table shows its records.");
        return KE_TOPIC_AUTHORIZATION_FAILED;
    }

    const char *reason = why_no_table(controller, next->name);
    if (reason)
        buf_printf(why, TABLE_ENABLE ": %s", reason);
    return reason ? KE_INVALID_CONFIG : KE_NONE;
}

static bool image_has_table_modes(const struct image *image)
{
    return image_feature(image, CAIRN_FEATURE) >= CAIRN_JOURNAL;
}

static const char *why_no_upserts(const struct next_topic *next)
{
    struct str retention = next_topic_config(next, TABLE_RETENTION);

    if (!image_has_table_modes(next->image))
        return "Upserts need " CAIRN_FEATURE " 9. Upgrade all nodes first.";
    if (str_is_any_case(next_topic_config(next, TABLE_UPSERT), "false"))
        return TABLE_ENVELOPE "=debezium implies upserts. Set " TABLE_UPSERT "=true too.";
    if (retention.size > 0 && config_number(retention) != -1)
        return "A table with upserts keeps a key's row until its tombstone. Set " TABLE_RETENTION "=-1.";
    return NULL;
}

static void put_way_to_mode(const struct next_topic *next, const struct table_record *table,
                            enum table_mode mode, struct buf *why)
{
    static const char *const CONFIGS[TABLE_MODES] = {
        [TABLE_APPENDS] = TABLE_UPSERT "=false " TABLE_ENVELOPE "=none",
        [TABLE_UPSERTS] = TABLE_UPSERT "=true " TABLE_ENVELOPE "=none " TABLE_RETENTION "=-1",
        [TABLE_UPSERTS_DEBEZIUM] = TABLE_UPSERT "=true " TABLE_ENVELOPE "=debezium " TABLE_RETENTION "=-1"};
    struct str name = next->new_name;
    char id[UUID_TEXT];

    buf_printf(why, "%s and %s cannot change while the topic's table has rows. ", TABLE_UPSERT,
               TABLE_ENVELOPE);
    buf_printf(why, "To delete the table, and begin one from the records that the topic still has, run `");
    buf_printf(why, "cairn config set --topic %.*s " TABLE_ENABLE "=false && ", STR_ARG(name));
    buf_printf(why, "cairn table drop %.*s --id %s && ", STR_ARG(name), uuid_print(table->id, id));
    buf_printf(why, "cairn config set --topic %.*s " TABLE_ENABLE "=true %s`.", STR_ARG(name), CONFIGS[mode]);
}

static int16_t check_mode(const struct next_topic *next, struct buf *why)
{
    enum table_mode mode =
        table_mode_of(next_topic_config(next, TABLE_UPSERT), next_topic_config(next, TABLE_ENVELOPE));
    const char *reason = mode == TABLE_APPENDS ? NULL : why_no_upserts(next);
    if (reason) {
        buf_printf(why, "%s", reason);
        return KE_INVALID_CONFIG;
    }

    const struct topic *topic = image_any_topic(next->image, next->name);
    struct table_record table;
    bool is_changed =
        next->action != TOPIC_CREATE && topic && mode != topic_table_mode(next->image, next->name);
    if (!is_changed || !image_current_table(next->image, topic->id, &table) ||
        !table_has_fixed_mode(&table) || table_modes_are_alike(mode, table.commit.mode))
        return KE_NONE;

    put_way_to_mode(next, &table, mode, why);
    return KE_INVALID_CONFIG;
}

static int16_t check_configs(const struct controller *controller, const struct next_topic *next,
                             struct buf *why)
{
    int16_t error = check_enabling(controller, next, why);
    return error ? error : check_mode(next, why);
}

static void add_missing_table(struct controller *controller, struct str topic)
{
    const struct topic *found = image_topic(controller->image, topic);
    struct table_record table;
    if (found && topic_wants_table(controller->image, topic) && !image_is_drill(controller->image) &&
        !image_current_table(controller->image, found->id, &table))
        add_table(controller, found->id, topic);
}

/* ---- the claim ---- */

static int64_t draw_nonce(struct controller *controller)
{
    return (int64_t)(prng_next(&controller->prng) >> 1 | 1);
}

/* No other copy of the cluster can have the first claim of a generation, so it confirms itself. */
static void make_claim(struct controller *controller, const struct table_claim *last, int64_t period_ms)
{
    int64_t offset = controller->image->next_offset;
    struct table_claim claim = {.generation = last->number ? last->generation : draw_nonce(controller),
                                .number = last->number + 1,
                                .period_ms = period_ms,
                                .made_offset = offset,
                                .confirmed_offset = last->number ? last->made_offset : offset};

    claim.nonce = draw_nonce(controller);
    set_claim(controller, TABLE_CLAIM_NAME, &claim);
}

static void give_up_tables(struct controller *controller, struct table_claim lost)
{
    const struct image *image = controller->image;
    VEC(struct table_record) tables = {0};
    struct table_record table;
    log_event(controller->logger, LOG_WARN, "table",
              "another copy of the cluster has claimed the tables, or this one was started from old disks; "
              "leaving their files alone, and beginning new tables",
              "tables=%zu", image_table_count(image));

    lost.nonce = 0;
    set_claim(controller, TABLE_LOST_CLAIM_KEY, &lost);
    set_claim(controller, TABLE_CLAIM_NAME, NULL);
    for (size_t at = 0; image_next_table(image, &at, &table);)
        vec_push(&tables, table);

    for (size_t i = 0; i < tables.count; i++) {
        table = tables.items[i];
        const struct topic *topic = image_topic_by_id(image, table.topic_id);
        bool goes_on = table.role == TABLE_CURRENT && topic && topic_wants_table(image, str_of(topic->name));

        table_inherit(&table);
        set_record(controller, table.id, &table);
        if (goes_on)
            add_table(controller, table.topic_id, table_name_of(image, &table));
    }
    vec_free(&tables);
}

/* A broker whose metadata lags takes the cluster's own claim for another copy's. */
static int16_t update_claim(struct controller *controller, const struct update_table_request *request)
{
    struct table_claim claim = image_table_claim(controller->image);
    struct table_claim lost = image_lost_table_claim(controller->image);
    if (lost.number && request->lost_generation == lost.generation) {
        set_claim(controller, TABLE_LOST_CLAIM_KEY, NULL);
        log_event(controller->logger, LOG_INFO, "table",
                  "recorded in the store that this cluster has given up its tables", "broker=%d",
                  request->broker_id);
    }

    if (!request->claim_nonce)
        return KE_NONE;
    if (request->claim_nonce != claim.nonce && !has_bug(BUG_TABLE_CLAIM_UNCHECKED))
        return KE_INVALID_UPDATE_VERSION;

    if (request->is_claim_lost)
        give_up_tables(controller, claim);
    else
        make_claim(controller, &claim, request->claim_period_ms);
    return KE_NONE;
}

/* ---- UpdateTable ---- */

static void set_positions(struct controller *controller, const struct update_table_request *request)
{
    struct buf list = {0};

    for (int32_t i = 0; i < request->positions.count; i++) {
        buf_printf(&list, "%s%lld", list.size ? "," : "", (long long)request->positions.items[i]);
        if ((i + 1) % TABLE_POSITIONS_PER_KEY != 0 && i + 1 < request->positions.count)
            continue;

        struct table_positions_key key = table_positions_key(request->table_id, i);
        struct str value = {(const char *)list.data, (int32_t)list.size};
        const char *old =
            image_config(controller->image, RESOURCE_TABLE, STR(TABLE_POSITIONS_NAME), key.text);
        if (!old || !str_is(value, old))
            controller_set_config(controller, RESOURCE_TABLE, STR(TABLE_POSITIONS_NAME), str_of(key.text),
                                  value);
        list.size = 0;
    }
    buf_free(&list);
}

static int16_t check_committed_mode(const struct image *image, const struct table_record *table,
                                    const struct update_table_request *request)
{
    if (request->mode < TABLE_APPENDS || request->mode >= TABLE_MODES)
        return KE_INVALID_REQUEST;
    if (request->mode != TABLE_APPENDS && !image_has_table_modes(image))
        return KE_UNSUPPORTED_VERSION;

    /* The configs may have changed while the first files were written. */
    bool fixes_mode = !table_has_fixed_mode(table) && request->files > 0;
    enum table_mode wanted = topic_table_mode(image, table_name_of(image, table));
    return fixes_mode && !table_modes_are_alike(request->mode, wanted) ? KE_INVALID_CONFIG : KE_NONE;
}

int16_t controller_update_table(struct controller *controller, const struct update_table_request *request)
{
    const struct meta_broker *broker = image_broker(controller->image, request->broker_id);
    struct table_record table;
    if (!broker || broker->epoch != request->broker_epoch)
        return KE_STALE_BROKER_EPOCH;
    if (!is_table_claim_period(request->claim_period_ms))
        return KE_INVALID_REQUEST;
    if (request->claim_nonce || request->lost_generation)
        return update_claim(controller, request);

    if (!image_table(controller->image, request->table_id, &table) ||
        request->is_dropped != (table.role == TABLE_DROPPING))
        return KE_RESOURCE_NOT_FOUND;

    if (request->is_dropped) {
        table_inherit(&table);
        set_record(controller, table.id, request->is_cancelled ? &table : NULL);
        return KE_NONE;
    }

    if (!has_bug(BUG_TABLE_COMMIT_UNFENCED)) {
        if (table_writer_of(controller->image, &table) != request->broker_id)
            return KE_NOT_LEADER_OR_FOLLOWER;
        if (request->sequence != table.commit.sequence + 1)
            return KE_INVALID_UPDATE_VERSION;
    }

    int16_t error = check_committed_mode(controller->image, &table, request);
    if (error)
        return error;

    if (!is_held(controller, &table))
        table.owned_offset = controller->image->next_offset;
    table.commit = (struct table_commit){.sequence = request->sequence,
                                         .nonce = request->nonce,
                                         .state_size = request->state_size,
                                         .time_ms = request->time_ms,
                                         .rows = request->rows,
                                         .files = request->files,
                                         .bytes = request->bytes,
                                         .gaps = request->gaps,
                                         .gap_ms = request->gap_ms,
                                         .url_crc = request->url_crc,
                                         .mode = (enum table_mode)request->mode};
    if (!image_table_claim(controller->image).number)
        make_claim(controller, &(struct table_claim){0}, request->claim_period_ms);
    set_record(controller, table.id, &table);
    if (image_has_table_positions(controller->image))
        set_positions(controller, request);
    return KE_NONE;
}

/* ---- DropTable ---- */

static int16_t find_table(const struct controller *controller, const struct drop_table_request *request,
                          struct table_record *found, const char **reason)
{
    struct table_record table;
    int count = 0;

    for (size_t at = 0; image_next_table(controller->image, &at, &table);) {
        bool has_id =
            uuid_is_zero(request->table_id) ? table_is_listed(&table) : uuid_eq(request->table_id, table.id);
        if (has_id && str_eq(table_name_of(controller->image, &table), request->name)) {
            *found = table;
            count++;
        }
    }
    if (count == 1)
        return KE_NONE;

    *reason = count ? "Several tables have this name. Give the id of one." : "There is no such table.";
    return count ? KE_DUPLICATE_RESOURCE : KE_RESOURCE_NOT_FOUND;
}

static const char *why_not_dropped(const struct controller *controller, const struct table_record *table)
{
    const struct topic *topic = image_topic_by_id(controller->image, table->topic_id);
    if (image_is_drill(controller->image))
        return "A cluster from `cairn restore --drill` deletes nothing.";
    if (table->role != TABLE_CURRENT || !topic)
        return NULL;

    if (topic->is_deleted)
        return "Its topic can still be undeleted. Delete the topic permanently first.";
    if (topic_wants_table(controller->image, str_of(topic->name)))
        return "The table is in use. Set " TABLE_ENABLE "=false on its topic first.";
    return NULL;
}

static int16_t check_request(const struct controller *controller, const struct drop_table_request *request,
                             struct table_record *table, struct buf *why)
{
    const char *reason = "This needs Delete on the name of the table's topic.";
    int16_t error = controller_may(controller, ACL_DELETE, ACL_TOPIC, request->name)
                        ? find_table(controller, request, table, &reason)
                        : KE_TOPIC_AUTHORIZATION_FAILED;
    if (!error)
        reason = request->only_confirms ? "Tables need no confirmation." : why_not_dropped(controller, table);
    if (reason) {
        buf_printf(why, "%s", reason);
        return error ? error : KE_POLICY_VIOLATION;
    }

    return KE_NONE;
}

/* Returns the message for the log, or NULL if nothing changes. */
static const char *decide(struct controller *controller, struct table_record table, bool keeps_files)
{
    if (keeps_files) {
        set_record(controller, table.id, NULL);
        return "dropped a table, and kept its files";
    }
    if (table.role == TABLE_DROPPING || table.role == TABLE_WAITING)
        return NULL;

    bool waits = holds_on_drop(controller, &table);
    table.was_inherited = table.role == TABLE_INHERITED;
    table.role = waits ? TABLE_WAITING : TABLE_DROPPING;
    set_record(controller, table.id, &table);
    return waits ? "dropped a table; its files stay for up to " HOLD_DELAY : "dropping a table";
}

void controller_drop_table(struct controller *controller, const struct drop_table_request *request,
                           struct arena *arena, struct drop_table_response *response)
{
    struct table_record table;
    struct buf why = {0};
    char id[UUID_TEXT];

    response->error_code = check_request(controller, request, &table, &why);
    if (response->error_code)
        response->error_message = arena_str(arena, (struct str){(const char *)why.data, (int32_t)why.size});
    buf_free(&why);
    if (response->error_code)
        return;

    const char *message = decide(controller, table, request->keeps_files);
    response->table_id = table.id;
    if (message)
        log_event(controller->logger, LOG_INFO, "table", message, "topic=%.*s table=%s",
                  STR_ARG(request->name), uuid_print(table.id, id));
}

/* ---- a permanent deletion ---- */

struct str controller_drop_topic_table(struct controller *controller, const struct topic *topic,
                                       struct arena *arena)
{
    struct str name = topic_public_name(controller->image, topic);
    struct str text = STR("");
    struct table_record table;
    char id[UUID_TEXT];

    if (!image_is_drill(controller->image) && image_current_table(controller->image, topic->id, &table)) {
        log_event(controller->logger, LOG_INFO, "table", decide(controller, table, false),
                  "topic=%.*s table=%s", STR_ARG(name), uuid_print(table.id, id));
        text = arena_printf(arena, "The table of '%.*s' is dropped too. %s", STR_ARG(name),
                            is_held(controller, &table) ? "Its files stay for up to " HOLD_DELAY "."
                                                        : "Its files are being deleted.");
    }

    for (size_t at = 0; image_next_table(controller->image, &at, &table);)
        if (table.role == TABLE_INHERITED && uuid_eq(table.topic_id, topic->id))
            text =
                arena_printf(arena,
                             "%.*s%sA table from before a restore still has its rows. To delete them, run: "
                             "cairn table drop %s --id %s",
                             STR_ARG(text), text.size ? " " : "", table.first_name, uuid_print(table.id, id));
    return text;
}

/* Release 1.2.0 would append to a topic's table whatever its configs say. */
static int32_t level_in_use(const struct image *image)
{
    const struct topic *topic;
    struct table_record table;

    for (size_t at = 0; image_next_table(image, &at, &table);)
        if (table.commit.mode != TABLE_APPENDS)
            return CAIRN_JOURNAL;
    for (size_t at = 0; map_next(&image->topics, &at, (void *)&topic);)
        if (topic_table_mode(image, str_of(topic->name)) != TABLE_APPENDS)
            return CAIRN_JOURNAL;

    return image_table_count(image) > 0 ? CAIRN_NODE_CHECKS : 0;
}

const struct policy tables_policy = {
    .check_configs = check_configs, .on_topic_configs = add_missing_table, .level_in_use = level_in_use};
