/*
 * restore_point.c - what the checkpoints in the store can restore; see backups.h.
 *
 * After each of its rounds, one broker reads every broker's newest state from the store, applies the rule of
 * `cairn restore`, and has the controller store the result. So all brokers show the same, and the point ages
 * by itself if anything on that way fails.
 */
#include "broker/base/metadata/encryption.h"
#include "broker/services/backup/backup_work.h"
#include "broker/services/checkpoint/encryption.h"
#include "broker/services/restore/cut.h"

static void run_survey(struct job *job)
{
    struct point_survey *survey = container_of(job, struct point_survey, job);
    survey->why.size = 0;
    survey->err =
        checkpoint_set_load(&survey->set, survey->store, survey->prefix, LOAD_NEWEST_STATES, &survey->why);
    if (!survey->err && survey->reads_keys)
        survey->err = key_survey_read(&survey->keys, survey->store, survey->prefix, &survey->why);
}

static void report_point(struct backups *backups)
{
    struct point_survey *survey = &backups->survey;
    const struct image *image = backups->view->image;
    const struct restore_point last = image_restore_point(image);
    struct cut cut = {.set = &survey->set, .settings = backups->view->settings, .stamp = survey->stamp};

    /* A restore knows only the stored metadata, so a topic that was deleted since still holds it back. */
    cut.settings.image = survey->image;
    cut_choose_time(&cut);
    struct restore_point point = cut_restore_point(&cut);
    cut_free(&cut);

    /*
     * The last point stays restorable, as nothing is deleted that it needs. But a partition that is uploaded
     * from its start may have had a backup then, which is gone.
     */
    if (point.limit != LIMIT_FIRST_UPLOAD && (!point.cut_ms || (point.uncovered && !last.cut_ms)))
        point.cut_ms = last.cut_ms;
    if (point.limit == LIMIT_NEW_BASE && point.covered_ms < point.cut_ms)
        point.covered_ms = point.cut_ms;
    point.examined_ms = survey->stamp.written_ms;

    survey->unreported.size = 0;
    restore_point_print(&point, &survey->unreported);
    remote_go_soon(backups->remote);
    remote_arm_pass(backups->remote);
}

static void take_survey(struct backups *backups)
{
    struct point_survey *survey = &backups->survey;
    bool had_problem = survey->key_problem.size > 0;
    if (survey->reads_keys)
        key_survey_judge(&survey->keys, backups->view->image, backups->runtime->config, &survey->key_problem);
    if (survey->key_problem.size && !had_problem)
        log_event(&backups->runtime->logger, LOG_ERROR, "backup", "the brokers' encryption keys differ",
                  "error=\"%s\"", (const char *)survey->key_problem.data);

    if (survey->image && image_backup_since_ms(survey->image))
        report_point(backups);
}

static void on_surveyed(struct job *job)
{
    struct backups *backups = container_of(job, struct backups, survey.job);
    struct point_survey *survey = &backups->survey;
    survey->is_reading = false;

    if (survey->err)
        remote_note_result(backups->remote, survey->err, &survey->why);
    else if (!backups->runtime->closing && strcmp(survey->prefix, backups->checkpoints.writer.prefix) == 0)
        take_survey(backups);

    checkpoint_set_free(&survey->set);
    image_free(survey->image);
    survey->image = NULL;
}

void restore_point_survey(struct backups *backups, struct checkpoint_round *round)
{
    struct point_survey *survey = &backups->survey;
    const struct image *image = backups->view->image;
    bool has_key = encryption_key_of(backups->runtime->config) != NULL;
    bool is_due =
        (has_key || image_backup_since_ms(image)) && !backups->remote->is_stopping &&
        !backups->runtime->closing &&
        (image_checkpoint_broker(image) == backups->runtime->id || fence_made_claim(backups->remote));
    if (image_checkpoint_broker(image) != backups->runtime->id)
        survey->key_problem.size = 0;
    if (!is_due || survey->is_reading)
        return;

    survey->is_reading = true;
    survey->reads_keys = has_key && image_checkpoint_broker(image) == backups->runtime->id;
    survey->store = backups->remote->store;
    survey->stamp = round->stamp;
    memcpy(survey->prefix, backups->checkpoints.writer.prefix, sizeof survey->prefix);

    /* A round that only renews the metadata has no image. */
    survey->image = round->image;
    round->image = NULL;
    if (!survey->image && image->next_offset == round->stamp.metadata_offset && image_backup_since_ms(image))
        survey->image = image_clone(image);

    survey->job = (struct job){.work = run_survey, .done = on_surveyed, .lane = survey};
    backups->runtime->env->ops->submit(backups->runtime->env, &survey->job);
}
