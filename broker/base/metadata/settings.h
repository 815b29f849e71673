/*
 * settings.h - which value of a setting is in force, with all layers counted.
 *
 * Topic: its own value, then what broker_setting() says of the broker option that stands for it.
 * Broker: set for this broker, set for all, then the static configuration and its defaults (KIP-226).
 */
#ifndef BROKER_METADATA_SETTINGS_H
#define BROKER_METADATA_SETTINGS_H

#include "broker/base/metadata/image.h"
#include "common/config.h"

struct settings {
    const struct config *config; /* Static. */
    const struct image *image;   /* May be replaced as metadata moves on. */
    int32_t node_id;
};

/* Numbers are those of DescribeConfigs; the first one that has a value holds. */
enum setting_source {
    SETTING_TOPIC = 1,
    SETTING_BROKER,
    SETTING_ALL_BROKERS,
    SETTING_STATIC, /* server.properties, environment and --override. */
    SETTING_DEFAULT,
    SETTING_CLIENT_METRICS = 7,
    SETTING_GROUP
};
/* What this very source says of a broker's option; NULL: nothing. */
const char *broker_setting_from(const struct settings *settings, enum setting_source source,
                                const char *name);
/* From where a topic gets what it has not set itself. */
enum setting_source topic_default_source(const struct settings *settings, const struct topic_option *option);

/* NULL: it has no value. The text lives as long as the metadata stays as it is. */
const char *broker_setting(const struct settings *settings, const char *name);
const char *broker_setting_given(const struct settings *settings, const char *name); /* NULL: nobody has. */
int64_t broker_setting_int(const struct settings *settings, const char *name);
bool broker_setting_bool(const struct settings *settings, const char *name);

/* The value for one listener: listener.name.NAME.SETTING, or else the general one. */
int64_t listener_setting_int(const struct settings *settings, const char *listener, const char *name);
/* Only what is said of this very listener; else `none`. */
int64_t listener_own_int(const struct settings *settings, const char *listener, const char *name,
                         int64_t none);

/* An unset one is empty. The text lives like that of broker_setting(), and no longer than `number`. */
const char *topic_setting(const struct settings *settings, struct str topic, const char *name,
                          char number[NUMBER_TEXT]);
int64_t topic_setting_int(const struct settings *settings, struct str topic, const char *name);
bool topic_setting_bool(const struct settings *settings, struct str topic, const char *name);
/* Does a list have this item? */
bool topic_setting_has(const struct settings *settings, struct str topic, const char *name, const char *item);

/* Its own, else what broker_setting() says of the broker option that stands for it. The text lives like that.
 */
const char *group_setting(const struct settings *settings, struct str group, const char *name);
int64_t group_setting_int(const struct settings *settings, struct str group, const char *name);

/* A value of share.auto.offset.reset, as ListOffsets has it: latest is -1, earliest -2, and the rest say how
 * many milliseconds to go back. false: it is none. */
bool share_reset_parse(const char *text, int64_t *back_ms);

const char *topic_name_fault(struct str name); /* NULL: a topic can have this name. */
/* Topics that the cluster keeps for itself. */
bool topic_is_internal(struct str name);

#endif
