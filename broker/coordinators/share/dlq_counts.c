/* dlq_counts.c - see dlq_counts.h. */
#include "broker/coordinators/share/dlq_counts.h"

struct count_report {
    struct job job;
    struct coordinators *control;
    char *group;
    struct dlq_counts added;
};

struct dlq_counts *dlq_counts_of(struct coordinators *coordinators, struct str group)
{
    struct dlq_counts *counts = map_get_str(&coordinators->dlq_counts, group);
    if (counts)
        return counts;

    struct str other;
    for (size_t at = 0; map_next_key(&coordinators->dlq_counts, &at, &other, &counts);)
        if (!counts->failing &&
            str_empty(str_of(group_setting(coordinators->settings, other, DLQ_TOPIC_NAME))))
            mem_free(map_remove_str(&coordinators->dlq_counts, other));

    counts = mem_zalloc(sizeof *counts);
    map_put_str(&coordinators->dlq_counts, group, counts);
    return counts;
}

static void on_report(struct job *job)
{
    struct count_report *report = container_of(job, struct count_report, job);
    if (!report->control->loop->loops->closing) {
        struct dlq_counts *counts = dlq_counts_of(report->control, str_of(report->group));
        counts->records += report->added.records;
        counts->requests += report->added.requests;
        counts->failures += report->added.failures;
        counts->failing += report->added.failing;
        if (report->added.cause[0])
            memcpy(counts->cause, report->added.cause, sizeof counts->cause);
    }

    mem_free(report->group);
    mem_free(report);
}

void dlq_count(struct coordinators *coordinators, struct str group, struct dlq_counts added)
{
    struct loop *loop = coordinators->loop;
    struct count_report *report = mem_alloc(sizeof *report);
    *report = (struct count_report){
        {.done = on_report}, loop->loops->control.coordinators, mem_copy_str(group), added};
    loop_run(loop, CONTROL_LOOP, &report->job);
}

const char *dlq_fault(const struct coordinators *control, struct str group)
{
    struct str name = str_of(image_config(control->settings->image, RESOURCE_GROUP, group, DLQ_TOPIC_NAME));
    const struct dlq_counts *counts = map_get_str(&control->dlq_counts, group);
    if (str_empty(name))
        return NULL;

    const char *fault = dead_letter_topic_fault(control->settings, name);
    return !fault && counts && counts->failing > 0 ? counts->cause : fault;
}
