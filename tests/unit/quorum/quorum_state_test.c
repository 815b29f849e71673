/* quorum_state_test.c - what a member of the quorum has promised is read as it was written, or not at all. */
#include "broker/core/quorum/quorum.h"
#include "tests/unit/disk.h"

#include <criterion/criterion.h>

static int64_t no_time(struct env *env)
{
    (void)env;
    return 0;
}

static const struct env_ops still = {.now_ms = no_time, .wall_ms = no_time};
static struct env env = {.ops = &still};
static struct runtime runtime = {.env = &env};
static struct quorum the_quorum;
static const struct uuid disks[] = {{{0}}, {{1}}, {{2}}, {{3}}};

static struct quorum *begin(void)
{
    struct quorum *quorum = &the_quorum;
    env.disk = disk_begin(1);
    quorum->runtime = &runtime;
    quorum->dir = mem_copy_text("/", 1);
    for (int32_t id = 1; id <= 3; id++)
        vec_push(&quorum->raft.voters, ((struct raft_voter){.id = id, .directory = disks[id]}));
    return quorum;
}

static void end(struct quorum *quorum)
{
    vec_free(&quorum->raft.voters);
    mem_free(quorum->dir);
    *quorum = (struct quorum){0};
    disk_end();
}

static void put(const char *text)
{
    struct file *file;
    cr_assert_eq(env.disk->ops->open(env.disk, "/quorum-state", FILE_CREATE, &file), OK);
    cr_assert(!file->ops->truncate(file, 0) && !file->ops->write(file, 0, text, strlen(text)));
    file_unref(file);
}

Test(quorum_state, comes_back_as_it_was_written)
{
    struct quorum *quorum = begin();
    struct raft_durable read = {0};
    cr_assert_eq(quorum_load_state(quorum, &read), ERR_MISSING);
    quorum->raft.durable = (struct raft_durable){7, -1, 2, disks[2], true, true, true};
    quorum->raft.flushed_offset = 1234567890123;
    cr_assert_eq(state_writer_save_now(quorum), OK);
    for (size_t i = 0; i < 3; i++)
        quorum->raft.voters.items[i].directory = UUID_ZERO;
    quorum->saved_flush = 0;
    cr_assert_eq(quorum_load_state(quorum, &read), OK);
    cr_assert(read.epoch == 7 && read.leader_id == -1 && read.voted_id == 2 && read.lost_disk &&
              read.lost_records && read.lost_vote);
    cr_assert(uuid_eq(read.voted_directory, disks[2]) && quorum->saved_flush == 1234567890123);
    for (size_t i = 0; i < 3; i++)
        cr_assert(uuid_eq(quorum->raft.voters.items[i].directory, disks[i + 1]));
    end(quorum);
}

Test(quorum_state, no_wrong_bit_and_no_cut_makes_another_promise_of_it)
{
    struct quorum *quorum = begin();
    struct buf text = {0};
    quorum->raft.durable = (struct raft_durable){.epoch = 7, .leader_id = 3, .voted_id = 2};
    cr_assert(!state_writer_save_now(quorum) && !plog_read_file(env.disk, "/quorum-state", &text));
    buf_put_u8(&text, 0);
    for (size_t bit = 0; bit < 8 * (text.size - 1); bit++) {
        struct raft_durable read = {0};
        text.data[bit / 8] ^= (uint8_t)(1 << bit % 8);
        put((char *)text.data);
        cr_assert(quorum_load_state(quorum, &read) ||
                      (read.epoch == 7 && read.leader_id == 3 && read.voted_id == 2 && !read.lost_disk),
                  "%s", text.data);
        text.data[bit / 8] ^= (uint8_t)(1 << bit % 8);
    }
    for (size_t size = text.size - 1; size-- > 0;) {
        text.data[size] = 0;
        put((char *)text.data);
        cr_assert_eq(quorum_load_state(quorum, &(struct raft_durable){0}), ERR_CORRUPT, "%s", text.data);
    }
    buf_free(&text);
    end(quorum);
}

Test(quorum_state, half_a_promise_is_none)
{
    static const struct {
        const char *text;
        enum err err;
    } cases[] = {
        {"{\"leaderId\":1,\"leaderEpoch\":5,\"votedId\":-1,\"data_version\":0}", OK}, /* Kafka's. */
        {"{\"leaderId\":1,\"leaderEpoch\":5,\"votedId\":-1}", OK},
        {"{\"leaderId\":1,\"leaderEpoch\":5,\"votedId\":-", ERR_CORRUPT},
        {"{\"leaderId\":1,\"leaderEpoch\":5,\"voted", ERR_CORRUPT},
        {"{\"leaderId\":1,\"leaderEpoch\":99999999999,\"votedId\":2}", ERR_CORRUPT},
        {"{\"leaderId\":1,\"leaderEpoch\":-5,\"votedId\":2}", ERR_CORRUPT},
        {"{\"leaderId\":x,\"leaderEpoch\":5,\"votedId\":2}", ERR_CORRUPT},
        {"{\"leaderId\":1,\"leaderEpoch\":5x,\"votedId\":2}", ERR_CORRUPT},
        {"", ERR_CORRUPT},
    };
    struct quorum *quorum = begin();
    for (size_t i = 0; i < countof(cases); i++) {
        struct raft_durable read = {0};
        put(cases[i].text);
        cr_expect_eq(quorum_load_state(quorum, &read), cases[i].err, "%s", cases[i].text);
        cr_expect(cases[i].err || (read.epoch == 5 && read.voted_id == -1));
    }
    end(quorum);
}

static struct job *pending;

static void keep_job(struct env *from, struct job *job)
{
    (void)from;
    pending = job;
}

static struct quorum *begin_with_jobs(void)
{
    static const struct env_ops with_jobs = {.now_ms = no_time, .wall_ms = no_time, .submit = keep_job};
    env.ops = &with_jobs;
    pending = NULL;

    struct quorum *quorum = begin();
    quorum->raft.role = RAFT_UNATTACHED;
    quorum->raft.flushed_offset = 7;
    return quorum;
}

static void end_job(void)
{
    struct job *job = pending;
    pending = NULL;
    job->work(job);
    job->done(job);
}

static void vote_for(struct quorum *quorum, int32_t id)
{
    quorum->raft.durable.epoch++;
    quorum->raft.durable.voted_id = id;
    quorum->raft.save = true;
}

/* Also sets quorum->saved_flush from the file. */
static int32_t stored_vote(struct quorum *quorum)
{
    struct raft_durable read;
    cr_assert_eq(quorum_load_state(quorum, &read), OK);
    return read.voted_id;
}

Test(quorum_state, nothing_builds_on_a_vote_until_a_job_has_written_it)
{
    struct quorum *quorum = begin_with_jobs();
    vote_for(quorum, 2);
    cr_assert_not(state_writer_settle(quorum));
    cr_assert_null(disk_file("/quorum-state"));

    vote_for(quorum, 3);
    end_job();
    cr_assert_eq(stored_vote(quorum), 2);
    cr_assert_not(state_writer_settle(quorum));

    end_job();
    cr_assert(state_writer_settle(quorum));
    disk_restart(true);
    cr_assert_eq(stored_vote(quorum), 3);
    end(quorum);
}

Test(quorum_state, a_renewal_holds_nothing_up_and_never_replaces_a_later_vote)
{
    struct quorum *quorum = begin_with_jobs();
    quorum->writer.ended_ms = -60000;
    cr_assert(state_writer_settle(quorum));
    struct job *renewal = pending;
    cr_assert_not_null(renewal);

    vote_for(quorum, 2);
    cr_assert_not(state_writer_settle(quorum));
    cr_assert_eq(pending, renewal, "two writes are in progress");
    end_job();
    cr_assert_not(state_writer_settle(quorum));

    end_job();
    cr_assert_eq(stored_vote(quorum), 2);
    cr_assert_eq(quorum->saved_flush, 7);
    end(quorum);
}

Test(quorum_state, a_truncation_waits_until_no_file_claims_its_records)
{
    struct quorum *quorum = begin_with_jobs();
    cr_assert_eq(state_writer_save_now(quorum), OK);
    quorum_note_flushed(env.disk, quorum->dir, 9);
    cr_assert_not(state_writer_allows_truncation(quorum, 4));
    cr_assert_not(state_writer_settle(quorum));
    end_job();

    vote_for(quorum, 2);
    cr_assert_not(state_writer_settle(quorum));
    end_job();
    cr_assert(state_writer_allows_truncation(quorum, 4));
    cr_assert_eq(stored_vote(quorum), 2);
    cr_assert_eq(quorum_flushed(quorum), 4);
    cr_assert_not(state_writer_allows_truncation(quorum, 3));
    end(quorum);
}
