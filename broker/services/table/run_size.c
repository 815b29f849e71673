/*
 * run_size.c - which runs need little memory; see run.h.
 *
 * A commit waits for the store several times, so a thousand tables need many at once. A run counts as large
 * until it has fetched its records. If it is small then, it stays so, and another run may begin.
 */
#include "broker/services/table/run.h"

enum { SMALL_COPY_SIZE_MAX = 1 << 20, SMALL_UPSERT_ROWS_MAX = 100000 };

static bool is_large_upkeep(enum upkeep_kind kind)
{
    return kind != UPKEEP_NONE && kind != UPKEEP_EXPIRE_SNAPSHOTS;
}

/* A commit to an upsert table may merge parts of its key index, however few rows it has. */
static bool has_large_work(const struct table_run *run)
{
    const struct table_state *state = run->loaded ? run->loaded->state : NULL;
    if (!state)
        return false;

    return (state_has_upserts(state) && state_totals(state).rows > SMALL_UPSERT_ROWS_MAX) ||
           is_large_upkeep(commit_choose_upkeep(state, &run->tables->limits, &run->commit.ages));
}

void run_size_measure(struct table_run *run)
{
    verify(!run->is_small);
    run->is_small = !run->is_full && copy_size(&run->copy) <= SMALL_COPY_SIZE_MAX && !has_large_work(run);
    if (run->is_small)
        tables_on_room(run->tables);
}

bool run_size_defers(struct table_run *run, enum upkeep_kind kind)
{
    bool defers = run->is_small && is_large_upkeep(kind);
    run->table->has_more |= defers;
    return defers;
}
