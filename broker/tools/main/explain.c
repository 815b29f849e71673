/* explain.c - what to say to a word that is no command. */
#include "broker/tools/cli/cli.h"
#include "broker/tools/main/near_miss.h"

#include <stdio.h>
#include <string.h>

int cli_explain(const char *word, const char *next)
{
    const char *meant = word[0] == '-' ? NULL : near_miss_find(word, next);
    bool is_pair = meant && next && meant != near_miss_find(word, NULL);
    if (meant) {
        fprintf(stderr, "cairn: unknown command %.*s%s%s; did you mean %s?\n  cairn %s\n",
                (int)strcspn(word, "="), word, is_pair ? " " : "", is_pair ? next : "", meant, meant);
        return 2;
    }
    bool found = false;
    for (size_t i = 0; i < command_count; i++) {
        const char *name = commands[i].name;
        if (!near_miss_is_in_group(name, word))
            continue;
        if (!found)
            fprintf(stderr, "cairn: `%.*s` needs a subcommand:\n", (int)strcspn(name, " "), name);
        cli_print_usage(stderr, "  cairn ", &commands[i]);
        found = true;
    }
    if (found)
        return 2;
    if (word[0] == '-')
        fprintf(stderr, "cairn: options follow the command, as in: cairn topic list -o json\n");
    fprintf(stderr, "cairn: unknown command %.*s. `cairn help` lists the commands.\n",
            (int)strcspn(word, "="), word);
    return 2;
}
