/*
 * past_access.c - the users, ACLs and delegation tokens of a restore to a time; see past.h.
 *
 * THE RULE. The restored cluster admits no client that the newest metadata rejects. So what was removed since
 * stays removed, a changed password stays changed, and a DENY ACL that was added since stays. What was added
 * since to admit a client is left out, as it may be the mistake. Each difference gets a note.
 *
 * A cluster that was restored since has metadata of its own, in a later generation. The rule is applied again
 * with the latest of those.
 *
 * A topic that was deleted since RETURNS with its records, and so with the ACLs that guarded them: see
 * acl_plan_return(). The newest metadata says nothing of who may read it.
 *
 * With --restore-access, what was removed or changed returns. The later DENY ACLs still stay.
 */
#include "broker/base/metadata/deleted_acls.h"
#include "broker/base/metadata/rules.h"
#include "broker/services/restore/past.h"

#define FLAG "--restore-access"

struct comparing {
    struct restore_past *past;
    const struct image *then, *newest;
    struct image *image; /* The result, which begins with the access of `then`. */
    bool returns;        /* What was removed or changed since returns. */
    bool is_open;        /* A resource without any ACL is open to all users. */
};

static const char *describe_removal(const struct comparing *self)
{
    return self->returns ? "was removed since, and RETURNS"
                         : "was removed since, and returns only with " FLAG;
}

/* ---- users ---- */

static bool has_same_values(const struct config_set *a, const struct config_set *b)
{
    const char *value;
    struct str key;

    for (size_t at = 0; map_next_key(&a->values, &at, &key, &value);)
        if (!str_is(str_of(map_get_str(&b->values, key)), value))
            return false;
    return a->values.count == b->values.count;
}

/* `newest` is NULL if the user was removed. */
static void replace_credentials(struct image *image, const struct config_set *then,
                                const struct config_set *newest)
{
    struct meta_record record = {.type = META_CONFIG,
                                 .config = {RESOURCE_SCRAM, str_of(then->name), STR_NULL, STR_NULL}};
    const char *value;

    for (size_t at = 0; map_next_key(&then->values, &at, &record.config.key, &value);)
        image_apply(image, &record);

    for (size_t at = 0; newest && map_next_key(&newest->values, &at, &record.config.key, &value);) {
        record.config.value = str_of(value);
        image_apply(image, &record);
    }
}

static void compare_user(struct comparing *self, const struct config_set *then)
{
    const struct config_set *newest = image_config_set(self->newest, RESOURCE_SCRAM, str_of(then->name));
    if (newest && has_same_values(then, newest))
        return;

    if (!newest)
        findings_differ(self->past->notes, "user %s %s", then->name, describe_removal(self));
    else
        findings_differ(self->past->notes,
                        "the credentials of user %s were changed since, and the earlier ones %s", then->name,
                        self->returns ? "RETURN" : "return only with " FLAG);
    if (!self->returns)
        replace_credentials(self->image, then, newest);
}

static void compare_users(struct comparing *self)
{
    const struct config_set *set;

    for (size_t at = 0; map_next(&self->then->configs, &at, &set);)
        if (set->type == RESOURCE_SCRAM)
            compare_user(self, set);

    for (size_t at = 0; map_next(&self->newest->configs, &at, &set);)
        if (set->type == RESOURCE_SCRAM && !image_config_set(self->then, RESOURCE_SCRAM, str_of(set->name)))
            findings_differ(self->past->notes, "user %s was added since, and is left out", set->name);
}

/* ---- delegation tokens ---- */

static void compare_token(struct comparing *self, const struct meta_token *then)
{
    const struct token *newest = image_token(self->newest, then->id);
    bool was_shortened = newest && newest->info.expires_ms < then->expires_ms;

    if (!newest || was_shortened)
        findings_differ(self->past->notes, "the delegation token %.*s of %.*s %s", STR_ARG(then->id),
                        STR_ARG(then->owner), describe_removal(self));
    if (self->returns && (!newest || was_shortened))
        return;

    image_apply(self->image, &(struct meta_record){.type = newest ? META_TOKEN : META_TOKEN_GONE,
                                                   .token = newest ? newest->info : *then});
}

static void compare_tokens(struct comparing *self)
{
    const struct token *token;

    for (size_t at = 0; map_next(&self->then->tokens, &at, &token);)
        compare_token(self, &token->info);

    for (size_t at = 0; map_next(&self->newest->tokens, &at, &token);)
        if (!image_token(self->then, token->info.id))
            findings_differ(self->past->notes,
                            "the delegation token %.*s of %.*s was added since, and is left out",
                            STR_ARG(token->info.id), STR_ARG(token->info.owner));
}

/* ---- ACLs ---- */

static const char *describe_resource(const struct comparing *self, const struct acl *acl)
{
    return arena_printf(&self->past->restore->arena, "%s %s %.*s", acl_pattern_name(acl->pattern),
                        acl_resource_name(acl->resource), STR_ARG(acl->name))
        .data;
}

static void note_acl(const struct comparing *self, const struct acl *acl, const char *fate)
{
    findings_differ(self->past->notes, "the ACL %s %s for %.*s from host %.*s on %s %s",
                    acl_permission_name(acl->permission), acl_operation_name(acl->operation),
                    STR_ARG(acl->principal), STR_ARG(acl->host), describe_resource(self, acl), fate);
}

static bool would_be_open(const struct comparing *self, const struct acl *acl)
{
    return self->is_open && !map_get_str(&self->image->acls.sets[acl->resource][acl->pattern], acl->name);
}

static void on_earlier_acl(void *context, const struct acl *acl)
{
    struct comparing *self = context;
    if (!self->returns && !acls_has(&self->newest->acls, acl))
        image_apply(self->image, &(struct meta_record){.type = META_ACL_GONE, .acl = *acl});
}

static void note_removal(void *context, const struct acl *acl)
{
    const struct comparing *self = context;
    bool returns_with_topic = !self->returns && acls_has(&self->image->acls, acl);
    if (!returns_with_topic && !acls_has(&self->newest->acls, acl))
        note_acl(self, acl, describe_removal(self));
}

static void on_newest_acl(void *context, const struct acl *acl)
{
    struct comparing *self = context;
    if (acls_has(&self->then->acls, acl))
        return;

    if (acl->permission == ACL_DENY) {
        note_acl(self, acl, "was added since, and stays");
    } else if (would_be_open(self, acl)) {
        note_acl(self, acl, "was added since, and stays, as " ALLOW_EVERYONE_CONFIG " would admit all users");
    } else {
        note_acl(self, acl, "was added since, and is left out");
        return;
    }
    image_apply(self->image, &(struct meta_record){.type = META_ACL, .acl = *acl});
}

/* ---- topics that were deleted since ---- */

static bool has_kept_name(const struct comparing *self, const struct topic *topic)
{
    const struct topic *newest = image_topic(self->newest, str_of(topic->name));
    return newest && uuid_eq(newest->id, topic->id);
}

static void guard_topic(struct comparing *self, const struct acl_return *topic, struct acl_comparison *plan)
{
    acl_plan_return(plan, topic);

    for (size_t i = 0; i < plan->changes.count; i++) {
        const struct acl_change *change = &plan->changes.items[i];
        note_acl(self, &change->acl,
                 change->is_removal ? "is left out, so that the topic is as protected as before its deletion"
                                    : "is added, so that the topic is as protected as before its deletion");
        image_apply(self->image, &(struct meta_record){.type = change->is_removal ? META_ACL_GONE : META_ACL,
                                                       .acl = change->acl});
    }
}

static void guard_returning_topics(struct comparing *self, const struct image *then)
{
    struct acl_comparison plan = {0};
    const struct topic *topic;

    for (size_t at = 0; image_next_visible(self->image, &at, &topic);) {
        const struct topic *former = image_visible_topic(then, topic->id);
        bool has_own_acls = self->returns && then != self->then && image_visible_topic(self->then, topic->id);
        if (!former || has_own_acls || has_kept_name(self, topic))
            continue;

        struct str name = str_of(topic->name);
        struct acl_coverage before = {acls_covering(&then->acls, ACL_TOPIC, str_of(former->name)),
                                      self->is_open};
        struct acl_coverage now = {acls_covering(&self->image->acls, ACL_TOPIC, name), self->is_open};
        guard_topic(self, &(struct acl_return){.topic = name, .then = &before, .now = &now}, &plan);
        vec_free(&before.sets);
        vec_free(&now.sets);
    }
    acl_comparison_free(&plan);
}

/* For the topics that past_image.c has taken from there as deleted. The controller removes the other sets. */
static void copy_recorded_acls(struct image *image, const struct image *later)
{
    const struct config_set *sets = image_config_set(later, RESOURCE_DELETED_TOPIC, DELETED_ACL_SETS);
    const char *value;
    struct str key;

    for (size_t at = 0; sets && map_next_key(&sets->values, &at, &key, &value);)
        image_apply(image,
                    &(struct meta_record){.type = META_CONFIG,
                                          .config = {sets->type, DELETED_ACL_SETS, key, str_of(value)}});
}

/* ---- other resources that have lost all ACLs ---- */

static bool covers_remaining_topic(const struct comparing *self, const struct acl *acl)
{
    const struct topic *topic = image_topic(self->image, acl->name);
    if (acl->pattern == ACL_LITERAL && !str_is(acl->name, "*"))
        return topic && has_kept_name(self, topic);

    for (size_t at = 0; image_next_visible(self->image, &at, &topic);) {
        struct acl filter = *acl;
        filter.pattern = ACL_MATCH;
        filter.name = str_of(topic->name);
        if (acl_fits(&filter, acl) && has_kept_name(self, topic))
            return true;
    }
    return false;
}

static void check_protection(void *context, const struct acl *acl)
{
    const struct comparing *self = context;
    struct restore *restore = self->past->restore;
    const struct acl_set *set = map_get_str(&self->then->acls.sets[acl->resource][acl->pattern], acl->name);
    if (!would_be_open(self, acl) || !acl_fits(acl, &set->list.items[0]))
        return;
    if (acl->resource == ACL_TOPIC && !covers_remaining_topic(self, acl))
        return;

    struct str problem =
        arena_printf(&restore->arena,
                     "all ACLs on %s were removed since, so " ALLOW_EVERYONE_CONFIG " may admit all users",
                     describe_resource(self, acl));
    if (restore->options.allow_weaker_security)
        findings_differ(self->past->notes, "%s", problem.data);
    else
        findings_refuse(restore->findings, "%s. Add " FLAG " or --allow-weaker-security", problem.data);
}

static bool admits_without_acls(const struct restore *restore, const struct image *newest)
{
    return config_bool(restore->config, ALLOW_EVERYONE_CONFIG) ||
           str_is(str_of(rules_value(newest, RULES_ACCESS, ALLOW_EVERYONE_CONFIG)), "true");
}

/* `between` is the number of past->backups that lie between the two images. */
static void compare(struct restore_past *past, const struct image *then, const struct image *newest,
                    size_t between)
{
    struct comparing self = {.past = past,
                             .then = then,
                             .newest = newest,
                             .image = past->metadata.image,
                             .returns = past->restore->options.time.restores_access,
                             .is_open = admits_without_acls(past->restore, newest)};

    compare_users(&self);
    compare_tokens(&self);
    acls_each(&self.then->acls, on_earlier_acl, &self);
    acls_each(&self.newest->acls, on_newest_acl, &self);

    /* An ACL may have been added between the last checkpoint before the time and the time itself. */
    guard_returning_topics(&self, then);
    for (size_t i = between; i > 0; i--) {
        guard_returning_topics(&self, past_image_of(&past->backups.items[i]));
        copy_recorded_acls(self.image, past_image_of(&past->backups.items[i]));
    }

    acls_each(&self.then->acls, note_removal, &self);
    acls_each(&self.then->acls, check_protection, &self);
}

/* ---- later generations ---- */

static void compare_generation(struct restore_past *past, const struct restore_source *later)
{
    if (later->set.metadata) {
        struct image *then = image_clone(past->metadata.image);
        findings_differ(past->notes, "users and ACLs are also compared with the later generation %016llx",
                        (unsigned long long)later->generation);
        compare(past, then, later->set.metadata->image, 0);
        image_free(then);
    } else if (!past->restore->options.time.restores_access) {
        findings_refuse(
            past->restore->findings,
            "the later generation %016llx is encrypted with another key, so it is not known which "
            "users and ACLs were removed there. Add its key to remote.backup.encryption.old.keys, "
            "or add " FLAG,
            (unsigned long long)later->generation);
    }
}

static void compare_latest_generation(struct restore_past *past)
{
    const struct restore_source *latest = &past->loaded;
    source_list sources = {0};
    bool good = restore_source_list(past->restore, &sources);

    for (size_t i = 0; good && i < sources.count; i++) {
        struct restore_source *other = &sources.items[i];
        if (strcmp(other->cluster, past->loaded.cluster) != 0 || other->generation == past->loaded.generation)
            continue;

        good = restore_source_load(past->restore, other);
        if ((other->set.metadata || other->set.lacks_key) && other->set.newest_ms > latest->set.newest_ms)
            latest = other;
    }
    if (good && latest != &past->loaded)
        compare_generation(past, latest);

    for (size_t i = 0; i < sources.count; i++)
        restore_source_free(&sources.items[i]);
    vec_free(&sources);
}

bool past_access_choose(struct restore_past *past)
{
    size_t between = past->backups.count > 2 ? past->backups.count - 2 : 0;
    compare(past, past_image_of(&vec_last(&past->backups)), past_image_of(&past->backups.items[0]), between);
    compare_latest_generation(past);
    return past->restore->findings->refusals.count == 0;
}
