/* events.c - see events.h. */
#include "broker/front/http/events.h"
#include "broker/base/metadata/deleted_topics.h"
#include "broker/base/metadata/levels.h"

#include "common/bugs.h"
#include "common/printable.h"

#include <stdio.h>

enum { TOGETHER_MS = 2000, LOOK_BACK = 8 };

static const char *const names[] = {"controller",   "registered", "in-service", "fenced",
                                    "unregistered", "leader",     "unclean",    "isr-left",
                                    "isr-joined",   "created",    "deleted"};
_Static_assert(countof(names) == EVENT_TYPES, "each type has a name");

const char *event_type_name(enum event_type type)
{
    return names[type];
}

/* Returns the new entry, or NULL if the event was added to a recent one. */
static struct happening *add(struct events *events, const struct happening *event)
{
    for (uint32_t i = 1; event->count > 0 && i <= LOOK_BACK && i <= events->count; i++) {
        struct happening *last = &events->list[(events->count - i) % EVENTS_KEPT];
        if (last->type == event->type && last->from == event->from && last->to == event->to &&
            event->wall_ms - last->wall_ms <= TOGETHER_MS) {
            last->wall_ms = event->wall_ms;
            last->count += event->count;
            return NULL;
        }
    }

    struct happening *added = &events->list[events->count++ % EVENTS_KEPT];
    *added = *event;
    return added;
}

void events_note(struct events *events, const struct happening *event)
{
    add(events, event);
}

/* Most changes are added to a recent event, and so need no subject. */
static void note_partition(struct events *events, const struct happening *event, const struct topic *topic,
                           int32_t index)
{
    struct happening *added = add(events, event);
    if (added)
        snprintf(added->subject, sizeof added->subject, "%s-%d", topic->name, index);
}

static void note_isr(struct events *events, struct happening event, const struct topic *topic,
                     const struct meta_partition *next)
{
    const struct id_list *before = &topic->partitions[next->index].isr, *after = &next->isr;
    event.from = -1;
    for (int32_t i = 0; i < before->count; i++)
        if (!ids_has(after, before->ids[i])) {
            event.type = EVENT_ISR_LEFT;
            event.to = before->ids[i];
            note_partition(events, &event, topic, next->index);
        }
    for (int32_t i = 0; i < after->count; i++)
        if (!ids_has(before, after->ids[i])) {
            event.type = EVENT_ISR_JOINED;
            event.to = after->ids[i];
            note_partition(events, &event, topic, next->index);
        }
}

/*
 * The controller records the epoch of an unclean election. Below that level, the winner is marked as
 * recovering (KIP-704), as it also is after a crash of all replicas.
 */
static bool is_unclean_election(const struct image *image, const struct meta_partition *old,
                                const struct meta_partition *next)
{
    if (has_bug(BUG_CRASH_COUNTED) && ids_has(&old->last_eligible, next->leader))
        return true;
    if (image_checks_nodes(image))
        return next->unclean_epoch > old->unclean_epoch;
    return next->leader >= 0 && next->recovering && !meta_counts_on(old, next->leader);
}

static void on_partition(struct events *events, const struct image *image, int32_t node_id,
                         const struct meta_partition *next, int64_t wall_ms)
{
    const struct topic *topic = image_topic_by_id(image, next->topic_id);
    const struct meta_partition *old = topic_partition(topic, next->index);
    if (!old)
        return;
    struct happening event = {.wall_ms = wall_ms, .count = 1, .from = old->leader, .to = next->leader};
    if (old->leader != next->leader) {
        bool unclean = is_unclean_election(image, old, next);
        event.type = unclean ? EVENT_UNCLEAN : EVENT_LEADER;
        events->unclean_elections += unclean;
        note_partition(events, &event, topic, next->index);
    }
    if (ids_eq(&old->isr, &next->isr))
        return;
    if (old->leader == node_id || next->leader == node_id) {
        events->isr_shrinks += next->isr.count < old->isr.count;
        events->isr_expands += next->isr.count > old->isr.count;
    }
    note_isr(events, event, topic, next);
}

static void on_broker(struct events *events, const struct image *image, const struct meta_broker *next,
                      int64_t wall_ms)
{
    const struct meta_broker *old = image_broker(image, next->id);
    struct happening event = {.wall_ms = wall_ms, .from = -1, .to = next->id};
    if (!old || old->epoch != next->epoch)
        event.type = EVENT_REGISTERED;
    else if (old->fenced != next->fenced)
        event.type = next->fenced ? EVENT_FENCED : EVENT_IN_SERVICE;
    else
        return;
    events_note(events, &event);
}

void events_on_record(struct events *events, const struct image *image, int32_t node_id,
                      const struct meta_record *record, int64_t wall_ms)
{
    struct happening event = {.wall_ms = wall_ms, .from = -1, .to = -1, .count = 1};
    const struct topic *gone;
    switch (record->type) {
    case META_PARTITION: on_partition(events, image, node_id, &record->partition, wall_ms); break;
    case META_BROKER: on_broker(events, image, &record->broker, wall_ms); break;
    case META_BROKER_GONE:
        event = (struct happening){
            .wall_ms = wall_ms, .type = EVENT_UNREGISTERED, .from = -1, .to = record->broker.id};
        events_note(events, &event);
        break;
    case META_TOPIC:
        event.type = EVENT_CREATED;
        snprintf(event.subject, sizeof event.subject, "%.*s", STR_ARG(record->topic.name));
        events_note(events, &event);
        break;
    case META_TOPIC_GONE:
    case META_TOPIC_RENAMED:
        gone = image_visible_topic(image, record->topic.id);
        event.type = gone ? EVENT_DELETED : EVENT_CREATED;
        snprintf(event.subject, sizeof event.subject, "%.*s",
                 STR_ARG(gone ? str_of(gone->name) : record->topic.name));
        if (gone || record->type == META_TOPIC_RENAMED)
            events_note(events, &event);
        break;
    default: break;
    }
}

void events_print(const struct events *events, struct buf *out)
{
    uint32_t kept = events->count < EVENTS_KEPT ? events->count : EVENTS_KEPT;
    buf_put_u8(out, '[');
    for (uint32_t i = 1; i <= kept; i++) {
        const struct happening *event = &events->list[(events->count - i) % EVENTS_KEPT];
        buf_printf(
            out,
            "%s{\"at\":%lld,\"type\":\"%s\",\"from\":%d,\"to\":%d,\"number\":%d,\"count\":%d,\"subject\":",
            i > 1 ? "," : "", (long long)event->wall_ms, names[event->type], event->from, event->to,
            event->number, event->count);
        printable_put_json(out, str_of(event->subject));
        buf_put_u8(out, '}');
    }
    buf_put_u8(out, ']');
}
