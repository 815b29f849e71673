/* access.c - whether the HTTP server requires a login; see access.h. */
#include "broker/http/access.h"

static bool is_client_auth(const char *value)
{
    return value && *value && !str_is_any_case(str_of(value), "none");
}

bool access_asks_for_certificate(const struct admin *admin, const char *listener)
{
    const struct map *own = node_own_settings(admin->view, admin->view->image);
    char key[OPTION_NAME_MAX];
    listener_option_name(listener, "ssl.client.auth", key);
    return is_client_auth(config_listener_text(admin->runtime->config, listener, "ssl.client.auth")) ||
           (own && (is_client_auth(map_get_str(own, str_of(key))) ||
                    is_client_auth(map_get_str(own, STR("ssl.client.auth")))));
}

bool access_has_https(const struct admin *admin)
{
    const char *at = config_text(admin->runtime->config, "admin.listeners");
    struct str item;
    while (at && list_next(&at, &item))
        if (item.size > 6 && str_is_any_case((struct str){item.data, 6}, "https:"))
            return true;
    return false;
}

/* The metadata does not say whether an SSL listener asks for certificates, unless this node has it too. */
static bool may_authenticate(const struct listeners *own, const struct endpoint *endpoint)
{
    if (endpoint->security != SECURITY_SSL)
        return endpoint->security != SECURITY_PLAINTEXT;
    for (int i = 0; i < own->count; i++)
        if (!own->list[i].removed && own->list[i].security == SECURITY_SSL &&
            str_is_any_case(endpoint->listener, own->list[i].name))
            return false;
    return true;
}

bool access_has_authentication(const struct admin *admin)
{
    const struct listeners *own = &admin->view->listeners;
    const struct image_broker *broker;
    for (int i = 0; i < own->count; i++)
        if (!own->list[i].removed && (own->list[i].security >= SECURITY_SASL_PLAINTEXT ||
                                      (own->list[i].security == SECURITY_SSL &&
                                       access_asks_for_certificate(admin, own->list[i].name))))
            return true;
    if (own->ways[REMOTE_CONTROLLER].security >= SECURITY_SASL_PLAINTEXT)
        return true;
    for (size_t at = 0; map_next(&admin->view->image->brokers, &at, &broker);)
        for (int32_t i = 0; i < broker->info.endpoint_count; i++)
            if (may_authenticate(own, &broker->info.endpoints[i]))
                return true;
    return access_has_https(admin) && access_asks_for_certificate(admin, "ADMIN");
}

void access_fail(struct http_conn *conn, int status, const char *code, const char *message)
{
    struct buf body = {0};
    rest_put_error(&body, code, str_of(message));
    buf_put_u8(&body, '\n');
    http_reply(conn, status, "application/json", &body);
}
