/* dead_letters.c - see dead_letters.h. */
#include "broker/base/metadata/dead_letters.h"

#include "broker/base/metadata/mirrors.h"

enum { LETTER_BYTES_MIN = 256 }; /* A batch with one dead letter, of the shortest names and without a copy. */

/* These are Kafka's rules. */
static const char *check_allowed(const struct settings *settings, struct str name)
{
    struct str prefix = str_of(broker_setting(settings, "errors.deadletterqueue.topic.name.prefix"));
    if (str_empty(name))
        return "the group has none";
    if (name.size >= 2 && memcmp(name.data, "__", 2) == 0)
        return "its name must not start with __";
    if (prefix.size > 0 &&
        (name.size < prefix.size || memcmp(name.data, prefix.data, (size_t)prefix.size) != 0))
        return "its name does not start with errors.deadletterqueue.topic.name.prefix";
    if (topic_name_fault(name))
        return "its name is not a valid topic name";

    if (image_topic(settings->image, name))
        return topic_setting_bool(settings, name, DLQ_TOPIC_ENABLE) ? NULL
                                                                    : "it does not have " DLQ_TOPIC_ENABLE
                                                                      "=true";
    return broker_setting_bool(settings, "errors.deadletterqueue.auto.create.topics.enable")
               ? NULL
               : "it does not exist, and errors.deadletterqueue.auto.create.topics.enable is false";
}

const char *dead_letter_topic_refusal(const struct settings *settings, struct str name)
{
    const char *refusal = check_allowed(settings, name);
    if (refusal)
        return refusal;

    struct mirrored_topic mirrored = image_mirrored_topic(settings->image, name);
    return mirrored_is_read_only(&mirrored) ? "it is mirrored, and read-only until its promotion" : NULL;
}

const char *dead_letter_topic_fault(const struct settings *settings, struct str name)
{
    if (image_feature(settings->image, "share.version") < SHARE_VERSION_DLQ)
        return "it needs `cairn kafka-features upgrade --feature share.version=2`";

    const char *refusal = check_allowed(settings, name);
    if (refusal || !image_topic(settings->image, name))
        return refusal;

    if (topic_setting_has(settings, name, "cleanup.policy", "compact"))
        return "it is compacted, so it rejects dead letters without a key and drops older ones";
    if (topic_setting_int(settings, name, "max.message.bytes") < LETTER_BYTES_MIN)
        return "its max.message.bytes is too small for a dead letter's headers";
    return NULL;
}
