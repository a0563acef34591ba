/* program.h - what the parts of this program share. The program calls the basic functions of
 * libweft, and checks what comes back.
 *
 * Tests compile it with the headers of the latest release, link it to that release's library, and
 * run it with today's. So it may use nothing that the release lacks. */
#ifndef TESTS_RELEASE_PROGRAM_PROGRAM_H
#define TESTS_RELEASE_PROGRAM_PROGRAM_H

#include "client/weft.h"
#include "client/weft_auth.h"
#include "client/weft_control.h"
#include "client/weft_events.h"
#include "client/weft_requests.h"
#include "client/weft_topics.h"

/* Two sessions in one context, at two nodes or at one. Each has the property `seat`: near, far. */
struct program {
    struct weft_context *context;
    const char *near_server, *far_server;
    struct weft_client *near, *far;
    int told; /* of the opening or closing of one of them */
};

/* What a callback was told of a command or a question. */
struct heard {
    int calls;
    enum weft_error error;
    uint32_t matched, applied, total;
    bool is_complete;
};

/* Ends the program with exit code 1 if the claim does not hold. */
#define CHECK(holds) program_check((holds), #holds, __FILE__, __LINE__)
void program_check(bool holds, const char *claim, const char *file, int line);

/* Runs all clients until *count is at least `wanted`. Ends the program likewise after 30 s. */
#define WAIT(program, count, wanted)                                                               \
    program_wait((program), (count), (wanted), #count, __FILE__, __LINE__)
void program_wait(struct program *program, const int *count, int wanted, const char *claim,
                  const char *file, int line);

/* A weft_result_fn that fills in the struct heard it is given. */
void program_hear(struct weft_client *client, const struct weft_result *result, void *heard);

/* Waits for the callback of a call that returned `error`; both must say WEFT_OK. */
void program_heard(struct program *program, enum weft_error error, const struct heard *heard);

/* Opens one more session, with `seat` as told; with a principal and credentials unless NULL.
 * Returns what weft_connect returned; *client is to be destroyed in any case. */
enum weft_error program_open(struct program *program, const char *server, const char *seat,
                             const char *principal, const char *credentials,
                             struct weft_client **client);

bool program_is(struct weft_text text, const char *expected);

/* The parts: one subject each. */
void data_run(struct program *program);
void requests_run(struct program *program);
void matching_run(struct program *program);
void questions_run(struct program *program);
void control_run(struct program *program);
void topics_run(struct program *program);
void events_run(struct program *program);
void auth_run(struct program *program);

#endif
