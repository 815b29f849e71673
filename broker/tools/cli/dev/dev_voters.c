/* dev_voters.c - see dev_voters.h. */
#include "broker/tools/cli/dev/dev_voters.h"

#include "broker/tools/cli/dev/local.h"
#include "broker/tools/client/cluster.h"
#include "common/minmax.h"
#include "storage/plog.h"

#include <stdio.h>

void dev_voters_line(const struct dev_voters *voters, int count, struct buf *out)
{
    buf_printf(out, "\ncontroller.quorum.voters=");
    for (int id = 1; id <= count; id++)
        buf_printf(out, "%s%d@%s:%d", id > 1 ? "," : "", id, voters->host, voters->first_port + id - 1);
    buf_printf(out, "\n");
}

void dev_replication_lines(int nodes, struct buf *out)
{
    int replicas = min_of(nodes, 3), min_isr = replicas > 2 ? 2 : 1;
    buf_printf(out, "default.replication.factor=%d\nmin.insync.replicas=%d\n", replicas, min_isr);
    buf_printf(out, "offsets.topic.replication.factor=%d\ntransaction.state.log.replication.factor=%d\n",
               replicas, replicas);
    buf_printf(out, "transaction.state.log.min.isr=%d\n", min_isr);
}

/* Appends `text`, and replaces the replication configs of a single node unless the user has changed them. */
static void put_with_replication(const char *text, int nodes, struct buf *out)
{
    struct buf single = {0};
    dev_replication_lines(1, &single);
    const char *found = strstr(text, (char *)single.data);
    if (found) {
        buf_printf(out, "%.*s", (int)(found - text), text);
        dev_replication_lines(nodes, out);
        text = found + single.size;
    }

    buf_printf(out, "%s", text);
    buf_free(&single);
}

int dev_replication_nodes(const struct dev_voters *voters)
{
    char path[LOCAL_PATH];
    struct buf text = {0}, lines = {0};
    local_path(voters->dir, 1, "server.properties", path);
    dev_replication_lines(2, &lines);

    bool has_them = plog_read_file(&shell_disk, path, &text) == OK;
    buf_put_u8(&text, 0);
    has_them = has_them && strstr((char *)text.data, (char *)lines.data);

    buf_free(&text);
    buf_free(&lines);
    return has_them ? 2 : voters->nodes;
}

/* Reads the file into `text`, and returns what dev_voters_listed() does. `found` is the line in `text`. */
static int find_line(const struct dev_voters *voters, int id, struct buf *text, struct str *found)
{
    char path[LOCAL_PATH];
    local_path(voters->dir, id, "server.properties", path);
    if (plog_read_file(&shell_disk, path, text))
        return 0;
    buf_put_u8(text, 0);

    for (int count = 1; count <= LOCAL_NODES_MAX; count++) {
        struct buf line = {0};
        dev_voters_line(voters, count, &line);
        *found = (struct str){strstr((char *)text->data, (char *)line.data), (int32_t)line.size};
        buf_free(&line);
        if (found->data)
            return count;
    }
    return 0;
}

int dev_voters_listed(const struct dev_voters *voters, int id)
{
    struct buf text = {0};
    struct str line;
    int count = find_line(voters, id, &text, &line);
    buf_free(&text);
    return count;
}

bool dev_voters_rewrite(const struct dev_voters *voters, int id)
{
    char path[LOCAL_PATH];
    struct buf text = {0}, changed = {0};
    struct str line = STR_NULL;
    enum err err = OK;
    local_path(voters->dir, id, "server.properties", path);

    int count = find_line(voters, id, &text, &line);
    if (count > 0 && count < voters->nodes) {
        buf_printf(&changed, "%.*s", (int)(line.data - (char *)text.data), (char *)text.data);
        dev_voters_line(voters, voters->nodes, &changed);
        put_with_replication(line.data + line.size, voters->nodes, &changed);
        err = plog_write_safely(&shell_disk, path, changed.data, changed.size);
    }
    if (err)
        fprintf(stderr, "cairn: cannot update controller.quorum.voters in %s: %s\n", path, err_text(err));

    buf_free(&text);
    buf_free(&changed);
    return !err;
}

/* Returns Kafka's error code; none if the node is a voter already. */
static int16_t try_to_add(const struct dev_voters *voters, struct client *client, int id, struct arena *arena)
{
    const struct describe_quorum_response_partition *quorum = cluster_quorum(client, arena);
    if (!quorum)
        return KE_NOT_LEADER_OR_FOLLOWER;
    for (int32_t i = 0; i < quorum->current_voters.count; i++)
        if (quorum->current_voters.items[i].replica_id == id)
            return KE_NONE;

    struct str host = str_of(voters->host);
    if (host.size > 2 && host.data[0] == '[')
        host = (struct str){host.data + 1, host.size - 2};
    struct add_raft_voter_request_listener listener = {STR("CONTROLLER"), host,
                                                       (uint16_t)(voters->first_port + id - 1)};
    struct add_raft_voter_request request = {.cluster_id = STR_NULL,
                                             .timeout_ms = CALL_MS,
                                             .voter_id = id,
                                             .voter_directory_id = quorum_observer_directory(quorum, id),
                                             .listeners = {&listener, 1},
                                             .ack_when_committed = true};
    void *response;
    if (client_ask(client, ANY_BROKER, API_ADD_RAFT_VOTER, 1, &request, arena, &response))
        return KE_NETWORK_EXCEPTION;
    return ((const struct add_raft_voter_response *)response)->error_code;
}

bool dev_voters_add(const struct dev_voters *voters, struct client *client, int id)
{
    struct arena arena = {0};
    int64_t until_ms = client_now(client) + CALL_MS;
    int16_t error;
    while ((error = try_to_add(voters, client, id, &arena)) && client_now(client) < until_ms)
        cluster_pause(client, LOOK_MS);

    client_complain("cannot add the voter", arena_printf(&arena, "%d", id), error, STR_NULL);
    arena_free(&arena);
    return !error;
}
