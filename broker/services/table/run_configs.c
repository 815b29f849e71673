/* run_configs.c - what a run takes from its topic's configs; see run.h. */
#include "broker/services/table/run.h"

#include "broker/base/metadata/deleted_topics.h"
#include "broker/core/replica/replicas.h"
#include "broker/core/replica/wall_clock.h"

struct str run_topic(const struct table_run *run)
{
    return table_name_of(run->tables->view->image, &run->access.record);
}

/* The other half of the lag is the time for rewriting the files. That removes no row that readers see. */
static int64_t erased_before_ms(const struct table_run *run)
{
    const struct settings *settings = &run->tables->view->settings;
    int64_t lag_ms = topic_setting_int(settings, run_topic(run), "max.compaction.lag.ms");
    bool has_deadline =
        lag_ms < INT64_MAX && topic_setting_has(settings, run_topic(run), "cleanup.policy", "compact");
    return has_deadline ? replicas_stamp(run->tables->replicas) - lag_ms / 2 : INT64_MIN;
}

/* With outdated metadata or no agreed time, nothing expires. */
struct table_ages run_ages(const struct table_run *run)
{
    const struct tables *tables = run->tables;
    int64_t retention_ms = topic_setting_int(&tables->view->settings, run_topic(run), TABLE_RETENTION);
    int64_t snapshot_ms =
        topic_setting_int(&tables->view->settings, run_topic(run), TABLE_SNAPSHOT_RETENTION);
    bool has_upserts = run->loaded && state_has_upserts(run->loaded->state);
    struct table_ages ages = {has_upserts ? -1 : retention_ms, INT64_MIN, INT64_MIN, erased_before_ms(run)};
    if (!replicas_are_informed(tables->replicas) ||
        !image_visible_topic(tables->view->image, run->access.record.topic_id))
        return ages;

    if (retention_ms >= 0)
        ages.files_before_ms = wall_clock_for_retention(tables->replicas, retention_ms) - retention_ms;
    ages.snapshots_before_ms = wall_clock_for_retention(tables->replicas, snapshot_ms) - snapshot_ms;
    return ages;
}

bool run_choose_mode(struct table_run *run)
{
    const struct settings *settings = &run->tables->view->settings;
    struct table_state *state = &run->commit.state;
    char upsert[NUMBER_TEXT], envelope[NUMBER_TEXT];
    enum table_mode wanted =
        table_mode_of(str_of(topic_setting(settings, run_topic(run), TABLE_UPSERT, upsert)),
                      str_of(topic_setting(settings, run_topic(run), TABLE_ENVELOPE, envelope)));
    if (table_modes_are_alike(state->mode, wanted))
        return true;

    if (state_totals(state).files == 0) {
        state->mode = (int8_t)wanted;
        state->key_parts.count = 0;
        return true;
    }

    buf_printf(&run->access.why,
               "the table has rows that were written with another " TABLE_UPSERT " or " TABLE_ENVELOPE
               ". Set them back, or set " TABLE_ENABLE
               "=false, run `cairn table drop %.*s`, and set it to true again",
               STR_ARG(run_topic(run)));
    return false;
}
