/* access.h - authorization of requests. */
#ifndef BROKER_API_COMMON_ACCESS_H
#define BROKER_API_COMMON_ACCESS_H

#include "broker/base/metadata/deleted_topics.h"
#include "broker/front/api/common/api_common.h"

/* Is this request as a whole allowed? If not, it is answered. Ask only when an authorizer is configured. */
bool access_granted(struct request *request);
bool access_is_known(int16_t key); /* Do we know what a request needs? */
/* Answers with an error for all of it. */
void request_refuse(struct request *request, int16_t error, struct str why);
struct acl_who request_who(const struct request *request);
bool may_by_acls(const struct request *request, enum acl_operation operation, enum acl_resource resource,
                 struct str name, bool quiet);
int16_t access_error(enum acl_resource resource);
/* May whoever asks this do that? true at once when no authorizer is configured. */
static inline bool may(const struct request *request, enum acl_operation operation,
                       enum acl_resource resource, struct str name)
{
    return !api_common_of(request)->view->acl_rules.on ||
           may_by_acls(request, operation, resource, name, false);
}
/* The same for what he has not asked for by name: that he may not is nothing to tell the operator. */
static inline bool may_quietly(const struct request *request, enum acl_operation operation,
                               enum acl_resource resource, struct str name)
{
    return !api_common_of(request)->view->acl_rules.on ||
           may_by_acls(request, operation, resource, name, true);
}
/* The error for whoever may not do it; KE_NONE: he may. */
static inline int16_t check_access(const struct request *request, enum acl_operation operation,
                                   enum acl_resource resource, struct str name)
{
    return may(request, operation, resource, name) ? KE_NONE : access_error(resource);
}
/* Of a topic that is given by its id if `name` is empty. Nothing is known of an id that nobody has: KE_NONE.
 */
int16_t check_topic_access(const struct request *request, enum acl_operation operation, struct str name,
                           struct uuid id);
static inline bool may_describe(const struct request *request, const char *topic)
{
    const struct cluster_view *view = api_common_of(request)->view;
    if (view->image->deleted.count > 0 && topic_name_is_reserved(str_of(topic)))
        return false;
    return !view->acl_rules.on || may_by_acls(request, ACL_DESCRIBE, ACL_TOPIC, str_of(topic), true);
}
bool may_write_somewhere(const struct request *request); /* What an idempotent producer needs. */
/* For clients that ask for `authorized operations`: a bit for each that he may do. */
int32_t operations_on(const struct request *request, enum acl_resource resource, struct str name);

#endif
