/*
 * room.h - how much memory groups may take: what members say of themselves stays for as long as they do.
 *
 * WHY. A member may be silent for half an hour before its session is over, and anybody may make as many
 * groups as he likes. So the most members of a group (group.max.size) bound nothing. All groups of a node
 * together get a quarter of what requests may take, see net/budget.h. When that is used up, newcomers and
 * members that want to say more than before hear that the coordinator is not available, and try again. Those
 * who say little find as much room again, so that a few who say a lot do not keep everybody out.
 */
#ifndef BROKER_GROUP_ROOM_H
#define BROKER_GROUP_ROOM_H

#include "common/str.h"

#include <stdbool.h>
#include <stddef.h>

struct buf;
struct coordinators;
struct groups;
struct request;

/* `counted` is what was counted for a group or member until now. It becomes `bytes`. */
void room_count(const struct groups *groups, size_t *counted, size_t bytes);
void room_count_for(struct coordinators *coordinators, size_t *counted, size_t bytes);
/* Is there none for a member that takes `bytes` instead of what was counted for it? */
bool room_lacks(const struct groups *groups, size_t counted, size_t bytes);
/*
 * What a member says is written down as one record, and so is all that members of a classic group say. A
 * record may be as large as those of clients (max.message.bytes of __consumer_offsets), since it is written
 * again whenever a word of it changes.
 */
bool room_has_record(const struct groups *groups, size_t bytes);
/*
 * With offsets.topic.compression.codec a larger record is allowed if it fits once it is compressed. It is
 * compressed on the node's thread each time it is written, so its uncompressed size is bounded too.
 */
enum { RECORD_UNCOMPRESSED_MAX = 8 * 1024 * 1024 };
/* Is there a codec, and is a record of `bytes` within that bound? */
bool room_may_compress(const struct groups *groups, size_t bytes);
bool room_has_compressed(const struct groups *groups, const struct buf *content);
/* For a record of `bytes` that consists of what `request` carries. */
bool room_has_request(const struct groups *groups, const struct request *request, size_t bytes);

struct room_need {
    const struct request *request;
    size_t counted; /* Memory of the member until now. */
    size_t record;  /* What the request adds to the member's record. */
    size_t bytes;   /* Memory of the member afterwards. */
};
/* Memory and record size for a heartbeat: an error code and its reason, or KE_NONE. */
int16_t room_check(const struct groups *groups, const struct room_need *need, const char **why);
/* Memory for texts, and room in a record; a count below zero: none. */
size_t room_of_names(const struct str *names, int32_t count, size_t *record);
size_t room_of_texts(const char *const *texts, size_t count); /* Those that are NULL take none. */
/* What a member's text takes that it has not said before. Null: it says nothing of it. */
size_t room_of_news(const char *known, struct str said);

#endif
