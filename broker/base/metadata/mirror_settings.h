/*
 * mirror_settings.h - the settings of a mirror.
 *
 * Each is a literal value. None names a file, a variable or a config provider, so whoever creates a mirror
 * cannot make a broker read its own secrets: keys and certificates come as PEM text.
 *
 * PURE. SPEC: KIP-1279 and Kafka's client configs, where they have a name for it.
 */
#ifndef BROKER_METADATA_MIRROR_SETTINGS_H
#define BROKER_METADATA_MIRROR_SETTINGS_H

#include "broker/base/metadata/image.h"

enum { SOURCE_HOST_MAX = 256, SOURCE_BOOTSTRAP_MAX = 32 };

enum mirror_option_type {
    MIRROR_TEXT,
    MIRROR_BOOL,
    MIRROR_NUMBER,
    MIRROR_CHOICE,
    MIRROR_PATTERN,
    MIRROR_SERVERS,
    MIRROR_JAAS,
};

struct mirror_option {
    const char *name;
    const char *fallback; /* NULL: it has no default. */
    const char *help;
    const char *choices; /* Separated by ", ". */
    int64_t min, max;
    enum mirror_option_type type;
    bool secret;     /* No response, log line or metric has its value. */
    bool connection; /* A change closes the connections to the source. */
};

extern const struct mirror_option mirror_options[];
extern const size_t mirror_option_count;

const struct mirror_option *mirror_option(struct str name); /* NULL: there is none. */
/* false: `why` says what is wrong, without the value of a secret. */
bool mirror_option_check(const struct mirror_option *option, struct str value, struct buf *why);

/* Its own value, or the default. NULL: neither. */
const char *mirror_setting(const struct config_set *mirror, const char *name);
int64_t mirror_setting_int(const struct config_set *mirror, const char *name);
bool mirror_setting_bool(const struct config_set *mirror, const char *name);

struct source_address {
    char host[SOURCE_HOST_MAX];
    int port;
};

/* Of "HOST:PORT,[IPV6]:PORT,...". Yields how many there are; 0: it is no such list. */
int source_addresses_parse(struct str text, struct source_address addresses[SOURCE_BOOTSTRAP_MAX]);

#endif
