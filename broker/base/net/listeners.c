/* listeners.c - see listeners.h. */
#include "broker/base/net/listeners.h"

#include <ctype.h>
#include <stdio.h>
#include <stdlib.h>
#include <strings.h>

static const char *const protocols[] = {"PLAINTEXT", "SSL", "SASL_PLAINTEXT", "SASL_SSL"};

struct roles roles_parse(const struct config *config)
{
    struct roles roles = {0};
    struct str item;
    for (const char *at = config_text(config, "process.roles"); list_next(&at, &item);) {
        roles.broker |= str_is(item, "broker");
        roles.controller |= str_is(item, "controller");
    }
    return roles;
}

/* "host:port" with [::1] for numbers of IPv6. */
static bool parse_address(struct str text, char host[HOST_MAX], int *port)
{
    const char *colon = NULL;
    for (int32_t i = 0; i < text.size; i++)
        if (text.data[i] == ':')
            colon = text.data + i;
    if (!colon)
        return false;
    struct str name = {text.data, (int32_t)(colon - text.data)};
    if (name.size >= 2 && name.data[0] == '[' && name.data[name.size - 1] == ']')
        name = (struct str){name.data + 1, name.size - 2};
    snprintf(host, HOST_MAX, "%.*s", STR_ARG(name));
    char *end;
    long number = strtol(colon + 1, &end, 10);
    *port = (int)number;
    return end == text.data + text.size && end != colon + 1 && number >= 0 && number <= 65535;
}

static int find_protocol(struct str name)
{
    for (int i = 0; i < (int)countof(protocols); i++)
        if (str_is_any_case(name, protocols[i]))
            return i;
    return -1;
}

static bool is_controller_name(const struct config *config, const char *name)
{
    struct str item;
    for (const char *at = config_text(config, "controller.listener.names"); list_next(&at, &item);)
        if (str_is_any_case(item, name))
            return true;
    return false;
}

/* Does a listener have the name of a protocol other than PLAINTEXT? */
static bool has_secure_name(const char *list)
{
    for (struct str item; list_next(&list, &item);) {
        const char *colon = memchr(item.data, ':', (size_t)item.size);
        item.size = colon ? (int32_t)(colon - item.data) : item.size;
        if (find_protocol(item) > SECURITY_PLAINTEXT)
            return true;
    }
    return false;
}

/* The last entry of listener.security.protocol.map; without one a listener's name is its protocol. */
static int protocol_in(const struct config *config, const char *map, const char *name)
{
    struct str item, mapped = STR_NULL;
    for (const char *at = map; list_next(&at, &item);) {
        const char *colon = memchr(item.data, ':', (size_t)item.size);
        int32_t size = colon ? (int32_t)(colon - item.data) : 0;
        if (colon && str_is_any_case(str_trim((struct str){item.data, size}), name))
            mapped = str_trim((struct str){colon + 1, item.size - size - 1});
    }
    int protocol = find_protocol(mapped.data ? mapped : str_of(name));
    if (protocol >= 0 || mapped.data)
        return protocol;
    /* Kafka maps the controllers' listeners itself where nothing is secured. */
    bool plain = !map && is_controller_name(config, name) &&
                 !has_secure_name(config_text(config, "listeners")) &&
                 !has_secure_name(config_text(config, "controller.listener.names"));
    return plain || strcasecmp(name, "CONTROLLER") == 0 ? SECURITY_PLAINTEXT : -1;
}

static int protocol_of(const struct config *config, const char *name)
{
    return protocol_in(config, config_text(config, "listener.security.protocol.map"), name);
}

static enum err fail_protocol(const char *name, struct buf *why)
{
    buf_printf(why,
               "listener.security.protocol.map: no valid security protocol for listener %s; add %s:PROTOCOL, "
               "with PLAINTEXT, SSL, SASL_PLAINTEXT or SASL_SSL",
               name, name);
    return ERR_INVALID;
}

/* In capitals, as Kafka has it: brokers find each other's listeners by name. */
static void copy_name(struct str text, char name[64])
{
    snprintf(name, 64, "%.*s", STR_ARG(text));
    for (; *name; name++)
        *name = (char)toupper((unsigned char)*name);
}

/* "NAME://host:port" */
static bool parse_listener(struct str text, char name[64], char host[HOST_MAX], int *port)
{
    char copy[HOST_MAX + 80];
    snprintf(copy, sizeof copy, "%.*s", STR_ARG(text));
    char *slashes = strstr(copy, "://");
    if (!slashes || slashes == copy || slashes - copy >= 64)
        return false;
    copy_name((struct str){copy, (int32_t)(slashes - copy)}, name);
    return parse_address(str_of(slashes + 3), host, port);
}

bool listeners_next(const struct config *config, const char *protocols_map, const char **at,
                    struct listener *listener)
{
    struct str item;
    if (!list_next(at, &item))
        return false;

    *listener = (struct listener){.security = -1};
    if (!parse_listener(item, listener->name, listener->host, &listener->port))
        return true;

    listener->controller = is_controller_name(config, listener->name);
    listener->security = protocols_map ? protocol_in(config, protocols_map, listener->name)
                                       : protocol_of(config, listener->name);
    return true;
}

static struct listener *find_listener(struct listeners *listeners, const char *name)
{
    for (int i = 0; i < listeners->count; i++)
        if (strcasecmp(listeners->list[i].name, name) == 0)
            return &listeners->list[i];
    return NULL;
}

bool host_is_loopback(const char *host)
{
    return strcmp(host, "localhost") == 0 || strcmp(host, "127.0.0.1") == 0 || strcmp(host, "::1") == 0;
}

bool host_is_everywhere(const char *host)
{
    return strcmp(host, "0.0.0.0") == 0 || strcmp(host, "::") == 0;
}

/* Two listeners need two names and two places. */
static bool is_taken(const struct listeners *listeners, const struct listener *listener)
{
    for (int i = 0; i < listeners->count; i++) {
        const struct listener *other = &listeners->list[i];
        if (strcasecmp(other->name, listener->name) == 0 ||
            (listener->port && other->port == listener->port && strcmp(other->host, listener->host) == 0))
            return true;
    }
    return false;
}

static enum err parse_advertised(const struct config *config, struct roles roles, struct listeners *listeners,
                                 struct buf *why)
{
    struct str item;
    for (const char *at = config_text(config, "advertised.listeners"); list_next(&at, &item);) {
        char name[64], host[HOST_MAX];
        int port;
        bool parsed = parse_listener(item, name, host, &port);
        struct listener *listener = parsed ? find_listener(listeners, name) : NULL;
        /* One list may serve both roles: a node skips the entries of the role that it does not have. */
        if (parsed && !listener && !(is_controller_name(config, name) ? roles.controller : roles.broker))
            continue;
        if (!listener) {
            buf_printf(why,
                       "advertised.listeners: '%.*s' must be NAME://host:port, with a NAME that is defined "
                       "in listeners",
                       STR_ARG(item));
            return ERR_INVALID;
        }
        if (strcmp(host, "::") == 0) /* Kafka rejects only 0.0.0.0. */
            *host = '\0';
        if (host_is_everywhere(host)) {
            buf_printf(why,
                       "advertised.listeners: clients cannot connect to %s; use a routable address or host "
                       "name of this machine",
                       host);
            return ERR_INVALID;
        }
        snprintf(listener->advertised, HOST_MAX, "%s", host);
        listener->advertised_port = port ? port : listener->port;
    }
    return OK;
}

static void set_way(struct way *way, const char *listener, int security)
{
    snprintf(way->listener, sizeof way->listener, "%s", listener);
    way->security = security;
}

/* A mere broker has no listener for controllers, but settings of theirs. */
static enum err find_way_to_controllers(const struct config *config, struct way *way, struct buf *why)
{
    const char *at = config_text(config, "controller.listener.names");
    struct str first = STR("");
    char name[sizeof way->listener];
    list_next(&at, &first);
    copy_name(first, name);
    set_way(way, name, protocol_of(config, name));
    return way->security >= 0 ? OK : fail_protocol(name, why);
}

static enum err find_special(const struct config *config, struct roles roles, struct listeners *listeners,
                             struct buf *why)
{
    const char *wanted = config_given(config, "inter.broker.listener.name");
    const char *protocol = config_text(config, "security.inter.broker.protocol");
    const char *names = config_text(config, "controller.listener.names");
    struct str first = STR_NULL; /* Nodes speak to each other as this one wants it, wherever it stands. */
    list_next(&names, &first);
    listeners->inter_broker = listeners->controller = -1;
    for (int i = 0; i < listeners->count; i++) {
        const struct listener *listener = &listeners->list[i];
        if (listener->controller && (listeners->controller < 0 || str_is_any_case(first, listener->name)))
            listeners->controller = i;
        /* Without a name, the listener that is named after the protocol comes before others that speak it. */
        bool named = strcasecmp(listener->name, wanted ? wanted : protocol) == 0;
        bool speaks = strcmp(protocols[listener->security], protocol) == 0;
        if (!listener->controller && (wanted ? named : speaks && (named || listeners->inter_broker < 0)))
            listeners->inter_broker = i;
    }
    if (roles.broker && listeners->inter_broker < 0) {
        buf_printf(why, "inter.broker.listener.name: there is no broker listener %s in listeners",
                   wanted ? wanted : protocol);
        return ERR_INVALID;
    }
    if (roles.controller && listeners->controller < 0) {
        buf_printf(why,
                   "controller.listener.names: listeners has no entry for %s; add one, as in "
                   "listeners=PLAINTEXT://:9092,CONTROLLER://:9093",
                   config_text(config, "controller.listener.names"));
        return ERR_INVALID;
    }
    if (roles.broker)
        set_way(&listeners->ways[REMOTE_BROKER], listeners->list[listeners->inter_broker].name,
                listeners->list[listeners->inter_broker].security);
    return find_way_to_controllers(config, &listeners->ways[REMOTE_CONTROLLER], why);
}

enum err listeners_parse(const struct config *config, struct roles roles, struct listeners *listeners,
                         struct buf *why)
{
    struct str item;
    *listeners = (struct listeners){0};
    for (const char *at = config_text(config, "listeners"); list_next(&at, &item);) {
        struct listener *listener = &listeners->list[listeners->count];
        if (listeners->count == LISTENERS_MAX) {
            buf_printf(why, "listeners: a node can have at most %d listeners; remove some", LISTENERS_MAX);
            return ERR_INVALID;
        }
        if (!parse_listener(item, listener->name, listener->host, &listener->port)) {
            buf_printf(why, "listeners: '%.*s' is not NAME://host:port", STR_ARG(item));
            return ERR_INVALID;
        }
        listener->controller = is_controller_name(config, listener->name);
        if (listener->port == 0 && listener->controller) {
            buf_printf(why,
                       "listeners: '%.*s': a controller listener cannot use port 0, because other nodes must "
                       "know its port; set a fixed port",
                       STR_ARG(item));
            return ERR_INVALID;
        }
        listener->security = protocol_of(config, listener->name);
        listener->advertised_port = listener->port;
        if (is_taken(listeners, listener)) {
            buf_printf(why, "listeners: '%.*s' has the same name or port as another listener", STR_ARG(item));
            return ERR_INVALID;
        }
        if (!host_is_everywhere(listener->host))
            memcpy(listener->advertised, listener->host, HOST_MAX);
        if (listener->security < 0)
            return fail_protocol(listener->name, why);
        listeners->count++;
    }
    enum err err = parse_advertised(config, roles, listeners, why);
    return err ? err : find_special(config, roles, listeners, why);
}

enum err admin_listeners_parse(const struct config *config, struct admin_listeners *listeners,
                               struct buf *why)
{
    return http_listeners_parse(config, "admin.listeners", listeners, why);
}

enum err http_listeners_parse(const struct config *config, const char *name,
                              struct admin_listeners *listeners, struct buf *why)
{
    struct str item;
    char scheme[64];
    *listeners = (struct admin_listeners){0};
    for (const char *at = config_text(config, name); list_next(&at, &item); listeners->count++) {
        int i = listeners->count;
        if (i == ADMIN_LISTENERS_MAX ||
            !parse_listener(item, scheme, listeners->list[i].host, &listeners->list[i].port) ||
            (strcasecmp(scheme, "http") != 0 && strcasecmp(scheme, "https") != 0)) {
            buf_printf(
                why, "%s: '%.*s' is not http://host:port or https://host:port, or there are too many entries",
                name, STR_ARG(item));
            return ERR_INVALID;
        }
        listeners->list[i].tls = strcasecmp(scheme, "https") == 0;
    }
    return OK;
}

/* "id@"; the rest is the address. */
static bool parse_voter(struct str *text, int32_t *id)
{
    char *end;
    long number = strtol(text->data, &end, 10);
    if (!isdigit((unsigned char)text->data[*text->data == '+']) || *end != '@' || number > INT32_MAX)
        return false;
    *id = (int32_t)number;
    *text = (struct str){end + 1, text->size - (int32_t)(end + 1 - text->data)};
    return true;
}

/* Kafka allows "NAME://" before a controller's address, and ignores it. */
static struct str without_scheme(struct str address)
{
    for (int32_t i = 0; i + 3 <= address.size; i++)
        if (memcmp(address.data + i, "://", 3) == 0)
            return (struct str){address.data + i + 3, address.size - i - 3};
    return address;
}

enum err quorum_servers_parse(const struct config *config, struct quorum_server *servers, int *count,
                              struct buf *why)
{
    const char *voters = config_given(config, "controller.quorum.voters");
    const char *at = voters ? voters : config_given(config, "controller.quorum.bootstrap.servers");
    struct str item;
    *count = 0;
    while (list_next(&at, &item)) {
        struct quorum_server *server = &servers[*count];
        struct str address = item;
        server->id = -1;
        if (*count == QUORUM_SERVERS_MAX - 1 || (voters && !parse_voter(&address, &server->id)) ||
            !parse_address(without_scheme(address), server->host, &server->port)) {
            buf_printf(why, "%s: '%.*s' is not %shost:port",
                       voters ? "controller.quorum.voters" : "controller.quorum.bootstrap.servers",
                       STR_ARG(item), voters ? "id@" : "");
            return ERR_INVALID;
        }
        for (int i = 0; voters && i < *count; i++)
            if (servers[i].id == server->id) {
                buf_printf(why, "controller.quorum.voters: '%.*s' has the same node ID as another voter",
                           STR_ARG(item));
                return ERR_INVALID;
            }
        ++*count;
    }
    return OK;
}
