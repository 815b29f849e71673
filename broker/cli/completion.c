/*
 * completion.c - `cairn completion bash`: completes commands, their options, settings, and names of topics,
 * groups and tokens.
 *
 * It is made from the table of commands, whose usage texts say what may follow.
 */
#include "broker/cli/cli.h"
#include "common/config.h"

#include <stdio.h>
#include <string.h>

/* Bash evaluates what it completes from, so names from the cluster may only have harmless characters. */
static const char head[] = "_cairn_names()\n"
                           "{\n"
                           "    cairn $1 list 2>/dev/null | sed -nE '1d;s/^([A-Za-z0-9._-]+)( .*)?$/\\1/p'\n"
                           "}\n"
                           "_cairn()\n"
                           "{\n"
                           "    local word=${COMP_WORDS[COMP_CWORD]} typed= name words= options= wants=\n"
                           "    ((COMP_CWORD > 1)) && typed=\"${COMP_WORDS[*]:1:COMP_CWORD-1} \"\n"
                           "    for name in \"${_cairn_commands[@]}\"; do\n"
                           "        [[ \"$name \" == \"$typed\"?* ]] || continue\n"
                           "        name=${name#\"$typed\"}\n"
                           "        name=${name%% *}\n"
                           "        [[ \"$words \" == *\" $name \"* ]] || words+=\" $name\"\n"
                           "    done\n"
                           "    case $typed in\n";

static const char tail[] =
    "    esac\n"
    "    case ${COMP_WORDS[COMP_CWORD-1]} in\n"
    "    --topic) wants=TOPIC options= ;;\n"
    "    --group) wants=GROUP options= ;;\n"
    "    -o) wants= options='text json' ;;\n"
    "    esac\n"
    "    case $wants in\n"
    "    TOPIC | GROUP | TOKEN) [[ $word == -* ]] || words+=\" $(_cairn_names ${wants,,})\" ;;\n"
    "    SETTING) words+=\" ${_cairn_settings[*]}\" ;;\n"
    "    FILE) COMPREPLY=($(compgen -f -- \"$word\")) && return ;;\n"
    "    esac\n"
    "    COMPREPLY=($(compgen -W \"$words $options\" -- \"$word\"))\n"
    "}\n"
    "complete -F _cairn cairn\n";

/* The words of a usage text that are options. */
static void print_options(const char *usage)
{
    for (const char *at = usage; *at; at += strcspn(at, " ") + (at[strcspn(at, " ")] == ' ')) {
        const char *word = at + (*at == '[');
        if (*word == '-')
            printf("%.*s ", (int)strcspn(word, " ]"), word);
    }
}

int cli_completion(const struct args *args)
{
    const char *shell = arg_operand(args, &(int){0});
    if (strcmp(shell, "bash") != 0) {
        fprintf(stderr, "cairn: there is a completion for bash, not for %s\n", shell);
        return 2;
    }
    printf("_cairn_commands=(");
    for (size_t i = 0; i < command_count; i++)
        printf("%s'%s'", i ? " " : "", commands[i].name);
    printf(")\n_cairn_settings=(");
    for (size_t i = 0; i < topic_option_count; i++)
        printf("%s ", topic_options[i].name);
    for (size_t i = 0; i < group_option_count; i++)
        printf("%s ", group_options[i].name);
    const struct option *option;
    for (size_t i = 0; (option = broker_option_at(i)); i++)
        printf("%s%s", i ? " " : "", option->name);
    printf(")\n%s", head);
    for (size_t i = 0; i < command_count; i++) {
        const char *operand = commands[i].usage + (commands[i].usage[0] == '[');
        printf("    '%s '*) options='", commands[i].name);
        print_options(commands[i].usage);
        if (commands[i].run && !cli_refusal(&commands[i], "--bootstrap-server"))
            printf("--bootstrap-server ");
        printf("%s' wants=%.*s ;;\n", commands[i].run && !cli_refusal(&commands[i], "-o") ? "-o" : "",
               *operand == '-' ? 0 : (int)strspn(operand, "ABCDEFGHIJKLMNOPQRSTUVWXYZ"), operand);
    }
    printf("%s", tail);
    return 0;
}
