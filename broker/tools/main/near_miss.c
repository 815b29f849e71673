/* near_miss.c - see near_miss.h. */
#include "broker/tools/main/near_miss.h"

#include "broker/tools/cli/cli.h"
#include "common/config.h"

#include <string.h>

enum { WORD_SIZE = 64, TYPOS_MAX = 2, LETTERS_PER_TYPO = 3 };

/* `words` has alternatives, each between bars. */
struct alias {
    const char *words, *meant;
};

static const struct alias aliases[] = {
    {"|start|up|run|dev start|dev up|cluster start|container start|", "dev"},
    {"|status|ps|dev status|container status|", "dev --status"},
    {"|stop|down|kill|shutdown|dev stop|dev down|cluster stop|container stop|", "dev --stop"},
    {"|health|check|cluster health|cluster status|", "doctor"},
    {"|info|cluster info|broker list|broker describe|", "cluster describe"},
    {"|pub|publish|send|write|producer|topic produce|", "produce"},
    {"|sub|subscribe|read|tail|cat|consumer|topic consume|", "consume"},
    {"|serve|", "server"},
    {"|lag|", "group describe"},
    {"|list|ls|", "topic list"},
};

/* Subcommands that stand for one another. */
static const char *const synonyms[] = {
    "|list|ls|",
    "|describe|get|show|info|status|",
    "|create|add|register|new|",
    "|delete|remove|unset|rm|del|drop|",
    "|set|alter|update|edit|",
    "|reset-offsets|reset|seek|",
};

static bool is_among(const char *alternatives, const char *word)
{
    char wanted[2 * WORD_SIZE + sizeof "||"];
    snprintf(wanted, sizeof wanted, "|%s|", word);
    return strstr(alternatives, wanted) != NULL;
}

/* Lower is better; -1: `word` is not meant as `name`. */
static int distance(const char *word, const char *name)
{
    size_t size = strlen(name), typos = edit_distance(word, name);
    if (typos == 0)
        return 0;
    if (strncmp(word, name, size) == 0 && strcmp(word + size, "s") == 0)
        return 1;

    for (size_t i = 0; i < countof(synonyms); i++)
        if (is_among(synonyms[i], word) && is_among(synonyms[i], name))
            return 1;
    return typos <= TYPOS_MAX && typos * LETTERS_PER_TYPO <= size + 1 ? (int)typos + 1 : -1;
}

static int pair_distance(const char *const words[2], const char *group, const char *subcommand)
{
    int first = distance(words[0], group), second = distance(words[1], subcommand);
    return first < 0 || second < 0 ? -1 : first + second;
}

static int command_distance(const char *first, const char *second, const char *name)
{
    const char *space = strchr(name, ' ');
    if (!space)
        return distance(first, name);

    char group[WORD_SIZE];
    snprintf(group, sizeof group, "%.*s", (int)(space - name), name);
    if (!second)
        return -1;

    int in_order = pair_distance((const char *[]){first, second}, group, space + 1);
    return in_order >= 0 ? in_order : pair_distance((const char *[]){second, first}, group, space + 1);
}

const char *near_miss_find_alias(const char *first, const char *second)
{
    char words[2 * WORD_SIZE];
    snprintf(words, sizeof words, "%s%s%s", first, second ? " " : "", second ? second : "");

    for (size_t i = 0; i < countof(aliases); i++)
        if (is_among(aliases[i].words, words))
            return aliases[i].meant;
    return NULL;
}

const char *near_miss_find(const char *first, const char *second)
{
    const char *meant = near_miss_find_alias(first, second);
    if (meant)
        return meant;

    int least = -1;
    for (size_t i = 0; i < command_count; i++) {
        int away = command_distance(first, second, commands[i].name);
        if (away >= 0 && (least < 0 || away < least)) {
            least = away;
            meant = commands[i].name;
        }
    }
    return meant ? meant : near_miss_find_alias(first, NULL);
}

bool near_miss_is_in_group(const char *name, const char *word)
{
    char group[WORD_SIZE];
    snprintf(group, sizeof group, "%.*s", (int)strcspn(name, " "), name);
    return strchr(name, ' ') && edit_distance(word, group) <= 1;
}
