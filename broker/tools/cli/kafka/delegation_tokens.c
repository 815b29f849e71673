/* delegation_tokens.c - `kafka-delegation-tokens`: who lets whom speak for him, and until when (KIP-48). */
#include "broker/tools/cli/kafka/admin.h"
#include "broker/tools/cli/kafka/tools.h"
#include "broker/tools/client/terminal.h"
#include "broker/tools/client/when.h"
#include "common/crypto.h"

static const struct flag flags[] = {
    FLAG_BOOTSTRAP,
    FLAG_CONFIG("command-config"),
    {"create", NULL, "Make a token"},
    {"renew", NULL, "Let one be good for longer"},
    {"expire", NULL, "Let one end at once, or earlier"},
    {"describe", NULL, "Show those of --owner-principal"},
    {"owner-principal", "[User:NAME]", "For whom it speaks; to describe also who may renew it"},
    {"renewer-principal", "[User:NAME]", "Who may renew it beside its owner"},
    {"max-life-time-period", "MS", "How long it can be renewed; -1: as long as brokers let it"},
    {"renew-time-period", "MS", "For how long it is good from now on; -1: as long as brokers let it"},
    {"expiry-time-period", "MS", "When it shall end; -1: at once"},
    {"hmac", "[HMAC]", "Which one"},
    {0}};

/* ---- how they look ---- */

static struct str base64(struct admin *admin, struct bytes data)
{
    struct buf text = {0};
    buf_put_base64(&text, data.data, data.size > 0 ? (size_t)data.size : 0);
    struct str copy = arena_str(&admin->arena, (struct str){(char *)text.data, (int32_t)text.size});
    buf_free(&text);
    return copy;
}

typedef struct describe_delegation_token_response_token token;

static struct str principal(struct admin *admin, struct str type, struct str name)
{
    return arena_printf(&admin->arena, "%.*s:%.*s", STR_ARG(type), STR_ARG(name));
}

static void print_row(const struct str cells[8])
{
    static const int widths[] = {15, 30, 15, 15, 25, 15, 15, 15};
    putchar('\n');
    for (size_t i = 0; i < countof(widths); i++)
        printf("%s%-*.*s", i ? " " : "", widths[i], TERMINAL_ARG(cells[i]));
    putchar('\n');
}

static void print_tokens(struct admin *admin, const token *tokens, int32_t count)
{
    char issued[WHEN_TEXT], expires[WHEN_TEXT], max[WHEN_TEXT];
    print_row((struct str[]){STR("TOKENID"), STR("HMAC"), STR("OWNER"), STR("REQUESTER"), STR("RENEWERS"),
                             STR("ISSUEDATE"), STR("EXPIRYDATE"), STR("MAXDATE")});
    for (int32_t i = 0; i < count; i++) {
        const token *one = &tokens[i];
        struct str renewers = STR("[");
        for (int32_t r = 0; r < one->renewers.count; r++)
            renewers = arena_printf(&admin->arena, "%.*s%s%.*s:%.*s", STR_ARG(renewers), r ? ", " : "",
                                    STR_ARG(one->renewers.items[r].principal_type),
                                    STR_ARG(one->renewers.items[r].principal_name));
        print_row((struct str[]){
            one->token_id, base64(admin, one->hmac),
            principal(admin, one->principal_type, one->principal_name),
            principal(admin, one->token_requester_principal_type, one->token_requester_principal_name),
            arena_printf(&admin->arena, "%.*s]", STR_ARG(renewers)),
            str_of(when_print(one->issue_timestamp, issued)),
            str_of(when_print(one->expiry_timestamp, expires)), str_of(when_print(one->max_timestamp, max))});
    }
}

/* ---- the command line ---- */

struct users { /* "User:NAME" in two parts. */
    struct describe_delegation_token_request_owner *items;
    int32_t count;
};

static struct users read_users(struct admin *admin, const char *flag)
{
    struct users users = {0};
    const char *text;
    users.items = arena_alloc(&admin->arena, (admin->opts->given.count + 1) * sizeof *users.items);
    for (int at = 0; (text = opts_next(admin->opts, flag, &at));) {
        struct str name = opts_principal(admin->opts, text);
        int32_t size = (int32_t)((char *)memchr(name.data, ':', (size_t)name.size) - name.data);
        users.items[users.count++] = (struct describe_delegation_token_request_owner){
            {name.data, size}, {name.data + size + 1, name.size - size - 1}};
    }
    return users;
}

static void print_users(const struct users *users)
{
    for (int32_t i = 0; i < users->count; i++)
        printf("%s%.*s:%.*s", i ? ", " : "", STR_ARG(users->items[i].principal_type),
               STR_ARG(users->items[i].principal_name));
}

static struct bytes read_hmac(struct admin *admin)
{
    const char *text = opts_text(admin->opts, "hmac");
    size_t cap = text ? strlen(text) : 0, size;
    uint8_t *data = arena_alloc(&admin->arena, cap + 1);
    if (!base64_read(str_of(text), data, cap, &size))
        opts_fail(admin->opts, "--hmac is no text in base64");
    return (struct bytes){data, (int32_t)size};
}

static void succeed(struct admin *admin, int16_t error)
{
    if (error)
        opts_refuse(admin->opts, error, STR_NULL);
}

/* ---- what it does ---- */

static void create(struct admin *admin)
{
    struct create_delegation_token_request *request =
        wire_new(&admin->arena, create_delegation_token_request);
    struct users renewers = read_users(admin, "renewer-principal");
    request->max_lifetime_ms = opts_int(admin->opts, "max-life-time-period", -1);
    printf("Calling create token operation with renewers :[");
    print_users(&renewers);
    printf("] , max-life-time-period :%lld\n", (long long)request->max_lifetime_ms);
    struct users owners = read_users(admin, "owner-principal");
    wire_array(&admin->arena, &request->renewers, create_delegation_token_request_renewer, renewers.count);
    for (int32_t i = 0; i < renewers.count; i++)
        request->renewers.items[i] = (struct create_delegation_token_request_renewer){
            renewers.items[i].principal_type, renewers.items[i].principal_name};
    request->owner_principal_type = owners.count ? owners.items[0].principal_type : STR_NULL;
    request->owner_principal_name = owners.count ? owners.items[0].principal_name : STR_NULL;
    const struct create_delegation_token_response *made =
        admin_ask(admin, ANY_BROKER, API_CREATE_DELEGATION_TOKEN, 3, request);
    succeed(admin, made->error_code);
    token one = {.principal_type = made->principal_type,
                 .principal_name = made->principal_name,
                 .token_requester_principal_type = made->token_requester_principal_type,
                 .token_requester_principal_name = made->token_requester_principal_name,
                 .issue_timestamp = made->issue_timestamp_ms,
                 .expiry_timestamp = made->expiry_timestamp_ms,
                 .max_timestamp = made->max_timestamp_ms,
                 .token_id = made->token_id,
                 .hmac = made->hmac};
    wire_array(&admin->arena, &one.renewers, describe_delegation_token_response_renewer, renewers.count);
    for (int32_t i = 0; i < renewers.count; i++)
        one.renewers.items[i] = (struct describe_delegation_token_response_renewer){
            renewers.items[i].principal_type, renewers.items[i].principal_name};
    printf("Created delegation token with tokenId : %.*s\n", STR_ARG(one.token_id));
    print_tokens(admin, &one, 1);
}

static void renew(struct admin *admin)
{
    char text[WHEN_TEXT];
    const struct renew_delegation_token_request request = {read_hmac(admin),
                                                           opts_int(admin->opts, "renew-time-period", -1)};
    printf("Calling renew token operation with hmac :%s , renew-time-period :%lld\n",
           opts_text(admin->opts, "hmac"), (long long)request.renew_period_ms);
    const struct renew_delegation_token_response *response =
        admin_ask(admin, ANY_BROKER, API_RENEW_DELEGATION_TOKEN, 2, &request);
    succeed(admin, response->error_code);
    printf("Completed renew operation. New expiry date : %s",
           when_print(response->expiry_timestamp_ms, text));
}

static void expire(struct admin *admin)
{
    char text[WHEN_TEXT];
    const struct expire_delegation_token_request request = {read_hmac(admin),
                                                            opts_int(admin->opts, "expiry-time-period", -1)};
    printf("Calling expire token operation with hmac :%s , expire-time-period :%lld\n",
           opts_text(admin->opts, "hmac"), (long long)request.expiry_time_period_ms);
    const struct expire_delegation_token_response *response =
        admin_ask(admin, ANY_BROKER, API_EXPIRE_DELEGATION_TOKEN, 2, &request);
    succeed(admin, response->error_code);
    printf("Completed expire operation. New expiry date : %s",
           when_print(response->expiry_timestamp_ms, text));
}

/* Without an owner Kafka's command asks for the tokens of nobody, and gets none. `cairn token list` is
 * better. */
static void describe(struct admin *admin)
{
    struct users owners = read_users(admin, "owner-principal");
    const struct describe_delegation_token_request request = {{owners.items, owners.count}};
    if (owners.count) {
        printf("Calling describe token operation for owners: [");
        print_users(&owners);
        printf("]\n");
    } else {
        printf("Calling describe token operation for current user.\n");
    }
    const struct describe_delegation_token_response *response =
        admin_ask(admin, ANY_BROKER, API_DESCRIBE_DELEGATION_TOKEN, 3, &request);
    succeed(admin, response->error_code);
    printf("Total number of tokens : %d", response->tokens.count);
    print_tokens(admin, response->tokens.items, response->tokens.count);
}

static void check(const struct opts *opts)
{
    if (opts_has(opts, "create") + opts_has(opts, "renew") + opts_has(opts, "expire") +
            opts_has(opts, "describe") !=
        1)
        opts_usage(opts,
                   "Command must include exactly one action: --create, --renew, --expire or --describe");
    opts_need(opts, "bootstrap-server");
    if (!opts_config_file(opts, "command-config"))
        opts_need(opts, "command-config");
    if (opts_has(opts, "create"))
        opts_need(opts, "max-life-time-period");
    if (opts_has(opts, "renew") || opts_has(opts, "expire"))
        opts_need(opts, "hmac");
    if (opts_has(opts, "renew"))
        opts_need(opts, "renew-time-period");
    if (opts_has(opts, "expire"))
        opts_need(opts, "expiry-time-period");
    opts_exclude(opts, "create", "hmac renew-time-period expiry-time-period");
    opts_exclude(opts, "renew", "renewer-principal max-life-time-period expiry-time-period owner-principal");
    opts_exclude(opts, "expire", "max-life-time-period renew-time-period owner-principal");
    opts_exclude(opts, "describe", "renew-time-period max-life-time-period hmac expiry-time-period");
}

static int run(struct opts *opts)
{
    struct admin admin;
    check(opts);
    admin_open(&admin, opts);
    if (opts_has(opts, "create"))
        create(&admin);
    else if (opts_has(opts, "renew"))
        renew(&admin);
    else if (opts_has(opts, "expire"))
        expire(&admin);
    else
        describe(&admin);
    admin_close(&admin);
    return 0;
}

const struct tool kafka_delegation_tokens = {.name = "kafka-delegation-tokens",
                                             .run = run,
                                             .help =
                                                 "Make tokens by which programs come in the name of a user.",
                                             .flags = flags,
                                             .names_errors = true};
