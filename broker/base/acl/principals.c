/* principals.c - see principals.h. */
#include "broker/base/acl/principals.h"

#include "common/check.h"

#define GROUP_TYPE "Group:"

/* ---- names ---- */

bool acl_principal_is_group(struct str principal)
{
    return str_take_prefix(&principal, GROUP_TYPE) && principal.size > 0 && !str_is(principal, "*");
}

static bool may_be_anybody(struct str principal)
{
    return str_is(principal, "User:*") || acl_principal_is_group(principal);
}

bool acl_principals_overlap(struct str one, struct str other)
{
    return str_eq(one, other) || may_be_anybody(one) || may_be_anybody(other);
}

struct user_group acl_group_of(struct str principal)
{
    return user_group_of(str_after(principal, STR(GROUP_TYPE).size));
}

struct str acl_principal_key(struct str principal, struct user_group *room)
{
    if (acl_principal_is_group(principal)) {
        *room = acl_group_of(principal);
        return acl_group_key(room);
    }

    const char *colon = principal.size > 0 ? memchr(principal.data, ':', (size_t)principal.size) : NULL;
    return colon ? str_after(principal, (int32_t)(colon - principal.data) + 1) : principal;
}

/* ---- the index ---- */

static void copy_entries(struct map *to, const struct map *from)
{
    struct str key;
    void *value;
    for (size_t at = 0; map_next_key(from, &at, &key, &value);)
        map_put_str(to, key, value);
}

static void unref(struct acl_principal *principal)
{
    if (--principal->refs > 0)
        return;

    for (size_t i = 0; i < principal->rights.count; i++)
        map_free(&principal->rights.items[i].names);
    vec_free(&principal->rights);
    mem_free(principal);
}

/* Returns an entry that no copy of the index shares. */
static struct acl_principal *own_entry(struct map *principals, struct str name)
{
    struct acl_principal *shared = map_get_str(principals, name);
    if (shared && shared->refs == 1)
        return shared;

    struct acl_principal *own = mem_zalloc(sizeof *own);
    own->refs = 1;
    for (size_t i = 0; shared && i < shared->rights.count; i++) {
        struct acl_right right = shared->rights.items[i];
        right.names = (struct map){0};
        copy_entries(&right.names, &shared->rights.items[i].names);
        vec_push(&own->rights, right);
    }

    map_put_str(principals, name, own);
    if (shared)
        unref(shared);
    return own;
}

static struct acl_right *right_of(struct acl_principal *principal, const struct acl *acl)
{
    for (size_t i = 0; i < principal->rights.count; i++) {
        struct acl_right *right = &principal->rights.items[i];
        if (right->resource == acl->resource && right->pattern == acl->pattern &&
            right->operation == acl->operation && right->permission == acl->permission)
            return right;
    }

    vec_push(&principal->rights, ((struct acl_right){.resource = acl->resource,
                                                     .pattern = acl->pattern,
                                                     .operation = acl->operation,
                                                     .permission = acl->permission}));
    return &vec_last(&principal->rights);
}

void acl_principals_count(struct map *principals, const struct acl *acl, int change)
{
    struct user_group group;
    struct str key = acl_principal_key(acl->principal, &group);
    struct acl_principal *principal = own_entry(principals, key);
    struct acl_right *right = right_of(principal, acl);
    intptr_t count = (intptr_t)map_get_str(&right->names, acl->name) + change;
    verify(change == 1 || change == -1);
    verify(count >= 0);

    if (count > 0)
        map_put_str(&right->names, acl->name, (void *)count);
    else
        map_remove_str(&right->names, acl->name);

    if (right->names.count == 0) {
        size_t at = (size_t)(right - principal->rights.items);
        map_free(&right->names);
        vec_remove(&principal->rights, at);
    }
    if (principal->rights.count == 0)
        unref(map_remove_str(principals, key));
}

void acl_principals_copy(struct map *to, const struct map *from)
{
    struct acl_principal *principal;
    copy_entries(to, from);
    for (size_t at = 0; map_next(to, &at, &principal);)
        principal->refs++;
}

void acl_principals_free(struct map *principals)
{
    struct acl_principal *principal;
    for (size_t at = 0; map_next(principals, &at, &principal);)
        unref(principal);
    map_free(principals);
}
