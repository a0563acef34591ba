/* driver.h - what the C driver shares with the code for one system. README.md has its arguments. */
#ifndef WEFT_BENCH_PEERS_DRIVERS_DRIVER_H
#define WEFT_BENCH_PEERS_DRIVERS_DRIVER_H

#include <stdint.h>

struct driver {
    const char *url, *data;
    int bytes, in_flight, subscriptions;
    bool is_receiver, is_json, has_paths;
};

extern struct driver driver;

/* Ends the program with a message that names the step, unless it has succeeded. */
void driver_check(bool has_succeeded, const char *step);

/* Returns whether the current run has time left. */
bool driver_is_running(void);

/* Count one more request or message, and return its path, which is valid until the thread's next
 * call. The separator is the one between the system's path segments. */
const char *driver_next_request(char separator);
const char *driver_next_message(char separator);

/* ---- implemented by with_weft.c and with_nats.c ---- */

/* Connects. A receiver also registers its handlers and subscriptions. */
void library_open(void);

/* Serves as the receiver until the process is killed. */
void library_serve(void);

/* Keeps `in_flight` requests outstanding while the run has time left, and waits for the last. */
void library_request(void);

void library_emit(void);

/* Returns how many messages the receiver has. */
int64_t library_count(void);

#endif
