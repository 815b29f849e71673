/* mirror_settings.c - see mirror_settings.h. */
#include "broker/base/metadata/mirror_settings.h"

#include <ctype.h>
#include <stdlib.h>

#include "broker/base/sasl/jaas.h"
#include "common/pattern.h"

enum { PATTERN_BYTES_MAX = 16384, DAY_MS = 86400000, PORT_MAX = 65535 };

#define INTERVAL .type = MIRROR_NUMBER, .min = 100, .max = DAY_MS

const struct mirror_option mirror_options[] = {
    {"bootstrap.servers", NULL, "Brokers of the source cluster, as HOST:PORT,...", .type = MIRROR_SERVERS,
     .connection = true},
    {"security.protocol", "PLAINTEXT", "The security protocol of the source's listener.",
     .type = MIRROR_CHOICE, .choices = "PLAINTEXT, SSL, SASL_PLAINTEXT, SASL_SSL", .connection = true},
    {"sasl.mechanism", NULL, "The SASL mechanism.", .type = MIRROR_CHOICE,
     .choices = "PLAIN, SCRAM-SHA-256, SCRAM-SHA-512", .connection = true},
    {"sasl.jaas.config", NULL, "The user name and password, as for a Kafka client.", .type = MIRROR_JAAS,
     .secret = true, .connection = true},
    {"ssl.truststore.certificates", NULL, "Trusted CA certificates in PEM format. Default: the system's.",
     .connection = true},
    {"ssl.keystore.certificate.chain", NULL, "The client certificate in PEM format.", .connection = true},
    {"ssl.keystore.key", NULL, "Its private key in PEM format.", .secret = true, .connection = true},
    {"ssl.key.password", NULL, "The password of that key.", .secret = true, .connection = true},
    {"ssl.endpoint.identification.algorithm", "https", "Empty turns host name verification off.",
     .type = MIRROR_CHOICE, .choices = "https, ", .connection = true},
    {"mirror.topics.include", ".*", "Topics to mirror. Kafka's internal topics never are.",
     .type = MIRROR_PATTERN},
    {"mirror.topics.exclude", "", "Topics to leave out.", .type = MIRROR_PATTERN},
    {"mirror.groups.include", ".*", "Groups whose offsets are copied.", .type = MIRROR_PATTERN},
    {"mirror.replication.factor", "-1",
     "Replicas of new topics. -1: as at the source, at least default.replication.factor, and at most one for "
     "each broker.",
     .type = MIRROR_NUMBER, .min = -1, .max = REPLICAS_MAX},
    {"mirror.replication.throttled.rate", "-1", "Bytes per second that each broker fetches. -1: no limit.",
     .type = MIRROR_NUMBER, .min = -1, .max = INT64_MAX},
    {"mirror.unclean.leader.election.enable", "false",
     "Truncate a partition when the source has lost records that were copied, instead of stopping it.",
     .type = MIRROR_BOOL},
    {"fetch.max.bytes", "16777216", "Bytes that each broker asks of all source brokers together at a time.",
     .type = MIRROR_NUMBER, .min = 1024, .max = 1 << 30},
    {"metadata.max.age.ms", "2000", "How often the source is asked for new topics and partitions.", INTERVAL},
    {"topic.config.sync.enable", "true",
     "Copy topic configs. Without them a new topic gets unlimited retention.", .type = MIRROR_BOOL},
    {"topic.config.sync.ms", "5000", "How often topic configs are copied.", INTERVAL},
    {"consumer.offset.sync.enable", "true", "Copy the offsets of groups.", .type = MIRROR_BOOL},
    {"consumer.offset.sync.ms", "5000", "How often they are copied.", INTERVAL},
    {"acl.sync.enable", "true", "Copy ACLs.", .type = MIRROR_BOOL},
    {"acl.sync.ms", "5000", "How often they are copied.", INTERVAL},
};
const size_t mirror_option_count = countof(mirror_options);

const struct mirror_option *mirror_option(struct str name)
{
    for (size_t i = 0; i < mirror_option_count; i++)
        if (str_is(name, mirror_options[i].name))
            return &mirror_options[i];
    return NULL;
}

const char *mirror_setting(const struct config_set *mirror, const char *name)
{
    const struct mirror_option *option = mirror_option(str_of(name));
    const char *own = map_get_str(&mirror->values, str_of(name));
    verify(option != NULL);
    return own ? own : option->fallback;
}

int64_t mirror_setting_int(const struct config_set *mirror, const char *name)
{
    return strtoll(mirror_setting(mirror, name), NULL, 10);
}

bool mirror_setting_bool(const struct config_set *mirror, const char *name)
{
    return str_is_any_case(str_of(mirror_setting(mirror, name)), "true");
}

/* ---- values ---- */

static bool parse_number(struct str text, int64_t *number)
{
    bool negative = text.size > 0 && text.data[0] == '-';
    *number = 0;
    for (int32_t i = negative; i < text.size; i++)
        if (!isdigit((unsigned char)text.data[i]) || __builtin_mul_overflow(*number, 10, number) ||
            __builtin_add_overflow(*number, text.data[i] - '0', number))
            return false;
    *number = negative ? -*number : *number;
    return text.size > (int32_t)negative;
}

/* Takes the text up to the next comma off `rest`, without blanks around it. After the last, `rest` is null.
 */
static struct str next_item(struct str *rest)
{
    const char *comma = rest->size > 0 ? memchr(rest->data, ',', (size_t)rest->size) : NULL;
    struct str item = {rest->data, comma ? (int32_t)(comma - rest->data) : rest->size};
    *rest = comma ? (struct str){comma + 1, rest->size - item.size - 1} : STR_NULL;
    while (item.size > 0 && item.data[0] == ' ')
        item = (struct str){item.data + 1, item.size - 1};
    while (item.size > 0 && item.data[item.size - 1] == ' ')
        item.size--;
    return item;
}

static bool parse_address(struct str text, struct source_address *address)
{
    int32_t colon = text.size - 1;
    int64_t port;
    while (colon > 0 && text.data[colon] != ':')
        colon--;
    if (colon <= 0 || !parse_number((struct str){text.data + colon + 1, text.size - colon - 1}, &port) ||
        port < 1 || port > PORT_MAX)
        return false;
    bool brackets = colon > 2 && text.data[0] == '[' && text.data[colon - 1] == ']';
    struct str host = brackets ? (struct str){text.data + 1, colon - 2} : (struct str){text.data, colon};
    for (int32_t i = 0; i < host.size; i++)
        if (!isalnum((unsigned char)host.data[i]) &&
            !(host.data[i] && strchr(brackets ? ".:%" : ".-_", host.data[i])))
            return false;
    address->port = (int)port;
    return text_join(address->host, sizeof address->host, host, "") == (size_t)host.size;
}

int source_addresses_parse(struct str text, struct source_address addresses[SOURCE_BOOTSTRAP_MAX])
{
    int count = 0;
    while (text.size >= 0)
        if (count == SOURCE_BOOTSTRAP_MAX || !parse_address(next_item(&text), &addresses[count++]))
            return 0;
    return count;
}

static bool is_choice(const char *choices, struct str value)
{
    for (struct str rest = str_of(choices); rest.size >= 0;) {
        struct str choice = next_item(&rest);
        if (choice.size == value.size &&
            (value.size == 0 || strncasecmp(choice.data, value.data, (size_t)value.size) == 0))
            return true;
    }
    return false;
}

/* The parser's own message may quote the text. */
static bool is_login(struct str value)
{
    struct jaas jaas;
    struct buf unsaid = {0};
    bool parsed = !jaas_parse(value, &jaas, &unsaid);
    bool good = parsed && jaas_option(&jaas, "username") && jaas_option(&jaas, "password");
    if (parsed)
        jaas_free(&jaas);
    buf_free(&unsaid);
    return good;
}

static bool is_pattern(struct str value, struct buf *why)
{
    if (value.size > PATTERN_BYTES_MAX) {
        buf_printf(why, "is longer than %d bytes", PATTERN_BYTES_MAX);
        return false;
    }
    buf_printf(why, "is not a regular expression: ");
    struct pattern *pattern = value.size ? pattern_new(value, why) : NULL;
    if (pattern)
        pattern_free(pattern);
    return pattern || value.size == 0;
}

static bool check_value(const struct mirror_option *option, struct str value, struct buf *why)
{
    struct source_address addresses[SOURCE_BOOTSTRAP_MAX];
    int64_t number;
    switch (option->type) {
    case MIRROR_TEXT: return true;
    case MIRROR_BOOL: buf_printf(why, "must be true or false"); return is_choice("true, false", value);
    case MIRROR_NUMBER:
        buf_printf(why, "must be a number from %lld to %lld%s", (long long)option->min,
                   (long long)option->max, option->min < 0 ? ", and not 0" : "");
        return parse_number(value, &number) && number >= option->min && number <= option->max && number != 0;
    case MIRROR_CHOICE:
        buf_printf(why, "must be one of %s%s", option->choices,
                   text_ends_with(option->choices, " ") ? "or empty" : "");
        return is_choice(option->choices, value);
    case MIRROR_PATTERN: return is_pattern(value, why);
    case MIRROR_SERVERS:
        buf_printf(why, "must be 1 to %d addresses of the form HOST:PORT, separated by commas",
                   SOURCE_BOOTSTRAP_MAX);
        return source_addresses_parse(value, addresses) > 0;
    case MIRROR_JAAS:
        buf_printf(why, "must be a JAAS login module with a username and a password, ending in ';'");
        return is_login(value);
    }
    return false;
}

bool mirror_option_check(const struct mirror_option *option, struct str value, struct buf *why)
{
    size_t before = why->size;
    buf_printf(why, "%s ", option->name);
    if (!check_value(option, value, why))
        return false;
    why->size = before;
    return true;
}
