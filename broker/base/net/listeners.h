/*
 * listeners.h - where a node listens and what it tells others to connect to.
 */
#ifndef BROKER_NET_LISTENERS_H
#define BROKER_NET_LISTENERS_H

#include "common/config.h"
#include "common/env.h"

enum { LISTENERS_MAX = 16, HOST_MAX = 256 };

enum { SECURITY_PLAINTEXT, SECURITY_SSL, SECURITY_SASL_PLAINTEXT, SECURITY_SASL_SSL };

static inline bool security_has_tls(int security)
{
    return security == SECURITY_SSL || security == SECURITY_SASL_SSL;
}

struct listener {
    char name[64];
    char host[HOST_MAX];       /* To bind; empty: all addresses. */
    int port;                  /* 0: the kernel chooses one, which the shell stores here after bind(). */
    char advertised[HOST_MAX]; /* Empty: the address that the client reached. */
    int advertised_port;
    int security;
    bool controller;
    bool added;   /* By a dynamic config: see cluster/listener_plan.h. */
    bool removed; /* The entry only keeps the indexes of the others: see server/live_listeners.h. */
};

/* How this node reaches others: as that listener wants it. */
struct way {
    char listener[64]; /* Empty: it never does. */
    int security;
};

struct listeners {
    struct listener list[LISTENERS_MAX];
    int count;
    int inter_broker; /* Number of the one that brokers use; -1: this node is no broker. */
    int controller;   /* Of the one that the quorum uses; -1: none. */
    struct way ways[REMOTE_KINDS];
};

enum { ADMIN_LISTENERS_MAX = 4 };

/* Where the node explains itself over HTTP: see broker/front/http/admin.h. */
struct admin_listeners {
    struct {
        char host[HOST_MAX]; /* Empty: all addresses. */
        int port;
        bool tls;
    } list[ADMIN_LISTENERS_MAX];
    int count;
};

/* A member of the quorum or a place to ask for it. */
struct quorum_server {
    int32_t id; /* -1: not known. */
    char host[HOST_MAX];
    int port;
};

enum { QUORUM_SERVERS_MAX = 32 };

struct roles {
    bool broker, controller;
};

/* ERR_INVALID: `why` says which setting is wrong and how. */
NODISCARD enum err listeners_parse(const struct config *config, struct roles roles,
                                   struct listeners *listeners, struct buf *why);
/*
 * Reads the next entry of a value of `listeners`, which need not be valid or this node's. Its `security` is
 * -1 if it is not known. `protocols_map` replaces the config's, unless it is NULL. false: the list has ended.
 */
bool listeners_next(const struct config *config, const char *protocols_map, const char **at,
                    struct listener *listener);
NODISCARD enum err admin_listeners_parse(const struct config *config, struct admin_listeners *listeners,
                                         struct buf *why);
/* The same for any config with such a list. */
NODISCARD enum err http_listeners_parse(const struct config *config, const char *name,
                                        struct admin_listeners *listeners, struct buf *why);
/* controller.quorum.voters, or the bootstrap servers when there are none. */
NODISCARD enum err quorum_servers_parse(const struct config *config, struct quorum_server *servers,
                                        int *count, struct buf *why);
struct roles roles_parse(const struct config *config);

/* By their usual spellings; no name is looked up. */
bool host_is_loopback(const char *host);
bool host_is_everywhere(const char *host);

#endif
