/*
 * dirs_report.c - the controller hears which data directories are cordoned, and which replicas have lost
 * theirs.
 *
 * The controller has to know which replicas went with it, so that others lead. It is told whenever its
 * metadata and the logs here disagree about that, in both directions, until they agree.
 *
 * A full disk is told as well. Its replicas can still be read, so they stay where nobody else could lead.
 */
#include "broker/core/cluster/dirs.h"
#include "broker/core/controller/controller.h"
#include "broker/core/lifecycle/lifecycle.h"
#include "broker/core/quorum/channel.h"
#include "broker/core/replica/ownership.h"
#include "broker/core/replica/replicas.h"

enum { CALL_TIMEOUT_MS = 4000 };

/* ---- cordons (KIP-1066) ---- */

static bool is_cordoned(const struct registration *registration, const struct log_dir *dir)
{
    const struct meta_broker *self = image_broker(registration->view->image, registration->runtime->id);
    if (self && self->removing)
        return true;
    struct str item;
    const char *at = image_feature(registration->view->image, "metadata.version") < METADATA_CORDONS
                         ? NULL
                         : broker_setting(&registration->view->settings, "cordoned.log.dirs");
    while (list_next(&at, &item))
        if (str_is(item, "*") || dirs_named(registration->log_dirs, item) == dir)
            return true;
    return false;
}

void dirs_note_cordons(struct registration *registration)
{
    bool changed = false;
    for (size_t i = 0; i < registration->log_dirs->dirs.count; i++) {
        struct log_dir *dir = registration->log_dirs->dirs.items[i];
        bool cordoned = is_cordoned(registration, dir);
        if (cordoned == dir->cordoned)
            continue;
        dir->cordoned = cordoned;
        changed = true;
        log_event(&registration->runtime->logger, LOG_INFO, "replica",
                  cordoned ? "a log directory is cordoned: it gets no new replicas"
                           : "a log directory is uncordoned: it can get new replicas again",
                  "dir=%s", dir->path);
    }
    if (changed)
        lifecycle_report_soon(registration);
}

/* ---- telling the controller ---- */

static void on_told(void *context, enum err err, void *body, struct arena *arena)
{
    struct registration *registration = context;
    const struct assign_replicas_to_dirs_response *response = body;
    (void)arena;
    registration->telling_dirs = false;
    registration->dirs_untold = err || response->error_code; /* Otherwise the metadata will say so. */
}

enum news { NEWS_LOST, NEWS_UNREADABLE, NEWS_FULL, NEWS_DAMAGED, NEWS_FOUND, NEWS_BLANK, NEWS_KINDS };

/* What the controller should hear of a replica, since its metadata says something else; NEWS_KINDS: nothing.
 */
static enum news news_of(const struct registration *registration, const struct partition *partition)
{
    const struct meta_partition *state = &partition->state;
    bool said_offline = ids_has(&state->offline, registration->runtime->id);
    if (partition->assignment.is_absent)
        return said_offline ? NEWS_FOUND : NEWS_KINDS;
    if (!partition->log) { /* An operator may have let it lead all the same. */
        bool damaged = partition_is_unreadable(partition);
        bool known = said_offline && !partition_damage_is_news(partition) &&
                     state->leader != registration->runtime->id;
        return known ? NEWS_KINDS : damaged ? NEWS_UNREADABLE : NEWS_LOST;
    }
    if (said_offline) {
        bool is_blank = partition->replaced && partition->log->end_offset == 0;
        return is_blank && !image_checks_nodes(registration->view->image) ? NEWS_BLANK : NEWS_FOUND;
    }
    if (partition_is_worthless(partition))
        return NEWS_DAMAGED;
    /* All would have to wait here, for room or for a flush, and somebody else may be better off. */
    bool holds_up = partition->dir->full || partition_waits_in_vain(partition);
    return holds_up && state->isr.count > 1 && ids_has(&state->isr, registration->runtime->id) ? NEWS_FULL
                                                                                               : NEWS_KINDS;
}

static int32_t collect(const struct registration *registration, enum news news, struct arena *arena,
                       struct assign_replicas_to_dirs_request_directory *out)
{
    struct partition *partition;
    int32_t count = 0;
    wire_array(arena, &out->topics, assign_replicas_to_dirs_request_topic,
               (int32_t)registration->replicas->partitions.count);
    for (size_t at = 0; map_next(&registration->replicas->partitions, &at, &partition);) {
        if (news_of(registration, partition) != news)
            continue;
        struct assign_replicas_to_dirs_request_topic *topic = &out->topics.items[count++];
        topic->topic_id = partition->topic_id;
        wire_array(arena, &topic->partitions, assign_replicas_to_dirs_request_partition, 1);
        topic->partitions.items[0].partition_index = partition->index;
        out->id = news == NEWS_LOST         ? DIRECTORY_LOST
                  : news == NEWS_UNREADABLE ? DIRECTORY_UNREADABLE
                  : news == NEWS_BLANK      ? DIRECTORY_BLANK
                  : news == NEWS_FULL       ? DIRECTORY_FULL
                  : news == NEWS_DAMAGED    ? DIRECTORY_DAMAGED
                                            : DIRECTORY_ONLINE;
    }
    out->topics.count = count;
    return count;
}

void dirs_report(struct registration *registration)
{
    struct replicas *replicas = registration->replicas;
    if (registration->replicas->broker_epoch < 0 || !registration->runtime->published ||
        registration->telling_dirs || !loops_try_pause(replicas->loops, ALL_LOOPS))
        return;
    struct arena arena = {0};
    struct assign_replicas_to_dirs_request *request = wire_new(&arena, assign_replicas_to_dirs_request);
    int32_t counts[NEWS_KINDS];
    replicas->offline_changed = registration->dirs_untold = false;
    request->broker_id = registration->runtime->id;
    request->broker_epoch = registration->replicas->broker_epoch;
    wire_array(&arena, &request->directories, assign_replicas_to_dirs_request_directory, NEWS_KINDS);
    for (enum news news = 0; news < NEWS_KINDS; news++)
        counts[news] = collect(registration, news, &arena, &request->directories.items[news]);
    int32_t offline = counts[NEWS_LOST] + counts[NEWS_UNREADABLE],
            online = counts[NEWS_FOUND] + counts[NEWS_BLANK];
    if (offline + counts[NEWS_FULL] + counts[NEWS_DAMAGED] + online > 0) {
        log_event(&registration->runtime->logger, LOG_INFO, "replica",
                  "reporting offline and online replicas to the controller",
                  "offline=%d full=%d damaged=%d online=%d", offline, counts[NEWS_FULL], counts[NEWS_DAMAGED],
                  online);
        registration->telling_dirs = true;
        channel_call(registration->quorum,
                     &(struct call){.on_reply = on_told,
                                    .context = registration,
                                    .key = API_ASSIGN_REPLICAS_TO_DIRS,
                                    .timeout_ms = CALL_TIMEOUT_MS},
                     request);
    }
    arena_free(&arena);
}

/* Until the controller has the new stamps, a copy from before them passes for the true directory. */
static void on_stamps_written(struct stamps *stamps)
{
    struct registration *registration = container_of(stamps, struct registration, stamps);
    if (stamps->is_awaited)
        lifecycle_report_now(registration);
    else
        lifecycle_report_soon(registration);
}

void dirs_init_stamps(struct registration *registration)
{
    registration->stamps =
        (struct stamps){registration->runtime, registration->replicas, on_stamps_written, .broker_epoch = -1};
}
