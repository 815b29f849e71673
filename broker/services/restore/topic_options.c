/* topic_options.c - --topic-config and --ignore-topic; see plan.h. */
#include "broker/base/metadata/deleted_topics.h"
#include "broker/base/metadata/registry_topic.h"
#include "broker/core/controller/controller.h"
#include "broker/services/restore/plan.h"

static bool check_topic(struct restore *restore, const struct image *source, const char *flag,
                        struct str name)
{
    if (!image_any_topic(source, name))
        findings_refuse(restore->findings, "%s: the backup has no topic %.*s", flag, STR_ARG(name));
    else if (topic_is_internal(name) || topic_is_registry_managed(source, name))
        findings_refuse(restore->findings, "%s: %.*s is an internal topic", flag, STR_ARG(name));
    else
        return true;
    return false;
}

/* The controller has to act on a change of these, or to check it against the other nodes. */
static bool needs_controller(const struct image *source, const struct topic_change *change)
{
    bool compacts_tiered = strcmp(change->key, "cleanup.policy") == 0 && strstr(change->value, "compact") &&
                           image_is_tiered(source, str_of(change->topic));
    return compacts_tiered || strncmp(change->key, "remote.", strlen("remote.")) == 0 ||
           strstr(change->key, "schema") || strstr(change->key, "subject");
}

static void check_change(struct restore *restore, const struct image *source,
                         const struct topic_change *change)
{
    struct buf why = {0};
    if (!check_topic(restore, source, "--topic-config", str_of(change->topic)))
        return;

    if (!topic_option(str_of(change->key)))
        findings_refuse(restore->findings, "--topic-config: %s is no topic config", change->key);
    else if (controller_check_topic_config(str_of(change->key), str_of(change->value), &why))
        findings_refuse(restore->findings, "--topic-config: %.*s", BUF_ARG(why));
    else if (needs_controller(source, change))
        findings_refuse(restore->findings, "--topic-config cannot change %s of %s. Set it after the start",
                        change->key, change->topic);
    buf_free(&why);
}

bool restore_topics_check(struct restore *restore, const struct image *source)
{
    const struct restore_options *options = &restore->options;
    const void *unused;
    struct str name;

    for (size_t at = 0; map_next_key(&options->ignored_topics, &at, &name, &unused);)
        check_topic(restore, source, "--ignore-topic", name);
    for (size_t i = 0; i < options->topic_configs.count; i++)
        check_change(restore, source, &options->topic_configs.items[i]);
    return restore->findings->refusals.count == 0;
}

void restore_topics_change(const struct restore *restore, struct restore_draft *draft)
{
    for (size_t i = 0; i < restore->options.topic_configs.count; i++) {
        const struct topic_change *change = &restore->options.topic_configs.items[i];
        restore_image_set(draft->image, RESOURCE_TOPIC, change->topic, change->key, change->value);
        findings_differ(&draft->findings, "topic %s gets %s=%s", change->topic, change->key, change->value);
    }
}

/* A plan has no other record of the flag than the cut's note. */
static bool plan_ignores(const struct restore_plan *plan, struct str name)
{
    const finding_list *notes = &plan->metadata.findings.differences;
    const struct topic *topic = image_any_topic(plan->metadata.image, name);
    bool ignores = topic && !image_is_uploaded(plan->metadata.image, topic);
    struct buf start = {0};

    buf_printf(&start, "topic %.*s " CUT_IGNORED, STR_ARG(name));
    for (size_t i = 0; i < notes->count; i++)
        ignores |= strncmp(notes->items[i], (const char *)start.data, start.size) == 0;
    buf_free(&start);
    return ignores;
}

bool restore_topics_fit_plan(const struct restore *restore)
{
    const struct restore_options *options = &restore->options;
    const void *unused;
    struct str name;
    bool fits = true;

    for (size_t at = 0; map_next_key(&options->ignored_topics, &at, &name, &unused);)
        fits &= plan_ignores(&restore->plan, name);
    for (size_t i = 0; i < options->topic_configs.count; i++) {
        const struct topic_change *change = &options->topic_configs.items[i];
        const char *value =
            image_config(restore->plan.metadata.image, RESOURCE_TOPIC, str_of(change->topic), change->key);
        fits &= value && strcmp(value, change->value) == 0;
    }
    return fits;
}
