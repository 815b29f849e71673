/* user_groups.c - see user_groups.h. */
#include "common/user_groups.h"

#include "common/check.h"
#include "common/crypto.h"
#include "common/mem.h"

_Static_assert(sizeof(struct user_group) == USER_GROUP_SIZE, "groups are sent as they lie in memory");

struct user_group user_group_of(struct str name)
{
    uint8_t digest[DIGEST_MAX];
    struct user_group group;

    digest_of(DIGEST_SHA256, name.data, (size_t)name.size, digest);
    memcpy(group.digest, digest, sizeof group.digest);
    return group;
}

static int compare(const struct user_group *one, const struct user_group *other)
{
    return memcmp(one->digest, other->digest, USER_GROUP_SIZE);
}

static size_t size_of(struct user_groups groups)
{
    return (size_t)groups.count * USER_GROUP_SIZE;
}

/* The number of groups that come before this one. */
static int32_t index_of(struct user_groups groups, const struct user_group *group)
{
    int32_t low = 0, high = groups.count;

    while (low < high) {
        int32_t middle = (low + high) / 2;
        if (compare(&groups.items[middle], group) < 0)
            low = middle + 1;
        else
            high = middle;
    }
    return low;
}

bool user_groups_has(struct user_groups groups, const struct user_group *group)
{
    int32_t index = index_of(groups, group);
    return index < groups.count && compare(&groups.items[index], group) == 0;
}

bool user_groups_eq(struct user_groups one, struct user_groups other)
{
    return one.count == other.count && (one.count == 0 || memcmp(one.items, other.items, size_of(one)) == 0);
}

bool user_groups_read(struct bytes bytes, struct user_groups *groups)
{
    *groups = (struct user_groups){0};
    if (bytes.size <= 0)
        return true;

    struct user_groups read = {(const struct user_group *)bytes.data, bytes.size / USER_GROUP_SIZE};
    if (bytes.size % USER_GROUP_SIZE != 0 || read.count > USER_GROUPS_MAX)
        return false;
    for (int32_t i = 1; i < read.count; i++)
        if (compare(&read.items[i - 1], &read.items[i]) >= 0)
            return false;

    *groups = read;
    return true;
}

struct user_groups user_groups_copy(struct arena *arena, struct user_groups groups)
{
    if (groups.count > 0)
        groups.items = memcpy(arena_alloc(arena, size_of(groups)), groups.items, size_of(groups));
    return groups;
}

void user_groups_set(struct user_groups *owned, struct user_groups groups)
{
    struct user_groups copy = {.count = groups.count};

    if (groups.count > 0)
        copy.items = memcpy(mem_alloc(size_of(groups)), groups.items, size_of(groups));
    user_groups_free(owned);
    *owned = copy;
}

void user_groups_free(struct user_groups *owned)
{
    mem_free((void *)(uintptr_t)owned->items);
    *owned = (struct user_groups){0};
}

void user_group_list_set(struct user_group_list *list, struct user_groups groups)
{
    verify(groups.count >= 0 && groups.count <= USER_GROUPS_MAX);

    list->count = groups.count;
    if (groups.count > 0)
        memcpy(list->items, groups.items, size_of(groups));
}

bool user_group_list_add(struct user_group_list *list, struct str name)
{
    struct user_group group = user_group_of(name);
    if (user_groups_has(user_groups_of(list), &group))
        return true;
    if (list->count == USER_GROUPS_MAX)
        return false;

    int32_t index = index_of(user_groups_of(list), &group);
    memmove(list->items + index + 1, list->items + index, (size_t)(list->count - index) * sizeof group);
    list->items[index] = group;
    list->count++;
    return true;
}
