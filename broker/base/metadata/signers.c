/* signers.c - see signers.h. */
#include "broker/base/metadata/signers.h"

#include "broker/base/metadata/levels.h"
#include "common/config.h"

#include <stdio.h>
#include <stdlib.h>

struct entry {
    struct uuid incarnation;
    int64_t end_ms;
};

const char *signers_key(int32_t node_id, char key[SIGNERS_KEY_MAX])
{
    snprintf(key, SIGNERS_KEY_MAX, "signers.%d", node_id);
    return key;
}

static const char *list_of(const struct image *image, int32_t node_id)
{
    char key[SIGNERS_KEY_MAX];
    const char *list = image_config(image, RESOURCE_SECRET, STR(""), signers_key(node_id, key));
    return list ? list : "";
}

static bool next_entry(const char **at, struct entry *entry)
{
    struct str item;
    char *end;
    if (!list_next(at, &item) || item.size <= UUID_TEXT ||
        !uuid_parse((struct str){item.data, UUID_TEXT - 1}, &entry->incarnation))
        return false;

    entry->end_ms = strtoll(item.data + UUID_TEXT, &end, 10);
    return end == item.data + item.size;
}

static void put_entry(struct buf *out, struct uuid incarnation, int64_t end_ms)
{
    char text[UUID_TEXT];
    buf_printf(out, "%s%s:%lld", out->size ? "," : "", uuid_print(incarnation, text), (long long)end_ms);
}

int64_t signer_end_ms(const struct image *image, struct node_signer signer)
{
    /* A controller of an older release registers a broker without listing it. */
    const struct meta_broker *broker = image_broker(image, signer.node_id);
    if (broker && uuid_eq(broker->incarnation, signer.incarnation))
        return SIGNER_CURRENT;

    struct entry entry;
    for (const char *at = list_of(image, signer.node_id); next_entry(&at, &entry);)
        if (uuid_eq(entry.incarnation, signer.incarnation))
            return entry.end_ms ? entry.end_ms : SIGNER_CURRENT;
    return SIGNER_UNKNOWN;
}

/* Has a controller of an older release registered it? */
static bool is_unlisted(const char *list, struct uuid incarnation)
{
    char text[UUID_TEXT];
    return incarnation_has_key(incarnation) && !strstr(list, uuid_print(incarnation, text));
}

bool signers_after(const struct image *image, struct node_signer next, int64_t wall_ms, struct buf *out)
{
    const struct meta_broker *old = image_broker(image, next.node_id);
    const char *list = list_of(image, next.node_id);
    struct entry entry;
    int count = 0;
    verify(out->size == 0);

    if (incarnation_has_key(next.incarnation)) {
        put_entry(out, next.incarnation, 0);
        count++;
    }
    if (old && !uuid_eq(old->incarnation, next.incarnation) && is_unlisted(list, old->incarnation)) {
        put_entry(out, old->incarnation, wall_ms);
        count++;
    }
    for (const char *at = list; count < SIGNERS_KEPT && next_entry(&at, &entry);)
        if (!uuid_eq(entry.incarnation, next.incarnation)) {
            put_entry(out, entry.incarnation, entry.end_ms ? entry.end_ms : wall_ms);
            count++;
        }

    return count > 0 && !str_is((struct str){(const char *)out->data, (int32_t)out->size}, list);
}

bool brokers_act_unsigned(const struct image *image)
{
    const struct image_broker *broker;

    for (size_t at = 0; map_next(&image->brokers, &at, &broker);)
        if (!broker->info.fenced && incarnation_predates_keys(broker->info.incarnation) &&
            broker_supports_level(&broker->info, CAIRN_HTTP_API))
            return true;
    return false;
}
