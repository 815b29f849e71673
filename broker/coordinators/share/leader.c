/* leader.c - see leader.h. */
#include "broker/coordinators/share/leader.h"

#include "broker/base/metadata/share_waits.h"
#include "broker/coordinators/share/retention_questions.h"
#include "broker/coordinators/share/start_offset.h"
#include "broker/core/replica/ownership.h"
#include "common/bugs.h"
#include "common/marks.h"
#include "messages.h"

enum { AGAIN_MS = 50, FAILED_MS = 500 };

static struct timers *timers_of(const struct share_leader *leader)
{
    return leader->leaders->coordinators->timers;
}

static int64_t now_ms(const struct share_leader *leader)
{
    return env_now(leader->leaders->coordinators->env);
}

static struct partition *peek(const struct coordinators *coordinators, struct share_id id)
{
    return replicas_peek(coordinators->replicas, id.topic_id, id.partition);
}

/* A replica that was removed and created again may be on another loop. */
struct partition *share_leader_partition(const struct share_leader *leader)
{
    struct partition *partition = peek(leader->leaders->coordinators, leader->id);
    return partition && partition->first_number == leader->pin ? partition : NULL;
}

/* ---- the end ---- */

static void wake(struct share_leader *leader)
{
    list_each_safe(&leader->watches, link) {
        struct share_watch *watch = (struct share_watch *)(void *)link;
        watch->moved(watch);
    }
}

/* Tells the members that hold fewer records than before. */
static void recount_held(struct share_leader *leader)
{
    list_each_safe(&leader->watches, link) {
        struct share_watch *watch = (struct share_watch *)(void *)link;
        if (watch->held == 0)
            continue;

        int32_t held = leader->phase == LEADER_ACTIVE ? share_held(&leader->share, watch->member) : 0;
        if (held < watch->held) {
            watch->held = held;
            watch->freed(watch);
        }
    }
}

static void answer_waits(struct list *waits, int16_t error)
{
    while (!list_empty(waits)) {
        struct share_wait *wait = (struct share_wait *)(void *)waits->next;
        list_unlink(&wait->link);
        wait->done(wait, error);
    }
}

/* It goes on, but nobody here is at its other end any more. */
static void let_go(struct share_leader *leader)
{
    mark_if(leader->post, "share-groups", "a share partition is dropped during a state write");
    if (leader->post)
        leader->post->leader = NULL;
    leader->post = NULL;
    letter_drop(leader->letter);
    leader->letter = NULL;
    start_offset_cancel(leader);
    dlq_stop(leader);
    leader_waits_stop(leader);
}

static void free_leader(struct share_leader *leader)
{
    uint8_t key[SHARE_KEY_MAX];
    map_remove(&leader->leaders->by_key, key, share_map_key(leader->id, key));
    timer_cancel(timers_of(leader), &leader->timer);
    let_go(leader);
    list_each_safe(&leader->watches, link)
        list_unlink(link);
    share_free(&leader->share);
    partition_unpin(share_leader_partition(leader), leader->pin);
    mem_free((char *)(uintptr_t)leader->id.group.data);
    mem_free(leader);
}

/* Nothing that it knows counts any more. */
static void fail(struct share_leader *leader, int16_t error)
{
    mark_if(leader->phase == LEADER_ACTIVE && error == KE_NOT_LEADER_OR_FOLLOWER, "share-groups",
            "an active share partition loses its leadership");
    let_go(leader);
    leader->phase = LEADER_FAILED;
    leader->error = error;
    timer_set(timers_of(leader), &leader->timer, now_ms(leader) + FAILED_MS);
    answer_waits(&leader->waits, error);
    recount_held(leader);
    wake(leader);
}

void share_leader_drop(struct share_leader *leader)
{
    fail(leader, KE_NOT_LEADER_OR_FOLLOWER);
    free_leader(leader);
}

/* ---- telling the coordinator ---- */

/* What a member can do about it: ask who leads, or begin anew. */
static int16_t error_for_members(int16_t error)
{
    switch (error) {
    case KE_FENCED_LEADER_EPOCH:
    case KE_FENCED_STATE_EPOCH: return KE_NOT_LEADER_OR_FOLLOWER;
    case KE_UNKNOWN_TOPIC_OR_PARTITION: return error;
    default: return KE_UNKNOWN_SERVER_ERROR;
    }
}

static void on_told(void *context, int16_t error, const void *result)
{
    struct share_post *post = context;
    struct share_leader *leader = post->leader;
    bool uncertain = error && post->letter->uncertain;
    (void)result;
    partition_unpin(peek(post->letter->coordinators, post->letter->id), post->pin);
    list_unlink(&post->link);
    error = error ? error_for_members(error) : KE_NONE;
    if (leader)
        leader->post = NULL;
    mark_if(leader && error, "share-groups", "a share partition fails because its state write does");
    if (leader && error)
        fail(leader, error);
    else if (leader)
        share_stored(&leader->share);
    if (leader && leader->phase == LEADER_BEGINNING) {
        leader->phase = LEADER_ACTIVE;
        wake(leader);
    }
    if (leader)
        share_leader_changed(leader);
    mark_if(uncertain, "share-groups", "a share state write fails with an unknown outcome");
    answer_waits(&post->waits, uncertain ? KE_NETWORK_EXCEPTION : error);
    mem_free(post);
}

static void send_post(struct share_leader *leader, struct letter *letter, int16_t key, int16_t version,
                      const void *partition)
{
    struct share_post *post = leader->post = mem_zalloc(sizeof *post);
    post->leader = leader;
    post->letter = letter;
    struct partition *source = share_leader_partition(leader);
    post->pin = source ? partition_pin(source) : 0;
    list_init(&post->waits);
    list_push(&leader->leaders->posts, &post->link);
    while (!list_empty(&leader->waits)) {
        struct list *wait = leader->waits.next;
        list_unlink(wait);
        list_push(&post->waits, wait);
    }
    letter_send(letter, key, version, partition, on_told, post);
}

static void tell(struct share_leader *leader)
{
    share_batches batches = {0};
    struct letter *letter = letter_new(leader->leaders->coordinators, leader->id);
    struct write_share_group_state_request_partition *partition =
        wire_new(&letter->arena, write_share_group_state_request_partition);
    struct share_news news = leader->waits_state.told = share_tell(&leader->share, &batches);
    size_t size = batches.count * sizeof *batches.items;
    void *copy = arena_alloc(&letter->arena, size + 1);
    if (size)
        memcpy(copy, batches.items, size);
    SHARE_BATCHES_OUT(partition->state_batches, copy, batches.count);
    vec_free(&batches);
    partition->partition = leader->id.partition;
    partition->state_epoch = leader->state_epoch;
    partition->leader_epoch = leader->leader_epoch;
    partition->start_offset = news.start;
    partition->delivery_complete_count = news.done;
    send_post(leader, letter, API_WRITE_SHARE_GROUP_STATE, 1, partition);
}

void share_leader_changed(struct share_leader *leader)
{
    if (leader->phase != LEADER_ACTIVE)
        return;
    if (leader->share.untold && !leader->post)
        tell(leader);
    dlq_resume(leader);
    recount_held(leader);
    int64_t next = share_next(&leader->share);
    if (next >= 0 && next != leader->seen_next)
        wake(leader);
    leader->seen_next = next;
    int64_t expiry = share_next_expiry(&leader->share), due = leader_waits_changed(leader);
    expiry = due < expiry ? due : expiry;
    bool idle = !leader->post && list_empty(&leader->watches) && expiry == INT64_MAX &&
                !share_is_archiving(&leader->share);
    if (idle)
        expiry = now_ms(leader);
    if (expiry == INT64_MAX)
        timer_cancel(timers_of(leader), &leader->timer);
    else
        timer_set(timers_of(leader), &leader->timer, expiry);
}

void share_leader_wake(struct share_leader *leader)
{
    leader->seen_next = -1;
    share_leader_changed(leader);
}

static void on_times_read(struct times_reader *reader)
{
    share_leader_wake(container_of(reader, struct share_leader, times));
}

bool share_leader_wait(struct share_leader *leader, struct share_wait *wait)
{
    if (!leader->post || has_bug(BUG_ACCEPTED_UNWRITTEN))
        return false;
    list_push(leader->share.untold ? &leader->waits : &leader->post->waits, &wait->link);
    return true;
}

/* ---- loading ---- */

static void resolve(struct share_leader *leader);
static void set_limits(struct share_leader *leader);

static void on_timer(struct timer *timer)
{
    struct share_leader *leader = container_of(timer, struct share_leader, timer);
    if (leader->phase == LEADER_BEGINNING) {
        resolve(leader);
        return;
    }
    /* Finding it fails it if this broker no longer leads the partition, which no member may be there to do.
     */
    if (leader->phase == LEADER_ACTIVE && share_has_waits(&leader->share) &&
        share_leader_find(leader->leaders, leader->id)->phase == LEADER_FAILED)
        return;
    if (leader->phase == LEADER_ACTIVE) {
        set_limits(leader);
        leader_waits_on_timer(leader);
        share_expire(&leader->share, now_ms(leader));
        if (leader->share.untold || leader->post || !list_empty(&leader->watches) ||
            share_next_expiry(&leader->share) != INT64_MAX || share_is_archiving(&leader->share) ||
            share_has_waits(&leader->share)) {
            share_leader_changed(leader);
            return;
        }
    }
    if (leader->phase == LEADER_FAILED)
        wake(leader); /* They may try again. */
    free_leader(leader);
}

static void on_start_found(struct share_leader *leader, int16_t error, int64_t offset)
{
    if (error == KE_OFFSET_NOT_AVAILABLE) {
        timer_set(timers_of(leader), &leader->timer, now_ms(leader) + AGAIN_MS);
    } else if (error) {
        mark_reached("share-groups", "a share partition cannot find its start offset");
        fail(leader, error);
    } else {
        verify(share_load(&leader->share, offset, NULL, 0));
        tell(leader); /* Otherwise the next leader could begin elsewhere, and pass over what is here now. */
    }
}

/* Nobody has read this partition for the group yet: share.auto.offset.reset says where to begin. */
static void resolve(struct share_leader *leader)
{
    const struct coordinators *coordinators = leader->leaders->coordinators;
    const char *reset = group_setting(coordinators->settings, leader->id.group, "share.auto.offset.reset");
    int64_t back_ms;
    if (!share_reset_parse(reset, &back_ms))
        back_ms = OFFSET_LATEST;
    if (!leader->reset_wall_ms)
        leader->reset_wall_ms = env_wall(coordinators->env);
    int64_t wall_ms = leader->reset_wall_ms;
    int64_t since_ms = back_ms >= 0 && back_ms < wall_ms ? wall_ms - back_ms : 0;
    start_offset_find(leader, back_ms < 0 ? back_ms : since_ms, on_start_found);
}

/*
 * After an unclean election records may be gone that the group has read. Others will come in their place, and
 * must not be taken for those.
 */
static bool is_of_another_log(const struct read_share_group_state_response_partition *state, int64_t log_end)
{
    int32_t count = state->state_batches.count;
    return state->start_offset > log_end ||
           (count > 0 && state->state_batches.items[count - 1].last_offset >= log_end);
}

static void begin_anew(struct share_leader *leader, int64_t start)
{
    struct letter *letter = letter_new(leader->leaders->coordinators, leader->id);
    struct initialize_share_group_state_request_partition *partition =
        wire_new(&letter->arena, initialize_share_group_state_request_partition);
    partition->partition = leader->id.partition;
    partition->state_epoch = ++leader->state_epoch; /* Or it would go on where it was. */
    partition->start_offset = start;
    verify(share_load(&leader->share, start, NULL, 0));
    leader->waits_state.told = (struct share_news){start, 0};
    log_event(leader->leaders->coordinators->logger, LOG_WARN, "share",
              "a share group's state is beyond the log end offset, so records that it consumed were lost; "
              "resetting its start offset",
              "group=\"%.*s\" partition=%d offset=%lld", STR_ARG(leader->id.group), leader->id.partition,
              (long long)start);
    send_post(leader, letter, API_INITIALIZE_SHARE_GROUP_STATE, 0, partition);
}

static void on_loaded(void *context, int16_t error, const void *result)
{
    struct share_leader *leader = context;
    const struct read_share_group_state_response_partition *state = result;
    leader->letter = NULL;
    if (error) {
        mark_reached("share-groups", "a share partition cannot read its state");
        fail(leader, error_for_members(error));
        return;
    }
    const struct partition *here = share_leader_partition(leader);
    leader->state_epoch = state->state_epoch;
    leader->phase = LEADER_BEGINNING;
    if (!here || partition_peek_leader(here, leader->leader_epoch)) {
        mark_reached("share-groups", "a leadership ends while its share partition loads");
        fail(leader, KE_NOT_LEADER_OR_FOLLOWER);
        return;
    }
    if (state->start_offset < 0) {
        resolve(leader);
        return;
    }
    int64_t end = partition_figures(here).end_offset;
    if (is_of_another_log(state, end)) {
        mark_reached("share-groups,unclean-elections",
                     "a share partition's state is beyond the log end offset");
        begin_anew(leader, state->start_offset < end ? state->start_offset : end);
        return;
    }
    set_limits(leader);
    leader_waits_advance(leader);
    if (!share_load(&leader->share, state->start_offset, (const void *)state->state_batches.items,
                    (size_t)state->state_batches.count)) {
        log_event(leader->leaders->coordinators->logger, LOG_ERROR, "share",
                  "cannot load a share partition: its stored state is invalid", "group=\"%.*s\" partition=%d",
                  STR_ARG(leader->id.group), leader->id.partition);
        fail(leader, KE_UNKNOWN_SERVER_ERROR);
        return;
    }
    mark_if(state->state_batches.count > 0, "share-groups",
            "a share partition recovers its in-flight records");
    mark_if(leader->share.waiting.early.count > 0, "share-waits", "a new leader begins a back-off again");
    /* The number of finished records is not loaded, and leader_waits.c compares the one that was written. */
    leader->share.untold |= wait_rules_are_on(&leader->share.limits.waits);
    leader->phase = LEADER_ACTIVE;
    wake(leader);
    share_leader_changed(leader);
}

static void load(struct share_leader *leader)
{
    struct letter *letter = leader->letter = letter_new(leader->leaders->coordinators, leader->id);
    struct read_share_group_state_request_partition *partition =
        wire_new(&letter->arena, read_share_group_state_request_partition);
    partition->partition = leader->id.partition;
    partition->leader_epoch = leader->leader_epoch;
    letter_send(letter, API_READ_SHARE_GROUP_STATE, 0, partition, on_loaded, leader);
}

/* ---- finding it ---- */

static void set_limits(struct share_leader *leader)
{
    const struct settings *settings = leader->leaders->coordinators->settings;
    struct str group = leader->id.group;
    if (leader->limits_offset == settings->image->next_offset)
        return;
    leader->limits_offset = settings->image->next_offset;
    leader->share.limits = (struct share_limits){
        .in_flight = (int32_t)group_setting_int(settings, group, "share.partition.max.record.locks"),
        .deliveries = (int32_t)group_setting_int(settings, group, "share.delivery.count.limit"),
        .member_records = (int32_t)group_setting_int(settings, group, SHARE_MEMBER_RECORDS),
        .lock_ms = group_setting_int(settings, group, "share.record.lock.duration.ms"),
        .dlq = dlq_is_enabled(settings, group),
        .waits = leader_waits_rules(settings, group)};
}

struct share_leader *share_leader_find(struct share_leaders *leaders, struct share_id id)
{
    uint8_t key[SHARE_KEY_MAX];
    struct share_leader *leader = map_get(&leaders->by_key, key, share_map_key(id, key));
    struct partition *partition = leader ? share_leader_partition(leader) : NULL;
    /* In the very next epoch nobody else has led between, as when a follower was moved: the locks hold. */
    if (partition && leader->phase == LEADER_ACTIVE &&
        partition->state.leader_epoch - 1 == leader->leader_epoch && !partition_peek_leader(partition, -1))
        leader->leader_epoch++;
    if (leader && leader->phase != LEADER_FAILED &&
        (!partition || partition_peek_leader(partition, leader->leader_epoch)))
        fail(leader, KE_NOT_LEADER_OR_FOLLOWER);
    if (leader)
        set_limits(leader);
    return leader;
}

/*
 * It has no members, and only retries a write to the dead-letter topic. The group's offsets may have been
 * reset meanwhile, so the next member must get the state from the coordinator.
 */
static bool may_be_stale(const struct share_leader *leader)
{
    return leader->dlq.failures > 0 && !leader->post && list_empty(&leader->watches) &&
           share_next_expiry(&leader->share) == INT64_MAX && !leader->waits_state.is_unconfirmed;
}

int16_t share_lead(struct share_leaders *leaders, struct share_id id, struct share_leader **found)
{
    struct partition *partition = peek(leaders->coordinators, id);
    struct share_leader *leader = *found = share_leader_find(leaders, id);
    int16_t error = partition ? partition_peek_leader(partition, -1) : KE_NOT_LEADER_OR_FOLLOWER;
    if (error)
        return error;
    if (leader && leader->phase == LEADER_FAILED && leader->leader_epoch == partition->state.leader_epoch)
        return leader->error;
    if (leader && leader->phase != LEADER_FAILED && !may_be_stale(leader)) {
        leader_waits_on_member(leader);
        return KE_NONE;
    }
    if (leader)
        free_leader(leader);
    uint8_t key[SHARE_KEY_MAX];
    leader = *found = mem_zalloc(sizeof *leader);
    leader->leaders = leaders;
    leader->pin = partition_pin(partition);
    leader->id = id;
    leader->id.group = str_of(mem_copy_str(id.group));
    leader->leader_epoch = partition->state.leader_epoch;
    leader->timer.fire = on_timer;
    leader->times.done = on_times_read;
    leader->limits_offset = -1;
    list_init(&leader->waits);
    list_init(&leader->watches);
    map_put(&leaders->by_key, key, share_map_key(id, key), leader);
    set_limits(leader);
    load(leader);
    return KE_NONE;
}

void share_leader_watch(struct share_leader *leader, struct share_watch *watch)
{
    if (!watch->link.next)
        list_push(&leader->watches, &watch->link);
}

void share_leaders_init(struct share_leaders *leaders, struct coordinators *coordinators)
{
    leaders->coordinators = coordinators;
    list_init(&leaders->posts);
    dlq_writer_init(leaders);
}

void share_leaders_free(struct share_leaders *leaders)
{
    struct share_leader *leader;
    for (size_t at = 0; map_next(&leaders->by_key, &at, &leader);) {
        answer_waits(&leader->waits, KE_NOT_LEADER_OR_FOLLOWER);
        free_leader(leader);
    }
    map_free(&leaders->by_key);
    dlq_writer_free(leaders);
    wait_reports_free(leaders->coordinators);
    retention_questions_free(leaders->coordinators);
    while (!list_empty(&leaders->posts)) {
        struct share_post *post = (struct share_post *)(void *)leaders->posts.next;
        list_unlink(&post->link);
        letter_drop(post->letter);
        answer_waits(&post->waits, KE_NETWORK_EXCEPTION);
        mem_free(post);
    }
}
