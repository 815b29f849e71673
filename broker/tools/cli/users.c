/* users.c - `cairn user add|list|remove`: who can come by listeners with SASL/SCRAM. */
#include "broker/front/operations/users.h"
#include "broker/base/net/login.h"
#include "broker/front/operations/names.h"
#include "broker/tools/cli/ask_connections.h"
#include "broker/tools/cli/cli.h"
#include "broker/tools/cli/connect.h"
#include "broker/tools/cli/table.h"
#include "broker/tools/client/cluster.h"

#include <stdio.h>
#include <stdlib.h>

enum { ROUNDS = 8192, LOCKOUT_CHECK_MS = 2000 };

typedef struct alter_user_scram_credentials_response_result result;

static void salt(struct client *client, struct user_credential *credential, struct str password)
{
    if (password.size >= 0) {
        client->shell.env.ops->random(&client->shell.env, credential->salt, SCRAM_SALT);
        users_salt(credential, password);
    }
}

/* Each broker knows only its own login. One that does not respond must not hold up the change. */
static bool another_is_locked_out(struct client *client, const void *request, const struct user_plan *plan,
                                  struct arena *arena)
{
    static const bool is_stopped = false;
    const struct describe_cluster_response *cluster = cluster_brokers(client, false, arena);
    bool locks_out = false;

    for (int32_t i = 0; i < cluster->brokers.count && !locks_out; i++) {
        const struct patience patience = {&is_stopped, client_now(client) + LOCKOUT_CHECK_MS};
        void *response = NULL;

        client->patience = &patience;
        enum err err = client_ask(client, cluster->brokers.items[i].broker_id,
                                  API_DESCRIBE_USER_SCRAM_CREDENTIALS, 0, request, arena, &response);
        client->patience = NULL;
        locks_out = !err && users_locks_out(response, plan);
    }
    return locks_out;
}

/* Returns the user's credentials, or NULL after saying why the change is refused. */
static const struct describe_user_scram_credentials_response *
check(const struct args *args, struct client *client, const struct user_plan *plan, struct arena *arena)
{
    struct str user = str_of(arg_operand(args, &(int){0}));
    const void *request = users_lockout_request(arena, user, plan);
    const struct describe_user_scram_credentials_response *existing =
        client_must_ask(client, ANY_BROKER, API_DESCRIBE_USER_SCRAM_CREDENTIALS, 0, request, arena);

    bool is_new = !users_may_have(existing, SASL_SCRAM_256) && !users_may_have(existing, SASL_SCRAM_512);
    const char *objection = is_new && plan->probe.iterations > 0 ? names_check_user(user) : NULL;
    bool is_checked = !objection && !arg_flag(args, "--force");
    if (is_checked &&
        (users_locks_out(existing, plan) || another_is_locked_out(client, request, plan, arena)))
        objection = USERS_LOCKOUT " with --force";

    if (objection)
        fprintf(stderr, "cairn: %s\n", objection);
    return objection ? NULL : existing;
}

static result alter(struct client *client, struct arena *arena, struct str user,
                    struct user_credential *credential, struct str password)
{
    salt(client, credential, password);

    const struct alter_user_scram_credentials_response *response =
        client_must_ask(client, ANY_BROKER, API_ALTER_USER_SCRAM_CREDENTIALS, 0,
                        users_request(arena, user, credential, 1), arena);
    if (response->results.count != 1)
        return (result){user, KE_UNKNOWN_SERVER_ERROR, STR("the broker's response has no result")};
    return response->results.items[0];
}

/* The first credential of the plan is set in any case, and another only if the user has it. */
static int change(const struct args *args, struct str password)
{
    const char *named = arg_text(args, "--mechanism", NULL);
    struct user_plan plan;
    if (!users_plan(&plan, named ? str_of(named) : STR_NULL, password.size < 0 ? 0 : ROUNDS)) {
        fprintf(stderr, "cairn: --mechanism must be SCRAM-SHA-256 or SCRAM-SHA-512\n");
        return 2;
    }

    struct client *client = client_open(args);
    struct arena arena = {0};
    struct table table = table_of(args, "user mechanism");
    result results[USER_MECHANISMS];
    int16_t errors[USER_MECHANISMS];
    int at = 0, count = 0, changed = 0;
    struct str user = str_of(arg_operand(args, &at));

    /* A user who removes itself cannot send anything after its last credential has gone. */
    bool is_self = client->login && str_is(user, client->login->user);
    bool skips_absent = password.size >= 0 || is_self;

    salt(client, &plan.probe, password);
    const struct describe_user_scram_credentials_response *existing = check(args, client, &plan, &arena);
    if (!existing) {
        arena_free(&arena);
        client_close(client);
        return 1;
    }

    for (int i = 0; i < plan.count && (i == 0 || !errors[0] || errors[0] == KE_RESOURCE_NOT_FOUND); i++) {
        struct user_credential *credential = &plan.credentials[i];
        if (i > 0 && skips_absent && !users_may_have(existing, credential->mechanism))
            continue;

        results[count] = alter(client, &arena, user, credential, password);
        errors[count] = results[count].error_code;
        if (!errors[count++]) {
            changed |= 1 << credential->mechanism;
            table_text(&table, user);
            table_text(&table, str_of(sasl_names[credential->mechanism]));
        }
    }

    const result *deciding = &results[users_deciding_result(errors, count)];
    int status = client_complain("user", user, deciding->error_code, deciding->error_message);
    if (!status && password.size < 0 && !is_self)
        status = connections_await_removal(client, user, changed);
    for (enum sasl_mechanism other = SASL_SCRAM_256; other <= SASL_SCRAM_512 && !status; other++)
        if (!(changed & 1 << other) && !existing->error_code && users_may_have(existing, other))
            fprintf(stderr, "cairn: warning: the former password still logs in with %s\n", sasl_names[other]);

    struct str account = user;
    if (!status && password.size >= 0 && str_take_prefix(&account, "oidc:"))
        fprintf(stderr,
                "cairn: warning: with the default admin.oidc.principal.prefix, this password logs in as the "
                "single sign-on user %.*s\n",
                STR_ARG(account));

    table_print_if_json(&table);
    arena_free(&arena);
    client_close(client);
    return status;
}

/* From the standard input, where neither the list of processes nor the shell's memory has it. */
int cli_user_add(const struct args *args)
{
    static const char mark[3] = {'\xEF', '\xBB', '\xBF'};
    char line[sizeof mark + USER_PASSWORD_MAX + 1];
    struct str password = {line, 0};
    for (int c; password.size < (int32_t)sizeof line && (c = getchar()) != EOF && c != '\r' && c != '\n';)
        line[password.size++] = (char)c;
    if (password.size >= (int32_t)sizeof mark && memcmp(line, mark, sizeof mark) == 0)
        password = (struct str){line + sizeof mark, password.size - (int32_t)sizeof mark};

    const char *fault = ferror(stdin) ? "cannot read the password" : users_check_password(password);
    if (fault) {
        fprintf(stderr, "cairn: %s; pass it as the first line of standard input\n",
                password.size ? fault : "no password given");
        return 1;
    }
    return change(args, password);
}

int cli_user_remove(const struct args *args)
{
    return change(args, STR_NULL);
}

int cli_user_list(const struct args *args)
{
    struct client *client = client_open(args);
    struct arena arena = {0};
    struct table table = table_of(args, "user mechanism iterations");
    const struct describe_user_scram_credentials_response *response =
        client_must_ask(client, ANY_BROKER, API_DESCRIBE_USER_SCRAM_CREDENTIALS, 0,
                        users_describe_request(&arena, STR_NULL), &arena);
    int status = client_complain("users", STR(""), response->error_code, response->error_message);
    for (int32_t i = 0; i < response->results.count; i++)
        for (int32_t c = 0; c < response->results.items[i].credential_infos.count; c++) {
            const struct describe_user_scram_credentials_response_credential_info *info =
                &response->results.items[i].credential_infos.items[c];
            table_text(&table, response->results.items[i].user);
            table_text(&table, str_of(sasl_names[users_mechanism_of(info->mechanism)]));
            table_int(&table, info->iterations);
        }
    table_print(&table);
    arena_free(&arena);
    client_close(client);
    return status;
}
