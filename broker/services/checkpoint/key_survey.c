/* key_survey.c - see key_survey.h. */
#include "broker/services/checkpoint/key_survey.h"

#include "broker/services/checkpoint/encryption.h"
#include "storage/tier.h"

struct listing {
    key_survey *survey;
    const char *prefix;
};

/* Keys are listed broker by broker, oldest first. */
static bool note_metadata(void *context, const struct store_object *object)
{
    const struct listing *listing = context;
    key_survey *survey = listing->survey;
    struct checkpoint_name name;
    if (!checkpoint_key_parse(listing->prefix, object->key, &name) || name.kind != CHECKPOINT_METADATA)
        return true;

    if (survey->count && vec_last(survey).name.broker_id == name.broker_id)
        survey->count--;
    vec_push(survey, ((struct surveyed_key){.name = name}));
    return true;
}

enum err key_survey_read(key_survey *survey, struct store *store, const char *prefix, struct buf *why)
{
    char key[STORE_KEY_MAX];
    survey->count = 0;
    enum err err = store->ops->list(store, prefix, "", note_metadata, &(struct listing){survey, prefix}, why);

    for (size_t i = 0; !err && i < survey->count; i++) {
        struct surveyed_key *one = &survey->items[i];
        checkpoint_key(prefix, &one->name, key);
        err = store->ops->get(store, key, 0, &(struct iovec){one->start, sizeof one->start}, 1, why);

        /* A restore passes such an object too. */
        if (tier_is_loss(err)) {
            memset(one->start, 0, sizeof one->start);
            why->size = 0;
            err = OK;
        }
    }
    return err;
}

void key_survey_judge(const key_survey *survey, const struct image *image, const struct config *config,
                      struct buf *problem)
{
    problem->size = 0;
    for (size_t i = 0; !problem->size && i < survey->count; i++) {
        const struct surveyed_key *one = &survey->items[i];
        if (!image_broker(image, one->name.broker_id) ||
            !encryption_needs_other_key(&encrypted_checkpoint, config, one->start, sizeof one->start))
            continue;

        buf_printf(
            problem,
            "broker %d encrypts its checkpoints with a key that this broker lacks, so a restore with this "
            "broker's config may fail. Give all brokers the same " ENCRYPTION_KEY
            ", and list any other in " ENCRYPTION_OLD_KEYS,
            one->name.broker_id);
        buf_put_u8(problem, 0);
    }
}
