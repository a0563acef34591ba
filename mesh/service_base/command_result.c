/* command_result.c - errors and row buffers of command results. */
#include "mesh/service_base/command_result.h"

void command_result_refuse(struct command_result *reply, enum error code, const char *text)
{
    *reply = (struct command_result){.result = {.code = (uint16_t)code, .text = span_text(text)}};
}

bool command_result_start_rows(struct context *context, size_t bytes, struct writer *writer,
                               struct command_result *reply)
{
    bytes = bytes < RESULT_ROWS_BYTES_MAX ? bytes : RESULT_ROWS_BYTES_MAX;
    void *rows = arena_new_writer(&context->scratch, bytes, writer);
    if (rows == NULL) {
        command_result_refuse(reply, ERROR_LIMIT_REACHED,
                              "no memory for the response (memory.queues)");
        return false;
    }
    reply->rows = span_of(rows, bytes);
    return true;
}
