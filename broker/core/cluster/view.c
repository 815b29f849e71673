/* view.c - see view.h. */
#include "broker/core/cluster/view.h"

#include <stdio.h>

static struct str name_of(const struct cluster_view *view, char id[16])
{
    return (struct str){id, snprintf(id, 16, "%d", view->runtime->id)};
}

const struct map *node_own_settings(const struct cluster_view *view, const struct image *image)
{
    char id[16];
    const struct config_set *own = image_config_set(image, RESOURCE_BROKER, name_of(view, id));
    return own ? &own->values : NULL;
}

bool view_is_own_name(const struct cluster_view *view, struct str name)
{
    char id[16];
    return str_eq(name, name_of(view, id));
}

enum err view_read_config(struct cluster_view *view, struct buf *why)
{
    enum err err = listeners_parse(view->runtime->config, view->runtime->roles, &view->listeners, why);
    if (!err)
        err = acl_rules_init(&view->acl_rules,
                             str_of(config_text(view->runtime->config, "authorizer.class.name")),
                             str_of(config_text(view->runtime->config, "super.users")),
                             config_bool(view->runtime->config, "allow.everyone.if.no.acl.found"), why);
    for (int i = 0; !err && i < view->listeners.count; i++)
        if (!*view->listeners.list[i].advertised && !*view->host_name)
            view->runtime->env->ops->host_name(view->runtime->env, view->host_name, sizeof view->host_name);
    return err;
}

void view_init(struct cluster_view *view, struct runtime *runtime)
{
    view->runtime = runtime;
    view->image = image_new();
    view->settings = (struct settings){runtime->config, view->image, runtime->id};
}

void view_free(struct cluster_view *view)
{
    image_free(view->image);
    if (view->logged_access)
        image_free(view->logged_access);
    acl_rules_free(&view->acl_rules);
}
