/* test_affinity.c - tests that requests with the same key reach the same worker, with their
 * headers. */
#include <stdio.h>

#include "mesh/loop/core.h"
#include "mesh/requests/affinity.h"
#include "mesh/requests/handler_value.h"
#include "proto/emit.h"
#include "tests/unit/mesh/requests/workers.h"

enum { WORKERS = 3, KEYS_TRIED = 100000 };

static uint32_t callers[CLUSTER_NODES], workers[WORKERS];
static uint64_t next_number;

static void set_up(void)
{
    workers_start_nodes();
    for (uint32_t i = 0; i < CLUSTER_NODES; i++)
        callers[i] = cluster_open(i, NULL, NULL);
}

TestSuite(affinity, .init = set_up, .fini = cluster_end);

static void open_workers(struct registration registration)
{
    for (uint32_t i = 0; i < WORKERS; i++) {
        workers[i] = cluster_open(i, NULL, NULL);
        workers_register(workers[i], "jobs", registration);
    }
}

static struct request received_by(uint32_t worker)
{
    struct request request;
    const struct message *message = cluster_find(worker, KIND_REQUEST, 0);
    cr_assert_not_null(message);
    cr_assert_eq(schema_decode(&request_schema, message->fields, &request), ERROR_OK);
    return request;
}

/* Sends a request, lets its worker answer, and returns that worker's index. */
static uint32_t owner_of(uint32_t caller, const char *key)
{
    uint32_t i = 0;
    workers_ask(caller, ++next_number, (struct request){.affinity = span_text(key)});
    while (i < WORKERS && workers_held(workers[i]) == 0)
        i++;
    cr_assert_lt(i, WORKERS);
    struct request request = received_by(workers[i]);
    cr_assert_eq(request.affinity.bytes, 0, "older libraries would refuse this field");
    cr_assert(key[0] == '\0' || span_equal(request.affinity_used, span_text(key)));
    (void)workers_answer(workers[i], ERROR_OK);
    cluster_forget(caller);
    return i;
}

static const char *key_of_worker(uint32_t worker)
{
    static char keys[WORKERS][2];
    for (keys[worker][0] = 'A'; owner_of(callers[0], keys[worker]) != worker;)
        keys[worker][0]++;
    return keys[worker];
}

Test(affinity, reaches_one_worker_from_every_node_and_moves_only_the_keys_of_a_lost_one)
{
    uint32_t owners[26];
    open_workers((struct registration){0});
    for (int i = 0; i < 26; i++) {
        const char key[] = {(char)('a' + i), '\0'};
        owners[i] = owner_of(callers[0], key);
        cr_assert(owner_of(callers[1], key) == owners[i] && owner_of(callers[2], key) == owners[i]);
    }
    cluster_disconnect(workers[1]); /* the first requests find it still in the directory */
    cluster_wait_ms(100);
    for (int i = 0; i < 26; i++) {
        uint32_t owner = owner_of(callers[0], (const char[]){(char)('a' + i), '\0'});
        cr_assert(owners[i] == 1 ? owner != 1 : owner == owners[i]);
    }
}

Test(affinity, keeps_each_caller_at_one_worker_of_a_sticky_path)
{
    unsigned used = 0;
    open_workers((struct registration){.is_sticky = true});
    for (int i = 0; i < 20; i++) {
        uint32_t caller = cluster_open(0, NULL, NULL), owner = owner_of(caller, "");
        cr_assert(owner_of(caller, "") == owner && owner_of(caller, "") == owner);
        used |= 1u << owner;
    }
    cr_assert_eq(used, 7);
}

Test(affinity, waits_for_its_own_worker_without_delaying_other_keys)
{
    open_workers((struct registration){.concurrency = 1});
    const struct request first = {.affinity = span_text(key_of_worker(1))};
    const char *other = key_of_worker(2);
    for (uint64_t number = 1001; number <= 1003; number++)
        workers_ask(callers[0], number, first);
    workers_ask(callers[0], 1004, (struct request){.affinity = span_text(other)});
    cr_assert_eq(workers_answer(workers[2], ERROR_OK), 1004);
    for (uint64_t number = 1001; number <= 1003; number++) {
        cr_assert(span_equal(received_by(workers[1]).affinity_used, first.affinity));
        cr_assert_eq(workers_answer(workers[1], ERROR_OK), number);
    }
}

static bool accept_all(void *user, const struct handler_entry *entry)
{
    (void)user;
    (void)entry;
    return true;
}

static uint64_t serial_of_owner(unsigned number)
{
    char key[32];
    struct handler_entry owner;
    (void)snprintf(key, sizeof key, "customer-%u", number);
    cr_assert(affinity_find(cluster_nodes[0].mesh->directory, span_text("jobs"),
                            affinity_hash(span_text(key)), accept_all, NULL, &owner) != 0);
    return owner.session.serial;
}

Test(affinity, spreads_keys_evenly_and_gives_a_new_worker_only_its_share)
{
    static uint64_t before[KEYS_TRIED];
    uint64_t serials[9];
    unsigned most = 0, moved = 0;
    for (uint32_t i = 0; i < 8; i++)
        serials[i] = cluster_clients[workers_open(0, "jobs", 0)].session.serial;
    for (unsigned key = 0; key < KEYS_TRIED; key++)
        before[key] = serial_of_owner(key);
    for (uint32_t i = 0; i < 8; i++) {
        unsigned keys = 0;
        for (unsigned key = 0; key < KEYS_TRIED; key++)
            keys += before[key] == serials[i];
        most = keys > most ? keys : most;
    }
    serials[8] = cluster_clients[workers_open(0, "jobs", 0)].session.serial;
    for (unsigned key = 0; key < KEYS_TRIED; key++) {
        uint64_t owner = serial_of_owner(key);
        cr_assert(owner == before[key] || owner == serials[8]);
        moved += owner != before[key];
    }
    cr_log_info("the busiest worker has %u keys, and %u move", most, moved);
    cr_assert_leq(most, KEYS_TRIED / 8 * 11 / 10);
    cr_assert(moved > KEYS_TRIED / 10 && moved <= KEYS_TRIED * 12 / 100, "%u", moved);
}

Test(affinity, has_the_hash_of_the_protocol)
{
    cr_assert_eq(affinity_hash(span_text("ann")), UINT64_C(0x8096e52ad559ed81));
}

Test(affinity, encodes_options_before_the_keys)
{
    uint8_t text[OWNERSHIP_VALUE_BYTES_MAX];
    const struct handler_value all = {
        span_text("$Principal,city"), 0x1a2b, true, true, false, 300, 0};
    struct span encoded = handler_value_encode(&all, text);
    cr_assert(span_equal(
        encoded,
        span_text("$Shared,$Sticky,$Slots=012c,$Worker=0000000000001a2b,$Principal,city")));
    struct handler_value value = handler_value_decode(encoded);
    cr_assert(value.is_shared && value.is_sticky && value.concurrency == 300 &&
              value.identity == 0x1a2b);
    cr_assert(span_equal(value.keys, all.keys));
    for (size_t bytes = 0; bytes < encoded.bytes; bytes++)
        cr_assert_leq(handler_value_decode(span_of(text, bytes)).keys.bytes, bytes);
}

static struct span header_named(const char *name)
{
    static uint8_t bytes[64];
    const struct emit_header header = {.name = span_text(name), .value = span_text("v")};
    struct writer writer;
    writer_init(&writer, bytes, sizeof bytes);
    schema_group_encode(&emit_header_schema, &header, &writer);
    return span_of(bytes, sizeof bytes - writer.left);
}

Test(affinity, carries_headers_through_a_hand_back_and_a_retry)
{
    uint32_t worker = workers_open(1, "jobs", 1);
    const struct request request = {.headers = header_named("traceparent"), .is_idempotent = true};
    workers_ask(callers[1], 1, request);
    workers_ask(callers[0], 2, request);
    cr_assert_eq(cluster_count(1, COUNTER_requests_handed_back), 1);
    (void)workers_answer(worker, ERROR_OK);
    cr_assert(span_equal(received_by(worker).headers, request.headers));
    uint32_t next = workers_open(2, "jobs", 0);
    cluster_disconnect(worker);
    cluster_wait_ms(100);
    cr_assert(span_equal(received_by(next).headers, request.headers));
}

Test(affinity, refuses_reserved_headers_and_a_key_for_a_session)
{
    uint32_t worker = workers_open(0, "jobs", 0);
    workers_ask(callers[0], 1, (struct request){.headers = header_named("Weft-Sender")});
    workers_ask(callers[0], 2, (struct request){.headers = header_named(":status")});
    workers_ask(
        callers[0], 3,
        (struct request){.affinity = span_text("a"), .to = cluster_clients[worker].session});
    for (uint64_t number = 1; number <= 3; number++)
        cr_assert_eq(cluster_outcome(callers[0], number), ERROR_INVALID_ARGUMENT);
    workers_ask(callers[0], 4, (struct request){.headers = header_named("weft")});
    cr_assert_eq(workers_held(worker), 4);
}

Test(affinity, an_answer_to_a_key_restores_an_unresponsive_worker)
{
    uint32_t worker = workers_open(1, "jobs", 0);
    workers_ask(callers[0], 1, (struct request){});
    cluster_wait_ms(10100);
    cr_assert_eq(cluster_count(0, COUNTER_handlers_unresponsive), 1);
    cluster_forget(worker);
    workers_ask(callers[0], 2, (struct request){.affinity = span_text("ann")});
    (void)workers_answer(worker, ERROR_OK);
    cr_assert(cluster_heard(0, NOTICE_HANDLER_RECOVERED));
}
