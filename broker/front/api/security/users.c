/* users.c - DescribeUserScramCredentials: who has a password; see sasl/scram.h. */
#include "broker/base/net/login.h"
#include "broker/base/sasl/sasl.h"
#include "broker/core/cluster/peers.h"
#include "broker/front/api/common/access.h"
#include "broker/front/api/security/security_api.h"

typedef struct describe_user_scram_credentials_response_result result_out;

/* Never more than how much work it is to try a password. */
static void describe(const struct config_set *set, struct arena *arena, result_out *out)
{
    wire_array(arena, &out->credential_infos, describe_user_scram_credentials_response_credential_info,
               SASL_MECHANISMS);
    out->credential_infos.count = 0;
    for (int i = SASL_SCRAM_256; i <= SASL_SCRAM_512; i++) {
        struct scram_credential credential;
        const char *text = map_get_str(&set->values, str_of(sasl_names[i]));
        if (text && scram_parse(sasl_digest((enum sasl_mechanism)i), str_of(text), &credential))
            out->credential_infos.items[out->credential_infos.count++] =
                (struct describe_user_scram_credentials_response_credential_info){
                    (int8_t)(i == SASL_SCRAM_256 ? 1 : 2), credential.rounds};
    }
}

static void describe_all(const struct image *image, struct arena *arena,
                         struct describe_user_scram_credentials_response *response)
{
    struct config_set *set;
    int32_t count = 0;
    for (size_t at = 0; map_next(&image->configs, &at, &set);)
        count += set->type == RESOURCE_SCRAM;
    wire_array(arena, &response->results, describe_user_scram_credentials_response_result, count);
    count = 0;
    for (size_t at = 0; map_next(&image->configs, &at, &set);)
        if (set->type == RESOURCE_SCRAM) {
            response->results.items[count].user = arena_str(arena, str_of(set->name));
            describe(set, arena, &response->results.items[count++]);
        }
}

/* Only a principal that may replace the password can test it. That takes a few milliseconds. */
static bool probe_matches(const struct request *request, const struct login *login)
{
    const struct describe_user_scram_credentials_request *asked = request->body;
    enum digest digest = sasl_digest(SASL_SCRAM_512);
    bool has_probe = asked->users.count == 1 && asked->probe_salt.size == SCRAM_SALT &&
                     asked->probe_password.size == (int32_t)digest_size(digest);
    if (!has_probe || !may_quietly(request, ACL_ALTER, ACL_CLUSTER, ACL_CLUSTER_NAME))
        return false;

    uint8_t salted[DIGEST_MAX];
    digest_slowly(digest, str_of(login->password), asked->probe_salt.data, SCRAM_SALT, SCRAM_ROUNDS_MIN,
                  salted);
    return memcmp(salted, asked->probe_password.data, digest_size(digest)) == 0;
}

static void mark_own_logins(const struct security_api *api, const struct request *request, result_out *out)
{
    for (size_t i = 0; i < countof(api->peers->logins); i++) {
        const struct login *login = api->peers->logins[i];
        bool is_own = login && sasl_is_scram(login->mechanism) && str_is(out->user, login->user);
        if (is_own && !probe_matches(request, login))
            out->node_mechanisms = (int8_t)(out->node_mechanisms | 1 << login->mechanism);
    }
}

void handle_describe_user_scram_credentials(struct security_api *api, struct request *request)
{
    const struct describe_user_scram_credentials_request *asked = request->body;
    struct arena *arena = &request->arena;
    struct describe_user_scram_credentials_response *response =
        wire_new(arena, describe_user_scram_credentials_response);
    struct map named = {0}; /* User -> his place in the answer, plus one. */
    if (asked->users.count <= 0)
        describe_all(api->view->image, arena, response);
    else
        wire_array(arena, &response->results, describe_user_scram_credentials_response_result,
                   asked->users.count);
    int32_t count = asked->users.count <= 0 ? response->results.count : 0;
    for (int32_t i = 0; i < asked->users.count; i++) {
        struct str name = asked->users.items[i].name;
        result_out *out = map_get_str(&named, name);
        if (out) {
            out->error_code = KE_DUPLICATE_RESOURCE;
            out->error_message = arena_printf(
                arena, "Cannot describe SCRAM credentials for the same user twice in a single request: %.*s",
                STR_ARG(name));
            out->credential_infos.count = 0;
            continue;
        }
        out = &response->results.items[count++];
        out->user = name;
        map_put_str(&named, name, out);
        const struct config_set *set =
            name.size <= SCRAM_USER_MAX ? image_config_set(api->view->image, RESOURCE_SCRAM, name) : NULL;
        if (set) {
            describe(set, arena, out);
        } else {
            out->error_code = KE_RESOURCE_NOT_FOUND;
            out->error_message = arena_printf(
                arena, "Attempt to describe a user credential that does not exist: %.*s", STR_ARG(name));
        }
    }
    response->results.count = count;
    for (int32_t i = 0; i < count; i++)
        mark_own_logins(api, request, &response->results.items[i]);
    map_free(&named);
    request_reply(request, response);
}
