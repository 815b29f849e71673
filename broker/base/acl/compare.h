/*
 * compare.h - comparing the rights that two groups of ACLs give on a topic.
 *
 * WHY. ACLs belong to a name, and records can outlive it: a deleted topic is undeleted or restored after a
 * tool has removed its ACLs. A schema can likewise reach the readers of another topic, through its table.
 *
 * Hosts are compared as text, and * covers all. So where subnets differ, the answer errs towards less access.
 *
 * PURE.
 */
#ifndef BROKER_ACL_COMPARE_H
#define BROKER_ACL_COMPARE_H

#include "broker/base/acl/acl.h"
#include "common/arena.h"

/* What decides the rights on one resource. The sets are borrowed. */
struct acl_coverage {
    acl_sets sets;
    bool is_open; /* allow.everyone.if.no.acl.found */
};

struct acl_change {
    struct acl acl;
    bool is_removal;
};

/* All zero is ready for use. Comparisons that share one index each set once. */
struct acl_comparison {
    struct arena arena; /* It has the texts of `changes`. */
    struct map index;
    VEC(struct acl_change) changes;
};

void acl_comparison_free(struct acl_comparison *self);

struct acl_return {
    struct str topic; /* The name under which the records return. */
    /* NULL: it is not known. The topic is then only kept from being open to all. */
    const struct acl_coverage *then;
    const struct acl_coverage *now;
};

/*
 * Sets `changes` to the literal ACLs of the topic after which nobody reads it who could not read it then:
 *
 *   - A DENY that was removed returns.
 *   - An ALLOW that was removed returns if the topic would be open to all. That gives nobody a new right.
 *   - An ALLOW of Read that was added gets a DENY. One for User:* on this very name is removed instead.
 *   - A topic that would still be open to all gets an ALLOW that matches no host.
 */
void acl_plan_return(struct acl_comparison *self, const struct acl_return *topic);

/* May everybody who may describe the first resource describe the second? */
bool acl_describe_implies(const struct acl_coverage *first, const struct acl_coverage *second);

#endif
