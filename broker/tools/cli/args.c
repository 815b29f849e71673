/* args.c - see args.h. */
#include "broker/tools/cli/args.h"

#include "common/str.h"

#include <ctype.h>
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

enum option_kind { OPTION_UNKNOWN, OPTION_FLAG, OPTION_VALUE, OPTION_MANY };

/* Options that every command has. */
static const char common_usage[] = "[--bootstrap-server HOST:PORT] [--command-config FILE] [-o FORMAT]";

/* The size of an option's name: "--name=value" has its value in the same word. */
static size_t name_size(const char *word)
{
    return strcspn(word, "=");
}

static const char *attached_value(const char *word)
{
    const char *equals = strchr(word, '=');
    return equals ? equals + 1 : NULL;
}

static enum option_kind kind_in(const char *usage, const char *word)
{
    size_t size = name_size(word);
    for (const char *at = usage; *at; at++) {
        if (strncmp(at, word, size) != 0)
            continue;
        char before = at == usage ? ' ' : at[-1];
        if ((before != ' ' && before != '[' && before != '|') || !strchr(" ]|", at[size]))
            continue;
        if (at[size] != ' ' || !isupper((unsigned char)at[size + 1]))
            return OPTION_FLAG;
        const char *end = at + size + 1 + strcspn(at + size + 1, " ]|");
        return strncmp(end, "]...", 4) == 0 ? OPTION_MANY : OPTION_VALUE;
    }
    return OPTION_UNKNOWN;
}

static enum option_kind kind_of(const struct args *args, const char *name)
{
    enum option_kind kind = kind_in(args->usage, name);
    return kind ? kind : kind_in(common_usage, name);
}

static bool is_option(const char *word)
{
    return word[0] == '-' && word[1] != '\0';
}

static bool ends_options(const char *word)
{
    return strcmp(word, "--") == 0;
}

static bool takes_next_word(const struct args *args, const char *word)
{
    return is_option(word) && !attached_value(word) && kind_of(args, word) >= OPTION_VALUE;
}

/* Operands that the usage text wants: the words in capitals outside of brackets. */
static void count_operands(const char *usage, int *min, int *max)
{
    *min = *max = 0;
    for (const char *at = usage; *at;) {
        size_t size = strcspn(at, " ");
        bool optional = *at == '[';
        if (isupper((unsigned char)at[optional])) {
            *min += !optional;
            *max = strstr(at, "...") && strstr(at, "...") < at + size ? 1 << 20 : *max + 1;
        } else if (*at == '[' || *at == '-') { /* An option with its value. */
            const char *close = *at == '[' ? strchr(at, ']') : at + size;
            size = close ? (size_t)(close - at) + strcspn(close, " ") : strlen(at);
        }
        at += size + strspn(at + size, " ");
    }
}

/* The operand with this index, as the usage text names it: those that are wanted come first there. */
static struct str operand_name(const char *usage, int index)
{
    const char *at = usage;
    while (*at && index >= 0) {
        size_t size = strcspn(at, " ");
        if (isupper((unsigned char)*at) && index-- == 0)
            return (struct str){at, (int32_t)strcspn(at, " .")};
        at += size + strspn(at + size, " ");
    }
    return STR("an argument");
}

/* The messages leave out what follows "=", which may be a password. */
static bool check_option(const struct args *args, const char *word)
{
    enum option_kind kind = kind_of(args, word);
    if (kind == OPTION_UNKNOWN)
        fprintf(stderr, "cairn: unknown option for this command: %.*s\n", (int)name_size(word), word);
    else if (kind == OPTION_FLAG && attached_value(word))
        fprintf(stderr, "cairn: %.*s takes no value; give it alone, or leave it out\n", (int)name_size(word),
                word);
    else
        return true;
    return false;
}

bool args_check(const struct args *args)
{
    int operands = 0, min, max;
    for (int i = 0; i < args->argc; i++) {
        if (ends_options(args->argv[i])) {
            operands += args->argc - i - 1;
            break;
        }
        if (!is_option(args->argv[i])) {
            operands++;
            continue;
        }
        if (!check_option(args, args->argv[i]))
            return false;
        if (takes_next_word(args, args->argv[i]) && ++i == args->argc) {
            fprintf(stderr, "cairn: %s needs a value\n", args->argv[i - 1]);
            return false;
        }
    }
    if (!*arg_text(args, "--dir", ".")) { /* As from an unset variable. Paths would begin at the root. */
        fprintf(stderr, "cairn: --dir is empty; give a directory, or leave the option out\n");
        return false;
    }
    count_operands(args->usage, &min, &max);
    if (operands < min)
        fprintf(stderr, "cairn: %.*s is missing\n", STR_ARG(operand_name(args->usage, operands)));
    if (operands > max) {
        const char *extra = "";
        for (int i = 0, at = 0; i <= max; i++)
            extra = arg_operand(args, &at);
        fprintf(stderr, "cairn: unexpected argument: %.*s%s\n", (int)name_size(extra), extra,
                attached_value(extra) ? "=..." : "");
    }
    return operands >= min && operands <= max;
}

const char *arg_next(const struct args *args, const char *name, int *at)
{
    while (*at < args->argc && !ends_options(args->argv[*at])) {
        const char *word = args->argv[(*at)++];
        const char *value = takes_next_word(args, word) ? args->argv[(*at)++] : attached_value(word);
        if (value && str_is((struct str){word, (int32_t)name_size(word)}, name))
            return value;
    }
    return NULL;
}

const char *arg_operand(const struct args *args, int *at)
{
    while (*at >= 0 && *at < args->argc) {
        const char *word = args->argv[(*at)++];
        if (!is_option(word))
            return word;
        if (ends_options(word))
            *at = -*at; /* After "--" the position is kept negated. */
        else if (takes_next_word(args, word))
            (*at)++;
    }
    return *at < 0 && -*at < args->argc ? args->argv[-(*at)--] : NULL;
}

const char *arg_text(const struct args *args, const char *name, const char *otherwise)
{
    int at = 0;
    const char *value, *last = otherwise;
    while ((value = arg_next(args, name, &at)))
        last = value;
    return last;
}

bool arg_flag(const struct args *args, const char *name)
{
    for (int i = 0; i < args->argc && !ends_options(args->argv[i]); i++) {
        if (strcmp(args->argv[i], name) == 0)
            return true;
        if (takes_next_word(args, args->argv[i]))
            i++;
    }
    return false;
}

bool args_want_help(const struct args *args)
{
    return arg_flag(args, "--help") || arg_flag(args, "-h");
}

bool arg_json(const struct args *args)
{
    const char *format = arg_text(args, "-o", "text");
    bool json = strcmp(format, "json") == 0;
    if (!json && strcmp(format, "text") != 0) {
        fprintf(stderr, "cairn: -o must be text or json, not %s\n", format);
        exit(2);
    }
    return json;
}

int64_t arg_number(const char *name, const char *text, int64_t min, int64_t max)
{
    char *end;
    errno = 0;
    long long value = strtoll(text, &end, 10);
    if (errno || end == text || *end || value < min || value > max) {
        fprintf(stderr, "cairn: %s must be a number from %lld to %lld, not %s\n", name, (long long)min,
                (long long)max, text);
        exit(2);
    }
    return value;
}

int64_t arg_int(const struct args *args, const char *name, int64_t otherwise, int64_t min, int64_t max)
{
    const char *text = arg_text(args, name, NULL);
    return text ? arg_number(name, text, min, max) : otherwise;
}
