/* run_drop.c - the run of a table that is dropping; see run.h. */
#include "broker/services/table/run.h"

#include "common/marks.h"

static void log_drop(const struct table_run *run, enum log_level level, const char *message)
{
    log_event(&run->tables->runtime->logger, level, "table", message, "topic=%.*s",
              STR_ARG(table_name_of(run->tables->view->image, &run->access.record)));
}

static void cancel(struct table_run *run, const char *message)
{
    log_drop(run, LOG_WARN, message);
    run_ask_controller(run, &(struct update_table_request){.is_dropped = true, .is_cancelled = true});
}

/* The files of a table that another copy of the cluster writes are left to that one. */
static void delete_objects(struct job *job)
{
    struct table_run *run = container_of(job, struct table_run, job);
    bool is_published = false;

    run->err = objects_examine(&run->access, &is_published);
    if (!run->err || (run->err == ERR_EXISTS && run->access.record.was_inherited)) {
        run->access.why.size = 0;
        run->err = objects_delete_all(&run->access);
    }
}

static void on_deleted(struct job *job)
{
    struct table_run *run = container_of(job, struct table_run, job);
    bool is_foreign = run->err == ERR_EXISTS;
    if (is_foreign) {
        run->err = OK;
        run->access.why.size = 0;
    }
    if (run_ends_after_job(run))
        return;

    if (run->access.is_shared) {
        cancel(run,
               "cancelling the drop of a table: another copy of the cluster has used the store. If that copy "
               "is gone for good, drop it again");
        return;
    }

    if (is_foreign)
        log_drop(run, LOG_WARN, "dropped a table, and left its files to another copy of the cluster");
    else
        log_drop(run, LOG_INFO, "deleted the files of a dropped table");
    mark_reached("tables", "the files of a dropped table are deleted");
    run_ask_controller(run, &(struct update_table_request){.is_dropped = true});
}

void run_drop(struct table_run *run)
{
    if (run_ends_without_claim(run))
        return;
    if (claim_verdict_on(run->tables, &run->access.record) == CLAIM_FORBIDS) {
        cancel(run, "cancelling the drop of a table: another copy of the cluster still uses the store");
        return;
    }

    run->step = RUN_DELETING;
    run_submit(run, delete_objects, on_deleted);
}
