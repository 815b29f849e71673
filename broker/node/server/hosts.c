/*
 * hosts.c - finds the addresses of the names in max.connections.per.ip.overrides.
 *
 * WHY. They are looked up when the setting is read or changed, as in Kafka. But a name server that is dead
 * must keep no node from starting or serving: so nobody waits, and a name counts from when it is found. Those
 * that were not are tried again. One after the other, so that no list takes many threads.
 *
 * OWNER: the process, for life. THREAD: the node's.
 */
#include "broker/node/server/server_parts.h"

#include "broker/shell/resolver.h"

#include <stdio.h>

enum { PAUSE_S_MAX = 30 };

struct hosts {
    struct asker asker;        /* First. */
    struct resolver *resolver; /* Its own: these names shall not take the place of those of other nodes. */
    struct admission *admission;
    const char *at; /* In its overrides, as long as they have not changed... */
    char host[256]; /* ...and behind this name. */
    bool missed;    /* Some name was not found in this round. */
    int pause_s;    /* Before this round. */
    struct event again;
};

static void note_address(struct hosts *hosts)
{
    char ip[64];
    shell_print_address(&hosts->asker.address.at, ip);
    admission_locate(hosts->admission, str_of(hosts->host), ip);
}

static void go_on(struct hosts *hosts)
{
    struct str host;
    if (hosts->admission->hosts_changed)
        return; /* The list is gone; hosts_settle() begins with the new one. */
    if (admission_next_host(&hosts->at, &host)) {
        snprintf(hosts->host, sizeof hosts->host, "%.*s", STR_ARG(host));
        resolver_ask(hosts->resolver, hosts->host, &hosts->asker);
        return;
    }
    if (!hosts->missed)
        return;
    hosts->pause_s += hosts->pause_s < PAUSE_S_MAX;
    event_add(&hosts->again, &(struct timeval){hosts->pause_s, 0});
}

static void on_found(struct asker *asker, enum err err)
{
    struct hosts *hosts = (struct hosts *)(void *)asker;
    if (err)
        hosts->missed = true; /* The resolver tells the log. */
    else
        note_address(hosts);
    go_on(hosts);
}

static void begin_round(struct hosts *hosts)
{
    hosts->at = hosts->admission->overrides;
    hosts->missed = false;
    go_on(hosts);
}

static void on_again(evutil_socket_t fd, short what, void *context)
{
    (void)fd;
    (void)what;
    begin_round(context);
}

struct hosts *hosts_new(struct shell *shell, struct admission *admission)
{
    struct hosts *hosts = mem_alloc(sizeof *hosts);
    *hosts = (struct hosts){
        .asker.found = on_found, .resolver = resolver_new(shell, true), .admission = admission};
    event_assign(&hosts->again, shell->base, -1, 0, on_again, hosts);
    return hosts;
}

void hosts_settle(struct hosts *hosts)
{
    if (!hosts->admission->hosts_changed ||
        hosts->asker.link.next) /* One at a time, however often it changes. */
        return;
    hosts->admission->hosts_changed = false;
    event_del(&hosts->again);
    hosts->pause_s = 0;
    begin_round(hosts);
}
