/* topics.c - see topics.h. */
#include "broker/front/operations/topics.h"

#include "broker/base/metadata/settings.h"

const char *topic_deletion_objection(struct str topic)
{
    if (!topic_is_internal(topic))
        return NULL;

    if (str_is(topic, "__consumer_offsets"))
        return "it is an internal topic that holds all groups and their committed offsets";
    if (str_is(topic, "__transaction_state"))
        return "it is an internal topic that holds the state of all transactions";
    return "it is an internal topic that holds the offsets of all share groups";
}
