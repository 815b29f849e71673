/*
 * mixed_commits.h - several clients commit one group's offset, inside and outside transactions, and read it.
 *
 *   G8  of the commits that count, the one that reached the coordinator last is read, under every coordinator
 *
 * As in Kafka, a transactional commit has its place at TxnOffsetCommit, and counts from EndTxn on. Each
 * commit has an offset of its own, and the checker knows only what the clients have sent and were told.
 *
 * With `group-admin`, OffsetDelete and DeleteGroups are commits of no offset. With `busy-topics` several
 * topics have the name in turn. Each has its own order of commits, and gets no offset that was committed for
 * another.
 */
#ifndef TESTS_SIM_MIXED_COMMITS_H
#define TESTS_SIM_MIXED_COMMITS_H

#include "tests/sim/client.h"

#define MIXED_GROUP "mixed"

extern const struct role committer_role;

enum mixed_kind { MIXED_COMMIT, MIXED_DELETE_OFFSET, MIXED_DELETE_GROUP };

/* Returns the commit's number, which is also the offset to commit. */
int64_t mixed_commits_send(struct world *world, enum mixed_kind kind, int32_t node);
void mixed_commits_placed(struct world *world, int64_t number);  /* The coordinator has answered it. */
void mixed_commits_allow(struct world *world, int64_t number);   /* From here on it may count. */
void mixed_commits_counted(struct world *world, int64_t number); /* From here on it does. */
void mixed_commits_read(struct client *client, int32_t node);
void mixed_commits_free(struct world *world);

/* The partition that has the key's coordinator, by the committed metadata. NULL: there is no such topic. */
const struct meta_partition *mixed_commits_partition(const struct world *world, const char *topic,
                                                     const char *key);

#endif
