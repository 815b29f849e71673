/* mirrors.c - AlterMirror: create, alter, pause, resume, promote and delete; see mirrors.h. */
#include "broker/core/controller/policies/mirrors.h"

#include "broker/base/metadata/levels.h"
#include "broker/base/metadata/mirror_settings.h"
#include "common/minmax.h"
#include "protocol/kafka_error.h"

struct alteration {
    struct controller *controller;
    const struct alter_mirror_request *request;
    struct alter_mirror_response *response;
    struct arena *arena;
};

typedef VEC(struct str) name_list;

static int16_t refuse(const struct alteration *self, int16_t error, struct str why)
{
    self->response->error_message = why;
    return error;
}

static void set_own(const struct alteration *self, struct str key, struct str value)
{
    controller_update_config(self->controller, RESOURCE_MIRROR, self->request->name, key, value);
}

static void set_state(const struct alteration *self, enum mirror_state state)
{
    set_own(self, STR(MIRROR_KEY_STATE), str_of(mirror_state_name(state)));
}

/* Copied, because deciding changes the image. */
static name_list topics_of(const struct alteration *self)
{
    name_list names = {0};
    const struct topic *topic;
    for (size_t at = 0; (topic = image_next_mirrored(self->controller->image, self->request->name, &at));)
        vec_push(&names, arena_str(self->arena, str_of(topic->name)));
    return names;
}

/* ---- settings ---- */

/* As it will be after the request; null: unset. */
static struct str setting_after(const struct alteration *self, const char *name)
{
    struct str value =
        str_of(image_config(self->controller->image, RESOURCE_MIRROR, self->request->name, name));
    for (int32_t i = 0; i < self->request->configs.count; i++)
        if (str_is(self->request->configs.items[i].name, name))
            value = self->request->configs.items[i].value;
    return value;
}

static bool has_setting_with(const struct alteration *self, const char *prefix)
{
    for (size_t i = 0; i < mirror_option_count; i++)
        if (strncmp(mirror_options[i].name, prefix, strlen(prefix)) == 0 &&
            setting_after(self, mirror_options[i].name).size >= 0)
            return true;
    return false;
}

/* NULL: they fit together. */
static const char *find_conflict(const struct alteration *self)
{
    struct str protocol = setting_after(self, "security.protocol");
    bool both = str_is_any_case(protocol, "SASL_SSL");
    bool sasl = both || str_is_any_case(protocol, "SASL_PLAINTEXT");
    bool tls = both || str_is_any_case(protocol, "SSL");
    if (setting_after(self, "bootstrap.servers").size < 0)
        return "bootstrap.servers must name a broker of the source cluster";
    if (sasl &&
        (setting_after(self, "sasl.mechanism").size < 0 || setting_after(self, "sasl.jaas.config").size < 0))
        return "this security.protocol needs sasl.mechanism and sasl.jaas.config";
    if (!sasl && has_setting_with(self, "sasl."))
        return "the sasl.* settings need security.protocol=SASL_SSL or SASL_PLAINTEXT";
    if (!tls && has_setting_with(self, "ssl."))
        return "the ssl.* settings need security.protocol=SSL or SASL_SSL";
    if ((setting_after(self, "ssl.keystore.key").size < 0) !=
        (setting_after(self, "ssl.keystore.certificate.chain").size < 0))
        return "ssl.keystore.key and ssl.keystore.certificate.chain must be set together";
    if (setting_after(self, "topic.config.sync.enable").size >= 0 &&
        !brokers_support_level(self->controller->image, CAIRN_SAFEGUARDS))
        return "some brokers do not know topic.config.sync.enable; finish the rolling upgrade first";
    return NULL;
}

/* Otherwise whoever may alter the cluster could have the stored password sent to a server of their own. */
static bool redirects_secret(const struct alteration *self)
{
    bool connection = false, login = false;
    const struct config_set *mirror = image_mirror(self->controller->image, self->request->name);
    for (int32_t i = 0; mirror && i < self->request->configs.count; i++) {
        const struct alter_mirror_request_config *config = &self->request->configs.items[i];
        const struct mirror_option *option = mirror_option(config->name);
        login |= option->type == MIRROR_JAAS;
        connection |=
            option->connection && !str_is(config->value, map_get_str(&mirror->values, config->name));
    }
    return connection && !login && mirror_setting(mirror, "sasl.jaas.config");
}

static int16_t check_settings(const struct alteration *self)
{
    struct buf why = {0};
    if (self->request->configs.count > 2 * (int32_t)mirror_option_count)
        return refuse(self, KE_INVALID_REQUEST, STR("Too many mirror settings."));
    for (int32_t i = 0; i < self->request->configs.count && !why.size; i++) {
        const struct alter_mirror_request_config *config = &self->request->configs.items[i];
        const struct mirror_option *option = mirror_option(config->name);
        if (!option)
            buf_printf(&why, "a mirror has no setting %.*s; `cairn mirror explain` lists them",
                       min_of(config->name.size, 200), config->name.data);
        else if (config->value.size >= 0)
            mirror_option_check(option, config->value, &why);
    }
    const char *conflict = why.size ? NULL : find_conflict(self);
    if (conflict)
        buf_printf(&why, "%s", conflict);
    if (!why.size && redirects_secret(self))
        buf_printf(&why, "to change how the mirror connects, give sasl.jaas.config again");
    bool good = why.size == 0;
    if (!good)
        self->response->error_message =
            arena_str(self->arena, (struct str){(char *)why.data, (int32_t)why.size});
    buf_free(&why);
    return good ? KE_NONE : KE_INVALID_CONFIG;
}

static void set_settings(const struct alteration *self)
{
    for (int32_t i = 0; i < self->request->configs.count; i++)
        set_own(self, self->request->configs.items[i].name, self->request->configs.items[i].value);
    set_own(self, STR(MIRROR_KEY_REVISION),
            arena_printf(self->arena, "%lld", (long long)self->controller->image->next_offset));
}

/* ---- the actions ---- */

static int16_t raise_level(const struct alteration *self, struct voter_ids voters)
{
    if (image_feature(self->controller->image, CAIRN_FEATURE) >= CAIRN_MIRRORS)
        return KE_NONE;
    struct update_features_request_feature_update update = {
        .feature = STR(CAIRN_FEATURE), .max_version_level = CAIRN_MIRRORS, .upgrade_type = 1};
    struct update_features_request request = {.feature_updates = {&update, 1}};
    struct update_features_response response = {0};
    controller_update_features(self->controller, voters, &request, 1, self->arena, &response);
    if (!response.error_code)
        return KE_NONE;
    return refuse(self, KE_UNSUPPORTED_VERSION,
                  arena_printf(self->arena,
                               "Mirrors need " CAIRN_FEATURE " %d on all nodes; finish the rolling upgrade "
                               "first. %.*s",
                               CAIRN_MIRRORS, STR_ARG(response.error_message)));
}

static int16_t create(const struct alteration *self, struct voter_ids voters)
{
    struct str name = self->request->name;
    char id[UUID_TEXT];
    if (name.size > MIRROR_NAME_MAX || topic_name_fault(name))
        return refuse(
            self, KE_INVALID_REQUEST,
            arena_printf(self->arena,
                         "A mirror's name must have 1 to %d ASCII letters, digits, '.', '_' or '-'.",
                         MIRROR_NAME_MAX));
    if (image_mirror(self->controller->image, name))
        return refuse(self, KE_DUPLICATE_RESOURCE,
                      arena_printf(self->arena, "Mirror '%.*s' already exists.", STR_ARG(name)));
    if (self->controller->image->mirror_count >= MIRRORS_MAX)
        return refuse(self, KE_POLICY_VIOLATION,
                      arena_printf(self->arena, "A cluster can have at most %d mirrors.", MIRRORS_MAX));
    int16_t error = check_settings(self);
    if (!error)
        error = raise_level(self, voters);
    if (error)
        return error;
    set_own(self, STR(MIRROR_KEY_ID), str_of(uuid_print(controller_new_id(self->controller), id)));
    set_settings(self);
    set_state(self, MIRROR_MIRRORING);
    return KE_NONE;
}

static int16_t pause_or_resume(const struct alteration *self, const struct config_set *mirror, bool pause)
{
    if (mirror_state(mirror) != MIRROR_STOPPED)
        set_state(self, pause ? MIRROR_PAUSED : MIRROR_MIRRORING);
    else if (pause)
        return refuse(self, KE_INVALID_REQUEST, STR("The mirror was promoted and cannot be paused."));
    name_list topics = pause ? (name_list){0} : topics_of(self);
    for (size_t i = 0; i < topics.count; i++)
        controller_remove_configs(self->controller, RESOURCE_MIRROR_TOPIC, topics.items[i], "failed.");
    vec_free(&topics);
    return KE_NONE;
}

static void promote_topic(const struct alteration *self, struct str name)
{
    struct mirrored_topic topic = image_mirrored_topic(self->controller->image, name);
    if (topic.promoted_epoch) /* A detached one can still be forced: the source may have died since. */
        return;
    controller_update_config(self->controller, RESOURCE_MIRROR_TOPIC, name, STR(MIRRORED_KEY_PROMOTE),
                             self->request->force || topic.forced ? STR("forced") : STR("planned"));
    /* The last request counts, so that a promotion can go on where the source refuses the ACL. */
    controller_update_config(self->controller, RESOURCE_MIRROR_TOPIC, name, STR(MIRRORED_KEY_DENY),
                             self->request->deny_writes ? STR("true") : STR_NULL);
}

/* Without topics it promotes all, and the mirror takes no new ones. */
static int16_t promote(const struct alteration *self, const struct config_set *mirror)
{
    const struct alter_mirror_request *request = self->request;
    for (int32_t i = 0; i < request->topics.count; i++) {
        struct str name = request->topics.items[i];
        if (!image_topic(self->controller->image, name) ||
            !str_is(request->name, image_mirrored_topic(self->controller->image, name).mirror))
            return refuse(self, KE_UNKNOWN_TOPIC_OR_PARTITION,
                          arena_printf(self->arena, "Mirror '%.*s' has no topic '%.*s'.",
                                       STR_ARG(request->name), min_of(name.size, TOPIC_NAME_MAX), name.data));
    }
    if (mirror_state(mirror) == MIRROR_PAUSED && !request->force)
        return refuse(self, KE_INVALID_REQUEST,
                      STR("The mirror is paused, so it cannot reach the end of the source. Resume it, or "
                          "promote with --force."));
    self->response->topics.items = request->topics.items;
    self->response->topics.count = request->topics.count;
    if (request->topics.count <= 0) {
        name_list all = topics_of(self);
        self->response->topics.items = arena_alloc(self->arena, all.count * sizeof(struct str));
        self->response->topics.count = (int32_t)all.count;
        for (size_t i = 0; i < all.count; i++)
            self->response->topics.items[i] = all.items[i];
        vec_free(&all);
        set_state(self, MIRROR_STOPPED);
    }
    for (int32_t i = 0; i < self->response->topics.count; i++)
        promote_topic(self, self->response->topics.items[i]);
    return KE_NONE;
}

/* Its topics and the ACLs that it made stay. */
static int16_t remove_mirror(const struct alteration *self)
{
    name_list topics = topics_of(self);
    int16_t error = KE_NONE;
    for (size_t i = 0; i < topics.count && !error; i++)
        if (!image_mirrored_topic(self->controller->image, topics.items[i]).promoted_epoch)
            error =
                refuse(self, KE_POLICY_VIOLATION,
                       arena_printf(self->arena,
                                    "Topic '%.*s' is still mirrored. Promote the mirror's topics, or pause "
                                    "it and delete them.",
                                    STR_ARG(topics.items[i])));
    for (size_t i = 0; i < topics.count && !error; i++)
        controller_set_config(self->controller, RESOURCE_MIRROR_TOPIC, topics.items[i],
                              STR(MIRRORED_KEY_MIRROR), STR_NULL);
    vec_free(&topics);
    if (!error) {
        controller_remove_configs(self->controller, RESOURCE_MIRROR_ACL, self->request->name, "");
        controller_remove_configs(self->controller, RESOURCE_MIRROR, self->request->name, "");
    }
    return error;
}

static int16_t alter(const struct alteration *self, struct voter_ids voters)
{
    const struct alter_mirror_request *request = self->request;
    const struct config_set *mirror = image_mirror(self->controller->image, request->name);
    int16_t error;
    if (request->action == MIRROR_CREATE)
        return create(self, voters);
    if (!mirror)
        return refuse(self, KE_RESOURCE_NOT_FOUND, STR("There is no mirror of this name."));
    switch (request->action) {
    case MIRROR_ALTER:
        error = check_settings(self);
        if (!error)
            set_settings(self);
        return error;
    case MIRROR_PAUSE:
    case MIRROR_RESUME: return pause_or_resume(self, mirror, request->action == MIRROR_PAUSE);
    case MIRROR_PROMOTE: return promote(self, mirror);
    case MIRROR_DELETE: return remove_mirror(self);
    default: return refuse(self, KE_INVALID_REQUEST, STR("Unknown action."));
    }
}

void controller_alter_mirror(struct controller *controller, struct voter_ids voters,
                             const struct alter_mirror_request *request, struct arena *arena,
                             struct alter_mirror_response *response)
{
    static const char *const actions[] = {"create", "alter", "pause", "resume", "promote", "delete"};
    response->error_code = alter(&(struct alteration){controller, request, response, arena}, voters);
    response->metadata_offset = controller->image->next_offset;
    if (!response->error_code)
        log_event(controller->logger, LOG_INFO, "mirror", "changed a mirror", "mirror=%.*s action=%s",
                  STR_ARG(request->name), actions[request->action]);
}

static const char *why_no_create_partitions(const struct controller *controller, struct str topic)
{
    struct mirrored_topic mirrored = image_mirrored_topic(controller->image, topic);
    return mirrored_is_read_only(&mirrored)
               ? "The topic is mirrored. Add the partitions at the source, or promote it first."
               : NULL;
}

const struct policy mirrors_policy = {.why_no_create_partitions = why_no_create_partitions};
