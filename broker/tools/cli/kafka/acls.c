/* acls.c - `kafka-acls`: who may do what. */
#include "broker/base/acl/acl.h"
#include "broker/tools/cli/kafka/admin.h"
#include "broker/tools/cli/kafka/tools.h"
#include "broker/tools/client/terminal.h"

#include <strings.h>

static const struct flag flags[] = {
    FLAG_BOOTSTRAP,
    {"bootstrap-controller", "HOST:PORT,...", "Its controllers, in the place of --bootstrap-server"},
    {"command-config", "[FILE]", "Settings of the client, as a properties file"},
    {"add", NULL, "Add ACLs"},
    {"remove", NULL, "Remove ACLs"},
    {"list", NULL, "List ACLs"},
    {"topic", "TOPIC", "On which topic; *: on all of them"},
    {"group", "GROUP", "On which group; *: on all of them"},
    {"transactional-id", "ID", "On which transactional id; *: on all of them"},
    {"delegation-token", "TOKEN", "On which delegation token"},
    {"user-principal", "USER", "On which user, for tokens created in that user's name"},
    {"cluster", NULL, "On the cluster"},
    {"resource-pattern-type", "TYPE",
     "literal: the name is just that; prefixed: whatever begins with it; to list and remove also any (either "
     "of "
     "the two) and match (whatever is about a resource of that name)"},
    {"operation", "OPERATION", "What is allowed or denied: Read, Write, DescribeConfigs, ..., All"},
    {"allow-principal", "User:NAME", "The principal to allow; User:* for all"},
    {"deny-principal", "User:NAME", "Who may not, whatever else allows it"},
    {"allow-host", "ADDRESS", "The host to allow; all hosts by default"},
    {"deny-host", "ADDRESS", "The host to deny; all hosts by default"},
    {"principal", "[User:NAME]", "List only the ACLs of this principal"},
    {"producer", NULL, "What a producer needs on --topic, and on --transactional-id"},
    {"consumer", NULL, "What a consumer needs on --topic and --group"},
    {"idempotent", NULL, "With --producer: also the right to write idempotently"},
    {"force", NULL, "Ask nothing before removing"},
    {0}};

/* Texts of all of these belong to the command line or to an answer. */
struct about {
    struct acl resource; /* Only what it is. */
    VEC(struct acl) entries;
    struct map digests; /* Of the entries. */
};

struct abouts {
    VEC(struct about) list;
    struct map places; /* Type, pattern and name -> position in `list`, plus one. */
};

static struct about *find(struct abouts *all, const struct acl *resource)
{
    struct buf key = {0};
    buf_printf(&key, "%d %d %.*s", resource->resource, resource->pattern, STR_ARG(resource->name));
    uintptr_t place = (uintptr_t)map_get_str(&all->places, buf_text(&key));
    if (!place) {
        vec_push(&all->list, (struct about){.resource = *resource});
        place = all->list.count;
        map_put_str(&all->places, buf_text(&key), (void *)place);
    }

    buf_free(&key);
    return &all->list.items[place - 1];
}

static bool has(const struct about *about, const struct acl *entry)
{
    struct acl_digest digest = acl_digest_of(entry);
    return map_get(&about->digests, &digest, sizeof digest) != NULL;
}

static void put(struct about *about, const struct acl *entry)
{
    struct acl_digest digest = acl_digest_of(entry);
    if (!map_put(&about->digests, &digest, sizeof digest, about))
        vec_push(&about->entries, *entry);
}

static void free_all(struct abouts *all)
{
    for (size_t i = 0; i < all->list.count; i++) {
        vec_free(&all->list.items[i].entries);
        map_free(&all->list.items[i].digests);
    }
    vec_free(&all->list);
    map_free(&all->places);
}

/* ---- how they look ---- */

static void print_resource(const struct acl *resource)
{
    printf("`ResourcePattern(resourceType=%s, name=%.*s, patternType=%s)`",
           acl_resource_name(resource->resource), TERMINAL_ARG(resource->name),
           acl_pattern_name(resource->pattern));
}

static void print_entry(const struct acl *entry)
{
    printf("(principal=%.*s, host=%.*s, operation=%s, permissionType=%s)", TERMINAL_ARG(entry->principal),
           TERMINAL_ARG(entry->host), acl_operation_name(entry->operation),
           acl_permission_name(entry->permission));
}

static void print_entries(const struct about *about)
{
    for (size_t i = 0; i < about->entries.count; i++) {
        putchar('\t');
        print_entry(&about->entries.items[i]);
        putchar('\n');
    }
}

/* ---- the command line ---- */

static int8_t pattern_type(const struct opts *opts)
{
    const char *text = opts_text(opts, "resource-pattern-type");
    int8_t type = text ? acl_pattern_of(str_of(text)) : ACL_LITERAL;
    if (!type)
        opts_fail(opts, "Cannot parse argument '%s' of option resource-pattern-type", text);
    return type;
}

static void read_resources(const struct opts *opts, struct abouts *all)
{
    static const struct {
        const char *flag;
        int8_t resource;
    } kinds[] = {{"topic", ACL_TOPIC},
                 {"group", ACL_GROUP},
                 {"transactional-id", ACL_TXN_ID},
                 {"delegation-token", ACL_TOKEN},
                 {"user-principal", ACL_USER}};
    int8_t pattern = pattern_type(opts);
    const char *name;
    for (size_t i = 0; i < countof(kinds); i++)
        for (int at = 0; (name = opts_next(opts, kinds[i].flag, &at));)
            find(all,
                 &(struct acl){.resource = kinds[i].resource, .pattern = pattern, .name = opts_trim(name)});
    if (pattern == ACL_LITERAL && (opts_has(opts, "cluster") || opts_has(opts, "idempotent")))
        find(all, &(struct acl){.resource = ACL_CLUSTER, .pattern = pattern, .name = ACL_CLUSTER_NAME});
}

/* Each of the principals, from each of the hosts. */
static void add_entries(const struct opts *opts, struct about *about, int8_t permission, int8_t operation)
{
    const char *who = permission == ACL_ALLOW ? "allow-principal" : "deny-principal", *name;
    const char *from = permission == ACL_ALLOW ? "allow-host" : "deny-host", *host;
    for (int p = 0; (name = opts_next(opts, who, &p));) {
        struct acl entry = {.operation = operation,
                            .permission = permission,
                            .principal = opts_principal(opts, name),
                            .host = STR("*")};
        if (!opts_has(opts, from))
            put(about, &entry);
        for (int h = 0; (host = opts_next(opts, from, &h));) {
            entry.host = opts_trim(host);
            put(about, &entry);
        }
    }
}

static void check_operations(const struct opts *opts, const struct about *about, int32_t operations)
{
    enum acl_resource resource = (enum acl_resource)about->resource.resource;
    int32_t good = acl_operations_on(resource) | 1 << ACL_ALL;
    char list[400];
    int size = 0;
    if (!(operations & ~good))
        return;
    for (int i = ACL_ALL; i < ACL_OPERATIONS; i++)
        if (good & 1 << i)
            size += snprintf(list + size, sizeof list - (size_t)size, "%s%s", size ? ", " : "",
                             acl_operation_name(i));
    opts_usage(opts, "ResourceType %s only supports operations [%s]", acl_resource_name(resource), list);
}

/* A bit for each operation; 1: one that there is not. */
static int32_t read_operations(const struct opts *opts)
{
    int32_t operations = 0;
    const char *name;
    for (int at = 0; (name = opts_next(opts, "operation", &at));)
        operations |= 1 << acl_operation_of(opts_trim(name));
    return operations ? operations : 1 << ACL_ALL;
}

/* What --producer and --consumer need of such a resource. */
static int32_t role_operations(const struct opts *opts, int8_t resource)
{
    int32_t operations = 0;
    if (opts_has(opts, "producer"))
        operations |= resource == ACL_TOPIC    ? 1 << ACL_WRITE | 1 << ACL_DESCRIBE | 1 << ACL_CREATE
                      : resource == ACL_TXN_ID ? 1 << ACL_WRITE | 1 << ACL_DESCRIBE
                      : resource == ACL_CLUSTER && opts_has(opts, "idempotent") ? 1 << ACL_IDEMPOTENT_WRITE
                                                                                : 0;
    if (opts_has(opts, "consumer"))
        operations |= resource == ACL_TOPIC   ? 1 << ACL_READ | 1 << ACL_DESCRIBE
                      : resource == ACL_GROUP ? 1 << ACL_READ
                                              : 0;
    return operations;
}

/* The resources of the command line, each with the entries that it asks for. */
static void read_acls(const struct opts *opts, struct abouts *all)
{
    bool role = opts_has(opts, "producer") || opts_has(opts, "consumer");
    size_t kept = 0;
    read_resources(opts, all);
    if (all->list.count == 0)
        opts_usage(opts, "You must provide at least one resource: --topic <topic> or --cluster or --group "
                         "<group> or --delegation-token <Delegation Token ID>");
    for (size_t i = 0; i < all->list.count; i++) {
        struct about about = all->list.items[i];
        int32_t operations = role ? role_operations(opts, about.resource.resource) : read_operations(opts);
        if (!operations)
            continue;
        for (int8_t operation = 0; operation < ACL_OPERATIONS; operation++)
            if (operations & 1 << operation) {
                add_entries(opts, &about, ACL_ALLOW, operation);
                add_entries(opts, &about, ACL_DENY, operation);
            }
        if (about.entries.count)
            check_operations(opts, &about, operations);
        all->list.items[kept++] = about;
    }
    all->list.count = kept;
    map_free(&all->places); /* The positions have changed. */
}

/* ---- asking ---- */

static void describe(struct admin *admin, const struct acl *resource, struct abouts *found)
{
    const struct describe_acls_request request = {
        resource->resource, resource->name, resource->pattern, STR_NULL, STR_NULL, ACL_ANY, ACL_ANY};
    const struct describe_acls_response *response =
        admin_ask(admin, admin->anyone, API_DESCRIBE_ACLS, 3, &request);
    if (response->error_code)
        opts_refuse(admin->opts, response->error_code, response->error_message);
    for (int32_t r = 0; r < response->resources.count; r++) {
        const struct describe_acls_response_resource *from = &response->resources.items[r];
        struct about *about = find(found, &(struct acl){.resource = from->resource_type,
                                                        .pattern = from->pattern_type,
                                                        .name = from->resource_name});
        for (int32_t i = 0; i < from->acls.count; i++)
            put(about, &(struct acl){.operation = from->acls.items[i].operation,
                                     .permission = from->acls.items[i].permission_type,
                                     .principal = from->acls.items[i].principal,
                                     .host = from->acls.items[i].host});
    }
}

static void list(struct admin *admin)
{
    const struct opts *opts = admin->opts;
    struct abouts filters = {0}, found = {0};
    int at = 0;
    const char *name = opts_next(opts, "principal", &at);
    read_resources(opts, &filters);
    if (filters.list.count == 0)
        describe(admin, &(struct acl){.resource = ACL_ANY, .pattern = ACL_ANY, .name = STR_NULL}, &found);
    for (size_t i = 0; i < filters.list.count; i++)
        describe(admin, &filters.list.items[i].resource, &found);
    do {
        if (name)
            printf("ACLs for principal `%s`\n", name);
        for (size_t i = 0; i < found.list.count; i++) {
            struct about shown = {.resource = found.list.items[i].resource};
            for (size_t e = 0; e < found.list.items[i].entries.count; e++)
                if (!name ||
                    str_eq(found.list.items[i].entries.items[e].principal, opts_principal(opts, name)))
                    vec_push(&shown.entries, found.list.items[i].entries.items[e]);
            if (shown.entries.count) {
                printf("Current ACLs for resource ");
                print_resource(&shown.resource);
                printf(":\n");
                print_entries(&shown);
                putchar('\n');
            }
            vec_free(&shown.entries);
        }
    } while (name && (name = opts_next(opts, "principal", &at)));
    free_all(&filters);
    free_all(&found);
}

static void create(struct admin *admin, const struct about *about)
{
    struct create_acls_request *request = wire_new(&admin->arena, create_acls_request);
    wire_array(&admin->arena, &request->creations, create_acls_request_creation,
               (int32_t)about->entries.count);
    for (size_t i = 0; i < about->entries.count; i++) {
        const struct acl *entry = &about->entries.items[i];
        request->creations.items[i] = (struct create_acls_request_creation){
            about->resource.resource, about->resource.name, about->resource.pattern,
            entry->principal,         entry->host,          entry->operation,
            entry->permission};
    }
    const struct create_acls_response *response =
        admin_ask(admin, admin->anyone, API_CREATE_ACLS, 3, request);
    for (int32_t i = 0; i < response->results.count; i++)
        if (response->results.items[i].error_code)
            opts_refuse(admin->opts, response->results.items[i].error_code,
                        response->results.items[i].error_message);
}

static void add(struct admin *admin)
{
    struct abouts wanted = {0};
    int8_t pattern = pattern_type(admin->opts);
    if (pattern != ACL_LITERAL && pattern != ACL_PREFIXED)
        opts_usage(admin->opts, "A '--resource-pattern-type' value of '%s' is not valid when adding acls.",
                   acl_pattern_name(pattern));
    read_acls(admin->opts, &wanted);
    for (size_t i = 0; i < wanted.list.count; i++)
        if (wanted.list.items[i].entries.count == 0)
            opts_usage(admin->opts,
                       "You must specify one of: --allow-principal, --deny-principal when trying to "
                       "add ACLs.");
    for (size_t i = 0; i < wanted.list.count; i++) {
        struct abouts there = {0};
        struct about fresh = {.resource = wanted.list.items[i].resource};
        describe(admin, &fresh.resource, &there);
        for (size_t e = 0; e < wanted.list.items[i].entries.count; e++) {
            const struct acl *entry = &wanted.list.items[i].entries.items[e];
            if (!has(find(&there, &fresh.resource), entry)) {
                vec_push(&fresh.entries, *entry);
                continue;
            }
            printf("Acl (pattern=ResourcePattern(resourceType=%s, name=%.*s, patternType=%s), entry=",
                   acl_resource_name(fresh.resource.resource), STR_ARG(fresh.resource.name),
                   acl_pattern_name(fresh.resource.pattern));
            print_entry(entry);
            printf(") already exists.\n");
        }
        if (fresh.entries.count) {
            printf("Adding ACLs for resource ");
            print_resource(&fresh.resource);
            printf(": \n ");
            print_entries(&fresh);
            putchar('\n');
            create(admin, &fresh);
        }
        vec_free(&fresh.entries);
        free_all(&there);
    }
    free_all(&wanted);
}

static bool confirmed(const struct opts *opts)
{
    char answer[8] = "";
    if (opts_has(opts, "force"))
        return true;
    printf("? (y/n)\n");
    fflush(stdout);
    return fgets(answer, sizeof answer, stdin) && strcasecmp(answer, "y\n") == 0;
}

/* Without entries all that there are. */
static void delete_acls(struct admin *admin, const struct about *about)
{
    static const struct acl any = {
        .operation = ACL_ANY, .permission = ACL_ANY, .principal = {NULL, -1}, .host = {NULL, -1}};
    struct delete_acls_request *request = wire_new(&admin->arena, delete_acls_request);
    int32_t count = about->entries.count ? (int32_t)about->entries.count : 1;
    wire_array(&admin->arena, &request->filters, delete_acls_request_filter, count);
    for (int32_t i = 0; i < count; i++) {
        const struct acl *entry = about->entries.count ? &about->entries.items[i] : &any;
        request->filters.items[i] = (struct delete_acls_request_filter){
            about->resource.resource, about->resource.name, about->resource.pattern,
            entry->principal,         entry->host,          entry->operation,
            entry->permission};
    }
    const struct delete_acls_response *response =
        admin_ask(admin, admin->anyone, API_DELETE_ACLS, 3, request);
    for (int32_t i = 0; i < response->filter_results.count; i++)
        if (response->filter_results.items[i].error_code)
            opts_refuse(admin->opts, response->filter_results.items[i].error_code,
                        response->filter_results.items[i].error_message);
}

static void remove_acls(struct admin *admin)
{
    struct abouts wanted = {0};
    bool asks = !opts_has(admin->opts, "force");
    read_acls(admin->opts, &wanted);
    for (size_t i = 0; i < wanted.list.count; i++) {
        const struct about *about = &wanted.list.items[i];
        if (asks && about->entries.count) {
            printf("Are you sure you want to remove ACLs: \n ");
            print_entries(about);
            printf(" from resource filter ");
        } else if (asks) {
            printf("Are you sure you want to delete all ACLs for resource filter ");
        }
        if (asks)
            print_resource(&about->resource);
        if (confirmed(admin->opts))
            delete_acls(admin, about);
    }
    free_all(&wanted);
}

static void check(const struct opts *opts)
{
    bool topic = opts_has(opts, "topic"), group = opts_has(opts, "group"),
         writes = opts_has(opts, "producer");
    if (opts_has(opts, "bootstrap-server") && opts_has(opts, "bootstrap-controller"))
        opts_usage(opts, "Only one of --bootstrap-server or --bootstrap-controller must be specified");
    if (!opts_has(opts, "bootstrap-server") && !opts_has(opts, "bootstrap-controller"))
        opts_usage(opts, "One of --bootstrap-server or --bootstrap-controller must be specified");
    if (opts_has(opts, "add") + opts_has(opts, "remove") + opts_has(opts, "list") != 1)
        opts_usage(opts, "Command must include exactly one action: --list, --add, --remove. ");
    opts_exclude(opts, "list", "producer consumer allow-host allow-principal deny-host deny-principal");
    opts_exclude(opts, "producer", "operation deny-principal deny-host");
    opts_exclude(opts, "consumer", "operation deny-principal deny-host");
    if (opts_has(opts, "principal") && !opts_has(opts, "list"))
        opts_usage(opts, "The --principal option is only available if --list is set");
    if (writes && !topic)
        opts_usage(opts, "With --producer you must specify a --topic");
    if (opts_has(opts, "idempotent") && !writes)
        opts_usage(opts, "The --idempotent option is only available if --producer is set");
    if (opts_has(opts, "consumer") &&
        (!topic || !group || (!writes && (opts_has(opts, "cluster") || opts_has(opts, "transactional-id")))))
        opts_usage(opts, "With --consumer you must specify a --topic and a --group and no --cluster or "
                         "--transactional-id option should be specified.");
}

static int run(struct opts *opts)
{
    struct admin admin;
    check(opts);
    admin_open(&admin, opts);
    if (opts_has(opts, "add"))
        add(&admin);
    else if (opts_has(opts, "remove"))
        remove_acls(&admin);
    else
        list(&admin);
    admin_close(&admin);
    return 0;
}

const struct tool kafka_acls = {.name = "kafka-acls",
                                .run = run,
                                .help = "Say who may do what.",
                                .flags = flags,
                                .failure = "Error while executing ACL command: ",
                                .fails_on_stdout = true,
                                .names_errors = true};
