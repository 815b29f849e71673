/* selection.c - see selection.h. */
#include "broker/services/mirror/selection.h"

#include "broker/base/metadata/mirror_settings.h"
#include "broker/base/metadata/settings.h"

static struct pattern *compile(const char *text)
{
    struct buf why = {0}; /* The controller has checked the text. */
    struct pattern *pattern = *text ? pattern_new(str_of(text), &why) : NULL;

    buf_free(&why);
    return pattern;
}

static bool is_open_ended(const char *expression)
{
    size_t size = strlen(expression);

    return text_ends_with(expression, ".*") && (size == 2 || expression[size - 3] != '\\') &&
           !strchr(expression, '|') && !strstr(expression, "(?") && !strstr(expression, "\\Q") &&
           !strchr(expression, '$');
}

void selection_set(struct selection *selection, const struct config_set *mirror)
{
    const char *include = mirror_setting(mirror, "mirror.topics.include");
    const char *exclude = mirror_setting(mirror, "mirror.topics.exclude");
    const char *groups = mirror_setting(mirror, "mirror.groups.include");

    selection_free(selection);
    *selection = (struct selection){.include = compile(include),
                                    .exclude = compile(exclude),
                                    .groups = compile(groups),
                                    .open_ended_topics = is_open_ended(include) && !*exclude,
                                    .open_ended_groups = is_open_ended(groups),
                                    .all_groups = strcmp(groups, ".*") == 0};
}

void selection_free(struct selection *selection)
{
    pattern_free(selection->include);
    pattern_free(selection->exclude);
    pattern_free(selection->groups);
    *selection = (struct selection){0};
}

bool selection_has_topic(const struct selection *selection, struct str name)
{
    if (topic_is_internal(name) || str_is(name, "__remote_log_metadata") || str_is(name, METADATA_TOPIC))
        return false;

    return selection->include && pattern_matches(selection->include, name) &&
           !(selection->exclude && pattern_matches(selection->exclude, name));
}

bool selection_has_group(const struct selection *selection, struct str id)
{
    return selection->groups && pattern_matches(selection->groups, id);
}
