/* test_load.c - placement, the closed loop and the checks, and the parsers of the drivers. */
#include "bench/load.h"

#include <arpa/inet.h>
#include <criterion/criterion.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include "bench/driver_mqtt.h"
#include "bench/driver_nats.h"
#include "bench/machine.h"

enum { SIZE = 40 };

static struct bench_settings settings;
static struct load load;
static struct tally tally;
static struct load_counts counts;
static char nodes[BENCH_NODES_MAX][BENCH_NAME_BYTES];
static uint8_t published[16][SIZE];

static enum weft_error record(struct endpoint *endpoint, const void *payload, size_t bytes)
{
    memcpy(published[endpoint->sent], payload, bytes);
    return WEFT_OK;
}

static const struct load_driver recorder = {.publish = record};

static void start(uint32_t pairs, uint32_t servers, const struct load_driver *driver)
{
    settings.clients = settings.publishers = pairs;
    settings.servers_count = servers;
    settings.procs = 1;
    settings.size_bytes = SIZE;
    settings.duration_ns = UINT64_C(1000000000000);
    for (uint32_t i = 0; i < servers; i++)
        settings.servers[i] = "127.0.0.1:1";
    load = (struct load){.settings = &settings,
                         .driver = driver,
                         .tally = &tally,
                         .counts = &counts,
                         .nodes = nodes};
    cr_assert(load_init(&load));
}

static void clear(void)
{
    load_clear(&load);
}

TestSuite(load, .fini = clear);

Test(load, remote_pairs_use_every_link_equally_and_no_spare_node)
{
    unsigned links[6][6] = {{0}};
    settings = (struct bench_settings){.route = ROUTE_REMOTE, .spare = 1};
    start(40, 6, &recorder);
    for (uint32_t i = 0; i < 40; i++)
        links[load.endpoints[i].server][load.endpoints[40 + i].server]++;
    for (unsigned from = 0; from < 6; from++)
        for (unsigned to = 0; to < 6; to++)
            cr_assert_eq(links[from][to], from == to || from == 5 || to == 5 ? 0 : 2);
}

Test(load, a_closed_loop_waits_for_receipts_and_finds_every_fault)
{
    settings.pipeline = 3;
    start(1, 1, &recorder);
    load_start(&load, machine_now_ns());
    cr_assert_eq(load.sent, 3);
    load_on_message(&load.endpoints[1], published[3], SIZE);
    load_on_message(&load.endpoints[1], published[3], SIZE);
    load_on_message(&load.endpoints[1], published[1], SIZE);
    published[2][SIZE - 1] ^= 1;
    load_on_message(&load.endpoints[1], published[2], SIZE);
    cr_assert_eq(load.sent, 5);
    cr_assert_not(load_is_settled(&load));
    load_finish(&load);
    cr_assert(tally.checks.duplicate == 1 && tally.checks.reordered == 1 &&
              tally.checks.corrupt == 1);
    cr_assert_eq(tally.checks.lost, 3);
}

Test(load, an_open_loop_respects_the_window_and_reports_what_has_no_outcome)
{
    settings = (struct bench_settings){.rate = 1000, .level = 1};
    start(1, 1, &recorder);
    settings.duration_ns = 5000000;
    load.endpoints[0].window = 2;
    load_start(&load, machine_now_ns() - settings.duration_ns);
    cr_assert_eq(load_send(&load), 0);
    cr_assert(load.scheduled == 5 && load.sent == 2);
    load_on_outcome(&load.endpoints[0], 1, WEFT_ACCESS_DENIED);
    cr_assert_eq(load.sent, 3);
    load_finish(&load);
    cr_assert(tally.checks.no_outcome == 4 && tally.checks.lost == 0);
}

/* Mutates and truncates valid packets. Each is in an allocation of its size, for ASan. */
static void fuzz(sockets_receive_fn *receive, const char *packet, size_t bytes)
{
    uint64_t random = bytes;
    struct endpoint *endpoint = &load.endpoints[1];
    for (int round = 0; round < 5000; round++) {
        random = random * 6364136223846793005U + 1442695040888963407U;
        size_t size = round % 2 == 0 ? bytes : 1 + (random >> 20) % bytes;
        uint8_t *copy = memcpy(malloc(size), packet, size);
        for (int i = 0; i < round % 4; i++) {
            random = random * 6364136223846793005U + 1442695040888963407U;
            copy[(random >> 20) % size] = (uint8_t)(random >> 50);
        }
        size_t used = receive(endpoint, copy, size);
        cr_assert(round % 4 == 0 ? used == bytes : used <= size);
        free(copy);
    }
}

static int listen_locally(char address[32])
{
    struct sockaddr_in at = {.sin_family = AF_INET, .sin_addr.s_addr = htonl(INADDR_LOOPBACK)};
    socklen_t bytes = sizeof at;
    int fd = socket(AF_INET, SOCK_STREAM, 0);
    cr_assert(bind(fd, (struct sockaddr *)&at, bytes) == 0 && listen(fd, 1) == 0 &&
              getsockname(fd, (struct sockaddr *)&at, &bytes) == 0);
    (void)snprintf(address, 32, "127.0.0.1:%u", ntohs(at.sin_port));
    return fd;
}

static void on_ended(void *endpoint, const char *why)
{
    load_on_closed(endpoint, why);
}

Test(load, no_input_breaks_a_driver)
{
    static const char connack[] = "\x20\x10\0\0\x0d\x21\0\x14\x26\0\1a\0\1b\x13\0\x3c";
    static const char publish[] = "\x34\x0b\0\1a\0\7\2\1\1abc", suback[] = "\x90\4\0\1\0\0";
    static const char puback[] = "\x40\3\0\1\x87", message[] = "MSG a.b 1 3\r\nabc\r\n";
    settings.mqtt_version = 5;
    start(1, 1, &driver_mqtt);
    static char address[32];
    int listener = listen_locally(address);
    settings.servers[0] = address;
    struct sockets *sockets = load.transport =
        sockets_new(&settings, (struct sockets_handler){driver_mqtt_receive, on_ended, NULL});
    load.endpoints[1].is_closed = true;
    sockets_open(sockets, &load.endpoints[1].socket, 0, &load.endpoints[1]);
    cr_assert_eq(
        driver_mqtt_receive(&load.endpoints[1], (const uint8_t *)connack, sizeof connack - 1),
        sizeof connack - 1);
    cr_assert_eq(load.endpoints[1].window, 20);
    fuzz(driver_mqtt_receive, connack, sizeof connack - 1);
    fuzz(driver_mqtt_receive, publish, sizeof publish - 1);
    fuzz(driver_mqtt_receive, suback, sizeof suback - 1);
    fuzz(driver_mqtt_receive, puback, sizeof puback - 1);
    fuzz(driver_nats_receive, message, sizeof message - 1);
    fuzz(driver_nats_receive, "PING\r\n", 6);
    sockets_close(&load.endpoints[1].socket, false);
    sockets_destroy(&sockets);
    close(listener);
}
