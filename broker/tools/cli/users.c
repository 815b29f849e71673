/* users.c - `cairn user add|list|remove`: who can come by listeners with SASL/SCRAM. */
#include "broker/front/operations/users.h"
#include "broker/base/net/login.h"
#include "broker/tools/cli/ask_connections.h"
#include "broker/tools/cli/cli.h"
#include "broker/tools/cli/connect.h"
#include "broker/tools/cli/table.h"

#include <stdio.h>
#include <stdlib.h>

enum { ROUNDS = 8192 };

typedef struct alter_user_scram_credentials_response_result result;

static result alter(struct client *client, struct arena *arena, struct str user,
                    struct user_credential *credential, struct str password)
{
    if (password.size >= 0) {
        client->shell.env.ops->random(&client->shell.env, credential->salt, SCRAM_SALT);
        users_salt(credential, password);
    }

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
    const struct describe_user_scram_credentials_response *existing = NULL;
    if (plan.count > 1 && (password.size >= 0 || is_self))
        existing = client_must_ask(client, ANY_BROKER, API_DESCRIBE_USER_SCRAM_CREDENTIALS, 0,
                                   users_describe_request(&arena, user), &arena);

    for (int i = 0; i < plan.count && (i == 0 || !errors[0] || errors[0] == KE_RESOURCE_NOT_FOUND); i++) {
        struct user_credential *credential = &plan.credentials[i];
        if (i > 0 && existing && !users_may_have(existing, credential->mechanism))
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
