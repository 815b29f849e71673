/* resolver.c - see resolver.h. */
#define _GNU_SOURCE
#include "broker/shell/resolver.h"

#include "broker/shell/shell.h"
#include "common/logger.h"
#include "common/map.h"
#include "common/mem.h"

#include <fcntl.h>
#include <netdb.h>
#include <string.h>
#include <unistd.h>

/* A name server that is well answers within milliseconds; each one that hangs holds up a thread. */
enum { PATIENCE_MS = 250, THREADS = 16, NAMES_MAX = 1000 };
enum { LOOP_LANES = 16, LOOP_LANE_THREADS = 2 };

struct name {
    struct job job; /* First. */
    struct resolver *resolver;
    char *host;
    struct list askers;
    struct address last; /* Where it was the last time... */
    struct event late;   /* ...and when those who wait go there without an answer. */
    bool asking, is_late, troubled;
    struct address answer; /* Of the helper... */
    int error;             /* ...or why there is none, as getaddrinfo() says it. */
    bool scarce;
};

struct resolver {
    struct shell *shell;
    struct job_pool *pool; /* There before it is needed: then there may be no descriptors left. */
    struct map known;      /* Host -> struct name. */
    int asking;
    bool patient;
};

bool resolver_numeric(const char *host, struct address *address)
{
    struct addrinfo *found, hints = {.ai_socktype = SOCK_STREAM, .ai_flags = AI_NUMERICHOST};
    if (getaddrinfo(host, NULL, &hints, &found))
        return false;
    memcpy(&address->at, found->ai_addr, found->ai_addrlen);
    address->size = found->ai_addrlen;
    freeaddrinfo(found);
    return true;
}

const struct addrinfo *resolver_choose(const struct addrinfo *found)
{
    for (const struct addrinfo *other = found; other; other = other->ai_next)
        if (other->ai_family == AF_INET)
            return other;
    return found;
}

/* ---- on a helper thread ---- */

static void ask(struct job *job)
{
    struct name *name = (struct name *)(void *)job;
    struct addrinfo *found = NULL, hints = {.ai_socktype = SOCK_STREAM};
    name->scarce = false;
    name->answer.size = 0;
    name->error = getaddrinfo(name->host, NULL, &hints, &found);
    if (!name->error) {
        const struct addrinfo *chosen = resolver_choose(found);
        memcpy(&name->answer.at, chosen->ai_addr, chosen->ai_addrlen);
        name->answer.size = chosen->ai_addrlen;
        freeaddrinfo(found);
        return;
    }
    int fd = open("/dev/null", O_RDONLY | O_CLOEXEC); /* The resolver does not tell why. */
    name->scarce = fd < 0;
    if (fd >= 0)
        close(fd);
}

/* ---- on the node's ---- */

static void answer_all(struct name *name, const struct address *address, enum err err)
{
    struct list now; /* Who asks again meanwhile waits for the next answer. */
    list_init(&now);
    while (!list_empty(&name->askers)) {
        struct list *link = name->askers.next;
        list_unlink(link);
        list_push(&now, link);
    }
    while (!list_empty(&now)) {
        struct asker *asker = (struct asker *)(void *)now.next;
        list_unlink(&asker->link);
        asker->address = *address;
        asker->found(asker, err);
    }
}

/* Once, until the name is found again. */
static void complain(struct name *name, const char *reason)
{
    const struct logger *logger = name->resolver->shell->logger;
    if (logger && !name->troubled)
        log_event(logger, LOG_WARN, "net",
                  name->last.size ? "DNS resolution failed; using the host's last known address"
                                  : "DNS resolution failed, and no earlier address of the host is known",
                  "host=%s reason=\"%s\"", name->host, reason);
    name->troubled = true;
}

static void on_late(evutil_socket_t fd, short what, void *context)
{
    struct name *name = context;
    struct address last = name->last;
    (void)fd;
    (void)what;
    name->is_late = true;
    complain(name, "no response from the resolver yet");
    answer_all(name, &last, OK);
}

static void answered(struct job *job)
{
    struct name *name = (struct name *)(void *)job;
    const struct logger *logger = name->resolver->shell->logger;
    name->resolver->asking--;
    name->asking = false;
    event_del(&name->late);
    if (name->answer.size) {
        name->last = name->answer;
        if (logger && name->troubled)
            log_event(logger, LOG_INFO, "net", "DNS resolution succeeded again", "host=%s", name->host);
        name->troubled = false;
    } else if (!name->scarce) {
        complain(name, gai_strerror(name->error));
    }
    struct address best = name->resolver->patient ? name->answer : name->last;
    answer_all(name, &best, best.size ? OK : name->scarce ? ERR_SCARCE : ERR_MISSING);
}

/* Machines come and go for years, and take their names with them. */
static void forget_some(struct resolver *resolver)
{
    struct name *name;
    for (size_t at = 0; resolver->known.count >= NAMES_MAX && map_next(&resolver->known, &at, &name);) {
        if (name->asking)
            continue;
        map_remove_str(&resolver->known, str_of(name->host));
        mem_free(name->host);
        mem_free(name);
    }
}

/* All data loops ask for the same names. Their lanes go by the name, so one that hangs holds up few others.
 */
static const void *lane_of(const struct resolver *resolver, const char *host)
{
    static const char lanes[LOOP_LANES];
    if (!resolver->shell->is_data_loop)
        return resolver;

    size_t sum = 0;
    for (; *host; host++)
        sum += (unsigned char)*host;
    return &lanes[sum % LOOP_LANES];
}

static struct name *name_of(struct resolver *resolver, const char *host)
{
    struct name *name = map_get_str(&resolver->known, str_of(host));
    if (name)
        return name;
    forget_some(resolver);
    name = mem_zalloc(sizeof *name);
    name->job = (struct job){.work = ask, .done = answered, .lane = lane_of(resolver, host)};
    name->resolver = resolver;
    name->host = mem_copy_text(host, strlen(host));
    list_init(&name->askers);
    event_assign(&name->late, resolver->shell->base, -1, 0, on_late, name);
    map_put_str(&resolver->known, str_of(host), name);
    return name;
}

static void ask_for(struct name *name)
{
    static const struct timeval patience = {0, PATIENCE_MS * 1000};
    struct resolver *resolver = name->resolver;
    if (name->asking)
        return;
    name->asking = true;
    name->is_late = false;
    resolver->asking++;
    job_pool_submit(resolver->pool, &name->job);
    if (name->last.size && !resolver->patient)
        event_add(&name->late, &patience);
}

void resolver_meet(struct resolver *resolver, const char *host)
{
    struct address address;
    struct name *name = *host && !resolver_numeric(host, &address) ? name_of(resolver, host) : NULL;
    if (name && !name->last.size)
        ask_for(name);
}

bool resolver_ask(struct resolver *resolver, const char *host, struct asker *asker)
{
    struct name *name = name_of(resolver, host);
    ask_for(name);
    if (name->is_late) {
        asker->address = name->last;
        return true;
    }
    list_push(&name->askers, &asker->link);
    return false;
}

struct resolver *resolver_new(struct shell *shell, bool patient)
{
    struct resolver *resolver = mem_zalloc(sizeof *resolver);
    resolver->shell = shell;
    resolver->patient = patient;
    resolver->pool =
        job_pool_new(shell->base, shell->is_data_loop ? LOOP_LANE_THREADS : THREADS, shell->pool);
    return resolver;
}

void resolver_free(struct resolver *resolver)
{
    struct name *name;
    if (resolver->asking)
        return; /* To wait for a dead name server would hold up the end of the process. */
    job_pool_free(resolver->pool);
    for (size_t at = 0; map_next(&resolver->known, &at, &name);) {
        mem_free(name->host);
        mem_free(name);
    }
    map_free(&resolver->known);
    mem_free(resolver);
}
