/*
 * completion_shells.c - see completion_shells.h.
 *
 * Each script has the same steps: offer the next word of a command's name, find the command that was typed,
 * and offer its options and operands. Names from the cluster are offered only if they have no special
 * characters.
 */
#include "broker/tools/main/completion_shells.h"

#include "common/config.h"

#include <string.h>

#define LIST_NAMES "list 2>/dev/null | sed -nE '1d;s/^([A-Za-z0-9._-]+)( .*)?$/\\1/p'"

void completion_print_options(const struct command *command)
{
    static const char *const common[] = {"--bootstrap-server", "--command-config", "-o"};
    bool uses_cluster = command->run != cli_completion;
    for (const char *at = command->usage; *at; at += strspn(at, " []|")) {
        size_t size = strcspn(at, " []|");
        if (*at == '-')
            printf("%.*s ", (int)size, at);
        at += size;
    }
    for (size_t i = 0; command->run && uses_cluster && i < countof(common); i++)
        if (!cli_refusal(command, common[i]))
            printf("%s ", common[i]);
    printf("--help");
}

void completion_print_configs(void)
{
    for (size_t i = 0; i < topic_option_count; i++)
        printf("%s ", topic_options[i].name);
    for (size_t i = 0; i < group_option_count; i++)
        printf("%s ", group_options[i].name);
    for (size_t i = 0; broker_option_at(i); i++)
        printf("%s%s", i ? " " : "", broker_option_at(i)->name);
}

struct str completion_operand(const struct command *command)
{
    const char *operand = command->usage + (command->usage[0] == '[');
    return (struct str){operand, (int32_t)strspn(operand, "ABCDEFGHIJKLMNOPQRSTUVWXYZ")};
}

/* ---- zsh ---- */

static const char zsh_middle[] =
    ")\n"
    "    (( CURRENT > 2 )) && typed=\"${words[2,CURRENT-1]} \"\n"
    "    for name in $names; do\n"
    "        [[ \"$name \" == \"$typed\"?* ]] && found+=(${${name#\"$typed\"}%% *})\n"
    "    done\n"
    "    case $typed in\n";

/* The last lines let the script work both as a file in $fpath and when it is sourced. */
static const char zsh_tail[] = "    esac\n"
                               "    case ${words[CURRENT-1]} in\n"
                               "    --topic) wants=TOPIC flags= ;;\n"
                               "    --group) wants=GROUP flags= ;;\n"
                               "    --command-config | --server-config | --dir) wants=FILE flags= ;;\n"
                               "    -o) wants= flags= found=(text json) ;;\n"
                               "    esac\n"
                               "    [[ $PREFIX == -* ]] && wants= found=(${=flags})\n"
                               "    case $wants in\n"
                               "    TOPIC | GROUP | TOKEN) found+=($(cairn ${(L)wants} " LIST_NAMES ")) ;;\n"
                               "    SETTING) found+=($configs) ;;\n"
                               "    SHELL) found+=(bash zsh fish) ;;\n"
                               "    FILE) _files; return ;;\n"
                               "    esac\n"
                               "    (( $#found )) || found=(${=flags})\n"
                               "    compadd -a found\n"
                               "}\n"
                               "if [[ ${funcstack[1]} == _cairn ]]; then\n"
                               "    _cairn \"$@\"\n"
                               "else\n"
                               "    (( $+functions[compdef] )) || { autoload -Uz compinit && compinit }\n"
                               "    compdef _cairn cairn\n"
                               "fi\n";

void completion_print_zsh(void)
{
    printf("#compdef cairn\n"
           "_cairn()\n"
           "{\n"
           "    local typed= name= flags= wants=\n"
           "    local -aU found names configs\n"
           "    names=(");
    for (size_t i = 0; i < command_count; i++)
        printf("%s'%s'", i ? " " : "", commands[i].name);
    printf(")\n    configs=(");
    completion_print_configs();
    printf("%s", zsh_middle);
    for (size_t i = 0; i < command_count; i++) {
        printf("    '%s '*) flags='", commands[i].name);
        completion_print_options(&commands[i]);
        printf("' wants=%.*s ;;\n", STR_ARG(completion_operand(&commands[i])));
    }
    printf("%s", zsh_tail);
}

/* ---- fish ---- */

static const char fish_middle[] = "\n"
                                  "        set -l parts (string split ' ' -- $name)\n"
                                  "        if test (count $words) -eq 1\n"
                                  "            echo $parts[1]\n"
                                  "        else if test \"$typed\" = \"$parts[1] \"\n"
                                  "            string join \\n -- $parts[2]\n"
                                  "        end\n"
                                  "    end\n"
                                  "    switch \"$typed\"\n";

static const char fish_tail[] = "    end\n"
                                "    switch \"$words[-1]\"\n"
                                "        case --topic; set wants TOPIC\n"
                                "        case --group; set wants GROUP\n"
                                "        case --command-config --server-config --dir; set wants FILE\n"
                                "        case -o; set wants FORMAT\n"
                                "    end\n"
                                "    string match -q -- '-*' \"$word\"; and set wants OPTION\n"
                                "    switch \"$wants\"\n"
                                "        case OPTION; string join \\n -- $flags\n"
                                "        case TOPIC GROUP TOKEN; cairn (string lower $wants) " LIST_NAMES "\n"
                                "        case SETTING; string join \\n -- $configs\n"
                                "        case SHELL; string join \\n bash zsh fish\n"
                                "        case FORMAT; string join \\n text json\n"
                                "        case FILE; __fish_complete_path \"$word\"\n"
                                "    end\n"
                                "end\n"
                                "complete -c cairn -f -a '(__cairn_complete)'\n";

void completion_print_fish(void)
{
    printf("function __cairn_complete\n"
           "    set -l words (commandline -opc)\n"
           "    set -l word (commandline -ct)\n"
           "    set -l typed \"$words[2..-1] \"\n"
           "    set -l flags\n"
           "    set -l wants\n"
           "    set -l configs ");
    completion_print_configs();
    printf("\n    for name in");
    for (size_t i = 0; i < command_count; i++)
        printf(" '%s'", commands[i].name);
    printf("%s", fish_middle);
    for (size_t i = 0; i < command_count; i++) {
        printf("        case '%s *'; set flags ", commands[i].name);
        completion_print_options(&commands[i]);
        printf("; set wants %.*s\n", STR_ARG(completion_operand(&commands[i])));
    }
    printf("%s", fish_tail);
}
