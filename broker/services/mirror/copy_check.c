/*
 * copy_check.c - CHECK: where the source's log begins and ends, and whether it continues this one; see
 * copy.h.
 *
 * A copy that does not fetch takes part as well, so that its lag stays known.
 *
 * SPEC: KIP-279, KIP-320.
 */
#include "broker/core/replica/compacted_tail.h"
#include "broker/services/mirror/copy.h"

#include <stdlib.h>

#include "broker/core/replica/tiered.h"
#include "common/bugs.h"
#include "common/minmax.h"
#include "protocol/kafka_error.h"
#include "protocol/list_offsets.h"

enum { LIST_OFFSETS_MAX = 7, EPOCH_END_MAX = 4 };

typedef VEC(struct mirror_copy *) copy_list;

/* ---- the verdict ---- */

/* The store also has the outcomes of the transactions in it, so their markers cannot be truncated either. */
static bool store_depends_on(const struct partition *partition, int64_t offset)
{
    const struct remote_segment *head = partition->tier ? &partition->tier->state.head : NULL;
    if (!head || offset < head->end || head->stable_end >= head->end)
        return head && offset < head->end;

    struct producers producers = {.ends_known = true};
    bool depends = plog_replay_producers(partition->log, offset, INT64_MAX, &producers) ||
                   producers.unknown_before > head->stable_end ||
                   (producers.open.count && producers.open.items[0].first_offset < head->end);
    producers_clear(&producers);
    return depends;
}

void copy_on_diverged(struct mirror_copy *copy, int64_t offset)
{
    const struct plog *log = copy->partition->log;
    /* Without a later epoch there was no election, so it is not known to be the same topic. */
    bool elected = copy->source_epoch > epochs_last(&log->epochs);
    if (elected && store_depends_on(copy->partition, offset))
        copy_fail(copy,
                  "the source was truncated at offset %lld, and the records after it are in the remote store "
                  "here, or end a transaction that is. Promote the topic with --force, or delete it here",
                  (long long)offset);
    else if (elected && compacted_tail_is_used(copy->partition, offset))
        copy_fail(copy,
                  "the source was truncated at offset %lld, and compaction here has replaced earlier values "
                  "with the lost records. Promote the topic with --force, or delete it here to copy it again",
                  (long long)offset);
    else if (elected && copy->mirror->may_truncate)
        copy_want_cut(copy, CUT_TAIL, offset);
    else if (elected)
        copy_fail(
            copy,
            "the source was truncated: it has lost offsets %lld to %lld, which are here. To truncate this "
            "partition too, set mirror.unclean.leader.election.enable=true and resume the mirror; to keep "
            "them, promote the topic with --force",
            (long long)offset, (long long)log->end_offset - 1);
    else
        copy_fail(
            copy,
            "the source's log ends at %lld, before this one (%lld), without a leader election: the topic "
            "was created again there or has lost records. Promote it with --force, or delete it here",
            (long long)offset, (long long)log->end_offset);
}

/* Up to where the epochs show that both logs are the same. */
static int64_t common_end(const struct mirror_copy *copy)
{
    const struct plog *log = copy->partition->log;
    struct epoch_start theirs = copy->answers.epoch_end;
    if (theirs.epoch < 0 || theirs.offset < 0)
        return log->end_offset;
    struct epoch_start ours = epochs_end_of(&log->epochs, theirs.epoch, log->end_offset);
    int64_t end = ours.epoch >= 0 && ours.offset < theirs.offset ? ours.offset : theirs.offset;
    return min_of(end, log->end_offset);
}

static void judge(struct mirror_copy *copy)
{
    const struct plog *log = copy->partition->log;
    int32_t last_epoch = epochs_last(&log->epochs);
    bool out_of_range = copy->out_of_range,
         is_empty = partition_start_offset(copy->partition) >= log->end_offset;
    int64_t common = has_bug(BUG_SOURCE_UNCHECKED) ? log->end_offset : common_end(copy);
    copy->out_of_range = false;
    if (copy->source_epoch >= 0 && copy->source_epoch < last_epoch) {
        if (uuid_is_zero(copy->source_id))
            copy_fail(
                copy,
                "the source's leader epoch has fallen from %d to %d, so the topic was created again there; "
                "promote it with --force, or delete it here",
                last_epoch, copy->source_epoch);
        else
            copy_retry(copy, "the source's leader has epoch %d, but records of epoch %d are here already",
                       copy->source_epoch, last_epoch);
    } else if (common < log->end_offset) {
        copy_on_diverged(copy, common);
    } else if (copy->source_start > log->end_offset) {
        copy_want_cut(copy, CUT_TO_START, copy->source_start);
    } else if (out_of_range && copy->source_end < log->end_offset && is_empty && last_epoch < 0) {
        copy_on_diverged(copy, copy->source_start);
    } else if (out_of_range && copy->source_end < log->end_offset) {
        copy_fail(copy,
                  "the source's log ends at %lld, before this one (%lld): it was truncated, or the topic was "
                  "created again there. Promote it with --force, or delete it here",
                  (long long)copy->source_end, (long long)log->end_offset);
    } else {
        copy->earlier = (struct compare_search){0};
        copy->step = !is_empty && copy->source_start < log->end_offset ? STEP_COMPARE : STEP_FETCH;
    }
}

static void conclude(struct mirror_copy *copy)
{
    const struct copy_answers *answers = &copy->answers;
    if (answers->error) {
        copy_retry_error(copy, "a request for offsets", answers->error);
        return;
    }
    if (answers->end < 0 || (answers->checks && answers->start < 0) || answers->start > answers->end) {
        copy_retry(copy, "the source does not tell the offsets of the partition");
        return;
    }
    copy_take_source_end(copy, answers->end);
    if (copy_is_stopped(copy)) {
        copy_set_problem(copy, NULL);
    } else if (answers->checks && copy->asked_end == copy->partition->log->end_offset) {
        copy->source_start = answers->start;
        judge(copy);
    }
}

/* ---- responses. The source's end comes last. ---- */

static void take_offsets(struct lane *lane, const struct list_offsets_response *response, bool is_end)
{
    for (int32_t t = 0; t < response->topics.count; t++) {
        const struct list_offsets_response_topic *topic = &response->topics.items[t];
        for (int32_t p = 0; p < topic->partitions.count; p++) {
            const struct list_offsets_response_partition *answer = &topic->partitions.items[p];
            struct mirror_copy *copy =
                copy_find(lane->copier, lane->round, topic->name, UUID_ZERO, answer->partition_index);
            if (!copy)
                continue;
            if (answer->error_code)
                copy->answers.error = answer->error_code;
            *(is_end ? &copy->answers.end : &copy->answers.start) = answer->offset;
        }
    }
}

static void on_starts(void *context, enum err err, void *response, struct arena *arena)
{
    struct lane *lane = context;
    (void)arena;
    if (lane->copier->closing)
        return;
    if (err)
        lane_fail_round(lane);
    else
        take_offsets(lane, response, false);
    lane_end_call(lane);
}

/* Kafka 2.1 and 2.2 answer only brokers. Without an answer COMPARE still notices a difference. */
static void on_epoch_ends(void *context, enum err err, void *body, struct arena *arena)
{
    struct lane *lane = context;
    const struct offset_for_leader_epoch_response *response = body;
    (void)arena;
    if (lane->copier->closing)
        return;
    if (err && err != ERR_UNSUPPORTED)
        lane_fail_round(lane);
    for (int32_t t = 0; !err && t < response->topics.count; t++) {
        const struct offset_for_leader_epoch_response_topic *topic = &response->topics.items[t];
        for (int32_t p = 0; p < topic->partitions.count; p++) {
            const struct offset_for_leader_epoch_response_partition *answer = &topic->partitions.items[p];
            struct mirror_copy *copy =
                copy_find(lane->copier, lane->round, topic->topic, UUID_ZERO, answer->partition);
            if (copy && !answer->error_code)
                copy->answers.epoch_end = (struct epoch_start){answer->leader_epoch, answer->end_offset};
            else if (copy && answer->error_code != KE_CLUSTER_AUTHORIZATION_FAILED)
                copy->answers.error = answer->error_code;
        }
    }
    lane_end_call(lane);
}

static void on_ends(void *context, enum err err, void *response, struct arena *arena)
{
    struct lane *lane = context;
    (void)arena;
    if (lane->copier->closing)
        return;
    if (err)
        lane_fail_round(lane);
    else
        take_offsets(lane, response, true);
    list_each_safe(&lane->copies, link)
        if (copy_of_link(link)->round == lane->round && copy_is_attached(copy_of_link(link)))
            conclude(copy_of_link(link));
    lane_end_call(lane);
}

/* ---- requests ---- */

static int by_partition(const void *a, const void *b)
{
    const struct partition *left = (*(struct mirror_copy *const *)a)->partition;
    const struct partition *right = (*(struct mirror_copy *const *)b)->partition;
    int order = strcmp(left->topic, right->topic);
    return order ? order : (left->index > right->index) - (left->index < right->index);
}

/* How many copies from `first` on have its topic. Some brokers want each topic named once. */
static int32_t topic_run(const copy_list *copies, size_t first)
{
    size_t end = first + 1;
    while (end < copies->count &&
           uuid_eq(copies->items[end]->partition->topic_id, copies->items[first]->partition->topic_id))
        end++;
    return (int32_t)(end - first);
}

static void ask_offsets(struct lane *lane, const copy_list *copies, int64_t timestamp)
{
    struct arena arena = {0};
    struct list_offsets_request *request = wire_new(&arena, list_offsets_request);
    request->replica_id = -1;
    wire_array(&arena, &request->topics, list_offsets_request_topic, (int32_t)copies->count);
    request->topics.count = 0;
    for (size_t i = 0; i < copies->count;) {
        struct list_offsets_request_topic *topic = &request->topics.items[request->topics.count++];
        topic->name = arena_str(&arena, str_of(copies->items[i]->partition->topic));
        wire_array(&arena, &topic->partitions, list_offsets_request_partition, topic_run(copies, i));
        for (int32_t p = 0; p < topic->partitions.count; p++, i++)
            topic->partitions.items[p] = (struct list_offsets_request_partition){
                copies->items[i]->partition->index, copies->items[i]->source_epoch, timestamp};
    }
    lane->calls++;
    source_call_on(lane->copier->source, lane->route,
                   &(struct call){timestamp == OFFSET_LATEST ? on_ends : on_starts, lane, API_LIST_OFFSETS,
                                  LIST_OFFSETS_MAX, SOURCE_TIMEOUT_MS},
                   1, &arena, request);
}

static void ask_epoch_ends(struct lane *lane, const copy_list *copies)
{
    struct arena arena = {0};
    struct offset_for_leader_epoch_request *request = wire_new(&arena, offset_for_leader_epoch_request);
    request->replica_id = -1;
    wire_array(&arena, &request->topics, offset_for_leader_epoch_request_topic, (int32_t)copies->count);
    request->topics.count = 0;
    for (size_t i = 0; i < copies->count;) {
        struct offset_for_leader_epoch_request_topic *topic = &request->topics.items[request->topics.count++];
        topic->topic = arena_str(&arena, str_of(copies->items[i]->partition->topic));
        wire_array(&arena, &topic->partitions, offset_for_leader_epoch_request_partition,
                   topic_run(copies, i));
        for (int32_t p = 0; p < topic->partitions.count; p++, i++) {
            const struct mirror_copy *copy = copies->items[i];
            topic->partitions.items[p] = (struct offset_for_leader_epoch_request_partition){
                copy->partition->index, copy->source_epoch, epochs_last(&copy->partition->log->epochs)};
        }
    }
    lane->calls++;
    source_call_on(
        lane->copier->source, lane->route,
        &(struct call){on_epoch_ends, lane, API_OFFSET_FOR_LEADER_EPOCH, EPOCH_END_MAX, SOURCE_TIMEOUT_MS}, 2,
        &arena, request);
}

static bool is_checked(const struct mirror_copy *copy)
{
    return copy->step == STEP_CHECK && !copy_is_stopped(copy);
}

bool lane_check(struct lane *lane)
{
    int64_t now = copier_now(lane->copier);
    copy_list all = {0}, with_epochs = {0};
    bool due = false, checks = false;
    list_each(&lane->copies, link) {
        const struct mirror_copy *copy = copy_of_link(link);
        due |= copy_is_attached(copy) && (is_checked(copy) || now - copy->heard_ms >= POLL_MS);
    }
    if (!due)
        return false;
    list_each(&lane->copies, link) {
        struct mirror_copy *copy = copy_of_link(link);
        if (!copy_is_attached(copy) || !(is_checked(copy) || now - copy->heard_ms >= POLL_MS / 2))
            continue;
        copy->round = lane->round;
        copy->asked_end = copy->partition->log->end_offset;
        copy->answers =
            (struct copy_answers){.start = -1, .end = -1, .epoch_end = {-1, -1}, .checks = is_checked(copy)};
        checks |= is_checked(copy);
        vec_push(&all, copy);
    }
    if (all.count > 1)
        qsort(all.items, all.count, sizeof all.items[0], by_partition);
    for (size_t i = 0; i < all.count; i++)
        if (is_checked(all.items[i]) && all.items[i]->source_epoch >= 0 &&
            epochs_last(&all.items[i]->partition->log->epochs) >= 0)
            vec_push(&with_epochs, all.items[i]);
    if (checks)
        ask_offsets(lane, &all, OFFSET_EARLIEST);
    if (with_epochs.count)
        ask_epoch_ends(lane, &with_epochs);
    ask_offsets(lane, &all, OFFSET_LATEST);
    vec_free(&all);
    vec_free(&with_epochs);
    return true;
}
