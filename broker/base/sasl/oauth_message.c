/* oauth_message.c - see oauth_message.h. */
#include "broker/base/sasl/oauth_message.h"

#include "broker/base/sasl/jwt.h"

#include <jansson.h>

#define SEPARATOR "\001"

static bool is_value_char(char c)
{
    return (c >= ' ' && c <= '~') || c == '\t' || c == '\r' || c == '\n';
}

static bool is_token_char(char c)
{
    return char_is_letter(c) || (c >= '0' && c <= '9') || (c && strchr("-_~+/.", c));
}

static bool is_user_char(char c)
{
    return c != '\0' && (uint8_t)c < 0x80 && c != '=' && c != ',';
}

/* These two remove what they match from the front of `rest`. */
static struct str take_while(struct str *rest, bool (*matches)(char c))
{
    struct str taken = {rest->data, 0};
    while (taken.size < rest->size && matches(rest->data[taken.size]))
        taken.size++;
    if (taken.size > 0)
        *rest = (struct str){rest->data + taken.size, rest->size - taken.size};
    return taken;
}

bool oauth_message_is_token(struct str token)
{
    if (str_empty(take_while(&token, is_token_char)))
        return false;
    while (str_take_prefix(&token, "="))
        continue;
    return token.size == 0;
}

/* Kafka compares the authorization id with the principal without undoing its escapes. */
static bool take_header(struct str *rest, struct str *user)
{
    if (!str_take_prefix(rest, "n,"))
        return false;
    if (str_take_prefix(rest, "a=")) {
        user->data = rest->data;
        while (!str_empty(take_while(rest, is_user_char)) || str_take_prefix(rest, "=2C") ||
               str_take_prefix(rest, "=3D"))
            user->size = (int32_t)(rest->data - user->data);
        if (user->size == 0)
            return false;
    }
    return str_take_prefix(rest, "," SEPARATOR);
}

static bool take_pairs(struct str *rest, struct str *auth)
{
    while (!str_take_prefix(rest, SEPARATOR)) {
        struct str name = take_while(rest, char_is_letter);
        if (str_empty(name) || !str_take_prefix(rest, "="))
            return false;
        struct str value = take_while(rest, is_value_char);
        if (str_empty(value) || !str_take_prefix(rest, SEPARATOR))
            return false;
        if (str_is(name, "auth"))
            *auth = value;
    }
    return rest->size == 0;
}

enum err oauth_message_parse(struct str text, struct oauth_message *message, struct buf *why)
{
    struct str auth = {0};
    *message = (struct oauth_message){0};
    if (!take_header(&text, &message->authorization_id) || !take_pairs(&text, &auth)) {
        buf_printf(why, "the OAUTHBEARER message does not follow RFC 7628");
        return ERR_INVALID;
    }
    bool is_bearer =
        str_is_any_case(take_while(&auth, char_is_letter), "bearer") && str_take_prefix(&auth, " ");
    while (str_take_prefix(&auth, " "))
        continue;
    if (!is_bearer || !oauth_message_is_token(auth)) {
        buf_printf(why, "the OAUTHBEARER message has no valid auth=Bearer TOKEN");
        return ERR_INVALID;
    }
    message->token = auth;
    return OK;
}

void oauth_message_put(struct buf *out, struct str token, const struct buf *extensions)
{
    buf_printf(out, "n,," SEPARATOR "auth=Bearer %.*s" SEPARATOR, STR_ARG(token));
    buf_put(out, extensions->data, extensions->size);
    buf_printf(out, SEPARATOR);
}

bool oauth_message_put_extension(struct buf *extensions, struct str name, struct str value)
{
    struct str name_rest = name, value_rest = value;
    if (str_empty(take_while(&name_rest, char_is_letter)) || name_rest.size > 0 || str_is(name, "auth") ||
        str_empty(take_while(&value_rest, is_value_char)) || value_rest.size > 0)
        return false;
    buf_printf(extensions, "%.*s=%.*s" SEPARATOR, STR_ARG(name), STR_ARG(value));
    return true;
}

void oauth_form_put_value(struct buf *out, const char *text)
{
    for (; *text; text++) {
        char c = *text;
        if ((c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') || (c >= '0' && c <= '9') || strchr("-_.* ", c))
            buf_put_u8(out, c == ' ' ? '+' : (uint8_t)c);
        else
            buf_printf(out, "%%%02X", (uint8_t)c);
    }
}

static json_t *parse_body(struct str body)
{
    return body.size > 0 ? json_loadb(body.data, (size_t)body.size, JSON_DECODE_INT_AS_REAL, NULL) : NULL;
}

enum err oauth_response_read_token(struct str body, struct buf *token, struct buf *why)
{
    json_t *root = parse_body(body);
    struct str found = str_trim(str_of(json_string_value(json_object_get(root, "access_token"))));
    if (str_empty(found))
        found = str_trim(str_of(json_string_value(json_object_get(root, "id_token"))));
    if (str_empty(found))
        buf_printf(why, "the response is not JSON with an access_token");
    else
        buf_put(token, found.data, (size_t)found.size);
    json_decref(root);
    return str_empty(found) ? ERR_INVALID : OK;
}

void oauth_response_put_error(struct str body, struct buf *why)
{
    static const char *const names[] = {"error", "error_description"};
    json_t *root = parse_body(body);
    for (size_t i = 0; i < countof(names); i++) {
        const char *text = json_string_value(json_object_get(root, names[i]));
        if (text) {
            buf_printf(why, ", %s ", names[i]);
            jwt_quote(why, text);
        }
    }
    json_decref(root);
}
