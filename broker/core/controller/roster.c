/* roster.c - see roster.h. */
#include "broker/core/controller/roster.h"

#include <stdio.h>

#define ROSTER STR("listeners")

enum { ROSTER_LISTENERS_MAX = 16, WORD_MAX = 255 };

static struct str key_of(int32_t id, char key[static 16])
{
    return (struct str){key, snprintf(key, 16, "%d", id)};
}

static const char *entry_of(const struct image *image, int32_t id)
{
    char key[16];
    return image_config(image, RESOURCE_CONTROLLER, ROSTER, key_of(id, key).data);
}

static struct str print_entry(const struct controller_registration_request *request, struct buf *text)
{
    for (int32_t i = 0; i < request->listeners.count; i++) {
        const struct controller_registration_request_listener *listener = &request->listeners.items[i];
        buf_printf(text, "%s%.*s://%.*s:%d", i ? "," : "", STR_ARG(listener->name), STR_ARG(listener->host),
                   listener->port);
    }
    return text->size ? (struct str){(char *)text->data, (int32_t)text->size} : STR("");
}

bool roster_has(const struct image *image, int32_t id)
{
    return entry_of(image, id) != NULL;
}

bool roster_agrees(const struct image *image, const struct controller_registration_request *request)
{
    struct buf text = {0};
    const char *entry = entry_of(image, request->controller_id);
    bool same = entry && str_is(print_entry(request, &text), entry);
    buf_free(&text);
    return same;
}

bool roster_next(const struct image *image, size_t *at, int32_t *id)
{
    const struct config_set *set = image_config_set(image, RESOURCE_CONTROLLER, ROSTER);
    struct str key;
    const char *entry;
    while (set && map_next_key(&set->values, at, &key, &entry))
        if (item_number(key, id))
            return true;
    return false;
}

bool roster_find(const struct image *image, int32_t id, const char *listener, struct str *host, int32_t *port)
{
    char prefix[WORD_MAX + sizeof "://"];
    int32_t begin = (int32_t)text_join(prefix, sizeof prefix, str_of(listener), "://");
    struct str item;
    for (const char *at = entry_of(image, id); list_next(&at, &item);) {
        int32_t colon = item.size - 1;
        while (colon > begin && item.data[colon] != ':')
            colon--;
        if (colon <= begin || !str_is_any_case((struct str){item.data, begin}, prefix))
            continue;
        *host = (struct str){item.data + begin, colon - begin};
        return item_number((struct str){item.data + colon + 1, item.size - colon - 1}, port);
    }
    return false;
}

static bool is_word(struct str text)
{
    return text.size > 0 && text.size <= WORD_MAX && !str_has_nul(text) &&
           !memchr(text.data, ',', (size_t)text.size);
}

int16_t roster_enter(struct controller *controller, const struct controller_registration_request *request)
{
    const struct config_set *set = image_config_set(controller->image, RESOURCE_CONTROLLER, ROSTER);
    int32_t id = request->controller_id;
    if (request->listeners.count > ROSTER_LISTENERS_MAX)
        return KE_INVALID_REQUEST;
    for (int32_t i = 0; i < request->listeners.count; i++)
        if (!is_word(request->listeners.items[i].name) || !is_word(request->listeners.items[i].host))
            return KE_INVALID_REQUEST;
    if (set && set->values.count >= ROSTER_MAX && !roster_has(controller->image, id) &&
        !ids_has(&controller->voters, id))
        return KE_POLICY_VIOLATION;
    char key[16];
    struct buf text = {0};
    if (!roster_agrees(controller->image, request))
        controller_set_config(controller, RESOURCE_CONTROLLER, ROSTER, key_of(id, key),
                              print_entry(request, &text));
    buf_free(&text);
    return KE_NONE;
}

void roster_strike(struct controller *controller, int32_t id)
{
    char text[16];
    struct str key = key_of(id, text);
    if (!image_broker(controller->image, id))
        controller_note_signer(controller, id, UUID_ZERO);
    controller_set_config(controller, RESOURCE_CONTROLLER, ROSTER, key, STR_NULL);
    for (size_t i = 0; i < feature_count; i++)
        controller_set_config(controller, RESOURCE_CONTROLLER, key, str_of(features[i].name), STR_NULL);
}

void roster_unregister(struct controller *controller, const struct unregister_controller_request *request,
                       struct arena *arena, struct unregister_controller_response *response)
{
    int32_t id = request->controller_id;
    bool is_listed = roster_has(controller->image, id);

    if (image_feature(controller->image, "metadata.version") < METADATA_UNREGISTER_CONTROLLER) {
        response->error_code = KE_UNSUPPORTED_VERSION;
        response->error_message = STR(UNREGISTER_CONTROLLER_NEEDS);
    } else if (id == controller->settings.node_id) {
        response->error_code = KE_INVALID_REQUEST;
        response->error_message =
            arena_printf(arena, "Controller %d is the active controller. Stop it first.", id);
    } else if (!is_listed && !ids_has(&controller->voters, id)) {
        response->error_code = KE_CONTROLLER_ID_NOT_REGISTERED;
        response->error_message = arena_printf(
            arena,
            "Controller %d is not registered. One that is not a voter is unregistered automatically "
            "when it has been unreachable for broker.session.timeout.ms.",
            id);
    } else if (is_listed) { /* A voter that is also a broker may have no entry: see quorum/enrol.c. */
        log_event(controller->logger, LOG_INFO, "controller", "unregistered a controller on request",
                  "controller=%d", id);
        roster_strike(controller, id);
    }
}
