/*
 * acl_plan.h - which ACLs a mirror adds here and removes, given those of its source.
 *
 * A PATTERN is a prefixed or wildcard ACL. These rules hold after every single change of a plan:
 *
 *   - Nobody's rights on a promoted topic change. A pattern that would change them is not added, and one that
 *     is removed leaves a literal ACL on the topic.
 *   - An ALLOW comes after every DENY of the source that limits it, narrowed to the names that both cover.
 *     Where the first rule forbids such a DENY, the ALLOW becomes literal ACLs on the topics that exist.
 *   - A new pattern on topics covers only names that the mirror selects, and no local topic. Otherwise each
 *     mirrored topic under it gets a literal ACL.
 *   - Whatever the settings are, a copy stays while the source has the ACL and clients here may depend on it.
 *   - Only ACLs that the mirror has made are removed.
 *
 * A topic that the source has deleted counts as promoted: the source's ACLs are no longer about its records.
 *
 * ACLs on the cluster, on tokens and on users are never copied: the source's admins would be admins here, and
 * with allow.everyone.if.no.acl.found the first of them would lock out our brokers.
 *
 * PURE.
 */
#ifndef BROKER_MIRROR_ACL_PLAN_H
#define BROKER_MIRROR_ACL_PLAN_H

#include "broker/base/acl/acl.h"
#include "broker/services/mirror/selection.h"
#include "common/arena.h"

enum { PLAN_ACLS_MAX = 200000 };

/* Bits. A topic that the mirror is about to create counts as mirrored. */
enum plan_topic_kind { PLAN_MIRRORED = 1, PLAN_PROMOTED = 2, PLAN_LOCAL = 4 };

struct plan_topic {
    struct str name;
    enum plan_topic_kind kind;
};

typedef VEC(struct acl) acl_list;

struct acl_facts {
    acl_list source;               /* Valid ACLs on topics, groups and transactional ids. */
    VEC(struct plan_topic) topics; /* All but the internal ones. */
    const struct acls *here;
    const struct map *made; /* Its keys are those of mirror_acl_key(). */
    const struct selection *selection;
    bool shared; /* This cluster has topics that are not from this mirror. */
    bool open;   /* allow.everyone.if.no.acl.found is set here. */
};

/* Its texts are in its arena, or borrowed from the facts. */
struct acl_plan {
    struct arena arena;
    acl_list add, remove;   /* To be applied in this order. */
    acl_list left_out;      /* Wildcards on groups and transactional ids, for the operator to decide. */
    VEC(struct str) forget; /* Keys of ACLs that the mirror made and somebody deleted here. */
};

/* It sorts the lists of `facts`. false: there are too many ACLs, and the plan must not be applied. */
NODISCARD bool acl_plan_make(struct acl_facts *facts, struct acl_plan *plan);
void acl_plan_free(struct acl_plan *plan);

#endif
