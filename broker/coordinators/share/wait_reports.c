/* wait_reports.c - see wait_reports.h. */
#include "broker/coordinators/share/wait_reports.h"

static struct share_id copy_id(struct share_id id)
{
    id.group = str_of(mem_copy_str(id.group));
    return id;
}

static void free_id(struct share_id id)
{
    mem_free((char *)(uintptr_t)id.group.data);
}

/* NULL: the node is closing. */
static struct wait_reports *reports_of(struct coordinators *control)
{
    if (control->loop->loops->closing)
        return NULL;
    if (!control->wait_reports)
        control->wait_reports = mem_zalloc(sizeof *control->wait_reports);
    return control->wait_reports;
}

/* ---- figures ---- */

static void on_begin(struct job *job)
{
    struct wait_report *report = container_of(job, struct wait_report, begin);
    struct wait_reports *reports = reports_of(report->control);
    uint8_t key[SHARE_KEY_MAX];

    if (reports)
        map_put(&reports->by_key, key, share_map_key(report->id, key), report);
}

/* A partition that has moved to another loop may have a newer report already. */
static void on_end(struct job *job)
{
    struct wait_report *report = container_of(job, struct wait_report, end);
    uint8_t key[SHARE_KEY_MAX];

    if (wait_report_find(report->control, report->id) == report)
        map_remove(&report->control->wait_reports->by_key, key, share_map_key(report->id, key));
    free_id(report->id);
    mem_free(report);
}

struct wait_report *wait_report_begin(struct coordinators *coordinators, struct share_id id)
{
    struct wait_report *report = mem_alloc(sizeof *report);
    *report = (struct wait_report){.id = copy_id(id),
                                   .next_due_ms = -1,
                                   .due_since_ms = -1,
                                   .control = coordinators->loop->loops->control.coordinators,
                                   .begin.done = on_begin,
                                   .end.done = on_end};

    loop_run(coordinators->loop, CONTROL_LOOP, &report->begin);
    return report;
}

void wait_report_set(struct wait_report *report, struct share_figures figures)
{
    report->next_due_ms = figures.next_due_ms;
    report->due_since_ms = figures.due_since_ms;
    report->lag_offset = figures.lag_offset;
    report->is_at_limit = figures.is_at_limit;
    report->waiting = figures.waiting;
}

void wait_report_end(struct coordinators *coordinators, struct wait_report *report)
{
    loop_run(coordinators->loop, CONTROL_LOOP, &report->end);
}

struct share_figures wait_report_figures(const struct wait_report *report)
{
    return (struct share_figures){.waiting = report->waiting,
                                  .next_due_ms = report->next_due_ms,
                                  .due_since_ms = report->due_since_ms,
                                  .lag_offset = report->lag_offset,
                                  .is_at_limit = report->is_at_limit};
}

const struct wait_report *wait_report_find(const struct coordinators *control, struct share_id id)
{
    uint8_t key[SHARE_KEY_MAX];
    return control->wait_reports ? map_get(&control->wait_reports->by_key, key, share_map_key(id, key))
                                 : NULL;
}

/* ---- losses ---- */

struct loss_message {
    struct job job;
    struct coordinators *control;
    struct wait_loss loss;
};

/* The list is ordered by time, so the oldest entry makes room. It takes the id of `loss`. */
static void add_loss(struct wait_reports *reports, struct wait_loss loss)
{
    reports->deleted_total += loss.records;

    for (size_t i = reports->losses.count; i-- > 0;) {
        const struct wait_loss *known = &reports->losses.items[i];
        bool is_same = known->id.partition == loss.id.partition &&
                       uuid_eq(known->id.topic_id, loss.id.topic_id) &&
                       str_eq(known->id.group, loss.id.group);
        if (is_same && loss.at_ms - known->at_ms < WAIT_LOSS_KEPT_MS)
            loss.records += known->records;

        if (is_same || (i == 0 && reports->losses.count == WAIT_LOSSES_MAX)) {
            free_id(known->id);
            vec_remove(&reports->losses, i);
        }
    }
    vec_push(&reports->losses, loss);
}

static void on_loss(struct job *job)
{
    struct loss_message *message = container_of(job, struct loss_message, job);
    struct wait_reports *reports = reports_of(message->control);

    if (reports) {
        message->loss.at_ms = env_now(message->control->env);
        add_loss(reports, message->loss);
    } else {
        free_id(message->loss.id);
    }
    mem_free(message);
}

void wait_report_loss(struct coordinators *coordinators, struct share_id id, int64_t records)
{
    struct loss_message *message = mem_alloc(sizeof *message);
    *message = (struct loss_message){.job.done = on_loss,
                                     .control = coordinators->loop->loops->control.coordinators,
                                     .loss = {.id = copy_id(id), .records = records}};
    loop_run(coordinators->loop, CONTROL_LOOP, &message->job);
}

void wait_reports_free(struct coordinators *control)
{
    struct wait_reports *reports = control->wait_reports;
    if (!reports)
        return;

    for (size_t i = 0; i < reports->losses.count; i++)
        free_id(reports->losses.items[i].id);
    vec_free(&reports->losses);
    map_free(&reports->by_key);
    mem_free(reports);
    control->wait_reports = NULL;
}
