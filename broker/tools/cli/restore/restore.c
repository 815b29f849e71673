/* restore.c - `cairn restore`; see restore.h. */
#define _GNU_SOURCE
#include "broker/tools/cli/restore/restore.h"

#include "broker/node/server/server.h"
#include "broker/node/server/settings.h"
#include "broker/services/checkpoint/encryption.h"
#include "broker/shell/store/store.h"
#include "broker/tools/cli/cli.h"
#include "common/sort.h"

#include <netdb.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/time.h>
#include <unistd.h>

enum { CONNECT_S = 2 };

/* ---- the voters ---- */

static bool accepts_connections(const char *host, int port)
{
    char service[NUMBER_TEXT];
    struct addrinfo *found;
    bool accepts = false;
    snprintf(service, sizeof service, "%d", port);
    if (getaddrinfo(host, service, &(struct addrinfo){.ai_socktype = SOCK_STREAM}, &found) != 0)
        return false;
    for (const struct addrinfo *address = found; address && !accepts; address = address->ai_next) {
        int fd = socket(address->ai_family, SOCK_STREAM | SOCK_CLOEXEC, 0);
        if (fd < 0)
            continue;
        setsockopt(fd, SOL_SOCKET, SO_SNDTIMEO, &(struct timeval){.tv_sec = CONNECT_S},
                   sizeof(struct timeval));
        accepts = connect(fd, address->ai_addr, address->ai_addrlen) == 0;
        close(fd);
    }
    freeaddrinfo(found);
    return accepts;
}

const struct voters_record_voter *restore_running_voter(const struct restore_command *restore)
{
    for (int32_t i = 0; i < restore->core.voters->voters.count; i++) {
        const struct voters_record_voter *voter = &restore->core.voters->voters.items[i];
        if (accepts_connections(voter->endpoints.items->host.data, voter->endpoints.items->port))
            return voter;
    }
    return NULL;
}

static int compare_voters(const void *a, const void *b)
{
    const struct voters_record_voter *first = a, *second = b;
    return (first->voter_id > second->voter_id) - (first->voter_id < second->voter_id);
}

/* A node that names no quorum at all is its only voter. */
static void name_only_voter(struct import *node)
{
    struct listeners listeners;
    struct buf why = {0};
    if (config_given(&node->config, "controller.quorum.voters") ||
        config_given(&node->config, "controller.quorum.bootstrap.servers") || !node->roles.controller)
        return;
    enum err err = listeners_parse(&node->config, node->roles, &listeners, &why);
    if (!err && listeners.controller >= 0) {
        const struct listener *own = &listeners.list[listeners.controller];
        const char *host = *own->advertised ? own->advertised : "localhost";
        const char *format = strchr(host, ':') ? "[" : "";
        struct str voter =
            arena_printf(&node->arena, "%d@%s%s%s:%d", node->node_id, format, host, *format ? "]" : "",
                         own->advertised_port ? own->advertised_port : own->port);
        err = config_set(&node->config, STR("controller.quorum.voters"), voter, &why);
    }
    if (err)
        findings_refuse(&node->findings, "%.*s", BUF_ARG(why));
    buf_free(&why);
}

static bool read_voters(struct restore_command *restore)
{
    struct import *node = &restore->node;
    restore->core.names_no_quorum = !config_given(&node->config, "controller.quorum.voters");
    name_only_voter(node);
    restore->core.voters = import_choice_static_voters(node);
    if (node->findings.refusals.count)
        return false;
    if (restore->core.voters->voters.count == 0) {
        findings_refuse(
            &node->findings,
            "the restore needs the ids and addresses of all controllers. On every node add --override "
            "controller.quorum.voters=ID@HOST:PORT,...");
        return false;
    }
    qsort(restore->core.voters->voters.items, (size_t)restore->core.voters->voters.count,
          sizeof *restore->core.voters->voters.items, compare_voters);
    return true;
}

/* ---- the configs ---- */

enum err restore_read_configs(struct import *node, struct buf *why)
{
    VEC(char *) words = {0};
    const char *value;
    vec_push(&words, (char *)arena_str(&node->arena, str_of(node->file)).data);
    for (int at = 0; (value = arg_next(node->args, "--override", &at));) {
        vec_push(&words, (char *)arena_str(&node->arena, STR("--override")).data);
        vec_push(&words, (char *)arena_str(&node->arena, str_of(value)).data);
    }
    enum err err = read_settings(&node->config, (int)words.count, words.items, why);
    vec_free(&words);
    return err ? err : config_report_rejected(&node->config, why);
}

bool restore_open_store(struct restore_command *restore)
{
    struct import *node = &restore->node;
    struct buf why = {0};
    restore->core.config = &node->config;
    restore->core.file = node->file;
    restore->core.findings = &node->findings;
    restore->core.options.from = arg_text(node->args, "--from", NULL);
    restore->core.options.after_gaps = arg_flag(node->args, "--after-gaps");
    restore->core.options.allow_incomplete = arg_flag(node->args, "--allow-incomplete");
    restore->core.options.latest_cut = arg_flag(node->args, "--latest-cut");

    const char *topic;
    for (int at = 0; (topic = arg_next(node->args, "--ignore-topic", &at));)
        map_put_str(&restore->core.options.ignored_topics, str_of(topic), restore);

    enum err err = restore_read_configs(node, &why);
    if (!err)
        err = encryption_check_config(&node->config, &why);
    if (!err)
        err = shell_store_open(&node->config, &restore->store, &why);
    if (!err)
        restore->core.store = restore_gaps_skip_objects(restore, restore->store);
    if (err == ERR_MISSING && !why.size)
        buf_printf(&why, "%s names no remote store. Set remote.log.storage.url", node->file);

    if (err)
        findings_refuse(&node->findings, "%.*s", BUF_ARG(why));
    buf_free(&why);
    return !err;
}

static bool open_node(struct restore_command *restore)
{
    struct import *node = &restore->node;
    struct buf why = {0};
    if (!config_bool(&node->config, "remote.log.storage.system.enable"))
        buf_printf(&why,
                   "a restored node needs tiered storage. Set remote.log.storage.system.enable=true in %s",
                   node->file);
    if (!why.size && !node->dry_run && !restore->core.options.drill &&
        config_bool(&node->config, "remote.log.storage.delete.restored.enable"))
        buf_printf(&why,
                   "with remote.log.storage.delete.restored.enable=true the restored cluster would delete "
                   "objects of its source. Remove it, and set it again once the source is gone for good");
    if (why.size)
        findings_refuse(&node->findings, "%.*s", BUF_ARG(why));
    buf_free(&why);
    if (node->findings.refusals.count)
        return false;
    restore->core.node_id = node->node_id = (int32_t)config_int(&node->config, "node.id");
    restore->core.roles = node->roles = roles_parse(&node->config);
    return read_voters(restore);
}

static bool read_brokers(struct restore_command *restore)
{
    const char *list = arg_text(restore->node.args, "--brokers", NULL);
    struct str item;
    int32_t id;
    bool good = true;
    for (const char *at = list; good && list && list_next(&at, &item);)
        if ((good = item_number(item, &id) && id >= 0))
            vec_push(&restore->core.brokers, id);
    if (restore->core.brokers.count)
        qsort(restore->core.brokers.items, restore->core.brokers.count, sizeof id, sort_by_int32);
    for (size_t i = 1; i < restore->core.brokers.count; i++)
        good &= restore->core.brokers.items[i] != restore->core.brokers.items[i - 1];
    good &= !list || restore->core.brokers.count > 0;
    if (!good)
        fprintf(stderr, "cairn: --brokers needs distinct node ids, such as 1,2,3\n");
    return good;
}

static bool read_topic_configs(struct restore_command *restore)
{
    struct arena *arena = &restore->node.arena;
    const char *text;

    for (int at = 0; (text = arg_next(restore->node.args, "--topic-config", &at));) {
        const char *colon = strchr(text, ':');
        const char *equals = colon ? strchr(colon, '=') : NULL;
        if (!equals) {
            fprintf(stderr, "cairn: --topic-config needs TOPIC:KEY=VALUE, such as orders:retention.ms=-1\n");
            return false;
        }

        struct topic_change change = {arena_printf(arena, "%.*s", (int)(colon - text), text).data,
                                      arena_printf(arena, "%.*s", (int)(equals - colon - 1), colon + 1).data,
                                      equals + 1};
        vec_push(&restore->core.options.topic_configs, change);
    }
    return true;
}

static bool read_flags(struct restore_command *restore)
{
    const struct args *args = restore->node.args;
    restore->core.options.drill = arg_flag(args, "--drill");

    if (arg_text(args, "--plan", NULL) && !restore->core.options.drill)
        fprintf(stderr, "cairn: --plan needs --drill; other restores keep their plan in the remote store\n");
    else if (arg_flag(args, "--new") && arg_flag(args, "--keep-plan"))
        fprintf(stderr, "cairn: use either --new or --keep-plan\n");
    else
        return read_brokers(restore) && read_topic_configs(restore) && restore_time_read(restore);
    return false;
}

int cli_restore(const struct args *args)
{
    static const struct import_direction direction = {.command = "restore", .source = "Cairn"};
    struct restore_command restore = {.node = {.direction = &direction, .args = args}};
    struct import *node = &restore.node;
    int at = 0;
    restore.core.now_ms = restore_wall_ms();
    node->file = arg_operand(args, &at);
    node->dry_run = arg_flag(args, "--dry-run");
    restore.core.options.allow_weaker_security = arg_flag(args, "--allow-weaker-security");
    arg_json(args); /* A wrong -o ends the process before anything is written. */
    int status = read_flags(&restore) ? 1 : 2;
    signal(SIGXFSZ, SIG_IGN); /* The write fails instead, and is reported. */
    signal(SIGPIPE, SIG_IGN);
    bool is_open = status == 1 && restore_open_store(&restore);
    if (is_open && restore_once_skips(&restore))
        status = 0;
    if (status == 1) {
        if (is_open && open_node(&restore) && restore_target_check(&restore) && restore_plan_get(&restore) &&
            restore_gaps_check(&restore) && (node->dry_run || restore_target_write(&restore)))
            status = 0;
        verify((status == 0) == (node->findings.refusals.count == 0 && !restore.core.is_incomplete));

        /* The plan has to be replaced, and --new does that only on a node that has used it. */
        if (restore.core.damaged_key && restore.core.plan.bytes.size && !node->dry_run)
            restore_plan_mark_used(&restore);
        if (node->findings.refusals.count == 0) {
            restore_time_warn(&restore);
            restore_warn_of_expiry(&restore.core);
        }
        restore_report(&restore);
    }
    restore_free(&restore.core);
    if (restore.core.options.drill)
        shell_store_close(restore.plan_store);
    shell_store_close(restore.store);
    import_free(node);
    return status;
}
