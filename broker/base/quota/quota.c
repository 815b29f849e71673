/* quota.c - see quota.h. */
#include "broker/base/quota/quota.h"
#include "common/prng.h"

#include <stdio.h>
#include <stdlib.h>

enum { SWEEP_MS = 60000, CROWD_MIN = 10000 };

const char *const quota_keys[QUOTA_KINDS] = {"producer_byte_rate", "consumer_byte_rate", "request_percentage",
                                             "controller_mutation_rate", "connection_creation_rate"};

/* ---- entities ---- */

static int print_part(char *at, const char *type, struct str name, bool any)
{
    enum { ROOM = QUOTA_ENTITY_MAX / 3 + QUOTA_NAME_MAX / 3 }; /* More than the longest part needs. */
    if (name.size < 0 && !any)
        return 0;
    int size = any ? snprintf(at, ROOM, "%s*\n", type) : snprintf(at, ROOM, "%s=%.*s\n", type, STR_ARG(name));
    /* Clients name themselves: with a line's end in the name they would be taken for somebody else as well.
     */
    for (char *end; (end = memchr(at, '\n', (size_t)size - 1));)
        *end = '\r';
    return size;
}

struct str quota_entity_print(const struct quota_entity *entity, char text[QUOTA_ENTITY_MAX])
{
    verify(entity->user.size <= QUOTA_NAME_MAX && entity->client_id.size <= QUOTA_NAME_MAX &&
           entity->ip.size <= 64);
    int size = print_part(text, "client-id", entity->client_id, entity->any_client_id);
    size += print_part(text + size, "ip", entity->ip, entity->any_ip);
    size += print_part(text + size, "user", entity->user, entity->any_user);
    return (struct str){text, size};
}

void quota_entity_parse(struct str text, struct quota_entity *entity)
{
    *entity = (struct quota_entity){.user = STR_NULL, .client_id = STR_NULL, .ip = STR_NULL};
    for (const char *at = text.data, *end = text.data + text.size; at < end;) {
        const char *line = memchr(at, '\n', (size_t)(end - at));
        if (!line) /* An older version took names with a NUL, and kept the first part. */
            return;
        struct str *name = *at == 'c' ? &entity->client_id : *at == 'i' ? &entity->ip : &entity->user;
        bool *any = *at == 'c' ? &entity->any_client_id : *at == 'i' ? &entity->any_ip : &entity->any_user;
        const char *value = at + strcspn(at, "=*");
        if (*value == '*')
            *any = true;
        else
            *name = (struct str){value + 1, (int32_t)(line - value - 1)};
        at = line + 1;
    }
}

/* ---- rates ---- */

struct quota_name {
    char text[QUOTA_ENTITY_MAX];
    int32_t size;
};

struct named_rate {
    struct rate rate; /* First. */
    int32_t name_size;
    char name[];
};

void quotas_init(struct quotas *quotas, const struct config *config)
{
    double window = (double)config_int(config, "quota.window.size.seconds");
    for (int kind = 0; kind < QUOTA_KINDS; kind++)
        quotas->saved_s[kind] = (double)(config_int(config, "quota.window.num") - 1) * window;
    quotas->saved_s[QUOTA_MUTATION] = (double)(config_int(config, "controller.quota.window.num") *
                                               config_int(config, "controller.quota.window.size.seconds"));
}

/*
 * From the most special to the most general, in Kafka's order. Where a user is named, or all of them, each
 * has a rate of his own, which his clients share unless clients are named as well.
 */
static double find_rate(const struct image *image, enum quota_kind kind, const struct quota_user *who,
                        struct quota_entity *sharers, struct quota_name *name)
{
    const struct str none = STR_NULL;
    const struct quota_entity orders[] = {
        {who->user, who->client_id, none, false, false, false},
        {who->user, none, none, false, true, false},
        {who->user, none, none, false, false, false},
        {none, who->client_id, none, true, false, false},
        {none, none, none, true, true, false},
        {none, none, none, true, false, false},
        {none, who->client_id, none, false, false, false},
        {none, none, none, false, true, false},
    };
    const struct quota_entity places[] = {{none, none, who->ip, false, false, false},
                                          {none, none, none, false, false, true}};
    const struct quota_entity *list = kind == QUOTA_CONNECT ? places : orders;
    size_t count = kind == QUOTA_CONNECT ? countof(places) : countof(orders);
    for (size_t i = 0; i < count; i++) {
        struct str text = quota_entity_print(&list[i], name->text);
        const char *value = image_config(image, RESOURCE_QUOTA, text, quota_keys[kind]);
        if (!value)
            continue;
        name->size = text.size;
        bool user = list[i].user.size >= 0 || list[i].any_user;
        bool client = list[i].client_id.size >= 0 || list[i].any_client_id;
        *sharers = (struct quota_entity){.user = user ? who->user : none,
                                         .client_id = client ? who->client_id : none,
                                         .ip = kind == QUOTA_CONNECT ? who->ip : none};
        return strtod(value, NULL);
    }
    return 0;
}

void quotas_sweep(struct quotas *quotas, int64_t now_ms)
{
    struct rate *rate;
    struct str key;
    if (now_ms - quotas->swept_ms < SWEEP_MS && quotas->rates.count < quotas->crowd)
        return;
    for (size_t at = 0; map_next_key(&quotas->rates, &at, &key, &rate);) {
        rate_refill(rate, now_ms);
        if (rate->left >= rate->most) { /* As good as new. */
            map_remove_str(&quotas->rates, key);
            mem_free(rate);
        }
    }
    quotas->swept_ms = now_ms;
    quotas->crowd = quotas->rates.count * 2 + CROWD_MIN;
}

/* Yields the limit, and in `key` who shares it. */
static double find_quota(const struct image *image, enum quota_kind kind, const struct quota_user *asking,
                         char text[1 + QUOTA_ENTITY_MAX], struct str *key, struct quota_name *name)
{
    struct quota_user who = *asking;
    struct quota_entity sharers;
    if (who.client_id.size > QUOTA_NAME_MAX) /* No quota has such a name, but the general ones hold. */
        who.client_id.size = QUOTA_NAME_MAX;
    if (who.user.size > QUOTA_NAME_MAX)
        who.user.size = QUOTA_NAME_MAX;
    double per_second = find_rate(image, kind, &who, &sharers, name);
    text[0] = (char)kind;
    *key = (struct str){text, per_second > 0 ? 1 + quota_entity_print(&sharers, text + 1).size : 1};
    return per_second;
}

bool quota_hash(const struct image *image, enum quota_kind kind, const struct quota_user *who, uint64_t *hash)
{
    char text[1 + QUOTA_ENTITY_MAX];
    struct str key;
    struct quota_name name;
    struct prng prng = {0};
    double per_second = find_quota(image, kind, who, text, &key, &name);
    for (int32_t i = 1; i < key.size; i++)
        prng.state = prng.state * 31 + (uint8_t)text[i];
    *hash = prng_next(&prng);
    return per_second > 0;
}

struct rate *quota_of(struct quotas *quotas, const struct image *image, enum quota_kind kind,
                      const struct quota_user *who, int64_t now_ms)
{
    if (image->quota_count == 0)
        return NULL;
    char text[1 + QUOTA_ENTITY_MAX];
    struct str key;
    struct quota_name name;
    double per_second = find_quota(image, kind, who, text, &key, &name);
    if (per_second <= 0)
        return NULL;

    /* The key has the name's parts, or the client's own in place of the defaults, which may be null. */
    size_t room = (size_t)key.size + sizeof "client-id*\nuser*\n";
    struct named_rate *named = map_get_str(&quotas->rates, key);
    if (!named) {
        named = mem_zalloc(sizeof *named + room);
        map_put_str(&quotas->rates, key, named);
    }

    verify((size_t)name.size <= room);
    memcpy(named->name, name.text, (size_t)name.size);
    named->name_size = name.size;
    rate_set(&named->rate, per_second, quotas->saved_s[kind], now_ms);
    return &named->rate;
}

struct str quota_name_of(const struct rate *rate)
{
    const struct named_rate *named = (const void *)rate;
    return (struct str){named->name, named->name_size};
}

void quotas_free(struct quotas *quotas)
{
    map_free_with_values(&quotas->rates);
}
