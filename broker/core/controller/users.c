/* users.c - AlterUserScramCredentials: who can prove by which password that he is it; see sasl/scram.h. */
#include "broker/base/sasl/sasl.h"
#include "broker/core/controller/controller.h"

typedef struct alter_user_scram_credentials_request_deletion deletion;
typedef struct alter_user_scram_credentials_request_upsertion upsertion;

/* Kafka's numbers for mechanisms in these requests. */
static int mechanism_of(int8_t number)
{
    return number == 1 ? SASL_SCRAM_256 : number == 2 ? SASL_SCRAM_512 : -1;
}

static int16_t check_name(struct str name, int8_t mechanism, const char **why)
{
    if (str_empty(name) || name.size > SCRAM_USER_MAX || str_has_nul(name)) {
        *why = str_empty(name) ? "Username must not be empty"
                               : "The username is too long or contains a NUL character";
        return KE_UNACCEPTABLE_CREDENTIAL;
    }
    *why = "Unknown SCRAM mechanism";
    return mechanism_of(mechanism) < 0 ? KE_UNSUPPORTED_SASL_MECHANISM : KE_NONE;
}

static int16_t check_upsertion(const upsertion *asked, const char **why)
{
    int16_t error = check_name(asked->name, asked->mechanism, why);
    if (error)
        return error;
    *why = asked->iterations < SCRAM_ROUNDS_MIN   ? "Too few iterations"
           : asked->iterations > SCRAM_ROUNDS_MAX ? "Too many iterations"
           : asked->salt.size <= 0 || asked->salt.size > SCRAM_SALT_MAX || asked->salted_password.size <= 0
               ? "The salt is empty or too long, or the salted password is empty"
               : NULL;
    return *why ? KE_UNACCEPTABLE_CREDENTIAL : KE_NONE;
}

static int16_t check_deletion(const struct image *image, const deletion *asked, const char **why)
{
    int16_t error = check_name(asked->name, asked->mechanism, why);
    if (error)
        return error;
    *why = "Attempt to delete a user credential that does not exist";
    return image_config(image, RESOURCE_SCRAM, asked->name, sasl_names[mechanism_of(asked->mechanism)])
               ? KE_NONE
               : KE_RESOURCE_NOT_FOUND;
}

/* How often the request names each user. */
static void count_names(const struct alter_user_scram_credentials_request *request, struct map *times)
{
    for (int32_t i = 0; i < request->deletions.count + request->upsertions.count; i++) {
        struct str name = i < request->deletions.count
                              ? request->deletions.items[i].name
                              : request->upsertions.items[i - request->deletions.count].name;
        map_put_str(times, name, (void *)((intptr_t)map_get_str(times, name) + 1));
    }
}

static void upsert(struct controller *controller, const upsertion *asked)
{
    enum sasl_mechanism mechanism = (enum sasl_mechanism)mechanism_of(asked->mechanism);
    enum digest digest = sasl_digest(mechanism);
    struct scram_credential credential = {.salt_size = (size_t)asked->salt.size, .rounds = asked->iterations};
    struct buf text = {0};
    memcpy(credential.salt, asked->salt.data, credential.salt_size);
    scram_derive(digest, asked->salted_password.data, (size_t)asked->salted_password.size, &credential);
    scram_print(digest, &credential, &text);
    controller_set_config(controller, RESOURCE_SCRAM, asked->name, str_of(sasl_names[mechanism]),
                          (struct str){(char *)text.data, (int32_t)text.size});
    buf_free(&text);
}

/* The marker keeps the user out where a JAAS line has its password: see cluster/scram_fallback.h. */
static void delete_credential(struct controller *controller, const deletion *asked)
{
    struct str mechanism = str_of(sasl_names[mechanism_of(asked->mechanism)]);
    controller_set_config(controller, RESOURCE_SCRAM_DELETED, asked->name, mechanism, STR("deleted"));
    controller_set_config(controller, RESOURCE_SCRAM, asked->name, mechanism, STR_NULL);
}

/* Yields whether the user may be dealt with; who is named more than once is refused once. */
static bool is_alone(struct map *times, struct str name, int16_t error, const char *why,
                     struct alter_user_scram_credentials_response *response)
{
    intptr_t count = (intptr_t)map_get_str(times, name);
    if (count > 1) {
        map_put_str(times, name, (void *)(intptr_t)-1); /* Once is enough. */
        response->results.items[response->results.count++] =
            (struct alter_user_scram_credentials_response_result){
                name, error ? error : KE_DUPLICATE_RESOURCE,
                str_of(error ? why : "A user credential cannot be altered twice in the same request")};
    }
    return count == 1;
}

static int16_t check_room(const struct controller *controller, const char **why)
{
    if (!controller_is_full(controller))
        return KE_NONE;
    *why = TOO_MUCH_TEXT;
    return KE_POLICY_VIOLATION;
}

void controller_alter_users(struct controller *controller,
                            const struct alter_user_scram_credentials_request *request, struct arena *arena,
                            struct alter_user_scram_credentials_response *response)
{
    struct map times = {0};
    const char *why = "Cluster authorization failed.";
    bool may = controller_may(controller, ACL_ALTER, ACL_CLUSTER, ACL_CLUSTER_NAME);
    count_names(request, &times);
    wire_array(arena, &response->results, alter_user_scram_credentials_response_result,
               request->deletions.count + request->upsertions.count);
    response->results.count = 0;
    for (int32_t i = 0; i < request->deletions.count; i++) {
        const deletion *asked = &request->deletions.items[i];
        int16_t error =
            may ? check_deletion(controller->image, asked, &why) : KE_CLUSTER_AUTHORIZATION_FAILED;
        if (may && !is_alone(&times, asked->name, error, why, response))
            continue;
        error = error ? error : check_room(controller, &why);
        if (!error)
            delete_credential(controller, asked);
        response->results.items[response->results.count++] =
            (struct alter_user_scram_credentials_response_result){asked->name, error,
                                                                  error ? str_of(why) : STR_NULL};
    }
    for (int32_t i = 0; i < request->upsertions.count; i++) {
        const upsertion *asked = &request->upsertions.items[i];
        int16_t error = may ? check_upsertion(asked, &why) : KE_CLUSTER_AUTHORIZATION_FAILED;
        if (may && !is_alone(&times, asked->name, error, why, response))
            continue;
        error = error ? error : check_room(controller, &why);
        if (!error)
            upsert(controller, asked);
        response->results.items[response->results.count++] =
            (struct alter_user_scram_credentials_response_result){asked->name, error,
                                                                  error ? str_of(why) : STR_NULL};
    }
    map_free(&times);
}
