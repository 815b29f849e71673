/* explain.c - what to say to a word that is no command. */
#include "broker/cli/cli.h"
#include "common/config.h"

#include <stdio.h>
#include <string.h>

int cli_explain(const char *word)
{
    struct guess guess = {0};
    bool found = false;
    for (size_t i = 0; i < command_count; i++) {
        const char *name = commands[i].name;
        size_t size = strcspn(name, " ");
        guess_try(&guess, word, name);
        if (!name[size] || strncmp(name, word, size) != 0 || (word[size] && strcmp(word + size, "s") != 0))
            continue;
        if (!found)
            fprintf(stderr, "cairn: `%.*s` needs a subcommand:\n", (int)size, word);
        fprintf(stderr, "  cairn %s%s%s\n", name, *commands[i].usage ? " " : "", commands[i].usage);
        found = true;
    }
    if (found)
        return 2;
    if (word[0] == '-')
        fprintf(stderr, "cairn: options follow the command, as in: cairn topic list -o json\n");
    bool near = guess.best && guess.away <= 2;
    fprintf(stderr, "cairn: unknown command %.*s%s%s%s `cairn help` lists all commands.\n",
            (int)strcspn(word, "="), word, near ? "; did you mean " : ".", near ? guess.best : "",
            near ? "?" : "");
    return 2;
}
