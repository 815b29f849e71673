/* room.c - see room.h. */
#include "broker/coordinators/group/room.h"

#include "broker/coordinators/coordinator/owners.h"
#include "broker/coordinators/group/group.h"

/* The last is what memory for a short text costs. */
enum { LEAST = 16 * 1024 * 1024, MODEST = 16 * 1024, NAME_EXTRA = 32 };

void room_count_for(struct coordinators *coordinators, size_t *counted, size_t bytes)
{
    coordinators->told_bytes += (int64_t)bytes - (int64_t)*counted;
    *counted = bytes;
}

void room_count(const struct groups *groups, size_t *counted, size_t bytes)
{
    room_count_for(coordinators_of(groups), counted, bytes);
}

bool room_lacks(const struct groups *groups, size_t counted, size_t bytes)
{
    struct coordinators *coordinators = coordinators_of(groups);
    enum { COMPLAIN_MS = 60 * 1000 };
    if (bytes <= counted)
        return false;
    int64_t more = (int64_t)(bytes - counted), most = budget_whole(coordinators->budget) / 4;
    most = most < LEAST ? LEAST : most; /* Who bounds requests tightly has groups all the same. */
    int64_t used = coordinators->told_bytes + coordinators_used_elsewhere(coordinators, MEMBER_MEMORY);
    if (used + more <= (more <= MODEST ? 2 * most : most))
        return false;
    int64_t now = env_now(coordinators->env);
    if (now >= coordinators->complain_ms) {
        coordinators->complain_ms = now + COMPLAIN_MS;
        log_event(coordinators->logger, LOG_WARN, "group",
                  "the memory limit for group members is reached, so new members and larger metadata are "
                  "rejected; raise queued.max.request.bytes",
                  "used=%lld wanted=%lld", (long long)used, (long long)more);
    }
    return true;
}

bool room_has_record(const struct groups *groups, size_t bytes)
{
    enum { FRAME = 200 }; /* Of the batch and the record, and numbers in it. */
    return bytes + FRAME <= (size_t)groups->shard->partition->max_message_bytes;
}

bool room_may_compress(const struct groups *groups, size_t bytes)
{
    return groups->shard->codec != CODEC_NONE && bytes <= RECORD_UNCOMPRESSED_MAX;
}

bool room_has_compressed(const struct groups *groups, const struct buf *content)
{
    struct buf compressed = {0};
    if (!room_may_compress(groups, content->size))
        return false;
    codec_pack(groups->shard->codec, CODEC_LEVEL_DEFAULT, content->data, content->size, &compressed);
    bool fits = room_has_record(groups, compressed.size);
    buf_free(&compressed);
    return fits;
}

bool room_has_request(const struct groups *groups, const struct request *request, size_t bytes)
{
    struct buf content = {0};
    if (room_has_record(groups, bytes))
        return true;
    if (!room_may_compress(groups, bytes))
        return false;
    bool fits = wire_encode_within(RECORD_UNCOMPRESSED_MAX, wire_apis[request->key].request, request->version,
                                   request->body, &content, NULL) &&
                room_has_compressed(groups, &content);
    buf_free(&content);
    return fits;
}

int16_t room_check(const struct groups *groups, const struct room_need *need, const char **why)
{
    if (!room_has_request(groups, need->request, need->record)) {
        *why = "The member's metadata is too large for a record in __consumer_offsets (max.message.bytes).";
        return KE_INVALID_REQUEST;
    }
    if (!room_lacks(groups, need->counted, need->bytes))
        return KE_NONE;
    *why = "The broker has reached its memory limit for group members. Try again later.";
    return KE_COORDINATOR_NOT_AVAILABLE;
}

size_t room_of_texts(const char *const *texts, size_t count)
{
    size_t bytes = 0;
    for (size_t i = 0; i < count; i++)
        bytes += texts[i] ? strlen(texts[i]) + NAME_EXTRA : 0;
    return bytes;
}

size_t room_of_news(const char *known, struct str said)
{
    return said.size <= 0 || (known && str_is(said, known)) ? 0 : (size_t)said.size + NAME_EXTRA;
}

size_t room_of_names(const struct str *names, int32_t count, size_t *record)
{
    size_t texts = 0, number = count > 0 ? (size_t)count : 0;
    for (size_t i = 0; i < number; i++)
        texts += names[i].size > 0 ? (size_t)names[i].size : 0;
    *record = texts + number * 3;
    return texts + number * NAME_EXTRA;
}
