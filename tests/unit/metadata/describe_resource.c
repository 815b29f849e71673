/* describe_resource.c - see describe.h. */
#include "broker/base/metadata/deleted_topics.h"
#include "broker/base/metadata/levels.h"
#include "broker/base/metadata/resources.h"
#include "broker/services/checkpoint/changes.h"
#include "broker/services/checkpoint/secrets.h"
#include "tests/unit/metadata/describe.h"

/* A plain config, and those for which some type has an exception. The image has broker 1. */
static const struct {
    const char *name, *key;
} SAMPLES[] = {
    {"t", "retention.ms"},
    {"1", "log.retention.ms"},
    {"2", "log.retention.ms"},
    {"schema-registry", "floor"},
    {"t", DELETED_KEY_HAD "u"},
    {"t", "ssl.client.auth"},
    {"t", "ssl.key.password"},
    {"t", "listeners"},
    {"t", "listener.name.a.max.connections"},
    {"t", "max.connections.per.ip.overrides"},
    {"t", "clock.confirmed.ms"},
    {"t", "authorizer.class.name"},
    {"t", "super.users"},
    {"t", "allow.everyone.if.no.acl.found"},
    {"", "salts"},
    {"", "default"},
    {"", "since.ms"},
    {"", "point"},
    {"", "broker.1"},
};

static struct meta_record sample(int32_t type, size_t index)
{
    return (struct meta_record){
        .type = META_CONFIG,
        .config = {type, str_of(SAMPLES[index].name), str_of(SAMPLES[index].key), STR("1")}};
}

static void set_level(struct image *image, int32_t level)
{
    image_apply(image, &(struct meta_record){.type = META_FEATURE, .feature = {STR(CAIRN_FEATURE), level}});
}

/* It has the topic "t", broker 1, and the first sample. */
static struct image *image_with(int32_t type)
{
    struct image *image = image_new();
    const struct meta_record record = sample(type, 0);

    set_level(image, CAIRN_JOURNAL);
    image_apply(image, &(struct meta_record){.type = META_BROKER, .broker.id = 1});
    image_apply(image, &(struct meta_record){.type = META_TOPIC, .topic = {{{1}}, STR("t")}});
    image_apply(image, &record);
    return image;
}

static bool is_omitted(const struct image *image, const struct meta_record *record)
{
    struct arena arena = {0};
    struct meta_record stored = *record;
    struct image *with_it = image_clone(image);
    image_apply(with_it, record);

    bool is_kept =
        secrets_omit(with_it, false, &arena, &stored) && str_eq(stored.config.key, record->config.key);
    image_free(with_it);
    arena_free(&arena);
    return !is_kept;
}

static bool restore_drops(const struct image *image, const struct meta_record *record)
{
    const struct resource_key config = {image, record->config.name, record->config.key};
    return resource_row(record->config.type).restore_drops(config);
}

static bool stays_newest(const struct image *image, const struct meta_record *record)
{
    const struct resource_key config = {image, record->config.name, record->config.key};
    return resource_row(record->config.type).stays_newest(config);
}

/* One character for each sample: 'y' if the test holds. */
static void put_samples(int32_t type, const char *title,
                        bool (*test)(const struct image *image, const struct meta_record *record),
                        struct buf *out)
{
    struct image *image = image_with(type);

    buf_printf(out, " %s=", title);
    for (size_t i = 0; i < countof(SAMPLES); i++) {
        const struct meta_record record = sample(type, i);
        buf_put_u8(out, test(image, &record) ? 'y' : '.');
    }
    image_free(image);
}

static void put_topic_changes(int32_t type, struct buf *out)
{
    struct image *renamed = image_with(type);
    struct image *deleted = image_with(type);
    image_apply(renamed, &(struct meta_record){.type = META_TOPIC_RENAMED, .topic = {{{1}}, STR("u")}});
    image_apply(deleted, &(struct meta_record){.type = META_TOPIC_GONE, .topic.id = {{1}}});

    buf_printf(out, "renamed=%d deleted=%d", image_config_set(renamed, type, STR("u")) != NULL,
               image_config_set(deleted, type, STR("t")) == NULL);
    image_free(renamed);
    image_free(deleted);
}

/* Does a checkpoint count a new record as a change that a request has made? */
static void put_change(int32_t type, struct buf *out)
{
    struct image *image = image_with(type);
    struct checkpoint_changes changes = {0};
    const struct meta_record record = sample(type, 1);

    checkpoint_changes_compare(&changes, 1, image);
    image_apply(image, &record);
    checkpoint_changes_compare(&changes, 2, image);

    buf_printf(out, " requests=%zu", changes.sequences.count - 1);
    vec_free(&changes.sequences);
    image_free(image);
}

static void put_downgrade(int32_t type, struct buf *out)
{
    struct image *image = image_with(type);
    int32_t level = CAIRN_JOURNAL;

    buf_printf(out, " needs=%d", image_level_of_resources(image));
    while (level >= 0 && image_config_set(image, type, STR("t")))
        if (--level >= 0)
            set_level(image, level);

    buf_printf(out, " dropped_below=%d", level + 1);
    image_free(image);
}

void describe_resource(int32_t type, struct buf *out)
{
    static const char *const EXPORTS[] = {
        [EXPORT_REFUSED] = "refused", [EXPORT_NOTHING] = "nothing", [EXPORT_CONFIG] = "config",
        [EXPORT_QUOTA] = "quota",     [EXPORT_SCRAM] = "scram",     [EXPORT_WARNING] = "warning"};

    put_topic_changes(type, out);
    put_change(type, out);
    put_downgrade(type, out);
    put_samples(type, "secret", is_omitted, out);
    put_samples(type, "restore_drops", restore_drops, out);
    put_samples(type, "stays_newest", stays_newest, out);
    buf_printf(out, " export=%s", EXPORTS[resource_row(type).export]);
}
