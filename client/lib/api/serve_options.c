/* serve_options.c - the options of handlers. */
#include "client/lib/api/serve_options.h"

#include <inttypes.h>
#include <string.h>

#include "client/lib/core/last_error.h"

/* What the setters store in the reserved words. Each value follows a mark, which tells it from the
 * contents of a struct that was not zeroed. */
enum { WORD_SHARE_MARK, WORD_SHARE, WORD_VERSION_MARK, WORD_VERSION, WORDS_USED };
constexpr uint64_t SHARE_MARK = 0x6572616873;       /* "share" */
constexpr uint64_t VERSION_MARK = 0x6e6f6973726576; /* "version" */

void weft_set_share(struct weft_serve_options *options, double share)
{
    options->reserved[WORD_SHARE_MARK] = SHARE_MARK;
    memcpy(&options->reserved[WORD_SHARE], &share, sizeof share);
}

void weft_set_version(struct weft_serve_options *options, const char *version)
{
    options->reserved[WORD_VERSION_MARK] = VERSION_MARK;
    memcpy(&options->reserved[WORD_VERSION], (const void *)&version, sizeof version);
}

struct weft_serve_options serve_options_from(const struct weft_handler_options *options)
{
    if (options == nullptr)
        return (struct weft_serve_options){};
    return (struct weft_serve_options){.is_direct = options->is_direct, .keys = options->keys};
}

static bool has_valid_reserved(const struct weft_serve_options *options)
{
    const uint64_t *words = options->reserved;
    uint64_t stray = 0;
    if (words[WORD_SHARE_MARK] != SHARE_MARK)
        stray |= words[WORD_SHARE_MARK] | words[WORD_SHARE];
    if (words[WORD_VERSION_MARK] != VERSION_MARK)
        stray |= words[WORD_VERSION_MARK] | words[WORD_VERSION];
    for (size_t i = WORDS_USED; i < sizeof options->reserved / sizeof *words; i++)
        stray |= words[i];
    return stray == 0;
}

static enum weft_error read_share(const struct weft_client *client,
                                  const struct weft_serve_options *options, struct rollout *rollout)
{
    double share;
    memcpy(&share, &options->reserved[WORD_SHARE], sizeof share);
    if (share > 1 && share <= 100)
        return last_error_set(
            client, WEFT_INVALID_ARGUMENT,
            "the share is %g, but must be a fraction from 0 to 1; for %g%%, pass %g", share, share,
            share / 100);
    if (!(share >= 0 && share <= 1)) /* also NaN */
        return last_error_set(client, WEFT_INVALID_ARGUMENT,
                              "the share is %g, but must be a fraction from 0 to 1", share);
    rollout->has_share = options->reserved[WORD_SHARE_MARK] == SHARE_MARK;
    rollout->share = (uint16_t)((unsigned)(2 * share * (double)REGISTRATION_SHARE_ALL + 1) / 2);
    if (share > 0 && rollout->share == 0)
        return last_error_set(client, WEFT_INVALID_ARGUMENT,
                              "the share is %g; the smallest one above 0 is 0.0001", share);
    return WEFT_OK;
}

static enum weft_error read_version(const struct weft_client *client,
                                    const struct weft_serve_options *options,
                                    struct rollout *rollout)
{
    const char *text;
    memcpy((void *)&text, &options->reserved[WORD_VERSION], sizeof text);
    struct span version = span_text(text);
    if (version.bytes > REGISTRATION_VERSION_BYTES_MAX || !span_is_text(version))
        return last_error_set(client, WEFT_INVALID_ARGUMENT,
                              "the version is not valid UTF-8, or has more than %d bytes",
                              REGISTRATION_VERSION_BYTES_MAX);
    if (version.bytes > 0)
        memcpy(rollout->version, version.data, version.bytes);
    return WEFT_OK;
}

enum weft_error serve_options_check(const struct weft_client *client,
                                    const struct weft_serve_options *options,
                                    struct rollout *rollout)
{
    bool is_pooled = options->is_sticky || (options->concurrency > 0 && !options->is_direct);
    int most = is_pooled            ? REGISTRATION_POOL_KEYS_BYTES_MAX
               : options->is_shared ? REGISTRATION_SHARED_KEYS_BYTES_MAX
                                    : REGISTRATION_KEYS_BYTES_MAX;
    struct span keys = span_text(options->keys);
    if (!has_valid_reserved(options))
        return last_error_set(client, WEFT_INVALID_ARGUMENT,
                              "the reserved handler options are not 0; zero the struct first");
    if (options->concurrency > REGISTRATION_CONCURRENCY_MAX)
        return last_error_set(client, WEFT_INVALID_ARGUMENT,
                              "`concurrency` is %" PRIu32 "; the maximum is %d",
                              options->concurrency, REGISTRATION_CONCURRENCY_MAX);
    if (keys.bytes > (size_t)most || !span_is_text(keys))
        return last_error_set(
            client, WEFT_INVALID_ARGUMENT,
            "the list of property keys is not valid UTF-8, or has more than %d bytes", most);
    if (options->is_direct && (options->is_shared || options->is_sticky))
        return last_error_set(
            client, WEFT_INVALID_ARGUMENT,
            "a direct handler can't be %s: its requests are addressed to this session",
            options->is_shared ? "shared" : "sticky");
    *rollout = (struct rollout){};
    enum weft_error error = read_share(client, options, rollout);
    if (error == WEFT_OK)
        error = read_version(client, options, rollout);
    if (error == WEFT_OK && options->is_direct && serve_options_has_rollout(rollout))
        return last_error_set(client, WEFT_INVALID_ARGUMENT,
                              "a direct handler can't have a share or a version: its requests are "
                              "addressed to this session");
    return error;
}
