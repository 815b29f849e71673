/*
 * journal_replay.h - what a crash has left in a journal goes back into the logs; see journal.h.
 *
 * A replay only appends, and only batches that follow the log's last record: at its offset, and after its
 * leader epoch. So it never overwrites a record, or joins two histories. It takes the entries of a
 * partition's latest run, which begins anew after each truncation and with each new log. Entries without a
 * log, such as those of a deleted topic, are dropped.
 *
 * A torn last round was never confirmed. If a needed round is missing before an intact one, the journal is
 * corrupt, and any log of the directory may lack records.
 *
 * THREAD: several may replay at once, each into its own log.
 */
#ifndef STORAGE_JOURNAL_REPLAY_H
#define STORAGE_JOURNAL_REPLAY_H

#include "common/map.h"
#include "storage/journal_format.h"
#include "storage/plog.h"

struct journal_contents {
    struct file *file; /* NULL: there is no journal. */
    struct map runs;   /* From a struct journal_key to where its entries are. */
    bool is_corrupt;   /* Or it is missing, although it was in use. */
    bool has_doubt;    /* A sync may have failed, so the page cache can show records that the disk lacks. */
};

/* `dir` is the log directory. On an error `contents` is empty. */
NODISCARD enum err journal_read(struct disk *disk, const char *dir, struct journal_contents *contents);
void journal_contents_free(struct journal_contents *contents);

/*
 * A log's records before `end` were durable. Those that the journal lacks were so in their segments, where
 * damage is therefore no torn write. Returns where they end, for plog_how.durable_end.
 */
int64_t journal_durable_end(const struct journal_contents *contents, struct journal_key key, int64_t end);

/* The partition's latest run in this journal; 0: it has no entries. */
uint64_t journal_latest_run(const struct journal_contents *contents, struct journal_key key);

/* The log was just opened, and not as a clean one. The records that it gets are not flushed. */
NODISCARD enum err journal_replay(const struct journal_contents *contents, struct journal_key key,
                                  struct plog *log);

#endif
