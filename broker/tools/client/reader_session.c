/* reader_session.c - see reader_session.h. */
#include "broker/tools/client/reader_session.h"

#include "common/check.h"
#include "protocol/kafka_error.h"

_Static_assert(sizeof(struct partition_key) == sizeof(struct uuid) + sizeof(int32_t), "a key has no padding");

void reader_session_init(struct reader_session *session)
{
    *session = (struct reader_session){0};
    list_init(&session->known);
    list_init(&session->changed);
}

void reader_session_free(struct reader_session *session)
{
    map_free(&session->forgotten);
}

void reader_session_leave(struct session_partition *partition)
{
    struct reader_session *session = partition->session;
    if (!session)
        return;
    verify(session->count > 0);

    map_put(&session->forgotten, &partition->key, sizeof partition->key, session);
    list_unlink(&partition->link);
    session->count--;
    partition->session = NULL;
    partition->is_known = false;
}

void reader_session_put(struct reader_session *session, struct session_partition *partition, int64_t offset)
{
    if (partition->session != session) {
        reader_session_leave(partition);
        partition->session = session;
        session->count++;

        /* Kafka drops a partition that a request both names and forgets. */
        map_remove(&session->forgotten, &partition->key, sizeof partition->key);
    }

    list_unlink(&partition->link);
    list_push(&session->changed, &partition->link);
    partition->offset = offset;
    partition->is_known = false;
}

/* ---- requests ---- */

static void put_changed(struct reader_session *session, int32_t max_bytes, struct arena *arena,
                        struct fetch_request *request)
{
    int32_t count = 0;
    list_each(&session->changed, link)
        count++;

    struct fetch_request_topic all = {0}, *topic = NULL;
    wire_array(arena, &all.partitions, fetch_request_partition, count);
    wire_array(arena, &request->topics, fetch_request_topic, count);
    request->topics.count = 0;

    struct fetch_request_partition *next = all.partitions.items;
    list_each_safe(&session->changed, link) {
        struct session_partition *partition = (struct session_partition *)(void *)link;
        if (!topic || !uuid_eq(topic->topic_id, partition->key.topic_id)) {
            topic = &request->topics.items[request->topics.count++];
            topic->topic_id = partition->key.topic_id;
            topic->partitions.items = next;
        }
        next->partition = partition->key.index;
        next->fetch_offset = partition->offset;
        next->partition_max_bytes = max_bytes;
        next++;
        topic->partitions.count++;

        list_unlink(link);
        list_push(&session->known, link);
        partition->is_known = true;
    }
}

static void put_forgotten(const struct reader_session *session, struct arena *arena,
                          struct fetch_request *request)
{
    struct str bytes;
    void *unused;
    wire_array(arena, &request->forgotten, fetch_request_forgotten, (int32_t)session->forgotten.count);

    for (size_t at = 0, i = 0; map_next_key(&session->forgotten, &at, &bytes, &unused); i++) {
        struct partition_key *key = arena_alloc(arena, sizeof *key);
        memcpy(key, bytes.data, sizeof *key);
        request->forgotten.items[i].topic_id = key->topic_id;
        request->forgotten.items[i].partitions.items = &key->index;
        request->forgotten.items[i].partitions.count = 1;
    }
}

void reader_session_fill(struct reader_session *session, int32_t partition_max_bytes, struct arena *arena,
                         struct fetch_request *request)
{
    verify(session->epoch > 0 || list_empty(&session->known));
    verify(session->epoch == 0 || session->id != 0);

    request->session_id = session->id;
    request->session_epoch = session->epoch;
    put_changed(session, partition_max_bytes, arena, request);
    if (session->epoch > 0)
        put_forgotten(session, arena, request);
    map_free(&session->forgotten);
}

/* ---- responses ---- */

/* Partitions that have just had records stay last, or they could fill every response. */
static void mark_all_changed(struct reader_session *session)
{
    while (!list_empty(&session->known)) {
        struct session_partition *partition = (struct session_partition *)(void *)session->known.prev;
        list_unlink(&partition->link);
        list_push(session->changed.next, &partition->link); /* This puts it before the first. */
        partition->is_known = false;
    }
}

void reader_session_advance(struct reader_session *session, const struct fetch_response *response)
{
    bool is_answered = response && !response->error_code;
    if (is_answered)
        session->id = response->session_id;
    else if (response && response->error_code == KE_FETCH_SESSION_ID_NOT_FOUND)
        session->id = 0;

    if (is_answered && session->id) {
        session->epoch = session->epoch == INT32_MAX ? 1 : session->epoch + 1;
    } else {
        session->epoch = 0;
        mark_all_changed(session);
    }
}
