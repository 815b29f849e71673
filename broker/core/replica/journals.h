/* journals.h - what journaling.c, which queues appends, shares with journals.c; see journaling.h. */
#ifndef BROKER_REPLICA_JOURNALS_H
#define BROKER_REPLICA_JOURNALS_H

#include "broker/core/replica/replicas.h"
#include "broker/core/replica/sync_times.h"
#include "storage/journal.h"

struct journal_queue { /* Of one loop, for one log directory. */
    struct job job;
    struct dir_journal *journal;
    int loop;
    struct buf entries; /* For the next write. */
    struct journal_write write;
    int64_t began_ns; /* When that write was handed in. */
    bool is_writing;
    bool was_used;    /* Since the last journals_trim(). */
    int64_t retry_ms; /* A write has failed, and nothing is queued before this time. */
};

struct dir_journal {
    struct journal journal;
    struct replicas *replicas;
    struct journal_contents left; /* By a crash, until every log has had its replay. */
    bool awaits_replay;
    uint32_t left_file;     /* The number of that file; 0: there was none. */
    _Atomic bool is_usable; /* That is over, and cairn.version allows a journal. */
    struct journal_queue *queues[DATA_LOOPS_MAX + 1];

    struct sync_times syncs;
    bool is_unsupported; /* The file system allows no journal, and that is logged. */

    _Atomic uint32_t erasable_file; /* The number of the last file that had deleted records. */
    int64_t erase_ms;               /* When that file is due; 0: there is none. */

    struct job retirement;
    bool is_retiring;
    _Atomic bool is_bypassed; /* A file that was in use is being removed. */
    enum err retirement_err;
};

#endif
