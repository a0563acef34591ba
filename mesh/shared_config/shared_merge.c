/* shared_merge.c - a line's subject is what it sets: `user bob`, or `#+ jwt k1`.
 *
 * (SM1) a clean merge drops a line only if its own document has certainly not changed the subject
 * (SM2) a forced merge does the same for lines with only a name, so no merge drops a new ban */
#include "mesh/shared_config/shared_merge.h"

#include "mesh/shared_config/shared_acl.h"
#include "mesh/shared_config/shared_history.h"
#include "mesh/shared_config/shared_index.h"
#include "mesh/shared_config/shared_versions.h"

enum { LOGGED_ADDED = 1, LOGGED_REMOVED = 2 };

enum shared_merge_mode { SHARED_MERGE_CLEAN, SHARED_MERGE_FORCED };

/* A document counts as replaced once another has SHARED_ANCESTORS_MAX newer ancestors. It is merged
 * long before that, because one arriving document may bring many. */
enum { BEHIND_MAX = SHARED_ANCESTORS_MAX / 2 };

struct side {
    const struct shared_document *document;
    struct shared_index index;
    struct hashmap lines;   /* the set of its lines */
    struct hashmap changed; /* subject -> LOGGED_ bits of the pushes that the other side lacks */
    bool is_log_complete;   /* `changed` has all that those pushes did */
};

struct merge {
    struct side higher, lower;
    enum shared_merge_mode mode;
    struct writer text;
};

/* Hashes the first words of a line, so that the spacing between them does not matter. */
static struct hashmap_key hash_words(const struct side *side, struct span line, size_t words,
                                     size_t word_bytes_max)
{
    struct hashmap_key sum = {0};
    for (struct span word; words > 0 && (word = shared_text_word(&line)).bytes > 0; words--) {
        word.bytes = word.bytes < word_bytes_max ? word.bytes : word_bytes_max;
        const struct hashmap_key pair[2] = {sum, hashmap_key_of_bytes(&side->lines, word)};
        sum = hashmap_key_of_bytes(&side->lines, span_of(pair, sizeof pair));
    }
    return sum;
}

static struct hashmap_key hash_line(const struct side *side, const struct shared_line *line)
{
    return hash_words(side, line->whole, SIZE_MAX, SIZE_MAX);
}

/* The log abridges client keys. Two that begin alike share a subject, and at worst conflict. */
static struct hashmap_key hash_subject(const struct side *side, const struct shared_line *line)
{
    return hash_words(side, line->whole, line->kind == SHARED_LINE_NOTHING ? 3 : 2,
                      line->kind == SHARED_LINE_KEY ? SHARED_TEXT_KEY_SHOWN : SIZE_MAX);
}

static bool has_line(const struct side *side, const struct shared_line *line)
{
    return hashmap_get(&side->lines, hash_line(side, line)) != HASHMAP_NONE;
}

static uint32_t find_logged(const struct side *side, const struct shared_line *line)
{
    uint32_t bits = hashmap_get(&side->changed, hash_subject(side, line));
    return bits == HASHMAP_NONE ? 0 : bits;
}

/* Records the subjects of one push; see shared_text_diff. Returns false without memory. */
static bool read_diff(struct side *side, struct span diff)
{
    struct shared_line marked = {0}, line = {0};
    while (shared_text_next(&diff, &marked)) {
        if (marked.whole.bytes < 2)
            continue; /* the dot before the directives */
        uint8_t mark = marked.whole.data[0];
        struct span rest = span_of(marked.whole.data + 1, marked.whole.bytes - 1);
        if ((mark != '+' && mark != '-') || !shared_text_next(&rest, &line)) {
            side->is_log_complete = false;
            continue;
        }
        uint32_t bits = find_logged(side, &line) | (mark == '+' ? LOGGED_ADDED : LOGGED_REMOVED);
        if (!hashmap_put(&side->changed, hash_subject(side, &line), bits))
            return false;
    }
    return true;
}

/* Reads the pushes that the other document lacks. Returns false without memory. */
static bool read_log(struct side *side, const struct shared_document *other)
{
    struct span changes = side->document->changes, ancestors = side->document->ancestors;
    struct shared_change change;
    enum error error;
    size_t pushes = 1, logged = 0;
    for (size_t i = 0; i < shared_versions_count(ancestors); i++)
        pushes += !shared_documents_replaces(other, shared_versions_at(ancestors, i));
    side->is_log_complete = pushes <= SHARED_ANCESTORS_MAX;
    while (schema_group_next(&shared_change_schema, &changes, &change, &error)) {
        if (shared_documents_replaces(other, change.version))
            continue;
        if (!read_diff(side, change.lines))
            return false;
        logged++;
    }
    side->is_log_complete = side->is_log_complete && logged == pushes;
    return true;
}

/* Returns false without memory. The side must be cleared in any case. */
static bool init_side(struct side *side, struct memory *memory, const struct shared_held *own,
                      const struct shared_held *other)
{
    struct span rest = own->document.text;
    struct shared_line line = {0};
    side->document = &own->document;
    shared_index_init(&side->index, memory, rest);
    hashmap_init_trusted(&side->lines, memory, MEMORY_QUEUES, 1); /* only operators write lines */
    hashmap_init_trusted(&side->changed, memory, MEMORY_QUEUES, 1);
    while (shared_text_next(&rest, &line)) {
        if (!hashmap_put(&side->lines, hash_line(side, &line), 0))
            return false;
    }
    return shared_index_fill(&side->index) && read_log(side, &other->document);
}

static void clear_side(struct side *side)
{
    shared_index_clear(&side->index);
    hashmap_clear(&side->lines);
    hashmap_clear(&side->changed);
}

/* Finds a side's line for the same role, user or key. */
static bool find_named(const struct side *side, const struct shared_line *line,
                       struct shared_line *found)
{
    return line->kind != SHARED_LINE_NOTHING &&
           shared_index_find(&side->index, line->kind, line->name, found);
}

/* Returns whether only `side` can have caused the difference in the line's subject. */
static bool is_sole_author(const struct side *side, const struct side *other,
                           const struct shared_line *line)
{
    struct shared_line found;
    if (find_logged(other, line) != 0)
        return false;
    if (other->is_log_complete)
        return find_logged(side, line) != 0 || !side->is_log_complete;
    /* Whatever the other's log omits, it has not removed a name that is new. */
    return side->is_log_complete && find_logged(side, line) == LOGGED_ADDED &&
           line->kind != SHARED_LINE_NOTHING && !find_named(other, line, &found);
}

/* Returns the side that decides the subject of a line that only one has. NULL: they conflict. */
static const struct side *choose_side(const struct merge *merge, const struct shared_line *line)
{
    struct shared_line lower;
    if (is_sole_author(&merge->higher, &merge->lower, line))
        return &merge->higher;
    if (is_sole_author(&merge->lower, &merge->higher, line))
        return &merge->lower;
    if (merge->mode == SHARED_MERGE_CLEAN)
        return NULL;
    bool is_ban =
        find_named(&merge->lower, line, &lower) && lower.proof.bytes + lower.rest.bytes == 0;
    return is_ban ? &merge->lower : &merge->higher;
}

/* The log omits comments, so those of both documents are kept. A directive of a later release is
 * not a comment here, because restoring a removed one might grant something. */
static bool is_comment(const struct shared_line *line)
{
    return line->kind == SHARED_LINE_NOTHING && !shared_text_is_directive(line->whole) &&
           !shared_text_is_unknown_directive(line->whole);
}

static void write_line(struct merge *merge, const struct shared_line *line)
{
    writer_span(&merge->text, line->whole);
    writer_span(&merge->text, span_text("\n"));
}

/* Writes the higher document with the lower one's changes in place, and then the lower one's new
 * lines. Returns false if they conflict. */
static bool write_text(struct merge *merge)
{
    const struct side *higher = &merge->higher, *lower = &merge->lower;
    struct shared_line line = {0}, other;
    for (struct span rest = higher->document->text; shared_text_next(&rest, &line);) {
        const struct side *chosen =
            is_comment(&line) || has_line(lower, &line) ? higher : choose_side(merge, &line);
        if (chosen == NULL)
            return false;
        if (chosen == higher)
            write_line(merge, &line);
        else if (find_named(lower, &line, &other))
            write_line(merge, &other);
    }
    for (struct span rest = lower->document->text; shared_text_next(&rest, &line);) {
        if (has_line(higher, &line) || find_named(higher, &line, &other))
            continue;
        const struct side *chosen = is_comment(&line) ? lower : choose_side(merge, &line);
        if (chosen == NULL)
            return false;
        if (chosen == lower)
            write_line(merge, &line);
    }
    return true;
}

/* Two valid documents may together have too many roles or permissions. Nodes would refuse their
 * merge with all its bans, whereas they can apply the conflict. */
static bool is_applicable(struct memory *memory, const struct shared_held *held)
{
    const struct shared_local none = {.permissions_count = 0};
    struct strbuf errmsg;
    struct shared_acl *acl =
        shared_acl_new(memory, span_of(held->group, held->group_bytes), &none, &errmsg);
    bool is_valid = acl != NULL;
    shared_acl_destroy(memory, &acl);
    return is_valid;
}

/* The log entry has no lines, so that later merges attribute each line to its original push. */
static struct shared_held *make_document(struct context *context, struct shared_draft *draft,
                                         enum shared_merge_mode mode)
{
    char printed[SHARED_VERSION_PRINTED_BYTES];
    struct strbuf comment;
    strbuf_start(&comment, mode == SHARED_MERGE_FORCED ? "forced merge of " : "merge of ");
    strbuf_add(&comment, shared_versions_print(draft->replaced[0]->document.version, printed));
    strbuf_add(&comment, " and ");
    strbuf_add(&comment, shared_versions_print(draft->replaced[1]->document.version, printed));
    const struct shared_change change = {.at_ms = context->wall_ms,
                                         .node = span_text(context->config->name),
                                         .comment = strbuf_span(&comment)};
    struct shared_held *held = shared_history_extend(&context->memory, draft, change);
    if (held != NULL && !is_applicable(&context->memory, held))
        shared_documents_free(&context->memory, &held);
    return held;
}

static struct shared_held *merge_pair(struct context *context, const struct shared_held *higher,
                                      const struct shared_held *lower, enum shared_merge_mode mode)
{
    struct memory *memory = &context->memory;
    struct merge merge = {.mode = mode};
    struct shared_held *held = NULL;
    size_t bytes = higher->document.text.bytes + lower->document.text.bytes + 2; /* newlines */
    bytes = bytes < SHARED_TEXT_BYTES_MAX ? bytes : SHARED_TEXT_BYTES_MAX;
    uint8_t *text = memory_new(memory, MEMORY_QUEUES, bytes);
    if (text == NULL)
        return NULL;
    writer_init(&merge.text, text, bytes);
    bool has_memory = init_side(&merge.higher, memory, higher, lower);
    has_memory = init_side(&merge.lower, memory, lower, higher) && has_memory;
    if (has_memory && write_text(&merge) && !merge.text.is_bad) {
        struct shared_draft draft = {.text = span_of(text, bytes - merge.text.left),
                                     .replaced = {higher, lower},
                                     .replaced_count = 2};
        held = make_document(context, &draft, mode);
    }
    clear_side(&merge.higher);
    clear_side(&merge.lower);
    memory_free(memory, MEMORY_QUEUES, text, bytes);
    return held;
}

/* Returns whether the lowest document is in danger, or there is no room for another one. */
static bool needs_force(const struct shared_documents *documents)
{
    struct span ancestors = documents->held[0]->document.ancestors;
    uint64_t lowest = documents->held[documents->count - 1]->document.version;
    return documents->count == SHARED_CURRENT_MAX ||
           shared_versions_count(ancestors) - shared_versions_rank(ancestors, lowest) >= BEHIND_MAX;
}

struct shared_held *shared_merge_next(struct context *context,
                                      const struct shared_documents *documents, bool *is_forced)
{
    struct shared_held *const *held = documents->held, *merged = NULL;
    for (uint32_t i = 0; merged == NULL && i < documents->count; i++) {
        for (uint32_t j = i + 1; merged == NULL && j < documents->count; j++)
            merged = merge_pair(context, held[i], held[j], SHARED_MERGE_CLEAN);
    }
    *is_forced = merged == NULL && documents->count > 1 && needs_force(documents);
    if (*is_forced)
        merged = merge_pair(context, held[0], held[documents->count - 1], SHARED_MERGE_FORCED);
    return merged;
}
