/* configs_users.c - `kafka-configs` for users: the passwords that SASL/SCRAM asks for. */
#include "broker/cli/kafka/configs.h"
#include "broker/cli/users.h"
#include "broker/client/terminal.h"
#include "broker/sasl/sasl.h"

#include <stdlib.h>

bool users_is_password(struct str name)
{
    return sasl_is_scram(sasl_find(name));
}

void users_describe(struct config_command *command)
{
    struct admin *admin = &command->admin;
    const char *name = command->owners[0].name;
    struct describe_user_scram_credentials_request *request =
        wire_new(&admin->arena, describe_user_scram_credentials_request);
    if (name) {
        wire_array(&admin->arena, &request->users, describe_user_scram_credentials_request_user, 1);
        request->users.items[0].name = str_of(name);
    }
    const struct describe_user_scram_credentials_response *response =
        admin_ask(admin, ANY_BROKER, API_DESCRIBE_USER_SCRAM_CREDENTIALS, 0, request);
    if (response->error_code)
        configs_fail(command, response->error_code, response->error_message);
    for (int32_t i = 0; i < response->results.count; i++) {
        const struct describe_user_scram_credentials_response_result *user = &response->results.items[i];
        if (user->error_code == KE_RESOURCE_NOT_FOUND)
            continue;
        printf("SCRAM credential configs for user-principal '%.*s' are ", TERMINAL_ARG(user->user));
        for (int32_t c = 0; c < user->credential_infos.count; c++)
            printf(
                "%s%s=iterations=%d", c ? ", " : "",
                sasl_names[user->credential_infos.items[c].mechanism == 1 ? SASL_SCRAM_256 : SASL_SCRAM_512],
                user->credential_infos.items[c].iterations);
        putchar('\n');
    }
}

/* "[iterations=N,]password=TEXT" */
static struct user_change read_password(struct config_command *command, const struct config_change *change)
{
    struct user_change wanted = {str_of(command->owners[0].name), STR_NULL, sasl_find(change->name),
                                 SCRAM_ROUNDS_MIN};
    if (change->value.size < 0)
        return wanted;
    const char *text = arena_str(&command->admin.arena, change->value).data, *comma = strchr(text, ',');
    if (strncmp(text, "iterations=", 11) == 0 && comma) {
        long rounds = strtol(text + 11, NULL, 10);
        wanted.rounds = rounds == -1 ? SCRAM_ROUNDS_MIN : (int32_t)rounds;
        text = comma + 1;
    }
    if (strncmp(text, "password=", 9) != 0)
        opts_fail(command->admin.opts, "Invalid credential property %.*s", STR_ARG(change->name));
    if (wanted.rounds < SCRAM_ROUNDS_MIN)
        opts_fail(command->admin.opts, "Iterations %d is less than the minimum %d required for %.*s",
                  wanted.rounds, SCRAM_ROUNDS_MIN, STR_ARG(change->name));
    wanted.password = str_of(text + 9);
    return wanted;
}

void users_alter(struct config_command *command)
{
    struct admin *admin = &command->admin;
    struct user_change *changes = arena_alloc(&admin->arena, (size_t)command->change_count * sizeof *changes);
    if (!*command->owners[0].name)
        opts_fail(admin->opts,
                  "The use of --entity-default or --user-defaults is not allowed with User SCRAM "
                  "Credentials using --bootstrap-server.");
    for (int32_t i = 0; i < command->change_count; i++) {
        if (!users_is_password(command->changes[i].name))
            opts_fail(admin->opts,
                      "Cannot alter both quota and SCRAM credential configs simultaneously for 'users' "
                      "using --bootstrap-server.");
        changes[i] = read_password(command, &command->changes[i]);
    }
    const struct alter_user_scram_credentials_response *response =
        admin_ask(admin, ANY_BROKER, API_ALTER_USER_SCRAM_CREDENTIALS, 0,
                  users_request(admin->client, &admin->arena, changes, command->change_count));
    for (int32_t i = 0; i < response->results.count; i++)
        if (response->results.items[i].error_code)
            configs_fail(command, response->results.items[i].error_code,
                         response->results.items[i].error_message);
}
