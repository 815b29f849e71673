/*
 * share_waits.h - the group configs for back-off, delayed delivery and a member's limit in share groups.
 *
 * An older broker would ignore them and deliver records early. So they need CAIRN_NODE_CHECKS, and keep that
 * level from being lowered. The same holds for a member's limit and CAIRN_JOURNAL.
 *
 * PURE.
 */
#ifndef BROKER_METADATA_SHARE_WAITS_H
#define BROKER_METADATA_SHARE_WAITS_H

#include "broker/base/metadata/settings.h"

#define SHARE_BACKOFF "share.retry.backoff.ms"
#define SHARE_BACKOFF_MAX "share.retry.backoff.max.ms"
#define SHARE_DELAY "share.delivery.delay.ms"
#define SHARE_WAITING_MAX "share.partition.max.waiting.records"
#define SHARE_MEMBER_RECORDS "share.member.max.records"

bool is_share_wait_config(struct str key);

bool group_has_waits(const struct image *image, struct str group); /* It has set a back-off or a delay. */
int32_t
image_level_of_queues(const struct image *image); /* The cairn.version that these configs need, or 0. */

#define SHARE_LOCK "share.record.lock.duration.ms"
#define SHARE_DELIVERIES "share.delivery.count.limit"

struct share_waits { /* The configs that decide how long a record can wait. */
    int64_t delay_ms, backoff_ms, backoff_ms_max, lock_ms, deliveries;
};

struct share_waits group_waits(const struct settings *settings, struct str group);
/* From a record's timestamp to the end of its last delivery, if workers are there. 0: it has no waits. */
int64_t share_waits_longest_ms(struct share_waits waits);
int64_t group_longest_wait_ms(const struct settings *settings, struct str group);

#endif
