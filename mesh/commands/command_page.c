/* command_page.c - a page ends at the first of: the last row of a node that has more, the limit,
 * and the size of a result. */
#include "mesh/commands/command_page.h"

#include "mesh/base/heapsort.h"

/* A row of a node's answer. */
struct row {
    struct session_id id;
    uint32_t bytes;
};

/* Orders IDs as their printed form sorts. */
static int compare_ids(struct session_id a, struct session_id b)
{
    if (a.instance != b.instance)
        return a.instance < b.instance ? -1 : 1;
    return (a.serial > b.serial) - (a.serial < b.serial);
}

struct command_page command_page_make(const struct command *command)
{
    if (command->verb != COMMAND_LIST_SESSIONS || !command->is_paged)
        return (struct command_page){.limit = 0};
    return (struct command_page){.limit =
                                     command->limit == 0 ? QUERY_LIMIT_DEFAULT : command->limit};
}

void command_page_prepare(const struct command_page *page, struct command *forwarded)
{
    if (page->limit > 0)
        forwarded->sort = subject_key_text(KEY_SESSION_ID);
}

void command_page_skip(const struct command *command, struct matching *matching)
{
    uint32_t kept = 0;
    if (!command->is_paged)
        return;
    for (uint32_t i = 0; i < matching->count; i++) {
        if (compare_ids(matching->ids[i], command->after) > 0)
            matching->ids[kept++] = matching->ids[i];
    }
    matching->count = kept;
}

static bool next_row(struct span *rest, struct row *row)
{
    struct session_row decoded;
    enum error error;
    size_t before = rest->bytes;
    if (!schema_group_next(&session_row_schema, rest, &decoded, &error))
        return false;
    *row = (struct row){.id = decoded.id, .bytes = (uint32_t)(before - rest->bytes)};
    return true;
}

static bool is_on_page(const struct command_page *page, struct session_id id)
{
    return session_id_is_none(page->last) || compare_ids(id, page->last) <= 0;
}

static void end_page_at(struct command_page *page, struct session_id id)
{
    if (is_on_page(page, id))
        page->last = id;
}

/* Lists the rows of all answers, and returns how many. Ends the page where the newest answer ends,
 * if its node has more. */
static size_t collect_rows(struct command_page *page, struct span answers, struct row *rows)
{
    struct node_answer answer;
    enum error error;
    size_t count = 0;
    while (schema_group_next(&node_answer_schema, &answers, &answer, &error)) {
        size_t first = count;
        while (next_row(&answer.rows, &rows[count]))
            count++;
        bool has_more =
            answers.bytes == 0 && answer.code == ERROR_OK && count - first < answer.total;
        if (answer.code == ERROR_LIMIT_REACHED || (has_more && count == first))
            page->is_refused = true;
        else if (has_more)
            end_page_at(page, rows[count - 1].id);
    }
    return count;
}

static int compare_rows(const void *a, const void *b, const void *context)
{
    (void)context;
    return compare_ids(((const struct row *)a)->id, ((const struct row *)b)->id);
}

static void apply_limits(struct command_page *page, struct row *rows, size_t count)
{
    size_t bytes = 0, fitting = 0;
    heapsort_items(rows, count, sizeof *rows, compare_rows, NULL);
    while (fitting < count && fitting < page->limit &&
           bytes + rows[fitting].bytes <= RESULT_ROWS_BYTES_MAX)
        bytes += rows[fitting++].bytes;
    if (fitting == count)
        return;
    if (fitting == 0)
        page->is_refused = true; /* no correct node sends such a row */
    else
        end_page_at(page, rows[fitting - 1].id);
}

/* Writes the answers with the rows that are on the page. Each node's rows ascend. Only a moving
 * session that two nodes list can exceed the size, and then its second row is left out. */
static void write_answers(struct command_page *page, struct span answers, struct writer *writer)
{
    struct node_answer answer;
    struct row row;
    enum error error;
    bool has_last = false;
    size_t total_bytes = 0;
    while (schema_group_next(&node_answer_schema, &answers, &answer, &error)) {
        struct span rest = answer.rows;
        answer.rows.bytes = 0;
        while (next_row(&rest, &row) && is_on_page(page, row.id)) {
            bool is_last = session_id_equal(row.id, page->last);
            if (is_last && has_last)
                break;
            has_last = has_last || is_last;
            answer.rows.bytes += row.bytes;
        }
        total_bytes += answer.rows.bytes;
        schema_group_encode(&node_answer_schema, &answer, writer);
    }
    page->is_refused = page->is_refused || total_bytes > RESULT_ROWS_BYTES_MAX;
}

void command_page_trim(struct command_page *page, struct memory *memory, uint8_t *answers,
                       size_t *bytes)
{
    if (page->limit == 0 || *bytes == 0)
        return;
    /* An encoded row is longer than its ID. Once the rows are sorted, the block holds a copy. */
    size_t block_bytes = (*bytes / sizeof(struct session_id) + 1) * sizeof(struct row);
    void *block = memory_new(memory, MEMORY_QUEUES, block_bytes);
    if (block != NULL) {
        struct writer writer;
        apply_limits(page, block, collect_rows(page, span_of(answers, *bytes), block));
        memcpy(block, answers, *bytes);
        writer_init(&writer, answers, *bytes);
        write_answers(page, span_of(block, *bytes), &writer);
        *bytes -= writer.left;
        memory_free(memory, MEMORY_QUEUES, block, block_bytes);
    }
    if (block == NULL || page->is_refused) {
        page->is_refused = true;
        *bytes = 0;
    }
}

void command_page_finish(const struct command_page *page, struct command_result *reply)
{
    if (page->is_refused)
        command_result_refuse(reply, ERROR_LIMIT_REACHED,
                              "a node lacks the memory or the time for this page; repeat it in a "
                              "moment, or simplify the filter");
    else if (page->limit > 0)
        reply->result.session = page->last;
}
