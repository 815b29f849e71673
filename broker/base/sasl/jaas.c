/* jaas.c - see jaas.h. */
#include "broker/base/sasl/jaas.h"

#include "common/spaces.h"
#include "common/utf8.h"

#include <ctype.h>
#include <strings.h>

const char *jaas_skip(const char *at)
{
    for (;;) {
        at += strspn(at, " \t\r\n\f");
        if (unicode_space_size(at)) {
            at += unicode_space_size(at);
        } else if (at[0] == '/' && at[1] == '/') {
            at += strcspn(at, "\r\n");
        } else if (at[0] == '/' && at[1] == '*') {
            const char *end = strstr(at + 2, "*/");
            at = end ? end + 2 : at + strlen(at);
        } else {
            return at;
        }
    }
}

/* Up to three digits, up to 0377. Returns the last one. */
static const char *read_octal(const char *at, struct buf *word)
{
    int most = *at <= '3' ? 3 : 2;
    unsigned code = 0;
    for (int i = 0; i < most && *at >= '0' && *at <= '7'; i++)
        code = code * 8 + (unsigned)(*at++ - '0');
    utf8_put(word, code);
    return at - 1;
}

static const char *read_quoted(const char *at, struct buf *word)
{
    static const char from[] = "abfnrtv", to[] = "\a\b\f\n\r\t\v";
    char quote = *at++;
    for (; *at && *at != quote; at++) {
        if (*at == '\\' && at[1] >= '0' && at[1] <= '7') {
            at = read_octal(at + 1, word);
            continue;
        }
        const char *known = *at == '\\' && at[1] ? strchr(from, at[1]) : NULL;
        at += *at == '\\' && at[1];
        buf_put_u8(word, (uint8_t)(known ? to[known - from] : *at));
    }
    bool whole = *at && !str_has_nul((struct str){(char *)word->data, (int32_t)word->size});
    return whole ? at + 1 : NULL; /* A zero byte would shorten a password. */
}

static bool is_in_word(const char *at)
{
    if (at[0] == '/' && (at[1] == '*' || (at[1] == '/' && (!at[2] || isspace((unsigned char)at[2])))))
        return false; /* A comment follows at once. */
    if (unicode_space_size(at))
        return false;
    return isalnum((unsigned char)*at) || (unsigned char)*at >= 0x80 || (*at && strchr("._-$/+@*", *at));
}

const char *jaas_read_word(const char *at, struct buf *word)
{
    word->size = 0;
    at = jaas_skip(at);
    if (*at == '"' || *at == '\'') {
        at = read_quoted(at, word);
    } else {
        size_t size = 0;
        while (is_in_word(at + size))
            size++;
        buf_put(word, at, size);
        at = size ? at + size : NULL;
    }
    buf_put_u8(word, 0); /* Callers want a text. */
    return at;
}

bool jaas_is_flag(const char *word)
{
    static const char *const flags[] = {"required", "requisite", "sufficient", "optional"};
    bool known = false;
    for (size_t i = 0; i < countof(flags); i++)
        known |= strcasecmp(word, flags[i]) == 0;
    return known;
}

const char *jaas_known_module(const char *class)
{
    static const char *const modules[] = {JAAS_PLAIN_MODULE, JAAS_SCRAM_MODULE, JAAS_OAUTH_MODULE,
                                          JAAS_KERBEROS_MODULE};
    for (size_t i = 0; i < countof(modules); i++)
        if (text_ends_with(class, strrchr(modules[i], '.')))
            return modules[i];
    return NULL;
}

static const char *fault_of(const char *at, struct jaas *jaas, struct buf *name, struct buf *value)
{
    at = jaas_read_word(at, name);
    jaas->module = at ? jaas_known_module((char *)name->data) : NULL;
    if (!jaas->module)
        return "the value must start with " JAAS_PLAIN_MODULE ", " JAAS_SCRAM_MODULE ", " JAAS_OAUTH_MODULE
               " or " JAAS_KERBEROS_MODULE;
    at = jaas_read_word(at, name);
    if (!at || !jaas_is_flag((char *)name->data))
        return "the login module must be followed by a control flag such as `required`";
    for (at = jaas_skip(at); *at && *at != ';'; at = jaas_skip(at)) {
        at = jaas_read_word(at, name);
        at = at ? jaas_skip(at) : NULL;
        if (at && *at == '=' && is_typographic_quote(jaas_skip(at + 1)))
            return "a value begins with a typographic quotation mark, a character from a web page or a word "
                   "processor. Write straight quotes, as in NAME=\"VALUE\"";
        at = at && *at == '=' ? jaas_read_word(at + 1, value) : NULL;
        if (!at)
            return "options must have the form NAME=\"VALUE\"";
        mem_free(map_put_str(&jaas->options, str_of((char *)name->data),
                             mem_copy_text((char *)value->data, strlen((char *)value->data))));
    }
    if (!*at)
        return "the value must end with a semicolon";
    return *jaas_skip(at + 1) ? "only one login module is allowed" : NULL;
}

enum err jaas_parse(struct str text, struct jaas *jaas, struct buf *why)
{
    struct buf name = {0}, value = {0};
    char *copy = mem_copy_text(text.data, text.size > 0 ? (size_t)text.size : 0);
    *jaas = (struct jaas){0};
    const char *fault = fault_of(copy, jaas, &name, &value);
    buf_free(&name);
    buf_free(&value);
    mem_free(copy);
    if (!fault)
        return OK;
    buf_printf(why, "sasl.jaas.config: %s", fault);
    jaas_free(jaas);
    return ERR_INVALID;
}

const char *jaas_option(const struct jaas *jaas, const char *name)
{
    return map_get_str(&jaas->options, str_of(name));
}

void jaas_free(struct jaas *jaas)
{
    map_free_with_values(&jaas->options);
}

static void put_quoted(struct buf *out, struct str text)
{
    buf_put_u8(out, '"');
    for (int32_t i = 0; i < text.size; i++) {
        if (text.data[i] == '"' || text.data[i] == '\\')
            buf_put_u8(out, '\\');
        buf_put_u8(out, (uint8_t)text.data[i]);
    }
    buf_put_u8(out, '"');
}

void jaas_put_option(struct buf *out, struct str name, struct str value)
{
    buf_put_u8(out, ' ');
    put_quoted(out, name);
    buf_put_u8(out, '=');
    put_quoted(out, value);
}
