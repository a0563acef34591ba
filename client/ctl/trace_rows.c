#include "client/ctl/trace_rows.h"

#include <inttypes.h>
#include <stdlib.h>

#include "client/ctl/coverage.h"
#include "client/ctl/values.h"
#include "client/lib/core/query.h"
#include "proto/trace.h"

const char *trace_rows_text(const cJSON *object, const char *name)
{
    const char *text = cJSON_GetStringValue(cJSON_GetObjectItemCaseSensitive(object, name));
    return text == NULL ? "" : text;
}

double trace_rows_number(const cJSON *object, const char *name)
{
    const cJSON *cell = cJSON_GetObjectItemCaseSensitive(object, name);
    return cJSON_IsNumber(cell) ? cJSON_GetNumberValue(cell) : 0;
}

void trace_rows_add_text(cJSON *object, const char *name, struct span text)
{
    if (text.bytes > 0)
        values_add_text(object, name, (struct weft_text){(const char *)text.data, text.bytes});
}

void trace_rows_add_payload(cJSON *object, uint8_t type, struct span payload)
{
    char digits[VALUES_DOUBLE_BYTES] = "";
    if (type == 0)
        return;
    if (type >= VALUE_INT64 && payload.bytes == sizeof(uint64_t)) {
        struct reader reader;
        double real;
        reader_init(&reader, payload);
        uint64_t bits = reader_u64(&reader);
        memcpy(&real, &bits, sizeof real);
        (void)snprintf(digits, sizeof digits, "%" PRId64, (int64_t)bits);
        cJSON_AddStringToObject(object, "payload",
                                type == VALUE_INT64 ? digits : values_format_double(real, digits));
    } else if (payload.bytes == 0) {
        cJSON_AddStringToObject(object, "payload", "");
    } else if (span_is_text(payload)) {
        trace_rows_add_text(object, "payload", payload);
    } else {
        char *encoded = values_base64(payload.data, payload.bytes);
        trace_rows_add_text(object, "payload", span_text(encoded));
        cJSON_AddStringToObject(object, "encoding", "base64");
        free(encoded);
    }
}

static void add_duration(cJSON *object, const char *name, uint64_t us)
{
    cJSON_AddNumberToObject(object, name, (double)us / 1000);
}

static void add_request(cJSON *object, const struct trace_row *row)
{
    const struct weft_session_id worker = {row->worker.instance, row->worker.serial};
    char id[WEFT_SESSION_ID_BYTES];
    if (row->request != 0) {
        (void)snprintf(id, sizeof id, "%016" PRIx64, row->request);
        cJSON_AddStringToObject(object, "request", id);
    }
    trace_rows_add_text(object, "traceparent", row->traceparent);
    if (!session_id_is_none(row->worker))
        cJSON_AddStringToObject(object, "worker", weft_session_id_format(worker, id));
    trace_rows_add_text(object, "worker_name", row->worker_name);
    trace_rows_add_text(object, "worker_principal", row->worker_principal);
    trace_rows_add_text(object, "worker_node", row->worker_node);
    if (row->is_timed || row->took_us > 0)
        add_duration(object, "took_ms", row->took_us);
    if (row->is_timed || !session_id_is_none(row->worker))
        add_duration(object, "waited_ms", row->waited_us);
    if (row->is_timed) {
        add_duration(object, "travelled_ms", row->travelled_us);
        add_duration(object, "ran_ms", row->ran_us);
    }
    if (row->ahead != 0)
        cJSON_AddNumberToObject(object, "ahead", row->ahead);
    if (row->retries != 0)
        cJSON_AddNumberToObject(object, "retries", row->retries);
}

static cJSON *convert_row(struct weft_text node, const struct trace_row *row)
{
    cJSON *object = cJSON_CreateObject();
    const struct weft_session_id session = {row->session.instance, row->session.serial};
    char id[WEFT_SESSION_ID_BYTES];
    if (row->at_ms != 0)
        values_add_time(object, "time", row->at_ms);
    values_add_text(object, "node", node);
    trace_rows_add_text(object, "event", row->event);
    if (!session_id_is_none(row->session))
        cJSON_AddStringToObject(object, "session", weft_session_id_format(session, id));
    trace_rows_add_text(object, "principal", row->principal);
    trace_rows_add_text(object, "name", row->name);
    trace_rows_add_text(object, "address", row->address);
    trace_rows_add_text(object, "transport", row->transport);
    trace_rows_add_text(object, "path", row->path);
    if (row->delivery > 0 ||
        (row->path.bytes > 0 && span_equal(row->event, span_text("subscriber"))))
        cJSON_AddNumberToObject(object, "qos", row->delivery);
    trace_rows_add_text(object, "group", row->group);
    if (row->position != 0)
        values_add_decimal(object, "position", row->position);
    trace_rows_add_text(object, "reason", row->reason);
    trace_rows_add_text(object, "detail", row->detail);
    if (row->count != 0)
        cJSON_AddNumberToObject(object, "count", (double)row->count);
    if (row->bytes != 0)
        cJSON_AddNumberToObject(object, "bytes", (double)row->bytes);
    add_request(object, row);
    trace_rows_add_payload(object, row->type, row->payload);
    return object;
}

cJSON *trace_rows_read(const struct weft_result *result, bool is_reversed)
{
    cJSON *list = cJSON_CreateArray();
    struct weft_node_answer answer = {0};
    struct trace_row row;
    while (list != NULL && coverage_next(result, &answer)) {
        for (struct weft_rows rows = answer.rows; query_next_row(&trace_row_schema, &rows, &row);) {
            if (is_reversed)
                cJSON_InsertItemInArray(list, 0, convert_row(answer.node, &row));
            else
                cJSON_AddItemToArray(list, convert_row(answer.node, &row));
        }
    }
    return list;
}

struct sorted_row {
    double number;
    const char *text;
    size_t order;
    cJSON *row;
};

static int compare_rows(const void *left, const void *right)
{
    const struct sorted_row *a = left, *b = right;
    int order = a->number == b->number ? strcmp(a->text, b->text) : a->number < b->number ? 1 : -1;
    return order != 0 ? order : (a->order > b->order) - (a->order < b->order);
}

void trace_rows_sort(cJSON *rows, const char *name)
{
    size_t count = (size_t)cJSON_GetArraySize(rows);
    struct sorted_row *list = calloc(count + 1, sizeof *list);
    if (list == NULL)
        return;
    for (size_t i = 0; i < count; i++) {
        cJSON *row = cJSON_DetachItemFromArray(rows, 0);
        list[i] =
            (struct sorted_row){trace_rows_number(row, name), trace_rows_text(row, name), i, row};
    }
    qsort(list, count, sizeof *list, compare_rows);
    for (size_t i = 0; i < count; i++)
        cJSON_AddItemToArray(rows, list[i].row);
    free(list);
}

static void print_member(const cJSON *event, const char *lead, const char *name)
{
    const cJSON *cell = cJSON_GetObjectItemCaseSensitive(event, name);
    if (cell == NULL)
        return;
    (void)fputs(lead, stdout);
    if (cJSON_IsNumber(cell) && strstr(name, "_ms") != nullptr) {
        double ms = cell->valuedouble;
        (void)printf(ms > 0 && ms < 10 ? "%.1fms" : "%.0fms", ms);
        return;
    }
    if (cJSON_IsNumber(cell)) {
        (void)printf("%.0f", cell->valuedouble);
        return;
    }
    bool ends_line = strcmp(name, "detail") == 0 || strcmp(name, "payload") == 0;
    char *quoted = !ends_line && strpbrk(cell->valuestring, " \"") != NULL
                       ? cJSON_PrintUnformatted(cell)
                       : NULL;
    values_show(stdout, quoted != NULL ? quoted : cell->valuestring);
    cJSON_free(quoted);
}

/* In the order of a line. Newer columns come last, because scripts read them by position. */
static const struct member {
    const char *lead, *name;
    uint8_t column;
} members[] = {
    {"", "time", 0},
    {" ", "node", 1},
    {" ", "event", 2},
    {" name=", "name", 3},
    {" principal=", "principal", 4},
    {" address=", "address", 5},
    {" session=", "session", 6},
    {" path=", "path", 7},
    {" request=", "request", 17},
    {" traceparent=", "traceparent", 18},
    {" worker=", "worker", 19},
    {" worker_name=", "worker_name", 20},
    {" worker_principal=", "worker_principal", 21},
    {" worker_node=", "worker_node", 22},
    {" took=", "took_ms", 23},
    {" waited=", "waited_ms", 24},
    {" travelled=", "travelled_ms", 25},
    {" ran=", "ran_ms", 26},
    {" ahead=", "ahead", 27},
    {" retries=", "retries", 28},
    {" qos=", "qos", 8},
    {" group=", "group", 9},
    {" position=", "position", 10},
    {" bytes=", "bytes", 11},
    {" count=", "count", 12},
    {" reason=", "reason", 13},
    {": ", "detail", 14},
    {" encoding=", "encoding", 15},
    {" payload=", "payload", 16},
};

/* A name stands in for a session's long ID, and a count of one says nothing. */
static bool is_redundant(const struct output *output, const cJSON *event, const char *name)
{
    if (strcmp(name, "count") == 0)
        return trace_rows_number(event, name) <= 1;
    return output->format != OUTPUT_WIDE &&
           ((strcmp(name, "session") == 0 && cJSON_HasObjectItem(event, "name")) ||
            (strcmp(name, "worker") == 0 && cJSON_HasObjectItem(event, "worker_name")));
}

bool trace_rows_write_event(struct output *output, const cJSON *event)
{
    enum { MEMBERS = sizeof members / sizeof members[0] };
    if (output->format != OUTPUT_TABLE && output->format != OUTPUT_WIDE) {
        struct output_column columns[MEMBERS];
        for (size_t i = 0; i < MEMBERS; i++)
            columns[members[i].column] =
                (struct output_column){.name = members[i].name, .title = members[i].name};
        return output_stream(output, event,
                             &(struct output_view){.columns = columns, .columns_count = MEMBERS});
    }
    for (size_t i = 0; i < MEMBERS; i++) {
        if (!is_redundant(output, event, members[i].name))
            print_member(event, members[i].lead, members[i].name);
    }
    (void)putchar('\n');
    (void)fflush(stdout);
    return true;
}
