/*
 * oidc_claims.c - checks an ID token's claims, and finds the user in them; see oidc.h.
 *
 * Each claim is taken from the ID token if that has it, and else from UserInfo.
 *
 * SPEC: OpenID Connect Core 3.1.3.7 and 5.3.2.
 */
#include "broker/core/cluster/runtime.h"
#include "broker/front/http/oidc_parts.h"

#include <jansson.h>
#include <stdio.h>

static enum err reject(struct buf *why, const char *problem)
{
    buf_printf(why, "%s", problem);
    return ERR_INVALID;
}

/* ---- the ID token ---- */

static bool is_text(const json_t *value, const char *text)
{
    return json_is_string(value) && strcmp(json_string_value(value), text) == 0;
}

static bool has_nonce(const json_t *claims, const char *verifier)
{
    struct buf nonce = {0};

    oidc_put_nonce(&nonce, verifier);
    bool matches = str_eq(buf_text(&nonce), str_of(oidc_member(claims, "nonce")));
    buf_free(&nonce);
    return matches;
}

static enum err check_addressing(const struct oidc_settings *settings, const json_t *claims,
                                 const char *verifier, struct buf *why)
{
    const json_t *audience = json_object_get(claims, "aud"), *party = json_object_get(claims, "azp");
    if (json_array_size(audience) == 1)
        audience = json_array_get(audience, 0);

    if (!is_text(json_object_get(claims, "iss"), settings->issuer))
        return reject(why, "the ID token's issuer (iss) is not admin.oidc.issuer");
    if (!is_text(audience, settings->client_id))
        return reject(why, "the ID token's audience (aud) is not admin.oidc.client.id alone");
    if (party && !is_text(party, settings->client_id))
        return reject(why, "the ID token's authorized party (azp) is not admin.oidc.client.id");
    if (!has_nonce(claims, verifier))
        return reject(why, "the ID token's nonce does not belong to this login");
    return OK;
}

enum err oidc_claims_check_token(const struct oidc *oidc, const struct jwt *jwt, const char *verifier,
                                 json_t **out, struct buf *why)
{
    /* These rules check the subject and the dates. An ID token has no claim for scopes. */
    const struct jwt_rules rules = {.principal_claim = "sub",
                                    .scope_claim = "",
                                    .clock_skew_ms = oidc->settings.clock_skew_ms,
                                    .any_audience = true};
    struct jwt_identity identity;
    json_t *claims = jwt_read_claims(jwt, why);

    if (!claims || check_addressing(&oidc->settings, claims, verifier, why) ||
        jwt_check_claims(jwt, &rules, env_login_wall(oidc->runtime->env), &identity, why)) {
        json_decref(claims);
        return ERR_INVALID;
    }

    *out = claims;
    return OK;
}

/* ---- where a claim is ---- */

static const json_t *find(const json_t *claims, const struct oidc_claim *claim)
{
    const json_t *value = claims && claim->name ? strimzi_claim_find(claims, &claim->path) : NULL;
    return json_is_null(value) ? NULL : value;
}

static const json_t *find_in_either(const struct oidc_claims *claims, const struct oidc_claim *claim)
{
    const json_t *value = find(claims->id_token, claim);
    return value ? value : find(claims->user_info, claim);
}

static bool is_email(const struct oidc_claim *claim)
{
    return claim->path.step_count == 1 && str_is(str_of(claim->path.steps[0].name), "email");
}

/* An address counts only with the verdict from the same source. */
static bool has_user(const json_t *claims, const struct oidc_claim *user)
{
    return find(claims, user) && (!is_email(user) || json_object_get(claims, "email_verified"));
}

bool oidc_claims_are_complete(const struct oidc_settings *settings, const json_t *id_token)
{
    struct user_group_list groups;
    struct buf ignored = {0};
    enum err groups_err = groups_claim_read(id_token, &settings->groups.path, &groups, &ignored);
    buf_free(&ignored);

    for (int i = 0; i < settings->required_count; i++)
        if (!find(id_token, &settings->required[i]))
            return false;
    return has_user(id_token, &settings->user) && groups_err != ERR_MISSING;
}

/* ---- the user ---- */

/* Is it this string, boolean or integer? */
static bool has_text(const json_t *value, const char *text)
{
    char number[NUMBER_TEXT];
    if (json_is_boolean(value))
        return strcmp(text, json_is_true(value) ? "true" : "false") == 0;
    if (!json_is_integer(value))
        return is_text(value, text);

    (void)snprintf(number, sizeof number, "%lld", (long long)json_integer_value(value));
    return strcmp(text, number) == 0;
}

static enum err read_user(const struct oidc_settings *settings, const struct oidc_claims *claims,
                          struct oidc_outcome *outcome)
{
    const struct oidc_claim *claim = &settings->user;
    bool is_in_user_info = !has_user(claims->id_token, claim) && find(claims->user_info, claim);
    const json_t *source = is_in_user_info ? claims->user_info : claims->id_token;
    struct str name = str_of(json_string_value(find(source, claim)));

    if (str_empty(str_trim(name)) || strlen(settings->prefix) + (size_t)name.size > JWT_PRINCIPAL_SIZE_MAX) {
        buf_printf(
            &outcome->reason,
            "the claim '%s' is missing, blank, too long or not a string; see admin.oidc.sub.claim.name "
            "and admin.oidc.scope",
            claim->name);
        return ERR_INVALID;
    }

    buf_printf(&outcome->user, "%s%.*s", settings->prefix, STR_ARG(name));
    if (is_email(claim) && !has_text(json_object_get(source, "email_verified"), "true"))
        return reject(&outcome->reason, "the account's email address is not verified (email_verified)");
    return OK;
}

static enum err read_groups(const struct oidc_settings *settings, const struct oidc_claims *claims,
                            struct oidc_outcome *outcome)
{
    const json_t *source = claims->id_token;
    enum err err = groups_claim_read(source, &settings->groups.path, &outcome->groups, &outcome->reason);
    if (err == ERR_MISSING && claims->user_info) {
        source = claims->user_info;
        err = groups_claim_read(source, &settings->groups.path, &outcome->groups, &outcome->reason);
    }
    if (err && err != ERR_MISSING)
        return err;

    const json_t *names = find(source, &settings->groups);
    outcome->group_names = json_is_array(names) ? json_deep_copy(names) : json_array();
    mem_require(outcome->group_names != NULL);
    if (json_is_string(names))
        mem_require(json_array_append_new(outcome->group_names, json_deep_copy(names)) == 0);
    return OK;
}

static bool holds(const json_t *value, const char *text)
{
    for (size_t i = 0; i < json_array_size(value); i++)
        if (has_text(json_array_get(value, i), text))
            return true;
    return has_text(value, text);
}

enum err oidc_claims_identify(const struct oidc_settings *settings, const struct oidc_claims *claims,
                              struct oidc_outcome *outcome)
{
    if (read_user(settings, claims, outcome) || read_groups(settings, claims, outcome))
        return ERR_INVALID;

    for (int i = 0; i < settings->required_count; i++) {
        const struct oidc_claim *claim = &settings->required[i];
        if (!holds(find_in_either(claims, claim), claim->value)) {
            buf_printf(&outcome->reason,
                       "this account may not use the console: its claim '%s' lacks the value in "
                       "admin.oidc.required.claims",
                       claim->name);
            return ERR_INVALID;
        }
    }
    return OK;
}
