/* tables_test.c - the modes of tables in the metadata, the deadline of an erasure, and what a commit costs.
 */
#include "broker/base/metadata/backups.h"
#include "broker/base/metadata/levels.h"
#include "broker/base/metadata/table_positions.h"
#include "broker/core/controller/policies/tables.h"
#include "broker/core/replica/replicas.h"
#include "broker/services/table/erasure.h"
#include "broker/services/table/tables.h"
#include "tests/unit/cluster.h"

#include <criterion/criterion.h>

enum { UPGRADE = 1, DOWNGRADE = 2, SECOND_MS = 1000, MINUTE_MS = 60000, HOUR_MS = 60 * MINUTE_MS };

static const struct image *image(void)
{
    return cluster.controller->image;
}

static int16_t try_set(const char *key, const char *value)
{
    return cluster_config(RESOURCE_TOPIC, "t", key, CONFIG_SET, value);
}

static void set(const char *key, const char *value)
{
    cr_assert_eq(try_set(key, value), KE_NONE, "%s=%s", key, value);
}

static int16_t lower_level(void)
{
    return cluster_level(CAIRN_FEATURE, CAIRN_NODE_CHECKS, DOWNGRADE);
}

static struct table_record table(void)
{
    struct table_record record;
    cr_assert(image_current_table(image(), cluster_partition(0)->topic_id, &record));
    return record;
}

static int16_t commit(int mode, int64_t files)
{
    return controller_update_table(
        cluster.controller, &(struct update_table_request){.broker_id = 1,
                                                           .broker_epoch = cluster_epoch(1),
                                                           .table_id = table().id,
                                                           .claim_period_ms = TABLE_CLAIM_PERIOD_MS_MIN,
                                                           .sequence = table().commit.sequence + 1,
                                                           .rows = files,
                                                           .files = files,
                                                           .mode = (int8_t)mode});
}

static void drop(bool keeps_files)
{
    struct drop_table_response response = {0};
    controller_drop_table(cluster.controller,
                          &(struct drop_table_request){.name = STR("t"), .keeps_files = keeps_files},
                          &cluster.arena, &response);
    cr_assert_eq(response.error_code, KE_NONE);
}

static void begin(void)
{
    struct buf why = {0};
    cr_assert_eq(config_parse(&cluster.config, STR("iceberg.url=file:///tables\n"), &why), OK);
    cluster_begin(1, NULL);
    cr_assert_eq(cluster_level(CAIRN_FEATURE, CAIRN_JOURNAL, UPGRADE), KE_NONE);

    cluster_create_t(1, 1);
    set(TABLE_ENABLE, "true");
}

TestSuite(tables, .init = begin, .fini = cluster_end);

/* ---- modes ---- */

Test(tables, only_appends_are_taken_below_level_9)
{
    char text[TABLE_RECORD_TEXT];
    cr_assert_eq(commit(TABLE_APPENDS, 1), KE_NONE);
    cr_assert_eq(lower_level(), KE_NONE);

    cr_assert_eq(commit(TABLE_APPENDS_TYPED, 1), KE_UNSUPPORTED_VERSION);
    cr_assert_eq(commit(TABLE_APPENDS, 0), KE_NONE);
    cr_assert_eq(try_set(TABLE_UPSERT, "true"), KE_INVALID_CONFIG);
    cr_assert_eq(try_set(TABLE_ENVELOPE, "debezium"), KE_INVALID_CONFIG);

    const struct table_record record = table();
    cr_assert(text_ends_with(table_record_print(&record, text), " t"), "release 1.2.0 reads no more");
}

Test(tables, a_mode_holds_the_level_until_the_table_is_gone)
{
    cr_assert_eq(commit(TABLE_MODES, 1), KE_INVALID_REQUEST);
    cr_assert_eq(commit(TABLE_APPENDS_TYPED, 1), KE_NONE);
    cr_assert_eq(table().commit.mode, TABLE_APPENDS_TYPED);
    cr_assert_str_eq(table().first_name, "t");
    cr_assert_neq(lower_level(), KE_NONE);

    set(TABLE_ENABLE, "false");
    drop(false);
    cr_assert_neq(lower_level(), KE_NONE, "its files are not deleted yet");
}

Test(tables, the_configs_hold_the_level_before_the_first_commit)
{
    set(TABLE_ENVELOPE, "debezium");
    cr_assert_neq(lower_level(), KE_NONE);

    set(TABLE_ENVELOPE, "none");
    cr_assert_eq(lower_level(), KE_NONE);
}

Test(tables, configs_that_contradict_upserts_are_refused)
{
    set(TABLE_UPSERT, "false");
    cr_assert_eq(try_set(TABLE_ENVELOPE, "debezium"), KE_INVALID_CONFIG);
    set(TABLE_RETENTION, "3600000");
    cr_assert_eq(try_set(TABLE_UPSERT, "true"), KE_INVALID_CONFIG);

    set(TABLE_RETENTION, "-1");
    set(TABLE_UPSERT, "true");
    set(TABLE_ENVELOPE, "debezium");
    cr_assert_eq(try_set(TABLE_RETENTION, "3600000"), KE_INVALID_CONFIG);
    cr_assert_eq(try_set(TABLE_UPSERT, "false"), KE_INVALID_CONFIG);
}

Test(tables, the_first_files_fix_the_mode)
{
    cr_assert_eq(commit(TABLE_APPENDS, 0), KE_NONE);
    set(TABLE_UPSERT, "true");
    cr_assert_eq(commit(TABLE_APPENDS, 1), KE_INVALID_CONFIG, "it began before the change");
    cr_assert_eq(commit(TABLE_UPSERTS, 1), KE_NONE);

    set(TABLE_ENABLE, "false");
    cr_assert_eq(try_set(TABLE_UPSERT, "false"), KE_INVALID_CONFIG);
    cr_assert_eq(try_set(TABLE_ENVELOPE, "debezium"), KE_INVALID_CONFIG);
    cr_assert_eq(cluster_config(RESOURCE_TOPIC, "t", TABLE_UPSERT, CONFIG_DELETE, NULL), KE_INVALID_CONFIG);

    drop(true);
    set(TABLE_UPSERT, "false");
    cr_assert_eq(lower_level(), KE_NONE);
}

/* ---- erasure ---- */

static struct erasure erasure(void)
{
    const struct table_record record = table();
    return erasure_of(&cluster.controller->settings, &record);
}

static void check_obstacle(const char *config)
{
    cr_assert_eq(erasure().ms, -1);
    cr_assert_not_null(strstr(erasure().obstacle, config), "%s", erasure().obstacle);
}

Test(tables, an_erasure_names_each_config_that_it_lacks)
{
    check_obstacle(TABLE_UPSERT);
    set(TABLE_UPSERT, "true");
    check_obstacle("cleanup.policy");
    set("cleanup.policy", "compact");
    check_obstacle("max.compaction.lag.ms");

    set("max.compaction.lag.ms", "1000");
    cr_assert_null(erasure().obstacle);
    set("message.timestamp.after.max.ms", "9223372036854775807");
    check_obstacle("message.timestamp.after.max.ms");
    set("message.timestamp.type", "LogAppendTime");
    cr_assert_null(erasure().obstacle);

    set(TABLE_ENABLE, "false");
    check_obstacle(TABLE_ENABLE);
}

Test(tables, the_deadlines_are_those_of_the_manual)
{
    set(TABLE_UPSERT, "true");
    set("cleanup.policy", "compact");
    set("max.compaction.lag.ms", "1000");
    cr_assert_eq(erasure().ms, 2 * HOUR_MS + 14 * MINUTE_MS + 10500, "the table is the slowest");

    set("max.compaction.lag.ms", "86400000");
    cr_assert_eq(erasure().ms, 25 * HOUR_MS + 2 * MINUTE_MS + 25 * SECOND_MS);

    controller_set_config(cluster.controller, RESOURCE_BACKUP, STR(""), STR(BACKUP_KEY_SINCE), STR("1"));
    controller_set_config(cluster.controller, RESOURCE_BACKUP, STR(""), STR(BACKUP_KEY_DEFAULT), STR("true"));
    cr_assert_eq(erasure().ms, 27 * HOUR_MS + 50 * MINUTE_MS + 25 * SECOND_MS);
}

/* ---- many tables ---- */

static struct meta_record put_table(const struct table_record *record, struct uuid id)
{
    static char key[UUID_TEXT], text[TABLE_RECORD_TEXT];
    const struct meta_record change = {
        .type = META_CONFIG,
        .config = {RESOURCE_TABLE, STR(""), str_of(uuid_print(id, key)),
                   record ? str_of(table_record_print(record, text)) : STR_NULL}};

    image_apply(cluster.controller->image, &change);
    return change;
}

static bool scan_for_current(const struct image *all, struct uuid topic_id, struct table_record *record)
{
    for (size_t at = 0; image_next_table(all, &at, record);)
        if (record->role == TABLE_CURRENT && uuid_eq(record->topic_id, topic_id))
            return true;
    return false;
}

static void compare_with_scan(const struct image *all, struct uuid topic_id)
{
    struct table_record found, scanned;
    bool has_table = scan_for_current(all, topic_id, &scanned);

    cr_assert_eq(image_current_table(all, topic_id, &found), has_table);
    cr_assert(!has_table || uuid_eq(found.id, scanned.id));
}

Test(tables, the_index_of_current_tables_agrees_with_a_scan)
{
    enum { TOPICS = 3, IDS = 12, STEPS = 2000 };
    static const enum table_role ROLES[] = {TABLE_CURRENT, TABLE_CURRENT, TABLE_INHERITED, TABLE_DROPPING};
    struct prng prng = {1};

    for (int step = 0; step < STEPS; step++) {
        uint8_t number = (uint8_t)(prng_next(&prng) % IDS);
        struct table_record other, record = {.id = {{1, number}},
                                             .topic_id = {{2, number % TOPICS}},
                                             .role = ROLES[prng_next(&prng) % countof(ROLES)],
                                             .first_name = "t"};
        bool has_other = scan_for_current(image(), record.topic_id, &other) && !uuid_eq(other.id, record.id);

        put_table(prng_next(&prng) % 4 ? &record : NULL, record.id);
        if (has_other && record.role == TABLE_CURRENT)
            put_table(NULL, other.id);

        struct image *clone = image_clone(image());
        compare_with_scan(image(), record.topic_id);
        compare_with_scan(clone, record.topic_id);
        image_free(clone);
    }
}

static int64_t now_ms(struct env *env)
{
    (void)env;
    return cluster.now_ms;
}

static void settle(struct tables *tables)
{
    while (timers_next(&tables->runtime->timers) <= cluster.now_ms)
        timers_fire(&tables->runtime->timers, cluster.now_ms);
    tables_check(tables);
}

struct counts {
    int reviewed, begun; /* In the last review, and at this moment. */
};

static struct counts count_tables(const struct tables *tables)
{
    const struct written_table *written;
    struct counts counts = {0};

    for (size_t at = 0; map_next(&tables->by_id, &at, (void *)&written);) {
        counts.reviewed += written->review == tables->review;
        counts.begun += written->has_run && written->begun_ms == cluster.now_ms;
    }
    return counts;
}

/* The broker has no store, so each run ends at once, and is tried again later. */
Test(tables, a_commit_reviews_and_schedules_only_its_own_table)
{
    enum { COUNT = 1000, TIMERS_MAX = 4, RETRY_MS = 200 };
    static struct replicas replicas;
    struct env env = {.ops = &(struct env_ops){.now_ms = now_ms}};
    struct runtime runtime = {.env = &env, .config = &cluster.config, .id = 1, .roles.broker = true};
    struct cluster_view view = {.image = cluster.controller->image, .settings = cluster.controller->settings};
    struct tables *tables =
        tables_new(&(struct tables){.runtime = &runtime, .view = &view, .replicas = &replicas});

    struct table_record record = table();
    record.commit = (struct table_commit){.sequence = 1, .url_crc = tables->url_crc};
    for (int i = 1; i < COUNT; i++)
        put_table(&record, (struct uuid){{1, (uint8_t)i, (uint8_t)(i >> 8)}});
    tables_refresh(tables);
    settle(tables);
    cr_assert_eq(count_tables(tables).reviewed, COUNT);
    cr_assert_eq(count_tables(tables).begun, COUNT);

    uint64_t timers_before = runtime.timers.next_number;
    struct meta_record change = put_table(&record, record.id);
    cluster.now_ms++;
    tables_on_record(tables, &change);
    change.config.name = STR(TABLE_POSITIONS_NAME);
    tables_on_record(tables, &change);
    settle(tables);
    cr_assert_eq(count_tables(tables).reviewed, 1);
    cr_assert_leq(runtime.timers.next_number - timers_before, TIMERS_MAX);

    cluster.now_ms += RETRY_MS;
    settle(tables);
    cr_assert_eq(count_tables(tables).begun, COUNT);

    runtime.closing = true;
    tables_close(tables);
    cr_assert_eq(timers_next(&runtime.timers), INT64_MAX);
    tables_free(tables);
    vec_free(&runtime.timers.heap);
}
