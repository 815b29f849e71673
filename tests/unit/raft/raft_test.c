/* raft_test.c - the rules of raft one by one; quorum_test.c lets them work together. */
#include "common/check.h"
#include "raft/raft.h"

#include <criterion/criterion.h>

enum { ELECTION_MS = 1000, FETCH_MS = 2000, SELF = 1 };

static const struct uuid disks[] = {
    {{0}}, {{1, 1}}, {{2, 2}}, {{3, 3}}, {{9, 9}}}; /* By node; the last is new. */

struct setup {
    int32_t epoch, last_epoch;
    int64_t end;
    int32_t voted_id; /* 0: nobody. */
};

static struct epochs epochs;
static int64_t start, end;
static int32_t start_epoch;

static void begin(struct raft *raft, struct setup setup)
{
    bool forming = setup.epoch < 0;
    struct raft_voter voters[] = {
        {.id = 1, .directory = disks[1]}, {.id = 2, .directory = disks[2]}, {.id = 3, .directory = disks[3]}};
    struct raft_durable durable = {.epoch = setup.epoch,
                                   .leader_id = -1,
                                   .voted_id = setup.voted_id ? setup.voted_id : -1,
                                   .voted_directory = disks[setup.voted_id]};
    struct raft_config config = {SELF,     disks[SELF], ELECTION_MS, ELECTION_MS,
                                 FETCH_MS, 1,           false,       {&epochs, &start, &end, &start_epoch}};
    epochs_free(&epochs);
    end = setup.end;
    if (end > start)
        epochs_note(&epochs, setup.last_epoch, start);
    if (forming)
        memset(voters, 0, sizeof voters), voters[0].id = 1, voters[1].id = 2, voters[2].id = 3;
    raft_free(raft);
    raft_init(raft, &config, forming ? NULL : &durable, voters, 3, 0);
}

static bool ask(struct raft *raft, int32_t id, int32_t epoch, int32_t last_epoch, int64_t last_offset,
                bool pre_vote)
{
    bool granted;
    struct raft_vote vote = {id, disks[id], disks[SELF], pre_vote, epoch, last_epoch, last_offset};
    raft_on_vote(raft, 100, &vote, &granted);
    raft_check(raft);
    return granted;
}

Test(raft, votes_for_whom_the_paper_says)
{
    static const struct {
        struct setup setup;
        int32_t id, epoch, last_epoch;
        int64_t last_offset;
        bool granted;
    } cases[] = {
        {{5, 4, 10, 0}, 2, 6, 4, 10, true},  {{5, 4, 10, 0}, 2, 6, 4, 9, false}, /* It lacks a record... */
        {{5, 4, 10, 0}, 2, 6, 3, 99, false},                                     /* ...or has others. */
        {{5, 4, 10, 0}, 2, 6, 5, 1, true},   {{5, 4, 10, 0}, 2, 5, 4, 10, true},
        {{5, 4, 10, 0}, 2, 4, 4, 10, false}, /* That epoch is over. */
        {{5, 4, 10, 3}, 2, 5, 4, 10, false}, /* Another one has the vote... */
        {{5, 4, 10, 2}, 2, 5, 4, 10, true},  /* ...or it had it, and asks again... */
        {{5, 4, 10, 3}, 2, 6, 4, 10, true},  /* ...and a new epoch has new votes. */
        {{0, 0, 0, 0}, 2, 1, 0, 0, true},
    };
    struct raft raft = {0};
    for (size_t i = 0; i < countof(cases); i++) {
        begin(&raft, cases[i].setup);
        bool granted =
            ask(&raft, cases[i].id, cases[i].epoch, cases[i].last_epoch, cases[i].last_offset, false);
        cr_assert_eq(granted, cases[i].granted, "case %zu", i);
        cr_assert(!granted || raft.durable.voted_id == 2, "case %zu", i);
        cr_assert(raft.save || !granted || cases[i].setup.voted_id == 2, "case %zu: not written down", i);
        cr_assert_not(ask(&raft, 3, raft.durable.epoch, 99, 99, false) && granted, "case %zu", i);
    }
    raft_free(&raft);
}

Test(raft, a_pre_vote_changes_nothing_and_is_refused_while_there_is_a_leader)
{
    struct raft raft = {0};
    begin(&raft, (struct setup){5, 4, 10, 3});
    raft.save = false;
    cr_assert(ask(&raft, 2, 7, 4, 10, true));
    cr_assert(!raft.save && raft.durable.epoch == 5 && raft.durable.voted_id == 3);
    cr_assert_eq(raft_on_begin(&raft, 200, 3, 5, disks[SELF]), RAFT_OK);
    cr_assert_eq(raft.role, RAFT_FOLLOWER);
    cr_assert_not(ask(&raft, 2, 7, 4, 10, true));
    raft_on_leader_gone(&raft, 300, 3);
    cr_assert(ask(&raft, 2, 7, 4, 10, true));
    raft_on_epoch(&raft, 400, 5, 3); /* Somebody has not noticed yet. */
    cr_assert_eq(raft_known_leader(&raft), -1);
    raft_free(&raft);
}

Test(raft, strangers_have_no_vote)
{
    struct raft raft = {0};
    bool granted;
    struct raft_vote new_disk = {2, disks[4], UUID_ZERO, false, 6, 9, 99};
    struct raft_vote not_me = {2, disks[2], disks[4], false, 6, 9, 99};
    struct raft_vote nobody = {7, disks[2], UUID_ZERO, false, 6, 9, 99};
    begin(&raft, (struct setup){5, 4, 10, 0});
    cr_assert(raft_on_vote(&raft, 0, &new_disk, &granted) == RAFT_NOT_VOTER && !granted);
    cr_assert(raft_on_vote(&raft, 0, &not_me, &granted) == RAFT_NOT_VOTER && !granted);
    cr_assert(raft_on_vote(&raft, 0, &nobody, &granted) == RAFT_NOT_VOTER && !granted);
    cr_assert_eq(raft.durable.epoch, 5);
    raft_free(&raft);
}

/* The set of voters has changed, and this node has not heard of it. */
Test(raft, whoever_knows_this_disk_may_be_a_voter_that_is_not_known_here)
{
    struct raft raft = {0};
    const struct raft_voter others[] = {{.id = 2, .directory = disks[2]}, {.id = 3, .directory = disks[3]}};
    for (int voter = 0; voter < 2; voter++)
        for (int enough = 0; enough < 2; enough++) {
            bool granted;
            struct raft_vote vote = {7, disks[4], disks[SELF], false, 6, 4, enough ? 10 : 9};
            begin(&raft, (struct setup){5, 4, 10, 0});
            if (!voter)
                raft_set_voters(&raft, others, countof(others), 0);
            cr_assert_eq(raft_on_vote(&raft, 0, &vote, &granted), RAFT_OK);
            cr_assert_eq(granted, enough);
        }
    raft_free(&raft);
}

/* ---- a leader ---- */

static void lead(struct raft *raft, struct setup setup)
{
    begin(raft, setup);
    raft_tick(raft, 5000);
    raft_on_vote_reply(raft, 5000, 2, setup.epoch, true, true);
    cr_assert_eq(raft->role, RAFT_CANDIDATE);
    raft_on_vote_reply(raft, 5000, 2, setup.epoch + 1, true, false);
    cr_assert_eq(raft->role, RAFT_LEADER);
    epochs_note(&epochs, raft->durable.epoch, end++); /* Its first record. */
}

Test(raft, commits_what_a_majority_has_once_it_covers_this_epoch)
{
    struct raft raft = {0};
    struct raft_fetch_answer answer;
    lead(&raft, (struct setup){5, 5, 10, 0});
    raft_on_flushed(&raft, 11);
    cr_assert_eq(raft.high_watermark, -1);
    raft_on_fetch(&raft, 5000, &(struct raft_fetch){2, disks[2], 6, 10, 5}, &answer);
    cr_assert_eq(raft.high_watermark, -1,
                 "A majority has all of epoch 5, and it could still be overwritten.");
    raft_on_fetch(&raft, 5000, &(struct raft_fetch){2, disks[4], 6, 11, 6}, &answer);
    cr_assert_eq(raft.high_watermark, -1, "That was the same node with another disk.");
    raft_on_fetch(&raft, 5000, &(struct raft_fetch){2, disks[2], 6, 11, 6}, &answer);
    cr_assert_eq(raft.high_watermark, 11);
    raft_free(&raft);
}

/* Or it would pass for one that has caught up, and be made a voter. */
Test(raft, the_new_disk_of_an_observer_has_nothing_of_the_old_one)
{
    struct raft raft = {0};
    struct raft_fetch_answer answer;
    begin(&raft, (struct setup){5, 4, 10, 0});
    raft_become(&raft, RAFT_LEADER, 5, SELF, 0);
    raft_on_fetch(
        &raft, 100,
        &(struct raft_fetch){.id = 7, .directory = disks[3], .epoch = 5, .offset = 10, .last_epoch = 4},
        &answer);
    cr_assert_eq(raft.observers.items[0].end_offset, 10);
    start = 5;
    raft_on_fetch(&raft, 200, &(struct raft_fetch){.id = 7, .directory = disks[4], .epoch = 5}, &answer);
    cr_expect(answer.snapshot);
    cr_expect_eq(raft.observers.items[0].end_offset, 0);
    raft_free(&raft);
}

Test(raft, forgets_an_observer_that_has_not_asked_for_five_minutes)
{
    struct raft raft = {0};
    struct raft_fetch_answer answer;
    begin(&raft, (struct setup){5, 4, 10, 0});
    raft_become(&raft, RAFT_LEADER, 5, SELF, 0);
    raft_on_fetch(&raft, 0, &(struct raft_fetch){.id = 7, .epoch = 5}, &answer);
    raft_on_fetch(&raft, 1000, &(struct raft_fetch){.id = 8, .epoch = 5}, &answer);
    raft_tick(&raft, 300000);
    cr_assert_eq(raft.role, RAFT_LEADER);
    cr_assert_eq(raft.observers.count, 1);
    cr_expect_eq(raft.observers.items[0].id, 8);
    raft_free(&raft);
}

Test(raft, finds_where_a_follower_went_another_way)
{
    static const struct {
        int64_t offset;
        int32_t last_epoch;
        enum { FINE, SNAPSHOT, DIVERGED } verdict;
        struct epoch_start common;
    } cases[] = {
        /* The log: a snapshot up to 100, which ends with epoch 2; epoch 3 from there, 5 from 150, 7 from 200.
         */
        {200, 5, FINE, {0}},          {201, 7, FINE, {0}},          {120, 3, FINE, {0}},
        {100, 2, FINE, {0}},          {100, 1, SNAPSHOT, {0}},      {100, 3, SNAPSHOT, {0}},
        {99, 2, SNAPSHOT, {0}},       {0, 0, SNAPSHOT, {0}},        {160, 3, DIVERGED, {3, 150}},
        {160, 4, DIVERGED, {3, 150}}, {210, 5, DIVERGED, {5, 200}}, {202, 7, DIVERGED, {7, 201}},
        {130, 6, DIVERGED, {5, 200}}, {130, 2, DIVERGED, {2, 100}}, {130, 1, SNAPSHOT, {0}},
    };
    struct raft raft = {0};
    start = 100;
    start_epoch = 2;
    for (size_t i = 0; i < countof(cases); i++) {
        struct raft_fetch_answer answer;
        begin(&raft, (struct setup){6, 3, 150, 0});
        epochs_note(&epochs, 5, 150);
        end = 200;
        raft_tick(&raft, 5000);
        raft_on_vote_reply(&raft, 5000, 2, 6, true, true);
        raft_on_vote_reply(&raft, 5000, 2, 7, true, false);
        epochs_note(&epochs, 7, end++);
        raft_on_fetch(&raft, 5000, &(struct raft_fetch){2, disks[2], 7, cases[i].offset, cases[i].last_epoch},
                      &answer);
        cr_assert_eq(answer.snapshot, cases[i].verdict == SNAPSHOT, "case %zu", i);
        cr_assert_eq(answer.diverged, cases[i].verdict == DIVERGED, "case %zu", i);
        cr_assert(answer.common.epoch == cases[i].common.epoch &&
                      answer.common.offset == cases[i].common.offset,
                  "case %zu: %d, %lld", i, answer.common.epoch, (long long)answer.common.offset);
    }
    raft_free(&raft);
}

Test(raft, a_leader_that_a_majority_left_steps_down)
{
    struct raft raft = {0};
    struct raft_fetch_answer answer;
    lead(&raft, (struct setup){5, 5, 10, 0});
    int64_t now = 5000;
    for (; now < 20000; now += 100) {
        if (now % 1000 == 0)
            raft_on_fetch(&raft, now, &(struct raft_fetch){3, disks[3], 6, 11, 6}, &answer);
        raft_tick(&raft, now);
        cr_assert_eq(raft.role, RAFT_LEADER);
    }
    for (; raft.role == RAFT_LEADER; now += 100)
        raft_tick(&raft, now);
    cr_assert(now > 20000 + FETCH_MS / 2 && now < 20000 + 2 * FETCH_MS, "%lld", (long long)now);
    raft_on_epoch(&raft, now, 6, SELF);
    cr_assert_neq(raft.role, RAFT_LEADER);
    raft_free(&raft);
}

static bool is_told(const struct raft *raft, int32_t id)
{
    for (size_t i = 0; i < raft->outbox.count; i++)
        if (raft->outbox.items[i].type == RAFT_BEGIN && raft->outbox.items[i].to == id)
            return true;
    return false;
}

/* A candidate that was stopped before anybody heard of its epoch refuses this leader for ever. */
Test(raft, a_leader_hears_of_an_epoch_in_which_a_voter_is_alone)
{
    struct raft raft = {0};
    struct raft_fetch_answer answer;
    lead(&raft, (struct setup){5, 5, 10, 0});
    raft_on_begin_reply(&raft, 2, 6);
    raft_on_begin_reply(&raft, 3, 6);
    bool told = false;
    for (int64_t now = 5000; now < 5000 + 3 * FETCH_MS; now += 100) {
        raft.outbox.count = 0;
        raft_on_fetch(&raft, now, &(struct raft_fetch){2, disks[2], 6, 11, 6}, &answer);
        raft_tick(&raft, now);
        cr_assert_not(is_told(&raft, 2), "it follows");
        told |= is_told(&raft, 3);
    }
    cr_assert(told && raft.role == RAFT_LEADER);
    raft_on_epoch(&raft, 20000, 7, -1); /* So it answers. */
    cr_assert(raft.role == RAFT_UNATTACHED && raft.durable.epoch == 7);
    raft_free(&raft);
}

/* Who names no epoch may know of a later one, and follow its leader. */
Test(raft, who_only_asks_around_keeps_no_leader)
{
    struct raft raft = {0};
    struct raft_fetch_answer answer;
    lead(&raft, (struct setup){5, 5, 10, 0});
    int64_t watermark = raft.high_watermark, now = 5000;
    for (; raft.role == RAFT_LEADER && now < 20000; now += 100) {
        raft_on_fetch(&raft, now, &(struct raft_fetch){3, disks[3], -1, 11, 6}, &answer);
        cr_assert_eq(answer.verdict, RAFT_OK);
        cr_assert_eq(raft.high_watermark, watermark);
        raft_tick(&raft, now);
    }
    cr_assert_neq(raft.role, RAFT_LEADER);
    raft_free(&raft);
}

Test(raft, who_was_halted_blames_nobody_at_first)
{
    struct raft raft = {0};
    struct raft_fetch_answer answer;
    enum { LONG_MS = 60000 };
    lead(&raft, (struct setup){5, 5, 10, 0});
    raft_on_fetch(&raft, 5000, &(struct raft_fetch){3, disks[3], 6, 11, 6}, &answer);
    raft_tick(&raft, 5000);
    raft_tick(&raft, LONG_MS);
    cr_expect_eq(raft.role, RAFT_LEADER, "the others may have spoken meanwhile");
    raft_tick(&raft, LONG_MS + FETCH_MS);
    cr_expect_neq(raft.role, RAFT_LEADER);

    begin(&raft, (struct setup){5, 5, 10, 0});
    cr_assert_eq(raft_on_begin(&raft, 0, 2, 5, disks[SELF]), RAFT_OK);
    raft_on_fetched(&raft, 0, 2, 10);
    raft_tick(&raft, LONG_MS);
    cr_expect_eq(raft.role, RAFT_FOLLOWER, "so may its leader");
    raft_tick(&raft, 2 * LONG_MS);
    cr_expect_eq(raft.role, RAFT_PROSPECTIVE, "once is enough");
    raft_free(&raft);
}

/* ---- a log that begins where its snapshot ends ---- */

Test(raft, a_snapshot_counts_when_there_is_no_record_behind_it)
{
    struct raft raft = {0};
    start = 100;
    start_epoch = 4;
    begin(&raft, (struct setup){5, 0, 100, 0});
    cr_assert_eq(raft_last_epoch(&raft), 4);
    cr_assert_not(ask(&raft, 2, 6, 3, 500, false), "The candidate may lack all that the snapshot has.");
    cr_assert(ask(&raft, 2, 6, 4, 100, false));
    raft_free(&raft);
}

Test(raft, a_new_disk_has_no_vote_unless_it_was_counted_in)
{
    struct raft raft = {0};
    for (int named = 0; named < 2; named++) {
        begin(&raft, (struct setup){.epoch = -1});
        raft_tick(&raft, 0);
        raft_on_epoch(&raft, 10, 3, -1);
        cr_assert(raft.durable.lost_disk && !raft_is_voter(&raft));
        bool granted;
        struct raft_vote vote = {2, disks[2], named ? disks[SELF] : disks[4], false, 4, 3, 50};
        raft_on_vote(&raft, 20, &vote, &granted);
        cr_assert_eq(granted, named,
                     "A candidate that names this disk knows it from when the quorum formed.");
        cr_assert_eq(raft_is_voter(&raft), named);
    }
    raft_free(&raft);
}

/* All nodes are empty, it seems. But the quorum has formed long ago, and one of them had another disk then.
 */
Test(raft, who_was_counted_in_counts_nobody_in_from_hearsay)
{
    struct raft raft = {0};
    bool granted;
    begin(&raft, (struct setup){.epoch = -1});
    raft_on_vote(&raft, 10, &(struct raft_vote){3, disks[4], UUID_ZERO, true, 0, 0, 0}, &granted);
    raft_on_vote(&raft, 20, &(struct raft_vote){2, disks[2], disks[SELF], true, 3, 3, 50}, &granted);
    cr_assert(raft_is_voter(&raft) && granted);
    raft.outbox.count = 0;
    raft_tick(&raft, 5000);
    cr_assert_eq(raft.outbox.count, 2);
    for (size_t i = 0; i < 2; i++)
        cr_expect_not(uuid_eq(raft.outbox.items[i].to_directory, disks[4]));
    raft_free(&raft);
}

Test(raft, of_two_that_ask_at_the_same_time_one_gives_way)
{
    static const struct {
        int32_t id;
        int64_t last_offset;
        enum raft_role role;
    } cases[] = {
        {0, 10, RAFT_UNATTACHED}, {2, 10, RAFT_CANDIDATE}, {2, 11, RAFT_UNATTACHED}, {0, 9, RAFT_CANDIDATE}};
    struct raft raft = {0};
    for (size_t i = 0; i < countof(cases); i++) {
        begin(&raft, (struct setup){5, 4, 10, 0});
        raft_campaign(&raft, 90, true);
        ask(&raft, cases[i].id, 5, 4, cases[i].last_offset, true);
        raft_on_vote_reply(&raft, 110, 3, 5, true, true);
        cr_expect_eq(raft.role, cases[i].role, "case %zu", i);
    }
    raft_free(&raft);
}

/* He may be one whom no answer reaches. */
Test(raft, who_has_said_yes_waits_for_the_other_but_only_once)
{
    struct raft raft = {0};
    begin(&raft, (struct setup){5, 4, 10, 0});
    for (int i = 0; i < 2; i++) {
        raft.deadline_ms = 101;
        cr_assert(ask(&raft, 2, 5, 4, 10, true));
        cr_expect_eq(raft.deadline_ms, i ? 101 : 100 + ELECTION_MS / 2);
    }
    raft_free(&raft);
}

/* Nobody else can tell it, and as long as it is not written down any disk would pass for this one. */
Test(raft, a_leader_names_its_own_directory_where_the_founder_did_not)
{
    struct raft raft = {0};
    struct raft_voter voters[] = {{.id = 1}, {.id = 2, .directory = disks[2]}, {.id = 3}};
    begin(&raft, (struct setup){5, 4, 10, 0});
    raft_set_voters(&raft, voters, 3, 0);
    raft_campaign(&raft, 10, false);
    raft_on_vote_reply(&raft, 20, 2, 6, true, false);
    cr_assert_eq(raft.role, RAFT_LEADER);
    cr_expect(uuid_eq(raft_voter_of(&raft, SELF)->directory, disks[SELF]));
    raft_free(&raft);
}

/* Its old disk is back, and learns that it was taken out, and another one in. */
Test(raft, does_not_stand_in_the_place_of_another_disk)
{
    struct raft raft = {0};
    struct raft_voter voters[] = {{.id = 2, .directory = disks[2]},
                                  {.id = 3, .directory = disks[3]},
                                  {.id = SELF, .directory = disks[4]}};
    begin(&raft, (struct setup){5, 4, 10, 0});
    raft_set_voters(&raft, voters, 2, 0);
    raft_set_voters(&raft, voters, 3, 0);
    raft_tick(&raft, 10 * ELECTION_MS);
    cr_expect_eq(raft.role, RAFT_UNATTACHED, "its own vote would count for that one's");
    raft_free(&raft);
}

Test(raft, who_has_lost_records_votes_for_nobody_whoever_names_it)
{
    struct raft raft = {0};
    struct raft_vote vote = {2, disks[2], disks[SELF], false, 9, 8, 500};
    bool granted;
    begin(&raft, (struct setup){5, 0, 100, 0});
    raft.durable.lost_records = true;
    cr_assert_eq(raft_on_vote(&raft, 20, &vote, &granted), RAFT_NOT_VOTER);
    cr_assert(!granted && raft.durable.voted_id != 2);
    raft_on_caught_up(&raft);
    cr_assert_eq(raft_on_vote(&raft, 20, &vote, &granted), RAFT_OK);
    cr_assert(granted);
    raft_free(&raft);
}

/* It has voted for 3 in epoch 6, while 2 still leads epoch 5. */
Test(raft, who_has_lost_its_vote_gives_none_in_an_epoch_that_anybody_knows)
{
    struct raft raft = {0};
    begin(&raft, (struct setup){0, 5, 100, 0});
    raft.durable.lost_vote = true;
    cr_assert(!raft_recall(&raft, 0) && raft.outbox.count == 2 && raft.outbox.items[0].pre_vote);
    raft_on_epoch(&raft, 10, 5, 2);
    raft_on_recalled(&raft, 2);
    raft_on_caught_up(&raft);
    cr_assert(!raft_recall(&raft, 10) && !raft_is_voter(&raft));
    cr_assert(!ask(&raft, 2, 6, 5, 100, false));
    cr_assert(!raft_recall(&raft, 1000) && raft.outbox.count == 3 && raft.outbox.items[2].to == 3);
    raft_on_epoch(&raft, 1000, 6, -1);
    raft_on_recalled(&raft, 3);
    raft.save = false;
    cr_assert(raft_recall(&raft, 1000) && raft.save && raft_is_voter(&raft));
    cr_assert(!ask(&raft, 2, 6, 5, 100, false));
    cr_assert(ask(&raft, 2, 7, 5, 100, false));
    raft_free(&raft);
}

Test(raft, an_epoch_that_has_records_is_no_new_one)
{
    struct raft raft = {0};
    begin(&raft, (struct setup){3, 5, 150, 2});
    cr_assert(raft.durable.epoch == 5 && raft.durable.voted_id == -1 && raft.save);
    begin(&raft, (struct setup){-1, 5, 150, 0}); /* Only the log is left. */
    cr_assert(raft.durable.epoch == 5 && raft.role == RAFT_UNATTACHED && raft.save);
    raft_tick(&raft, 1000000);
    raft_on_vote_reply(&raft, 1000000, 2, 5, true, true);
    cr_assert(raft.role == RAFT_CANDIDATE && raft.durable.epoch == 6);
    raft_free(&raft);
}

/* ---- empty directories ---- */

static void hear(struct raft *raft, int32_t id, int32_t epoch, int64_t last_offset, struct uuid me)
{
    bool granted;
    raft_on_vote(raft, 100, &(struct raft_vote){id, disks[id], me, true, epoch, epoch, last_offset},
                 &granted);
    cr_assert_not(granted && raft->role == RAFT_FORMING);
}

Test(raft, forms_a_quorum_when_all_are_empty_and_never_otherwise)
{
    struct raft raft = {0};
    begin(&raft, (struct setup){.epoch = -1});
    raft_tick(&raft, 0);
    cr_assert_eq(raft.outbox.count, 2);
    hear(&raft, 2, 0, 0, UUID_ZERO);
    cr_assert_eq(raft.role, RAFT_FORMING);
    hear(&raft, 3, 0, 7, UUID_ZERO);
    cr_assert_eq(raft.role, RAFT_FORMING, "Node 3 has records.");
    hear(&raft, 3, 1, 0, UUID_ZERO);
    cr_assert_eq(raft.role, RAFT_FORMING, "There have been votes already, perhaps one of this node.");
    hear(&raft, 3, 0, 0, UUID_ZERO);
    cr_assert_eq(raft.role, RAFT_UNATTACHED);
    cr_assert(raft.save && raft_is_voter(&raft));
    raft_free(&raft);
}

Test(raft, a_majority_founds_the_quorum_if_the_operator_wants_one_and_the_others_have_had_their_time)
{
    struct raft raft = {0};
    for (int consent = 0; consent < 2; consent++) {
        begin(&raft, (struct setup){.epoch = -1});
        raft.config.consent = consent;
        raft_tick(&raft, 0);
        cr_assert_not(ask(&raft, 2, 0, 0, 0, true));
        raft_tick(&raft, 4000);
        cr_assert_eq(raft.role, RAFT_FORMING);
        raft_tick(&raft, 6000);
        cr_assert_eq(raft.role, consent ? RAFT_UNATTACHED : RAFT_FORMING);
    }
    /* Alone it founds nothing, however long it waits. */
    begin(&raft, (struct setup){.epoch = -1});
    raft.config.consent = true;
    raft_tick(&raft, 1000000);
    cr_assert_eq(raft.role, RAFT_FORMING);
    raft_free(&raft);
}

Test(raft, a_leader_without_a_record_of_its_own_does_not_send_followers_back_to_the_start)
{
    struct raft raft = {0};
    struct raft_fetch_answer answer;
    begin(&raft, (struct setup){6, 5, 150, 0});
    raft_tick(&raft, 5000);
    raft_on_vote_reply(&raft, 5000, 2, 6, true, true);
    raft_on_vote_reply(&raft, 5000, 2, 7, true, false);
    cr_assert_eq(raft.role, RAFT_LEADER);
    raft_on_fetch(&raft, 5000, &(struct raft_fetch){3, disks[3], raft.durable.epoch, 120, 6}, &answer);
    cr_assert(answer.diverged && answer.common.epoch == 5 && answer.common.offset == 150);
    raft_free(&raft);
}
