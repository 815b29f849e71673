/* quota_use.c - see quota_use.h. */
#include "broker/front/operations/quota_use.h"

#include "common/buf.h"
#include "common/minmax.h"

#include <math.h>

struct sum {
    struct quota_use use;
    bool is_partial; /* A broker has had no meter for it. */
};

const struct describe_client_quotas_request quota_use_request = {.only_use = true};

static struct buf name_of(const quota_entry *entry, struct str key)
{
    struct buf name = {0};
    buf_printf(&name, "%.*s", STR_ARG(key));

    for (int32_t i = 0; i < entry->entity.count; i++) {
        struct str part = entry->entity.items[i].entity_name;
        buf_printf(&name, "\n%.*s=%.*s", STR_ARG(entry->entity.items[i].entity_type),
                   STR_ARG(part.size < 0 ? STR("") : part));
    }
    return name;
}

static void add_value(struct quota_uses *uses, const quota_entry *entry,
                      const struct describe_client_quotas_response_value *value)
{
    struct buf name = name_of(entry, value->key);
    struct sum *sum = map_get(&uses->sums, name.data, name.size);
    if (!sum) {
        sum = mem_zalloc(sizeof *sum);
        map_put(&uses->sums, name.data, name.size, sum);
    }
    buf_free(&name);

    sum->is_partial |= value->use < 0;
    if (value->use < 0)
        return;
    sum->use.total += value->use;
    sum->use.busiest = max_of(sum->use.busiest, value->use);
    sum->use.throttled += value->throttled;
}

void quota_uses_add(struct quota_uses *uses, int32_t broker,
                    const struct describe_client_quotas_response *response)
{
    if (!response || response->error_code || !response->has_use) {
        vec_push(&uses->silent, broker);
        return;
    }

    for (int32_t e = 0; e < response->entries.count; e++)
        for (int32_t v = 0; v < response->entries.items[e].values.count; v++)
            add_value(uses, &response->entries.items[e], &response->entries.items[e].values.items[v]);
}

struct quota_use quota_use_of(const struct quota_uses *uses, const quota_entry *entry, struct str key)
{
    struct buf name = name_of(entry, key);
    const struct sum *found = map_get(&uses->sums, name.data, name.size);
    struct sum sum = found ? *found : (struct sum){0};
    buf_free(&name);

    /* The active controller counts mutations, and need not be a broker. */
    bool is_partial = sum.is_partial || uses->silent.count > 0;
    if (str_is(key, "controller_mutation_rate") || (is_partial && sum.use.total <= 0))
        sum.use.total = sum.use.busiest = NAN;
    if (is_partial && sum.use.throttled <= 0)
        sum.use.throttled = NAN;
    return sum.use;
}

void quota_uses_free(struct quota_uses *uses)
{
    map_free_with_values(&uses->sums);
    vec_free(&uses->silent);
}
