/* scram_fallback.c - see scram_fallback.h. */
#include "broker/core/cluster/scram_fallback.h"

#include "broker/base/net/login.h"
#include "broker/core/cluster/peers.h"
#include "broker/core/cluster/replay.h"
#include "common/shell_word.h"
#include "storage/plog.h"

const struct image *scram_fallback_image(const struct listener_auth *auth)
{
    return auth->login_image && !auth->view->acl_rules.known ? auth->login_image : auth->view->image;
}

static bool was_stored(const struct image *image, struct str user, enum sasl_mechanism mechanism)
{
    return user.size <= SCRAM_USER_MAX &&
           (image_config(image, RESOURCE_SCRAM, user, sasl_names[mechanism]) ||
            image_config(image, RESOURCE_SCRAM_DELETED, user, sasl_names[mechanism]));
}

static bool logs_in_with(const struct listener_auth *auth, enum remote remote, enum sasl_mechanism mechanism)
{
    return auth->peers->logins[remote] && auth->peers->logins[remote]->mechanism == mechanism;
}

static bool is_accepted(const struct listener_auth *auth, int listener, enum sasl_mechanism mechanism)
{
    const struct image *image = scram_fallback_image(auth);
    struct str user = str_of(auth->doors[listener]->nodes[mechanism]->user);
    bool controller = auth->view->listeners.list[listener].controller;
    if (!controller && listener != auth->view->listeners.inter_broker)
        return false;
    if (logs_in_with(auth, controller ? REMOTE_CONTROLLER : REMOTE_BROKER, mechanism))
        return !was_stored(image, user, mechanism);
    /* Brokers may use another mechanism than the controllers do. It must not let a deleted user back in. */
    return controller && !was_stored(image, user, SASL_SCRAM_256) && !was_stored(image, user, SASL_SCRAM_512);
}

static void warn_once(struct listener_auth *auth, int listener, enum sasl_mechanism mechanism,
                      const char *message)
{
    struct sasl_node *own = auth->doors[listener]->nodes[mechanism];
    struct arena arena = {0};
    if (!own->warned)
        log_event(&auth->runtime->logger, LOG_WARN, "net", message,
                  "listener=%s user=\"%s\" fix=\"store the credential: cairn user add --mechanism %s %s\"",
                  auth->view->listeners.list[listener].name, own->user, sasl_names[mechanism],
                  shell_operand(&arena, str_of(own->user)));
    arena_free(&arena);
    own->warned = true;
}

bool scram_fallback_admits(const struct sasl_door *door, enum sasl_mechanism mechanism)
{
    struct listener_auth *auth = door->owner;
    int listener = 0;
    while (listener < auth->view->listeners.count && auth->doors[listener] != door)
        listener++;
    verify(listener < auth->view->listeners.count);
    verify(door->nodes[mechanism] != NULL);
    if (is_accepted(auth, listener, mechanism))
        return true;
    warn_once(auth, listener, mechanism,
              "SCRAM login rejected: the user of sasl.jaas.config has no stored credential");
    return false;
}

static bool controller_uses_scram(const struct listener_auth *auth)
{
    for (int i = 0; i < auth->view->listeners.count; i++)
        if (auth->view->listeners.list[i].controller && auth->doors[i] &&
            (auth->doors[i]->has[SASL_SCRAM_256] || auth->doors[i]->has[SASL_SCRAM_512]))
            return true;
    return false;
}

/* An error only ends the reading: the replay of the log reports it. */
void scram_fallback_read_log(struct listener_auth *auth, struct plog *log)
{
    verify(auth->login_image == NULL);
    if (!controller_uses_scram(auth))
        return;

    auth->login_image = image_clone(auth->view->image);
    replay_whole_log(auth->login_image, log);
}

void scram_fallback_on_metadata(struct listener_auth *auth)
{
    if (!auth->view->acl_rules.known)
        return;
    if (auth->login_image) { /* Data loops read the pointer, once the broker serves clients. */
        image_free(auth->login_image);
        auth->login_image = NULL;
    }
    for (int i = 0; i < auth->view->listeners.count; i++)
        for (enum sasl_mechanism m = SASL_SCRAM_256; auth->doors[i] && m <= SASL_SCRAM_512; m++)
            /* A new cluster writes its secret after the users of `kafka-storage format --add-scram`. */
            if (auth->doors[i]->nodes[m] && is_accepted(auth, i, m) &&
                image_config(auth->view->image, RESOURCE_SECRET, STR(""), SECRET_SALTS))
                warn_once(
                    auth, i, m,
                    "the SCRAM user of sasl.jaas.config has no stored credential; until it has one, this "
                    "listener accepts the password in that config");
}
