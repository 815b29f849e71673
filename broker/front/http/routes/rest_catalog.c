/*
 * rest_catalog.c - the read-only Iceberg REST catalog under /iceberg.
 *
 * It has one namespace, with the table of each topic that the principal may read. A table's metadata is made
 * from its committed state, so any broker serves the latest commit. SPEC: Iceberg's
 * rest-catalog-open-api.yaml.
 */
#include "broker/base/metadata/deleted_topics.h"
#include "broker/front/http/admin.h"
#include "broker/front/http/catalog_errors.h"
#include "broker/front/http/routes/rest_routes.h"
#include "broker/services/table/tables.h"

#define NAMESPACE "topics"

enum { LOAD_MS = 15000, LOADS_MAX = 64, LANES = 4 };

static const char LANE_MARKS[LANES] = {0}; /* Only their addresses count. */

struct table_load {
    struct job job;
    struct rest_call *call; /* NULL: it has ended. */
    int *load_count;
    bool is_working;
    struct table_access access;
    enum err err;
    struct buf json;
};

static void fail(struct rest_call *call, int status, const char *type, struct str message)
{
    catalog_put_error(&call->out.text, status, type, message);
    rest_reply(call, status);
}

static void put_namespace(struct json_out *out, const char *key)
{
    json_out_array(out, key);
    json_out_text(out, NULL, NAMESPACE);
    json_out_end(out);
}

static void put_empty_object(struct json_out *out, const char *key)
{
    json_out_object(out, key);
    json_out_end(out);
}

static bool has_namespace(struct rest_call *call, struct str name)
{
    if (!str_is(name, NAMESPACE))
        fail(call, 404, "NoSuchNamespaceException", STR("the only namespace is " NAMESPACE));
    return !call->ended;
}

/* A client does not try what `endpoints` lacks. */
static void get_config(struct rest_call *call)
{
    static const char *const ENDPOINTS[] = {"GET /v1/{prefix}/namespaces",
                                            "GET /v1/{prefix}/namespaces/{namespace}",
                                            "GET /v1/{prefix}/namespaces/{namespace}/tables",
                                            "GET /v1/{prefix}/namespaces/{namespace}/tables/{table}"};
    json_out_object(&call->out, NULL);
    put_empty_object(&call->out, "defaults");

    /* A token cannot renew itself, so Java's client has to send its password again. */
    json_out_object(&call->out, "overrides");
    json_out_text(&call->out, "token-exchange-enabled", "false");
    json_out_end(&call->out);

    json_out_array(&call->out, "endpoints");
    for (size_t i = 0; i < countof(ENDPOINTS); i++)
        json_out_text(&call->out, NULL, ENDPOINTS[i]);
    json_out_end(&call->out);

    json_out_end(&call->out);
    rest_reply(call, 200);
}

static void list_namespaces(struct rest_call *call)
{
    struct str parent = rest_query(call, "parent");
    bool has_parent = !str_empty(parent);
    if (call->ended || (has_parent && !has_namespace(call, parent)))
        return;

    json_out_object(&call->out, NULL);
    json_out_array(&call->out, "namespaces");
    if (!has_parent)
        put_namespace(&call->out, NULL);
    json_out_end(&call->out);
    json_out_end(&call->out);
    rest_reply(call, 200);
}

static void get_namespace(struct rest_call *call)
{
    if (!has_namespace(call, call->params[0]))
        return;

    json_out_object(&call->out, NULL);
    put_namespace(&call->out, "namespace");
    put_empty_object(&call->out, "properties");
    json_out_end(&call->out);
    rest_reply(call, 200);
}

static void list_tables(struct rest_call *call)
{
    const struct image *image = call->admin->view->image;
    struct table_record record;
    if (!has_namespace(call, call->params[0]))
        return;

    json_out_object(&call->out, NULL);
    json_out_array(&call->out, "identifiers");
    for (size_t at = 0; image_next_table(image, &at, &record);) {
        const struct topic *topic = image_visible_topic(image, record.topic_id);
        if (!topic || record.role != TABLE_CURRENT || !record.commit.sequence ||
            !rest_may(call, ACL_READ, ACL_TOPIC, str_of(topic->name), true))
            continue;

        json_out_object(&call->out, NULL);
        put_namespace(&call->out, "namespace");
        json_out_text(&call->out, "name", topic->name);
        json_out_end(&call->out);
    }
    json_out_end(&call->out);
    json_out_end(&call->out);
    rest_reply(call, 200);
}

/* ---- one table ---- */

static void free_load(struct table_load *load)
{
    buf_free(&load->access.why);
    buf_free(&load->json);
    mem_free(load);
}

static void read_state(struct job *job)
{
    struct table_load *load = container_of(job, struct table_load, job);
    struct loaded_state *loaded = NULL;
    load->err = objects_load(&load->access, &loaded);
    if (load->err)
        return;

    const struct table_state *state = loaded->state;
    buf_printf(&load->json, "{\"metadata-location\":");
    iceberg_put_url(state, (struct object_name){OBJECT_METADATA, state->sequence, state->nonce, 0},
                    &load->json);
    buf_printf(&load->json, ",\"config\":{},\"metadata\":");
    iceberg_put_metadata(state, loaded->columns, load->access.record.id, &load->json);
    buf_put_u8(&load->json, '}');
    loaded_state_unref(loaded);
}

static void on_read(struct job *job)
{
    struct table_load *load = container_of(job, struct table_load, job);
    load->is_working = false;
    (*load->load_count)--;

    if (load->call)
        rest_wake(load->call);
    else
        free_load(load);
}

static void release_load(struct rest_call *call)
{
    struct table_load *load = call->state;
    load->call = NULL;
    if (!load->is_working)
        free_load(load);
}

static void reply_table(struct rest_call *call)
{
    const struct table_load *load = call->state;
    if (load->is_working) {
        fail(call, 503, NULL, STR("the store of tables does not answer; try again"));
    } else if (load->err) {
        fail(call, 503, NULL,
             (struct str){(const char *)load->access.why.data, (int32_t)load->access.why.size});
    } else {
        buf_put(&call->out.text, load->json.data, load->json.size);
        rest_reply(call, 200);
    }
}

static bool find_table(struct rest_call *call, struct table_record *record)
{
    const struct image *image = call->admin->view->image;
    const struct topic *topic = image_topic(image, call->params[1]);

    if (!rest_may(call, ACL_READ, ACL_TOPIC, call->params[1], false))
        fail(call, 403, NULL, STR("reading a table needs Read on its topic"));
    else if (!topic || !image_current_table(image, topic->id, record))
        fail(call, 404, "NoSuchTableException",
             STR("there is no topic of this name with " TABLE_ENABLE "=true"));
    else if (!record->commit.sequence)
        fail(call, 404, "NoSuchTableException", STR("the table has no commit yet; see cairn table list"));
    else if (!call->admin->runtime->env->table_store)
        fail(call, 503, NULL, STR("this broker has no iceberg.url; set it on all nodes"));
    else if (call->admin->table_loads >= LOADS_MAX)
        fail(call, 503, NULL, STR("too many requests wait for the store of tables; try again"));
    return !call->ended;
}

static void load_table(struct rest_call *call)
{
    struct env *env = call->admin->runtime->env;
    struct table_record record;
    if (!has_namespace(call, call->params[0]) || !find_table(call, &record))
        return;

    struct table_load *load = call->state = mem_alloc(sizeof *load);
    size_t lane = (size_t)call->admin->table_loads++ % LANES;
    *load = (struct table_load){.job = {.work = read_state, .done = on_read, .lane = &LANE_MARKS[lane]},
                                .call = call,
                                .load_count = &call->admin->table_loads,
                                .is_working = true,
                                .access = {.store = env->table_store, .record = record}};
    call->on_free = release_load;
    rest_then_after(call, LOAD_MS, reply_table);
    env->ops->submit(env, &load->job);
}

const struct rest_route rest_catalog_routes[] = {
    {"GET", "/iceberg/v1/config", get_config},
    {"GET", "/iceberg/v1/namespaces", list_namespaces},
    {"GET", "/iceberg/v1/namespaces/{namespace}", get_namespace},
    {"GET", "/iceberg/v1/namespaces/{namespace}/tables", list_tables},
    {"GET", "/iceberg/v1/namespaces/{namespace}/tables/{table}", load_table},
    {0},
};
