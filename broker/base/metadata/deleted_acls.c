/* deleted_acls.c - see deleted_acls.h. */
#include "broker/base/metadata/deleted_acls.h"

enum { DECIMAL = 10, DIGITS_MAX = 9 };

void deleted_acls_put_digest(struct buf *out, const struct acl_set *set)
{
    buf_printf(out, "%016llx%016llx", (unsigned long long)set->digest.words[0],
               (unsigned long long)set->digest.words[1]);
}

void deleted_acls_put_set(struct buf *out, const struct acl_set *set)
{
    for (size_t i = 0; i < set->list.count; i++) {
        const struct acl *acl = &set->list.items[i];
        buf_printf(out, "%d %d %d %d %.*s%.*s", acl->operation, acl->permission, acl->principal.size,
                   acl->host.size, STR_ARG(acl->principal), STR_ARG(acl->host));
    }
}

/* ---- a topic's references ---- */

struct str deleted_acls_references(const struct image *image, const struct topic *topic, bool *is_open)
{
    const char *time = image_config(image, RESOURCE_DELETED_TOPIC, str_of(topic->name), DELETED_KEY_TIME);
    struct str text =
        str_of(image_config(image, RESOURCE_DELETED_TOPIC, str_of(topic->name), DELETED_KEY_ACLS));
    if (!time || str_empty(text) || !str_take_prefix(&text, time))
        return STR_NULL;

    *is_open = str_take_prefix(&text, " 1");
    return *is_open || str_take_prefix(&text, " 0") ? text : STR_NULL;
}

bool deleted_acls_next(struct str *references, enum acl_resource *resource, struct str *digest)
{
    if (references->size < 2 + DELETED_DIGEST_SIZE)
        return false;

    bool is_of_topic = str_take_prefix(references, " t");
    if (!is_of_topic && !str_take_prefix(references, " c"))
        return false;

    *resource = is_of_topic ? ACL_TOPIC : ACL_CLUSTER;
    *digest = (struct str){references->data, DELETED_DIGEST_SIZE};
    *references = str_after(*references, DELETED_DIGEST_SIZE);
    return true;
}

/* ---- sets ---- */

/* With the blank after it. -1: there is none. */
static int32_t take_number(struct str *text)
{
    int32_t number = 0, size = 0;
    for (; size < text->size && size < DIGITS_MAX && text->data[size] >= '0' && text->data[size] <= '9';
         size++)
        number = number * DECIMAL + (text->data[size] - '0');

    *text = str_after(*text, size);
    return size > 0 && str_take_prefix(text, " ") ? number : -1;
}

static bool take_acl(struct str *text, struct acl *acl)
{
    int32_t operation = take_number(text);
    int32_t permission = take_number(text);
    int32_t principal_size = take_number(text);
    int32_t host_size = take_number(text);
    bool has_texts = principal_size > 0 && host_size > 0 && principal_size + host_size <= text->size;
    if (!has_texts || operation >= ACL_OPERATIONS || permission >= ACL_PERMISSIONS)
        return false;

    *acl = (struct acl){.resource = ACL_TOPIC,
                        .pattern = ACL_LITERAL,
                        .operation = (int8_t)operation,
                        .permission = (int8_t)permission,
                        .name = STR("*"),
                        .principal = {text->data, principal_size},
                        .host = {text->data + principal_size, host_size}};
    *text = str_after(*text, principal_size + host_size);
    return !acl_fault(acl);
}

/* One that is missing or malformed has no references. */
static const struct acl_set *decode_set(struct deleted_acls_reader *reader, struct str digest)
{
    struct acl_set *set = map_get_str(&reader->sets, digest);
    if (set)
        return set;

    const struct config_set *stored =
        image_config_set(reader->image, RESOURCE_DELETED_TOPIC, DELETED_ACL_SETS);
    struct str text = str_of(stored ? map_get_str(&stored->values, digest) : NULL);
    bool is_good = text.size > 0;
    set = mem_zalloc(sizeof *set);
    map_put_str(&reader->sets, digest, set);

    while (is_good && text.size > 0) {
        struct acl acl;
        is_good = take_acl(&text, &acl);
        if (is_good && (!reader->only || acl_is_about(&acl, reader->only))) {
            vec_push(&set->list, acl);
            acl_digest_toggle(&set->digest, &acl);
        }
    }
    set->refs = is_good;
    return set;
}

bool deleted_acls_read(struct deleted_acls_reader *reader, const struct topic *topic,
                       enum acl_resource resource, struct acl_coverage *coverage)
{
    *coverage = (struct acl_coverage){0};
    struct str references = deleted_acls_references(reader->image, topic, &coverage->is_open), digest;
    enum acl_resource kind;
    bool is_known = true;

    while (is_known && deleted_acls_next(&references, &kind, &digest)) {
        const struct acl_set *set = decode_set(reader, digest);
        is_known = set->refs > 0;
        if (kind == resource)
            vec_push(&coverage->sets, set);
    }
    if (is_known && references.size == 0)
        return true;

    vec_free(&coverage->sets);
    coverage->is_open = false;
    return false;
}

void deleted_acls_reader_free(struct deleted_acls_reader *reader)
{
    struct acl_set *set;
    for (size_t at = 0; map_next(&reader->sets, &at, (void *)&set);) {
        vec_free(&set->list);
        mem_free(set);
    }
    map_free(&reader->sets);
}

/* ---- rights ---- */

static bool allowed_on(struct deleted_acls_reader *rights, const struct topic *topic,
                       enum acl_operation operation, enum acl_resource resource)
{
    struct acl_coverage then;
    deleted_acls_read(rights, topic, resource, &then); /* Unknown ones are empty and not open. */

    bool is_allowed = acl_may_by(rights->only, operation, &then.sets, then.is_open);
    vec_free(&then.sets);
    return is_allowed;
}

bool former_rights_allow(struct deleted_acls_reader *rights, const struct topic *topic,
                         enum acl_operation operation)
{
    verify(topic->is_deleted);
    return !rights->only || allowed_on(rights, topic, operation, ACL_TOPIC) ||
           (operation == ACL_DELETE && allowed_on(rights, topic, operation, ACL_CLUSTER));
}
