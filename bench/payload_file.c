/* payload_file.c - loads the payload of `req --file`. */
#include "bench/payload_file.h"

#include <errno.h>
#include <stdio.h>
#include <strings.h>

#include "bench/payload.h"
#include "common/text_file.h"

static enum weft_value_type type_by_extension(const char *path)
{
    const char *extension = strrchr(path, '.');
    if (extension != NULL && strcasecmp(extension, ".json") == 0)
        return WEFT_JSON;
    return extension != NULL && strcasecmp(extension, ".txt") == 0 ? WEFT_STRING : WEFT_BINARY;
}

static bool load_binary(const char *path, struct weft_value *payload)
{
    static uint8_t data[PAYLOAD_BYTES_MAX + 1];
    FILE *file = fopen(path, "re");
    *payload = weft_binary(data, file == NULL ? 0 : fread(data, 1, sizeof data, file));
    bool is_read = file != NULL && !ferror(file);
    if (!is_read)
        fprintf(stderr, "weftbench: --file: cannot read %s: %s\n", path, strerror(errno));
    else if (payload->bytes > PAYLOAD_BYTES_MAX)
        fprintf(stderr, "weftbench: --file: %s has more than %d bytes\n", path, PAYLOAD_BYTES_MAX);
    if (file != NULL)
        fclose(file);
    return is_read && payload->bytes <= PAYLOAD_BYTES_MAX;
}

/* The library validates JSON and UTF-8 when the first request is made. */
static bool load_text(const char *path, struct weft_value *payload)
{
    static struct text_file file;
    char errmsg[TEXT_FILE_ERRMSG_BYTES];
    if (!text_file_load(path, PAYLOAD_BYTES_MAX, &file, errmsg)) {
        fprintf(stderr, "weftbench: --file: %s\n", errmsg);
        return false;
    }
    payload->data = file.text;
    payload->bytes = file.bytes;
    return true;
}

bool payload_file_load(struct bench_settings *settings)
{
    const char *path = settings->payload_file;
    struct weft_value *payload = &settings->payload;
    if (path == NULL)
        return true;
    if (payload->type == 0)
        payload->type = type_by_extension(path);
    bool is_loaded =
        payload->type == WEFT_BINARY ? load_binary(path, payload) : load_text(path, payload);
    settings->size_bytes = (uint32_t)payload->bytes;
    return is_loaded;
}
