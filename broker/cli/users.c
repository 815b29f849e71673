/* users.c - `cairn user add|list|remove`: who can come by listeners with SASL/SCRAM. */
#include "broker/cli/users.h"

#include "broker/cli/cli.h"
#include "broker/cli/connect.h"
#include "broker/cli/table.h"
#include "broker/sasl/sasl.h"

#include <stdio.h>
#include <stdlib.h>

enum { ROUNDS = 8192 };

/* Kafka's numbers for mechanisms in these requests. */
static int8_t number_of(int mechanism)
{
    return mechanism == SASL_SCRAM_256 ? 1 : 2;
}

const struct alter_user_scram_credentials_request *
users_request(struct client *client, struct arena *arena, const struct user_change *changes, int32_t count)
{
    struct alter_user_scram_credentials_request *request =
        wire_new(arena, alter_user_scram_credentials_request);
    wire_array(arena, &request->deletions, alter_user_scram_credentials_request_deletion, count);
    wire_array(arena, &request->upsertions, alter_user_scram_credentials_request_upsertion, count);
    request->deletions.count = request->upsertions.count = 0;
    for (int32_t i = 0; i < count; i++) {
        const struct user_change *change = &changes[i];
        enum digest digest = sasl_digest((enum sasl_mechanism)change->mechanism);
        if (change->password.size < 0) {
            request->deletions.items[request->deletions.count++] =
                (struct alter_user_scram_credentials_request_deletion){change->name,
                                                                       number_of(change->mechanism)};
            continue;
        }
        uint8_t *salt = arena_alloc(arena, SCRAM_SALT), *salted = arena_alloc(arena, DIGEST_MAX);
        client->shell.env.ops->random(&client->shell.env, salt, SCRAM_SALT);
        digest_slowly(digest, change->password, salt, SCRAM_SALT, change->rounds, salted);
        request->upsertions.items[request->upsertions.count++] =
            (struct alter_user_scram_credentials_request_upsertion){
                .name = change->name,
                .mechanism = number_of(change->mechanism),
                .iterations = change->rounds,
                .salt = {salt, SCRAM_SALT},
                .salted_password = {salted, (int32_t)digest_size(digest)}};
    }
    return request;
}

static int mechanism_of(const struct args *args)
{
    int mechanism = sasl_find(str_of(arg_text(args, "--mechanism", "SCRAM-SHA-512")));
    if (sasl_is_scram(mechanism))
        return mechanism;
    fprintf(stderr, "cairn: --mechanism must be SCRAM-SHA-256 or SCRAM-SHA-512\n");
    exit(2);
}

static int change(const struct args *args, struct str password)
{
    struct client *client = client_open(args);
    struct arena arena = {0};
    int at = 0, status = 0;
    struct user_change wanted = {str_of(arg_operand(args, &at)), password, mechanism_of(args), ROUNDS};
    const struct alter_user_scram_credentials_response *response =
        client_must_ask(client, ANY_BROKER, API_ALTER_USER_SCRAM_CREDENTIALS, 0,
                        users_request(client, &arena, &wanted, 1), &arena);
    for (int32_t i = 0; i < response->results.count; i++)
        status |=
            client_complain("user", response->results.items[i].user, response->results.items[i].error_code,
                            response->results.items[i].error_message);
    struct table table = table_of(args, "user mechanism");
    if (!status) {
        table_text(&table, wanted.name);
        table_text(&table, str_of(sasl_names[wanted.mechanism]));
    }
    table_print_if_json(&table);
    arena_free(&arena);
    client_close(client);
    return status;
}

/* From the standard input, where neither the list of processes nor the shell's memory has it. */
int cli_user_add(const struct args *args)
{
    char line[1024];
    if (!fgets(line, sizeof line, stdin) || line[strcspn(line, "\r\n")] == '\0') {
        fprintf(stderr, "cairn: no password given; pass it as the first line of standard input\n");
        return 1;
    }
    return change(args, (struct str){line, (int32_t)strcspn(line, "\r\n")});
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
                        wire_new(&arena, describe_user_scram_credentials_request), &arena);
    int status = client_complain("users", STR(""), response->error_code, response->error_message);
    for (int32_t i = 0; i < response->results.count; i++)
        for (int32_t c = 0; c < response->results.items[i].credential_infos.count; c++) {
            const struct describe_user_scram_credentials_response_credential_info *info =
                &response->results.items[i].credential_infos.items[c];
            table_text(&table, response->results.items[i].user);
            table_text(&table, str_of(sasl_names[info->mechanism == 1 ? SASL_SCRAM_256 : SASL_SCRAM_512]));
            table_int(&table, info->iterations);
        }
    table_print(&table);
    arena_free(&arena);
    client_close(client);
    return status;
}
