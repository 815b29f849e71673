/* matches.c - see matches.h. */
#include "broker/coordinators/group/matches.h"

#include "broker/base/metadata/deleted_topics.h"
#include "broker/coordinators/coordinator/coordinator.h"
#include "broker/coordinators/group/room.h"

enum { QUIET_MS = 60000 };

/* ---- the work, here or with a helper ---- */

static bool is_done(const struct match *match)
{
    return match->at == match->topics.count || match->steps_left <= 0;
}

/* Yields how many of the `steps` are left. A name for which they do not suffice begins anew next time. */
static int64_t go_on(struct match *match, int64_t steps)
{
    while (!is_done(match) && steps > 0) {
        struct str name = {(const char *)match->names.data + match->name_at + 1,
                           match->names.data[match->name_at]};
        int most = steps < PATTERN_STEPS ? (int)steps : PATTERN_STEPS, left = most;
        bool matches = name.size > 0 && pattern_matches_in(match->pattern, name, &left);
        steps -= most - left + 1;
        if (left < 0 && most < PATTERN_STEPS)
            break;
        if (matches)
            vec_push(&match->next, match->topics.items[match->at]);
        match->passed_over += left < 0;
        match->steps_left -= left < 0 ? MATCH_FAILURE_STEPS : most - left;
        match->at++;
        match->name_at += 1 + (size_t)name.size;
    }
    return steps;
}

/* ---- its begin and its end ---- */

/* Only which topics there are: to look at each of them takes long enough for turns of its own. */
static void begin(struct match *match)
{
    const struct image *image = match->matches->coordinators->settings->image;
    struct str id;
    struct uuid topic;
    void *value;
    for (size_t at = 0; map_next_key(&image->topics_by_id, &at, &id, &value);) {
        memcpy(&topic, id.data, sizeof topic);
        vec_push(&match->topics, topic);
    }
    match->version = image->topics_version;
    match->named = match->at = match->name_at = match->passed_over = 0;
    match->steps_left = MATCH_ALL_STEPS;
    match->begun = true;
}

/* Takes down the names, for a helper too. One without any has gone meanwhile, or is not for patterns. */
static bool gather(struct match *match)
{
    struct matches *matches = match->matches;
    const struct coordinators *coordinators = matches->coordinators;
    for (; match->named < match->topics.count && matches->turn_topics > 0; matches->turn_topics--) {
        const struct topic *topic =
            image_visible_topic(coordinators->settings->image, match->topics.items[match->named++]);
        struct str name = topic ? str_of(topic->name) : STR("");
        if (topic_is_internal(name) || name.size > UINT8_MAX)
            name.size = 0;
        buf_put_u8(&match->names, (uint8_t)name.size);
        buf_put(&match->names, name.data, (size_t)name.size);
    }
    timer_set(coordinators->timers, &matches->turn, env_now(coordinators->env));
    return match->named == match->topics.count;
}

static void let_go(struct match *match)
{
    vec_free(&match->topics);
    buf_free(&match->names);
    match->busy = match->begun = false;
}

static void free_match(struct match *match)
{
    let_go(match);
    vec_free(&match->found);
    vec_free(&match->next);
    pattern_free(match->pattern);
    mem_free(match->text);
    mem_free(match);
}

static void tell(const struct match *match)
{
    struct matches *matches = match->matches;
    int64_t now = env_now(matches->coordinators->env);
    if (now < matches->quiet_until_ms)
        return;
    matches->quiet_until_ms = now + QUIET_MS;
    log_event(matches->coordinators->logger, LOG_WARN, "group",
              match->steps_left <= 0
                  ? "a subscription regex takes too long to evaluate and is treated as matching no topics"
                  : "a subscription regex takes too long to evaluate for some topic names, which are treated "
                    "as not matching",
              "pattern=\"%.200s\" names=%zu", match->text, match->passed_over);
}

static void count(struct match *match)
{
    room_count_for(match->matches->coordinators, &match->counted,
                   sizeof *match + 2 * strlen(match->text) + pattern_room(match->pattern) +
                       match->found.cap * sizeof *match->found.items);
}

static void finish(struct match *match)
{
    if (match->steps_left <= 0)
        match->next.count = 0;
    if (match->steps_left <= 0 || match->passed_over > 0)
        tell(match);
    bool same = match->made && match->next.count == match->found.count &&
                (match->next.count == 0 ||
                 memcmp(match->next.items, match->found.items, match->next.count * sizeof(struct uuid)) == 0);
    if (!same) {
        topic_id_list old = match->found;
        match->found = match->next;
        match->next = old;
        match->made = ++match->matches->made;
    }
    vec_free(&match->next);
    let_go(match);
    count(match);
}

/* ---- whose turn it is ---- */

static void start_next(struct matches *matches)
{
    struct env *env = matches->coordinators->env;
    if (matches->working || list_empty(&matches->waiting))
        return;
    struct match *match = container_of(matches->waiting.next, struct match, link);
    if (!match->begun)
        begin(match);
    if (!gather(match))
        return; /* It stays the next one. */
    list_unlink(&match->link);
    matches->working = match;
    env->ops->submit(env, &match->job);
}

static void on_turn(struct timer *timer)
{
    struct matches *matches = container_of(timer, struct matches, turn);
    matches->turn_steps = MATCH_TURN_STEPS;
    matches->turn_topics = MATCH_TURN_TOPICS;
    start_next(matches);
}

static void work(struct job *job)
{
    go_on((struct match *)(void *)job, MATCH_PIECE_STEPS);
}

static void done(struct job *job)
{
    struct match *match = (struct match *)(void *)job;
    struct matches *matches = match->matches;
    if (matches)
        matches->working = NULL;
    if (match->refs == 0) {
        free_match(match);
    } else if (is_done(match)) {
        finish(match);
        match_refresh(match); /* Topics may have changed meanwhile. */
    } else {
        list_push(&matches->waiting, &match->link);
    }
    if (matches)
        start_next(matches);
}

void match_refresh(struct match *match)
{
    struct matches *matches = match->matches;
    const struct coordinators *coordinators = matches->coordinators;
    const struct image *image = coordinators->settings->image;
    if (match->busy || (match->made && match->version == image->topics_version))
        return;
    match->busy = true;
    if ((int64_t)image->topics.count < matches->turn_steps) {
        begin(match);
        if (gather(match))
            matches->turn_steps = go_on(match, matches->turn_steps);
        if (is_done(match)) {
            finish(match);
            return;
        }
    }
    list_push(&matches->waiting, &match->link);
    start_next(matches);
}

/* ---- who wants it ---- */

static struct matches *matches_of(struct coordinators *coordinators)
{
    struct matches *matches = coordinators->matches;
    if (!matches) {
        coordinators->matches = matches = mem_zalloc(sizeof *matches);
        matches->coordinators = coordinators;
        matches->turn_steps = MATCH_TURN_STEPS;
        matches->turn_topics = MATCH_TURN_TOPICS;
        matches->turn.fire = on_turn;
        list_init(&matches->waiting);
    }
    return matches;
}

struct match *match_take(struct coordinators *coordinators, struct str text, struct buf *why)
{
    struct matches *matches = matches_of(coordinators);
    struct match *match = map_get_str(&matches->by_text, text);
    struct pattern *pattern = match ? NULL : pattern_new(text, why);
    if (pattern) {
        match = mem_zalloc(sizeof *match);
        match->job = (struct job){.work = work, .done = done, .lane = coordinators->settings};
        match->matches = matches;
        match->text = mem_copy_str(text);
        match->pattern = pattern;
        map_put_str(&matches->by_text, text, match);
        count(match);
    }
    if (match)
        match->refs++;
    return match;
}

void match_drop(struct match *match)
{
    if (!match || --match->refs > 0)
        return;
    map_remove_str(&match->matches->by_text, str_of(match->text));
    room_count_for(match->matches->coordinators, &match->counted, 0);
    list_unlink(&match->link);
    if (match->matches->working != match) /* Else it goes when the helper is done with it. */
        free_match(match);
}

void matches_free(struct coordinators *coordinators)
{
    struct matches *matches = coordinators->matches;
    if (!matches)
        return;
    verify(matches->by_text.count == 0);
    if (matches->working)
        matches->working->matches = NULL;
    timer_cancel(coordinators->timers, &matches->turn);
    map_free(&matches->by_text);
    mem_free(matches);
    coordinators->matches = NULL;
}
