/* aside_rule.c - see aside_rule.h. */
#include "broker/core/replica/aside_rule.h"

#include "common/bugs.h"

/* May the partition's history have lost records of this epoch? */
static bool precedes_unclean(int32_t epoch, int32_t unclean_epoch)
{
    return unclean_epoch > 0 && epoch < unclean_epoch;
}

enum aside_verdict aside_judge_truncation(const struct aside_facts *facts)
{
    if (facts->first_offset >= facts->end_offset)
        return VERDICT_ERASE;

    /* In the same history, retention or DeleteRecords has removed these very records from the leader. */
    if (facts->is_passed) {
        bool is_same_history =
            facts->is_in_sync || !precedes_unclean(facts->last_epoch, facts->unclean_epoch);
        return is_same_history ? VERDICT_ERASE : VERDICT_LOST;
    }

    bool is_committed = facts->first_offset < facts->high_watermark;
    if (facts->is_in_sync && !is_committed)
        return facts->has_appended ? VERDICT_ERASE : VERDICT_UNCOMMITTED;
    if (facts->is_in_sync || precedes_unclean(facts->first_epoch, facts->unclean_epoch))
        return VERDICT_LOST;
    if (!is_committed && !has_bug(BUG_UNCOMMITTED_IS_LOST))
        return VERDICT_UNCOMMITTED;

    /* A leader that compaction has left no record of an epoch makes a follower fetch that part again. */
    return facts->may_have_gaps ? VERDICT_COMPARE : VERDICT_LOST;
}

/* The last committed record is not in the log, or a later leader's stands in its place. */
static bool lacks_committed(const struct aside_manifest *former, const struct plog *log)
{
    if (former->high_watermark <= former->first_offset)
        return false;
    return log->end_offset < former->high_watermark ||
           (former->committed_epoch >= 0 &&
            epochs_at(&log->epochs, former->high_watermark - 1) > former->committed_epoch);
}

/*
 * Logs that agree on the epoch of a record agree on all before it. A compacted log that was fetched again
 * proves nothing, since its epochs seem to begin at their first remaining records.
 */
static bool has_last_record(const struct aside_manifest *former, const struct plog *log)
{
    return former->end_offset >= 0 && former->last_epoch >= 0 && log->end_offset >= former->end_offset &&
           !log->config.compact && epochs_at(&log->epochs, former->end_offset - 1) == former->last_epoch;
}

bool aside_is_missed(const struct aside_manifest *former, const struct plog *log, int32_t unclean_epoch)
{
    if (former->end_offset == former->first_offset)
        return false;
    if (log && lacks_committed(former, log))
        return true;
    return precedes_unclean(former->last_epoch, unclean_epoch) && !(log && has_last_record(former, log));
}
