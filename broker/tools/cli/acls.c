/* acls.c - `cairn acl list|add|remove`: who may do what. */
#include "broker/base/acl/acl.h"
#include "broker/front/operations/names.h"
#include "broker/tools/cli/cli.h"
#include "broker/tools/cli/connect.h"
#include "broker/tools/cli/table.h"
#include "broker/tools/client/client.h"

#include <ctype.h>
#include <stdio.h>
#include <stdlib.h>

/* ---- what was typed ---- */

static struct str principal_of(const char *user, struct arena *arena)
{
    bool has_type = strncmp(user, "User:", 5) == 0 || strncmp(user, "Group:", 6) == 0;
    return has_type ? str_of(user) : arena_printf(arena, "User:%s", user);
}

struct wanted {
    VEC(struct acl) resources; /* Of each only resource, pattern and name. */
    VEC(int8_t) operations;
    VEC(struct str) hosts;
    int8_t permission;
};

/* Names of topics, groups and so on. `pattern`: as it holds for all of them. */
static void read_resources(const struct args *args, int8_t pattern, struct wanted *wanted)
{
    static const struct {
        const char *option;
        int8_t resource;
    } kinds[] = {{"--topic", ACL_TOPIC}, {"--group", ACL_GROUP}, {"--transaction", ACL_TXN_ID}};
    const char *name;
    for (size_t i = 0; i < countof(kinds); i++)
        for (int at = 0; (name = arg_next(args, kinds[i].option, &at));)
            vec_push(&wanted->resources,
                     ((struct acl){.resource = kinds[i].resource, .pattern = pattern, .name = str_of(name)}));
    if (arg_flag(args, "--cluster"))
        vec_push(&wanted->resources, ((struct acl){.resource = ACL_CLUSTER,
                                                   .pattern = pattern == ACL_PREFIXED ? ACL_LITERAL : pattern,
                                                   .name = ACL_CLUSTER_NAME}));
}

/* For filters that name nothing; --prefix narrows them all the same. */
static struct acl any_resource(const struct args *args)
{
    return (struct acl){.resource = ACL_ANY,
                        .pattern = arg_flag(args, "--prefix") ? ACL_PREFIXED : ACL_ANY,
                        .name = STR_NULL};
}

static void read_rest(const struct args *args, int *operand, struct wanted *wanted)
{
    const char *word;
    while ((word = arg_operand(args, operand))) {
        int8_t operation = acl_operation_of(str_of(word));
        if (operation <= ACL_ANY) {
            fprintf(stderr, "cairn: unknown ACL operation %s; valid operations are", word);
            for (int i = ACL_ALL; i < ACL_OPERATIONS; i++)
                fprintf(stderr, " %s", acl_operation_name(i));
            fputc('\n', stderr);
            exit(2);
        }
        vec_push(&wanted->operations, operation);
    }
    for (int at = 0; (word = arg_next(args, "--host", &at));)
        vec_push(&wanted->hosts, str_of(word));
    wanted->permission = arg_flag(args, "--deny") ? ACL_DENY : ACL_ALLOW;
}

static void wanted_free(struct wanted *wanted)
{
    vec_free(&wanted->resources);
    vec_free(&wanted->operations);
    vec_free(&wanted->hosts);
}

/* ---- what comes out ---- */

static void put_name(struct table *table, const char *name)
{
    char text[32];
    size_t i = 0;
    for (; name[i] && i < sizeof text - 1; i++)
        text[i] = name[i] == '_' ? '-' : (char)tolower(name[i]);
    table_text(table, (struct str){text, (int32_t)i});
}

static struct table new_table(const struct args *args)
{
    return table_of(args, "user permission operation resource pattern name host");
}

static void put_acl(struct table *table, const struct acl *acl)
{
    struct str user = acl->principal;
    if (user.size > 5 && memcmp(user.data, "User:", 5) == 0)
        user = (struct str){user.data + 5, user.size - 5};
    table_text(table, user);
    put_name(table, acl_permission_name(acl->permission));
    put_name(table, acl_operation_name(acl->operation));
    put_name(table, acl_resource_name(acl->resource));
    put_name(table, acl_pattern_name(acl->pattern));
    table_text(table, acl->name);
    table_text(table, acl->host);
}

/* ---- acl list ---- */

static int list(struct client *client, const struct acl *filter, struct arena *arena, struct table *table)
{
    const struct describe_acls_request request = {filter->resource,  filter->name, filter->pattern,
                                                  filter->principal, filter->host, filter->operation,
                                                  filter->permission};
    const struct describe_acls_response *response =
        client_must_ask(client, ANY_BROKER, API_DESCRIBE_ACLS, 3, &request, arena);
    for (int32_t r = 0; r < response->resources.count; r++) {
        const struct describe_acls_response_resource *resource = &response->resources.items[r];
        for (int32_t i = 0; i < resource->acls.count; i++)
            put_acl(table, &(struct acl){resource->resource_type, resource->pattern_type,
                                         resource->acls.items[i].operation,
                                         resource->acls.items[i].permission_type, resource->resource_name,
                                         resource->acls.items[i].principal, resource->acls.items[i].host});
    }
    return client_complain("cannot list", STR("ACLs"), response->error_code, response->error_message);
}

int cli_acl_list(const struct args *args)
{
    struct arena arena = {0};
    struct client *client = client_open(args);
    struct table table = new_table(args);
    struct wanted wanted = {0};
    int status = 0, operand = 0;
    const char *user = arg_operand(args, &operand);
    read_resources(args, arg_flag(args, "--prefix") ? ACL_PREFIXED : ACL_MATCH, &wanted);
    if (wanted.resources.count == 0)
        vec_push(&wanted.resources, any_resource(args));
    do
        for (size_t i = 0; i < wanted.resources.count && !status; i++) {
            struct acl filter = wanted.resources.items[i];
            filter.principal = user ? principal_of(user, &arena) : STR_NULL;
            filter.host = STR_NULL;
            filter.operation = filter.permission = ACL_ANY;
            status = list(client, &filter, &arena, &table);
        }
    while (user && (user = arg_operand(args, &operand)) && !status);
    table_print(&table);
    wanted_free(&wanted);
    client_close(client);
    arena_free(&arena);
    return status;
}

/* ---- acl add ---- */

static void print_added(const struct args *args, const struct create_acls_request *request,
                        const struct create_acls_response *response)
{
    struct table table = new_table(args);
    for (int32_t i = 0; i < response->results.count && i < request->creations.count; i++) {
        const struct create_acls_request_creation *made = &request->creations.items[i];
        if (!response->results.items[i].error_code)
            put_acl(&table,
                    &(struct acl){made->resource_type, made->resource_pattern_type, made->operation,
                                  made->permission_type, made->resource_name, made->principal, made->host});
    }
    table_print_if_json(&table);
}

static void exit_if_misnamed(const struct wanted *wanted, struct str principal)
{
    for (size_t r = 0; r < wanted->resources.count; r++)
        for (size_t h = 0; h < wanted->hosts.count; h++) {
            struct acl acl = wanted->resources.items[r];
            acl.principal = principal;
            acl.host = wanted->hosts.items[h];

            const char *mistake = names_check_acl(&acl);
            if (mistake) {
                fprintf(stderr, "cairn: %s\n", mistake);
                exit(2);
            }
        }
}

int cli_acl_add(const struct args *args)
{
    struct arena arena = {0};
    struct wanted wanted = {0};
    int operand = 0, status = 0;
    struct str user = principal_of(arg_operand(args, &operand), &arena);
    read_resources(args, arg_flag(args, "--prefix") ? ACL_PREFIXED : ACL_LITERAL, &wanted);
    read_rest(args, &operand, &wanted);
    if (wanted.resources.count == 0) {
        fprintf(stderr, "cairn: no resource given; use --topic, --group, --transaction or --cluster\n");
        wanted_free(&wanted);
        arena_free(&arena);
        return 2;
    }
    if (wanted.hosts.count == 0)
        vec_push(&wanted.hosts, STR("*"));
    exit_if_misnamed(&wanted, user);

    struct client *client = client_open(args);
    struct create_acls_request *request = wire_new(&arena, create_acls_request);
    int32_t count = 0;
    wire_array(&arena, &request->creations, create_acls_request_creation,
               (int32_t)(wanted.resources.count * wanted.operations.count * wanted.hosts.count));
    for (size_t r = 0; r < wanted.resources.count; r++)
        for (size_t o = 0; o < wanted.operations.count; o++)
            for (size_t h = 0; h < wanted.hosts.count; h++)
                request->creations.items[count++] =
                    (struct create_acls_request_creation){wanted.resources.items[r].resource,
                                                          wanted.resources.items[r].name,
                                                          wanted.resources.items[r].pattern,
                                                          user,
                                                          wanted.hosts.items[h],
                                                          wanted.operations.items[o],
                                                          wanted.permission};
    const struct create_acls_response *response =
        client_must_ask(client, ANY_BROKER, API_CREATE_ACLS, 3, request, &arena);
    for (int32_t i = 0; i < response->results.count && i < count && !status; i++)
        status =
            client_complain("cannot add an ACL for", request->creations.items[i].resource_name,
                            response->results.items[i].error_code, response->results.items[i].error_message);
    print_added(args, request, response);
    wanted_free(&wanted);
    client_close(client);
    arena_free(&arena);
    return status;
}

/* ---- acl remove ---- */

static void put_removed(struct table *table, const struct delete_acls_response_filter_result *result)
{
    for (int32_t i = 0; i < result->matching_acls.count; i++) {
        const struct delete_acls_response_matching_acl *gone = &result->matching_acls.items[i];
        put_acl(table,
                &(struct acl){gone->resource_type, gone->pattern_type, gone->operation, gone->permission_type,
                              gone->resource_name, gone->principal, gone->host});
    }
}

int cli_acl_remove(const struct args *args)
{
    struct arena arena = {0};
    struct wanted wanted = {0};
    int operand = 0, status = 0;
    struct str user = principal_of(arg_operand(args, &operand), &arena);
    read_resources(args, arg_flag(args, "--prefix") ? ACL_PREFIXED : ACL_LITERAL, &wanted);
    read_rest(args, &operand, &wanted);
    if (wanted.resources.count == 0)
        vec_push(&wanted.resources, any_resource(args));
    if (wanted.operations.count == 0)
        vec_push(&wanted.operations, ACL_ANY);
    if (wanted.hosts.count == 0)
        vec_push(&wanted.hosts, STR_NULL);
    struct client *client = client_open(args);
    struct table table = new_table(args);
    struct delete_acls_request *request = wire_new(&arena, delete_acls_request);
    int32_t count = 0;
    wire_array(&arena, &request->filters, delete_acls_request_filter,
               (int32_t)(wanted.resources.count * wanted.operations.count * wanted.hosts.count));
    for (size_t r = 0; r < wanted.resources.count; r++)
        for (size_t o = 0; o < wanted.operations.count; o++)
            for (size_t h = 0; h < wanted.hosts.count; h++)
                request->filters.items[count++] =
                    (struct delete_acls_request_filter){wanted.resources.items[r].resource,
                                                        wanted.resources.items[r].name,
                                                        wanted.resources.items[r].pattern,
                                                        user,
                                                        wanted.hosts.items[h],
                                                        wanted.operations.items[o],
                                                        wanted.permission};
    const struct delete_acls_response *response =
        client_must_ask(client, ANY_BROKER, API_DELETE_ACLS, 3, request, &arena);
    for (int32_t i = 0; i < response->filter_results.count && !status; i++) {
        put_removed(&table, &response->filter_results.items[i]);
        status = client_complain("cannot remove ACLs of", user, response->filter_results.items[i].error_code,
                                 response->filter_results.items[i].error_message);
    }
    table_print(&table);
    wanted_free(&wanted);
    client_close(client);
    arena_free(&arena);
    return status;
}
