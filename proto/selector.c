/* selector.c - stars are valid only as a final pair. A single star, or one after a word, is another
 * server's syntax, so it is an error rather than a literal. A plus is a wildcard only as a whole
 * segment, so that `c++` is a valid name. */
#include "proto/selector.h"

#include "proto/path.h"
#include "proto/request.h"

bool selector_is_literal(struct span text)
{
    return text.bytes > 0 && text.bytes <= PATH_SEGMENT_BYTES_MAX && !selector_is_any(text) &&
           memchr(text.data, '/', text.bytes) == NULL &&
           memchr(text.data, '*', text.bytes) == NULL && span_is_text(text);
}

bool selector_is_variable_name(struct span name)
{
    for (size_t i = 0; i < name.bytes; i++) {
        uint8_t byte = name.data[i];
        bool is_letter = (byte >= 'a' && byte <= 'z') || (byte >= 'A' && byte <= 'Z');
        if (!is_letter && (byte < '0' || byte > '9') && byte != '_' && byte != '-')
            return false;
    }
    return name.bytes > 0 && name.bytes <= SELECTOR_VARIABLE_NAME_BYTES_MAX;
}

enum error selector_parse(struct span text, struct span *selector)
{
    struct span parsed;
    if (path_parse(text, &parsed) != ERROR_OK)
        return ERROR_INVALID_PATH;
    struct span rest = parsed;
    while (rest.bytes > 0) {
        struct span segment = selector_segment(&rest);
        bool has_star = memchr(segment.data, '*', segment.bytes) != NULL;
        if (has_star && !(selector_is_rest(segment) && rest.bytes == 0))
            return ERROR_INVALID_PATH;
    }
    *selector = parsed;
    return ERROR_OK;
}

struct span selector_prefix(struct span selector)
{
    struct span rest = selector;
    size_t bytes = 0;
    while (rest.bytes > 0) {
        struct span segment = selector_segment(&rest);
        if (selector_is_any(segment) || selector_is_rest(segment))
            break;
        bytes = (size_t)(segment.data - selector.data) + segment.bytes;
    }
    return span_of(selector.data, bytes);
}

bool selector_is_path(struct span selector)
{
    struct span parsed;
    return selector_parse(selector, &parsed) == ERROR_OK &&
           selector_prefix(parsed).bytes == parsed.bytes;
}

bool selector_covers(struct span selector, struct span part)
{
    while (selector.bytes > 0) {
        struct span wanted = selector_segment(&selector);
        if (selector_is_rest(wanted))
            return true;
        if (part.bytes == 0)
            return false;
        struct span found = selector_segment(&part);
        if (selector_is_rest(found) || (!selector_is_any(wanted) && !span_equal(wanted, found)))
            return false;
    }
    return part.bytes == 0;
}

bool selector_matches(struct span selector, struct span path)
{
    while (selector.bytes > 0) {
        struct span wanted = selector_segment(&selector);
        if (selector_is_rest(wanted))
            return true;
        if (path.bytes == 0)
            return false;
        struct span found = selector_segment(&path);
        if (!selector_is_any(wanted) && !span_equal(wanted, found))
            return false;
    }
    return path.bytes == 0;
}

/* Returns a byte of a list of selectors, which reads as if it ended with a comma. */
static uint8_t byte_of_list(struct span list, size_t index)
{
    return index < list.bytes ? list.data[index] : ',';
}

static bool ends_segment(uint8_t byte)
{
    return byte == '/' || byte == ',';
}

/* Matches the first selector of a list in one pass, because this runs for each delivery. */
static bool first_matches(struct span list, struct span path)
{
    for (size_t i = 0, j = 0;; i++, j++) { /* both are at the start of a segment */
        uint8_t wanted = byte_of_list(list, i);
        if (wanted == '*')
            return true;
        if (wanted == '+' && ends_segment(byte_of_list(list, i + 1))) {
            wanted = byte_of_list(list, ++i);
            while (j < path.bytes && path.data[j] != '/')
                j++;
        }
        for (; !ends_segment(wanted); wanted = byte_of_list(list, ++i)) {
            if (j == path.bytes || path.data[j++] != wanted)
                return false;
        }
        if (j == path.bytes)
            return wanted == ',' || byte_of_list(list, i + 1) == '*';
        if (wanted == ',' || path.data[j] != '/')
            return false;
    }
}

bool selector_list_matches(struct span list, struct span path)
{
    while (list.bytes > 0 && !first_matches(list, path))
        (void)span_split(&list, ',');
    return list.bytes > 0;
}

bool selector_meets(struct span a, struct span b)
{
    while (a.bytes > 0 && b.bytes > 0) {
        struct span of_a = selector_segment(&a), of_b = selector_segment(&b);
        if (selector_is_rest(of_a) || selector_is_rest(of_b))
            return true;
        if (!selector_is_any(of_a) && !selector_is_any(of_b) && !span_equal(of_a, of_b))
            return false;
    }
    return (a.bytes == 0 || selector_is_rest(a)) && (b.bytes == 0 || selector_is_rest(b));
}
