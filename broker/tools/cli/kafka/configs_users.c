/* configs_users.c - `kafka-configs` for users: the passwords that SASL/SCRAM asks for. */
#include "broker/front/operations/users.h"
#include "broker/tools/cli/kafka/configs.h"
#include "broker/tools/client/terminal.h"

#include <stdlib.h>

bool users_is_password(struct str name)
{
    return sasl_is_scram(sasl_find(name));
}

void users_describe(struct config_command *command)
{
    struct admin *admin = &command->admin;
    const char *name = command->owners[0].name;
    const struct describe_user_scram_credentials_response *response =
        admin_ask(admin, ANY_BROKER, API_DESCRIBE_USER_SCRAM_CREDENTIALS, 0,
                  users_describe_request(&admin->arena, name ? str_of(name) : STR_NULL));
    if (response->error_code)
        configs_fail(command, response->error_code, response->error_message);
    for (int32_t i = 0; i < response->results.count; i++) {
        const struct describe_user_scram_credentials_response_result *user = &response->results.items[i];
        if (user->error_code == KE_RESOURCE_NOT_FOUND)
            continue;
        printf("SCRAM credential configs for user-principal '%.*s' are ", TERMINAL_ARG(user->user));
        for (int32_t c = 0; c < user->credential_infos.count; c++)
            printf("%s%s=iterations=%d", c ? ", " : "",
                   sasl_names[users_mechanism_of(user->credential_infos.items[c].mechanism)],
                   user->credential_infos.items[c].iterations);
        putchar('\n');
    }
}

/* "[iterations=N,]password=TEXT" */
static struct user_credential read_password(struct config_command *command,
                                            const struct config_change *change)
{
    struct user_credential wanted = {.mechanism = (enum sasl_mechanism)sasl_find(change->name)};
    if (change->value.size < 0)
        return wanted;
    wanted.iterations = SCRAM_ROUNDS_MIN;
    const char *text = arena_str(&command->admin.arena, change->value).data, *comma = strchr(text, ',');
    if (strncmp(text, "iterations=", 11) == 0 && comma) {
        char *end;
        long rounds = strtol(text + 11, &end, 10);
        if (end != comma || rounds < INT32_MIN || rounds > INT32_MAX)
            opts_fail(command->admin.opts, "Invalid credential property %.*s", STR_ARG(change->name));
        wanted.iterations = rounds == -1 ? SCRAM_ROUNDS_MIN : (int32_t)rounds;
        text = comma + 1;
    }
    if (strncmp(text, "password=", 9) != 0)
        opts_fail(command->admin.opts, "Invalid credential property %.*s", STR_ARG(change->name));
    if (wanted.iterations < SCRAM_ROUNDS_MIN)
        opts_fail(command->admin.opts, "Iterations %d is less than the minimum %d required for %.*s",
                  wanted.iterations, SCRAM_ROUNDS_MIN, STR_ARG(change->name));
    const char *fault = users_check_password(str_of(text + 9));
    if (fault)
        configs_fail(command, KE_UNACCEPTABLE_CREDENTIAL, str_of(fault));
    struct env *env = &command->admin.client->shell.env;
    env->ops->random(env, wanted.salt, SCRAM_SALT);
    users_salt(&wanted, str_of(text + 9));
    return wanted;
}

void users_alter(struct config_command *command)
{
    struct admin *admin = &command->admin;
    struct user_credential *changes =
        arena_alloc(&admin->arena, (size_t)command->change_count * sizeof *changes);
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
    const struct alter_user_scram_credentials_response *response = admin_ask(
        admin, ANY_BROKER, API_ALTER_USER_SCRAM_CREDENTIALS, 0,
        users_request(&admin->arena, str_of(command->owners[0].name), changes, command->change_count));
    for (int32_t i = 0; i < response->results.count; i++)
        if (response->results.items[i].error_code)
            configs_fail(command, response->results.items[i].error_code,
                         response->results.items[i].error_message);
}
