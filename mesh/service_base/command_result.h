/* command_result.h - this node's result of a command. Its spans are valid until the pull ends. */
#ifndef WEFT_MESH_SERVICE_BASE_COMMAND_RESULT_H
#define WEFT_MESH_SERVICE_BASE_COMMAND_RESULT_H

#include "mesh/node/context.h"
#include "proto/command.h"
#include "proto/kind.h"

struct command_result {
    struct result result;
    struct span rows; /* sent as the message body */
};

static inline struct outgoing command_result_message(const struct result *result, struct span rows,
                                                     uint64_t correlation)
{
    return (struct outgoing){.kind = KIND_RESULT,
                             .correlation = correlation,
                             .schema = &result_schema,
                             .fields = result,
                             .body = rows};
}

/* Sets the result to an error. */
void command_result_refuse(struct command_result *reply, enum error code, const char *text);

enum {
    RESULT_ROWS_BYTES_MAX = 900 * 1024, /* leaves space for header and fields in a client message */
};

/* Allocates up to RESULT_ROWS_BYTES_MAX for rows, and starts a writer on them. Without memory,
 * returns false and sets the result to an error. */
bool command_result_start_rows(struct context *context, size_t bytes, struct writer *writer,
                               struct command_result *reply);

#endif
