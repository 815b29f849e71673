/* run_schemas.c - asks the registry for the schemas that a run's records need; see run.h. */
#include "broker/services/table/run.h"

#include "broker/base/acl/compare.h"
#include "broker/services/registry/registry.h"

enum { STATUS_DENIED = 403, STATUS_NO_REGISTRY = 501 };

#define DENIAL                                                                                             \
    "{\"message\":\"The schema belongs to another topic, or not all who may describe this topic may read " \
    "it. "                                                                                                 \
    "To use it here, register it under this topic's own subject.\"}"

/*
 * Whoever may describe the topic sees the table's columns. So the registry has to show a subject that is not
 * the topic's own to all of them, whether or not a topic of that name exists.
 */
static bool may_read_schema(void *context, const struct registry_right *right)
{
    const struct table_run *run = context;
    const struct cluster_view *view = run->tables->view;
    struct str wanted = schema_cache_wanted(run->copy.decoding.wanting), reference = STR("/subjects/");
    bool is_reference =
        wanted.size > reference.size && memcmp(wanted.data, reference.data, (size_t)reference.size) == 0;

    if (str_eq(right->name, run->copy.decoding.topic))
        return true;

    /* Any binary value may begin like the wire format, and a producer alone does not decide that two topics
     * share a schema. */
    bool was_own = str_is(right->name, run->access.record.first_name);
    if (!is_reference && image_topic(view->image, right->name) && !was_own)
        return false;
    if (!view->acl_rules.on)
        return true;

    const struct acls *acls = &view->image->acls;
    struct acl_coverage table = {acls_covering(acls, ACL_TOPIC, run->copy.decoding.topic),
                                 view->acl_rules.open};
    struct acl_coverage subject = {acls_covering(acls, ACL_TOPIC, right->name), view->acl_rules.open};
    bool is_shown = acl_describe_implies(&table, &subject);

    vec_free(&table.sets);
    vec_free(&subject.sets);
    return is_shown;
}

static void on_schema(void *context, const struct registry_outcome *outcome)
{
    struct table_run *run = context;
    if (run_ends_if_abandoned(run))
        return;

    int status = outcome->response->status;
    struct str body = {(const char *)outcome->response->body.data, (int32_t)outcome->response->body.size};
    if (status == STATUS_NO_REGISTRY) {
        run->copy.decoding.lacks_registry = true;
    } else if (status < 500 && status != 429) {
        schema_cache_put(run->copy.decoding.wanting, status, status == STATUS_DENIED ? STR(DENIAL) : body);
    } else {
        run->problem.size = 0;
        buf_printf(&run->problem, "the schema registry does not answer: %.*s", STR_ARG(body));
        run_on_fetched(run);
        return;
    }
    run_copy_response(run);
}

void run_ask_schema(struct table_run *run)
{
    struct str target = schema_cache_wanted(run->copy.decoding.wanting);
    const char *mark = memchr(target.data, '?', (size_t)target.size);
    int32_t path_size = mark ? (int32_t)(mark - target.data) : target.size;

    registry_submit(run->tables->registry,
                    &(struct registry_request){
                        .method = STR("GET"),
                        .path = {target.data, path_size},
                        .query = mark ? (struct str){mark + 1, target.size - path_size - 1} : STR(""),
                        .body = STR(""),
                        .caller = {may_read_schema, run}},
                    on_schema, run);
}
