/* roles.c - role sets are small, so they are sorted arrays. */
#include "mesh/filter/roles.h"

/* Consumes the next "..." of the text; the role is its content. */
bool roles_set_next(struct span *text, struct span *role)
{
    const uint8_t *quote = text->bytes == 0 ? NULL : memchr(text->data, '"', text->bytes);
    if (quote == NULL)
        return false;
    size_t first = (size_t)(quote - text->data) + 1, end = first;
    while (end < text->bytes && text->data[end] != '"')
        end += text->data[end] == '\\' ? 2 : 1;
    if (end >= text->bytes)
        return false;
    *role = span_of(text->data + first, end - first);
    *text = span_of(text->data + end + 1, text->bytes - end - 1);
    return true;
}

bool roles_set_parse(struct role_set *roles, struct span text)
{
    struct span role;
    roles->count = 0;
    while (roles_set_next(&text, &role)) {
        if (!span_insert(roles->items, &roles->count, ROLE_SET_MAX, role))
            return false;
    }
    return true;
}

size_t roles_set_measure(const struct role_set *roles)
{
    size_t bytes = 0;
    for (size_t i = 0; i < roles->count; i++)
        bytes += roles->items[i].bytes + 3;
    return bytes == 0 ? 0 : bytes - 1;
}

void roles_set_write(const struct role_set *roles, uint8_t *out)
{
    for (size_t i = 0; i < roles->count; i++) {
        if (i > 0)
            *out++ = ',';
        *out++ = '"';
        if (roles->items[i].bytes > 0)
            memcpy(out, roles->items[i].data, roles->items[i].bytes);
        out += roles->items[i].bytes;
        *out++ = '"';
    }
}

enum error roles_add(struct roles *roles, struct span name)
{
    if (!client_role_is_valid(name))
        return ERROR_INVALID_ARGUMENT;
    return span_insert(roles->names, &roles->count, ROLES_MAX, name) ? ERROR_OK
                                                                     : ERROR_LIMIT_REACHED;
}

void roles_remove(struct roles *roles, struct span name)
{
    size_t index;
    if (!span_search(roles->names, roles->count, name, &index))
        return;
    roles->count--;
    memmove(&roles->names[index], &roles->names[index + 1],
            (roles->count - index) * sizeof roles->names[0]);
}

bool roles_has(const struct roles *roles, struct span name)
{
    size_t index;
    return span_search(roles->names, roles->count, name, &index);
}

static struct span trimmed(struct span text)
{
    while (text.bytes > 0 && text.data[0] == ' ')
        text = span_of(text.data + 1, text.bytes - 1);
    while (text.bytes > 0 && text.data[text.bytes - 1] == ' ')
        text.bytes--;
    return text;
}

enum error roles_parse(struct roles *roles, struct span text)
{
    struct span rest = trimmed(text);
    bool has_more = rest.bytes > 0;
    roles->count = 0;
    while (has_more) {
        bool is_last = memchr(rest.data, ',', rest.bytes) == NULL;
        struct span name = trimmed(span_split(&rest, ','));
        bool is_quoted = name.bytes >= 2 && name.data[0] == '"' && name.data[name.bytes - 1] == '"';
        enum error error =
            roles_add(roles, is_quoted ? span_of(name.data + 1, name.bytes - 2) : name);
        if (error != ERROR_OK)
            return error;
        if (!is_last && rest.bytes == 0)
            return ERROR_INVALID_ARGUMENT; /* a comma at the end */
        has_more = !is_last;
    }
    return ERROR_OK;
}

struct span roles_print(const struct roles *roles, char text[ROLES_TEXT_BYTES_MAX])
{
    size_t bytes = 0;
    for (size_t i = 0; i < roles->count; i++) {
        if (i > 0)
            text[bytes++] = ',';
        text[bytes++] = '"';
        memcpy(&text[bytes], roles->names[i].data, roles->names[i].bytes);
        bytes += roles->names[i].bytes;
        text[bytes++] = '"';
    }
    return span_of(text, bytes);
}

bool roles_text_has(struct span text, struct span name)
{
    while (text.bytes > 2) {
        const uint8_t *end = memchr(text.data + 1, '"', text.bytes - 1);
        if (text.data[0] != '"' || end == NULL)
            return false;
        size_t bytes = (size_t)(end - text.data) - 1;
        if (bytes == name.bytes && (bytes == 0 || memcmp(text.data + 1, name.data, bytes) == 0))
            return true;
        size_t taken = bytes + 3 < text.bytes ? bytes + 3 : text.bytes;
        text = span_of(text.data + taken, text.bytes - taken);
    }
    return false;
}

enum error roles_validate_change(const struct roles *remove, const struct roles *add)
{
    if (remove->count == 0 && add->count == 0)
        return ERROR_INVALID_ARGUMENT;
    for (size_t i = 0; i < add->count; i++) {
        if (roles_has(remove, add->names[i]))
            return ERROR_INVALID_ARGUMENT;
    }
    return ERROR_OK;
}
