/* produce_validation.c - see produce_validation.h. */
#include "broker/front/api/data/produce_validation.h"

#include <stdlib.h>

#include "broker/base/metadata/validation.h"
#include "broker/base/schema/schema_id.h"
#include "broker/front/api/common/access.h"
#include "broker/front/api/data/id_checks.h"
#include "broker/front/api/data/produce_append.h"
#include "broker/front/api/data/produce_review.h"

/* For each loop: the ids that it remembers, and those that its waiting batches may name together. */
enum { ACCEPTED_MAX = 32768, ASKED_MAX = 256 * 1024 };

struct validator {
    struct map accepted; /* Its keys are struct accepted_id, the oldest first. */
    uint64_t generation; /* Of the id checks, when those were accepted. */
    size_t asked_count;
};

struct accepted_id {
    struct uuid topic_id;
    uint8_t validation, part;
    struct record_head head;
};

struct validating {
    enum { VALIDATING_COLLECTING, VALIDATING_ASKING, VALIDATING_DECIDED } state;
    struct produced *produced;
    struct batch_ids batch;
    struct id_question question;
};

static struct id_checks *checks_of(const struct produce_api *api)
{
    return api->common->loop->loops->control.api->families.produce->id_checks;
}

/* ---- what the loop remembers ---- */

static struct validator *validator_of(struct produce_api *api)
{
    uint64_t generation = id_checks_generation(checks_of(api));

    if (!api->validator)
        api->validator = mem_zalloc(sizeof *api->validator);
    if (api->validator->generation != generation)
        map_free(&api->validator->accepted);
    api->validator->generation = generation;
    return api->validator;
}

static struct accepted_id key_of(const struct validating *self, const struct named_id *id)
{
    return (struct accepted_id){self->produced->topic_id, self->question.validation, id->part, id->head};
}

static void drop_accepted(struct validating *self, const struct validator *validator)
{
    size_t kept = 0;

    for (size_t i = 0; i < self->batch.ids.count; i++) {
        struct accepted_id key = key_of(self, &self->batch.ids.items[i]);
        if (!map_get(&validator->accepted, &key, sizeof key))
            self->batch.ids.items[kept++] = self->batch.ids.items[i];
    }
    self->batch.ids.count = kept;
}

static void remember_accepted(const struct validating *self, struct validator *validator)
{
    const struct id_question *question = &self->question;

    if (question->generation != validator->generation)
        return;
    if (validator->accepted.count + question->accepted_count > ACCEPTED_MAX)
        map_free(&validator->accepted);

    for (size_t i = 0; i < question->accepted_count; i++) {
        struct accepted_id key = key_of(self, &question->ids[i]);
        map_put(&validator->accepted, &key, sizeof key, validator);
    }
}

/* ---- verdicts ---- */

static struct str describe_id(struct arena *arena, const struct named_id *named)
{
    const char *part = named->part == RECORD_KEY ? "key" : "value";
    char guid[SCHEMA_GUID_TEXT_SIZE];
    struct schema_id id;

    verify(schema_id_read(named_id_bytes(named), &id));
    if (!id.is_guid)
        return arena_printf(arena, "schema id %d of the record's %s", id.id, part);
    schema_guid_print(id.guid, guid);
    return arena_printf(arena, "schema GUID %s of the record's %s", guid, part);
}

/* The record name stays out of it, since the producer may have no right to read that schema. */
static struct str describe_subject(struct arena *arena, const struct id_question *question, bool of_value)
{
    switch (validation_strategy(question->validation, of_value)) {
    case STRATEGY_RECORD: return STR("its record name (RecordNameStrategy)");
    case STRATEGY_TOPIC_RECORD:
        return arena_printf(arena, "the subject %.*s-NAME with its record name (TopicRecordNameStrategy)",
                            STR_ARG(question->topic));
    default:
        return arena_printf(arena, "the subject %.*s-%s", STR_ARG(question->topic),
                            of_value ? "value" : "key");
    }
}

static void refuse(const struct validating *self)
{
    const struct id_question *question = &self->question;
    const struct named_id *named = &question->ids[question->accepted_count];
    struct record_report *report = &self->produced->reviewing->review.report;
    struct arena *arena = &self->produced->producing->request->arena;
    const char *id = describe_id(arena, named).data;

    /* All clients retry on this error, and know that nothing was written. */
    if (question->verdict == ID_UNDECIDED) {
        report->error = KE_NOT_ENOUGH_REPLICAS;
        report->reason = arena_printf(arena,
                                      "cannot validate %s: this broker does not know it, and the leader of "
                                      "_schemas has not responded in time",
                                      id)
                             .data;
        return;
    }

    report->error = KE_INVALID_RECORD;
    report->bad = (struct bad_records){.count = 1, .first = named->first_record, .marks = {1}};
    if (question->verdict == ID_NO_REGISTRY)
        report->reason =
            arena_printf(arena,
                         "%s is not registered: this cluster has no topic _schemas with one partition; "
                         "register the schema in its registry, or turn validation off",
                         id)
                .data;
    else
        report->reason = arena_printf(arena, "%s is not registered under %s", id,
                                      describe_subject(arena, question, named->part == RECORD_VALUE).data)
                             .data;
}

/* From here on the log takes the batch, unless the report has an error. */
static void conclude(struct validating *self)
{
    verify(self->state != VALIDATING_DECIDED);
    self->state = VALIDATING_DECIDED;
    self->produced->reviewing->review.validation = self->question.validation;
    batch_ids_free(&self->batch);
}

static void on_verdict(struct id_question *question)
{
    struct validating *self = container_of(question, struct validating, question);
    struct producing *producing = self->produced->producing;
    struct validator *validator = validator_of(producing_api(producing));
    verify(self->state == VALIDATING_ASKING);

    validator->asked_count -= question->count;
    remember_accepted(self, validator);
    if (question->verdict != ID_REGISTERED)
        refuse(self);
    conclude(self);

    producing->expired |= !producing->request->conn; /* What came behind it has not waited. */
    produced_resume(self->produced);
    if (producing->request->conn)
        conn_release(producing->request->conn);
    producing->waiting--;
    producing_go_on(producing);
}

static int by_first_record(const void *a, const void *b)
{
    const struct named_id *left = a, *right = b;
    if (left->first_record != right->first_record)
        return left->first_record < right->first_record ? -1 : 1;
    return left->part - right->part;
}

static void ask(struct validating *self, struct validator *validator)
{
    struct producing *producing = self->produced->producing;
    const struct produce_api *api = producing_api(producing);
    struct id_question *question = &self->question;

    qsort(self->batch.ids.items, self->batch.ids.count, sizeof *self->batch.ids.items, by_first_record);
    question->ids = self->batch.ids.items;
    question->count = self->batch.ids.count;
    question->done = on_verdict;

    self->state = VALIDATING_ASKING;
    validator->asked_count += question->count;
    producing->waiting++;
    conn_hold(producing->request->conn);
    id_checks_ask(checks_of(api), api->common->loop, question);
}

/* ---- the way down ---- */

/* They carry what a consumer could not process, or no key and value at all. */
static bool is_dead_letter(const struct request *request, const struct partition *partition)
{
    return request->conn && request->conn->sender.id &&
           topic_setting_bool(partition->replicas->settings, str_of(partition->topic),
                              "errors.deadletterqueue.group.enable") &&
           may_quietly(request, ACL_CLUSTER_ACTION, ACL_CLUSTER, ACL_CLUSTER_NAME);
}

void validating_begin(struct produced *produced, const struct partition *partition)
{
    struct request *request = produced->producing->request;
    struct reviewing *reviewing = produced->reviewing;
    uint8_t validation = partition->validation;

    if (is_dead_letter(request, partition)) {
        reviewing->review.validation = validation;
        return;
    }

    struct validating *self = arena_alloc(&request->arena, sizeof *self);
    *self = (struct validating){.produced = produced,
                                .question = {.topic = arena_str(&request->arena, str_of(partition->topic)),
                                             .validation = validation}};
    batch_ids_init(&self->batch, validation_strategy(validation, false) != STRATEGY_NONE,
                   validation_strategy(validation, true) != STRATEGY_NONE);
    reviewing->review.rules.judge = &self->batch.judge;
    reviewing->validating = self;
}

bool validating_decide(struct produced *produced)
{
    struct validating *self = produced->reviewing->validating;
    verify(produced->reviewing->state == REVIEW_DONE);
    verify(self->state != VALIDATING_ASKING);
    if (self->state == VALIDATING_DECIDED)
        return true;

    struct validator *validator = validator_of(producing_api(produced->producing));
    drop_accepted(self, validator);
    if (self->batch.ids.count == 0 || produced->reviewing->review.report.error) {
        conclude(self);
        return true;
    }

    if (produced->producing->request->conn && validator->asked_count + self->batch.ids.count <= ASKED_MAX) {
        ask(self, validator);
    } else {
        batch_ids_free(&self->batch);
        produced_reject(produced, KE_REQUEST_TIMED_OUT);
    }
    return false;
}

void validating_end(struct validating *validating)
{
    if (!validating)
        return;
    verify(validating->state != VALIDATING_ASKING);
    batch_ids_free(&validating->batch);
}

void validator_free(struct validator *validator)
{
    if (validator)
        map_free(&validator->accepted);
    mem_free(validator);
}

void validator_check(const struct validator *validator)
{
    verify(!validator || validator->accepted.count <= ACCEPTED_MAX);
    verify(!validator || validator->asked_count <= ASKED_MAX);
}
