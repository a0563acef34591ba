/* driver.c - sends or receives with weft's or NATS's C library; see README.md. */
#include "bench/peers/drivers/driver.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

enum { ARGUMENTS = 9, PAYLOAD_BYTES_MAX = 1 << 20, PATH_BYTES = 64 };

struct driver driver;

static _Atomic int64_t sent; /* libnats calls back in a thread of its own */
static _Atomic double end_s;
static thread_local char path[PATH_BYTES];

static double now_s(void)
{
    struct timespec now;
    (void)clock_gettime(CLOCK_MONOTONIC, &now);
    return (double)now.tv_sec + (double)now.tv_nsec / 1e9;
}

void driver_check(bool has_succeeded, const char *step)
{
    if (!has_succeeded) {
        fprintf(stderr, "driver: cannot %s\n", step);
        exit(1);
    }
}

bool driver_is_running(void)
{
    return now_s() < end_s;
}

const char *driver_next_request(char separator)
{
    const int64_t number = sent++;
    if (!driver.has_paths)
        return "echo";
    snprintf(path, sizeof path, "echo%c%" PRId64, separator, number);
    return path;
}

const char *driver_next_message(char separator)
{
    const int64_t number = sent++;
    if (driver.subscriptions == 0)
        return separator == '/' ? "feed/0/0" : "feed.0.0";
    snprintf(path, sizeof path, "feed%c%" PRId64 "%c%" PRId64, separator,
             number % driver.subscriptions, separator, number);
    return path;
}

static void read_payload(const char *name)
{
    static char data[PAYLOAD_BYTES_MAX];
    FILE *file = fopen(name, "rb");
    driver_check(file != nullptr, "open the payload");
    driver.data = data;
    driver.bytes = (int)fread(data, 1, sizeof data, file);
    driver_check(feof(file) && fclose(file) == 0, "read the payload, which must be below 1 MiB");
}

static void emit_bursts(void)
{
    do {
        for (int i = 0; i < driver.in_flight; i++)
            library_emit();
        (void)library_count();
    } while (driver_is_running());
}

int main(int count, char **words)
{
    driver_check(count == ARGUMENTS, "run without the arguments in README.md");
    driver = (struct driver){.url = words[2],
                             .is_receiver = strcmp(words[3], "receiver") == 0,
                             .has_paths = strcmp(words[4], "paths") == 0,
                             .is_json = strcmp(words[5], "json") == 0,
                             .in_flight = (int)strtol(words[7], nullptr, 10),
                             .subscriptions = (int)strtol(words[8], nullptr, 10)};
    const bool is_request = driver.has_paths || strcmp(words[4], "request") == 0;
    read_payload(words[6]);
    library_open();
    (void)setvbuf(stdout, nullptr, _IOLBF, 0);
    puts("ready");
    if (driver.is_receiver)
        library_serve();
    for (char seconds[PATH_BYTES]; fgets(seconds, sizeof seconds, stdin) != nullptr;) {
        const int64_t before = sent;
        end_s = now_s() + strtod(seconds, nullptr);
        if (is_request)
            library_request();
        else
            emit_bursts();
        const int64_t total = sent;
        printf("%" PRId64 " %" PRId64 " %" PRId64 "\n", total - before,
               is_request ? total : library_count(), total);
    }
}
