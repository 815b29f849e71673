/*
 * retention_waits.c - see retention_waits.h.
 *
 *   D5  unless its disk is short of space, no replica's retention passes the end of the backup, or the
 *       position that the last commit of a table has in the store
 *   D6  nor a record that is not due for a share group which had subscribed before it was committed
 *   D7  no record expires by the time for which its topic was deleted
 *
 * O4 and O5 check tiered partitions.
 */
#include "tests/sim/storage/retention_waits.h"

#include "broker/base/metadata/backups.h"
#include "broker/base/metadata/deleted_times.h"
#include "broker/base/metadata/levels.h"
#include "broker/base/metadata/share_waits.h"
#include "broker/base/metadata/table_positions.h"
#include "common/minmax.h"
#include "tests/sim/broker.h"
#include "tests/sim/controller/brokers.h"
#include "tests/sim/excuses.h"
#include "tests/sim/node/mistakes.h"
#include "tests/sim/share/takings.h"
#include "tests/sim/table/table.h"

#include <stdlib.h>

enum { DECIMAL = 10 };

static int64_t find_backup_end(const struct image *image, const struct partition *partition)
{
    struct backup_state state = image_backup_state(image, str_of(partition->topic), partition->index);
    return partition->backup ? backup_end(&state) : INT64_MAX;
}

static int64_t find_table_position(const struct world *world, const struct image *image,
                                   const struct partition *partition)
{
    struct table_record record;
    if (!world->truth->tables || image_feature(image, CAIRN_FEATURE) < CAIRN_JOURNAL ||
        !topic_wants_table(image, str_of(partition->topic)) ||
        !image_current_table(image, partition->topic_id, &record))
        return INT64_MAX;

    const struct checked_table *table = map_get(&world->truth->tables->tables, &record.id, sizeof record.id);
    const struct table_state *state = table ? table->state : NULL;
    int64_t position = state && partition->index < state->positions.count
                           ? state->positions.items[partition->index].offset
                           : 0;

    /* An unclean election takes a position back, and a controller applies a commit before the checkers do. */
    int64_t known = image_table_position(image, record.id, partition->index);
    bool has_other_commit = record.commit.sequence != (state ? state->sequence : 0);
    return known > position && excused(has_other_commit, "D5: a node knows another commit of the table")
               ? known
               : position;
}

/* How much of the time from `timestamp` on the topic has spent deleted. */
static int64_t deleted_since_ms(const struct image *image, const struct partition *partition,
                                int64_t timestamp)
{
    const char *text =
        image_config(image, RESOURCE_DELETED_TOPIC, str_of(partition->topic), DELETED_KEY_TIMES);
    int64_t sum_ms = 0;

    for (char *end = NULL; text && *text; text = end + (*end == ',')) {
        int64_t end_ms = strtoll(text, &end, DECIMAL);
        int64_t start_ms = strtoll(end + 1, &end, DECIMAL);
        sum_ms += max_of(end_ms - max_of(start_ms, timestamp), 0);
    }
    return sum_ms;
}

static void find_by_times(const struct machine *machine, const struct partition *partition,
                          struct awaited *awaited)
{
    const struct world *world = machine->world;
    const struct settings *settings = partition->replicas->settings;
    struct log_walk walk = {.disk = &machine->disk, .log = partition->log};
    int64_t wall_ms = mistakes_wall_ms(machine);
    int64_t delay_ms = group_setting_int(settings, STR(TAKERS), SHARE_DELAY);
    int64_t owed = delay_ms < 0
                       ? INT64_MAX
                       : takings_owed_from(world, (struct place){partition->topic_id, partition->index});
    bool expires_by_age = world->plan.retention_bytes < 0 && world->plan.retention_ms >= 0;

    while (log_walk_next(&walk)) {
        int64_t first = max_of(walk.batch.base_offset, partition->log->start_offset);
        int64_t age_ms = wall_ms - walk.batch.max_timestamp;
        if (first >= batch_next_offset(&walk.batch))
            continue;

        if (first >= owed && age_ms < delay_ms)
            awaited->by_delay = min_of(awaited->by_delay, first);

        int64_t deleted_ms = deleted_since_ms(settings->image, partition, walk.batch.max_timestamp);
        if (expires_by_age && deleted_ms > 0 && age_ms - deleted_ms < world->plan.retention_ms)
            awaited->by_deletion = min_of(awaited->by_deletion, first);
    }
}

struct awaited retention_waits_find(const struct machine *machine, const struct partition *partition)
{
    const struct world *world = machine->world;
    const struct image *image = partition->replicas->settings->image;
    struct awaited awaited = {INT64_MAX, INT64_MAX, INT64_MAX, INT64_MAX};
    if (!world->plan.trim || plan_brokers_own(partition->topic) || partition->tier)
        return awaited;

    if (plan_has(&world->plan, WITH_SHARE_WAITS) || plan_has(&world->plan, WITH_UNDELETE))
        find_by_times(machine, partition, &awaited);
    awaited.by_backup = find_backup_end(image, partition);
    awaited.by_table = find_table_position(world, image, partition);
    return awaited;
}

void retention_waits_check(const struct machine *machine, const struct partition *partition,
                           struct awaited awaited)
{
    const struct world *world = machine->world;
    long long start = partition->log->start_offset;

    if (start > awaited.by_deletion)
        world_fail(world, "D7", "%s deletes %lld of %s-%d, which has aged while its topic was deleted",
                   machine->host, (long long)awaited.by_deletion, partition->topic, partition->index);
    if (partition->dir->is_short)
        return;

    if (start > min_of(awaited.by_backup, awaited.by_table))
        world_fail(world, "D5", "%s deletes %s-%d up to %lld, and its %s ends at %lld", machine->host,
                   partition->topic, partition->index, start, start > awaited.by_backup ? "backup" : "table",
                   (long long)(start > awaited.by_backup ? awaited.by_backup : awaited.by_table));
    if (start > awaited.by_delay)
        world_fail(world, "D6", "%s deletes %lld of %s-%d before it is due for the share group",
                   machine->host, (long long)awaited.by_delay, partition->topic, partition->index);
}
