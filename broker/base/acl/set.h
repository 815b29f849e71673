/*
 * set.h - the ACLs of one resource pattern, and finding those of a principal among them.
 *
 * A small set is scanned. A large one has an index, in which ACLs with the same hash form a ring: one ring
 * for each principal's key, and one for each key and IPv4 address. A key's ACLs for all other hosts, which
 * are *, subnets and IPv6 addresses, share a ring, because they do not match by their text.
 *
 * principals.h has the keys.
 *
 * A search therefore yields candidates, and the caller compares each with what it looks for.
 *
 * PURE. Only the files of acl/ include this.
 */
#ifndef BROKER_ACL_SET_H
#define BROKER_ACL_SET_H

#include "broker/base/acl/acl.h"

enum { ACL_SET_SCANNED_MAX = 8 }; /* A set with more ACLs has an index. */

struct acl_set *acl_set_new(struct str name);
struct acl_set *acl_set_copy(const struct acl_set *set);
void acl_set_unref(struct acl_set *set);

bool acl_set_has(const struct acl_set *set, const struct acl *acl);
bool acl_set_may_have_groups(const struct acl_set *set); /* false: none of its ACLs is for a group. */
/* The set must have one reference, and must not have the ACL. Its texts are copied. */
void acl_set_add(struct acl_set *set, const struct acl *acl);
/* The set must have one reference and the ACL. In a large set, the last ACL takes its place. */
void acl_set_remove(struct acl_set *set, const struct acl *acl);

/* Of a group's ACL in a set with `has_group_digests`. The digest lies behind the ACL's texts. */
static inline const struct user_group *acl_stored_group(const struct acl *acl)
{
    return (const struct user_group *)(acl->host.data + acl->host.size);
}

struct acl_search {
    const struct acl_set *set;
    const struct acl_link *ring; /* NULL: all ACLs of the set are candidates. */
    int32_t first, next;         /* These are positions in the set's list. `next` is -1 at the end. */
};

/*
 * The candidates include the ACLs of all principals with this key and exactly this host. A null `host` means
 * any host, and with a null `key` all ACLs are candidates.
 */
struct acl_search acl_set_search(const struct acl_set *set, struct str key, struct str host);
const struct acl *acl_search_next(struct acl_search *search); /* It returns NULL at the end. */

#endif
