/* rest_links.c - see rest_links.h. */
#include "broker/front/http/rest_links.h"

#include "broker/base/net/act_as.h"
#include "broker/front/http/rest.h"

static void destroy(struct rest_link *link)
{
    peer_free(&link->peer);
    mem_free(link->act_as->user);
    mem_free(link->act_as->host);
    user_groups_free(&link->act_as->groups);
    mem_free(link->act_as);
    mem_free(link);
}

static struct rest_link *take_idle(struct rest_links *links, struct list *node)
{
    verify(links->idle_count > 0);
    list_unlink(node);
    links->idle_count--;
    return container_of(node, struct rest_link, link);
}

static void expire(struct timer *timer)
{
    struct rest_links *links = container_of(timer, struct rest_links, expiry);
    struct runtime *runtime = links->peers->runtime;
    while (links->idle_count > 0) {
        int64_t end_ms =
            container_of(links->idle.next, struct rest_link, link)->idle_since_ms + REST_LINK_IDLE_MS;
        if (end_ms > env_now(runtime->env) && links->idle_count <= REST_LINKS_IDLE_MAX) {
            timer_set(&runtime->timers, &links->expiry, end_ms);
            return;
        }
        destroy(take_idle(links, links->idle.next));
    }
}

void rest_links_init(struct rest_links *links, struct peers *peers)
{
    *links = (struct rest_links){.peers = peers, .expiry.fire = expire};
    list_init(&links->idle);
}

void rest_links_free(struct rest_links *links)
{
    timer_cancel(&links->peers->runtime->timers, &links->expiry);
    while (links->idle_count > 0)
        destroy(take_idle(links, links->idle.next));
}

struct rest_link *rest_link_take(struct rest_links *links, int32_t broker, struct str user, struct str host,
                                 struct user_groups groups)
{
    list_each(&links->idle, node) {
        const struct rest_link *idle = container_of(node, struct rest_link, link);
        if (idle->broker != broker || !str_is(user, idle->act_as->user) ||
            !str_is(host, idle->act_as->host) || !user_groups_eq(groups, idle->act_as->groups))
            continue;
        int64_t now = env_now(idle->peer.env);
        if (idle->throttle_end_ms <= now || now - idle->throttled_ms < REST_TIMEOUT_MS)
            return take_idle(links, node);
        destroy(take_idle(links, node));
        break;
    }
    struct rest_link *link = mem_zalloc(sizeof *link);
    link->broker = broker;
    link->act_as = mem_alloc(sizeof *link->act_as);
    *link->act_as = (struct act_as){.user = mem_copy_str(user),
                                    .host = mem_copy_str(host),
                                    .key = &links->peers->runtime->key,
                                    .broker = broker};
    user_groups_set(&link->act_as->groups, groups);
    node_peer_init(links->peers, &link->peer, REMOTE_BROKER, "cairn-http");
    link->peer.sender.id = 0; /* Its requests are a client's, and wait for each other as those do. */
    link->peer.frame_max = REST_MEMORY_MAX;
    link->peer.act_as = link->act_as;
    return link;
}

void rest_link_return(struct rest_links *links, struct rest_link *link)
{
    if (!link->peer.connected || !list_empty(&link->peer.waiting)) {
        destroy(link);
        return;
    }
    link->idle_since_ms = env_now(link->peer.env);
    list_push(&links->idle, &link->link);
    links->idle_count++;
    expire(&links->expiry);
}
