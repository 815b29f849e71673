/*
 * admission.h - how many connections there may be, and how fast new ones may come (KIP-402, KIP-612).
 *
 * While there are as many connections as there may be, or when too many came a moment ago, listeners are not
 * served: whoever comes then waits in the kernel's queue. The listener of brokers is an exception, if clients
 * have another one: only its own limits hold there, and somebody else leaves for whoever came.
 *
 * Listeners of controllers stand apart: they have their own limits alone, and a share of the descriptors. A
 * full one is still served, since a voter may be the next: the visitor who came first leaves for him.
 * Who has shown that he is a node is not counted.
 *
 * An address with too many connections is not waited for but sent away, or it would keep the others out.
 *
 * PURE. OWNER: struct server.
 */
#ifndef BROKER_NET_ADMISSION_H
#define BROKER_NET_ADMISSION_H

#include "common/map.h"
#include "common/rate.h"

enum { ADMISSION_LISTENERS_MAX = 16 };
/* So many, and so many a second, may always come to controllers: only a quorum can take a setting back. */
enum { ADMISSION_APART_MIN = 16 };

struct admission_limit {
    int64_t most;     /* max.connections */
    int64_t count;    /* That there are. */
    struct rate rate; /* max.connection.creation.rate */
    bool apart;       /* It is a listener of controllers. */
    bool closed;      /* The listener was removed. Changes only with the data loops paused. */
};

struct admission {
    struct admission_limit all;
    struct admission_limit listeners[ADMISSION_LISTENERS_MAX];
    int reserved;         /* The listener of brokers; -1: clients use it as well. */
    int64_t most_apart;   /* At each that stands apart, by the descriptors there are; 0: not known. */
    int64_t most_per_ip;  /* max.connections.per.ip */
    struct map ip_limits; /* Address -> the most from there, plus one, where it is another. */
    struct map ips;       /* Address -> how many come from there. */
    char *overrides;      /* max.connections.per.ip.overrides */
    struct map hosts;     /* Name in there -> its address as text, once it is known. */
    bool hosts_changed;   /* The shell looks them up anew: see server/hosts.c. */
};

void admission_set(struct admission_limit *limit, int64_t most, int64_t per_second, int64_t now_ms);
void admission_override(struct admission *admission, const char *overrides); /* NULL: there are none. */
/* Steps through the names in such a list, and passes over addresses. */
bool admission_next_host(const char **at, struct str *host);
void admission_locate(struct admission *admission, struct str host, const char *ip);
/* For how long a listener is not served. 0: it is; INT64_MAX: until somebody leaves. */
int64_t admission_wait_ms(struct admission *admission, int listener, int64_t now_ms);
/* false: he has to go, since there are too many from his address. */
bool admission_enter(struct admission *admission, int listener, struct str ip, int64_t now_ms);
/* The parts of those two, for connections that are accepted beyond the limits: see broker_conns.h. */
bool admission_is_full(const struct admission *admission, int listener);
bool admission_address_is_full(const struct admission *admission, struct str ip);
int64_t admission_rate_wait_ms(struct admission *admission, int listener, int64_t now_ms);
void admission_take_rate(struct admission *admission, int listener, int64_t now_ms);
void admission_count(struct admission *admission, int listener, struct str ip);
void admission_leave(struct admission *admission, int listener, struct str ip);
void admission_free(struct admission *admission);

/* Is somebody to leave for those who came by the reserved listener? */
static inline bool admission_is_crowded(const struct admission *admission)
{
    return admission->all.count > admission->all.most;
}

/* The same for one that stands apart. */
static inline bool admission_overflows(const struct admission *admission, int listener)
{
    const struct admission_limit *own = &admission->listeners[listener];
    return own->apart && own->count > ADMISSION_APART_MIN &&
           (own->count > own->most || (admission->most_apart && own->count > admission->most_apart));
}

#endif
