/* api_batch.h - the call `batch`: many writes in one HTTP request, with a result for each.
 *
 *     api_batch_new, api_batch_parse      on the connection's thread; one invalid write refuses all
 *     api_batch_start .. `completed`      on the first thread, once the call is authenticated
 *
 * Each write is an ordinary call in the batch's session, so permissions, rate limits and retries
 * are those of single calls.
 * Memory: one block with a record per write, which points into the call's body. */
#ifndef WEFT_DAEMON_HTTP_API_BATCH_H
#define WEFT_DAEMON_HTTP_API_BATCH_H

#include "daemon/http/api_sessions.h"

enum { API_BATCH_WRITES_MAX = 1000 };

/* Allocates call->batch for the call's `writes`; it stays NULL without memory. Returns its size. */
size_t api_batch_new(struct api_request *call);
void api_batch_destroy(struct api_batch **batch);

/* Encodes the writes, and derives their cluster keys from the call's. Returns NULL, or what is
 * wrong. */
const char *api_batch_parse(struct api_request *call, char errmsg[PARAMS_ERRMSG_BYTES]);

/* Executes the writes. The call's `completed` follows, perhaps at once. */
void api_batch_start(struct api_batch *batch);

/* Returns false for NULL. */
bool api_batch_has_started(const struct api_batch *batch);

#endif
