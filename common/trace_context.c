/* trace_context.c - validates W3C trace headers. */
#include "common/trace_context.h"

#include <string.h>
#include <strings.h>

#include "proto/emit.h"
#include "proto/trace.h"

enum { STATE_MEMBERS_MAX = 32, STATE_KEY_BYTES_MAX = 256, STATE_VALUE_BYTES_MAX = 256 };

static bool is_named(const struct emit_header *header, const char *name)
{
    return header->name.bytes == strlen(name) &&
           strncasecmp((const char *)header->name.data, name, header->name.bytes) == 0;
}

static bool is_one_of(uint8_t byte, const char *set)
{
    return byte != 0 && strchr(set, byte) != NULL;
}

/* Returns whether a member of tracestate is KEY=VALUE. */
static bool is_valid_member(struct span value)
{
    struct span key = span_split(&value, '=');
    if (key.bytes == 0 || key.bytes > STATE_KEY_BYTES_MAX || value.bytes == 0 ||
        value.bytes > STATE_VALUE_BYTES_MAX)
        return false;
    for (size_t i = 0; i < key.bytes; i++) {
        if (!is_one_of(key.data[i], "abcdefghijklmnopqrstuvwxyz0123456789") &&
            (i == 0 || !is_one_of(key.data[i], "_-*/@")))
            return false;
    }
    for (size_t i = 0; i < value.bytes; i++) {
        if (value.data[i] < ' ' || value.data[i] > '~' || value.data[i] == '=')
            return false;
    }
    return true;
}

/* Unlike span_trimmed, this leaves line breaks, which make a member invalid. */
static struct span trim_spaces(struct span text)
{
    while (text.bytes > 0 && is_one_of(text.data[0], " \t"))
        text = span_of(text.data + 1, text.bytes - 1);
    while (text.bytes > 0 && is_one_of(text.data[text.bytes - 1], " \t"))
        text.bytes--;
    return text;
}

/* Appends the members of one tracestate header. Returns false if the result would be invalid. */
static bool append_state(struct trace_context *trace, struct span list, unsigned *members)
{
    while (list.bytes > 0) {
        struct span member = trim_spaces(span_split(&list, ','));
        size_t used = strlen(trace->state);
        if (member.bytes == 0)
            continue;
        if (!is_valid_member(member) || ++*members > STATE_MEMBERS_MAX ||
            used + (used > 0) + member.bytes > TRACE_CONTEXT_STATE_BYTES_MAX)
            return false;
        if (used > 0)
            trace->state[used++] = ',';
        memcpy(trace->state + used, member.data, member.bytes);
        trace->state[used + member.bytes] = '\0';
    }
    return true;
}

void trace_context_read(struct trace_context *trace, struct span headers)
{
    struct emit_header header;
    struct span parent = {0};
    unsigned parents = 0, members = 0;
    bool has_valid_state = true;
    enum error error;
    *trace = (struct trace_context){.parent = ""};
    while (schema_group_next(&emit_header_schema, &headers, &header, &error)) {
        if (is_named(&header, "traceparent") && parents++ == 0)
            parent = header.value;
        else if (is_named(&header, "tracestate") && has_valid_state)
            has_valid_state = append_state(trace, header.value, &members);
    }
    bool has_parent = parents == 1 && trace_is_valid_parent(parent);
    if (has_parent)
        memcpy(trace->parent, parent.data, TRACE_CONTEXT_PARENT_BYTES);
    if (!has_parent || !has_valid_state)
        trace->state[0] = '\0';
}

void trace_context_parse(struct trace_context *trace, struct span parent, struct span state)
{
    constexpr size_t bytes = TRACE_CONTEXT_PARENT_BYTES;
    unsigned members = 0;
    bool is_extended = parent.bytes > bytes && parent.data[bytes] == '-' &&
                       memcmp(parent.data, "00", 2) != 0 &&
                       memchr(parent.data, ',', parent.bytes) == nullptr;
    *trace = (struct trace_context){.parent = ""};
    if (!trace_is_valid_parent(is_extended ? span_of(parent.data, bytes) : parent))
        return;
    memcpy(trace->parent, parent.data, bytes);
    if (is_extended) { /* of its flags, only `sampled` is known */
        trace->parent[0] = trace->parent[1] = trace->parent[bytes - 2] = '0';
        trace->parent[bytes - 1] = is_one_of(parent.data[bytes - 1], "13579bdf") ? '1' : '0';
    }
    if (!append_state(trace, state, &members))
        trace->state[0] = '\0';
}
