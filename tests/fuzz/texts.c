/* texts.c - names, rules and files that people write, and the names in their certificates; see fuzz.h. */
#include "broker/base/acl/acl.h"
#include "broker/base/metadata/deleted_acls.h"
#include "broker/base/net/principal.h"
#include "broker/shell/tls_parts.h"
#include "broker/tools/cli/kafka/json.h"
#include "broker/tools/cli/text_file.h"
#include "tests/fuzz/fuzz.h"

/* A line; the rest when there is no other one. */
static struct str take_line(struct cursor *in)
{
    size_t left = cursor_left(in);
    const uint8_t *end = left ? memchr(in->at, '\n', left) : NULL;
    size_t size = end ? (size_t)(end - in->at) : left;
    const char *text = (const char *)cursor_take(in, size);
    if (end)
        cursor_u8(in);
    return (struct str){text ? text : "", (int32_t)size};
}

/* ---- ssl.principal.mapping.rules ---- */

/* The rules stand in the first line, and then names. */
void fuzz_principal(const uint8_t *data, size_t size)
{
    struct cursor in = cursor_of(data, size);
    struct principal_rules *rules;
    struct buf why = {0}, user = {0};
    if (principal_rules_new(take_line(&in), &rules, &why)) {
        verify(why.size > 0);
        buf_free(&why);
        return;
    }
    while (cursor_left(&in) > 0) {
        user.size = 0;
        verify(principal_of(rules, take_line(&in), &user) || user.size == 0);
    }
    principal_rules_free(rules);
    buf_free(&user);
}

/* ---- certificates ---- */

/* A name as it is encoded in a certificate. In text it is one line, whatever stands in it. */
void fuzz_certificate(const uint8_t *data, size_t size)
{
    const unsigned char *at = data;
    X509_NAME *name = d2i_X509_NAME(NULL, &at, (long)size);
    X509 *certificate = X509_new();
    struct buf text = {0};
    if (name && X509_set_subject_name(certificate, name)) {
        tls_put_name(&text, certificate);
        verify(text.size == 0 || !memchr(text.data, '\0', text.size));
        verify((text.size > 0) == (X509_NAME_entry_count(name) > 0));
    }
    buf_free(&text);
    X509_free(certificate);
    X509_NAME_free(name);
}

/* ---- bindings ---- */

static void check_binding(void *context, const struct acl *acl)
{
    struct acls *copy = context;
    verify(!acl_fault(acl) && acl_fits(acl, acl) && !acls_has(copy, acl));
    acls_add(copy, acl);
}

/* Lines of "four numbers, name, principal, host". What may stand in the metadata can be found, told and
 * removed. */
void fuzz_acl(const uint8_t *data, size_t size)
{
    struct cursor in = cursor_of(data, size);
    struct acls acls = {0}, copy = {0};
    struct acl_rules rules = {.on = true, .known = true};
    while (cursor_left(&in) > 0) {
        struct acl acl = {.resource = (int8_t)(cursor_u8(&in) % 10), .pattern = (int8_t)(cursor_u8(&in) % 7)};
        acl.operation = (int8_t)(cursor_u8(&in) % 18);
        acl.permission = (int8_t)(cursor_u8(&in) % 5);
        acl.name = take_line(&in);
        acl.principal = take_line(&in);
        acl.host = take_line(&in);
        acl_filter_fault(&acl);
        acl_operation_of(acl.name);
        acl_pattern_of(acl.name);
        if (acl_fault(&acl))
            continue;
        if (acls_has(&acls, &acl))
            acls_remove(&acls, &acl);
        else
            acls_add(&acls, &acl);
        struct acl_who who = {&rules, &acls, STR("u"), acl.host, {0}};
        enum acl_resource resource = (enum acl_resource)acl.resource;
        int32_t may = acl_operations(&who, resource, acl.name);
        verify((may & ~acl_operations_on(resource)) == 0);
        verify(!(may & 1 << ACL_READ) || acl_may_somewhere(&who, ACL_READ, resource));
    }
    acls_each(&acls, check_binding, &copy);
    verify(copy.count == acls.count);
    acls_free(&copy);
    acls_free(&acls);
}

static void set_deleted_key(struct image *image, struct str name, struct str key, struct str value)
{
    image_apply(image, &(struct meta_record){.type = META_CONFIG,
                                             .config = {RESOURCE_DELETED_TOPIC, name, key, value}});
}

/* A line of references, then the set that each of them names. What is read can be stored again. */
void fuzz_deleted_acls(const uint8_t *data, size_t size)
{
    struct cursor in = cursor_of(data, size);
    struct image *image = image_new();
    const struct topic topic = {.name = (char[]){"t"}};
    set_deleted_key(image, STR("t"), STR(DELETED_KEY_TIME), STR("7"));
    set_deleted_key(image, STR("t"), STR(DELETED_KEY_ACLS), take_line(&in));

    struct str text = take_line(&in), digest;
    struct str references = deleted_acls_references(image, &topic, &(bool){false});
    while (deleted_acls_next(&references, &(enum acl_resource){ACL_TOPIC}, &digest))
        set_deleted_key(image, DELETED_ACL_SETS, digest, text);

    struct deleted_acls_reader reader = {.image = image};
    struct acl_coverage then;
    struct acl_comparison plan = {0};
    bool is_known = deleted_acls_read(&reader, &topic, ACL_TOPIC, &then);
    verify(is_known || (then.sets.count == 0 && !then.is_open));

    acl_plan_return(&plan, &(struct acl_return){STR("t"), &then, &(struct acl_coverage){.is_open = true}});
    for (size_t i = 0; i < plan.changes.count; i++) {
        struct meta_record record = {.type = META_ACL, .acl = plan.changes.items[i].acl};
        verify(image_fits(image, &record));
        image_apply(image, &record);
    }

    acl_comparison_free(&plan);
    vec_free(&then.sets);
    deleted_acls_reader_free(&reader);
    image_free(image);
}

/* ---- files for Kafka's commands ---- */

void fuzz_json(const uint8_t *data, size_t size)
{
    struct arena arena = {0};
    struct str text = text_file_decode(&arena, (struct str){(const char *)data, (int32_t)size});
    struct json_file file = json_read(&arena, text);
    int64_t number;
    verify(text.data[text.size] == '\0');
    verify((file.root != NULL) != (file.error.size > 0));
    verify(!json_int(file.root, -5, 5, &number) || (number >= -5 && number <= 5));
    verify(json_text(&arena, json_object_get(file.root, "topic")).size <= text.size);
    json_decref(file.root);
    arena_free(&arena);
}
