/* test_split_groups.c - tests the shares of keys, the registration of a share, and large pools. */
#include <stdio.h>

#include "mesh/requests/split_groups.h"
#include "proto/hash.h"
#include "tests/unit/mesh/requests/workers.h"

enum { HASHES = 20000, KEYS_TRIED = 200, WORKERS_MAX = 400 };

static struct registration with_share(uint16_t percent, const char *version)
{
    return (struct registration){
        .has_share = true, .share = (uint16_t)(percent * 100), .version = span_text(version)};
}

static uint64_t share_of(uint16_t percent, const char *version)
{
    const struct registration registration = with_share(percent, version);
    return handler_value_share(&registration);
}

/* Returns the groups of a plain handler, and of two with these shares. */
static struct split_groups groups_of(uint64_t first, uint64_t second)
{
    struct split_groups groups = {};
    split_groups_add(&groups, 0);
    split_groups_add(&groups, first);
    split_groups_add(&groups, second);
    split_groups_weigh(&groups);
    return groups;
}

static bool owns(const struct split_groups *groups, uint64_t share, uint64_t key)
{
    return split_groups_of_key(groups, hash_mix(key) | 1) == split_groups_find(groups, share);
}

Test(split_groups, give_each_version_its_share_of_the_keys_and_keep_them_when_it_rises)
{
    const uint64_t other = share_of(20, "b");
    for (const char *const *version = (const char *[]){"", "a", "c", "d", nullptr};
         *version != nullptr; version++) {
        const uint64_t low = share_of(10, *version), high = share_of(50, *version);
        const struct split_groups before = groups_of(low, other), after = groups_of(other, high);
        unsigned counts[4] = {};
        for (uint64_t key = 0; key < HASHES; key++) {
            counts[0] += owns(&before, low, key);
            counts[1] += owns(&after, high, key);
            counts[2] += owns(&before, other, key);
            counts[3] += owns(&after, other, key);
            cr_assert(!owns(&before, low, key) || owns(&after, high, key));
            cr_assert(!owns(&after, 0, key) || owns(&before, 0, key));
        }
        static const unsigned percents[] = {10, 50, 20, 20};
        for (size_t i = 0; i < 4; i++)
            cr_assert(counts[i] > (percents[i] - 1) * HASHES / 100 &&
                          counts[i] < (percents[i] + 1) * HASHES / 100,
                      "%zu has %u keys", i, counts[i]);
    }
}

Test(split_groups, are_the_same_in_any_order_also_beyond_their_limit)
{
    struct split_groups up = {}, down = {};
    for (uint16_t i = 1; i <= 20; i++) {
        split_groups_add(&up, share_of(i, ""));
        split_groups_add(&down, share_of(21 - i, ""));
    }
    cr_assert(up.count == SPLIT_GROUPS_MAX && down.count == SPLIT_GROUPS_MAX);
    cr_assert_eq(memcmp(up.shares, down.shares, sizeof up.shares), 0);
    cr_assert_eq(split_groups_find(&up, share_of(1, "")), SPLIT_STANDBY);
}

Test(split_groups, follow_all_other_options_in_the_directory)
{
    uint8_t text[OWNERSHIP_VALUE_BYTES_MAX], keys[HANDLER_VALUE_SHARE_KEYS_BYTES_MAX];
    struct handler_value value = {.keys = span_text("city"), .share = share_of(10, "2.0")};
    cr_assert(span_equal(handler_value_encode(&value, text), span_text("$Share=2fddb8ed03e9,city")),
              "%.24s", (const char *)text);
    memset(keys, 'k', sizeof keys);
    value = (struct handler_value){span_of(keys, sizeof keys), 7, true, true, true, 3, value.share};
    const struct handler_value decoded = handler_value_decode(handler_value_encode(&value, text));
    cr_assert(decoded.share == value.share && decoded.identity == 7 && decoded.is_silent &&
              span_equal(decoded.keys, value.keys));
}

/* ---- in a cluster ---- */

static uint32_t workers[WORKERS_MAX], workers_count, callers[CLUSTER_NODES];
static uint64_t next_number;

static void set_up(void)
{
    cluster_begin();
    for (uint32_t i = 0; i < CLUSTER_NODES; i++) {
        cluster_nodes[i].config.requests_in_flight_max = 1024;
        cluster_nodes[i].config.sessions_max = WORKERS_MAX / 2;
        cluster_nodes[i].config.drain_limit_ms = 30000;
        cluster_start(i);
    }
    cluster_wait_ms(5000);
    for (uint32_t i = 0; i < CLUSTER_NODES; i++)
        callers[i] = cluster_open(i, nullptr, nullptr);
    workers_count = 0;
}

TestSuite(shares, .init = set_up, .fini = cluster_end);

static uint32_t add_worker(uint32_t node, struct registration registration)
{
    workers[workers_count] = cluster_open(node, nullptr, nullptr);
    workers_register(workers[workers_count], "jobs", registration);
    return workers[workers_count++];
}

/* Returns the worker that has received and answered a request, or UINT32_MAX if it waits. */
static uint32_t ask(uint32_t caller, const char *key)
{
    cluster_forget(caller);
    workers_ask(caller, ++next_number, (struct request){.affinity = span_text(key)});
    for (uint32_t i = 0; i < workers_count; i++) {
        if (workers_held(workers[i]) == 0)
            continue;
        (void)workers_answer(workers[i], ERROR_OK);
        return workers[i];
    }
    return UINT32_MAX;
}

/* Finds the owner of each key, and returns how many that worker has. */
static unsigned find_owners(uint32_t caller, uint32_t owners[KEYS_TRIED], uint32_t worker)
{
    unsigned count = 0;
    for (unsigned i = 0; i < KEYS_TRIED; i++) {
        char key[16];
        (void)snprintf(key, sizeof key, "key-%u", i);
        owners[i] = ask(caller, key);
        count += owners[i] == worker;
    }
    return count;
}

Test(shares, move_keys_only_to_a_canary_that_restarts_with_a_larger_one)
{
    uint32_t plain[KEYS_TRIED], low[KEYS_TRIED], high[KEYS_TRIED];
    for (uint32_t node = 0; node < 3; node++)
        (void)add_worker(node, (struct registration){});
    (void)find_owners(callers[0], plain, 0);
    uint32_t first = add_worker(0, with_share(10, "2"));
    unsigned count = find_owners(callers[0], low, first);
    cr_assert(count >= 10 && count <= 30, "%u", count);
    (void)find_owners(callers[1], high, first);
    cr_assert_eq(memcmp(low, high, sizeof low), 0, "the nodes agree");
    cluster_disconnect(first);
    uint32_t second = add_worker(1, with_share(50, "2"));
    count = find_owners(callers[2], high, second);
    cr_assert(count >= 80 && count <= 120, "%u", count);
    for (unsigned i = 0; i < KEYS_TRIED; i++) {
        cr_assert(low[i] == first ? high[i] == second : low[i] == plain[i]);
        cr_assert(high[i] == second || high[i] == plain[i]);
    }
}

/* Drains the node of one of two workers, and checks that exactly its keys wait for it. */
static void expect_only_its_keys_to_wait(struct registration moving, struct registration staying)
{
    uint32_t before[KEYS_TRIED], after[KEYS_TRIED];
    uint32_t mover = add_worker(0, moving);
    (void)add_worker(1, staying);
    unsigned count = find_owners(callers[2], before, mover);
    cr_assert(count > 0 && count < KEYS_TRIED);
    cluster_tell(cluster_connect(0), MESH_DRAIN);
    cluster_wait_ms(300);
    (void)find_owners(callers[2], after, mover);
    for (unsigned i = 0; i < KEYS_TRIED; i++)
        cr_assert_eq(after[i], before[i] == mover ? UINT32_MAX : before[i]);
}

Test(shares, keep_the_keys_of_a_moving_canary)
{
    expect_only_its_keys_to_wait(with_share(10, "2"), (struct registration){});
}

Test(shares, do_not_give_a_canary_the_keys_of_a_moving_worker)
{
    expect_only_its_keys_to_wait((struct registration){}, with_share(80, "2"));
}

Test(shares, hold_within_packs)
{
    enum { PACK_SIZE = 50 };
    const uint8_t values[PACK_SIZE * sizeof(uint32_t)] = {}; /* each is empty */
    const struct request request = {.path = span_text("jobs"), .type = VALUE_BINARY};
    cluster_takes_packs = true;
    uint32_t plain = add_worker(1, (struct registration){});
    uint32_t canary = add_worker(2, with_share(10, "2"));
    size_t count = 0;
    for (uint64_t packs = 1; packs <= 4; packs++) {
        cluster_say(callers[0], KIND_REQUESTS, 64 * packs, &request_schema, &request,
                    span_of(values, sizeof values));
        cr_assert_eq(cluster_letters(plain, KIND_REQUEST) + cluster_letters(canary, KIND_REQUEST),
                     PACK_SIZE);
        count += cluster_letters(canary, KIND_REQUEST);
        cr_assert_eq(count, packs * PACK_SIZE / 10);
        cr_assert_gt(cluster_clients[plain].packs, 0, "the others still get packs");
        cluster_forget(plain);
        cluster_forget(canary);
    }
}

Test(shares, hold_among_more_workers_than_a_pool_considers)
{
    const struct registration registration = {.kind = HANDLER_REQUEST, .path = span_text("jobs")};
    for (; workers_count < WORKERS_MAX - 1; workers_count++) {
        workers[workers_count] = cluster_open(workers_count % 3, nullptr, nullptr);
        cluster_say(workers[workers_count], KIND_REGISTER, 1, &registration_schema, &registration,
                    (struct span){});
    }
    cluster_wait_ms(300);
    (void)ask(callers[0], ""); /* the node notes that the path has no shares */
    uint32_t canary = add_worker(1, with_share(10, "2")), count = 0;
    for (unsigned i = 0; i < 100; i++)
        count += ask(callers[0], "") == canary;
    cr_assert(count >= 9 && count <= 11, "%u", count);
}

static enum error try_registering(uint32_t client, struct registration registration)
{
    struct client_error error = {};
    registration.kind = registration.kind == 0 ? HANDLER_REQUEST : registration.kind;
    registration.path = span_text("jobs");
    cluster_forget(client);
    cluster_say(client, KIND_REGISTER, 1, &registration_schema, &registration, (struct span){});
    const struct message *message = cluster_find(client, KIND_ERROR, 1);
    if (message != nullptr)
        cr_assert_eq(schema_decode(&client_error_schema, message->fields, &error), ERROR_OK);
    return (enum error)error.code;
}

Test(shares, are_refused_rather_than_lost)
{
    char keys[HANDLER_VALUE_SHARE_KEYS_BYTES_MAX + 1], version[2] = "";
    struct registration registration = with_share(1, "");
    memset(keys, 'k', sizeof keys);
    registration.keys = span_of(keys, sizeof keys);
    cr_assert_eq(try_registering(callers[0], registration), ERROR_INVALID_ARGUMENT);
    registration = with_share(1, "");
    registration.kind = HANDLER_DIRECT;
    cr_assert_eq(try_registering(callers[0], registration), ERROR_INVALID_ARGUMENT);
    for (version[0] = 'a'; version[0] < 'a' + SPLIT_GROUPS_MAX; version[0]++)
        (void)add_worker(1, with_share(1, version));
    cr_assert_eq(try_registering(callers[0], with_share(1, version)), ERROR_LIMIT_REACHED);
    cr_assert_eq(try_registering(callers[0], with_share(2, "a")), ERROR_OK);
    cr_assert_eq(try_registering(callers[0], with_share(3, "a")), ERROR_HANDLER_CONFLICT);
}
