/* spare_image.c - see spare_image.h. */
#include "broker/core/quorum/spare_image.h"

#include "broker/base/metadata/large.h"
#include "broker/core/quorum/quorum.h"

enum { SLICE_PARTITIONS = 10000 };

static void copy_soon(struct quorum *quorum)
{
    timer_set(&quorum->runtime->timers, &quorum->spare.timer, env_now(quorum->runtime->env) + 1);
}

/* A topic may be missed if others come and go meanwhile. It is then copied by its first change. */
static void copy_slice(struct timer *timer)
{
    struct quorum *quorum = container_of(timer, struct quorum, spare.timer);
    struct spare_image *spare = &quorum->spare;

    for (int64_t count = 0; count < SLICE_PARTITIONS;) {
        const struct topic *topic;
        if (!map_next(&spare->image->topics, &spare->next_topic, &topic))
            return;

        /* A record makes the image copy a shared topic, even if it changes nothing. */
        count += topic->partition_count;
        if (topic->partition_count > 0)
            image_apply(spare->image,
                        &(struct meta_record){.type = META_PARTITION, .partition = topic->partitions[0]});
    }
    copy_soon(quorum);
}

void spare_image_settle(struct quorum *quorum)
{
    if (!image_is_large(quorum->view->image) || quorum->spare.image)
        return;

    /* While a starting node replays its log, a single batch could copy all topics. */
    bool has_caught_up = quorum->view->acl_rules.known;
    if (!has_caught_up || quorum->controller || !raft_is_voter(&quorum->raft))
        return;

    quorum->spare = (struct spare_image){.image = image_clone(quorum->view->image), .timer.fire = copy_slice};
    copy_soon(quorum);
}

void spare_image_apply(struct quorum *quorum, const struct meta_record *record)
{
    if (quorum->spare.image)
        image_apply(quorum->spare.image, record);
}

const struct image *spare_image_or_committed(struct quorum *quorum)
{
    struct image *spare = quorum->spare.image, *committed = quorum->view->image;
    if (!spare)
        return committed;

    spare_image_check(quorum);
    spare->next_offset = committed->next_offset;
    spare->epoch = committed->epoch;
    return spare;
}

void spare_image_drop(struct quorum *quorum)
{
    timer_cancel(&quorum->runtime->timers, &quorum->spare.timer);
    image_free(quorum->spare.image);
    quorum->spare.image = NULL;
}

void spare_image_check(const struct quorum *quorum)
{
    const struct image *spare = quorum->spare.image, *committed = quorum->view->image;
    verify(implies(timer_is_set(&quorum->spare.timer), spare != NULL));
    if (!spare)
        return;

    verify(!quorum->controller);
    verify(spare->topics_version == committed->topics_version);
    verify(spare->partition_count == committed->partition_count);
    verify(spare->configs.count == committed->configs.count);
}
