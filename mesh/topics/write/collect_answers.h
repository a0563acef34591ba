/* collect_answers.h - answers LOG_COLLECT. A request that cannot be answered yet is held, so that
 * its sender need not repeat it.
 * Memory: each log writer has room for its latest request. */
#ifndef WEFT_MESH_TOPICS_WRITE_COLLECT_ANSWERS_H
#define WEFT_MESH_TOPICS_WRITE_COLLECT_ANSWERS_H

#include "mesh/topics/internal.h"

/* Handles LOG_COLLECT. An error is a protocol violation. */
enum error collect_answers_request_received(struct topics *topics, uint64_t peer,
                                            const struct message *message);

/* Answers the held requests for which that has become possible. Called between inputs. */
void collect_answers_advance(struct topics *topics);

#endif
