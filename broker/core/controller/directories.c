/* directories.c - the numbers and stamps of log directories; see directories.h. */
#include "broker/core/controller/directories.h"

#include "broker/base/metadata/fields.h"
#include "broker/base/metadata/recovery.h"
#include "common/bugs.h"
#include "common/minmax.h"

#include <stdio.h>

enum {
    ID_TEXT = 16,
    VALUE_TEXT = 64,
    /* Under load, stamps arrive with each heartbeat. These limit how often those of a broker are recorded. */
    RECORD_INTERVAL_MS_PER_BROKER = 100,
    RECORD_INTERVAL_MS_MAX = 15000,
    /* With more than this many, those of a broker's directories that hold no replica are forgotten. */
    REMEMBERED_MAX = 1024,
};

static void store(struct controller *controller, int32_t broker_id, struct known_directory directory,
                  bool forgets)
{
    char name[ID_TEXT], key[ID_TEXT], value[VALUE_TEXT];
    verify(directory.number > 0);
    snprintf(name, sizeof name, "%d", broker_id);
    snprintf(key, sizeof key, "%u", directory.number);
    fields_text(&directory_fields, &directory, value, sizeof value);
    controller_set_config(controller, RESOURCE_DIRECTORIES, str_of(name), str_of(key),
                          forgets ? STR_NULL : str_of(value));
}

/* ---- numbers ---- */

static bool has_number(const uint16_t numbers[BROKER_DIRECTORIES_MAX], uint16_t number)
{
    for (int i = 0; i < BROKER_DIRECTORIES_MAX; i++)
        if (numbers[i] == number)
            return true;
    return false;
}

/* A forgotten directory is an unknown one when it returns, so its replicas are blank as they were. */
static void forget_unused(struct controller *controller, int32_t broker_id)
{
    const struct meta_broker *broker = image_broker(controller->image, broker_id);
    bool *is_used = mem_zalloc(DIRECTORY_NUMBER_MAX + 1);
    const struct topic *topic;

    for (size_t at = 0; map_next(&controller->image->topics, &at, &topic);)
        for (int32_t i = 0; i < topic->partition_count; i++) {
            struct replica_directory range = replica_directory_of(&topic->partitions[i], broker_id);
            memset(is_used + range.first, true, (size_t)(range.last - range.first) + 1);
        }

    for (int i = 1; i <= DIRECTORY_NUMBER_MAX; i++) {
        uint16_t number = (uint16_t)i;
        struct known_directory directory = image_directory(controller->image, broker_id, number);
        if (directory.number && !is_used[number] &&
            !(broker && has_number(broker->directory_numbers, number)))
            store(controller, broker_id, directory, true);
    }
    mem_free(is_used);
}

/* A number whose stamp was never confirmed may not have reached its directory, so it goes by the id alone. */
static uint16_t give_number(struct controller *controller, int32_t broker_id, struct uuid id)
{
    struct known_directory directory;
    for (size_t at = 0; image_next_directory(controller->image, broker_id, &at, &directory);)
        if (uuid_eq(directory.id, id) && directory.stamp == 0)
            return directory.number;

    uint16_t number = 1;
    while (number < DIRECTORY_NUMBER_MAX && image_directory(controller->image, broker_id, number).number)
        number++;
    store(controller, broker_id, (struct known_directory){number, id, 0}, false);
    return number;
}

static uint16_t recognize(struct controller *controller, const struct broker_registration_request *request,
                          struct uuid id)
{
    char text[UUID_TEXT];
    int32_t broker_id = request->broker_id;
    struct broker_registration_request_directory_stamp shown = {0};
    for (int32_t i = 0; i < request->directory_stamps.count; i++)
        if (uuid_eq(request->directory_stamps.items[i].id, id))
            shown = request->directory_stamps.items[i];

    struct known_directory known = image_directory(controller->image, broker_id, (uint16_t)shown.number);
    bool is_same = known.number && uuid_eq(known.id, id);
    if (is_same && (shown.stamp >= known.stamp || has_bug(BUG_ROLLBACK_TRUSTED)))
        return known.number;

    if (is_same)
        log_event(controller->logger, LOG_WARN, "controller",
                  "a log directory has gone back in time: it is not the copy that the broker used last, so "
                  "its replicas are blank",
                  "broker=%d directory_id=%s", broker_id, uuid_print(id, text));
    return give_number(controller, broker_id, id);
}

/*
 * After months a stamp can count into the next epoch, which no later registration has. A recovery of the
 * quorum gives up later registrations on purpose.
 */
bool directories_are_newer(const struct controller *controller,
                           const struct broker_registration_request *request)
{
    const struct meta_broker *broker = image_broker(controller->image, request->broker_id);
    for (int32_t i = 0; broker && i < request->directory_stamps.count; i++) {
        const struct broker_registration_request_directory_stamp *shown = &request->directory_stamps.items[i];
        struct known_directory known =
            image_directory(controller->image, broker->id, (uint16_t)shown->number);
        int64_t epoch = shown->stamp >> STAMP_EPOCH_SHIFT;

        if (known.stamp && uuid_eq(known.id, shown->id) && epoch > broker->epoch &&
            epoch - 1 > known.stamp >> STAMP_EPOCH_SHIFT &&
            broker->epoch >= image_recovery(controller->image).offset)
            return true;
    }
    return false;
}

struct directory_change directories_number(struct controller *controller,
                                           const struct broker_registration_request *request)
{
    struct directory_change change = {0};
    struct known_directory directory;
    int32_t id = request->broker_id, count = 0;
    if (!image_checks_nodes(controller->image))
        return change;

    for (size_t at = 0; image_next_directory(controller->image, id, &at, &directory);)
        count++;
    change.is_known = count > 0;
    if (count > REMEMBERED_MAX)
        forget_unused(controller, id);

    /* Of a broker that was unregistered, any directory may have been the last. */
    const struct meta_broker *old = image_broker(controller->image, id);
    VEC(uint16_t) had = {0};
    for (size_t at = 0; image_next_directory(controller->image, id, &at, &directory);)
        if (!old || has_number(old->directory_numbers, directory.number))
            vec_push(&had, directory.number);

    for (int32_t i = 0; i < request->log_dirs.count; i++)
        change.numbers[i] = recognize(controller, request, request->log_dirs.items[i]);

    struct replica_directory before = {0};
    bool lacks_one = false;
    for (size_t i = 0; i < had.count; i++) {
        before = directory_widen(before, had.items[i]);
        lacks_one |= !has_number(change.numbers, had.items[i]);
    }
    if (lacks_one)
        change.before = before;
    vec_free(&had);
    return change;
}

void directories_begin(struct controller *controller)
{
    const struct image_broker *broker;
    if (!image_checks_nodes(controller->image))
        return;

    for (size_t at = 0; map_next(&controller->image->brokers, &at, &broker);) {
        struct meta_record record = {.type = META_BROKER, .broker = broker->info};
        if (record.broker.directory_count == 0)
            continue;

        for (int32_t i = 0; i < record.broker.directory_count; i++)
            record.broker.directory_numbers[i] =
                give_number(controller, record.broker.id, record.broker.directories[i]);
        controller_decide(controller, &record);
    }
}

/* ---- stamps ---- */

void directories_record_stamps(struct controller *controller, int32_t broker_id)
{
    const struct meta_broker *broker = image_broker(controller->image, broker_id);
    struct live_broker *live = map_get_int(&controller->live, broker_id);

    for (int32_t i = 0; broker && live && i < broker->directory_count; i++) {
        struct known_directory known =
            image_directory(controller->image, broker_id, broker->directory_numbers[i]);
        if (known.number && live->stamps[i] > known.stamp) {
            known.stamp = live->stamps[i];
            store(controller, broker_id, known, false);
        }
        live->stamps[i] = 0;
    }
}

/* So a cluster of up to 150 brokers makes at most ten such writes a second. */
static int64_t record_interval_ms(const struct controller *controller)
{
    int64_t ms = (int64_t)controller->image->brokers.count * RECORD_INTERVAL_MS_PER_BROKER;
    return min_of(ms, RECORD_INTERVAL_MS_MAX);
}

void directories_on_heartbeat(struct controller *controller, struct live_broker *live,
                              const struct broker_heartbeat_request *request, int64_t now_ms)
{
    const struct meta_broker *broker = image_broker(controller->image, live->id);
    int32_t count = request->directory_stamps.count;
    bool is_due = broker->fenced || request->want_shut_down ||
                  now_ms - live->stamps_recorded_ms >= record_interval_ms(controller);
    bool is_raised = false;

    for (int32_t s = 0; s < count && s < BROKER_DIRECTORIES_MAX; s++) {
        const struct broker_heartbeat_request_directory_stamp *shown = &request->directory_stamps.items[s];
        for (int32_t i = 0; i < broker->directory_count; i++) {
            uint16_t number = broker->directory_numbers[i];
            if (!number || number != shown->number || !uuid_eq(broker->directories[i], shown->id))
                continue;

            /* The first stamp of a registration tells its directories from all earlier copies. */
            int64_t recorded = image_directory(controller->image, live->id, number).stamp;
            is_due |= recorded == 0 || recorded >> STAMP_EPOCH_SHIFT < broker->epoch;
            is_raised |= shown->stamp > recorded;
            live->stamps[i] = shown->stamp;
        }
    }

    if (!is_due || !is_raised)
        return;
    live->stamps_recorded_ms = now_ms;
    directories_record_stamps(controller, live->id);
}
