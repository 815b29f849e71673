/* cut_topics.c - see cut_topics.h. */
#include "broker/base/metadata/cut_topics.h"

#include "broker/base/metadata/backups.h"
#include "broker/base/metadata/copy_lag.h"
#include "broker/base/metadata/fields.h"
#include "broker/base/metadata/mirrors.h"
#include "broker/base/metadata/tiers.h"

const char *topic_reason_outside_cut(const struct settings *settings, struct str topic)
{
    struct mirrored_topic mirrored = image_mirrored_topic(settings->image, topic);
    if (mirrored_is_read_only(&mirrored))
        return "was mirrored from another cluster";

    if (!image_is_tiered(settings->image, topic))
        return NULL;
    if (topic_setting_bool(settings, topic, "remote.log.copy.disable"))
        return "has remote.log.copy.disable=true";
    if (copy_lag_delays(topic_copy_lag(settings, topic)))
        return "delays its uploads by remote.copy.lag.ms and remote.copy.lag.bytes";
    return NULL;
}

enum cut_role topic_cut_role(const struct settings *settings, struct str topic)
{
    if (topic_reason_outside_cut(settings, topic))
        return CUT_ROLE_NONE;
    if (image_is_tiered(settings->image, topic))
        return CUT_ROLE_TIERED;
    return image_is_backed_up(settings->image, topic) ? CUT_ROLE_BACKED_UP : CUT_ROLE_NONE;
}

int64_t image_joined_cut_ms(const struct image *image, struct str topic)
{
    return fields_count(image_config(image, RESOURCE_BACKUP, topic, BACKUP_KEY_JOINED));
}
