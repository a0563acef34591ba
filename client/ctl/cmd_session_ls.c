#include "client/ctl/cmd_session_ls.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "client/ctl/cmd_session.h"
#include "client/ctl/coverage.h"
#include "client/ctl/session_stats.h"
#include "client/ctl/trace_rows.h"
#include "client/ctl/values.h"
#include "client/weft_control.h"

/* A node refuses a page while the session's rate limit is reached, or its queues are full. */
enum { PAGE_TRIES = 8, PAGE_PAUSE_MS = 250 };

enum { SESSIONS_LIMIT = 100 };

/* Shown without --keys. */
static const char keys_otherwise[] = CTL_DEFAULT_KEYS;

/* Returns the text that a listing is sorted by. */
static const char *sort_text(const cJSON *entry, const char *key)
{
    const struct session_stat *stat = session_stats_find(key);
    if (stat != NULL)
        return trace_rows_text(entry, stat->column.name);
    bool is_own = strcmp(key, "id") == 0 || strcmp(key, "state") == 0 || strcmp(key, "node") == 0;
    const cJSON *holder = is_own ? entry : cJSON_GetObjectItemCaseSensitive(entry, "properties");
    const cJSON *cell = cJSON_GetObjectItemCaseSensitive(holder, key);
    return cJSON_IsString(cell) ? cell->valuestring : "";
}

struct sortable {
    double metric; /* 0 unless sorted by one */
    const char *text;
    size_t order; /* the original order, for equal keys */
    cJSON *entry;
    bool is_descending; /* by text */
};

static int compare_sessions(const void *left, const void *right)
{
    const struct sortable *a = left, *b = right;
    int by_text = a->is_descending ? strcmp(b->text, a->text) : strcmp(a->text, b->text);
    int order = a->metric == b->metric ? by_text : a->metric < b->metric ? 1 : -1;
    if (order != 0)
        return order;
    return a->order < b->order ? -1 : a->order > b->order;
}

/* Returns the session's queue lag or numeric statistic if that is the sort key,
 * else 0. A disconnected session does not count as slow. */
static double sort_metric(const cJSON *entry, const char *key)
{
    const struct session_stat *stat = session_stats_find(key);
    if (stat != NULL)
        return trace_rows_number(entry, stat->column.name);
    const cJSON *lag = cJSON_GetObjectItemCaseSensitive(entry, "lag_ms");
    const cJSON *state = cJSON_GetObjectItemCaseSensitive(entry, "state");
    bool is_active = cJSON_IsString(state) && strcmp(state->valuestring, "active") == 0;
    return strcmp(key, "$Lag") == 0 && lag != NULL && is_active ? lag->valuedouble : 0;
}

/* Sorts the entries by the key, unless it is NULL, and keeps the first `limit`. $Lag and the
 * statistics sort in descending order, as on the nodes. */
static void sort_and_truncate(cJSON *entries, const char *key, size_t limit)
{
    size_t count = (size_t)cJSON_GetArraySize(entries);
    struct sortable *list = key == NULL ? NULL : calloc(count + 1, sizeof *list);
    if (list != NULL) {
        for (size_t i = 0; i < count; i++) {
            cJSON *entry = cJSON_DetachItemFromArray(entries, 0);
            list[i] = (struct sortable){sort_metric(entry, key), sort_text(entry, key), i, entry,
                                        session_stats_find(key) != NULL};
        }
        qsort(list, count, sizeof *list, compare_sessions);
        for (size_t i = 0; i < count; i++)
            cJSON_AddItemToArray(entries, list[i].entry);
        free(list);
    }
    cJSON *beyond = cJSON_GetArrayItem(entries, limit > INT32_MAX ? INT32_MAX : (int)limit);
    while (beyond != NULL) {
        cJSON *next = beyond->next;
        cJSON_Delete(cJSON_DetachItemViaPointer(entries, beyond));
        beyond = next;
    }
}

static const struct output_column session_columns[] = {
    {"id", "ID", NULL, OUTPUT_TEXT, false},
    {"state", "STATE", NULL, OUTPUT_STATE, false},
    {"node", "NODE", NULL, OUTPUT_TEXT, false},
    {"conflate", "CONFLATE", NULL, OUTPUT_YES, true},
    {"queue_messages", "QUEUE", NULL, OUTPUT_NUMBER, true},
    {"queue_bytes", "BYTES", NULL, OUTPUT_NUMBER, true},
    {"conflated_total", "MERGED", NULL, OUTPUT_NUMBER, true},
    {"lag_ms", "LAG", NULL, OUTPUT_MS, true},
};

/* The table's columns: one for each key, or for *F and *U one for each property that a session
 * has. */
struct columns {
    struct output_column list[OUTPUT_COLUMNS_MAX];
    size_t count;
    char *keys; /* split at commas; the columns point into it */
};

static void add_column(struct columns *columns, const char *key, bool is_wide)
{
    for (size_t i = 0; i < columns->count; i++)
        if (columns->list[i].inside != NULL && strcmp(columns->list[i].name, key) == 0)
            return;
    if (columns->count < OUTPUT_COLUMNS_MAX)
        columns->list[columns->count++] =
            (struct output_column){key, key, "properties", OUTPUT_TEXT, is_wide};
}

static void add_stat_column(struct columns *columns, const struct session_stat *stat, bool is_wide)
{
    for (size_t i = 0; i < columns->count; i++) {
        struct output_column *column = &columns->list[i];
        if (column->inside == NULL && strcmp(column->name, stat->column.name) == 0) {
            column->is_wide &= is_wide;
            return;
        }
    }
    if (columns->count == OUTPUT_COLUMNS_MAX)
        return;
    columns->list[columns->count] = stat->column;
    columns->list[columns->count++].is_wide = is_wide;
}

static void add_found_columns(struct columns *columns, const cJSON *entries, bool are_fixed)
{
    for (const cJSON *entry = entries->child; entry != NULL; entry = entry->next) {
        const cJSON *properties = cJSON_GetObjectItemCaseSensitive(entry, "properties");
        for (const cJSON *cell = properties->child; cell != NULL; cell = cell->next)
            if ((cell->string[0] == '$') == are_fixed)
                add_column(columns, cell->string, false);
    }
}

/* Adds the sessions' peak rates, if they have rate limits. */
static void add_peaks(struct columns *columns, const cJSON *entries)
{
    const cJSON *entry = entries->child;
    while (entry != NULL && !cJSON_HasObjectItem(entry, "peak_kib"))
        entry = entry->next;
    if (entry == NULL || columns->count + 2 > OUTPUT_COLUMNS_MAX)
        return;
    add_stat_column(columns, session_stats_find("$Calls"), true);
    columns->list[columns->count++] =
        (struct output_column){"peak_kib", "KIB/S", NULL, OUTPUT_NUMBER, true};
}

/* Adds the optional columns, and returns how many. */
static size_t add_optional_columns(struct columns *columns, bool shows_name, const char *sort)
{
    size_t before = columns->count;
    if (columns->count + 3 > OUTPUT_COLUMNS_MAX)
        return 0;
    add_stat_column(columns, session_stats_find("$Inbox"), true);
    columns->list[columns->count++] =
        (struct output_column){"expiry_ms", "EXPIRY", NULL, OUTPUT_TTL, true};
    if (shows_name)
        add_column(columns, "$Name", false);
    const struct session_stat *stat;
    for (size_t i = 0; (stat = session_stats_at(i)) != NULL; i++)
        add_stat_column(columns, stat, stat != session_stats_find(sort));
    return columns->count - before;
}

static bool fill_columns(struct columns *columns, const char *keys, const cJSON *entries)
{
    bool is_wide = keys == NULL;
    bool is_for_people = isatty(STDOUT_FILENO); /* scripts may count the columns of a table */
    columns->keys = strdup(keys == NULL ? keys_otherwise : keys);
    if (columns->keys == NULL)
        return false;
    memcpy(columns->list, session_columns, sizeof session_columns);
    columns->count = sizeof session_columns / sizeof session_columns[0];
    char *rest = NULL;
    for (char *key = strtok_r(columns->keys, ",", &rest); key != NULL;
         key = strtok_r(NULL, ",", &rest)) {
        const struct session_stat *stat = session_stats_find(key);
        if (stat != NULL)
            add_stat_column(columns, stat, false);
        else if (strcmp(key, "*F") == 0 || strcmp(key, "*U") == 0)
            add_found_columns(columns, entries, key[1] == 'F');
        else
            add_column(columns, key, is_wide && !(is_for_people && strcmp(key, "$Principal") == 0));
    }
    add_peaks(columns, entries);
    return true;
}

/* Returns the keys to request (caller frees): those shown and the sort key. */
static char *keys_to_request(const char *keys, const char *sort)
{
    char *joined = NULL;
    if (keys == NULL)
        keys = CTL_DEFAULT_KEYS ",$Name";
    bool is_property = sort != NULL && strcmp(sort, "id") != 0 && strcmp(sort, "state") != 0 &&
                       strcmp(sort, "node") != 0;
    int bytes =
        is_property ? asprintf(&joined, "%s,%s", keys, sort) : asprintf(&joined, "%s", keys);
    return bytes < 0 ? NULL : joined;
}

/* Returns the property that nodes sort by; NULL if they can't sort by it. */
static const char *order_of(const char *sort)
{
    if (sort == NULL || strcmp(sort, "state") == 0)
        return NULL;
    if (strcmp(sort, "id") == 0)
        return "$SessionId";
    return strcmp(sort, "node") == 0 ? "$ServerName" : sort;
}

struct listing {
    const char *filter, *sort;
    char *keys;
    uint64_t limit, total;
    uint64_t fetched; /* including the entries that were written or sorted out */
    cJSON *document, *entries;
    int code;
};

static uint64_t add_entries(cJSON *entries, const struct weft_result *result)
{
    struct weft_rows answers = result->nodes;
    struct weft_node_answer answer;
    struct weft_session_row row;
    uint64_t count = 0;
    while (weft_next_node(&answers, &answer)) {
        for (struct weft_rows at = answer.rows;
             answer.error == WEFT_OK && weft_next_session(&answer.rows, &row); at = answer.rows) {
            cJSON *entry = values_add_row(entries);
            cmd_session_fill(entry, &row, at);
            session_stats_fill(entry, at);
            count++;
        }
    }
    return count;
}

/* Starts the document with the first result. Returns whether that had room for all rows. */
static bool start_listing(struct listing *listing, const struct weft_result *result,
                          uint32_t requested)
{
    struct weft_rows answers = result->nodes;
    struct weft_node_answer answer;
    uint64_t expected = 0;
    cJSON *nodes = cJSON_CreateArray();
    while (weft_next_node(&answers, &answer)) {
        cJSON_AddNumberToObject(coverage_add_node(nodes, &answer), "total", answer.total);
        listing->total += answer.total;
        if (answer.error == WEFT_OK)
            expected += answer.total < requested ? answer.total : requested;
    }
    listing->document = cJSON_CreateObject();
    listing->entries = cJSON_AddArrayToObject(listing->document, "sessions");
    listing->fetched = add_entries(listing->entries, result);
    cJSON_AddNumberToObject(listing->document, "shown", 0);
    cJSON_AddNumberToObject(listing->document, "total", (double)listing->total);
    coverage_add(listing->document, result, nodes);
    listing->code = coverage_check(result);
    return listing->fetched >= expected ||
           (listing->sort == NULL && listing->fetched >= listing->limit);
}

static void mark_partial(struct listing *listing)
{
    listing->code = EXIT_PARTIAL;
    cJSON_ReplaceItemInObjectCaseSensitive(listing->document, "complete", cJSON_CreateFalse());
}

static const struct weft_result *request_page(struct ctl *ctl, const struct listing *listing,
                                              struct weft_session_id after, uint32_t limit)
{
    for (int i = 1;; i++) {
        const struct weft_result *result = weft_list_sessions_after_wait(
            ctl->client, listing->filter, listing->keys, after, limit, ctl->timeout_ms);
        if (result->error != WEFT_LIMIT_REACHED || i == PAGE_TRIES)
            return result;
        (void)weft_run(ctl->client, PAGE_PAUSE_MS + (int)weft_retry_after_ms(ctl->client));
    }
}

/* Replaces the entries by those of all pages. Unsorted JSON lines are written page by page, so that
 * they need little memory. Returns false if out of memory. */
static bool fetch_pages(struct ctl *ctl, struct listing *listing)
{
    const struct output_view view = {.list = "sessions"};
    const bool is_streamed = listing->sort == NULL && ctl->output.format == OUTPUT_JSONL;
    struct weft_session_id after = {0};
    uint64_t wanted = listing->sort == NULL ? listing->limit : UINT32_MAX, fetched = 0;
    do {
        const struct weft_result *page =
            request_page(ctl, listing, after, (uint32_t)(wanted - fetched));
        if (page->error != WEFT_OK) {
            output_error_note(
                "LIMIT_REACHED",
                "only %llu of %llu sessions were fetched: %s returned %s for the next page",
                (unsigned long long)listing->fetched, (unsigned long long)listing->total,
                weft_node(ctl->client), weft_error_name(page->error));
            mark_partial(listing);
            break;
        }
        if (fetched == 0)
            sort_and_truncate(listing->entries, NULL, 0);
        fetched += add_entries(listing->entries, page);
        listing->fetched = fetched;
        after = page->session;
        if (listing->code == EXIT_COMPLETE && coverage_check(page) != EXIT_COMPLETE)
            mark_partial(listing);
        if (is_streamed && !output_write(&ctl->output, listing->document, &view))
            return false;
        if (is_streamed || fetched > listing->limit)
            sort_and_truncate(listing->entries, listing->sort, is_streamed ? 0 : listing->limit);
    } while ((after.instance != 0 || after.serial != 0) && fetched < wanted);
    return true;
}

static bool write_sessions(struct ctl *ctl, const struct listing *listing)
{
    char footer[64];
    sort_and_truncate(listing->entries, listing->sort, listing->limit);
    int shown = cJSON_GetArraySize(listing->entries);
    cJSON_ReplaceItemInObjectCaseSensitive(listing->document, "shown", cJSON_CreateNumber(shown));
    (void)snprintf(footer, sizeof footer, "%d of %llu sessions", shown,
                   (unsigned long long)listing->total);
    struct columns columns = {.count = 0};
    struct output_view view = {.list = "sessions", .footer = footer};
    bool is_written = fill_columns(&columns, ctl_flag(ctl, FLAG_KEYS), listing->entries);
    view.optional_count =
        add_optional_columns(&columns, ctl_flag(ctl, FLAG_KEYS) == NULL, listing->sort);
    view.columns = columns.list;
    view.columns_count = columns.count;
    is_written = is_written && output_write(&ctl->output, listing->document, &view);
    free(columns.keys);
    return is_written;
}

/* The first request is not for a page, because it lets the nodes sort. Pages follow only if the
 * rows did not fit into its result. */
static int list_sessions(struct ctl *ctl, struct listing *listing)
{
    const char *order = order_of(listing->sort);
    /* Each node sends its first ones. If nodes can't sort by the key, each sends all. */
    uint32_t requested =
        listing->sort == NULL || order != NULL ? (uint32_t)listing->limit : UINT32_MAX;
    const struct weft_result *result = weft_list_sessions_wait(
        ctl->client, listing->filter, listing->keys, order, requested, ctl->timeout_ms);
    if (result->error != WEFT_OK)
        return output_error_result(result);
    bool is_nothing = listing->filter != NULL && result->total == 0;
    bool is_whole = start_listing(listing, result, requested);
    coverage_report_lost(ctl, listing->document);
    if (listing->entries == NULL || (!is_whole && !fetch_pages(ctl, listing)) ||
        !write_sessions(ctl, listing))
        return output_error_report("INTERNAL", "out of memory");
    return listing->code == EXIT_COMPLETE && is_nothing ? coverage_report_empty(ctl)
                                                        : listing->code;
}

int cmd_session_ls(struct ctl *ctl)
{
    struct listing listing = {.filter = ctl_flag(ctl, FLAG_FILTER),
                              .sort = ctl_flag(ctl, FLAG_SORT)};
    if (!ctl_limit(ctl, SESSIONS_LIMIT, &listing.limit))
        return EXIT_USAGE;
    int code = ctl_connect(ctl);
    if (code != EXIT_COMPLETE)
        return code;
    listing.keys = keys_to_request(ctl_flag(ctl, FLAG_KEYS), listing.sort);
    code = list_sessions(ctl, &listing);
    cJSON_Delete(listing.document);
    free(listing.keys);
    return code;
}
