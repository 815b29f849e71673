/*
 * crew.c - the threads among which the node's own spreads a piece of work; see struct spread.
 *
 * They are started when they are first wanted, and sleep between two calls. Who has asked works as well, and
 * takes whatever nobody else has: a thread that is slow to wake up costs nothing but the call.
 */
#include "broker/shell/shell.h"

#include "common/mem.h"

enum { HANDS_MAX = 63 };

struct crew {
    pthread_mutex_t lock;
    pthread_cond_t called, ended;
    struct spread *spread; /* NULL: there is nothing to do. */
    size_t taken, done;    /* Of its pieces. */
    int joined;            /* Threads that have had a part in it, with who has asked. */
    bool ending;
    int hand_count;
    pthread_t hands[HANDS_MAX];
};

static bool wants_more(const struct crew *crew)
{
    return crew->spread && crew->taken < crew->spread->pieces && crew->joined < crew->spread->threads;
}

/* Under the lock, until no piece is left. */
static void join_in(struct crew *crew)
{
    struct spread *spread = crew->spread;
    int number = crew->joined++;
    while (crew->taken < spread->pieces) {
        size_t piece = crew->taken++;
        pthread_mutex_unlock(&crew->lock);
        spread->work(spread, piece, number);
        pthread_mutex_lock(&crew->lock);
        crew->done++;
    }
}

static void *run(void *context)
{
    struct crew *crew = context;
    pthread_mutex_lock(&crew->lock);
    while (!crew->ending) {
        if (!wants_more(crew)) {
            pthread_cond_wait(&crew->called, &crew->lock);
            continue;
        }
        join_in(crew);
        if (crew->done == crew->spread->pieces)
            pthread_cond_signal(&crew->ended);
    }
    pthread_mutex_unlock(&crew->lock);
    return NULL;
}

struct crew *crew_new(void)
{
    struct crew *crew = mem_zalloc(sizeof *crew);
    pthread_mutex_init(&crew->lock, NULL);
    pthread_cond_init(&crew->called, NULL);
    pthread_cond_init(&crew->ended, NULL);
    return crew;
}

void crew_spread(struct crew *crew, struct spread *spread)
{
    /* If the machine has no room for another thread, those that there are do it all. */
    while (crew->hand_count < spread->threads - 1 && crew->hand_count < HANDS_MAX &&
           shell_start_thread(&crew->hands[crew->hand_count], run, crew))
        crew->hand_count++;
    pthread_mutex_lock(&crew->lock);
    crew->spread = spread;
    crew->taken = crew->done = 0;
    crew->joined = 0;
    for (int i = 1; i < spread->threads; i++)
        pthread_cond_signal(&crew->called);
    join_in(crew);
    while (crew->done < spread->pieces)
        pthread_cond_wait(&crew->ended, &crew->lock);
    crew->spread = NULL;
    pthread_mutex_unlock(&crew->lock);
}

void crew_free(struct crew *crew)
{
    pthread_mutex_lock(&crew->lock);
    crew->ending = true;
    pthread_cond_broadcast(&crew->called);
    pthread_mutex_unlock(&crew->lock);
    for (int i = 0; i < crew->hand_count; i++)
        pthread_join(crew->hands[i], NULL);
    pthread_cond_destroy(&crew->called);
    pthread_cond_destroy(&crew->ended);
    pthread_mutex_destroy(&crew->lock);
    mem_free(crew);
}
