/* describe_tables.c - DescribeTables: the Iceberg tables whose topic's name the client may describe. */
#include "broker/front/api/admin/admin_api.h"

#include "broker/base/metadata/deleted_acls.h"
#include "broker/front/api/common/access.h"
#include "broker/services/table/tables.h"

/* While a deleted topic is kept, its table is as hidden as the topic. */
static bool is_hidden(struct deleted_acls_reader *rights, const struct table_record *table)
{
    const struct topic *topic = image_topic_by_id(rights->image, table->topic_id);
    return topic && topic->is_deleted && !former_rights_allow(rights, topic, ACL_DESCRIBE);
}

void handle_describe_tables(struct admin_api *api, struct request *request)
{
    const struct describe_tables_request *asked = request->body;
    const struct image *image = api->view->image;
    struct describe_tables_response *response = wire_new(&request->arena, describe_tables_response);
    struct acl_who who = request_who(request);
    struct deleted_acls_reader rights = {.image = image, .only = api->view->acl_rules.on ? &who : NULL};
    struct table_record record;
    bool is_named = asked->name.size >= 0;

    response->has_catalog =
        str_is_any_case(str_of(config_text(api->runtime->config, "admin.access")), "full");
    if (is_named)
        response->error_code = check_access(request, ACL_DESCRIBE, ACL_TOPIC, asked->name);

    wire_array(&request->arena, &response->tables, describe_tables_response_table,
               (int32_t)image_table_count(image));
    response->tables.count = 0;
    for (size_t at = 0; !response->error_code && image_next_table(image, &at, &record);) {
        struct str name = table_name_of(image, &record);
        if (!table_is_listed(&record) || is_hidden(&rights, &record))
            continue;

        if (is_named ? str_eq(name, asked->name) : may_quietly(request, ACL_DESCRIBE, ACL_TOPIC, name))
            tables_describe(api->tables, &record, is_named, &request->arena,
                            &response->tables.items[response->tables.count++]);
    }

    deleted_acls_reader_free(&rights);
    request_reply(request, response);
}
