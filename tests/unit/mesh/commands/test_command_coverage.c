/* test_command_coverage.c - a command by filter is complete exactly if it has reached every
 * session, also while the members change. */
#include <criterion/criterion.h>

#include "tests/unit/mesh/returners.h"

enum { A = 0, B = 1, C = 2, COMMAND = 2 };

TestSuite(command_coverage, .init = cluster_pair, .fini = cluster_end);

static void send_command(uint32_t client, struct command command)
{
    command.filter = span_text("tier is 'trial'");
    cluster_say(client, KIND_COMMAND, COMMAND, &command_schema, &command, (struct span){0});
}

static struct result result_of(uint32_t client)
{
    struct result result;
    const struct message *message = cluster_find(client, KIND_RESULT, COMMAND);
    cr_assert_not_null(message, "the command has no result yet");
    cr_assert_eq(schema_decode(&result_schema, message->fields, &result), ERROR_OK);
    return result;
}

/* A command is sent while C is cut off and declared dead. C returns while the reply of B is still
 * in transit, so no node counts as silent when the result is assembled. The result must still say
 * that the sessions of C were not reached. */
static void return_during_a_command(uint64_t after_ms)
{
    cluster_start(C);
    cluster_wait_ms(5000);
    uint32_t asker = cluster_open(A, NULL, NULL);
    uint32_t reached = cluster_open(B, "tier", "trial"), missed = cluster_open(C, "tier", "trial");
    cluster_cut_off(C);
    cluster_wait_ms(10000);
    cr_assert_eq(cluster_count(A, COUNTER_deaths), 1);
    cluster_hold(B, A, CHANNEL_FORWARD);
    send_command(asker, (struct command){.verb = COMMAND_CLOSE, .timeout_ms = 10000});
    if (after_ms > 0)
        cluster_wait_ms(after_ms);
    cluster_heal(C);
    cluster_wait_ms(3000);
    cr_assert_null(cluster_find(asker, KIND_RESULT, COMMAND));
    cluster_nodes[B].waits_to[A] = 0;
    cluster_release();
    cluster_wait_ms(100);

    struct result result = result_of(asker);
    cr_assert(cluster_clients[reached].is_cut && !cluster_clients[missed].is_cut);
    cr_assert_eq(result.applied, 1);
    cr_assert_not(result.is_complete);
}

Test(command_coverage, a_node_that_returns_during_a_command_makes_it_incomplete)
{
    return_during_a_command(100);
}

Test(command_coverage, a_node_that_returns_in_the_same_instant_makes_it_incomplete)
{
    return_during_a_command(0);
}

/* C has joined through A, and the gossip has not reached B yet. The nodes disagree about the
 * members, but none is lost and no session awaits adoption, so a listing needs no further round. */
Test(command_coverage, a_listing_is_complete_at_once_while_a_node_joins)
{
    uint32_t asker = cluster_open(B, NULL, NULL);
    (void)cluster_open(A, "tier", "trial");
    cluster_hold(A, B, CHANNEL_GOSSIP);
    cluster_hold(C, B, CHANNEL_GOSSIP);
    cluster_start(C);
    cluster_wait_ms(100);
    cr_assert(cluster_heard(C, NOTICE_JOINED));

    send_command(asker, (struct command){.verb = COMMAND_LIST_SESSIONS});
    struct result result = result_of(asker);
    cr_assert_eq(result.nodes_asked, 2, "B does not know C");
    cr_assert_eq(result.matched, 1);
    cr_assert(result.is_complete);
}

static void restart_as_three(void)
{
    cluster_end();
    returners_cluster(3, 2);
}

static struct result ask(uint32_t client, struct command command)
{
    cluster_forget(client);
    if (session_id_is_none(command.session))
        command.filter = span_text("desk is 'fx'");
    cluster_say(client, KIND_COMMAND, COMMAND, &command_schema, &command, (struct span){0});
    for (int ms = 0; ms < 6000 && cluster_find(client, KIND_RESULT, COMMAND) == NULL; ms += 10)
        cluster_wait_ms(10);
    return result_of(client);
}

static const struct command listing = {.verb = COMMAND_LIST_SESSIONS};
static const struct command dry_run = {.verb = COMMAND_CLOSE, .dry_run = true};

Test(command_coverage, a_session_that_opened_behind_a_partition_is_not_denied)
{
    restart_as_three();
    uint32_t asker = cluster_open(A, NULL, NULL);
    cluster_cut_off(C);
    const struct command by_id = {.verb = COMMAND_CLOSE,
                                  .session = returners_open(C, "fx").session};
    cluster_wait_ms(10000);
    cr_expect_eq(ask(asker, by_id).code, ERROR_CLUSTER_ROUTING);
    cr_expect_not(ask(asker, (struct command){.verb = COMMAND_CLOSE}).is_complete);
    cr_expect_not(ask(asker, listing).is_complete);
    cr_expect_not(ask(asker, dry_run).is_complete);
    cluster_wait_ms(RETURNER_RECONNECT_MS);
    cr_expect_eq(ask(asker, by_id).code, ERROR_NO_SUCH_SESSION);
    cr_expect(ask(asker, listing).is_complete);
}

Test(command_coverage, a_count_is_incomplete_while_a_match_waits_for_its_client)
{
    restart_as_three();
    uint32_t asker = cluster_open(A, NULL, NULL);
    struct returner client = returners_open(C, "fx");
    (void)returners_open(C, "bonds");
    cluster_wait_ms(100);
    cluster_crash(C);
    cluster_refuse(C);
    cluster_wait_ms(10000);
    cr_expect_not(ask(asker, listing).is_complete);
    cr_expect_not(ask(asker, dry_run).is_complete);
    returners_move(&client, B);
    cluster_wait_ms(100);
    cr_expect(ask(asker, listing).is_complete);
    cr_expect(ask(asker, dry_run).is_complete);
}

/* C has its old copy until the claim of B reaches it. */
Test(command_coverage, a_count_does_not_include_the_old_copy_of_a_node_that_has_returned)
{
    restart_as_three();
    uint32_t asker = cluster_open(A, NULL, NULL);
    struct returner client = returners_open(C, "fx");
    cluster_wait_ms(100);
    cluster_cut_off(C);
    cluster_wait_ms(10000);
    returners_move(&client, B);
    cluster_hold(B, C, CHANNEL_FORWARD);
    cluster_heal(C);
    for (int i = 0; i < 300; i++) {
        struct result result = ask(asker, dry_run);
        cr_assert(!result.is_complete || result.matched == 1, "%u matched", result.matched);
        cluster_wait_ms(10);
    }
    cluster_release_all();
    cluster_wait_ms(2000);
    cr_assert(ask(asker, dry_run).is_complete);
}
