/* scene.h - a client and two fake nodes that support emitted messages and deltas, for suites that
 * compare what the callbacks and the nodes have recorded with a text. */
#ifndef WEFT_TESTS_UNIT_CLIENT_SCENE_H
#define WEFT_TESTS_UNIT_CLIENT_SCENE_H

#include "client/lib/client.h"
#include "tests/unit/client/node.h"

struct scene {
    struct node first, second;
    struct weft_context *context;
    struct weft_client *client;
    int opened;
    enum weft_close_reason closed; /* 0: not */
    char log[4096];                /* of the callbacks */
};

extern struct scene scene;

/* The init and fini of a suite. The client has not connected yet. */
void scene_start(void);
void scene_stop(void);

/* Runs both nodes and the client once. */
void scene_step(void);

#define scene_until(condition)                                                                     \
    do {                                                                                           \
        for (int step_ = 0; step_ < 10000 && !(condition); step_++)                                \
            scene_step();                                                                          \
        cr_assert(condition);                                                                      \
    } while (0)

/* Runs until the client has handled all that the nodes have sent to it on its current connection,
 * and the node has its reactions. */
void scene_settle(void);

/* Runs until the log has the length of the text, settles, compares them, and clears the log. */
void scene_expect(char *log, const char *text);

__attribute__((format(printf, 1, 2))) void scene_log(const char *format, ...);

/* Continue the session at the second node: after the first has died, or while it drains. */
void scene_fail_over(void);
void scene_move(void);

/* Ends the connection to the draining node. */
void scene_end_move(void);

/* Callbacks that log "USER PATH VALUE FLAGS;" and "USER ERROR TEXT;". `user` is a text. */
weft_emitted_fn scene_on_emitted;
weft_topic_result_fn scene_on_result;

#endif
