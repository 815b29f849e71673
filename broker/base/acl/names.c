/* names.c - the words of Kafka's commands for the numbers in a binding; see acl.h. */
#include "broker/base/acl/acl.h"

#include "common/check.h"

static const char *const resources[] = {
    NULL, "ANY", "TOPIC", "GROUP", "CLUSTER", "TRANSACTIONAL_ID", "DELEGATION_TOKEN", "USER"};
static const char *const patterns[] = {NULL, "ANY", "MATCH", "LITERAL", "PREFIXED"};
static const char *const operations[] = {NULL,
                                         "ANY",
                                         "ALL",
                                         "READ",
                                         "WRITE",
                                         "CREATE",
                                         "DELETE",
                                         "ALTER",
                                         "DESCRIBE",
                                         "CLUSTER_ACTION",
                                         "DESCRIBE_CONFIGS",
                                         "ALTER_CONFIGS",
                                         "IDEMPOTENT_WRITE",
                                         "CREATE_TOKENS",
                                         "DESCRIBE_TOKENS",
                                         "TWO_PHASE_COMMIT"};
static const char *const permissions[] = {NULL, "ANY", "DENY", "ALLOW"};
_Static_assert(countof(resources) == ACL_RESOURCES && countof(patterns) == ACL_PATTERNS &&
                   countof(operations) == ACL_OPERATIONS && countof(permissions) == ACL_PERMISSIONS,
               "each has a name");

#define NAME(names, number) ((number) > 0 && (size_t)(number) < countof(names) ? (names)[number] : "UNKNOWN")

const char *acl_resource_name(int resource)
{
    return NAME(resources, resource);
}

const char *acl_pattern_name(int pattern)
{
    return NAME(patterns, pattern);
}

const char *acl_operation_name(int operation)
{
    return NAME(operations, operation);
}

const char *acl_permission_name(int permission)
{
    return NAME(permissions, permission);
}

/* Letters count, and nothing else. */
static bool is_same(const char *name, struct str text)
{
    for (int32_t i = 0; i < text.size; i++) {
        char c = text.data[i];
        if (c == '_' || c == '-')
            continue;
        name += *name == '_';
        if (!*name || (c >= 'a' && c <= 'z' ? c - 'a' + 'A' : c) != *name++)
            return false;
    }
    return !*name;
}

static int8_t find(const char *const *names, size_t count, struct str text)
{
    for (size_t i = ACL_ANY; i < count; i++)
        if (is_same(names[i], text))
            return (int8_t)i;
    return 0;
}

int8_t acl_operation_of(struct str name)
{
    return find(operations, countof(operations), name);
}

int8_t acl_pattern_of(struct str name)
{
    return find(patterns, countof(patterns), name);
}
