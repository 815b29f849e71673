/* group_lookup.h - finding and describing a group of any type. */
#ifndef BROKER_API_COMMON_GROUP_LOOKUP_H
#define BROKER_API_COMMON_GROUP_LOOKUP_H

#include "broker/front/api/common/api_common.h"

struct group;
struct groups;
struct partition_set;

enum { GROUP_ID_MAX = 1024 }; /* Each record about a group, a member or an offset has it. */
struct str rebalance_history(const struct group *group, struct request *request);
/* The shard that looks after this group, or why there is none here. */
int16_t find_groups(struct api_common *common, struct str group_id, struct groups **groups);
/* The same for a request that rejects an empty id. Such a group can have offsets, but no members. */
int16_t find_groups_unless_empty(struct api_common *common, struct str group_id, struct groups **groups);
/* The same for a type of groups that the whole cluster has to know first, see group_type(). */
int16_t find_groups_of(struct api_common *common, const char *type, struct str group_id,
                       struct groups **groups);
/* Before any change of a share group's ledgers, also their removal: an earlier attempt to create it may have
 * failed. */
void create_ledger_topic(struct api_common *common);
struct found_group {
    const struct group *group; /* NULL: it cannot be described, and why: */
    int16_t error;
    struct str why;
};
struct found_group find_described(struct request *request, const char *type, struct str group_id);
/* As an array of what is said of a topic in answers: several types have the same shape, and so it yields
 * none. */
void *name_partitions(const struct api_common *common, const struct partition_set *set, struct arena *arena,
                      int32_t *count);

#endif
