/*
 * id_holders.c - the quorum leader lets one process have each node id.
 *
 * WHY HERE. Every node fetches metadata, whatever its roles, and does nothing under its id before the leader
 * has accepted a fetch (id_claim.c). A clone has the directory ids of its original, and may have its address,
 * so only the process id in the fetch tells them apart. id_contest.h has the rule. A fetch that is not
 * accepted does not reach Raft, so a clone confirms no record for a voter.
 *
 * A refusal is recorded in the metadata (policies/owners.h), where `doctor` finds it.
 *
 * LIMITS. The leader tracks 10,000 node ids. Processes with further ids wait until others have gone.
 */
#include "broker/base/metadata/levels.h"
#include "broker/core/controller/policies/owners.h"
#include "broker/core/safety/id_contest.h"
#include "broker/core/safety/safety.h"
#include "common/printable.h"
#include "common/shell_word.h"

enum { IDS_MAX = 10000 };

/* A process's rank is the sum of what speaks for it. */
enum { RANK_WAS_ACCEPTED = 1, RANK_REGISTERED = 2, RANK_ROLE_FITS = 4, RANK_LEADER = 8 };

struct held_id {
    struct id_contest contest;
    const struct conn *conn;              /* Of the holder's last fetch. It is only compared. */
    char address[OWNERS_ADDRESS_MAX + 1]; /* The holder's. */
};

/* One fetch, and what the metadata knows of its node id. */
struct claimant {
    const struct fetch_request_caller *caller;
    struct uuid directory;
    const struct meta_broker *broker; /* NULL: none is registered. */
    bool is_voter;                    /* With this directory. */
    bool is_registered;               /* This very process is that broker. */
    bool has_moved;                   /* That broker has another address. */
};

static void forget_all(struct quorum *quorum)
{
    struct id_holders *holders = &quorum->safety->holders;
    struct held_id *held;
    for (size_t at = 0; map_next(&holders->ids, &at, &held);)
        mem_free(held);
    map_free(&holders->ids);
}

static void on_conn_closed(struct quorum *quorum, const struct conn *conn)
{
    struct held_id *held = map_get_int(&quorum->safety->holders.ids, conn->broker_id);
    if (held && held->conn == conn) {
        held->conn = NULL;
        held->contest.is_held = false;
    }
}

static int64_t session_ms(const struct quorum *quorum)
{
    return config_int(quorum->runtime->config, "broker.session.timeout.ms");
}

static void forget_one_silent(struct quorum *quorum, int64_t now_ms)
{
    struct map *ids = &quorum->safety->holders.ids;
    struct held_id *held;
    struct str key;

    for (size_t at = 0; map_next_key(ids, &at, &key, &held);)
        if (now_ms - held->contest.fetched_ms > session_ms(quorum)) {
            mem_free(map_remove(ids, key.data, (size_t)key.size));
            return;
        }
}

/* NULL: there are too many ids. */
static struct held_id *find_held(struct quorum *quorum, int32_t node_id, int64_t now_ms)
{
    struct id_holders *holders = &quorum->safety->holders;
    if (holders->epoch != quorum->raft.durable.epoch) {
        forget_all(quorum);
        holders->epoch = quorum->raft.durable.epoch;
        holders->epoch_ms = now_ms;
    }

    struct held_id *held = map_get_int(&holders->ids, node_id);
    if (!held && holders->ids.count >= IDS_MAX)
        forget_one_silent(quorum, now_ms);
    if (!held && holders->ids.count < IDS_MAX) {
        held = mem_zalloc(sizeof *held);
        map_put_int(&holders->ids, node_id, held);
    }
    return held;
}

static const struct image *latest_image(const struct quorum *quorum)
{
    return quorum->controller ? quorum->controller->image : quorum->view->image;
}

static struct claimant describe_claimant(struct quorum *quorum, const struct fetch_request *asked)
{
    const struct fetch_request_caller *caller = &asked->callers.items[0];
    const struct raft_voter *voter = raft_voter_of(&quorum->raft, caller->node_id);
    struct claimant claimant = {.caller = caller,
                                .directory = asked->topics.items[0].partitions.items[0].replica_directory_id,
                                .broker = image_broker(latest_image(quorum), caller->node_id)};
    claimant.is_voter =
        voter && (uuid_is_zero(voter->directory) || uuid_eq(voter->directory, claimant.directory));
    if (!claimant.broker)
        return claimant;

    claimant.is_registered = uuid_eq(claimant.broker->incarnation, caller->incarnation_id);
    claimant.has_moved = true;
    for (int32_t i = 0; i < claimant.broker->endpoint_count; i++) {
        const struct endpoint *endpoint = &claimant.broker->endpoints[i];
        char address[CLAIM_ADDRESS_MAX];
        claimant.has_moved &=
            !str_eq(id_claim_address(endpoint->host, endpoint->port, address), caller->address);
    }
    return claimant;
}

/* A broker that took the id of a controller while that was down must not keep it from returning. */
static int rank_of(struct quorum *quorum, const struct claimant *claimant)
{
    const struct fetch_request_caller *caller = claimant->caller;
    bool role_fits =
        caller->is_controller || claimant->is_voter || !raft_voter_of(&quorum->raft, caller->node_id);

    return RANK_WAS_ACCEPTED * caller->was_accepted + RANK_REGISTERED * claimant->is_registered +
           RANK_ROLE_FITS * role_fits;
}

/* It has been in the cluster, but the broker has since registered with another address and other disks. */
static bool was_replaced(const struct claimant *claimant)
{
    if (!claimant->has_moved || !claimant->caller->has_history || !claimant->caller->is_broker)
        return false;

    for (int32_t i = 0; i < claimant->broker->directory_count; i++)
        if (uuid_eq(claimant->broker->directories[i], claimant->caller->log_dir_id))
            return false;
    return claimant->broker->directory_count > 0;
}

/*
 * The id's owner may be restarting, or may not have found a new leader yet. A voter never waits as long as a
 * leader lasts without a majority, or each new leader would let it wait again.
 */
static int64_t delay_ms_of(const struct quorum *quorum, const struct claimant *claimant, int64_t now_ms)
{
    int64_t search_ms = quorum->raft.config.fetch_ms / 2;
    if (claimant->is_registered || !claimant->has_moved)
        return 0;
    if (was_replaced(claimant) && !claimant->is_voter)
        return session_ms(quorum);

    return !claimant->broker->fenced && now_ms - quorum->safety->holders.epoch_ms < search_ms ? search_ms : 0;
}

/* The leader sends no fetches, so it holds its own id for as long as a majority follows it. */
static void hold_own_id(struct quorum *quorum, struct held_id *held, int64_t now_ms)
{
    struct arena arena = {0};
    struct uuid process = quorum->safety->claim.process_id;

    id_contest_on_fetch(&held->contest, &(struct contest_fetch){process, RANK_LEADER, .now_ms = now_ms});
    text_join(held->address, sizeof held->address, id_claim_own_address(quorum, &arena), "");
    arena_free(&arena);
}

static void append_decided(struct quorum *quorum)
{
    int64_t end;
    if (quorum->controller->decided.count)
        quorum_append_decided(quorum, &end);
}

static int16_t refuse(struct quorum *quorum, const struct request *request, const struct held_id *held)
{
    const struct fetch_request *asked = request->body;
    const struct fetch_request_caller *caller = &asked->callers.items[0];
    if (!quorum->controller || !quorum_still_leads(quorum) || !quorum_is_fresh(quorum))
        return KE_REQUEST_TIMED_OUT;

    log_event(&quorum->runtime->logger, LOG_WARN, "controller",
              "refused a process because another running process has the same node.id",
              "node_id=%d peer=%s address=\"%.*s\" owner=\"%s\"", caller->node_id, request->conn->peer,
              STR_ARG(caller->address), held->address);
    quorum_brief_controller(quorum);
    owners_refuse(quorum->controller, (struct refused_process){caller->node_id, caller->address},
                  !str_is(caller->address, held->address));
    append_decided(quorum);
    return KE_DUPLICATE_BROKER_REGISTRATION;
}

static void update_records(struct quorum *quorum, const struct claimant *claimant)
{
    const struct fetch_request_caller *caller = claimant->caller;
    if (!quorum->controller || !quorum_still_leads(quorum))
        return;

    quorum_brief_controller(quorum);
    if (!caller->was_accepted)
        owners_on_corrected(quorum->controller, caller->node_id, caller->address);

    if (!caller->is_controller || claimant->is_voter)
        owners_end_replacement(quorum->controller, caller->node_id);
    else if (!raft_voter_of(&quorum->raft, caller->node_id))
        owners_on_observer(quorum->controller, caller->node_id, claimant->directory);
    append_decided(quorum);
}

static bool is_valid(const struct fetch_request_caller *caller)
{
    return caller->node_id >= 0 && !uuid_is_zero(caller->process_id) && caller->address.size > 0 &&
           caller->address.size <= OWNERS_ADDRESS_MAX && !str_has_nul(caller->address);
}

/*
 * KE_NONE: the fetch counts. KE_REQUEST_TIMED_OUT: the sender has to try again.
 * KE_DUPLICATE_BROKER_REGISTRATION: it is refused for good. This may append metadata.
 */
static int16_t on_fetch(struct quorum *quorum, struct request *request)
{
    const struct fetch_request *asked = request->body;
    if (quorum->raft.role != RAFT_LEADER || asked->callers.count < 1)
        return KE_NONE;
    if (!is_valid(&asked->callers.items[0]))
        return KE_INVALID_REQUEST;

    const struct claimant claimant = describe_claimant(quorum, asked);
    const struct fetch_request_caller *caller = claimant.caller;
    if (!claimant.is_registered &&
        owners_bar(latest_image(quorum), (struct refused_process){caller->node_id, caller->address}))
        return quorum->controller ? KE_DUPLICATE_BROKER_REGISTRATION : KE_REQUEST_TIMED_OUT;

    /* Only the active controller knows all refusals. It cannot start without the voters. */
    int64_t now_ms = env_now(quorum->runtime->env);
    struct held_id *held = find_held(quorum, caller->node_id, now_ms);
    if (!held || (!quorum->controller && !caller->was_accepted && !claimant.is_voter))
        return KE_REQUEST_TIMED_OUT;

    if (caller->node_id == quorum->runtime->id)
        hold_own_id(quorum, held, now_ms);

    /* A machine that has lost power closes no connection. A short session can end between two fetches. */
    int64_t silence_ms = quorum->raft.config.fetch_ms;
    if (!str_is(caller->address, held->address) && session_ms(quorum) > silence_ms)
        silence_ms = session_ms(quorum);

    struct contest_fetch fetch = {.process = caller->process_id,
                                  .rank = rank_of(quorum, &claimant),
                                  .now_ms = now_ms,
                                  .silence_ms = silence_ms,
                                  .delay_ms = delay_ms_of(quorum, &claimant, now_ms)};
    enum contest_verdict verdict = id_contest_on_fetch(&held->contest, &fetch);
    if (verdict != CONTEST_ACCEPT)
        return verdict == CONTEST_REFUSE ? refuse(quorum, request, held) : KE_REQUEST_TIMED_OUT;

    request->conn->broker_id = caller->node_id;
    held->conn = request->conn;
    text_join(held->address, sizeof held->address, caller->address, "");
    update_records(quorum, &claimant);
    return KE_NONE;
}

/* ---- findings ---- */

/* The other findings of a node must still fit into its response. */
enum { REFUSALS_NAMED_MAX = 20 };

static void describe_refused(struct quorum *quorum, const struct safety_report *report)
{
    struct refused_process process;
    int named = 0;

    for (size_t at = 0; named < REFUSALS_NAMED_MAX && owners_next_refused(quorum->view->image, &at, &process);
         named++) {
        struct buf address = {0};
        printable_put(&address, process.address);
        report->add_finding(
            report->arena, report->response,
            arena_printf(report->arena, "a second process with node.id %d, at %.*s, was refused",
                         process.node_id, (int)address.size, (const char *)address.data),
            STR("It may be a replaced machine, a clone, or a node with a copied config. It stays refused, "
                "also while the node that has the id is down."),
            arena_printf(
                report->arena,
                "keep the machine that has the newer records. Disable the other one, or give it its own "
                "node.id; then: cairn broker release %d",
                process.node_id));
        buf_free(&address);
    }
}

static const char *address_of(struct quorum *quorum, int32_t id, struct arena *arena)
{
    const struct quorum_server *server = quorum_server_of(quorum, id);
    if (!server || !server->port)
        return "HOST:PORT";
    return shell_word(arena, arena_printf(arena, "%s:%d", server->host, server->port));
}

static void describe_replaced(struct quorum *quorum, const struct safety_report *report)
{
    int32_t id;
    for (size_t at = 0; owners_next_replaced(quorum->view->image, &at, &id);)
        if (!voters_have(quorum, id))
            report->add_finding(
                report->arena, report->response,
                arena_printf(report->arena,
                             "the replacement of controller %d is unfinished: it is not a voter again", id),
                STR("The quorum has one voter less than before. Another controller failure may stop all "
                    "metadata changes."),
                arena_printf(report->arena,
                             "`cairn quorum add %d@%s`; if it is not meant to vote: cairn broker release %d",
                             id, address_of(quorum, id, report->arena), id));
}

/* The list in the file counts only when the cluster forms, and then only that of the node which forms it. */
static void describe_missing_vote(struct quorum *quorum, const struct safety_report *report)
{
    int32_t id = quorum->runtime->id;
    const char *list = config_given(quorum->runtime->config, "controller.quorum.voters");
    if (!quorum->runtime->roles.controller || !list || !image_checks_nodes(quorum->view->image) ||
        voters_have(quorum, id) || owners_was_voter(quorum->view->image, id))
        return;

    size_t listed = 0;
    for (struct str item; list_next(&list, &item);)
        listed++;

    if (quorum->raft.voters.count < listed)
        report->add_finding(
            report->arena, report->response,
            arena_printf(report->arena,
                         "controller %d is in its controller.quorum.voters, but is not a voter", id),
            STR("The quorum has fewer voters than that list, and survives fewer failures."),
            arena_printf(report->arena,
                         "give all controllers the same list; then run `cairn quorum add %d@%s`. If it is "
                         "not meant to vote, use controller.quorum.bootstrap.servers instead",
                         id, address_of(quorum, id, report->arena)));
}

static void add_findings(struct quorum *quorum, const struct safety_report *report)
{
    describe_refused(quorum, report);
    describe_replaced(quorum, report);
    describe_missing_vote(quorum, report);
}

const struct safety_check ID_HOLDERS_CHECK = {
    .close = forget_all,
    .on_request[SAFETY_ADMIT_FETCH] = on_fetch,
    .on_conn_closed = on_conn_closed,
    .findings = add_findings,
};
