/* ready.c - `cairn ready`. */
#include "broker/tools/cli/cli.h"
#include "broker/tools/cli/connect.h"
#include "broker/tools/cli/probe.h"
#include "broker/tools/client/cluster.h"
#include "common/printable.h"

#include <stdio.h>
#include <stdlib.h>

/* A node lets clients in only when it can serve them: it is ready unless it says otherwise. */
static const char *self_lacks(struct client *client, struct arena *arena, int32_t *in_service)
{
    void *response;
    struct describe_cluster_request *request = wire_new(arena, describe_cluster_request);
    if (client_ask(client, ANY_BROKER, API_DESCRIBE_CLUSTER, 2, request, arena, &response))
        return client_silence(client);

    const struct describe_cluster_response *cluster = response;
    *in_service = cluster_count_in_service(cluster);
    return cluster->unready_reason.size > 0
               ? "the node is a controller that cannot vote yet; see its /readyz, or run `cairn doctor`"
               : NULL;
}

struct readiness {
    const char *lack;   /* NULL: ready. */
    int32_t in_service; /* Brokers; -1: not known. */
};

/* An address or credentials that the user gave come first. */
static struct probe find_probe(const struct args *args)
{
    const char *path = arg_text(args, "--server-config", NULL);
    const char *address = arg_text(args, "--bootstrap-server", getenv("CAIRN_BOOTSTRAP"));
    const char *credentials = arg_text(args, "--command-config", getenv("CAIRN_CONFIG"));
    return !path || (address && *address) || (credentials && *credentials) ? (struct probe){0}
                                                                           : probe_find(path);
}

static struct client *open_for(const struct args *args, const struct probe *probe)
{
    char address[HOST_MAX + 16];
    snprintf(address, sizeof address, "[%s]:%d", probe->host, probe->port);
    return probe->kind == PROBE_KAFKA ? client_of(address) : client_open(args);
}

static struct readiness look(struct client *client, const struct probe *probe, bool self, int64_t brokers)
{
    if (probe->kind == PROBE_HTTP)
        return (struct readiness){probe_ask_http(probe), -1};
    struct arena arena = {0};
    struct readiness found = {.in_service = -1};
    found.lack = self ? self_lacks(client, &arena, &found.in_service)
                      : cluster_find_lack(client, brokers, &arena, &found.in_service);
    arena_free(&arena);
    return found;
}

static void print_readiness(struct readiness found)
{
    struct buf out = {0};
    buf_printf(&out, "{\"ready\":%s,\"brokers_in_service\":", found.lack ? "false" : "true");
    if (found.in_service < 0)
        buf_printf(&out, "null");
    else
        buf_printf(&out, "%d", found.in_service);
    buf_printf(&out, ",\"reason\":");
    if (found.lack)
        printable_put_json(&out, str_of(found.lack));
    else
        buf_printf(&out, "null");
    printf("%.*s}\n", (int)out.size, (const char *)out.data);
    buf_free(&out);
}

int cli_ready(const struct args *args)
{
    bool self = arg_flag(args, "--self"), json = arg_json(args);
    if (self && arg_text(args, "--brokers", NULL)) {
        fprintf(stderr, "cairn: use either --self or --brokers, not both: --self checks only one broker\n");
        return 2;
    }
    if (!self && arg_text(args, "--server-config", NULL)) {
        fprintf(stderr, "cairn: --server-config names the node that --self checks; add --self\n");
        return 2;
    }
    struct probe probe = find_probe(args);
    struct client *client = open_for(args, &probe);
    int64_t until = client_now(client) + arg_int(args, "--wait", 0, 0, 86400) * 1000;
    int64_t brokers = arg_int(args, "--brokers", 1, 1, 100000);
    struct readiness found;
    while ((found = look(client, &probe, self, brokers)).lack && client_now(client) < until)
        cluster_pause(client, 20);
    if (json)
        print_readiness(found);
    if (found.lack)
        fprintf(stderr, "cairn: not ready: %s\n", found.lack);
    client_close(client);
    return found.lack != NULL;
}
