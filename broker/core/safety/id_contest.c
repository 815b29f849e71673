/* id_contest.c - see id_contest.h. */
#include "broker/core/safety/id_contest.h"

#include "common/bugs.h"
#include "common/check.h"

/* A new challenger takes the entry that was used least recently. */
static struct contest_challenger *find_challenger(struct id_contest *contest,
                                                  const struct contest_fetch *fetch)
{
    struct contest_challenger *oldest = &contest->challengers[0];
    for (int i = 0; i < CONTEST_CHALLENGERS_MAX; i++) {
        struct contest_challenger *challenger = &contest->challengers[i];
        if (uuid_eq(challenger->process, fetch->process))
            return challenger;
        if (challenger->last_ms < oldest->last_ms)
            oldest = challenger;
    }

    *oldest = (struct contest_challenger){.process = fetch->process,
                                          .first_ms = fetch->now_ms,
                                          .overlap_ms = fetch->now_ms,
                                          .holder_fetches = contest->fetches};
    return oldest;
}

static enum contest_verdict accept(struct id_contest *contest, const struct contest_fetch *fetch)
{
    bool is_new = !uuid_eq(contest->holder, fetch->process);
    contest->is_held = true;
    contest->holder = fetch->process;
    contest->rank = fetch->rank;
    contest->fetched_ms = fetch->now_ms;
    contest->fetches++;

    /* What the last holder has proved says nothing about this one. */
    for (int i = 0; is_new && i < CONTEST_CHALLENGERS_MAX; i++) {
        contest->challengers[i].rounds = 0;
        contest->challengers[i].overlap_ms = fetch->now_ms;
        contest->challengers[i].holder_fetches = contest->fetches;
    }
    return CONTEST_ACCEPT;
}

enum contest_verdict id_contest_on_fetch(struct id_contest *contest, const struct contest_fetch *fetch)
{
    verify(!uuid_is_zero(fetch->process));
    if (uuid_eq(contest->holder, fetch->process) || has_bug(BUG_CLONE_ADMITTED))
        return accept(contest, fetch);

    struct contest_challenger *challenger = find_challenger(contest, fetch);
    challenger->last_ms = fetch->now_ms;

    bool is_kept = contest->is_held || challenger->rounds > 0;
    bool is_taken = is_kept && fetch->now_ms - contest->fetched_ms < fetch->silence_ms;
    if (!is_taken && fetch->now_ms - challenger->first_ms < fetch->delay_ms)
        return CONTEST_WAIT;
    if (!is_taken || fetch->rank > contest->rank)
        return accept(contest, fetch);

    challenger->rounds +=
        challenger->rounds < CONTEST_ROUNDS && challenger->holder_fetches != contest->fetches;
    challenger->holder_fetches = contest->fetches;

    bool both_run =
        challenger->rounds >= CONTEST_ROUNDS && contest->fetched_ms - challenger->overlap_ms >= CONTEST_MS;
    return both_run ? CONTEST_REFUSE : CONTEST_WAIT;
}
