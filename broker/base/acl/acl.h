/*
 * acl.h - who may do what: the bindings of a cluster, and the decision that follows from them.
 *
 * THE RULES are those of Kafka's StandardAuthorizer. A super user may do everything. For all others those
 * bindings count that are about the resource: by its name, by *, or by a prefix of its name. One that denies
 * wins over all that allow, and without one that allows it is denied. Only where no binding is about the
 * resource, whoever it names, allow.everyone.if.no.acl.found decides.
 *
 * To allow READ, WRITE, DELETE or ALTER allows DESCRIBE as well, and ALTER_CONFIGS allows DESCRIBE_CONFIGS.
 * Denying implies nothing.
 *
 * Unlike in Kafka, a binding for Group:NAME counts for each user that has this group.
 *
 * PURE. The numbers are Kafka's.
 */
#ifndef BROKER_ACL_ACL_H
#define BROKER_ACL_ACL_H

#include "common/buf.h"
#include "common/err.h"
#include "common/map.h"
#include "common/user_groups.h"
#include "common/vec.h"

enum { ACL_ANY = 1 }; /* In a filter, of all of the following. */

enum acl_resource { ACL_TOPIC = 2, ACL_GROUP, ACL_CLUSTER, ACL_TXN_ID, ACL_TOKEN, ACL_USER, ACL_RESOURCES };

enum acl_pattern {
    ACL_MATCH = 2, /* In a filter: whatever is about the resource of this name. */
    ACL_LITERAL,
    ACL_PREFIXED,
    ACL_PATTERNS
};

enum acl_operation {
    ACL_ALL = 2,
    ACL_READ,
    ACL_WRITE,
    ACL_CREATE,
    ACL_DELETE,
    ACL_ALTER,
    ACL_DESCRIBE,
    ACL_CLUSTER_ACTION,
    ACL_DESCRIBE_CONFIGS,
    ACL_ALTER_CONFIGS,
    ACL_IDEMPOTENT_WRITE,
    ACL_CREATE_TOKENS,
    ACL_DESCRIBE_TOKENS,
    ACL_TWO_PHASE_COMMIT,
    ACL_OPERATIONS
};

enum acl_permission { ACL_DENY = 2, ACL_ALLOW, ACL_PERMISSIONS };

#define ACL_CLUSTER_NAME STR("kafka-cluster")

/* A binding; or a filter, where ACL_ANY and null texts fit everything. */
struct acl {
    int8_t resource, pattern, operation, permission;
    struct str name;
    struct str principal; /* "User:NAME" or "Group:NAME". "User:*" is everybody, and "Group:*" nobody. */
    struct str host;      /* An address, a net like 10.1.0.0/16, or *. */
};

/* ---- acls.c: the bindings of a cluster, each once ---- */

/* Of the operations, permissions, principals and hosts of some bindings, in any order. It is stored. */
struct acl_digest {
    uint64_t words[2];
};

struct acl_digest acl_digest_of(const struct acl *acl);
void acl_digest_toggle(struct acl_digest *digest, const struct acl *acl); /* Adds it, or takes it out. */

struct acl_set { /* All for one pattern. Never changes while somebody else holds it. */
    int refs;
    char *name;
    VEC(struct acl) list;
    struct acl_digest digest;
    struct acl_index *index; /* See set.h. Without one, the list is scanned. */
    bool has_group_digests;  /* See set.h. A set that is filled by hand has none. */
};

typedef VEC(const struct acl_set *) acl_sets;

struct acls {
    struct map sets[ACL_RESOURCES][ACL_PATTERNS]; /* Name -> struct acl_set. */
    VEC(struct acl_length {
        int32_t size;
        int32_t sets; /* So many prefixes have this size. */
    })
    lengths[ACL_RESOURCES];
    struct map principals; /* See principals.h. */
    int64_t count;
    int64_t user_denies, group_denies; /* The bindings that deny, by their principal's type. */
};

void acls_copy(struct acls *to,
               const struct acls *from); /* Costs a pointer for each pattern and principal. */
void acls_free(struct acls *acls);
bool acls_has(const struct acls *acls, const struct acl *acl);
void acls_add(struct acls *acls, const struct acl *acl);    /* One that is not there yet. */
void acls_remove(struct acls *acls, const struct acl *acl); /* One that is there. */
/* Texts are borrowed until the next change. */
void acls_each(const struct acls *acls, void (*each)(void *context, const struct acl *acl), void *context);
/* The same for those that fit a filter, set by set. It visits only the resource or principal that is named.
 */
void acls_each_fitting(const struct acls *acls, const struct acl *filter,
                       void (*each)(void *context, const struct acl *acl), void *context);
/* The sets that are about this resource. The list is to be freed. */
acl_sets acls_covering(const struct acls *acls, enum acl_resource resource, struct str name);
bool acl_fits(const struct acl *filter, const struct acl *acl);
/* Can this stand in the metadata? NULL: yes; or what is wrong with it. */
const char *acl_fault(const struct acl *acl);
const char *acl_filter_fault(const struct acl *filter); /* The same of a filter. */

/* ---- principals.c ---- */
bool acl_principal_is_group(struct str principal); /* Can it count for the members of a group? */
/* Can one client be both? Any user may be in any group. */
bool acl_principals_overlap(struct str one, struct str other);

/* ---- hosts.c ---- */
bool acl_host_fits(struct str pattern, struct str host); /* An address, a net or *. */
bool acl_host_good(struct str pattern);                  /* false: it is meant to be a net and is none. */

/* ---- decide.c ---- */

struct acl_rules {          /* What a node's settings say. */
    bool on;                /* Otherwise everybody may do everything. */
    bool open;              /* allow.everyone.if.no.acl.found */
    bool known;             /* The cluster's bindings are there. Before that only super users may act. */
    struct map super_users; /* Names, without their type. */
};

/* ERR_INVALID: `why` tells what is wrong with the settings. Null and empty texts are settings without a
 * value. */
NODISCARD enum err acl_rules_init(struct acl_rules *rules, struct str class_name, struct str super_users,
                                  bool open, struct buf *why);
void acl_rules_free(struct acl_rules *rules);

struct acl_who {
    const struct acl_rules *rules;
    const struct acls *acls;
    struct str user; /* Without type. */
    struct str host;
    struct user_groups groups;
};

bool acl_may(const struct acl_who *who, enum acl_operation operation, enum acl_resource resource,
             struct str name);
/* The same by these sets in place of who->acls, and by `open` in place of who->rules->open. */
bool acl_may_by(const struct acl_who *who, enum acl_operation operation, const acl_sets *sets, bool open);
bool acl_is_about(const struct acl *acl, const struct acl_who *who);
bool acl_covers(const struct acl *acl, enum acl_operation operation);
/* Is there any resource of this kind for which he may? */
bool acl_may_somewhere(const struct acl_who *who, enum acl_operation operation, enum acl_resource resource);
/* What can be done with such a resource, a bit for each operation. */
int32_t acl_operations_on(enum acl_resource resource);
/* What of it he may do. */
int32_t acl_operations(const struct acl_who *who, enum acl_resource resource, struct str name);

/* ---- names.c: as Kafka's commands write them, "DESCRIBE_CONFIGS" ---- */

const char *acl_resource_name(int resource); /* "UNKNOWN" for what has no name, here and below. */
const char *acl_pattern_name(int pattern);
const char *acl_operation_name(int operation);
const char *acl_permission_name(int permission);
/* The reverse, however it is written: "DescribeConfigs", "describe-configs". 0: there is none. */
int8_t acl_operation_of(struct str name);
int8_t acl_pattern_of(struct str name);

#endif
