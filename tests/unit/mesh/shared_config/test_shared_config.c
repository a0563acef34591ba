/* test_shared_config.c - pushes, and how nodes agree on documents, with whole cores. */
#include <criterion/criterion.h>
#include <stdio.h>

#include "mesh/shared_config/shared_text.h"
#include "mesh/shared_config/shared_versions.h"
#include "proto/topic.h"
#include "tests/unit/mesh/cluster_files.h"
#include "tests/unit/mesh/shared_config/texts.h"
#include "tests/unit/mesh/visitors.h"

enum { PUSH = 100, GET = 101 };

static void begin(void)
{
    cluster_begin();
    cluster_files_begin();
}

static void end(void)
{
    cluster_end();
    cluster_files_clear();
}

TestSuite(shared_config, .init = begin, .fini = end);

/* Starts the first nodes, and opens a session on each. */
static void start(uint32_t nodes, uint32_t sessions[])
{
    for (uint32_t i = 0; i < nodes; i++)
        cluster_start(i);
    cluster_wait_ms(5000);
    for (uint32_t i = 0; i < nodes; i++)
        sessions[i] = cluster_open(i, NULL, NULL);
}

/* Writes versions as a command names them. */
static struct span run(const uint64_t *versions, size_t count)
{
    static uint8_t bytes[SHARED_VERSIONS_BYTES_MAX];
    struct writer writer;
    writer_init(&writer, bytes, sizeof bytes);
    for (size_t i = 0; i < count && versions[i] != 0; i++)
        writer_u64(&writer, versions[i]);
    return span_of(bytes, sizeof bytes - writer.left);
}

static void push(uint32_t session, const uint64_t *versions, size_t count, const char *text)
{
    struct command command = {
        .verb = COMMAND_PUSH_SHARED,
        .versions = run(versions, count),
        .text = span_text("because"),
    };
    cluster_forget(session);
    cluster_say(session, KIND_COMMAND, PUSH, &command_schema, &command, span_text(text));
}

static struct result result_of(uint32_t session, uint64_t correlation)
{
    const struct message *message = cluster_find(session, KIND_RESULT, correlation);
    struct result result;
    cr_assert_not_null(message);
    cr_assert_eq(schema_decode(&result_schema, message->fields, &result), ERROR_OK);
    return result;
}

/* Replaces one version, requires that all nodes have the document, and returns the new one. */
static uint64_t replace(uint32_t session, uint64_t version, const char *text)
{
    push(session, &version, 1, text);
    struct result result = result_of(session, PUSH);
    cr_assert_eq(result.code, ERROR_OK, "%.*s", (int)result.text.bytes,
                 (const char *)result.text.data);
    cr_assert(result.is_complete);
    return shared_versions_at(result.versions, 0);
}

/* Returns how many documents are current, and their versions. */
static size_t current(uint32_t session, uint64_t versions[SHARED_CURRENT_MAX])
{
    struct command command = {.verb = COMMAND_GET_SHARED};
    cluster_forget(session);
    struct result result = cluster_command(session, &command, GET);
    for (size_t i = 0; i < shared_versions_count(result.versions); i++)
        versions[i] = shared_versions_at(result.versions, i);
    return shared_versions_count(result.versions);
}

static void expect_current(uint32_t session, uint64_t version)
{
    uint64_t versions[SHARED_CURRENT_MAX] = {0};
    cr_assert_eq(current(session, versions), version == 0 ? 0 : 1);
    cr_assert_eq(versions[0], version);
}

static struct client_error error_of(uint32_t session)
{
    const struct message *message = cluster_find(session, KIND_ERROR, PUSH);
    struct client_error error;
    cr_assert_not_null(message);
    cr_assert_eq(schema_decode(&client_error_schema, message->fields, &error), ERROR_OK);
    return error;
}

/* Returns what a node is said to have answered to the last push. */
static enum error answer_of(uint32_t session, const char *node)
{
    struct node_answer answers[CLUSTER_NODES];
    size_t count = cluster_answers(session, PUSH, answers, CLUSTER_NODES);
    for (size_t i = 0; i < count; i++) {
        if (span_equal(answers[i].node, span_text(node)))
            return (enum error)answers[i].code;
    }
    cr_assert_fail("%s is not listed", node);
    return ERROR_OK;
}

Test(shared_config, a_push_is_in_force_on_all_nodes_when_it_is_answered)
{
    uint32_t at[3];
    start(3, at);
    expect_current(at[0], 0);
    uint64_t first = replace(at[0], 0, "user bob\nrole a view_mesh");
    cr_assert_eq(first >> 32, 1);
    for (uint32_t i = 0; i < 3; i++) {
        expect_current(at[i], first);
        cr_assert_eq(cluster_nodes[i].config.denied_count, 1);
        cr_assert_str_eq(cluster_said(i, NOTICE_SHARED), "|a|+user bob\n+role a view_mesh");
    }
    uint64_t second = replace(at[2], first, "user bob");
    cr_assert_eq(second >> 32, 2);
    expect_current(at[1], second);
    cr_assert_eq(cluster_count(0, COUNTER_shared_pushes), 1);
    cr_assert_eq(cluster_count(0, COUNTER_shared_pulls), 1);
}

Test(shared_config, a_push_that_another_one_overtook_changes_nothing)
{
    uint32_t at[2];
    const uint64_t none = 0;
    start(2, at);
    uint64_t first = replace(at[0], 0, "user bob"), second = replace(at[0], first, "user eva");
    push(at[1], &first, 1, "user ada");
    struct result result = result_of(at[1], PUSH);
    cr_assert_eq(result.code, ERROR_UNSATISFIED_CONSTRAINT);
    char text[256];
    snprintf(text, sizeof text, "%.*s", (int)result.text.bytes, (const char *)result.text.data);
    cr_assert(strstr(text, " came first: somebody pushed it at a on 2023-11-14 at 22:13:") != NULL,
              "%s", text);
    push(at[1], &none, 0, "user ada");
    cr_assert_eq(result_of(at[1], PUSH).code, ERROR_UNSATISFIED_CONSTRAINT);
    expect_current(at[1], second);
}

Test(shared_config, a_bad_text_is_answered_with_its_line)
{
    uint32_t at[1];
    const uint64_t none = 0;
    start(1, at);
    push(at[0], &none, 0, "user ada\nusr bob");
    cr_assert_eq(error_of(at[0]).code, ERROR_INVALID_ARGUMENT);
    cr_assert_eq(error_of(at[0]).line, 2);
    push(at[0], &none, 0, "user ada = desk");
    cr_assert_eq(error_of(at[0]).line, 1);
    cluster_files[0].fault = "the hash costs too much";
    push(at[0], &none, 0, "user ada");
    cr_assert(span_equal(error_of(at[0]).text, span_text("the hash costs too much")));
    expect_current(at[0], 0);
    cr_assert_eq(cluster_files[0].kept_bytes, 0, "a faulty push is dropped");
}

Test(shared_config, the_same_text_again_is_no_new_document)
{
    uint32_t at[2];
    start(2, at);
    uint64_t first = replace(at[0], 0, "user ada " HASH_A " desk");
    cr_assert_eq(replace(at[1], first, "user ada = desk"), first);
    cr_assert_eq(cluster_count(1, COUNTER_shared_pushes), 0);
}

Test(shared_config, clients_see_no_hashes)
{
    uint32_t at[1];
    struct command command = {.verb = COMMAND_GET_SHARED};
    struct shared_document document;
    struct shared_change change;
    enum error error;
    start(1, at);
    replace(at[0], 0, "user ada " HASH_A " desk");
    (void)cluster_command(at[0], &command, GET);
    struct span group = cluster_find(at[0], KIND_RESULT, GET)->body;
    cr_assert(schema_group_next(&shared_document_schema, &group, &document, &error));
    cr_assert(span_equal(document.text, span_text("user ada = desk")));
    cr_assert(schema_group_next(&shared_change_schema, &document.changes, &change, &error));
    cr_assert(span_equal(change.lines, span_text("+user ada = desk")));
    cr_assert(span_equal(change.comment, span_text("because")));
    cr_assert(span_equal(change.node, span_text("a")));
}

Test(shared_config, after_a_split_only_what_both_sides_gave_holds_until_a_push)
{
    uint32_t at[2];
    uint64_t versions[SHARED_CURRENT_MAX];
    start(2, at);
    uint64_t first = replace(at[0], 0, "role a read view_mesh");
    cluster_cut_off(1);
    push(at[0], &first, 1, "role a read\nuser bob");
    push(at[1], &first, 1, "role a view_mesh read authenticate");
    cluster_wait_ms(1100);
    cr_assert_eq(answer_of(at[0], "b"), ERROR_CLUSTER_ROUTING);
    cr_assert_eq(answer_of(at[1], "a"), ERROR_CLUSTER_ROUTING);
    cluster_heal(1);
    cluster_wait_ms(5000);
    for (uint32_t i = 0; i < 2; i++) {
        cr_assert_eq(current(at[i], versions), 2);
        cr_assert_gt(versions[0], versions[1]);
        cr_assert(cluster_heard(i, NOTICE_SHARED_CONFLICT));
        cr_assert_eq(cluster_nodes[i].config.denied_count, 1);
        cr_assert_eq(cluster_nodes[i].config.permissions_count, 2, "read, and * of the files");
        cr_assert_eq(cluster_count(i, COUNTER_shared_conflicts), 1);
    }
    push(at[1], versions, 2, "role a read");
    cr_assert_eq(result_of(at[1], PUSH).code, ERROR_OK);
    expect_current(at[0], shared_versions_at(result_of(at[1], PUSH).versions, 0));
    cr_assert_eq(cluster_nodes[0].config.denied_count, 0);
}

Test(shared_config, the_same_push_on_both_sides_is_no_conflict)
{
    uint32_t at[2];
    const uint64_t none = 0;
    start(2, at);
    cluster_cut_off(1);
    push(at[0], &none, 0, "user bob");
    push(at[1], &none, 0, "user bob");
    cluster_heal(1);
    cluster_wait_ms(5000);
    uint64_t versions[SHARED_CURRENT_MAX];
    cr_assert_eq(current(at[0], versions), 1);
    expect_current(at[1], versions[0]);
}

Test(shared_config, a_node_that_was_away_has_the_document_before_it_opens_sessions)
{
    uint32_t at[2];
    start(2, at);
    uint64_t first = replace(at[0], 0, "user bob");
    cluster_crash(1);
    cluster_wait_ms(20000);
    push(at[0], &first, 1, "user bob\nuser eva");
    cluster_wait_ms(1100);
    cr_assert_eq(answer_of(at[0], "b"), ERROR_CLUSTER_ROUTING, "dead");
    cluster_nodes[1].config.random_seed[1]++;
    cluster_files_read(1); /* what it had */
    cluster_nodes[1].notices_count = 0;
    cluster_start(1);
    while (!cluster_heard(1, NOTICE_READY))
        cluster_wait_ms(1);
    cr_assert_eq(cluster_nodes[1].config.denied_count, 2);
    expect_current(cluster_open(1, NULL, NULL),
                   shared_versions_at(result_of(at[0], PUSH).versions, 0));
}

Test(shared_config, a_node_that_starts_alone_goes_on_with_its_file)
{
    uint32_t at[1];
    start(1, at);
    uint64_t first = replace(at[0], 0, "user bob");
    cluster_crash(0);
    cluster_files_read(0);
    start(1, at);
    expect_current(at[0], first);
    cr_assert_eq(cluster_nodes[0].config.denied_count, 1);
    replace(at[0], first, "user eva");
}

Test(shared_config, a_document_that_does_not_fit_a_node_is_refused_there_and_passed_on)
{
    uint32_t at[3];
    const uint64_t none = 0;
    start(3, at);
    cluster_files[1].fault = "too many roles with the files of this node";
    push(at[0], &none, 0, "user bob");
    cr_assert_eq(answer_of(at[0], "a"), ERROR_OK);
    cr_assert_eq(answer_of(at[0], "b"), ERROR_INVALID_ARGUMENT);
    cr_assert_eq(answer_of(at[0], "c"), ERROR_OK);
    cr_assert(cluster_heard(1, NOTICE_SHARED_REFUSED));
    cr_assert_eq(cluster_nodes[1].config.denied_count, 0, "the old rights stay");
    struct command command = {.verb = COMMAND_STATUS};
    struct node_answer answers[CLUSTER_NODES];
    (void)cluster_command(at[0], &command, 9);
    size_t count = cluster_answers(at[0], 9, answers, CLUSTER_NODES);
    for (size_t i = 0; i < count; i++) {
        struct status_row row;
        enum error error;
        cr_assert(schema_group_next(&status_row_schema, &answers[i].rows, &row, &error));
        cr_assert_eq(row.shared_versions.bytes, 8);
        cr_assert_eq(row.shared_is_refused, span_equal(answers[i].node, span_text("b")));
    }
}

Test(shared_config, a_document_whose_version_does_not_fit_is_not_taken)
{
    uint32_t at[2];
    uint8_t group[64];
    struct writer writer;
    const struct shared_document document = {.version = 1, .text = span_text("user bob")};
    writer_init(&writer, group, sizeof group);
    schema_group_encode(&shared_document_schema, &document, &writer);
    cluster_nodes[0].config.shared_documents = span_of(group, sizeof group - writer.left);
    start(2, at); /* the first one is wrong */
    expect_current(at[1], 0);
    cr_assert_eq(cluster_nodes[1].config.denied_count, 0);
    cr_assert_gt(cluster_count(1, COUNTER_peer_strikes), 0);
}

Test(shared_config, a_full_disk_is_told_and_the_document_holds)
{
    uint32_t at[1];
    const uint64_t none = 0;
    start(1, at);
    cluster_files[0].is_full = true;
    push(at[0], &none, 0, "user bob");
    cr_assert_eq(answer_of(at[0], "a"), ERROR_INTERNAL);
    cr_assert(cluster_heard(0, NOTICE_SHARED_NOT_KEPT));
    cr_assert_eq(cluster_nodes[0].config.denied_count, 1);
}

Test(shared_config, a_push_waits_for_the_disk_for_a_second)
{
    uint32_t at[1];
    const uint64_t none = 0;
    start(1, at);
    cluster_files[0].is_slow = true;
    push(at[0], &none, 0, "user bob");
    cluster_wait_ms(900);
    cr_assert_null(cluster_find(at[0], KIND_RESULT, PUSH));
    cluster_wait_ms(200);
    cr_assert_eq(answer_of(at[0], "a"), ERROR_INTERNAL);
}

Test(shared_config, nodes_that_take_no_part_are_named)
{
    uint32_t at[2];
    const uint64_t none = 0;
    cluster_nodes[1].config.is_shared = false;
    start(2, at);
    push(at[0], &none, 0, "user bob");
    cr_assert_eq(answer_of(at[0], "a"), ERROR_OK);
    cr_assert_eq(answer_of(at[0], "b"), ERROR_VERSION_MISMATCH);
    push(at[1], &none, 0, "user bob");
    cr_assert_eq(result_of(at[1], PUSH).code, ERROR_VERSION_MISMATCH);
    cr_assert_eq(cluster_count(1, COUNTER_peer_strikes), 0);
}

/* A node that has just joined may answer before its link can carry that. */
Test(shared_config, a_member_whose_answer_was_lost_is_asked_again)
{
    const uint64_t none = 0;
    cluster_nodes[1].config.is_shared = false;
    cluster_nodes[0].config.gossip.sync_ms = 60000;
    cluster_start(0);
    cluster_wait_ms(5000);
    cluster_hold(1, 0, CHANNEL_FORWARD);
    cluster_start(1);
    cluster_wait_ms(100);
    cluster_nodes[1].waits_to[0] = 0; /* what waited never arrives */
    cluster_wait_ms(1000);
    uint32_t at = cluster_open(0, NULL, NULL);
    push(at, &none, 0, "user bob");
    cr_assert_eq(answer_of(at, "b"), ERROR_VERSION_MISMATCH);
}

Test(shared_config, denied_principals_get_in_by_no_step)
{
    uint32_t at[1];
    start(1, at);
    cluster_nodes[0].config.auth_chain = "allow";
    replace(at[0], 0, "user bob");
    cr_assert_eq(visitors_answer(visitors_hello(0, "ada", "")), ERROR_OK);
    cr_assert_eq(visitors_answer(visitors_hello(0, "bob", "")), ERROR_ACCESS_DENIED);
}

Test(shared_config, sessions_without_the_permission_get_nothing)
{
    static const struct mesh_permission some = {.role = "*", .entry = "view_mesh"};
    const uint64_t none = 0;
    uint32_t at[1];
    cluster_nodes[0].config.permissions = &some;
    start(1, at);
    push(at[0], &none, 0, "user bob");
    cr_assert_eq(result_of(at[0], PUSH).code, ERROR_ACCESS_DENIED);
}

/* Returns how many rules for messages the session's node has. */
static uint32_t rules_at(uint32_t session)
{
    struct topic_fetch asked = {.selector = span_text("**"), .rules = true};
    struct topic_rows rows;
    cluster_forget(session);
    cluster_say(session, KIND_FETCH, GET, &topic_fetch_schema, &asked, (struct span){0});
    const struct message *message = cluster_find(session, KIND_TOPICS, GET);
    cr_assert_not_null(message);
    cr_assert_eq(schema_decode(&topic_rows_schema, message->fields, &rows), ERROR_OK);
    return rows.total;
}

Test(shared_config, rules_for_messages_hold_on_every_node_and_after_a_restart)
{
    uint32_t sessions[2];
    start(2, sessions);
    uint64_t version = replace(sessions[0], 0, "#+ keep chat/** last=10\n#+ keep a age=1d\n");
    cr_assert_eq(rules_at(sessions[0]), 2);
    cr_assert_eq(rules_at(sessions[1]), 2);
    cluster_crash(1);
    cluster_nodes[1].config.random_seed[1]++; /* a new process has a new instance */
    cluster_start(1);
    cluster_wait_ms(5000);
    cr_assert_eq(rules_at(cluster_open(1, NULL, NULL)), 2);
    (void)replace(sessions[0], version, "#+ keep a age=1d\n");
    cr_assert_eq(rules_at(sessions[0]), 1);
}

/* Whether a client's session has ended because its principal is denied. */
static bool is_shut_out(uint32_t client)
{
    const struct message *message = cluster_find(client, KIND_GOODBYE, 0);
    struct client_goodbye goodbye = {.reason = 0};
    if (message == NULL)
        return false;
    cr_assert_eq(schema_decode(&client_goodbye_schema, message->fields, &goodbye), ERROR_OK);
    return goodbye.reason == CLOSE_REASON_ACCESS_DENIED;
}

static uint32_t opened(uint32_t node, const char *principal)
{
    uint32_t client = visitors_hello(node, principal, "");
    cr_assert_eq(visitors_answer(client), ERROR_OK);
    return client;
}

static void start_with_names(uint32_t nodes, uint32_t at[])
{
    for (uint32_t i = 0; i < nodes; i++)
        cluster_nodes[i].config.auth_chain = "anonymous,allow";
    start(nodes, at);
}

Test(shared_config, a_user_without_a_password_is_shut_out_everywhere)
{
    uint32_t at[3];
    start_with_names(3, at);
    uint32_t bob = opened(1, "bob"), again = opened(2, "bob"), eva = opened(1, "eva");
    uint64_t first = replace(at[0], 0, "user bob");
    cr_assert(is_shut_out(bob) && is_shut_out(again));
    cr_assert_null(cluster_find(eva, KIND_GOODBYE, 0));
    cr_assert_eq(visitors_answer(visitors_hello(2, "bob", "")), ERROR_ACCESS_DENIED);
    uint64_t second = replace(at[0], first, "user ben");
    bob = opened(1, "bob");
    replace(at[1], second, "user ben\nuser bob " HASH_A);
    cr_assert_null(cluster_find(bob, KIND_GOODBYE, 0), "a new password ends nothing");
}

Test(shared_config, a_node_that_was_cut_off_shuts_users_out_when_it_is_back)
{
    uint32_t at[2];
    start_with_names(2, at);
    uint32_t bob = opened(1, "bob");
    cluster_cut_off(1);
    const uint64_t none = 0;
    push(at[0], &none, 0, "user bob");
    cluster_wait_ms(1100);
    cr_assert(!is_shut_out(bob));
    cluster_heal(1);
    cluster_wait_ms(5000);
    cr_assert(is_shut_out(bob));
}

Test(shared_config, a_ban_holds_against_an_unrelated_push_in_a_partition)
{
    uint32_t at[2];
    uint64_t versions[SHARED_CURRENT_MAX] = {0};
    const uint64_t none = 0;
    start_with_names(2, at);
    uint32_t bob = opened(1, "bob");
    cluster_cut_off(1);
    push(at[0], &none, 0, "user bob\nrole a read"); /* the role keeps them from merging */
    push(at[1], &none, 0, "user eva\nrole a view_mesh");
    cluster_heal(1);
    cluster_wait_ms(5000);
    cr_assert_eq(current(at[1], versions), 2);
    cr_assert(is_shut_out(bob));
    cr_assert_eq(visitors_answer(visitors_hello(1, "bob", "")), ERROR_ACCESS_DENIED);
}

Test(shared_config, pushes_of_different_lines_merge_after_a_partition)
{
    uint32_t at[2];
    uint64_t versions[SHARED_CURRENT_MAX];
    start(2, at);
    cluster_cut_off(1);
    push(at[0], NULL, 0, "user bob");
    push(at[1], NULL, 0, "user eva");
    cluster_heal(1);
    cluster_wait_ms(5000);
    for (uint32_t i = 0; i < 2; i++) {
        cr_assert_eq(current(at[i], versions), 1);
        cr_assert_eq(cluster_nodes[i].config.denied_count, 2);
        cr_assert_eq(cluster_count(i, COUNTER_shared_conflicts), 0);
    }
}

Test(shared_config, a_push_is_confirmed_when_every_session_has_its_permissions)
{
    uint32_t sessions[2];
    start(2, sessions);
    for (uint32_t i = 0; i < 10; i++)
        (void)cluster_open(i % 2, NULL, NULL);
    cluster_nodes[0].config.work_budget = cluster_nodes[1].config.work_budget = 100;
    push(sessions[0], NULL, 0, "user bob\nrole a view_mesh");
    cr_assert(mesh_is_reloading(cluster_nodes[0].mesh));
    bool was_reloading = false;
    for (int ms = 0; ms < 100 && cluster_find(sessions[0], KIND_RESULT, PUSH) == NULL; ms++) {
        cluster_wait_ms(1);
        was_reloading |= mesh_is_reloading(cluster_nodes[1].mesh);
    }
    cr_assert(result_of(sessions[0], PUSH).is_complete && was_reloading);
    cr_assert(!mesh_is_reloading(cluster_nodes[0].mesh) &&
              !mesh_is_reloading(cluster_nodes[1].mesh));
}

static uint32_t documents_sent;

static void count_documents(uint32_t from, uint32_t to, const struct message *message)
{
    (void)from;
    documents_sent += to == 1 && message->kind == KIND_SHARED_DOCUMENT;
}

Test(shared_config, a_large_document_is_sent_once_while_it_crosses_a_slow_link)
{
    static char text[50000];
    uint32_t at[2];
    for (size_t bytes = 0; bytes + 200 < sizeof text;)
        bytes += (size_t)snprintf(text + bytes, sizeof text - bytes, "user u%0100zu\n", bytes);
    start(2, at);
    cluster_tap = count_documents;
    cluster_hold(1, 0, CHANNEL_FORWARD);
    push(at[0], NULL, 0, text);
    cluster_hold(0, 1, CHANNEL_FORWARD);
    cluster_nodes[1].waits_to[0] = 0;
    cluster_release();
    cluster_wait_ms(350);
    cr_assert_eq(documents_sent, 1);
    cluster_drop_held();
    cluster_wait_ms(500);
    cr_assert_gt(cluster_nodes[1].config.denied_count, 0, "a lost one is sent again");
}

/* Lets node 1 pull a document of 60 KB, which two members have, and holds all frames to it. */
static void pull_slowly(void)
{
    static char text[60000];
    uint32_t at[3];
    for (size_t bytes = 0; bytes + 200 < sizeof text;)
        bytes += (size_t)snprintf(text + bytes, sizeof text - bytes, "user u%0100zu\n", bytes);
    start(3, at);
    cluster_tap = count_documents;
    cluster_hold(1, 0, CHANNEL_FORWARD);
    push(at[0], NULL, 0, text);
    cluster_hold(0, 1, CHANNEL_FORWARD);
    cluster_hold(2, 1, CHANNEL_FORWARD);
    cluster_nodes[1].waits_to[0] = 0;
    cluster_release();
}

Test(shared_config, a_large_document_is_pulled_from_one_member_at_a_time)
{
    pull_slowly();
    cluster_wait_ms(450);
    cr_assert_eq(documents_sent, 1);
    cluster_nodes[2].waits_to[1] = 0;
    cluster_release();
    cluster_wait_ms(500);
    cr_assert_eq(cluster_count(1, COUNTER_shared_pulls), 1, "a silent source is replaced");
}

Test(shared_config, a_lost_source_of_a_large_document_is_replaced_at_once)
{
    pull_slowly();
    cluster_crash(0);
    cluster_drop_held();
    cluster_wait_ms(300);
    cr_assert_eq(cluster_count(1, COUNTER_shared_pulls), 1);
}
