/* subscriptions.c - see subscriptions.h. */
#include "broker/base/telemetry/subscriptions.h"

#include "common/config.h"
#include "common/crc32c.h"
#include "common/sort.h"

#include <stdlib.h>

const char *const client_traits[TRAITS] = {"client_instance_id",    "client_id",
                                           "client_software_name",  "client_software_version",
                                           "client_source_address", "client_source_port"};

/* ---- which clients ---- */

static struct str trim(struct str text)
{
    while (text.size > 0 && text.data[0] == ' ')
        text = (struct str){text.data + 1, text.size - 1};
    while (text.size > 0 && text.data[text.size - 1] == ' ')
        text.size--;
    return text;
}

static bool parse_item(struct str item, struct client_match *match)
{
    const char *sign = memchr(item.data, '=', (size_t)item.size);
    struct str name = trim((struct str){item.data, sign ? (int32_t)(sign - item.data) : 0});
    for (int i = 0; i < TRAITS; i++) {
        if (!str_is(name, client_traits[i]))
            continue;
        struct str wanted = trim((struct str){sign + 1, item.size - (int32_t)(sign + 1 - item.data)});
        struct buf flaw = {0};
        struct pattern *pattern = wanted.size > 0 ? pattern_new(wanted, &flaw) : NULL;
        buf_free(&flaw);
        pattern_free(match->patterns[i]); /* Whoever names one twice means the last. */
        match->patterns[i] = pattern;
        return pattern != NULL;
    }
    return false;
}

bool client_match_parse(const char *text, struct client_match *match, struct buf *why)
{
    struct str item;
    *match = (struct client_match){{NULL}};
    for (int count = 1; list_next(&text, &item); count++)
        if (count > 4 * TRAITS ||
            !parse_item(item, match)) { /* Each is compiled, also one that is replaced. */
            buf_printf(why, "Illegal client matching pattern: %.*s", STR_ARG(item));
            client_match_free(match);
            return false;
        }
    return true;
}

void client_match_free(struct client_match *match)
{
    for (int i = 0; i < TRAITS; i++)
        pattern_free(match->patterns[i]);
    *match = (struct client_match){{NULL}};
}

bool client_match_fits(const struct client_match *match, const struct str traits[TRAITS])
{
    for (int i = 0; i < TRAITS; i++)
        if (match->patterns[i] && (traits[i].size < 0 || !pattern_matches(match->patterns[i], traits[i])))
            return false;
    return true;
}

/* ---- what stands in the metadata ---- */

static void forget(struct subscriptions *subscriptions)
{
    for (size_t i = 0; i < subscriptions->list.count; i++) {
        mem_free(subscriptions->list.items[i].metrics);
        client_match_free(&subscriptions->list.items[i].match);
    }
    subscriptions->list.count = 0;
}

static const char *value_of(const struct config_set *set, const char *name)
{
    const char *value = map_get_str(&set->values, str_of(name));
    return value ? value : metrics_option(str_of(name))->value;
}

void subscriptions_update(struct subscriptions *subscriptions, const struct image *image)
{
    const struct config_set *set;
    if (!subscriptions->stale)
        return;
    forget(subscriptions);
    subscriptions->stale = false;
    subscriptions->version++;
    for (size_t at = 0; map_next(&image->configs, &at, &set);) {
        struct client_match match;
        struct buf why = {0};
        if (set->type != RESOURCE_CLIENT_METRICS)
            continue;
        const char *metrics = value_of(set, "metrics");
        /* The controller has checked it; of what another version of Cairn took, nobody is meant. */
        if (client_match_parse(value_of(set, "match"), &match, &why))
            vec_push(&subscriptions->list,
                     ((struct subscription){mem_copy_str(str_of(metrics ? metrics : "")),
                                            (int32_t)strtol(value_of(set, "interval.ms"), NULL, 10), match}));
        buf_free(&why);
    }
}

void subscriptions_free(struct subscriptions *subscriptions)
{
    forget(subscriptions);
    vec_free(&subscriptions->list);
}

/* ---- what one client is asked for ---- */

static void sort(struct wanted *wanted)
{
    size_t kept = 0;
    bool all = false;
    for (size_t i = 0; i < wanted->metrics.count; i++)
        all |= str_is(wanted->metrics.items[i], "*");
    if (all) {
        wanted->metrics.items[0] = STR("*");
        wanted->metrics.count = 1;
    }
    if (wanted->metrics.count)
        qsort(wanted->metrics.items, wanted->metrics.count, sizeof(struct str), sort_by_str);
    for (size_t i = 0; i < wanted->metrics.count; i++)
        if (kept == 0 || !str_eq(wanted->metrics.items[kept - 1], wanted->metrics.items[i]))
            wanted->metrics.items[kept++] = wanted->metrics.items[i];
    wanted->metrics.count = kept;
}

void subscriptions_match(const struct subscriptions *subscriptions, struct uuid instance,
                         const struct str traits[TRAITS], struct wanted *wanted)
{
    struct str item;
    wanted->interval_ms = (int32_t)strtol(metrics_option(STR("interval.ms"))->value, NULL, 10);
    for (size_t i = 0; i < subscriptions->list.count; i++) {
        const struct subscription *one = &subscriptions->list.items[i];
        if (!client_match_fits(&one->match, traits))
            continue;
        if (one->interval_ms < wanted->interval_ms)
            wanted->interval_ms = one->interval_ms;
        for (const char *at = one->metrics; list_next(&at, &item);)
            vec_push(&wanted->metrics, item);
    }
    sort(wanted);
    uint8_t interval[4];
    put_be32(interval, (uint32_t)wanted->interval_ms);
    uint32_t sum = crc32c(0, interval, sizeof interval);
    for (size_t i = 0; i < wanted->metrics.count; i++) {
        sum = crc32c(sum, wanted->metrics.items[i].data, (size_t)wanted->metrics.items[i].size);
        sum = crc32c(sum, ",", 1);
    }
    for (size_t i = 0; i < sizeof instance.bytes; i += 4)
        sum ^= get_be32(instance.bytes + i);
    wanted->id = (int32_t)sum;
}
