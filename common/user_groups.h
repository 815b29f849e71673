/*
 * user_groups.h - the groups that an identity provider has named for a user, for ACLs with Group:NAME.
 *
 * A group is the first 16 bytes of its name's SHA-256, so that the most groups fit into a session token that
 * passes a proxy's limit of 8 KB. They ascend, and none is repeated. Nodes send these bytes to each other.
 *
 * Losing a group lifts its DENY. So whatever cannot carry all of a user's groups must fail.
 *
 * PURE.
 */
#ifndef COMMON_USER_GROUPS_H
#define COMMON_USER_GROUPS_H

#include "common/arena.h"

enum { USER_GROUPS_MAX = 256, USER_GROUP_SIZE = 16 };

struct user_group {
    uint8_t digest[USER_GROUP_SIZE];
};

/* It borrows its items, unless user_groups_set() has filled it. All zero is no groups. */
struct user_groups {
    const struct user_group *items;
    int32_t count;
};

/* It holds its items, and can be assigned. All zero is no groups. */
struct user_group_list {
    int32_t count;
    struct user_group items[USER_GROUPS_MAX];
};

struct user_group user_group_of(struct str name);
bool user_groups_has(struct user_groups groups, const struct user_group *group);
bool user_groups_eq(struct user_groups one, struct user_groups other);

static inline struct bytes user_groups_bytes(struct user_groups groups)
{
    return (struct bytes){(const uint8_t *)groups.items, groups.count * USER_GROUP_SIZE};
}

/* The reverse, which borrows the bytes. false: they are too many, cut short or out of order. */
NODISCARD bool user_groups_read(struct bytes bytes, struct user_groups *groups);

struct user_groups user_groups_copy(struct arena *arena, struct user_groups groups);
void user_groups_set(struct user_groups *owned, struct user_groups groups); /* Replaces it with a copy. */
void user_groups_free(struct user_groups *owned);

static inline struct user_groups user_groups_of(const struct user_group_list *list)
{
    return (struct user_groups){list->items, list->count};
}

void user_group_list_set(struct user_group_list *list, struct user_groups groups);
NODISCARD bool user_group_list_add(struct user_group_list *list, struct str name); /* false: it is full. */

#endif
