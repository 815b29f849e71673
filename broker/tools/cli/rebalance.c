/* rebalance.c - `cairn rebalance`: lets brokers carry about the same, and moves the fewest bytes for it. */
#include "broker/tools/cli/rebalance.h"

#include "broker/base/metadata/image.h"
#include "broker/tools/cli/cli.h"
#include "broker/tools/cli/connect.h"
#include "broker/tools/cli/table.h"

#include <stdio.h>

/* ---- the plan, as people and programs read it ---- */

struct sum {
    int64_t replicas, bytes, leads;
};

static struct sum print_moves(struct rebalance *it)
{
    struct table table = table_of(it->args, "topic partition from to bytes replicas");
    struct sum sum = {0};
    for (int32_t i = 0; i < it->balance.partition_count; i++) {
        const struct balance_partition *partition = &it->balance.partitions[i];
        struct id_list from = rebalance_without(&partition->before, &partition->after),
                       to = rebalance_without(&partition->after, &partition->before);
        if (ids_eq(&partition->before, &partition->after))
            continue;
        table_text(&table, it->carried.items[i].topic);
        table_int(&table, it->carried.items[i].partition);
        table_ids(&table, rebalance_ids(it, &from), from.count);
        table_ids(&table, rebalance_ids(it, &to), to.count);
        table_size(&table, partition->size * to.count);
        table_ids(&table, rebalance_ids(it, &partition->after), partition->after.count);
        sum.replicas += to.count;
        sum.bytes += partition->size * to.count;
        sum.leads += to.count == 0;
    }
    if (table.cells.count || table.json)
        table_print(&table);
    return sum;
}

static void print_brokers(struct rebalance *it)
{
    struct table table =
        table_of(it->args, "broker rack state replicas replicas_then leaders leaders_then bytes bytes_then");
    for (int32_t i = 0; i < it->balance.broker_count; i++) {
        const struct balance_broker *broker = &it->balance.brokers[i];
        table_int(&table, it->carriers.items[i].id);
        table_text(&table, broker->rack);
        table_text(&table, str_of(it->carriers.items[i].state));
        table_int(&table, broker->before.replicas);
        table_int(&table, broker->after.replicas);
        table_int(&table, broker->before.leaders);
        table_int(&table, broker->after.leaders);
        table_size(&table, broker->before.bytes);
        table_size(&table, broker->after.bytes);
    }
    table_print(&table);
}

static bool covers_all_brokers(const struct rebalance *it)
{
    for (size_t i = 0; i < it->carriers.count; i++)
        if (it->carriers.items[i].is_excluded || !it->carriers.items[i].has_responded)
            return false;
    return it->balance.scope == BALANCE_ALL && !it->balancer_count;
}

static void note_hidden_topics(const struct rebalance *it)
{
    int64_t unseen = 0;
    for (size_t i = 0; i < it->carriers.count; i++)
        unseen += it->carriers.items[i].unseen;

    if (unseen)
        fprintf(stderr,
                "The plan leaves out topics that you are not authorized to describe, which have at least "
                "%lld replicas.\n",
                (long long)unseen);
}

/* Yields whether there is anything to do. */
static bool print_plan(struct rebalance *it)
{
    bool json = arg_json(it->args);
    char bytes[SIZE_TEXT];
    if (json)
        printf("{\"moves\":\n");
    struct sum sum = print_moves(it);
    bool any = sum.replicas || sum.leads;
    if (json)
        printf(",\"brokers\":\n");
    else if (any)
        printf("\n");
    print_brokers(it);
    if (!json && sum.leads)
        printf("\n%lld partitions change only their preferred leader.", (long long)sum.leads);
    if (json)
        printf("}\n");
    else if (any)
        printf("\n%lld replicas to move, %s in total.\n", (long long)sum.replicas,
               size_print(sum.bytes, bytes));
    else
        printf(!covers_all_brokers(it) ? "\nNo replicas to move.\n"
                                       : "\nThe brokers are balanced: no replicas to move.\n");
    note_hidden_topics(it);
    return any;
}

/* What shall leave a broker and cannot: one that is excluded, or else one that is down. */
static int complain_stuck(struct rebalance *it, bool excluded)
{
    for (int32_t i = 0; i < it->balance.partition_count; i++) {
        const struct balance_partition *partition = &it->balance.partitions[i];
        for (int32_t r = 0; r < partition->after.count; r++) {
            int32_t home = partition->after.ids[r];
            const struct balance_broker *broker = &it->balance.brokers[home];
            if (broker->role != BALANCE_LEAVES || it->carriers.items[home].is_excluded != excluded)
                continue;
            fprintf(stderr, "cairn: %lld replicas cannot be moved off broker %d, for example %.*s-%d: %s\n",
                    (long long)broker->after.replicas, it->carriers.items[home].id,
                    STR_ARG(it->carried.items[i].topic), it->carried.items[i].partition,
                    partition->stuck
                        ? it->carried.items[i].obstacle
                        : "every other eligible broker already has a replica of it or lacks disk space");
            if (!excluded)
                fprintf(stderr, "cairn: that broker is down, so these partitions stay under-replicated or "
                                "offline. Start it, or add a broker\n");
            return 1;
        }
    }
    return 0;
}

/* ---- the command ---- */

static int count_unseen(const struct rebalance *it)
{
    int unseen = 0;
    for (size_t i = 0; i < it->brokers.count; i++)
        unseen += it->brokers.items[i].role == BALANCE_LEAVES ? it->carriers.items[i].unseen : 0;
    return unseen;
}

/* With --exclude-broker, the exit status says only whether those brokers may be removed. */
static bool must_be_empty(const struct rebalance *it, int32_t place)
{
    const struct carrier *carrier = &it->carriers.items[place];
    return arg_text(it->args, "--exclude-broker", NULL) ? carrier->is_excluded : carrier->is_down;
}

static int count_left(const struct rebalance *it)
{
    int left = count_unseen(it);
    for (size_t i = 0; i < it->carriers.count; i++)
        left += must_be_empty(it, (int32_t)i) ? it->carriers.items[i].departing : 0;
    for (size_t p = 0; p < it->partitions.count; p++) {
        const struct id_list *replicas = &it->partitions.items[p].before;
        for (int32_t i = 0; i < replicas->count; i++)
            left += must_be_empty(it, replicas->ids[i]);
    }
    return left;
}

/* Somebody may have called the moves back. Who trusted the exit status would take away a broker that is
 * needed. */
static int complain_left(struct rebalance *it)
{
    enum { LOOKS = 50, PAUSE_MS = 100 }; /* The broker that is asked hears of it after the controller. */
    for (int i = 0; i < LOOKS && count_left(it); i++) {
        cluster_pause(it->client, PAUSE_MS);
        rebalance_look(it);
    }
    if (count_left(it))
        fprintf(stderr, "cairn: %d replicas are still on %s\n", count_left(it),
                arg_text(it->args, "--exclude-broker", NULL) ? "excluded brokers" : "brokers that are down");
    if (count_left(it) && it->balancer_count)
        fprintf(stderr,
                "cairn: the balancer is moving %d partitions, which this command does not wait for; "
                "see `cairn rebalance --status`\n",
                it->balancer_count);
    if (count_unseen(it))
        fprintf(stderr, "cairn: %d of them belong to topics that you are not authorized to describe\n",
                count_unseen(it));
    return count_left(it) > 0;
}

/* A failure is only a warning: the replicas can move all the same, and UnregisterBroker strands none. */
static void cordon(struct rebalance *it, int32_t id)
{
    const struct config_change all = {STR("cordoned.log.dirs"), STR("*")};
    struct str name = arena_printf(&it->arena, "%d", id);
    const struct incremental_alter_configs_response_response *result =
        cluster_alter(it->client, &it->arena, RESOURCE_BROKER, name, &all, 1);

    if (client_complain("cannot cordon broker", name, result->error_code, result->error_message))
        fprintf(
            stderr,
            "cairn: broker %d can still get new partitions; run this command again just before you stop it\n",
            id);
    else
        fprintf(arg_json(it->args) ? stderr : stdout,
                "Broker %d is cordoned and gets no new partitions. To undo that: cairn config unset "
                "cordoned.log.dirs --broker %d\n\n",
                id, id);
}

/* Nothing changes if the plan cannot empty them. It is made again, for topics that were created meanwhile. */
static void cordon_excluded(struct rebalance *it)
{
    for (size_t i = 0; i < it->carriers.count; i++)
        if (it->carriers.items[i].is_excluded && it->brokers.items[i].after.replicas)
            return;

    for (size_t i = 0; i < it->carriers.count; i++)
        if (it->carriers.items[i].is_excluded && client_peer(it->client, it->carriers.items[i].id))
            cordon(it, it->carriers.items[i].id);
    rebalance_look(it);
}

static int execute(struct rebalance *it)
{
    bool excludes = arg_text(it->args, "--exclude-broker", NULL) != NULL;
    bool adopts = it->manual_count > 0; /* An earlier command, or somebody else's, is not done. */
    if (adopts) {
        if (rebalance_adopt(it) || rebalance_follow_running(it) == FOLLOW_BLOCKED)
            return 1;
        rebalance_look(it);
    }
    if (excludes)
        cordon_excluded(it);

    bool any = print_plan(it);
    if (complain_stuck(it, true))
        return adopts ? rebalance_finish(it) | 1 : 1; /* Their throttle has to go. */
    int status = complain_stuck(it, false) && !excludes;
    if (any && rebalance_prepare(it))
        return rebalance_finish(it) | 1;

    enum follow_result result = any ? rebalance_follow_plan(it) : FOLLOW_DONE;
    if (result == FOLLOW_BLOCKED)
        return 1; /* The moves go on later, so their throttle stays. */

    status |= rebalance_finish(it);
    if (!status)
        status = complain_left(it);
    return status || (result == FOLLOW_INCOMPLETE && !excludes);
}

static int dry_run(struct rebalance *it)
{
    bool any = print_plan(it);
    int status = complain_stuck(it, true);
    complain_stuck(it, false);

    if (it->manual_count || it->balancer_count)
        fprintf(stderr, "A reassignment is already in progress; the plan assumes that it completes.\n");
    if (any)
        fprintf(stderr, "Dry run: nothing was changed. Add --execute to apply the changes.\n");
    return status;
}

/* NULL: the options fit together. */
static const char *find_misuse(const struct args *args)
{
    bool run = arg_flag(args, "--execute"), back = arg_flag(args, "--cancel");
    int others = arg_flag(args, "--status") + arg_flag(args, "--resume");
    bool excludes = arg_text(args, "--exclude-broker", NULL) != NULL;

    if (run + back + others + arg_flag(args, "--dry-run") > 1)
        return "use only one of --dry-run, --execute, --cancel, --status and --resume";
    if (!run && arg_text(args, "--throttle", NULL))
        return "--throttle requires --execute";
    if (!run && arg_text(args, "--max-moves", NULL))
        return "--max-moves requires --execute";
    if (back && excludes)
        return "--cancel cancels all reassignments; use it without --exclude-broker";
    if ((back || others) && (excludes || arg_flag(args, "--repair-only")))
        return "--exclude-broker and --repair-only choose a plan; use them with --dry-run or --execute";
    return NULL;
}

int cli_rebalance(const struct args *args)
{
    enum { MOVES_DEFAULT = 5 };
    struct rebalance it = {.args = args,
                           .throttle = arg_int(args, "--throttle", -1, 1, INT64_MAX),
                           .moves_max = (int32_t)arg_int(args, "--max-moves", MOVES_DEFAULT, 1, INT32_MAX)};
    const char *misuse = find_misuse(args);
    if (misuse) {
        fprintf(stderr, "cairn: %s\n", misuse);
        return 2;
    }
    if (arg_flag(args, "--status"))
        return rebalance_status(args);
    if (arg_flag(args, "--resume"))
        return rebalance_resume(args);

    int status;
    it.client = client_open(args);
    if (arg_flag(args, "--cancel")) {
        status = rebalance_cancel_all(&it);
    } else {
        rebalance_look(&it);
        status = arg_flag(args, "--execute") ? execute(&it) : dry_run(&it);
    }

    rebalance_forget(&it);
    client_close(it.client);
    return status;
}
