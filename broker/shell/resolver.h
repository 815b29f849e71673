/*
 * resolver.h - where other machines are, without anybody waiting for a name server that does not answer.
 *
 * WHY. Looking up one name can take half a minute when the name server is dead, and then it fails. The
 * addresses are still right, though, so a cluster that was well must not fall apart for it. Each name is
 * asked for anew, as machines move. But who wants to go where somebody was before goes there when the answer
 * is late or there is none.
 *
 * THREAD: the node's. Helpers ask, and they are not those that the disk needs.
 */
#ifndef BROKER_SHELL_RESOLVER_H
#define BROKER_SHELL_RESOLVER_H

#include "common/err.h"
#include "common/list.h"

#include <sys/socket.h>

struct shell;
struct resolver;

struct address {
    struct sockaddr_storage at; /* Without a port. */
    socklen_t size;             /* 0: none. */
};

struct asker {        /* Whoever asks; owned by him. He may leave any time by list_unlink(&asker->link). */
    struct list link; /* First. */
    struct address address;
    /* ERR_MISSING: nobody knows this name. ERR_SCARCE: there was no descriptor to ask with. */
    void (*found)(struct asker *asker, enum err err);
};

/* `patient`: those who ask keep former addresses themselves, and get the name server's answer or an error. */
struct resolver *resolver_new(struct shell *shell, bool patient);
void resolver_free(struct resolver *resolver);
/* true: asker->address is there at once, which a patient one never says. Otherwise found() is called later.
 */
bool resolver_ask(struct resolver *resolver, const char *host, struct asker *asker);
/* It may be asked for later, when nobody can tell any more. */
void resolver_meet(struct resolver *resolver, const char *host);
/* Of "127.0.0.1" and its like. false: it is a name. */
bool resolver_numeric(const char *host, struct address *address);

/* Which address of a name counts: one of IPv4 if it has any, as in Java. Who listens on 0.0.0.0 would refuse
 * the others, and be taken for gone. */
struct addrinfo;
const struct addrinfo *resolver_choose(const struct addrinfo *found);

#endif
