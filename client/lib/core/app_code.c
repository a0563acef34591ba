/* app_code.c - the structs of responses cannot grow, so a handler's code travels in the reserved
 * words of its options, and a caller asks the client for it. */
#include "client/lib/core/app_code.h"

#include <string.h>

#include "client/lib/client.h"
#include "client/lib/core/last_error.h"
#include "client/lib/core/reactor.h"

/* The pointer follows a mark, which tells it from the contents of a struct that was not zeroed. */
enum { WORD_MARK, WORD_CODE, WORDS_USED };
constexpr uint64_t CODE_MARK = 0x65646f63; /* "code" */

void weft_set_app_code(struct weft_response_options *options, const char *code)
{
    options->reserved[WORD_MARK] = CODE_MARK;
    memcpy(&options->reserved[WORD_CODE], (const void *)&code, sizeof code);
}

enum weft_error app_code_of_options(const struct weft_client *client,
                                    const struct weft_response_options *options, struct span *code)
{
    const uint64_t *words = options->reserved;
    const char *text;
    for (size_t i = words[WORD_MARK] == CODE_MARK ? WORDS_USED : 0;
         i < sizeof options->reserved / sizeof *words; i++) {
        if (words[i] != 0)
            return last_error_set(client, WEFT_INVALID_ARGUMENT,
                                  "the reserved response options are not 0; zero the struct first");
    }
    memcpy((void *)&text, &words[WORD_CODE], sizeof text);
    *code = span_text(text);
    if (code->bytes == 0)
        return WEFT_OK;
    if (options->outcome != WEFT_REJECTED && options->outcome != WEFT_HANDLER_ERROR)
        return last_error_set(client, WEFT_INVALID_ARGUMENT,
                              "an application code needs the outcome WEFT_REJECTED or "
                              "WEFT_HANDLER_ERROR");
    if (!request_is_app_code(*code))
        return last_error_set(client, WEFT_INVALID_ARGUMENT,
                              "an application code has 1 to %d ASCII letters, digits, _ . and -",
                              RESPONSE_APP_CODE_BYTES_MAX);
    return WEFT_OK;
}

void app_code_store(struct app_code *code, struct span received)
{
    app_code_clear(code);
    if (!request_is_app_code(received))
        return;
    memcpy(code->text, received.data, received.bytes);
    code->text[received.bytes] = '\0';
}

const char *weft_received_app_code(const struct weft_client *client)
{
    const struct weft_context *context = client->context;
    return context->is_progressing ? context->app_code.text : client->wait_result.app_code.text;
}
