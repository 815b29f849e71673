/* checkpoint.c - what `cairn restore` and a starting broker read from the store: checkpoints and plans. */
#include "broker/core/cluster/restored.h"
#include "broker/services/checkpoint/encryption.h"
#include "broker/services/restore/plan.h"
#include "common/crc32c.h"
#include "storage/tier_committed.h"
#include "storage/tier_verify.h"
#include "tests/fuzz/fuzz.h"
#include "tests/unit/disk.h"

static void check_key(const uint8_t *data, size_t size)
{
    char key[STORE_KEY_MAX], again[STORE_KEY_MAX];
    struct checkpoint_name name;
    text_join(key, sizeof key, (struct str){(const char *)data, (int32_t)size}, "");
    if (!checkpoint_key_parse("", key, &name))
        return;
    checkpoint_key("", &name, again);
    verify(strcmp(key, again) == 0);
}

static void check_marker(const uint8_t *data, size_t size)
{
    char path[] = "/d";
    struct config config = {0};
    struct buf why = {0};
    struct log_dir dir = {.disk = disk_begin(1), .path = path};
    struct log_dirs log_dirs = {.runtime = &(struct runtime){.config = &config}};
    vec_push(&log_dirs.dirs, &dir);
    verify(config_set(&config, STR("remote.log.storage.system.enable"), STR("true"), &why) == OK);
    verify(dir.disk->ops->make_dir(dir.disk, path) == OK);
    verify(plog_write_file(dir.disk, "/d/" RESTORE_MARKER, data, size, NULL) == OK);
    verify(restored_open(&log_dirs, &why) == OK);
    vec_free(&log_dirs.dirs);
    config_free(&config);
    disk_end();
}

/* Anything comes back as it was, and only with its key and name. The input itself opens with no key. */
static void check_encryption(const struct encrypted_format *format, const struct buf *object)
{
    static const char key[] = "0123456789abcdef0123456789abcdef";
    struct config config = {0};
    struct checkpoint_stamp stamp;
    struct buf copy = {0}, why = {0};
    verify(config_set(&config, STR(ENCRYPTION_KEY), str_of(key), &why) == OK);
    buf_put(&copy, object->data, object->size);

    if (encryption_is_applied(format, &copy)) {
        verify(!checkpoint_read_stamp(&copy, &stamp) || stamp.confirmed_ms >= 0);
        verify(encryption_remove(format, &config, "input", &copy, &why) == ERR_INVALID);
    }

    if (copy.size >= format->header_size) {
        encryption_apply(format, key, "name", &copy);
        verify(encryption_is_applied(format, &copy));
        verify(encryption_remove(format, NULL, "name", &copy, &why) == ERR_INVALID);
        verify(encryption_remove(format, &config, "other", &copy, &why) == ERR_INVALID);

        size_t changed =
            get_be32(object->data + object->size - sizeof(uint32_t)) % (copy.size - sizeof(uint32_t));
        copy.data[changed] ^= 1;
        verify(encryption_remove(format, &config, "name", &copy, &why) == ERR_INVALID);
        copy.data[changed] ^= 1;

        verify(encryption_remove(format, &config, "name", &copy, &why) == OK);
        verify(copy.size == object->size && memcmp(copy.data, object->data, copy.size) == 0);
    }

    buf_free(&copy);
    buf_free(&why);
    config_free(&config);
}

/* The input is an object without its checksum, a key, or a directory's marker. */
void fuzz_checkpoint(const uint8_t *data, size_t size)
{
    struct tier_checkpoint first, second = {0};
    struct buf object = {0}, once = {0}, twice = {0};
    if (size == 0)
        return;
    check_key(data, size);
    check_marker(data, size);
    buf_put(&object, data, size);
    buf_put_u32(&object, crc32c(0, data, size));
    check_encryption(&encrypted_checkpoint, &object);
    check_encryption(&encrypted_plan, &object);
    if (checkpoint_decode(object.data, object.size, &first) == OK) {
        checkpoint_encode(&first, &once);
        verify(checkpoint_decode(once.data, once.size, &second) == OK);
        checkpoint_encode(&second, &twice);
        verify(once.size == twice.size);
        verify(first.kind == CHECKPOINT_METADATA || checkpoint_same_content(&once, &twice));
    }
    checkpoint_free(&first);
    checkpoint_free(&second);
    struct restore_plan plan = {.bytes = object};
    verify(restore_plan_decode(&plan) != OK || plan.metadata.image->cluster_id);
    restore_plan_free(&plan);
    buf_free(&once);
    buf_free(&twice);
}

/* ---- a remote segment with any batches, whose checksums are right ---- */

struct one_segment {
    struct store store; /* First. */
    struct buf log, index;
};

static enum err get(struct store *store, const char *key, int64_t pos, const struct iovec *parts, int count,
                    struct buf *why)
{
    const struct one_segment *self = (struct one_segment *)store;
    const struct buf *bytes = text_ends_with(key, ".log") ? &self->log : &self->index;
    (void)why;
    verify(count == 1 && (size_t)pos + parts->iov_len <= bytes->size);
    memcpy(parts->iov_base, bytes->data + pos, parts->iov_len);
    return OK;
}

static enum err list(struct store *store, const char *prefix, const char *after,
                     bool (*each)(void *context, const struct store_object *object), void *context,
                     struct buf *why)
{
    char key[STORE_KEY_MAX];
    const struct one_segment *self = container_of(store, struct one_segment, store);
    (void)prefix, (void)after, (void)why;
    for (int i = 0; i < 2; i++) {
        tier_key(&(struct tier_place){0}, &(struct remote_segment){0}, i ? ".log" : ".index", key);
        each(context, &(struct store_object){key, (int64_t)(i ? self->log.size : self->index.size)});
    }
    return OK;
}

static struct tier_state make_segment(struct one_segment *self, bool has_open_txn)
{
    enum { END = 1000 };
    struct tier_index *index = tier_index_new();
    struct buf producers = {0};
    const struct buf *log = &self->log;
    producers_save(&(struct producers){0}, &producers);
    index->producers_size = (int32_t)producers.size;
    index->producers_crc = crc32c(0, producers.data, producers.size);
    vec_push(&index->chunks,
             ((struct remote_chunk){END, INT64_MAX, 0, (int32_t)log->size, crc32c(0, log->data, log->size)}));
    vec_push(&index->segments, ((struct remote_segment){.sequence = 1,
                                                        .end = END,
                                                        .stable_end = has_open_txn ? 0 : END,
                                                        .size = (int64_t)log->size,
                                                        .max_timestamp = INT64_MAX}));
    tier_index_encode(index, &self->index);
    buf_put(&self->index, producers.data, producers.size);
    struct tier_state state = {.version = 1, .first_sequence = 1, .head = *tier_index_segment(index)};
    tier_index_unref(index);
    buf_free(&producers);
    return state;
}

/* Whatever `cairn backup verify` rejects, it says why. */
static void check_verification(struct one_segment *self, const struct remote_segment *segment)
{
    struct object_verdict verdicts[SEGMENT_OBJECTS];
    int64_t bytes_read = 0;
    struct tier_place place = {0};
    tier_verify_segment(&(struct tier_verification){&self->store, &place, segment, &bytes_read}, verdicts);

    verify(verdicts[SEGMENT_LOG].err || bytes_read == segment->size);
    for (int i = 0; i < SEGMENT_OBJECTS; i++) {
        verify(!verdicts[i].err == !verdicts[i].why);
        mem_free(verdicts[i].why);
    }
}

static bool is_in_range(struct tier_reader *reader, const struct record *record)
{
    verify(record->offset >= reader->range->start && record->offset < reader->range->end);
    return true;
}

static bool is_not_empty(struct tier_reader *reader, int64_t size)
{
    (void)reader;
    verify(size > 0);
    return true;
}

/* `cairn backup read`, with a time that is before and after all markers. */
static void check_committed(struct one_segment *self, struct tier_state state)
{
    static const int64_t times[] = {1, INT64_MAX};
    struct buf why = {0};

    for (size_t i = 0; i < countof(times); i++) {
        struct tier_range range = {.end = state.head.end, .at_ms = times[i]};
        struct tier_reader reader = {
            .store = &self->store, .range = &range, .on_record = is_in_range, .on_download = is_not_empty};

        vec_push(&range.runs, state);
        verify(tier_read_committed(&reader, &why) != ERR_IO);
        vec_free(&range.runs);
    }
    buf_free(&why);
}

/* `cairn restore --at`: the log is copied up to its end, and no transaction stays open. */
static void check_end(struct one_segment *self, struct tier_state state, const struct plog_how *how)
{
    struct tier_range range = {.end = state.head.end, .at_ms = 0};
    struct tier_reader reader = {.store = &self->store, .range = &range};
    struct tier_end end;
    struct tier_tail tail = {.cut_ms = 1, .leader_epoch = INT32_MAX, .is_backup = true, .end = &end};
    struct tier_access access;
    struct buf why = {0};
    struct plog *log;

    vec_push(&range.runs, state);
    tier_access_init(&access, &self->store, &(struct tier_place){0}, &state);
    if (tier_find_end(&reader, &end, &why) == OK) {
        verify(end.late <= end.end);
        verify(plog_open(how, &log) == OK);
        verify(tier_copy_tail(&access, &tail, log) != OK ||
               producers_first_unstable(&log->producers) == INT64_MAX);
        plog_close(log);
    }

    tier_access_free(&access);
    vec_free(&range.runs);
    buf_free(&why);
}

/* The segment is taken for the backup of __consumer_offsets, in a cluster that also has the topic `t`. */
static void check_group_offsets(struct one_segment *self, struct tier_state state)
{
    static const char *const names[] = {BACKUP_OFFSETS_TOPIC, "t"};
    const struct uuid ids[] = {{{1}}, {{2}}};
    struct image *image = image_new();
    image_apply(image, &(struct meta_record){.type = META_CLUSTER, .cluster.id = STR("cluster")});
    for (size_t i = 0; i < countof(names); i++) {
        image_apply(image, &(struct meta_record){.type = META_TOPIC, .topic = {ids[i], str_of(names[i])}});
        image_apply(image, &(struct meta_record){
                               .type = META_PARTITION,
                               .partition = {.topic_id = ids[i], .leader = -1, .replicas.count = 1}});
    }

    struct cut cut = {.settings.image = image, .cut_ms = INT64_MAX / 2};
    struct cut_partition known = {.is_backup = true};
    vec_push(&known.runs, state);
    vec_push(&cut.committing, 0);
    map_put(&cut.topics, &ids[0], sizeof ids[0], &known);

    struct checkpoint_groups groups = {0};
    struct buf why = {0};
    verify(cut_group_offsets(&cut, &self->store, 0, &groups, &why) == OK || groups.offsets.count == 0);
    for (size_t i = 0; i < groups.offsets.count; i++)
        verify(topic_partition(image_topic_by_id(image, groups.offsets.items[i].topic_id),
                               groups.offsets.items[i].index));

    buf_free(&why);
    vec_free(&groups.offsets);
    cut_free(&cut);
    image_free(image);
}

void fuzz_restore_tail(const uint8_t *data, size_t size)
{
    static const struct store_ops ops = {.get = get, .list = list};
    static const struct logger silent;
    static const struct plog_config config = {.segment_bytes = 1 << 20,
                                              .segment_ms = INT64_MAX,
                                              .index_interval_bytes = 4096,
                                              .segment_index_bytes = 1 << 20};
    if (size < BATCH_HEADER)
        return;
    struct one_segment self = {.store = {&ops, "memory"}, .log = {fuzz_sign_all(data, size), size, size}};
    struct tier_state state = make_segment(&self, data[size - 1] == 0);
    struct tier_cut cut = {.cut_ms = 1};
    struct tier_access access;
    check_verification(&self, &state.head);
    check_group_offsets(&self, state);
    check_committed(&self, state);
    check_end(&self, state,
              &(struct plog_how){.disk = disk_begin(1), .logger = &silent, .dir = "/t-0", .config = &config});
    disk_end();
    tier_access_init(&access, &self.store, &(struct tier_place){0}, &state);
    if (tier_plan_cut(&access, &cut) == OK && cut.tail.head.sequence) {
        struct tier_tail tail = {.kept = cut.kept, .cut_ms = cut.cut_ms, .leader_epoch = INT32_MAX};
        struct plog_how how = {.disk = disk_begin(1), .logger = &silent, .dir = "/t-0", .config = &config};
        struct plog *log;
        verify(plog_open(&how, &log) == OK);
        verify(tier_copy_tail(&access, &tail, log) != OK ||
               producers_first_unstable(&log->producers) == INT64_MAX);
        plog_close(log);
        disk_end();
    }
    tier_cut_free(&cut);
    tier_access_free(&access);
    buf_free(&self.log);
    buf_free(&self.index);
}
