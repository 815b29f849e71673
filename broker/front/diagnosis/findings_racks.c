/*
 * findings_racks.c - what would not survive the loss of a rack, although it could; see findings.h.
 *
 * With fewer than three racks or voters no layout survives every loss, so those get a note at most.
 */
#include "broker/front/diagnosis/findings.h"
#include "common/shell_word.h"

#include <strings.h>

enum { ENOUGH_TO_LOSE_ONE = 3 };

#define TEXT(...) arena_printf(&diagnosis->arena, __VA_ARGS__)

static struct str rack_of_voter(const struct describe_quorum_response *response, int32_t id)
{
    for (int32_t i = 0; i < response->nodes.count; i++)
        if (response->nodes.items[i].node_id == id)
            return response->nodes.items[i].rack;
    return STR_NULL;
}

void diagnosis_find_racks(struct diagnosis *diagnosis)
{
    for (size_t i = 0; i < diagnosis->brokers.count; i++) {
        const struct diagnosed_broker *broker = &diagnosis->brokers.items[i];
        racks_add_broker(&diagnosis->racks, broker->id, broker->rack,
                         !broker->is_fenced && !diagnosis_is_leaving(diagnosis, broker->id));
    }
    if (diagnosis->lacks_quorum || !diagnosis->voters)
        return;

    const struct describe_quorum_response_partition *quorum =
        &diagnosis->voters->topics.items[0].partitions.items[0];
    for (int32_t i = 0; i < quorum->current_voters.count; i++) {
        const struct describe_quorum_response_current_voter *voter = &quorum->current_voters.items[i];
        racks_add_voter(&diagnosis->racks, voter->replica_id,
                        rack_of_voter(diagnosis->voters, voter->replica_id),
                        !quorum_voter_is_silent(quorum, voter));
    }
}

static void report_nodes_without_rack(struct diagnosis *diagnosis, const struct rack *unnamed)
{
    const struct racks *racks = &diagnosis->racks;

    for (size_t i = 0; racks->with_brokers > 0 && i < unnamed->brokers.count; i++) {
        int32_t id = unnamed->brokers.items[i];
        if (!diagnosis_is_leaving(diagnosis, id))
            diagnosis_add(diagnosis, TEXT("broker %d has no rack, but other brokers have one", id),
                          "Its replicas may be in the same zone as the other replicas of their partitions.",
                          TEXT("set broker.rack on broker %d, and restart it", id));
    }

    for (size_t i = 0; racks->named > 1 && i < unnamed->voters.count; i++)
        if (!map_get_int(&racks->by_broker, unnamed->voters.items[i]))
            vec_push(
                &diagnosis->unchecked,
                TEXT("the rack of controller %d: it has no broker.rack, is down, or has an older version",
                     unnamed->voters.items[i]));
}

static void report_voters(struct diagnosis *diagnosis, const struct rack *rack)
{
    const struct racks *racks = &diagnosis->racks;
    if (racks->voters == 0 || 2 * rack->voters.count < (size_t)racks->voters)
        return;

    struct str text = TEXT("rack %s has %zu of the %d voters", shell_word(&diagnosis->arena, rack->name),
                           rack->voters.count, racks->voters);
    if (racks->named < ENOUGH_TO_LOSE_ONE || racks->voters < ENOUGH_TO_LOSE_ONE)
        vec_push(&diagnosis->notes, TEXT("%.*s, so its loss stops the metadata quorum", STR_ARG(text)));
    else
        diagnosis_add(diagnosis, text,
                      "Its loss stops the metadata quorum, and then no partition gets a new leader.",
                      STR("add a voter in a rack that has the fewest, then remove one in this rack. See: "
                          "cairn help quorum add"));
}

static bool look_alike(struct str one, struct str other)
{
    one = str_trim(one);
    other = str_trim(other);
    return one.size == other.size && strncasecmp(one.data, other.data, (size_t)one.size) == 0;
}

static void report_similar_name(struct diagnosis *diagnosis, int32_t place)
{
    struct str name = diagnosis->racks.all.items[place]->name;

    for (int32_t i = 0; i < place; i++) {
        struct str other = diagnosis->racks.all.items[i]->name;
        if (!look_alike(name, other))
            continue;

        diagnosis_add(
            diagnosis,
            TEXT("racks %s and %s differ only in case or white space", shell_word(&diagnosis->arena, other),
                 shell_word(&diagnosis->arena, name)),
            "They count as two racks, so a partition may have two replicas in one zone.",
            STR("spell broker.rack alike on their nodes, and restart those that you change. To list "
                "them: cairn cluster racks"));
        return;
    }
}

/* A misspelled name shows as a rack with fewer brokers. */
static void note_unequal_racks(struct diagnosis *diagnosis)
{
    const struct rack *least = NULL, *most = NULL;

    for (int32_t i = 0; i < diagnosis->racks.named; i++) {
        const struct rack *rack = diagnosis->racks.all.items[i];
        if (rack->brokers.count > 0 && (!least || rack->brokers.count < least->brokers.count))
            least = rack;
        if (!most || rack->brokers.count > most->brokers.count)
            most = rack;
    }

    if (least && least->brokers.count < most->brokers.count)
        vec_push(&diagnosis->notes,
                 TEXT("rack %s has %zu brokers, and rack %s has %zu. If that is not intended, check the "
                      "spelling of broker.rack: cairn cluster racks",
                      shell_word(&diagnosis->arena, most->name), most->brokers.count,
                      shell_word(&diagnosis->arena, least->name), least->brokers.count));
}

/* Each of its brokers is a finding already. */
static void note_rack_down(struct diagnosis *diagnosis, const struct rack *rack)
{
    size_t down = 0;
    for (size_t i = 0; i < diagnosis->brokers.count; i++) {
        const struct diagnosed_broker *broker = &diagnosis->brokers.items[i];
        down += broker->is_fenced && str_eq(broker->rack, rack->name);
    }

    if (down > 0 && down == rack->brokers.count)
        vec_push(&diagnosis->notes, TEXT("rack %s is down: all of its brokers are fenced",
                                         shell_word(&diagnosis->arena, rack->name)));
}

/* A plan moves a few partitions at a time, so the others may be waiting for their turn. */
static void report_shared_racks(struct diagnosis *diagnosis, const struct partition_tally *tally)
{
    struct str text =
        TEXT("%lld %s two replicas in one rack and none in another, for example %.*s",
             COUNTED(tally->count, "partition has", "partitions have"), STR_ARG(tally->example));
    if (diagnosis->reassigned > 0)
        vec_push(&diagnosis->notes,
                 TEXT("%.*s. Check again when the reassignments have ended", STR_ARG(text)));
    else
        diagnosis_add(diagnosis, text,
                      "The loss of that rack may take them offline or under min ISR; `cairn cluster racks` "
                      "counts them.",
                      STR("cairn rebalance --execute"));
}

void diagnose_racks(struct diagnosis *diagnosis)
{
    const struct racks *racks = &diagnosis->racks;
    const struct partition_tally *in_one = &diagnosis->isr_in_one_rack;

    if (racks_unnamed(racks))
        report_nodes_without_rack(diagnosis, racks_unnamed(racks));
    for (int32_t i = 0; racks->named > 1 && i < racks->named; i++) {
        report_similar_name(diagnosis, i);
        report_voters(diagnosis, racks->all.items[i]);
        note_rack_down(diagnosis, racks->all.items[i]);
    }
    note_unequal_racks(diagnosis);
    if (racks->with_brokers < ENOUGH_TO_LOSE_ONE)
        return;

    if (diagnosis->shares_rack.count)
        report_shared_racks(diagnosis, &diagnosis->shares_rack);
    if (in_one->count)
        diagnosis_add_transient(
            diagnosis,
            TEXT("%lld %s whole ISR in one rack, for example %.*s",
                 COUNTED(in_one->count, "partition has its", "partitions have their"),
                 STR_ARG(in_one->example)),
            "Their replicas in other racks are out of sync, so the loss of that rack takes them offline.",
            STR("start the brokers that are down, and check the network between the racks"));
}
