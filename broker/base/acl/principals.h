/*
 * principals.h - on which resource patterns each principal has ACLs.
 *
 * The index goes by a principal's key, which has no type, so its sets are candidates, as in set.h. Copies of
 * it share a principal's entry until one of them changes that.
 *
 * PURE. Only the files of acl/ include this.
 */
#ifndef BROKER_ACL_PRINCIPALS_H
#define BROKER_ACL_PRINCIPALS_H

#include "broker/base/acl/acl.h"

struct user_group acl_group_of(struct str principal); /* Of one for which acl_principal_is_group() holds. */

static inline struct str acl_group_key(const struct user_group *group)
{
    return (struct str){(const char *)group->digest, USER_GROUP_SIZE};
}

/* A group's key is its digest, which is put into `room`. Any other is the name: "alice" of "User:alice". */
struct str acl_principal_key(struct str principal, struct user_group *room);

/* A principal's ACLs that differ only in the resource name and the host. */
struct acl_right {
    int8_t resource, pattern, operation, permission;
    struct map names; /* It maps a resource name to the number of those ACLs. */
};

struct acl_principal {
    int refs;
    VEC(struct acl_right) rights;
};

/* `principals` maps a key to its struct acl_principal. `change` is 1 for a new ACL, and -1 for a removed
 * one. */
void acl_principals_count(struct map *principals, const struct acl *acl, int change);
void acl_principals_copy(struct map *to, const struct map *from);
void acl_principals_free(struct map *principals);

#endif
