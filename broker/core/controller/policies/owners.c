/* owners.c - see owners.h. */
#include "broker/core/controller/policies/owners.h"

#include "broker/base/metadata/levels.h"

#include <stdio.h>
#include <stdlib.h>

#define REFUSED "refused"
#define REMOVED "removed"
#define VOTERS "voters"
#define CLUSTER "cluster"
#define FOUNDED_KEY "founded.ms"
#define BARRED "barred"
#define REPLACED "replaced"

enum { REFUSED_MAX = 100, KEY_MAX = OWNERS_ADDRESS_MAX + 16 };

static const struct config_set *entries_of(const struct image *image, const char *name)
{
    return image_config_set(image, RESOURCE_NODE_OWNERS, str_of(name));
}

static const char *get_entry(const struct image *image, const char *name, const char *key)
{
    return image_config(image, RESOURCE_NODE_OWNERS, str_of(name), key);
}

/* A NULL value deletes the entry. Returns whether anything has changed. */
static bool set_entry(struct controller *controller, const char *name, const char *key, const char *value)
{
    return image_checks_nodes(controller->image) &&
           controller_update_config(controller, RESOURCE_NODE_OWNERS, str_of(name), str_of(key),
                                    str_of(value));
}

static const char *id_key(int32_t node_id, char key[static KEY_MAX])
{
    snprintf(key, KEY_MAX, "%d", node_id);
    return key;
}

/* ---- refused processes ---- */

static const char *refused_key(struct refused_process process, char key[static KEY_MAX])
{
    snprintf(key, KEY_MAX, "%d/%.*s", process.node_id, STR_ARG(process.address));
    return key;
}

void owners_refuse(struct controller *controller, struct refused_process process, bool bars_address)
{
    const struct config_set *entries = entries_of(controller->image, REFUSED);
    char key[KEY_MAX];
    if (!entries || entries->values.count < REFUSED_MAX)
        set_entry(controller, REFUSED, refused_key(process, key), bars_address ? BARRED : "shared");
}

bool owners_bar(const struct image *image, struct refused_process process)
{
    char key[KEY_MAX];
    const char *value = get_entry(image, REFUSED, refused_key(process, key));
    return value && strcmp(value, BARRED) == 0;
}

bool owners_next_refused(const struct image *image, size_t *at, struct refused_process *process)
{
    const struct config_set *entries = entries_of(image, REFUSED);
    struct str key;
    const char *value;

    while (entries && map_next_key(&entries->values, at, &key, &value)) {
        const char *slash = key.size < KEY_MAX ? memchr(key.data, '/', (size_t)key.size) : NULL;
        if (!slash || str_has_nul(key))
            continue;

        int32_t id_size = (int32_t)(slash - key.data);
        process->address = (struct str){slash + 1, key.size - id_size - 1};
        if (item_number((struct str){key.data, id_size}, &process->node_id))
            return true;
    }
    return false;
}

/* Forgets the refusals of this id, or with an address those of other ids at that address. */
static bool forget_refused(struct controller *controller, int32_t node_id, struct str address)
{
    struct refused_process process;
    char key[KEY_MAX];
    bool has_changed = false;

    for (size_t at = 0; owners_next_refused(controller->image, &at, &process);) {
        bool matches = process.node_id == node_id;
        if (address.size >= 0)
            matches = !matches && str_eq(process.address, address);

        if (matches && set_entry(controller, REFUSED, refused_key(process, key), NULL)) {
            has_changed = true;
            at = 0; /* The deletion may have moved other entries. */
        }
    }
    return has_changed;
}

void owners_on_corrected(struct controller *controller, int32_t node_id, struct str address)
{
    verify(address.size >= 0);
    forget_refused(controller, node_id, address);
}

bool owners_release(struct controller *controller, int32_t node_id)
{
    char key[KEY_MAX];
    const char *voter = get_entry(controller->image, VOTERS, id_key(node_id, key));
    bool was_replaced = voter && strcmp(voter, REPLACED) == 0;

    owners_end_replacement(controller, node_id);
    return forget_refused(controller, node_id, STR_NULL) || was_replaced;
}

/* ---- removed brokers ---- */

static void record_removed(struct controller *controller, const struct meta_broker *broker)
{
    struct buf list = {0};
    char key[KEY_MAX], directory[UUID_TEXT];
    for (int32_t i = 0; i < broker->directory_count; i++)
        buf_printf(&list, "%s%s", i ? "," : "", uuid_print(broker->directories[i], directory));
    buf_put_u8(&list, 0);

    set_entry(controller, REMOVED, id_key(broker->id, key), (const char *)list.data);
    buf_free(&list);
}

void owners_on_broker_registered(struct controller *controller, int32_t broker_id)
{
    char key[KEY_MAX], directory[UUID_TEXT];
    const char *list = get_entry(controller->image, REMOVED, id_key(broker_id, key));
    const struct meta_broker *broker = image_broker(controller->image, broker_id);
    if (!list || !broker)
        return;

    bool is_back = false;
    for (int32_t i = 0; i < broker->directory_count; i++)
        is_back |= strstr(list, uuid_print(broker->directories[i], directory)) != NULL;
    if (!is_back)
        return;

    log_event(controller->logger, LOG_WARN, "controller",
              "a removed broker has started again and gets no replicas. Stop it, or take it back with `cairn "
              "broker remove ID --cancel`",
              "broker=%d", broker_id);
    struct meta_record record = {.type = META_BROKER, .broker = *broker};
    record.broker.removing = true;
    controller_decide(controller, &record);
    set_entry(controller, REMOVED, key, NULL);
}

/* ---- replaced voters ---- */

void owners_on_voter_removed(struct controller *controller, int32_t node_id, struct uuid directory)
{
    char key[KEY_MAX], text[UUID_TEXT];
    set_entry(controller, VOTERS, id_key(node_id, key), uuid_print(directory, text));
}

bool owners_was_voter(const struct image *image, int32_t node_id)
{
    char key[KEY_MAX];
    return get_entry(image, VOTERS, id_key(node_id, key)) != NULL;
}

void owners_on_observer(struct controller *controller, int32_t node_id, struct uuid directory)
{
    char key[KEY_MAX], text[UUID_TEXT];
    const char *removed = get_entry(controller->image, VOTERS, id_key(node_id, key));
    if (removed && strcmp(removed, uuid_print(directory, text)) != 0)
        set_entry(controller, VOTERS, key, REPLACED);
}

void owners_end_replacement(struct controller *controller, int32_t node_id)
{
    char key[KEY_MAX];
    set_entry(controller, VOTERS, id_key(node_id, key), NULL);
}

bool owners_next_replaced(const struct image *image, size_t *at, int32_t *node_id)
{
    const struct config_set *entries = entries_of(image, VOTERS);
    struct str key;
    const char *value;

    while (entries && map_next_key(&entries->values, at, &key, &value))
        if (strcmp(value, REPLACED) == 0 && item_number(key, node_id))
            return true;
    return false;
}

/* ---- the cluster ---- */

int64_t owners_founded_ms(const struct image *image)
{
    const char *value = get_entry(image, CLUSTER, FOUNDED_KEY);
    return value ? strtoll(value, NULL, 10) : 0;
}

void owners_set_founded_ms(struct controller *controller, int64_t founded_ms)
{
    char value[sizeof "-9223372036854775808"];
    snprintf(value, sizeof value, "%lld", (long long)founded_ms);
    set_entry(controller, CLUSTER, FOUNDED_KEY, value);
}

static void before_unregister(struct controller *controller, const struct meta_broker *broker)
{
    if (broker->removing)
        record_removed(controller, broker);
    owners_end_replacement(controller, broker->id);
}

const struct policy owners_policy = {.before_unregister = before_unregister};
