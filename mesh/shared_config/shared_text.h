/* shared_text.h - parses, validates and compares the text of shared documents. Nodes, weftctl and
 * the simulator use the same code.
 *
 *     # a comment
 *     role NAME [PERMISSION..]      as in `permissions`; selectors have no blanks
 *     user NAME [HASH [ROLE,..]]    as in the file of users; `=`: the hash stays as it is
 *     key KEY [OWNER [ROLE,..]]     a client's public key
 *
 * Words are separated by spaces or tabs. A line overrides the local files' entry for its name; one
 * that ends after the name revokes everything.
 * Memory: spans point into the text. */
#ifndef WEFT_MESH_SHARED_CONFIG_SHARED_TEXT_H
#define WEFT_MESH_SHARED_CONFIG_SHARED_TEXT_H

#include "mesh/base/memory.h"
#include "mesh/base/strbuf.h"
#include "proto/shared.h"

/* In a pushed text, this word stands for the hash that a user had until a push deleted it. A plain
 * `=` does not, or pushing an outdated file would silently bring deleted users back. */
#define SHARED_TEXT_DELETED "=deleted"

enum shared_line_kind {
    SHARED_LINE_NOTHING, /* empty, or a comment */
    SHARED_LINE_ROLE,
    SHARED_LINE_USER,
    SHARED_LINE_KEY,
    SHARED_LINE_UNKNOWN, /* shared_text_validate rejects it */
};

struct shared_line {
    enum shared_line_kind kind;
    uint32_t number;   /* from 1 */
    struct span whole; /* without blanks at both ends */
    struct span name;  /* the role, principal or key */
    struct span proof; /* a user's hash, a key's owner; empty: none, or it is a role */
    /* A role's space-separated permissions, or else the roles, a,b. May have surplus words. */
    struct span rest;
};

/* Parses a retention directive, such as
 *     #+ keep chat/+ last=1000 age=1d authors
 * It has the form of a comment. Returns false if the line is not such a directive. *error describes
 * what is wrong with it, or is NULL. */
struct topic_rule;
bool shared_text_rule(struct span line, struct topic_rule *rule, const char **error);

/* Parses a JWT verification key, `#+ jwt KID KEY`, with results as for shared_text_rule. The daemon
 * validates the key itself. */
bool shared_text_token_key(struct span line, struct span *kid, struct span *key,
                           const char **error);

/* Parses the cluster's size, `#+ set expect N`, with results as for shared_text_rule. */
bool shared_text_expect(struct span line, uint32_t *expect, const char **error);

/* Returns the highest `#+ set expect` in groups of struct shared_document, or 0 if they have none.
 * In a conflict, the highest is the safe choice: it only delays a restart. */
uint32_t shared_text_highest_expect(struct span documents);

/* Returns whether the line is a directive that this version knows: `#+ keep`, `#+ jwt` or
 * `#+ set expect`. */
bool shared_text_is_directive(struct span line);

/* Returns whether the line looks like a directive, but is ignored as a comment: `#+keep`, `#+ kep`,
 * `# + jwt`. Nodes accept such lines, because a later version may know them. */
bool shared_text_is_unknown_directive(struct span line);

/* An error in a text. */
struct shared_error {
    uint32_t line;         /* from 1; 0: no particular line */
    struct strbuf message; /* without the line number; never quotes a hash or a key */
};

/* Consumes the next line of *rest, even an empty one. Zero *line first, because it carries the line
 * count. Returns false at the end. */
bool shared_text_next(struct span *rest, struct shared_line *line);

/* Consumes the next word of a span, such as shared_line.rest. Returns an empty span at the end. */
struct span shared_text_word(struct span *rest);

/* Validates every line; hashes only superficially, because the daemon checks them with libsodium.
 * Returns false with *error for an invalid line, a duplicate name or an oversized text. Uses
 * temporary MEMORY_QUEUES. O(bytes). */
bool shared_text_validate(struct memory *memory, struct span text, struct shared_error *error);

/* Returns whether this version understands the whole line. */
bool shared_text_knows(const struct shared_line *line);

/* Copies a text from a newer version to `known` (text.bytes long) without unknown permissions and
 * lines. A login that is not understood is truncated after its name, which denies it. *error
 * describes the first omission. */
struct span shared_text_keep_known(struct span text, char *known, struct shared_error *error);

/* Copies the text to `hidden` (text.bytes long) for clients, with `=` for each password hash. */
struct span shared_text_hashes_hide(struct span text, uint8_t *hidden);

/* Replaces each `=` of a pushed text by the principal's hash in the replaced texts, and each
 * SHARED_TEXT_DELETED by that in `before_deletion`. The caller frees *filled, which is
 * NUL-terminated: filled->bytes + 1 of MEMORY_QUEUES. Returns false with *error, and nothing to
 * free, if the hash is missing or ambiguous, or without memory. */
bool shared_text_hashes_fill(struct memory *memory, struct span text, const struct span *replaced,
                             size_t replaced_count, struct span before_deletion,
                             struct span *filled, struct shared_error *error);

/* Characters of a key in a diff: enough to tell two apart, too few to use. */
enum { SHARED_TEXT_KEY_SHOWN = 5 };

/* Writes a diff by name, ignoring comments and line order: removed lines after `-`, added ones
 * after `+`, separated by newlines. Hashes appear as `=`, so a new password is two equal-looking
 * lines, and keys as five characters and `..`. Directives come last, unabridged, after a line with
 * a single dot. If space or memory (MEMORY_QUEUES) runs out, the last line is `..`. O(bytes). */
struct span shared_text_diff(struct memory *memory, struct span from, struct span to,
                             char lines[SHARED_LINES_BYTES_MAX]);

/* Joins a diff into one line for display, abridging long directives, and returns its length.
 * `joined` must hold lines.bytes. */
size_t shared_text_diff_join(struct span lines, char *joined);

#endif
