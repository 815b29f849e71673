/*
 * read.c - `cairn backup read`: prints one topic from the remote store.
 *
 * All partitions are planned before the first record is printed, so a wrong time or a missing object ends the
 * command before a pipe has taken a part of the topic. Nothing is written to the store.
 */
#include "broker/services/restore/topic_backup.h"
#include "broker/shell/store/store.h"
#include "broker/tools/cli/cli.h"
#include "broker/tools/cli/json_line.h"
#include "broker/tools/cli/record_format.h"
#include "broker/tools/cli/restore/verify.h"
#include "broker/tools/cli/sink.h"
#include "broker/tools/client/terminal.h"
#include "common/size_text.h"

#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

enum { QUIET_MS = 2000 }; /* A shorter read prints no line of progress. */

struct planned_partition {
    int32_t index;
    struct tier_range range;
};

struct backup_read {
    struct restore_command restore;
    struct restore_source source;
    struct topic_backup backup;
    struct uuid id;
    VEC(struct planned_partition) partitions;

    struct tier_reader reader;
    struct record_format format;
    struct sink sink;
    struct progress progress;
    int64_t records, bytes;
};

/* ---- the arguments ---- */

static void read_arguments(struct backup_read *self, const struct args *args)
{
    const char *time = arg_text(args, "--at", NULL), *id = arg_text(args, "--id", NULL);
    int at = 0;

    self->restore.node.file = arg_operand(args, &at);
    self->format = record_format_of(args);
    self->backup =
        (struct topic_backup){.restore = &self->restore.core,
                              .source = &self->source,
                              .name = arg_operand(args, &at),
                              .id = id ? &self->id : NULL,
                              .at_ms = time ? restore_parse_time(time, restore_wall_ms()) : INT64_MAX,
                              .end_offset = arg_int(args, "--until-offset", INT64_MAX, 0, INT64_MAX - 1)};

    if (id && !uuid_parse(str_of(id), &self->id)) {
        fprintf(stderr, "cairn: --id needs a topic id of 22 characters, not %s\n", terminal_name(id));
        exit(2);
    }
}

/* ---- the plan ---- */

static bool check_partitions(struct backup_read *self)
{
    int32_t count = self->backup.topic->partition_count;
    const char *text;

    for (int at = 0; (text = arg_next(self->restore.node.args, "--partition", &at));)
        if (arg_number("--partition", text, 0, INT32_MAX) >= count) {
            findings_refuse(&self->restore.node.findings,
                            "invalid --partition: topic %s has partitions 0 to %d", self->backup.name,
                            count - 1);
            return false;
        }
    return true;
}

static bool plan_partitions(struct backup_read *self)
{
    for (int32_t i = 0; i < self->backup.topic->partition_count; i++) {
        if (!arg_wants_partition(self->restore.node.args, i))
            continue;

        struct planned_partition *planned = vec_add(&self->partitions);
        planned->index = i;
        if (!topic_backup_plan(&self->backup, i, &planned->range))
            return false;

        for (size_t run = 0; run < planned->range.runs.count; run++)
            self->progress.total += tier_size(&planned->range.runs.items[run]);
    }
    return true;
}

/* What the checkpoints alone show. With --at, the window has that part. */
static void note_partition_gaps(struct backup_read *self, int32_t index, struct findings *notes)
{
    const struct cut *cut = &self->backup.cut;
    const struct topic *topic = self->backup.topic;
    const struct cut_partition *known = cut_partition_of(cut, topic->id, index);
    bool must_catch_up = !cut->is_shut_down && (topic->is_deleted || !cut_reason_to_pass_over(cut, topic));

    if (must_catch_up && !known->covered_ms && !known->awaits_tiering)
        findings_differ(notes,
                        CUT_INCOMPLETE "the uploads of %s-%d have not caught up in any checkpoint, so it may "
                                       "lack records",
                        self->backup.name, index);
}

static bool check_gaps(struct backup_read *self)
{
    struct restore *core = &self->restore.core;
    struct findings *notes = &self->source.findings;
    size_t shown = notes->differences.count;
    bool good = true;

    if (self->backup.at_ms == INT64_MAX) {
        restore_missing_checkpoints(notes, &self->source);
        for (size_t i = 0; i < self->partitions.count; i++)
            note_partition_gaps(self, self->partitions.items[i].index, notes);
    }

    for (size_t i = 0; i < notes->differences.count; i++) {
        struct str note = str_of(notes->differences.items[i]);
        if (restore_gap_of(note.data))
            good &= restore_accept_gap(core, note);
        else if (i < shown)
            restore_warn(core, note);
    }
    return good;
}

static bool plan(struct backup_read *self)
{
    struct restore *core = &self->restore.core;
    core->now_ms = restore_wall_ms();

    bool good = restore_open_store(&self->restore) && verify_find_owner(&self->restore) &&
                restore_source_choose(core, &self->source) && topic_backup_find(&self->backup) &&
                check_partitions(self) && plan_partitions(self) && check_gaps(self);

    import_report_print_list(stderr, "cairn: warning: ", &core->accepted.differences);
    import_report_print_list(stderr, "cairn: warning: ", &core->warnings);
    return good;
}

/* ---- the records ---- */

static bool on_record(struct tier_reader *reader, const struct record *record)
{
    struct backup_read *self = container_of(reader, struct backup_read, reader);
    const struct record_origin origin = {self->backup.name, reader->place.index};

    if (self->format.json)
        json_line_put(&self->sink.data, origin.topic, origin.partition, record);
    else
        record_format_put(&self->sink.data, &self->format, origin, record);

    self->records++;
    sink_filled(&self->sink);
    return !self->sink.closed;
}

/* On a terminal the records themselves show the progress. */
static bool on_download(struct tier_reader *reader, int64_t size)
{
    struct backup_read *self = container_of(reader, struct backup_read, reader);
    char read[SIZE_TEXT], all[SIZE_TEXT];

    self->bytes += size;
    if (!self->format.terminal)
        progress_show(&self->progress, verify_now_ms(), self->progress.total - self->bytes,
                      "Read %s of at most %s, %lld records", size_print(self->bytes, read),
                      size_print(self->progress.total, all), (long long)self->records);
    return sink_flush(&self->sink);
}

static bool print_partition(struct backup_read *self, const struct planned_partition *planned)
{
    const struct cut *cut = &self->backup.cut;
    struct buf why = {0};
    self->reader = (struct tier_reader){.store = self->restore.core.store,
                                        .place = cut_place(cut, self->backup.topic, planned->index),
                                        .range = &planned->range,
                                        .on_record = on_record,
                                        .on_download = on_download};
    if (self->backup.at_ms >= cut->closed_ms)
        self->reader.committing = cut->committing;

    enum err err = tier_read_committed(&self->reader, &why);
    if (err && *self->reader.suspect)
        self->restore.core.damaged_key = self->reader.suspect;
    if (err && !why.size)
        buf_printf(&why, "%s", err_text(err));
    if (err)
        findings_refuse(&self->restore.node.findings,
                        "cannot read %s-%d: %.*s. The output is INCOMPLETE: it ends after %lld records",
                        self->backup.name, planned->index, BUF_ARG(why), (long long)self->records);

    buf_free(&why);
    return sink_flush(&self->sink) && !err;
}

static void backup_read_free(struct backup_read *self)
{
    for (size_t i = 0; i < self->partitions.count; i++)
        vec_free(&self->partitions.items[i].range.runs);
    vec_free(&self->partitions);

    sink_free(&self->sink);
    topic_backup_free(&self->backup);
    restore_source_free(&self->source);
    restore_free(&self->restore.core);
    shell_store_close(self->restore.store);
    import_free(&self->restore.node);
}

int cli_backup_read(const struct args *args)
{
    static const struct import_direction direction = {.command = "backup read", .source = "Cairn"};
    struct backup_read self = {.restore.node = {.direction = &direction, .args = args, .dry_run = true},
                               .sink.escaped = true};
    read_arguments(&self, args);
    (void)signal(SIGPIPE, SIG_IGN);

    bool good = plan(&self);
    self.progress.next_ms = verify_now_ms() + QUIET_MS;
    for (size_t i = 0; good && i < self.partitions.count; i++)
        good = print_partition(&self, &self.partitions.items[i]);

    progress_clear(&self.progress);
    import_report_print_list(stderr, "cairn: ", &self.restore.node.findings.refusals);
    restore_print_acceptance(&self.restore);
    backup_read_free(&self);
    return good ? 0 : 1;
}
