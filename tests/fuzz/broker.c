/* broker.c - what brokers write for themselves and each other, and what operators and consumers write; see
 * fuzz.h. */
#include "broker/base/config/config_review.h"
#include "broker/coordinators/group/group.h"
#include "broker/coordinators/share/ledger.h"
#include "broker/coordinators/txn/txn.h"
#include "broker/core/cluster/replay.h"
#include "broker/node/node.h"
#include "common/duration.h"
#include "common/encoding.h"
#include "common/pattern.h"
#include "common/providers.h"
#include "tests/fuzz/fuzz.h"
#include "tests/unit/disk.h"

/* ---- a world in which nothing happens ---- */

static int64_t no_time(struct env *env)
{
    (void)env;
    return 1000000;
}

static void no_chance(struct env *env, void *data, size_t size)
{
    (void)env;
    memset(data, 7, size);
}

static const struct env_ops still = {.now_ms = no_time, .wall_ms = no_time, .random = no_chance};

/* A piece with its length in front; the rest when there is not so much. */
static struct bytes take_piece(struct cursor *in)
{
    size_t size = cursor_u8(in), left = cursor_left(in);
    size = size < left ? size : left;
    return (struct bytes){cursor_take(in, size), (int32_t)size};
}

/* ---- metadata ---- */

static void apply(void *image, const struct meta_record *record)
{
    struct buf first = {0}, second = {0};
    struct arena arena = {0};
    struct meta_record again;
    meta_encode(record, &first);
    verify(meta_decode(first.data, first.size, &arena, &again) == OK);
    meta_encode(&again, &second);
    verify(first.size == second.size && memcmp(first.data, second.data, first.size) == 0);
    image_apply(image, record);
    buf_free(&first);
    buf_free(&second);
    arena_free(&arena);
}

void fuzz_metadata(const uint8_t *data, size_t size)
{
    struct cursor in = cursor_of(data, size);
    struct image *image = image_new();
    while (cursor_left(&in) > 0) {
        struct bytes piece = take_piece(&in);
        struct batch_writer writer = {0};
        struct batch_meta meta = BATCH_META_NONE;
        struct buf bytes = {0};
        struct record_batch batch;
        batch_add(&writer, &(struct record_data){.key = {NULL, -1}, .value = piece});
        batch_finish(&writer, &meta, &bytes);
        verify(batch_view(bytes.data, bytes.size, &batch) == OK);
        enum err err = quorum_replay(image, &batch, apply, image);
        verify(err == OK || err == ERR_CORRUPT || err == ERR_UNSUPPORTED);
        buf_free(&writer.records);
        buf_free(&bytes);
    }
    /* A snapshot of it makes the same again. */
    struct image *copy = image_new();
    image_each_record(image, apply, copy);
    verify(copy->topics.count == image->topics.count && copy->partition_count == image->partition_count);
    verify(copy->tokens.count == image->tokens.count);
    image_free(copy);
    image_free(image);
}

void fuzz_quorum_state(const uint8_t *data, size_t size)
{
    struct disk *disk = disk_begin(1);
    struct env env = {.ops = &still, .disk = disk};
    struct runtime runtime = {.env = &env};
    struct quorum *quorum = &(struct quorum){.runtime = &runtime};
    struct raft_durable durable = {0};
    struct file *file;
    quorum->dir = mem_copy_text("/", 1);
    for (int32_t id = 1; id <= 3; id++)
        vec_push(&quorum->raft.voters, ((struct raft_voter){.id = id}));
    verify(disk->ops->open(disk, "/quorum-state", FILE_CREATE, &file) == OK);
    verify(file->ops->write(file, 0, data, size) == OK);
    file_unref(file);
    if (!quorum_load_state(quorum, &durable))
        verify(durable.epoch >= 0 && durable.leader_id >= -1 && durable.voted_id >= -1 &&
               quorum->saved_flush >= 0);
    vec_free(&quorum->raft.voters);
    mem_free(quorum->dir);
    disk_end();
}

/* ---- groups, transactions and ledgers of share groups ---- */

/* What members said of themselves when they joined is read only now. */
static void look_at_groups(struct groups *groups)
{
    struct group *group;
    group_kind.loaded(groups);
    for (size_t at = 0; map_next(&groups->by_id, &at, &group);) {
        verify(group_state(group) != NULL);
        struct read_topics read = {0};
        group_add_topics(group, &read);
        map_free(&read.names);
    }
}

void fuzz_coordinator(const uint8_t *data, size_t size)
{
    struct cursor in = cursor_of(data, size);
    uint8_t which = cursor_u8(&in);
    const struct coordinator_kind *kind = which & 1 ? &txn_kind : which & 2 ? &share_kind : &group_kind;
    struct env env = {.ops = &still};
    struct timers timers = {0};
    struct config config = {0};
    struct logger logger = {0};
    struct image *image = image_new();
    struct settings settings = {&config, image, 1};
    static struct replicas replicas; /* For its clock. */
    replicas.env = &env;
    struct coordinators coordinators = {
        .env = &env, .replicas = &replicas, .timers = &timers, .logger = &logger, .settings = &settings};
    struct partition partition = {.isr.high_watermark = which >> 2};
    struct shard shard = {
        .coordinators = &coordinators, .partition = &partition, .kind = kind, .loading = true};
    shard.state = kind->create(&shard);
    struct record_batch batch = {.producer_id = -1, .size = 1000};
    for (int64_t offset = 0; cursor_left(&in) > 0; offset++) {
        uint8_t how = cursor_u8(&in);
        struct bytes key = take_piece(&in), value = take_piece(&in);
        if (how & 1)
            value = (struct bytes){NULL, -1};
        batch.producer_id = how & 2 ? how >> 4 : -1;
        batch.attributes = how & 2 ? BATCH_TRANSACTIONAL : 0;
        batch.base_offset = offset;
        if ((how & 12) == 12 && kind->on_marker)
            kind->on_marker(shard.state, how >> 4, 0, how & 1);
        else
            kind->replay(shard.state, &(struct record){.offset = offset, .key = key, .value = value}, &batch);
    }
    if (kind == &group_kind)
        look_at_groups(shard.state);
    kind->destroy(&shard, shard.state);
    matches_free(&coordinators);
    vec_free(&timers.heap);
    image_free(image);
}

/* ---- texts ---- */

void fuzz_pattern(const uint8_t *data, size_t size)
{
    struct cursor in = cursor_of(data, size);
    struct bytes text = take_piece(&in);
    struct buf why = {0};
    struct pattern *pattern = pattern_new((struct str){(const char *)text.data, text.size}, &why);
    verify(pattern || why.size > 0);
    while (pattern && cursor_left(&in) > 0) {
        struct bytes name = take_piece(&in);
        pattern_matches(pattern, (struct str){(const char *)name.data, name.size});
    }
    pattern_free(pattern);
    buf_free(&why);
}

/* Some have a language of their own. */
static void use_settings(const struct config *config)
{
    struct roles roles = roles_parse(config);
    struct listeners listeners;
    struct admin_listeners admin;
    struct quorum_server servers[QUORUM_SERVERS_MAX];
    struct buf why = {0};
    int count;
    verify(!config_text(config, "log.dirs") || config_int(config, "node.id") >= -1);
    verify(!listeners_parse(config, roles, &listeners, &why) || why.size > 0);
    why.size = 0;
    verify(!admin_listeners_parse(config, &admin, &why) || why.size > 0);
    why.size = 0;
    verify(!quorum_servers_parse(config, servers, &count, &why) || why.size > 0);
    buf_free(&why);
}

#define SECRET "hush-4711"

static struct str provided; /* Each file holds the input, behind a secret. */

static const char *any_variable(const char *name)
{
    return *name == 'S' ? SECRET : *name == 'N' ? NULL : name + 1;
}

static const char *any_path(const char *path, struct arena *arena, struct buf *why)
{
    if (*path == '/')
        return arena_str(arena, str_of(path)).data;
    buf_printf(why, "not there");
    return NULL;
}

static bool any_file(const char *path, struct buf *text, struct buf *why)
{
    (void)why;
    if (strchr(path, '0')) /* An empty one. */
        return true;
    buf_printf(text, "s=" SECRET "\n");
    buf_put(text, provided.data, (size_t)provided.size);
    return true;
}

/* A complaint has the secret only from who wrote it into the settings himself. */
static void look_up(struct str text)
{
    struct draft draft = {0};
    struct config config = {0};
    struct buf why = {0};
    bool written = false;
    provided = text;
    draft_add_file(&draft, "f", text);
    for (size_t i = 0; i < draft.lines.count; i++) {
        const struct draft_line *line = &draft.lines.items[i];
        written |=
            strstr(line->name.data, SECRET) || strstr(line->value.data, SECRET) || str_has_nul(line->value);
    }
    enum err err =
        providers_settle(&draft, &(struct provider_world){any_variable, any_path, any_file}, &config, &why);
    verify((err != OK) == (why.size > 0));
    buf_put_u8(&why, 0);
    verify(written || !strstr((char *)why.data, SECRET));
    struct config_review review;
    config_review_init(&review, &config);
    for (size_t i = 0; i < review.findings.count; i++)
        verify(written || !strstr(review.findings.items[i].reason, SECRET));
    config_review_deinit(&review);
    why.size = 0;
    verify((encoding_check(text, &why) != OK) == (why.size > 0));
    draft_free(&draft);
    config_free(&config);
    buf_free(&why);
}

void fuzz_properties(const uint8_t *data, size_t size)
{
    struct config config = {0};
    struct buf why = {0};
    char name[64];
    int64_t ms;
    enum err err = config_parse(&config, (struct str){(const char *)data, (int32_t)size}, &why);
    verify(err == OK || why.size > 0);
    if (!err)
        use_settings(&config);
    char *text = mem_copy_text((const char *)data, size);
    config_env_name(text, name, sizeof name);
    duration_parse(text, &ms);
    look_up((struct str){text, (int32_t)size});
    mem_free(text);
    config_free(&config);
    buf_free(&why);
}
