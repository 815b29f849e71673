/* config.c - reading settings; the table itself is in options.c. See config.h. */
#include "common/config.h"

#include "common/address.h"
#include "common/options_oidc.h"

#include <ctype.h>
#include <stdio.h>
#include <stdlib.h>
#include <strings.h>

const struct option *broker_option_at(size_t i)
{
    if (i < broker_option_count)
        return &broker_options[i];
    i -= broker_option_count;
    if (i < tier_option_count)
        return &tier_options[i];
    i -= tier_option_count;
    if (i < balancer_option_count)
        return &balancer_options[i];
    i -= balancer_option_count;
    if (i < oidc_option_count)
        return &oidc_options[i];
    i -= oidc_option_count;
    return i < inert_option_count ? &inert_options[i] : NULL;
}

size_t broker_option_total(void)
{
    return broker_option_count + tier_option_count + balancer_option_count + oidc_option_count +
           inert_option_count;
}

static const struct option *find_option(struct str name)
{
    const struct option *option;
    for (size_t i = 0; (option = broker_option_at(i)); i++)
        if (str_is(name, option->name))
            break;
    return option;
}

const struct option *broker_option(struct str name)
{
    static const struct str prefix = {LISTENER_PREFIX, sizeof LISTENER_PREFIX - 1};
    if (name.size <= prefix.size || memcmp(name.data, prefix.data, (size_t)prefix.size) != 0)
        return find_option(name);
    const char *dot = memchr(name.data + prefix.size, '.', (size_t)(name.size - prefix.size));
    const char *rest = dot ? dot + 1 : name.data + name.size;
    struct str own = {rest, (int32_t)(name.data + name.size - rest)};
    const struct option *option = find_option(own);
    /* Those of SASL can be meant for one mechanism: listener.name.NAME.scram-sha-256.OPTION. */
    const char *second = option ? NULL : memchr(own.data, '.', (size_t)own.size);
    if (second) {
        own = (struct str){second + 1, (int32_t)(own.data + own.size - second - 1)};
        option = str_is(own, "sasl.jaas.config") || str_is(own, "connections.max.reauth.ms")
                     ? find_option(own)
                     : NULL;
    }
    return option && option->per_listener ? option : NULL;
}

bool option_is_key(struct str name)
{
    const struct option *option = broker_option(name);
    return option && option->scope == OPTION_DYNAMIC && strncmp(option->name, "ssl.", 4) == 0 &&
           !str_is(name, option->name);
}

const struct topic_option *topic_option(struct str name)
{
    for (size_t i = 0; name.size > 0 && i < topic_option_count; i++)
        if (name.data[0] == topic_options[i].name[0] && str_is(name, topic_options[i].name))
            return &topic_options[i];
    return NULL;
}

const struct topic_option *group_option(struct str name)
{
    for (size_t i = 0; i < group_option_count; i++)
        if (str_is(name, group_options[i].name))
            return &group_options[i];
    return NULL;
}

const struct option *metrics_option(struct str name)
{
    for (size_t i = 0; i < metrics_option_count; i++)
        if (str_is(name, metrics_options[i].name))
            return &metrics_options[i];
    return NULL;
}

bool list_next(const char **at, struct str *item)
{
    const char *start = *at;
    while (start && (*start == ',' || isspace((unsigned char)*start)))
        start++;
    if (!start || !*start)
        return false;
    const char *end = start + strcspn(start, ",");
    *at = end;
    while (end > start && isspace((unsigned char)end[-1]))
        end--;
    *item = (struct str){start, (int32_t)(end - start)};
    return true;
}

bool list_has(const char *list, struct str wanted)
{
    for (struct str item; list_next(&list, &item);)
        if (str_eq(item, wanted))
            return true;
    return false;
}

bool item_number(struct str item, int32_t *number)
{
    int64_t sum = 0;
    for (int32_t i = 0; i < item.size && sum <= INT32_MAX; i++) {
        if (item.data[i] < '0' || item.data[i] > '9')
            return false;
        sum = sum * 10 + (item.data[i] - '0');
    }
    *number = (int32_t)sum;
    return item.size > 0 && sum <= INT32_MAX;
}

bool item_split(struct str item, struct str *name, int32_t *number)
{
    int32_t colon = item.size - 1;
    while (colon > 0 && item.data[colon] != ':')
        colon--;
    *name = (struct str){item.data, colon};
    return colon > 0 && item_number((struct str){item.data + colon + 1, item.size - colon - 1}, number);
}

static bool is_item(enum option_items items, struct str item, bool alone)
{
    struct str name;
    int32_t first, second;
    if (items == ITEMS_ANY || (items == ITEMS_REPLICAS && alone && str_is(item, "*")))
        return true;
    if (!item_split(item, &name, &second))
        return false;
    if (items == ITEMS_REPLICAS)
        return item_number(name, &first);
    return address_parse(name).size > 0 || address_is_name(name);
}

static bool is_choice(const char *choices, struct str value)
{
    struct str name = value;
    int32_t number;
    for (const char *at = choices; *at; at += *at == '|') {
        size_t size = strcspn(at, "|");
        bool counted = size > 2 && memcmp(at + size - 2, ":N", 2) == 0; /* Any number may stand there. */
        if ((!counted || item_split(value, &name, &number)) &&
            (size_t)name.size == (counted ? size - 2 : size) && memcmp(at, name.data, (size_t)name.size) == 0)
            return true;
        name = value;
        at += size;
    }
    return false;
}

/* Digits with a sign; false: something else, or more than 64 bits. */
static bool parse_whole(const char *text, int64_t *value)
{
    bool negative = *text == '-';
    text += *text == '-' || *text == '+';
    bool good = *text != '\0';
    *value = 0; /* Counts down, since there is one negative number more. */
    for (; good && *text; text++)
        good = *text >= '0' && *text <= '9' && !__builtin_mul_overflow(*value, 10, value) &&
               !__builtin_sub_overflow(*value, *text - '0', value);
    return good && (negative || !__builtin_sub_overflow(0, *value, value));
}

/* As Java's Double.parseDouble() reads it, but without NaN. strtod() gives the same number for the text. */
static bool parse_double(const char *text, double *number)
{
    char *end;
    *number = strtod(text, &end);
    const char *digits = text + (*text == '+' || *text == '-');
    if (strcmp(digits, "Infinity") == 0)
        return true;
    bool hex = strncasecmp(digits, "0x", 2) == 0;
    if (end == text || (!isdigit((unsigned char)*digits) && *digits != '.') ||
        (hex && !strpbrk(digits, "pP")))
        return false;
    return !*end || (strchr("dDfF", *end) && !end[1]);
}

static bool check_fraction(const struct option *option, const char *text, struct buf *why)
{
    double number;
    if (!parse_double(text, &number)) {
        buf_printf(why, "%s: '%s' is not a number", option->name, text);
        return false;
    }
    if ((option->min || option->max) && (number < (double)option->min || number > (double)option->max)) {
        buf_printf(why, "%s: %s is outside the range %lld to %lld", option->name, text,
                   (long long)option->min, (long long)option->max);
        return false;
    }
    return true;
}

static bool check_whole(const struct option *option, const char *text, struct buf *why)
{
    int64_t number, least = INT64_MIN, most = INT64_MAX;
    if (!parse_whole(text, &number)) {
        buf_printf(why, "%s: '%s' is not an integer", option->name, text);
        if (option->max > 0 && option->max != INT32_MAX && option->max != INT64_MAX)
            buf_printf(why, " in the range %lld to %lld", (long long)option->min, (long long)option->max);
        return false;
    }
    if (option->type != OPTION_LONG) {
        least = option->type == OPTION_INT ? INT32_MIN : INT16_MIN;
        most = option->type == OPTION_INT ? INT32_MAX : INT16_MAX;
    }
    if (option->min || option->max) {
        least = option->min;
        most = option->max < most ? option->max : most;
    }
    if (number < least || number > most) {
        buf_printf(why, "%s: %s is outside the range %lld to %lld", option->name, text, (long long)least,
                   (long long)most);
        return false;
    }
    return true;
}

static bool check_text(const struct option *option, const char *text, struct buf *why)
{
    const char *at = text;
    struct str item = str_of(text);
    switch (option->type) {
    case OPTION_BOOLEAN:
        if (strcasecmp(text, "true") == 0 || strcasecmp(text, "false") == 0)
            return true;
        buf_printf(why, "%s: '%s' is neither true nor false", option->name, text);
        return false;
    case OPTION_INT:
    case OPTION_SHORT:
    case OPTION_LONG: return check_whole(option, text, why);
    case OPTION_DOUBLE: return check_fraction(option, text, why);
    default: break;
    }
    while (option->items != ITEMS_ANY && list_next(&at, &item))
        if (!is_item(option->items, item, item.data == text && !*at)) {
            buf_printf(why, "%s: '%.*s' is not %s", option->name, STR_ARG(item),
                       option->items == ITEMS_REPLICAS ? "PARTITION:BROKER or a single *" : "HOST:NUMBER");
            return false;
        }
    while (option->choices && (option->type != OPTION_LIST || list_next(&at, &item))) {
        if (!is_choice(option->choices, item)) {
            buf_printf(why, "%s: '%.*s' is not one of %s", option->name, STR_ARG(item), option->choices);
            return false;
        }
        if (option->type != OPTION_LIST)
            break;
    }
    return true;
}

bool option_check(const struct option *option, struct str value, struct buf *why)
{
    char *text = mem_copy_text(value.data, value.size > 0 ? (size_t)value.size : 0);
    bool good = check_text(option, text, why);
    if (good && option->refused && strcasecmp(text, option->value) != 0) {
        buf_printf(why, "%s: %s", option->name, option->refused);
        good = false;
    }
    mem_free(text);
    return good;
}

static int64_t number_of(const char *value)
{
    return value ? strtoll(value, NULL, 10) : 0;
}

static void make_entries(struct config *config)
{
    config->entries = mem_zalloc(broker_option_total() * sizeof *config->entries);
    for (size_t i = 0; broker_option_at(i); i++) {
        struct config_entry *entry = &config->entries[i];
        entry->option = broker_option_at(i);
        entry->number = number_of(entry->option->value);
        map_put_str(&config->by_name, str_of(entry->option->name), entry);
    }
}

static char *copy_text(struct str text)
{
    return mem_copy_text(text.data, text.size > 0 ? (size_t)text.size : 0);
}

static void give(struct config *config, struct str name, char *value)
{
    struct config_entry *entry = map_get_str(&config->by_name, name);
    mem_free(map_put_str(&config->values, name, value));
    if (!entry) /* Of one listener, or of a plug-in. */
        return;
    /* An empty cleanup policy is not the default: it keeps all records. An empty prefix is none. */
    bool may_be_empty = str_is(name, "log.cleanup.policy") || str_is(name, "admin.oidc.principal.prefix");
    entry->given = *value || may_be_empty ? value : NULL;
    entry->number = number_of(*value ? value : entry->option->value);
}

static struct str stored_name(struct str name)
{
    return str_is(name, "broker.id") ? STR("node.id") : name;
}

enum err config_set(struct config *config, struct str name, struct str value, struct buf *why)
{
    if (!config->entries)
        make_entries(config);
    name = stored_name(name);
    const struct option *option = broker_option(name);
    if (!option) {
        /* Options of one listener, and those that plug-ins of the JVM would read, have no row. */
        char *text = copy_text(name);
        bool known = text_starts_with(text, LISTENER_PREFIX) || text_starts_with(text, "confluent.") ||
                     text_starts_with(text, "rsm.config.") || text_starts_with(text, "rlmm.config.");
        if (!known) {
            buf_printf(why, "%s: ", text);
            option_explain_unknown(text, why);
        }
        mem_free(text);
        if (!known)
            return ERR_INVALID;
    }
    struct buf normal = {0}, note = {0};
    option_normalize(option, value, &normal, &note);
    bool good = !option || normal.size == 0 || option_check(option, buf_text(&normal), why);
    if (good) {
        give(config, name, copy_text(buf_text(&normal)));
        mem_free(note.size ? map_put_str(&config->adjusted, name, copy_text(buf_text(&note)))
                           : map_remove_str(&config->adjusted, name));
    }
    buf_free(&normal);
    buf_free(&note);
    return good ? OK : ERR_INVALID;
}

enum err config_accept(struct config *config, struct str name, struct str value, struct str origin,
                       struct buf *why)
{
    size_t before = why->size;
    name = stored_name(name);
    char *text = copy_text(name);
    bool known = broker_option(name) || text_starts_with(text, LISTENER_PREFIX);
    enum err err = known ? config_set(config, name, value, why) : OK;
    if (!known || (err && option_is_retired(text))) { /* Kafka does not check what it does not read. */
        struct buf normal = {0};
        option_normalize(NULL, value, &normal, NULL);
        mem_free(map_put_str(&config->unknown, name, copy_text(buf_text(&normal))));
        buf_free(&normal);
        why->size = before;
        err = OK;
    }
    if (!err)
        mem_free(map_put_str(&config->origins, name, copy_text(origin)));
    mem_free(text);
    return err;
}

const char *config_origin(const struct config *config, struct str name)
{
    const char *origin = map_get_str(&config->origins, name);
    return origin ? origin : "";
}

void config_free(struct config *config)
{
    map_free_with_values(&config->values);
    map_free_with_values(&config->unknown);
    map_free_with_values(&config->origins);
    map_free_with_values(&config->adjusted);
    map_free(&config->by_name);
    mem_free(config->entries);
    config->entries = NULL;
}

struct config_target {
    struct config *config;
    struct buf *why;
};

static enum err set_one(void *context, struct str name, struct str value)
{
    struct config_target *target = context;
    return config_set(target->config, name, value, target->why);
}

enum err config_parse(struct config *config, struct str text, struct buf *why)
{
    return properties_parse(text, set_one, &(struct config_target){config, why});
}

/* What Kubernetes injects for a service "kafka-ui": KAFKA_UI_SERVICE_HOST, KAFKA_UI_PORT=tcp://10.0.0.1:80,
 * KAFKA_UI_PORT_80_TCP_ADDR and their like. */
static bool is_service_link(const char *variable)
{
    static const char *const ways[][2] = {
        {"_PORT=tcp://", "_TCP"}, {"_PORT=udp://", "_UDP"}, {"_PORT=sctp://", "_SCTP"}};
    for (const char *at = variable; *at && *at != '='; at++) {
        if (text_starts_with(at, "_SERVICE_HOST=") || text_starts_with(at, "_SERVICE_PORT=") ||
            text_starts_with(at, "_SERVICE_PORT_"))
            return true;
        size_t digits = text_starts_with(at, "_PORT_") ? strspn(at + 6, "0123456789") : 0;
        for (size_t i = 0; i < countof(ways); i++)
            if (text_starts_with(at, ways[i][0]) || (digits && text_starts_with(at + 6 + digits, ways[i][1])))
                return true;
    }
    return false;
}

bool config_env_name(const char *variable, char *name, size_t size)
{
    /* Settings of the JVM and its images, and where clients look for a broker. */
    static const char *const ignored[] = {"KAFKA_HEAP_OPTS",
                                          "KAFKA_OPTS",
                                          "KAFKA_JMX_",
                                          "KAFKA_LOG4J_",
                                          "KAFKA_GC_LOG_",
                                          "KAFKA_JVM_",
                                          "KAFKA_HOME",
                                          "KAFKA_VERSION",
                                          "KAFKA_CREATE_TOPICS_",
                                          "KAFKA_TOOLS_LOG4J_",
                                          "KAFKA_DEBUG",
                                          "KAFKA_ENABLE_KRAFT",
                                          "KAFKA_SKIP_KRAFT_STORAGE_INIT",
                                          "KAFKA_BOOTSTRAP_SERVER",
                                          "KAFKA_BROKERS"};
    if (text_starts_with(variable, "KAFKA_CFG_"))
        variable += 10;
    else if (text_starts_with(variable, "KAFKA_KRAFT_CLUSTER_ID="))
        variable += 12;
    else if (!text_starts_with(variable, "KAFKA_") || is_service_link(variable))
        return false;
    else {
        for (size_t i = 0; i < countof(ignored); i++)
            if (text_starts_with(variable, ignored[i]))
                return false;
        variable += 6;
    }
    size_t out = 0;
    while (*variable && *variable != '=' && out + 1 < size) {
        size_t bars = strspn(variable, "_");
        if (bars == 0) {
            name[out++] = (char)tolower((unsigned char)*variable++);
            continue;
        }
        size_t taken = bars > 3 ? 3 : bars;
        name[out++] = taken == 1 ? '.' : taken == 2 ? '_' : '-';
        variable += taken;
    }
    name[out] = '\0';
    return out > 0;
}

/* ---- what is in force ---- */

static const struct config_entry *entry_of(const struct config *config, const char *name)
{
    return map_get_str(&config->by_name, str_of(name));
}

const char *config_given(const struct config *config, const char *name)
{
    const struct config_entry *entry = entry_of(config, name);
    const char *value = entry ? entry->given : map_get_str(&config->values, str_of(name));
    return value && *value ? value : NULL;
}

void listener_option_name(const char *listener, const char *name, char own[OPTION_NAME_MAX])
{
    int size = snprintf(own, OPTION_NAME_MAX, LISTENER_PREFIX "%s.", listener);
    for (int i = 0; i < size && i < OPTION_NAME_MAX; i++)
        own[i] = (char)tolower((unsigned char)own[i]);
    if (size < OPTION_NAME_MAX)
        snprintf(own + size, (size_t)(OPTION_NAME_MAX - size), "%s", name);
}

const char *config_listener_text(const struct config *config, const char *listener, const char *name)
{
    char own[OPTION_NAME_MAX];
    const char *value = NULL;
    if (listener) {
        listener_option_name(listener, name, own);
        value = map_get_str(&config->values, str_of(own));
    }
    if (!value)
        value = map_get_str(&config->values, str_of(name));
    return value ? value : config_option(config, name)->value;
}

const struct option *config_option(const struct config *config, const char *name)
{
    const struct config_entry *entry = entry_of(config, name);
    const struct option *option = entry ? entry->option : broker_option(str_of(name));
    verify(option != NULL);
    return option;
}

const char *config_text(const struct config *config, const char *name)
{
    const struct config_entry *entry = entry_of(config, name);
    const char *value = entry ? entry->given : config_given(config, name);
    return value ? value : entry ? entry->option->value : config_option(config, name)->value;
}

int64_t config_int(const struct config *config, const char *name)
{
    const struct config_entry *entry = entry_of(config, name);
    return entry ? entry->number : number_of(config_text(config, name));
}

bool config_bool(const struct config *config, const char *name)
{
    const char *value = config_text(config, name);
    return value && strcasecmp(value, "true") == 0;
}

const char *config_topic_default(const struct config *config, const struct topic_option *option,
                                 char number[NUMBER_TEXT])
{
    const char *own = option->option.value ? option->option.value : "";
    if (!option->broker_name)
        return own;
    const char *given = config_given(config, option->broker_name);
    for (size_t i = 0; !given && i < countof(option->older) && option->older[i]; i++) {
        const char *older = config_given(config, option->older[i]);
        if (!older)
            continue;
        long long value = strtoll(older, NULL, 10);
        snprintf(number, NUMBER_TEXT, "%lld", value < 0 ? value : value * (long long)option->older_unit[i]);
        return number;
    }
    const char *value = config_text(config, option->broker_name);
    return value ? value : own;
}

bool retention_check(struct str ms, struct buf *why)
{
    for (int32_t i = 0; i < ms.size; i++)
        if (ms.data[i] >= '1' && ms.data[i] <= '9')
            return true;
    buf_printf(why, "log.retention.ms, .minutes or .hours: 0 would delete all records at once; use -1 for "
                    "unlimited retention");
    return false;
}
