/*
 * call_access.c - which ACL a call needs, and which subject it is about. See call_parts.h.
 *
 *     Describe on the topic          read its schemas, config and mode; look up; check; refer to it
 *     Write on the topic             register
 *     Delete on the topic            delete a version or the subject
 *     AlterConfigs on the topic      change the config or the mode; make it the target of an alias
 *     DescribeConfigs on the cluster read the global config and mode, and those of a context
 *     AlterConfigs on the cluster    change them; set IMPORT; register with an id; delete a context
 *
 * Read and Write imply Describe. A right is checked before the state is, so a denial does not tell whether a
 * subject exists.
 */
#include "broker/services/registry/call_parts.h"

static bool allows(const struct registry_call *call, struct registry_right right)
{
    return call->request.caller.allows(call->request.caller.context, &right);
}

static const char *operation_name(enum acl_operation operation)
{
    static const char *const NAMES[ACL_OPERATIONS] = {
        [ACL_WRITE] = "Write",
        [ACL_DELETE] = "Delete",
        [ACL_DESCRIBE] = "Describe",
        [ACL_DESCRIBE_CONFIGS] = "DescribeConfigs",
        [ACL_ALTER_CONFIGS] = "AlterConfigs",
    };
    verify(NAMES[operation] != NULL);
    return NAMES[operation];
}

bool call_authorize(struct registry_call *call, enum acl_operation operation, struct subject_name subject)
{
    struct str topic = subject_topic(subject);
    return allows(call, (struct registry_right){operation, ACL_TOPIC, topic, false}) ||
           call_fail(call, CALL_DENIED,
                     "User is denied operation %s on Subject: " SUBJECT_FORMAT
                     ". It needs an ACL that allows %s on the topic '%.*s'.",
                     operation_name(operation), SUBJECT_ARG(subject), operation_name(operation),
                     STR_ARG(topic));
}

bool call_authorize_cluster(struct registry_call *call, enum acl_operation operation)
{
    return allows(call, (struct registry_right){operation, ACL_CLUSTER, ACL_CLUSTER_NAME, false}) ||
           call_fail(
               call, CALL_DENIED,
               "User is denied operation %s on the registry. It needs an ACL that allows %s on the cluster.",
               operation_name(operation), operation_name(operation));
}

bool call_authorize_sources(struct registry_call *call, const struct registry_sources *sources)
{
    for (size_t i = 0; i < sources->versions.count; i++)
        if (!call_authorize(call, ACL_DESCRIBE, state_name_of(sources->versions.items[i])))
            return false;
    return true;
}

bool call_may_read(const struct registry_call *call, struct subject_name subject)
{
    return allows(call, (struct registry_right){ACL_DESCRIBE, ACL_TOPIC, subject_topic(subject), true});
}

bool call_may_read_cluster(const struct registry_call *call)
{
    return allows(call, (struct registry_right){ACL_DESCRIBE_CONFIGS, ACL_CLUSTER, ACL_CLUSTER_NAME, true});
}

struct subject_name call_follow_alias(const struct registry_call *call, struct subject_name subject)
{
    return state_follow_alias(call->state, subject);
}

bool call_enter_subject(struct registry_call *call, enum acl_operation operation)
{
    if (!call_need_current(call))
        return false;

    call->subject = call_follow_alias(call, call->named);
    return !subject_cmp(call->subject, call->named) || call_authorize(call, operation, call->subject);
}

static bool has_versions(const struct registry_call *call, struct subject_name name)
{
    const struct stored_subject *subject = state_subject(call->state, name);
    return subject && subject->versions;
}

void call_search_contexts(struct registry_call *call)
{
    if (call->subject.context.size || has_versions(call, call->subject))
        return;

    for (const struct stored_context *context = state_context_after(call->state, STR("")); context;
         context = state_context_after(call->state, context->name)) {
        if (has_versions(call, (struct subject_name){context->name, call->subject.name})) {
            call->subject.context = context->name;
            return;
        }
    }
}
