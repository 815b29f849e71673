/*
 * call_parts.h - the structure of a call, for the files that implement call.h.
 *
 * Each step runs the route's handler from its beginning, on the state of that moment. A helper that returns
 * false or NULL has either written the refusal or set `next`, and its caller returns at once. What a job has
 * computed stays in the call, so the next step gets further.
 */
#ifndef BROKER_REGISTRY_CALL_PARTS_H
#define BROKER_REGISTRY_CALL_PARTS_H

#include "broker/services/registry/call.h"
#include "broker/services/registry/contract.h"
#include "broker/services/registry/state_parts.h"
#include "broker/services/registry/text.h"

enum {
    CALL_TARGET_MAX = 16 * 1024,        /* Bytes of the path and the query. */
    CALL_PARAMETERS_MAX = 64,           /* In the query. */
    CALL_SMALL_BODY_MAX = 16 * 1024,    /* A longer body is parsed in a job. */
    CALL_EFFORT_MAX = 4000,             /* Entries that one step of a list looks at. */
    CALL_BYTES_PER_EFFORT = 256,        /* Writing so much counts like one entry. */
    CALL_HISTORY_MAX = 10000,           /* Versions that a schema is compared with. */
    CALL_PARSED_MAX = 32 * 1024 * 1024, /* Bytes of those versions and of their references. */
    CALL_STEPS_MAX = 50000000,          /* Of the comparisons with all those versions together. */
    CALL_CONTEXTS_MAX = 10000,
    CALL_STATE_BYTES_MAX = 256 * 1024 * 1024, /* Beyond it, nothing new is accepted. */
};

/* Confluent's codes. The first three digits are the status. */
enum call_error {
    CALL_BAD_REQUEST = 400,
    CALL_NO_ROUTE = 404,
    CALL_WRONG_METHOD = 405,
    CALL_BODY_TOO_LARGE = 413,
    CALL_TARGET_TOO_LONG = 414,
    CALL_NO_BODY = 422,
    CALL_DENIED = 40301,
    CALL_NO_SUBJECT = 40401,
    CALL_NO_VERSION = 40402,
    CALL_NO_SCHEMA = 40403,
    CALL_SUBJECT_DELETED = 40404,
    CALL_SUBJECT_NOT_DELETED = 40405,
    CALL_VERSION_DELETED = 40406,
    CALL_VERSION_NOT_DELETED = 40407,
    CALL_NO_CONFIG = 40408,
    CALL_NO_MODE = 40409,
    CALL_INCOMPATIBLE = 40901,
    CALL_INVALID_SCHEMA = 42201,
    CALL_INVALID_VERSION = 42202,
    CALL_INVALID_CONFIG = 42203,
    CALL_INVALID_MODE = 42204,
    CALL_NOT_PERMITTED = 42205,
    CALL_REFERENCED = 42206,
    CALL_INVALID_SUBJECT = 42208,
    CALL_TOO_LARGE = 42209,
    CALL_INVALID_RULES = 42210,
    CALL_CONTEXT_NOT_EMPTY = 42211,
};

typedef void call_handler(struct registry_call *call);

struct call_parameter {
    struct str name, value;
};

/* The body of a registration, a look-up or a compatibility check. */
struct call_submission {
    struct registry_schema schema; /* Without its GUID. */
    int32_t id;                    /* -1: the registry chooses. */
    int32_t version;               /* 0: the registry chooses. -1: it does, and only the latest may match. */
};

struct call_settings {
    struct settings config;
    bool is_given[SETTING_COUNT];
    enum subject_mode mode;
};

enum call_view { VIEW_VERSION, VIEW_REGISTERED, VIEW_ID, VIEW_GUID, VIEW_TEXT };

/* A version that a job prints in another form. */
struct call_shown {
    struct registry_sources *sources;
    const struct schema_source *source;
    struct registry_version version;
    enum call_view view;
    enum schema_form form;
};

struct call_list {
    bool is_begun;
    struct state_position at; /* All up to here has been looked at. */
    int64_t skip, left;       /* What remains of `offset` and of `limit`. */
    VEC(int32_t) ids;
};

struct call_batch {
    struct arena arena;
    VEC(struct registry_record) records;
    size_t size;
    bool has_change;       /* It has more than the record of a highest id. */
    bool leaves_spellings; /* Some tombstones of a key did not fit. */
};

struct registry_call {
    struct registry_request request;
    struct registry_response response;
    struct arena arena;

    /* From the method, the path and the query. */
    call_handler *handler;
    const char *change;
    struct str context;
    struct subject_name named;
    struct str named_text;
    struct str segment; /* The version, the id or the GUID. */
    struct call_parameter *parameters;
    int parameter_count;
    bool has_context; /* The path begins with /contexts/NAME. */

    /* Of one step. */
    const struct registry_moment *moment;
    const struct registry_state *state;
    size_t effort;
    struct subject_name subject; /* The named one, or what its alias stands for. */
    enum registry_step next;

    bool is_answered;
    bool is_continued;  /* A part of the change has been appended, and the response is written. */
    call_handler *work; /* NULL: the job only lets other events run. */

    bool has_read_body;
    call_handler *read_body;
    const struct doc *body; /* Only during read_body(). */
    struct call_submission submission;
    struct call_settings settings;

    struct call_draft *draft;
    struct call_history *history;
    struct call_shown shown;
    int32_t max_id; /* For fetchMaxId, or 0. */
    struct call_list list;
    struct call_batch batch;
};

/* ---- call.c ---- */

bool call_fail(struct registry_call *call, enum call_error error, const char *format, ...) PRINTF(3, 4);
bool call_fail_subject(struct registry_call *call); /* It is not found. */
bool call_start_work(struct registry_call *call, call_handler *work);

bool call_is_current(const struct registry_call *call);
bool call_need_current(struct registry_call *call);

/* Runs read() once, perhaps in a job. It may fail the call. */
bool call_read_body(struct registry_call *call, call_handler *read);

/* ---- call_routes.c ---- */

void call_route(struct registry_call *call); /* It sets the handler, or fails the call. */

struct str call_parameter(const struct registry_call *call, const char *name); /* Null: it is not given. */
bool call_flag(const struct registry_call *call, const char *name);
bool call_parse_int32(struct str text, int32_t *number);
bool call_version_number(struct registry_call *call, int32_t *number); /* -1 for the latest. */

/* ---- call_access.c ---- */

bool call_authorize(struct registry_call *call, enum acl_operation operation, struct subject_name subject);
bool call_authorize_cluster(struct registry_call *call, enum acl_operation operation);

/* To read all that `sources` holds, in the step that has added it. */
bool call_authorize_sources(struct registry_call *call, const struct registry_sources *sources);

/* These two only filter, and do not fail the call. */
bool call_may_read(const struct registry_call *call, struct subject_name subject);
bool call_may_read_cluster(const struct registry_call *call);

/* What an alias stands for, or `subject` itself. It points into the state. */
struct subject_name call_follow_alias(const struct registry_call *call, struct subject_name subject);

/* Catches up, follows an alias, authorizes it too, and sets `subject`. The named one is already authorized.
 */
bool call_enter_subject(struct registry_call *call, enum acl_operation operation);

/* If the default context lacks `subject`, it becomes that of the first context which has the name. */
void call_search_contexts(struct registry_call *call);

/* ---- call_reads.c ---- */

void call_put_version(struct registry_call *call, const struct registry_version *version,
                      enum call_view view);

/* Responds with a version of the state, in the form that `format` asks for. */
void call_show(struct registry_call *call, const struct registry_version *version, enum call_view view);

const struct registry_version *call_find_version(struct registry_call *call, int32_t number,
                                                 bool with_deleted);

bool call_parse_guid(struct str text, uint8_t guid[SCHEMA_GUID_SIZE]); /* With or without dashes. */

/* A version with the id of the path that the caller may read. It uses up `list.at`. */
const struct registry_version *call_find_id(struct registry_call *call);

call_handler call_get_root, call_get_types, call_get_associations, call_refuse_associations, call_get_id,
    call_get_id_text, call_get_guid, call_get_version, call_get_version_text, call_get_by_metadata;

/* ---- call_lists.c ---- */

/* Counts one entry. false: this step has done enough, and the next one continues after `list.at`. */
bool call_may_go_on(struct registry_call *call);

call_handler call_list_subjects, call_list_versions, call_list_schemas, call_list_contexts,
    call_list_id_subjects, call_list_id_versions, call_list_referrers, call_list_guid_ids;

/* These are not Confluent's. They list versions without their schemas, for `cairn schema list`. */
call_handler call_summarize_subjects, call_summarize_versions;

/* ---- call_batch.c ---- */

/* false: changes are refused, another node or step has to decide, or other records must be written first. */
bool call_may_change(struct registry_call *call);

bool call_check_writable(struct registry_call *call); /* By the mode of `subject`. */
bool call_check_room(struct registry_call *call);     /* For something new. */

/* false: the batch is full, and has none of it. The first change always fits. */
bool call_add_entry(struct registry_call *call, const struct entry *entry);
bool call_add_tombstone(struct registry_call *call, struct entry_key key); /* If the state has the key. */

void call_keep_highest_id(struct registry_call *call); /* Before a version of `subject` is removed. */
/*
 * Mirrored records may carry ids whose schemas were not copied, if the promotion of _schemas was forced or
 * came before that of their topic. So each context skips some ids before it gives the first new one.
 *
 * false: the call takes another step, or has failed.
 */
bool call_may_take_id(struct registry_call *call);
bool call_check_size(struct registry_call *call, const struct entry *entry);

void call_append(struct registry_call *call); /* The response must be written. */
void call_append_part(struct registry_call *call);
void call_free_batch(struct call_batch *batch);

/* ---- call_deletes.c, call_settings.c and call_schemas.c ---- */

/* Whether a version that is not soft-deleted, or with `with_deleted` any, refers to this one. */
bool call_is_referenced(const struct registry_call *call, const struct registry_version *version,
                        bool with_deleted);

bool call_check_name(struct registry_call *call, struct subject_name subject); /* For something new. */

call_handler call_delete_subject, call_delete_version, call_delete_context;
call_handler call_get_config, call_put_config, call_delete_config, call_get_mode, call_put_mode,
    call_delete_mode;
call_handler call_register, call_look_up, call_check_version, call_check_subject;

/* ---- call_draft.c: the submitted schema, parsed and printed by a job ---- */

struct call_draft {
    struct buf identity; /* Of all that the job reads. */
    struct arena arena;
    struct registry_sources *sources;
    struct schema_source source;
    enum schema_origin origin;
    bool normalizes;

    struct schema *parsed;
    bool is_descriptor;            /* The source is a FileDescriptorProto in base64. */
    struct registry_schema schema; /* With the stored text and the resolved versions, and no contract. */
    struct buf text;
    struct buf why; /* Why it is invalid. If `parsed` is set, that only holds for a new schema. */
};

/* Makes `draft` the parsed submission. `origin` says whether the rules for new schemas apply. */
bool call_need_draft(struct registry_call *call, enum schema_origin origin, bool normalizes);
struct str call_draft_refusal(struct registry_call *call);
void call_free_draft(struct call_draft *draft); /* It may be NULL. */

/* ---- call_history.c: the draft held against the versions of its subject by a job ---- */

struct call_contract {
    struct str metadata, rule_set;
};

struct history_question {
    /* To find the draft among the versions: either contract may match. */
    bool (*may_match)(const struct registry_call *call,
                      const struct registry_version *version); /* Or NULL. */
    struct call_contract given, merged;

    /* To compare the draft with the versions, or only with `only`. */
    const struct compatibility_level *level; /* Or NULL. */
    const struct registry_version *only;
    struct str group;
    bool is_lenient;
};

struct old_version {
    int32_t number;
    const struct registry_schema *schema;
    const struct schema_source *source; /* NULL: `failure` says why. */
    struct str failure;
    bool may_match, is_compared;
};

struct call_history {
    struct buf identity; /* Of all that the job reads. */
    struct arena arena;
    struct registry_sources *sources;
    struct registry_sources *searched; /* For versions that are not compared. It is not in the identity. */
    struct history_question question;  /* With texts of its own, and without `only`. */
    VEC(struct old_version) versions;  /* The newest first. */
    bool is_cut;                       /* There are older ones to compare. */

    const struct old_version *match;
    struct buf messages; /* Of an incompatible draft. Each ends with a NUL byte. */
    struct buf why;      /* Why there is no verdict. */
    enum call_error error;
};

bool call_need_history(struct registry_call *call, const struct history_question *question);
void call_free_history(struct call_history *history); /* It may be NULL. */

#endif
