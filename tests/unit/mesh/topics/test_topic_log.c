/* test_topic_log.c - valid and invalid log messages of other nodes. */
#include <criterion/criterion.h>
#include <stdio.h>

#include "mesh/node/context.h"
#include "mesh/sessions/session_lifecycle.h"
#include "mesh/sessions/session_open.h"
#include "mesh/topics/index/history.h"
#include "mesh/topics/index/log_writers.h"
#include "mesh/topics/index/sequencer_map.h"
#include "mesh/topics/index/topic_tree.h"
#include "mesh/topics/store/history_merge.h"
#include "mesh/topics/store/topic_merge.h"
#include "mesh/topics/topics.h"
#include "mesh/topics/write/orphans.h"
#include "mesh/topics/write/pending_writes.h"
#include "mesh/topics/write/sequencer.h"
#include "proto/kind.h"
#include "proto/log.h"
#include "proto/topic_entry.h"

enum { PEER = 77, STRANGER = 88 };

static struct mesh_config config;
static struct context context;
static struct sessions *sessions;
static struct topics *topics;
static uint8_t bytes[4096];

static void ignore_owners(struct deadline *due)
{
    (void)due;
}

static void set_up(void)
{
    mesh_config_defaults(&config);
    config.cluster = config.name = "test";
    config.sessions_max = 4;
    config.gossip.members_max = 16;
    context = (struct context){0};
    cr_assert(context_init(&context, &config));
    context.now_ns = UINT64_C(1) << 40;
    timer_wheel_init(context.deadlines, context.now_ns);
    sessions = sessions_new(&context, session_lifecycle_due);
    topics = topics_new(&context, sessions, deadline_make(ignore_owners, NULL));
    cr_assert_not_null(topics);
    topics_member_joined(topics, PEER);
}

static void tear_down(void)
{
    topics_check(topics);
    topics_destroy(&topics);
    sessions_destroy(&sessions);
    context_clear(&context);
}

TestSuite(topic_log, .init = set_up, .fini = tear_down);

static struct topic_entry entry(uint64_t position, const char *path, uint64_t term, uint64_t n)
{
    return (struct topic_entry){.type = position == 1 ? TOPIC_ENTRY_SERVING : TOPIC_ENTRY_SET,
                                .position = position,
                                .term = position == 1 ? 0 : term,
                                .instance = position == 1 ? 0 : PEER,
                                .n = position == 1 ? 0 : n,
                                .path = span_text(position == 1 ? "" : path),
                                .value_type = VALUE_STRING,
                                .value = span_text(position == 1 ? "" : "v")};
}

/* LOG_ENTRIES of that peer with one entry. */
static enum error push(uint64_t peer, uint64_t first, const struct topic_entry *one, size_t cut)
{
    struct log_entries fields = {
        .writer = peer, .stream = LOG_TOPICS, .first = first, .last = first, .head = first};
    static uint8_t head[128];
    struct writer writer;
    writer_init(&writer, head, sizeof head);
    schema_encode(&log_entries_schema, &fields, &writer);
    struct message message = {.kind = KIND_LOG_ENTRIES,
                              .fields = span_of(head, sizeof head - writer.left)};
    writer_init(&writer, bytes, sizeof bytes);
    topic_entry_encode(one, &writer);
    message.body = span_of(bytes, sizeof bytes - writer.left - cut);
    return topics_from_node(topics, peer, &message);
}

static enum error push_entry(uint64_t first, struct topic_entry one)
{
    return push(PEER, first, &one, 0);
}

Test(topic_log, write_their_own_log_in_order)
{
    cr_assert_eq(push_entry(1, entry(1, "", 0, 0)), ERROR_OK);
    cr_assert_eq(push_entry(2, entry(2, "a", 5, 1)), ERROR_OK);
    cr_assert_eq(push_entry(3, entry(3, "b", 6, 1)), ERROR_OK);
    cr_assert_eq(topics_count(topics), 2);
    cr_assert_eq(push_entry(2, entry(2, "a", 9, 1)), ERROR_OK, "known already: ignored");
    cr_assert_eq(push_entry(9, entry(9, "z", 9, 1)), ERROR_OK, "early: what is between is missing");
    cr_assert_eq(topics_count(topics), 2);
}

Test(topic_log, that_break_the_rules_change_nothing)
{
    cr_assert_eq(push_entry(1, entry(2, "a", 5, 1)), ERROR_INVALID_MESSAGE, "another place");
    struct topic_entry early = entry(2, "a", 5, 1);
    early.position = 1;
    cr_assert_eq(push_entry(1, early), ERROR_INVALID_MESSAGE, "a log begins with its writer");
    cr_assert_eq(push_entry(1, entry(1, "", 0, 0)), ERROR_OK);
    cr_assert_eq(push_entry(2, entry(1, "", 0, 0)), ERROR_INVALID_MESSAGE, "and only once");
    struct topic_entry last = entry(2, "a", UINT64_MAX, 1);
    cr_assert_eq(push_entry(2, last), ERROR_INVALID_MESSAGE, "no term is left above it");
    struct topic_entry whole = entry(2, "a", 5, 1);
    for (size_t cut = 1; cut < topic_entry_measure(&whole); cut++)
        cr_assert_eq(push(PEER, 2, &whole, cut), ERROR_INVALID_MESSAGE, "%zu", cut);
    cr_assert_eq(topics_count(topics), 0);
}

Test(topic_log, that_are_no_members_are_not_heard)
{
    struct topic_entry one = entry(1, "", 0, 0);
    cr_assert_eq(push(STRANGER, 1, &one, 0), ERROR_OK);
    struct message message = {.kind = KIND_SET, .correlation = 1};
    cr_assert_eq(topics_from_node(topics, STRANGER, &message), ERROR_OK);
    cr_assert_eq(context.counters[COUNTER_frames_not_ours], 1);
    message.kind = KIND_LOG_COLLECT;
    cr_assert_eq(topics_from_node(topics, STRANGER, &message), ERROR_INVALID_MESSAGE);
}

Test(topic_log, are_remembered_by_the_highest_version)
{
    cr_assert_eq(push_entry(1, entry(1, "", 0, 0)), ERROR_OK);
    cr_assert_eq(push_entry(2, entry(2, "a", 5, 1)), ERROR_OK);
    uint64_t hash = topics_hash(topics);
    cr_assert_eq(push_entry(3, entry(3, "a", 4, 9)), ERROR_OK, "an older term");
    cr_assert_eq(topics_hash(topics), hash);
    cr_assert_eq(push_entry(4, entry(4, "a", 5, 2)), ERROR_OK);
    cr_assert_neq(topics_hash(topics), hash);
    struct topic_entry removed = {.type = TOPIC_ENTRY_REMOVED,
                                  .position = 5,
                                  .term = 5,
                                  .instance = PEER,
                                  .n = 3,
                                  .path = span_text("a")};
    cr_assert_eq(push_entry(5, removed), ERROR_OK);
    cr_assert_eq(topics_count(topics), 0);
    cr_assert_eq(topics_hash(topics), 0);
    cr_assert_eq(push_entry(6, entry(6, "a", 5, 2)), ERROR_OK);
    cr_assert_eq(topics_count(topics), 0, "what was removed since stays so");
}

/* As pieces of snapshots may, which are merged above what is complete. */
static void merge_one(struct log_writer *writer, struct topic_entry one)
{
    cr_assert_eq(topic_merge_entry(topics, writer, &one), ERROR_OK);
    topics_check(topics);
}

Test(topic_log, are_believed_once_about_a_position)
{
    struct log_writer *writer = log_writers_get(topics, PEER);
    merge_one(writer, entry(7, "b", 5, 1));
    merge_one(writer, entry(5, "a", 5, 1));
    uint64_t hash = topics_hash(topics);
    merge_one(writer, entry(5, "c", 5, 1));
    merge_one(writer, entry(7, "a", 6, 1));
    cr_assert_eq(topics_hash(topics), hash, "what came first stands");
    cr_assert_eq(context.counters[COUNTER_log_rejected], 2);
    merge_one(writer, entry(7, "b", 6, 1));
    cr_assert_eq(topics_count(topics), 2);
    cr_assert_neq(topics_hash(topics), hash, "of its own path more may be said");
}

Test(topic_log, that_took_over_are_believed_once_about_a_position)
{
    struct log_writer *dead = log_writers_get(topics, STRANGER);
    struct log_writer *heir = log_writers_get(topics, PEER);
    merge_one(dead, entry(3, "a", 5, 1));
    merge_one(heir, entry(2, "b", 5, 1));
    merge_one(heir, entry(2, "a", 5, 1));
    cr_assert_eq(dead->count, 1, "its place in the other log is taken");
    merge_one(heir, entry(4, "a", 5, 1));
    cr_assert_eq(dead->count, 0);
    cr_assert_eq(heir->count, 2);
}

static void time_pass_ms(uint64_t ms)
{
    struct deadline *due;
    for (; ms > 0; ms -= 10) {
        context.now_ns += UINT64_C(10000000);
        while ((due = timer_wheel_next_due(context.deadlines, context.now_ns)) != NULL)
            due->expire(due);
        topics_advance(topics);
        arena_clear(&context.scratch);
    }
}

/* Ends the first collection, which no timeout does while the peer is silent. */
static void answer_collection(void)
{
    time_pass_ms(15000);
    cr_assert(!topics_are_synced(topics));
    log_writers_find(topics, PEER)->collect = COLLECT_ANSWERED;
    time_pass_ms(10);
}

/* Pushes the message with that number, and nothing between it and the one before. */
static void push_message(uint64_t position, const char *path, uint64_t number)
{
    static uint8_t encoded[64];
    struct topic_parts parts = {.type = VALUE_STRING, .number = number};
    struct topic_entry message = entry(position, path, 5, number);
    struct writer writer;
    writer_init(&writer, encoded, sizeof encoded);
    schema_encode(&topic_parts_schema, &parts, &writer);
    message.type = TOPIC_ENTRY_MESSAGE;
    message.value_type = 0;
    message.parts = span_of(encoded, sizeof encoded - writer.left);
    cr_assert_eq(push_entry(position, message), ERROR_OK);
}

/* Each number that is missing is waited for, but not for one second after the other. */
Test(topic_log, whose_messages_lack_many_numbers_delay_the_others_once)
{
    enum { MESSAGES = 20, STEP_MS = 100, MOST_MS = 2500 };
    uint32_t ms = 0;
    topics_configure_retention(topics, NULL, 0);
    topics_joined(topics);
    cr_assert_eq(push_entry(1, entry(1, "", 0, 0)), ERROR_OK);
    answer_collection();
    for (uint64_t i = 0; i < MESSAGES; i++)
        push_message(2 + i, "chat", 1 + 2 * i);
    const struct history *board = history_find(topics, span_text("chat"));
    cr_assert_not_null(board);
    cr_assert_eq(board->delivered.number, 1);
    for (; board->delivered.number < 2 * MESSAGES - 1 && ms < MESSAGES * 1000; ms += STEP_MS) {
        time_pass_ms(STEP_MS);
    }
    cr_assert_leq(ms, MOST_MS, "%u ms", ms);
    cr_assert_geq(ms, 1000);
}

static void push_rule(uint64_t position, uint32_t number)
{
    static uint8_t encoded[64];
    char selector[32];
    snprintf(selector, sizeof selector, "room/%04u/**", number);
    struct topic_parts parts = {.last = 1 + number};
    struct topic_entry rule = entry(position, selector, 5 + number, 1);
    struct writer writer;
    writer_init(&writer, encoded, sizeof encoded);
    schema_encode(&topic_parts_schema, &parts, &writer);
    rule.type = TOPIC_ENTRY_RULE;
    rule.value_type = 0;
    rule.value = (struct span){0};
    rule.parts = span_of(encoded, sizeof encoded - writer.left);
    cr_assert_eq(push_entry(position, rule), ERROR_OK);
}

/* A new rule is compared with each path. With many of both this takes a while, in which others have
 * their turns. */
Test(topic_log, whose_rules_are_many_do_not_stop_the_node)
{
    enum { RULES = 1000, PATHS = 100, A_TURN = 10 };
    uint64_t position = 1;
    char path[16];
    cr_assert_eq(push_entry(position, entry(position, "", 0, 0)), ERROR_OK);
    topics_configure_retention(topics, NULL, 0);
    for (uint32_t i = 0; i < RULES; i++)
        push_rule(++position, i);
    for (uint32_t i = 0; i < PATHS; i++) {
        snprintf(path, sizeof path, "chat/%u", i);
        push_message(++position, path, 1);
    }
    push_rule(++position, RULES);
    topics->histories.sweep.expire(&topics->histories.sweep);
    uint32_t compared = 0;
    for (uint32_t i = 0; i < PATHS; i++) {
        snprintf(path, sizeof path, "chat/%u", i);
        compared += history_find(topics, span_text(path))->rule_number == topics->rules.number;
    }
    cr_assert_leq(compared, A_TURN, "%u", compared);
    for (uint32_t i = 0; i < PATHS; i++)
        topics->histories.sweep.expire(&topics->histories.sweep);
    for (uint32_t i = 0; i < PATHS; i++) {
        snprintf(path, sizeof path, "chat/%u", i);
        cr_assert_eq(history_find(topics, span_text(path))->rule_number, topics->rules.number);
    }
}

/* Writes a topic into this node's log, tied to that session if its serial is not 0. */
static void write_topic(char kind, uint32_t number, uint64_t serial)
{
    char path[16];
    snprintf(path, sizeof path, "%c/%05u", kind, number);
    struct topic_entry topic = {.type = TOPIC_ENTRY_SET,
                                .path = span_text(path),
                                .value_type = VALUE_STRING,
                                .value = span_text("v"),
                                .creator = {serial == 0 ? 0 : PEER, serial}};
    topic_merge_next_version(topics, NULL, &topic);
    cr_assert_eq(topic_merge_write(topics, &topic), ERROR_OK);
}

/* The walk for the topics of sessions that ended takes several turns. Another session ends in each
 * of them. */
Test(topic_log, whose_sessions_end_all_the_time_keep_no_topic)
{
    enum { OTHERS = 20000, SESSIONS = 20 };
    topics_configure_retention(topics, NULL, 0);
    topics_member_lost(topics, PEER, true);
    topics_joined(topics);
    time_pass_ms(100);
    for (uint32_t i = 0; i < OTHERS; i++)
        write_topic('a', i, 0);
    for (uint32_t i = 1; i <= SESSIONS; i++) {
        write_topic('z', i, i);
        topics_update_owner(topics, (struct session_id){PEER, i}, TOPIC_OWNER_GONE, 0, false);
    }
    context.now_ns += 2000 * MS_NS;
    for (uint32_t i = 1; i <= SESSIONS; i++) {
        topics_update_owner(topics, (struct session_id){PEER, i}, TOPIC_OWNER_GONE, 0, false);
        orphans_on_timer(&topics->orphans.owners.timer);
    }
    cr_assert_lt(topics_count(topics), OTHERS + SESSIONS);
    for (uint32_t i = 0; i < SESSIONS; i++)
        orphans_on_timer(&topics->orphans.owners.timer);
    cr_assert_eq(topics_count(topics), OTHERS);
}

/* Its sequencer takes it over at once, but may lack it. */
Test(topic_log, that_died_are_taken_over_by_whoever_has_what_they_wrote)
{
    char path[] = "a";
    topics_joined(topics);
    cr_assert_eq(push_entry(1, entry(1, "", 0, 0)), ERROR_OK);
    answer_collection();
    cr_assert(topics_are_synced(topics));
    while (sequencer_map_find(topics, topic_path_hash(span_text(path))) != PEER)
        path[0]++;
    struct log_writer *dead = log_writers_get(topics, STRANGER);
    merge_one(dead, entry(2, path, 5, 1));
    time_pass_ms(1500);
    cr_assert_eq(dead->count, 1, "the peer sequences it");
    time_pass_ms(10000);
    cr_assert_eq(topics->own.count, 1, "but has not taken it over");
}

/* A peer that pulled the first log after a move, and the second from a node with the opposite
 * order, would get the entry from neither. */
Test(topic_log, keeps_an_entry_of_two_files_in_the_first_log)
{
    struct log_writer *first = log_writers_get(topics, STRANGER);
    struct log_writer *second = log_writers_get(topics, STRANGER + 1);
    merge_one(first, entry(2, "a", 5, 1));
    merge_one(second, entry(2, "a", 5, 1));
    cr_assert_eq(first->count, 1);
    cr_assert_eq(second->count, 0);
}

static void merge_parts(uint8_t type, uint64_t term, uint64_t n, struct topic_parts parts)
{
    static uint64_t position = 1;
    struct topic_entry one = entry(++position, "a", term, n);
    struct writer writer;
    writer_init(&writer, bytes, sizeof bytes);
    writer_u16(&writer, (uint16_t)schema_measure(&topic_parts_schema, &parts));
    schema_encode(&topic_parts_schema, &parts, &writer);
    one.type = type;
    one.rest = span_of(bytes, sizeof bytes - writer.left);
    one.value = (struct span){0};
    merge_one(log_writers_get(topics, PEER), one);
}

/* A joiner can get removed messages from a ring, when a later floor has replaced the removal. */
Test(topic_log, does_not_count_removed_messages_in_a_joiners_numbers)
{
    merge_parts(TOPIC_ENTRY_MESSAGE, 4, 1, (struct topic_parts){.number = 7});
    merge_parts(TOPIC_ENTRY_MESSAGE, 6, 2, (struct topic_parts){.number = 3});
    merge_parts(TOPIC_ENTRY_FLOOR, 6, 1,
                (struct topic_parts){.number = 2, .removal_term = 5, .removal_instance = PEER});
    merge_parts(TOPIC_ENTRY_MESSAGE, 4, 2, (struct topic_parts){.number = 8});
    cr_assert_eq(history_number(history_find(topics, span_text("a"))), 3);
}

Test(topic_log, of_later_versions_are_kept)
{
    struct topic_entry later = {.type = 99,
                                .position = 2,
                                .term = 1,
                                .instance = PEER,
                                .n = 1,
                                .path = span_text("\xfe"),
                                .rest = span_text("whatever")};
    cr_assert_eq(push_entry(1, entry(1, "", 0, 0)), ERROR_OK);
    cr_assert_eq(push_entry(2, later), ERROR_OK);
    cr_assert_eq(topics_count(topics), 0, "it is no topic");
    cr_assert_eq(topics_behind(topics), 0, "but it is here");
}

Test(topic_log, wait_while_memory_is_full)
{
    cr_assert_eq(push_entry(1, entry(1, "", 0, 0)), ERROR_OK);
    context.memory.limit[MEMORY_TOPICS] = 10;
    cr_assert_eq(push_entry(2, entry(2, "a", 5, 1)), ERROR_OK);
    cr_assert_eq(topics_count(topics), 0);
    cr_assert_eq(topics_behind(topics), 1, "it is asked for again");
    context.memory.limit[MEMORY_TOPICS] = 1 << 20;
    cr_assert_eq(push_entry(2, entry(2, "a", 5, 1)), ERROR_OK);
    cr_assert_eq(topics_count(topics), 1);
}

/* Opens a session here, and the link to the peer that sequences everything. */
static struct session *asker(void)
{
    const struct client_hello hello = {.version_min = 1, .version_max = 1};
    struct message message = {.kind = KIND_HELLO};
    struct opening opening = {.owner = {0}};
    struct session_event event;
    struct writer writer;
    writer_init(&writer, bytes, sizeof bytes);
    schema_encode(&client_hello_schema, &hello, &writer);
    message.fields = span_of(bytes, sizeof bytes - writer.left);
    sessions_set_ready(sessions, true);
    cr_assert(session_open_hello(sessions, 1, span_text("127.0.0.1"), &message, &opening));
    session_open_admit(sessions, opening.session);
    while (sessions_next_event(sessions, &event))
        session_lifecycle_welcome(sessions, event.session);
    struct link *link = links_open(context.links, span_text("peer:1"));
    links_open_forward(context.links, link, span_text("peer:1"));
    links_bind(context.links, link, PEER);
    cr_assert(links_up(context.links, link->number, CHANNEL_FORWARD));
    return opening.session;
}

static void ask(struct session *session, uint8_t kind, const struct schema *schema,
                const void *fields, const char *value)
{
    struct message message = {.kind = kind, .correlation = 1, .body = span_text(value)};
    struct writer writer;
    writer_init(&writer, bytes, sizeof bytes);
    schema_encode(schema, fields, &writer);
    message.fields = span_of(bytes, sizeof bytes - writer.left);
    cr_assert_eq(topics_from_session(topics, session, &message), ERROR_OK);
    cr_assert_eq(session->operations, 1);
}

/* TOPIC of the peer: done, and in its log up to here. */
static void answer(struct session *session, struct topic_result result)
{
    uint32_t slot = 0;
    const struct pending_write *asked =
        pending_writes_next_of_session(topics, session->slot, &slot);
    struct message message = {.kind = KIND_TOPIC, .correlation = asked->number};
    struct writer writer;
    writer_init(&writer, bytes, sizeof bytes);
    schema_encode(&topic_result_schema, &result, &writer);
    message.fields = span_of(bytes, sizeof bytes - writer.left);
    cr_assert_eq(topics_from_node(topics, PEER, &message), ERROR_OK);
    memset(bytes, 0xff, sizeof bytes); /* the frame is gone */
}

/* A log that came from a node that knew more lacks what another's log has outranked since. */
Test(topic_log, whose_log_is_here_may_have_written_what_is_not)
{
    struct session *session = asker();
    struct topic_set set = {.path = span_text("a"), .type = VALUE_STRING};
    topics_member_joined(topics, STRANGER);
    cr_assert_eq(push_entry(1, entry(1, "", 0, 0)), ERROR_OK);
    ask(session, KIND_SET, &topic_set_schema, &set, "mine");
    answer(session, (struct topic_result){.term = 5, .instance = PEER, .n = 1, .position = 1});
    time_pass_ms(100);
    cr_assert_eq(session->operations, 1, "the topic is not here: no answer");
    merge_one(log_writers_get(topics, STRANGER), entry(2, "a", 6, 1));
    time_pass_ms(100);
    cr_assert_eq(session->operations, 0, "what came behind it is");

    struct topic_remove remove = {.selector = span_text("a")};
    ask(session, KIND_REMOVE, &topic_remove_schema, &remove, "");
    answer(session, (struct topic_result){.count = 1, .position = 1, .term = 7});
    time_pass_ms(100);
    cr_assert_eq(session->operations, 1, "the topic is still here: no answer");
    struct topic_entry removed = entry(3, "a", 7, 1);
    removed.type = TOPIC_ENTRY_REMOVED;
    removed.value = span_text("");
    merge_one(log_writers_get(topics, STRANGER), removed);
    time_pass_ms(100);
    cr_assert_eq(session->operations, 0);

    ask(session, KIND_SET, &topic_set_schema, &set, "again");
    answer(session, (struct topic_result){.term = 8, .instance = PEER, .n = 1, .position = 1});
    time_pass_ms(9000);
    cr_assert_eq(session->operations, 1);
    time_pass_ms(2000);
    cr_assert_eq(session->operations, 0, "it is not waited for for ever");
}

/* The piece of the log that brings the outcome lacks the removal: the topic was never gone here. */
Test(topic_log, may_create_again_what_was_removed)
{
    struct session *session = asker();
    struct topic_remove remove = {.selector = span_text("a")};
    cr_assert_eq(push_entry(1, entry(1, "", 0, 0)), ERROR_OK);
    merge_one(log_writers_get(topics, PEER), entry(2, "a", 5, 1));
    ask(session, KIND_REMOVE, &topic_remove_schema, &remove, "");
    merge_one(log_writers_get(topics, PEER), entry(4, "a", 6, 1));
    answer(session, (struct topic_result){.count = 1, .position = 1, .term = 5});
    cr_assert_eq(session->operations, 0);
}

Test(topic_log, the_smallest_limits_of_the_serving_members_apply)
{
    const struct topic_limits *limits = &topics->quota.limits;
    uint64_t all = config.topic_memory_max;
    cr_assert_eq(push_entry(1, entry(1, "", 0, 0)), ERROR_OK);
    cr_assert_eq(limits->bytes, all);
    struct log_collect collect = {
        .stream = LOG_TOPICS, .head = 1, .bytes_max = all / 2, .entries_max = 10};
    struct message message = {.kind = KIND_LOG_COLLECT, .correlation = 1};
    struct writer writer;
    writer_init(&writer, bytes, sizeof bytes);
    schema_encode(&log_collect_schema, &collect, &writer);
    message.fields = span_of(bytes, sizeof bytes - writer.left);
    cr_assert_eq(topics_from_node(topics, PEER, &message), ERROR_OK);
    cr_assert_eq(limits->bytes, all / 2);
    cr_assert_eq(limits->count, 10);
    topics_member_lost(topics, PEER, true);
    cr_assert_eq(limits->bytes, all);
}

/* LOG_PULL of the peer, for the stranger's log. Returns whether it was given a piece. */
static bool is_given(uint64_t have)
{
    static uint64_t correlation;
    struct log_pull pull = {.writer = STRANGER, .stream = LOG_TOPICS, .have = have};
    struct message message = {.kind = KIND_LOG_PULL, .correlation = ++correlation};
    struct writer writer;
    writer_init(&writer, bytes, sizeof bytes);
    schema_encode(&log_pull_schema, &pull, &writer);
    message.fields = span_of(bytes, sizeof bytes - writer.left);
    uint64_t before = context.counters[COUNTER_log_snapshots_out];
    cr_assert_eq(topics_from_node(topics, PEER, &message), ERROR_OK);
    return context.counters[COUNTER_log_snapshots_out] > before;
}

/* Another node may have the same entry in the other list. A peer that took each log from the node
 * that lacks the entry there would never get it. */
Test(topic_log, give_no_piece_of_a_log_whose_entry_is_in_another_list)
{
    struct topic_entry serving = entry(1, "", 0, 0), same = entry(2, "a", 5, 1);
    struct topic_entry next = entry(3, "b", 5, 1);
    (void)asker();
    topics_member_joined(topics, STRANGER);
    cr_assert_eq(push(PEER, 1, &serving, 0), ERROR_OK);
    cr_assert_eq(push(STRANGER, 1, &serving, 0), ERROR_OK);
    cr_assert_eq(push(PEER, 2, &same, 0), ERROR_OK);
    cr_assert_eq(push(STRANGER, 2, &same, 0), ERROR_OK);
    cr_assert_eq(push(STRANGER, 3, &next, 0), ERROR_OK);
    cr_assert_not(is_given(0), "only its writer has it whole");
    cr_assert_not(is_given(1));
    cr_assert(is_given(2));
}

/* An answer with OK has no text. If a peer sends one all the same, it is not passed on from the
 * peer's frame. */
Test(topic_log, say_what_is_not_kept)
{
    struct session *session = asker();
    struct topic_set set = {.path = span_text("a"), .type = VALUE_STRING};
    cr_assert_eq(push_entry(1, entry(1, "", 0, 0)), ERROR_OK);
    ask(session, KIND_SET, &topic_set_schema, &set, "mine");
    answer(session,
           (struct topic_result){
               .term = 5, .instance = PEER, .n = 1, .position = 2, .text = span_text("x")});
    uint32_t slot = 0;
    const struct pending_write *waits =
        pending_writes_next_of_session(topics, session->slot, &slot);
    cr_assert_eq(waits->result.text.bytes, 0);
    cr_assert_eq(push_entry(2, entry(2, "a", 5, 1)), ERROR_OK);
    cr_assert_eq(session->operations, 0);
}

/* What was lost with its sequencer may still come from others. */
Test(topic_log, are_asked_before_a_topic_is_said_to_be_none)
{
    char path[] = "a";
    topics_joined(topics);
    cr_assert_eq(push_entry(1, entry(1, "", 0, 0)), ERROR_OK);
    topics_advance(topics);
    while (sequencer_map_find(topics, topic_path_hash(span_text(path))) != topics->own.instance)
        path[0]++;
    cr_assert(sequencer_map_must_wait(topics, topic_path_hash(span_text(path))));
    cr_assert_eq(sequencer_remove(topics, span_text(path), 0), ERROR_CLUSTER_REPARTITION);
    answer_collection();
    cr_assert_eq(sequencer_remove(topics, span_text(path), 0), ERROR_NO_SUCH_TOPIC);
}
