/* runner_streams.h - streams, for the steps with and without an `id`.
 * Memory: the steps must outlive what they have started. */
#ifndef WEFT_TESTS_CONFORMANCE_RUNNER_STREAMS_H
#define WEFT_TESTS_CONFORMANCE_RUNNER_STREAMS_H

#include "client/weft_streams.h"
#include "tests/conformance/runner_json.h"

/* Returns the options of a step `handle`. */
struct weft_serve_options runner_streams_serve_options(const cJSON *step);

/* Streams what a handler's `answer` with `pieces` describes. */
void runner_streams_answer(struct weft_client *weft, uint64_t responder, const cJSON *answer);

/* Returns the number of the client's streaming handlers that have begun and not ended. */
int runner_streams_count(const struct weft_client *weft);

/* Forgets the streams of a client that is being destroyed; NULL: those of all. */
void runner_streams_forget(const struct weft_client *weft);

/* Starts a step `stream`. `done` is called once, perhaps at once, and owns the result. */
void runner_streams_call(struct weft_client *weft, const cJSON *step,
                         void (*done)(cJSON *result, void *user), void *user);

#endif
