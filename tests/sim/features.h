/*
 * features.h - the features that a swarm's seeds draw independently, and the count of the pairs that they
 * ran.
 *
 * WHY. Features break where they meet. A plan only makes a feature possible, so a seed counts for it when a
 * client or a checker has seen it take effect: see world_exercise().
 */
#ifndef TESTS_SIM_FEATURES_H
#define TESTS_SIM_FEATURES_H

#include "common/buf.h"
#include "common/prng.h"

enum sim_feature {
    WITH_TRANSACTIONS,
    WITH_GROUPS,
    WITH_SHARE_GROUPS,
    WITH_DEAD_LETTERS,
    WITH_COMPACTION,
    WITH_TOMBSTONES,
    WITH_RETENTION,
    WITH_DELETE_RECORDS,
    WITH_TOPIC_DELETION,
    WITH_REASSIGNMENT,
    WITH_THROTTLES,
    WITH_DISKS,
    WITH_FULL_DISKS,
    WITH_BIT_ROT,
    WITH_TIERS,
    WITH_MIRROR,
    WITH_MIRRORED_OFFSETS,
    WITH_PROMOTION,
    WITH_LOOPS,
    WITH_BLOCKED_LOOP,
    WITH_ACKS_1,
    WITH_FETCH_SESSIONS,
    WITH_FOLLOWER_FETCHING,
    WITH_UNCLEAN_ELECTIONS,
    WITH_SCHEMAS,
    WITH_BALANCER,
    WITH_BACKUP,
    WITH_WRONG_VOLUMES,
    WITH_CLONED_NODE,
    WITH_DIFFERING_FILE,
    WITH_WRONG_CLOCK,
    WITH_AIMED_FAULTS,
    WITH_MIXED_COMMITS,
    WITH_DEGRADED_MOVES,
    WITH_UNDONE_CHANGES,
    WITH_SCRIPTED_FAULTS,
    WITH_CLEAN_SHUTDOWNS,
    WITH_LARGE_IMAGES,
    WITH_UNDELETE,
    WITH_SHARE_WAITS,
    WITH_TABLES,
    WITH_ORDINARY,
    WITH_DURABLE,
    WITH_CACHING_CHANGES,
    WITH_VERSION_CHANGES,
    WITH_BUSY_TOPICS,
    WITH_GROUP_ADMIN,
    WITH_INTERRUPTED_COMMITS,
    WITH_RARE_PATHS,
    WITH_DISK_ERRORS,
    WITH_LOST_FILES,
    WITH_ODD_REQUESTS,
    WITH_TINY_CLEANER,
    WITH_FAULTY_SOURCE,
    WITH_LOST_OBJECTS,
    WITH_BACKUP_READS,
    WITH_BROKEN_LOGS,
    WITH_LOST_TAILS,
    WITH_REWRITTEN_BATCHES,
    WITH_GUARDS,
    WITH_UPSERTS,
    WITH_TABLE_SCHEMAS,
    WITH_CLOSED_CONNECTIONS,
    SIM_FEATURES,
};

#define FEATURE_BIT(feature) ((uint64_t)1 << (feature))

/*
 * Returns a set of FEATURE_BIT(). The variable FEATURES overrides the draw: "tiers,-mirror" gives every seed
 * the first and none the second, and "only,tiers" leaves out all that are not named.
 */
uint64_t features_draw(struct prng *prng);
uint64_t features_named(const char *list); /* An unknown name ends the process. */
void features_print(uint64_t features, struct buf *out);

struct feature_pairs {
    int seeds[SIM_FEATURES][SIM_FEATURES];
};

void feature_pairs_add(struct feature_pairs *pairs, uint64_t exercised);
void feature_pairs_print(const struct feature_pairs *pairs);

#endif
