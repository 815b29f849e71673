/* verify_report.c - what a check of the backup has found, as text or JSON; see verify.h. */
#include "broker/front/diagnosis/backup_status.h"
#include "broker/tools/cli/balancer_client.h"
#include "broker/tools/cli/restore/verify.h"
#include "broker/tools/cli/table.h"
#include "broker/tools/client/terminal.h"
#include "common/printable.h"
#include "common/sort.h"

#include <stdio.h>

struct fault {
    const char *key;
    bool is_missing; /* Otherwise it is damaged. */
    const char *why;
    const struct checked_segment *checked; /* NULL: it is a checkpoint. */
};

struct outcome { /* All texts are borrowed. */
    enum verify_result result;
    bool has_plan;
    int64_t topics, segments, bytes; /* The last two count those that are intact. */
    VEC(struct fault) faults;
    finding_list problems, notes, not_examined, excluded;
};

static const char *const result_names[] = {[VERIFY_INTACT] = "intact",
                                           [VERIFY_NOT_EXAMINED] = "not_examined",
                                           [VERIFY_INCOMPLETE] = "incomplete",
                                           [VERIFY_DAMAGED] = "damaged"};

#define TEXT(...) ((char *)arena_printf(&self->arena, __VA_ARGS__).data)

/* ---- the plan ---- */

static int64_t count_doubtful(const struct cut *cut)
{
    const struct cut_partition *known;
    const struct topic *topic;
    int64_t count = 0;
    for (size_t at = 0; map_next(&cut->settings.image->topics, &at, &topic);)
        for (int32_t i = 0; (known = cut_partition_of(cut, topic->id, i)); i++)
            count += known->is_doubtful;
    return count;
}

void verify_list_problems(struct verification *self, finding_list *problems)
{
    const struct cut *cut = &self->draft.cut;
    const finding_list *notes = &self->draft.findings.differences;
    int64_t doubtful = count_doubtful(cut);
    for (size_t i = 0; i < notes->count; i++)
        if (restore_gap_of(notes->items[i]))
            vec_push(problems, (char *)restore_gap_of(notes->items[i]));

    if (cut->uncovered)
        vec_push(problems,
                 TEXT("the first uploads of %lld partitions have not ended", (long long)cut->uncovered));
    if (doubtful)
        vec_push(problems, TEXT("%lld partitions have no complete backup from the time of the cut",
                                (long long)doubtful));
    if (cut->cut_ms <= image_backup_since_ms(cut->settings.image))
        vec_push(problems, TEXT("the uploads have not reached a time after the backup began"));
}

static void take_plan(struct verification *self, struct outcome *outcome)
{
    const struct settings *settings = &self->draft.cut.settings;
    const finding_list *notes = &self->draft.findings.differences;
    const struct topic *topic;
    for (size_t i = 0; i < notes->count; i++)
        if (!restore_gap_of(notes->items[i]))
            vec_push(&outcome->notes, notes->items[i]);

    for (size_t at = 0; map_next(&settings->image->topics, &at, &topic);) {
        if (backup_exclusion_of(settings, topic))
            vec_push(&outcome->excluded, topic->name);
        else if (!topic_is_internal(str_of(topic->name)))
            outcome->topics++;
    }

    /* While the running cluster may explain them, they are not known to be problems. */
    verify_list_problems(self, self->has_settled ? &outcome->problems : &outcome->not_examined);
    verify_list_lacking(self, &outcome->problems);
    for (size_t i = 0; i < self->source.set.damaged.count; i++)
        vec_push(&outcome->faults, ((struct fault){.key = self->source.set.damaged.items[i],
                                                   .why = "the checkpoint cannot be decoded"}));
}

/* ---- the objects ---- */

static void take_segment(struct verification *self, const struct checked_segment *checked,
                         struct outcome *outcome)
{
    bool is_confirmed = self->has_settled || checked->absent_since < self->plans;
    bool is_intact = true;
    char key[STORE_KEY_MAX];

    for (int i = 0; i < SEGMENT_OBJECTS; i++) {
        const struct object_verdict *verdict = &checked->verdicts[i];
        if (!verdict->err)
            continue;

        is_intact = false;
        tier_key(checked->place, &checked->segment, i == SEGMENT_LOG ? ".log" : ".index", key);
        if (!tier_is_loss(verdict->err))
            vec_push(&outcome->not_examined,
                     TEXT("%s of %s-%d: %s", key, checked->topic, checked->place->index, verdict->why));
        else if (verdict->err == ERR_MISSING && !is_confirmed)
            vec_push(&outcome->not_examined,
                     TEXT("%s of %s-%d is absent, but the running cluster may have deleted it. Run the check "
                          "again, or raise remote.backup.delete.delay.ms",
                          key, checked->topic, checked->place->index));
        else
            vec_push(&outcome->faults,
                     ((struct fault){TEXT("%s", key), verdict->err == ERR_MISSING, verdict->why, checked}));
    }

    outcome->segments += is_intact;
    outcome->bytes += is_intact ? checked->segment.size : 0;
}

static void take_segments(struct verification *self, struct outcome *outcome)
{
    long long unread = 0;
    for (size_t i = 0; i < self->needed.count; i++)
        if (self->needed.items[i]->is_read)
            take_segment(self, self->needed.items[i], outcome);
        else
            unread++;

    if (unread)
        vec_push(&outcome->not_examined, TEXT("%lld more segments, as the store kept failing", unread));
}

static int by_key(const void *a, const void *b)
{
    return strcmp(((const struct fault *)a)->key, ((const struct fault *)b)->key);
}

static void judge(struct verification *self, struct outcome *outcome)
{
    const finding_list *refusals = &self->restore.node.findings.refusals;
    outcome->has_plan = refusals->count == 0;
    for (size_t i = 0; i < refusals->count; i++)
        vec_push(&outcome->not_examined, refusals->items[i]);
    for (size_t i = 0; i < self->findings.not_examined.count; i++)
        vec_push(&outcome->not_examined, self->findings.not_examined.items[i]);

    if (outcome->has_plan) {
        take_plan(self, outcome);
        take_segments(self, outcome);
    }
    sort_array(&outcome->faults, by_key);
    sort_array(&outcome->excluded, sort_by_text);

    if (outcome->faults.count)
        outcome->result = VERIFY_DAMAGED;
    else if (outcome->problems.count)
        outcome->result = VERIFY_INCOMPLETE;
    else
        outcome->result = outcome->not_examined.count ? VERIFY_NOT_EXAMINED : VERIFY_INTACT;
}

/* ---- JSON ---- */

static void put_fault(struct buf *json, const struct fault *fault)
{
    const struct checked_segment *checked = fault->checked;
    buf_printf(json, "{\"key\":");
    printable_put_json(json, str_of(fault->key));
    buf_printf(json, ",\"state\":\"%s\",\"error\":", fault->is_missing ? "missing" : "damaged");
    printable_put_json(json, str_of(fault->why));

    buf_printf(json, ",\"topic\":");
    printable_put_json(json, str_of(checked ? checked->topic : NULL));
    if (checked)
        buf_printf(json, ",\"partition\":%d,\"first_offset\":%lld,\"last_offset\":%lld}",
                   checked->place->index, (long long)checked->segment.base,
                   (long long)checked->segment.end - 1);
    else
        buf_printf(json, ",\"partition\":null,\"first_offset\":null,\"last_offset\":null}");
}

static void put_faults(struct table *table, const struct outcome *outcome)
{
    struct buf json = {0};
    buf_put_u8(&json, '[');
    for (size_t i = 0; i < outcome->faults.count; i++) {
        if (i > 0)
            buf_put_u8(&json, ',');
        put_fault(&json, &outcome->faults.items[i]);
    }
    buf_put_u8(&json, ']');

    table_json(table, (struct str){(char *)json.data, (int32_t)json.size});
    buf_free(&json);
}

static void print_json(struct verification *self, const struct outcome *outcome)
{
    const struct cut *cut = &self->draft.cut;
    const int64_t numbers[] = {cut->cut_ms,       self->restore.core.now_ms - cut->cut_ms,
                               outcome->topics,   cut->partition_count,
                               outcome->segments, outcome->bytes,
                               self->expired,     self->plans};
    struct table table = table_of(
        self->restore.node.args, "result cluster_id source_generation cut_ms cut_age_ms topics partitions "
                                 "segments bytes deleted_meanwhile plans objects problems not_examined notes "
                                 "excluded_topics");

    table_text(&table, str_of(result_names[outcome->result]));
    table_text(&table, str_of(outcome->has_plan ? cut->settings.image->cluster_id : NULL));
    table_text(&table, str_of(outcome->has_plan ? TEXT("%016llx", (unsigned long long)self->source.generation)
                                                : NULL));
    for (size_t i = 0; i < countof(numbers); i++)
        if (outcome->has_plan)
            table_int(&table, numbers[i]);
        else
            table_text(&table, STR_NULL);

    put_faults(&table, outcome);
    import_report_put_list(&table, &outcome->problems);
    import_report_put_list(&table, &outcome->not_examined);
    import_report_put_list(&table, &outcome->notes);
    import_report_put_list(&table, &outcome->excluded);
    table_print(&table);
}

/* ---- text ---- */

static void print_plan(const struct verification *self, const struct outcome *outcome)
{
    const struct cut *cut = &self->draft.cut;
    char time[TIME_TEXT];
    char age[SPAN_TEXT];
    char size[SIZE_TEXT];

    printf("Cluster %s, generation %016llx\n", terminal_name(cut->settings.image->cluster_id),
           (unsigned long long)self->source.generation);
    printf("  Cut       %s, %s before the check\n", restore_time_print(cut->cut_ms, time),
           span_print(self->restore.core.now_ms - cut->cut_ms, age));
    printf("  Topics    %lld\n", (long long)outcome->topics);
    printf("  Intact    %lld of %zu segments, with %s, and %zu checkpoints\n", (long long)outcome->segments,
           self->needed.count, size_print(outcome->bytes, size), self->source.set.checkpoints.count);
    if (self->expired)
        printf("  Deleted   %lld segments, by the running cluster during the check\n",
               (long long)self->expired);
}

static void print_fault(const struct fault *fault)
{
    const struct checked_segment *checked = fault->checked;
    printf("%s %s\n", fault->is_missing ? "MISSING" : "DAMAGED", terminal_name(fault->key));
    if (checked)
        printf("    topic %s, partition %d, offsets %lld to %lld\n", terminal_name(checked->topic),
               checked->place->index, (long long)checked->segment.base, (long long)checked->segment.end - 1);
    if (!fault->is_missing)
        printf("    %s\n", terminal_name(fault->why));
}

static void print_list(const char *title, const finding_list *list)
{
    if (list->count)
        printf("%s:\n", title);
    import_report_print_list(stdout, "  - ", list);
}

static void print_text(const struct verification *self, const struct outcome *outcome)
{
    static const char *const conclusions[] = {
        [VERIFY_INTACT] = "The backup is intact: all that a restore needs was read and checked.",
        [VERIFY_NOT_EXAMINED] = "NOT EXAMINED: it is not known whether the backup is intact.",
        [VERIFY_INCOMPLETE] = "The backup is INCOMPLETE: a restore would have the problems above.",
        [VERIFY_DAMAGED] =
            "The backup is DAMAGED. Put the objects above back, from a copy or an earlier version."};

    if (outcome->has_plan)
        print_plan(self, outcome);
    print_list("Not backed up", &outcome->excluded);
    print_list("Notes", &outcome->notes);

    for (size_t i = 0; i < outcome->faults.count; i++)
        print_fault(&outcome->faults.items[i]);
    print_list("Problems of a restore", &outcome->problems);
    if (outcome->has_plan) /* Otherwise the reasons go to stderr. */
        print_list("Not examined", &outcome->not_examined);
    printf("%s\n", conclusions[outcome->result]);
}

enum verify_result verify_report(struct verification *self)
{
    struct outcome outcome = {0};
    judge(self, &outcome);

    if (arg_json(self->restore.node.args))
        print_json(self, &outcome);
    else
        print_text(self, &outcome);
    fflush(stdout);
    import_report_print_list(stderr, "cairn: ", &self->restore.node.findings.refusals);

    vec_free(&outcome.faults);
    vec_free(&outcome.problems);
    vec_free(&outcome.notes);
    vec_free(&outcome.not_examined);
    vec_free(&outcome.excluded);
    return outcome.result;
}
