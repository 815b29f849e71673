/*
 * completion.c - `cairn completion SHELL`: completes commands, their options, settings, and names of topics,
 * groups and tokens.
 *
 * It is made from the table of commands, whose usage texts say what may follow.
 */
#include "broker/tools/cli/cli.h"
#include "broker/tools/main/completion_shells.h"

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
    "    --command-config | --server-config | --dir) wants=FILE options= ;;\n"
    "    -o) wants= options='text json' ;;\n"
    "    esac\n"
    "    case $wants in\n"
    "    TOPIC | GROUP | TOKEN) [[ $word == -* ]] || words+=\" $(_cairn_names ${wants,,})\" ;;\n"
    "    SETTING) words+=\" ${_cairn_settings[*]}\" ;;\n"
    "    SHELL) words+=' bash zsh fish' ;;\n"
    "    FILE) [[ $word == -* ]] || { mapfile -t COMPREPLY < <(compgen -f -- \"$word\"); return; } ;;\n"
    "    esac\n"
    "    COMPREPLY=($(compgen -W \"$words $options\" -- \"$word\"))\n"
    "}\n"
    "complete -F _cairn cairn\n";

static void print_bash(void)
{
    printf("_cairn_commands=(");
    for (size_t i = 0; i < command_count; i++)
        printf("%s'%s'", i ? " " : "", commands[i].name);
    printf(")\n_cairn_settings=(");
    completion_print_configs();
    printf(")\n%s", head);
    for (size_t i = 0; i < command_count; i++) {
        printf("    '%s '*) options='", commands[i].name);
        completion_print_options(&commands[i]);
        printf("' wants=%.*s ;;\n", STR_ARG(completion_operand(&commands[i])));
    }
    printf("%s", tail);
}

int cli_completion(const struct args *args)
{
    const char *shell = arg_operand(args, &(int){0});
    if (strcmp(shell, "bash") == 0) {
        print_bash();
    } else if (strcmp(shell, "zsh") == 0) {
        completion_print_zsh();
    } else if (strcmp(shell, "fish") == 0) {
        completion_print_fish();
    } else {
        fprintf(stderr, "cairn: no completion for the shell %s; use bash, zsh or fish\n", shell);
        return 2;
    }
    return fflush(stdout) != 0;
}
