/*
 * config.h - Kafka's settings, from one table.
 *
 * The table in options.c gives every option its name, type, default, scope and documentation. The
 * parser of server.properties, KAFKA_* variables, --override, DescribeConfigs, `cairn config` and the
 * reference page all come from it. An unknown name, and a known one without effect, is logged; see
 * broker/base/config/config_review.h for those that stop the start.
 *
 * Layers, the later wins: default, file, environment, --override; then what the cluster's metadata
 * holds for all brokers, for this broker, and for a topic.
 */
#ifndef COMMON_CONFIG_H
#define COMMON_CONFIG_H

#include "common/buf.h"
#include "common/err.h"
#include "common/map.h"
#include "common/properties.h"

/* Numbers are those of DescribeConfigs. */
enum option_type {
    OPTION_BOOLEAN = 1,
    OPTION_STRING,
    OPTION_INT,
    OPTION_SHORT,
    OPTION_LONG,
    OPTION_DOUBLE,
    OPTION_LIST,
    OPTION_CLASS,
    OPTION_PASSWORD,
};

enum option_scope {
    OPTION_STATIC,        /* Needs a restart. */
    OPTION_DYNAMIC,       /* Can be changed for one broker or all of them while they run. */
    OPTION_INERT,         /* Accepted since Kafka's files have it; has no effect here, and we say so. */
    OPTION_INERT_DYNAMIC, /* The same, of one that Kafka's tools change at run time. */
};

enum option_items {
    ITEMS_ANY,
    ITEMS_REPLICAS,  /* "PARTITION:BROKER", or "*" alone. */
    ITEMS_IP_LIMITS, /* "HOST:NUMBER", by address or by name. */
};

struct option {
    const char *name;
    enum option_type type;
    enum option_scope scope;
    const char *value;       /* The default; NULL: none. */
    int64_t min, max;        /* Of numbers; both 0: any. */
    const char *choices;     /* "a|b|c:N" of texts and of each item of a list, N for any number; NULL: any. */
    enum option_items items; /* Of a list. */
    bool per_listener;       /* Has other values as listener.name.NAME.OPTION. */
    const char *refused;     /* Why it must keep its default; NULL: it may change. */
    const char *doc;
};

struct topic_option {
    const char *name;
    const char *broker_name; /* Where its default comes from; NULL: `value`. */
    const char *older[2];    /* Broker options that count when that one is not set... */
    int64_t older_unit[2];   /* ...and how many of its units they stand for. */
    struct option option;    /* Type, limits and documentation; its own default. */
};

static inline bool option_is_inert(const struct option *option)
{
    return option->scope == OPTION_INERT || option->scope == OPTION_INERT_DYNAMIC;
}
static inline bool option_is_dynamic(const struct option *option)
{
    return option->scope == OPTION_DYNAMIC || option->scope == OPTION_INERT_DYNAMIC;
}

extern const struct option broker_options[], tier_options[], balancer_options[], inert_options[];
extern const size_t broker_option_count, tier_option_count, balancer_option_count, inert_option_count;
size_t broker_option_total(void);
const struct option *broker_option_at(size_t i); /* Of all, one after the other; NULL: there are no more. */
extern const struct topic_option topic_options[];
extern const size_t topic_option_count;
extern const struct topic_option group_options[]; /* The same for groups. */
extern const size_t group_option_count;

extern const struct option metrics_options[]; /* Of a subscription to clients' metrics (KIP-714). */
extern const size_t metrics_option_count;

#define LISTENER_PREFIX "listener.name."

const struct option *broker_option(struct str name); /* NULL: unknown. One listener's is the general one. */
/* Keys and certificates of one listener: all that can change of them while a broker runs. */
bool option_is_key(struct str name);
const struct option *metrics_option(struct str name);
const struct topic_option *topic_option(struct str name);
const struct topic_option *group_option(struct str name); /* Of a consumer group. */
/* Is this a legal value? Otherwise `why` gets a text. */
bool option_check(const struct option *option, struct str value, struct buf *why);

/* For "did you mean": the most similar of all names that were tried; NULL: none is similar. All zero at
 * first. */
struct guess {
    const char *best;
    size_t away;
    bool dead_end; /* `best` is a config that has no effect. */
};
void guess_try(struct guess *guess, const char *name, const char *candidate);
void guess_try_option(struct guess *guess, const char *name, const struct option *candidate);
/* After guess_try_option(): the config to suggest. NULL: none is close, or the closest has no effect. */
const char *guess_hint(const struct guess *guess, const char *name);
/* Insertions, deletions, replacements and swaps of neighbours from `a` to `b`; SIZE_MAX for long names. */
size_t edit_distance(const char *a, const char *b);
/* Appends why a broker does not read this key, and what to write instead. Never the key itself. */
void option_explain_unknown(const char *name, struct buf *why);
bool option_is_retired(const char *name); /* Older Kafkas read it; Kafka 4.3 and Cairn do not. */

struct config_entry { /* What an option of the table is here. */
    const struct option *option;
    const char *given; /* NULL: the default holds. */
    int64_t number;    /* Of the value in force; 0: it is none. */
};

struct config {
    struct map values;            /* Name -> char *, from file, environment and overrides. */
    struct config_entry *entries; /* Settings are read all the time; NULL before the first config_set(). */
    struct map by_name;           /* Into the entries. */
    struct map unknown;           /* Name -> char *, keys that nothing reads. The values may be secrets. */
    struct map origins;           /* Name -> char *, see config_origin(). */
    struct map adjusted;          /* Name -> char *, why the value in force is not the one written. */
};

void config_free(struct config *config);
/* On an error `why` says what is wrong and what may have been meant. */
NODISCARD enum err config_set(struct config *config, struct str name, struct str value, struct buf *why);
/* For what a user wrote: like config_set(), but an unknown key is no error and goes to `config->unknown`. */
NODISCARD enum err config_accept(struct config *config, struct str name, struct str value, struct str origin,
                                 struct buf *why);
/* The `origin` of config_accept(): "FILE, line 3", "KAFKA_NODE_ID" or "--override". Empty: there was none. */
const char *config_origin(const struct config *config, struct str name);
/* Appends `value` in the one spelling that its readers know. `note` gets a text if the meaning changes. */
void option_normalize(const struct option *option, struct str value, struct buf *out, struct buf *note);
/* config_set() for each line of a properties file. */
NODISCARD enum err config_parse(struct config *config, struct str text, struct buf *why);
/* KAFKA_A_B=v as a.b=v: _ is a dot, __ an underscore, ___ a dash. false: not one for us. */
bool config_env_name(const char *variable, char *name, size_t size);

/* Like broker_option(), but at once; for options that must be there. */
const struct option *config_option(const struct config *config, const char *name);
/* The set value or the default; NULL or 0 when there is neither. The name must be in the table. */
const char *config_text(const struct config *config, const char *name);
int64_t config_int(const struct config *config, const char *name);
bool config_bool(const struct config *config, const char *name);
const char *config_given(const struct config *config, const char *name); /* NULL: it is the default. */

enum { OPTION_NAME_MAX = 256 };
/* Under which name one listener has an option of its own. Kafka writes listeners small there. */
void listener_option_name(const char *listener, const char *name, char own[OPTION_NAME_MAX]);
/* What holds for one listener: its own value, the general one, or the default. NULL: none of them. An empty
 * text counts where it was set, since it switches some options off. `listener` NULL: the general one. */
const char *config_listener_text(const struct config *config, const char *listener, const char *name);

enum { NUMBER_TEXT = 24 };
/* A topic option's default on this broker: from the broker option that stands for it. `number` is for a value
 * that has to be converted to another unit. */
const char *config_topic_default(const struct config *config, const struct topic_option *option,
                                 char number[NUMBER_TEXT]);

/* Of log.retention.ms. Who takes 0 for "no limit" would lose all topics; Kafka refuses it too. */
bool retention_check(struct str ms, struct buf *why);

/* Steps through a list: "a, b" */
bool list_next(const char **at, struct str *item);
bool list_has(const char *list, struct str wanted);
/* "NAME:NUMBER", cut at the last colon. false: it is something else. */
bool item_split(struct str item, struct str *name, int32_t *number);
bool item_number(struct str item, int32_t *number); /* Digits alone. */

#endif
