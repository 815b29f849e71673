/* oidc_settings.c - reads and checks admin.oidc.*; see oidc.h. */
#include "broker/front/http/oidc_parts.h"
#include "broker/front/http/origin.h"
#include "common/options_oidc.h"

bool oidc_url_is_secure(const char *url)
{
    struct str rest = str_of(url);
    bool has_tls = str_take_prefix(&rest, "https://");
    if (!has_tls && !str_take_prefix(&rest, "http://"))
        return false;

    struct authority authority;
    char host[ORIGIN_MAX];
    if (strpbrk(url, "# \t\r\n") ||
        !authority_parse((struct str){rest.data, (int32_t)strcspn(rest.data, "/?")}, &authority))
        return false;

    text_join(host, sizeof host, authority.host, "");
    return has_tls || origin_is_loopback(host);
}

/* NULL: it is not set, or blank. */
static const char *copy_config(const struct config *config, const char *name, struct arena *arena)
{
    struct str text = str_trim(str_of(config_text(config, name)));
    return str_empty(text) ? NULL : arena_printf(arena, "%.*s", STR_ARG(text)).data;
}

/* A node that loses one of these lines does not start, so "none" says that it is not wanted. */
static const char *copy_unless_none(const struct config *config, const char *name, struct arena *arena)
{
    const char *text = copy_config(config, name, arena);
    return str_is_any_case(str_of(text), "none") ? NULL : text;
}

/* A misspelt issuer must not leave the console open. */
static enum err check_unused(const struct config *config, struct buf *why)
{
    for (size_t i = 0; i < oidc_option_count; i++) {
        const char *given = config_given(config, oidc_options[i].name);
        bool is_issuer = strcmp(oidc_options[i].name, OIDC_PREFIX "issuer") == 0;
        if (!is_issuer && !str_empty(str_trim(str_of(given)))) {
            buf_printf(why, "%s is set, but admin.oidc.issuer is not; set it, or remove admin.oidc.*",
                       oidc_options[i].name);
            return ERR_INVALID;
        }
    }
    return OK;
}

static enum err parse_claim(const char *config_name, struct arena *arena, struct oidc_claim *claim,
                            struct buf *why)
{
    return groups_claim_parse(config_name, claim->name, arena, &claim->path, why);
}

static enum err read_required(const struct config *config, struct arena *arena,
                              struct oidc_settings *settings, struct buf *why)
{
    const char *const name = OIDC_PREFIX "required.claims";
    struct str item;

    for (const char *at = copy_unless_none(config, name, arena); at && list_next(&at, &item);) {
        int32_t equals = str_find(item, "=");
        if (equals <= 0 || equals == item.size - 1 || settings->required_count == OIDC_REQUIRED_CLAIMS_MAX) {
            buf_printf(why, "%s must have at most %d items of the form CLAIM=VALUE; see '%.*s'", name,
                       OIDC_REQUIRED_CLAIMS_MAX, STR_ARG(item));
            return ERR_INVALID;
        }

        struct oidc_claim *claim = &settings->required[settings->required_count++];
        struct str left = str_trim((struct str){item.data, equals});
        struct str right = str_trim(str_after(item, equals + 1));
        claim->name = arena_printf(arena, "%.*s", STR_ARG(left)).data;
        claim->value = arena_printf(arena, "%.*s", STR_ARG(right)).data;
        if (parse_claim(name, arena, claim, why))
            return ERR_INVALID;
    }
    return OK;
}

static bool has_openid_scope(const char *scope, struct arena *arena)
{
    return scope && strstr(arena_printf(arena, " %s ", scope).data, " openid ");
}

/* NULL: there is none. */
static const char *find_problem(const struct config *config, const struct oidc_settings *settings,
                                struct arena *arena)
{
    if (!oidc_url_is_secure(settings->issuer) || strchr(settings->issuer, '?'))
        return "admin.oidc.issuer must be https://HOST[:PORT][/PATH]; http:// is allowed only on loopback";
    if (!settings->client_id)
        return "admin.oidc.issuer needs admin.oidc.client.id, the console's client id at the provider";
    if (!str_is_any_case(str_of(config_text(config, "admin.access")), "full"))
        return "admin.oidc.issuer needs admin.access=full";
    if (!settings->redirect_uri)
        return "admin.oidc.issuer needs admin.advertised.url, the URL by which browsers reach the console";
    if (!oidc_url_is_secure(settings->redirect_uri))
        return "with admin.oidc.issuer, admin.advertised.url must begin with https://, except on loopback";
    if (!has_openid_scope(settings->scope, arena))
        return "admin.oidc.scope must include openid; separate the scopes by spaces";
    if (!settings->user.name)
        return "admin.oidc.sub.claim.name must not be empty";
    if (settings->required_count == 0 && !copy_config(config, "authorizer.class.name", arena))
        return "admin.oidc.issuer would give all rights to every account of the provider; set "
               "authorizer.class.name or admin.oidc.required.claims";
    return NULL;
}

enum err oidc_settings_read(const struct config *config, struct arena *arena, struct oidc_settings *settings,
                            struct buf *why)
{
    const char *prefix = copy_config(config, OIDC_PREFIX "principal.prefix", arena);
    const char *url = copy_config(config, "admin.advertised.url", arena);

    *settings = (struct oidc_settings){
        .issuer = copy_unless_none(config, OIDC_PREFIX "issuer", arena),
        .client_id = copy_config(config, OIDC_PREFIX "client.id", arena),
        .client_secret = copy_config(config, OIDC_PREFIX "client.secret", arena),
        .scope = copy_config(config, OIDC_PREFIX "scope", arena),
        .prefix = prefix ? prefix : "",
        .redirect_uri = url && !text_ends_with(url, "/") ? arena_printf(arena, "%s/", url).data : url,
        .clock_skew_ms = 1000 * config_int(config, "sasl.oauthbearer.clock.skew.seconds"),
        .user.name = copy_config(config, OIDC_PREFIX "sub.claim.name", arena),
        .groups.name = copy_unless_none(config, OIDC_PREFIX "groups.claim.name", arena)};
    if (!settings->issuer)
        return check_unused(config, why);

    if (parse_claim(OIDC_PREFIX "sub.claim.name", arena, &settings->user, why) ||
        parse_claim(OIDC_PREFIX "groups.claim.name", arena, &settings->groups, why) ||
        read_required(config, arena, settings, why))
        return ERR_INVALID;

    const char *problem = find_problem(config, settings, arena);
    if (problem)
        buf_printf(why, "%s", problem);
    return problem ? ERR_INVALID : OK;
}

enum err oidc_check_config(const struct config *config, struct buf *why)
{
    struct arena arena = {0};
    struct oidc_settings settings;
    enum err err = oidc_settings_read(config, &arena, &settings, why);

    arena_free(&arena);
    return err;
}

const char *oidc_principal_prefix(const struct oidc *oidc)
{
    return oidc->settings.prefix;
}
