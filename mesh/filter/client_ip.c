/* client_ip.c - parses and formats IP addresses. It reads what inet_pton reads and writes what
 * inet_ntop writes (RFC 5952). The core cannot call them, because it uses only ISO C. */
#include "mesh/filter/client_ip.h"

#include "mesh/base/strbuf.h"
#include "proto/trace.h"

enum { GROUPS = 8, MAPPED_GROUP = 5, V4_GROUP = 6 };

/* Consumes the prefix, if the text begins with it. */
static bool take_prefix(struct span *text, const char *prefix)
{
    size_t bytes = strlen(prefix);
    if (text->bytes < bytes || memcmp(text->data, prefix, bytes) != 0)
        return false;
    *text = span_of(text->data + bytes, text->bytes - bytes);
    return true;
}

static uint32_t digit_value(uint8_t byte)
{
    uint32_t letter = (uint32_t)(byte | 0x20) - 'a';
    if (byte >= '0' && byte <= '9')
        return (uint32_t)byte - '0';
    return letter < 6 ? 10 + letter : UINT32_MAX;
}

/* Consumes 1 to digits_max digits. A decimal number must not have leading zeros. */
static bool take_number(struct span *text, uint32_t base, size_t digits_max, uint32_t *number)
{
    size_t digits = 0;
    *number = 0;
    while (digits < text->bytes && digits < digits_max && digit_value(text->data[digits]) < base)
        *number = *number * base + digit_value(text->data[digits++]);
    if (digits == 0 || (base == 10 && digits > 1 && text->data[0] == '0'))
        return false;
    *text = span_of(text->data + digits, text->bytes - digits);
    return true;
}

static bool parse_v4(struct span text, uint32_t groups[2])
{
    uint32_t whole = 0, octet;
    for (int i = 0; i < 4; i++) {
        if ((i > 0 && !take_prefix(&text, ".")) || !take_number(&text, 10, 3, &octet) ||
            octet > UINT8_MAX)
            return false;
        whole = whole << 8 | octet;
    }
    groups[0] = whole >> 16;
    groups[1] = whole & UINT16_MAX;
    return text.bytes == 0;
}

static bool parse_v6(struct span text, uint32_t groups[GROUPS])
{
    uint32_t written[GROUPS] = {0};
    size_t count = 0, gap = take_prefix(&text, "::") ? 0 : SIZE_MAX;
    while (text.bytes > 0) {
        if (count <= V4_GROUP && parse_v4(text, &written[count])) {
            count += 2;
            break;
        }
        if (count == GROUPS || !take_number(&text, 16, 4, &written[count++]))
            return false;
        if (gap == SIZE_MAX && take_prefix(&text, "::"))
            gap = count;
        else if (text.bytes > 0 && (!take_prefix(&text, ":") || text.bytes == 0))
            return false;
    }
    if ((gap == SIZE_MAX) != (count == GROUPS))
        return false;
    size_t zeros = GROUPS - count;
    memset(groups, 0, GROUPS * sizeof *groups);
    for (size_t i = 0; i < count; i++)
        groups[i + (i < gap ? 0 : zeros)] = written[i];
    return true;
}

static void add_v4(struct strbuf *out, const uint32_t groups[2])
{
    for (int i = 0; i < 4; i++) {
        strbuf_add(out, i > 0 ? "." : "");
        strbuf_add_number(out, groups[i / 2] >> (i % 2 == 0 ? 8 : 0) & UINT8_MAX);
    }
}

static void add_group(struct strbuf *out, uint32_t group)
{
    static const char digits[] = "0123456789abcdef";
    for (int shift = 12; shift >= 0; shift -= 4) {
        if (shift == 0 || group >> shift != 0)
            strbuf_add_span(out, span_of(&digits[group >> shift & 15], 1));
    }
}

static size_t count_zeros(const uint32_t groups[GROUPS], size_t from)
{
    size_t end = from;
    while (end < GROUPS && groups[end] == 0)
        end++;
    return end - from;
}

/* The first of the longest runs of at least two zero groups becomes `::`. */
static void add_v6(struct strbuf *out, const uint32_t groups[GROUPS])
{
    size_t gap = GROUPS, zeros = 1;
    for (size_t i = 0; i < GROUPS; i++) {
        if (count_zeros(groups, i) > zeros) {
            gap = i;
            zeros = count_zeros(groups, i);
        }
    }
    if (gap == 0 && zeros == V4_GROUP) {
        strbuf_add(out, "::");
        add_v4(out, &groups[V4_GROUP]);
        return;
    }
    for (size_t i = 0; i < GROUPS; i++) {
        if (i == gap)
            strbuf_add(out, "::");
        if (i >= gap && i < gap + zeros)
            continue;
        strbuf_add(out, i > 0 && i != gap + zeros ? ":" : "");
        add_group(out, groups[i]);
    }
}

bool client_ip_parse(struct span text, struct client_ip *address)
{
    uint32_t groups[GROUPS] = {[MAPPED_GROUP] = UINT16_MAX}, port = 0;
    struct span host = client_ip_host(text);
    struct strbuf out;
    if (host.bytes == 0)
        return false;
    bool has_brackets = text.data[0] == '[';
    struct span rest = span_of(host.data + host.bytes, text.bytes - host.bytes - has_brackets);
    if (has_brackets && !take_prefix(&rest, "]"))
        return false;
    address->has_port = take_prefix(&rest, ":");
    if ((address->has_port && !take_number(&rest, 10, 5, &port)) || port > UINT16_MAX ||
        rest.bytes > 0 || (!parse_v4(host, &groups[V4_GROUP]) && !parse_v6(host, groups)))
        return false;
    address->is_v6 = count_zeros(groups, 0) != MAPPED_GROUP || groups[MAPPED_GROUP] != UINT16_MAX;
    strbuf_start(&out, address->is_v6 && address->has_port ? "[" : "");
    if (address->is_v6)
        add_v6(&out, groups);
    else
        add_v4(&out, &groups[V4_GROUP]);
    if (address->has_port) {
        strbuf_add(&out, address->is_v6 ? "]:" : ":");
        strbuf_add_number(&out, port);
    }
    address->bytes = (uint8_t)out.bytes;
    memcpy(address->text, out.text, out.bytes);
    return true;
}

struct span client_ip_host(struct span value)
{
    return value.bytes == 0 ? value : trace_host(value);
}
