/* fuzz_groups.c - decodes runs of groups and the groups inside them. The first byte chooses the
 * kind. */
#include "proto/grant.h"
#include "proto/request.h"
#include "proto/room.h"
#include "proto/topic_entry.h"
#include "proto/trace.h"
#include "tests/fuzz/proto_frames.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static void walk_properties(struct span rows)
{
    struct session_row row;
    enum error error;
    while (schema_group_next(&session_row_schema, &rows, &row, &error))
        (void)frame_walk_groups(&property_schema, row.properties);
}

static void walk_rows(struct span answers)
{
    struct node_answer answer;
    enum error error;
    while (schema_group_next(&node_answer_schema, &answers, &answer, &error)) {
        (void)frame_walk_groups(&status_row_schema, answer.rows);
        (void)frame_walk_groups(&session_row_schema, answer.rows);
        walk_properties(answer.rows);
    }
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    static const struct schema *const sorts[] = {
        &property_schema,
        &node_address_schema,
        &node_answer_schema,
        &session_row_schema,
        &member_row_schema,
        &handler_row_schema,
        &status_row_schema,
        &counter_row_schema,
        &member_record_schema,
        &log_head_schema,
        &verdict_row_schema,
        &role_schema,
        &session_item_schema,
        &topic_path_schema,
        &topic_row_schema,
        &session_record_schema,
        &setting_row_schema,
        &log_line_row_schema,
        &shared_document_schema,
        &shared_change_schema,
        &topic_place_schema,
        &room_user_schema,
        &room_row_schema,
        &topic_receipt_schema,
        &grant_record_schema,
        &grant_query_schema,
        &explanation_schema,
        &emit_schema,
        &emit_header_schema,
        &subscription_schema,
        &emit_target_schema,
        &emit_exception_schema,
        &session_interest_schema,
        &durable_op_schema,
        &durable_record_schema,
        &durable_name_schema,
        &trace_row_schema,
        &condition_row_schema,
        &part_schema,
    };
    struct reader reader;
    reader_init(&reader, span_of(data, size));
    const struct schema *schema = sorts[reader_u8(&reader) % (sizeof sorts / sizeof sorts[0])];
    struct span run = reader_rest(&reader);
    (void)frame_walk_groups(schema, run);
    if (schema == &session_row_schema)
        walk_properties(run);
    if (schema == &node_answer_schema)
        walk_rows(run);
    return 0;
}
