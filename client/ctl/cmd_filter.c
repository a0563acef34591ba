/* cmd_filter.c - uses the nodes' parser and evaluator (mesh/filter), so that results and error
 * columns are the same. Nothing is printed until the whole file has been read, because a script
 * must not act on a partial list. */
#include "client/ctl/cmd_filter.h"

#include <cjson/cJSON.h>
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "client/ctl/values.h"
#include "common/text_file.h"
#include "mesh/filter/advice.h"

#define MEMORY_MAX (UINT64_C(64) << 20) /* far more than the largest filter takes */

struct evaluator {
    struct memory memory;
    struct filter_engine *engine;
    struct filter *filter;
    struct subject *subject; /* of the line that is being read */
    size_t subject_bytes;
};

static int report_diagnostics(const struct diagnostics *errors)
{
    struct output_diagnostic diagnostics[DIAGNOSTICS_MAX];
    for (uint32_t i = 0; i < errors->count; i++) {
        const struct diagnostic *item = &errors->items[i];
        diagnostics[i] = (struct output_diagnostic){
            .text = {item->message.text, item->message.bytes},
            .line = item->line,
            .column = item->column,
        };
    }
    return output_error_diagnostics("INVALID_FILTER", diagnostics, errors->count);
}

static void evaluator_clear(struct evaluator *evaluator)
{
    filter_destroy(&evaluator->filter);
    filter_engine_destroy(&evaluator->engine);
    free(evaluator->subject);
    evaluator->subject = NULL;
}

static enum error evaluator_parse(struct evaluator *evaluator, const char *text,
                                  struct diagnostics *errors)
{
    *evaluator = (struct evaluator){.memory = {.limit = {[MEMORY_TABLES] = MEMORY_MAX}}};
    evaluator->engine = filter_engine_new(&evaluator->memory);
    if (evaluator->engine == NULL)
        return ERROR_LIMIT_REACHED;
    return filter_parse(evaluator->engine, span_text(text), &evaluator->filter, errors);
}

static void write_warnings(const char *text)
{
    struct diagnostics warnings;
    advice_list_warnings(span_text(text), &warnings);
    for (uint32_t i = 0; i < warnings.count; i++) {
        const struct diagnostic *item = &warnings.items[i];
        output_error_note("warning", "%u:%u: %.*s", item->line, item->column,
                          (int)item->message.bytes, item->message.text);
    }
}

int cmd_filter_advise(const char *text, bool is_change)
{
    struct evaluator evaluator;
    struct diagnostics errors;
    enum error error = evaluator_parse(&evaluator, text, &errors);
    evaluator_clear(&evaluator);
    if (error != ERROR_OK)
        return EXIT_COMPLETE; /* the node decides, because it may run a later release */
    if (is_change && advice_find_negated_typo(span_text(text), &errors))
        return report_diagnostics(&errors);
    write_warnings(text);
    return EXIT_COMPLETE;
}

/* Parses the run's filter. Returns EXIT_COMPLETE, or EXIT_ERROR with the reason reported. */
static int evaluator_init(struct evaluator *evaluator, const struct ctl *ctl)
{
    struct diagnostics errors;
    enum error error = evaluator_parse(evaluator, ctl->words[0], &errors);
    if (error == ERROR_OK) {
        write_warnings(ctl->words[0]);
        return EXIT_COMPLETE;
    }
    evaluator_clear(evaluator);
    return error == ERROR_INVALID_FILTER ? report_diagnostics(&errors)
                                         : output_error_report("INTERNAL", "out of memory");
}

/* Writes the document, or for a table its lines, and frees it. */
static int write_result(const struct ctl *ctl, cJSON *document, const cJSON *lines)
{
    bool is_written = true;
    const cJSON *line;
    if (!output_is_json(&ctl->output)) {
        cJSON_ArrayForEach(line, lines)
        {
            values_write(stdout, line->valuestring, strlen(line->valuestring));
            (void)fputc('\n', stdout);
        }
    } else {
        const struct output_view view = {.list = NULL};
        is_written = document != NULL && output_write(&ctl->output, document, &view);
    }
    cJSON_Delete(document);
    return is_written ? EXIT_COMPLETE : output_error_report("INTERNAL", "out of memory");
}

int cmd_filter_check(struct ctl *ctl)
{
    struct evaluator evaluator;
    int code = evaluator_init(&evaluator, ctl);
    if (code != EXIT_COMPLETE)
        return code;
    struct span canonical = filter_print(evaluator.filter);
    if (!output_is_json(&ctl->output)) {
        values_write(stdout, (const char *)canonical.data, canonical.bytes);
        (void)fputc('\n', stdout);
    } else {
        cJSON *document = cJSON_CreateObject();
        values_add_text(document, "canonical",
                        (struct weft_text){(const char *)canonical.data, canonical.bytes});
        code = write_result(ctl, document, NULL);
    }
    evaluator_clear(&evaluator);
    return code;
}

static bool has_key(const struct property *properties, size_t count, struct span key)
{
    for (size_t i = 0; i < count; i++) {
        if (span_equal(properties[i].key, key))
            return true;
    }
    return false;
}

/* Returns what is wrong with the object as a session's properties, or NULL. */
static const char *read_properties(const cJSON *object, struct property *properties, size_t *count)
{
    const cJSON *member;
    cJSON_ArrayForEach(member, object)
    {
        struct span key = span_text(member->string);
        if (!cJSON_IsString(member))
            return "every property must be a string";
        if (has_key(properties, *count, key))
            return "duplicate property";
        if (*count == SUBJECT_ENTRIES_MAX)
            return "a session has at most 128 user properties";
        properties[(*count)++] =
            (struct property){.key = key, .value = span_text(member->valuestring)};
    }
    return NULL;
}

/* Reads a line's properties and id. Returns what is wrong with the line, or NULL. */
static const char *read_line(struct evaluator *evaluator, const cJSON *line, const char **id)
{
    struct property properties[SUBJECT_ENTRIES_MAX + 1];
    size_t count = 0;
    const cJSON *inner = cJSON_GetObjectItemCaseSensitive(line, "properties");
    bool is_row = cJSON_IsObject(inner); /* as session ls wrote it */
    const cJSON *name = cJSON_GetObjectItemCaseSensitive(line, is_row ? "id" : "$SessionId");
    if (!cJSON_IsObject(line))
        return "not a JSON object";
    if (!cJSON_IsString(name))
        return is_row ? "\"id\" is missing" : "\"$SessionId\" is missing";
    const char *wrong = read_properties(is_row ? inner : line, properties, &count);
    if (wrong != NULL)
        return wrong;
    *id = name->valuestring;
    if (!has_key(properties, count, subject_key_text(KEY_SESSION_ID)))
        properties[count++] =
            (struct property){.key = subject_key_text(KEY_SESSION_ID), .value = span_text(*id)};
    size_t bytes = subject_measure(properties, count);
    if (bytes == 0)
        return "a key has 1 to 128 bytes, a value at most 4096, and a session at most 128 user "
               "properties";
    if (bytes > evaluator->subject_bytes) {
        free(evaluator->subject);
        evaluator->subject = malloc(bytes);
        evaluator->subject_bytes = evaluator->subject == NULL ? 0 : bytes;
    }
    if (evaluator->subject == NULL)
        return "out of memory";
    subject_write(evaluator->subject, properties, count);
    return NULL;
}

static const char not_json[] =
    "not a JSON object on one line; `weftctl session ls -o jsonl` writes such lines";

/* Adds the line's id if it matches; returns what is wrong with the line, or NULL. */
static const char *match_line(struct evaluator *evaluator, const char *text, size_t bytes,
                              cJSON *ids)
{
    const char *id = NULL, *end = NULL;
    if (!span_is_text(span_of(text, bytes)))
        return "this is not valid UTF-8; save the file as UTF-8";
    cJSON *line = cJSON_ParseWithLengthOpts(text, bytes, &end, false);
    struct filter_budget budget; /* a new one for each line: no node is held up here */
    const char *wrong = line == NULL ? not_json : read_line(evaluator, line, &id);
    if (wrong == NULL && strspn(end, " \t\r\n") != (size_t)(text + bytes - end))
        wrong = "unexpected text after the object; put each session on its own line";
    if (wrong == NULL) {
        filter_budget_start(&budget, evaluator->engine);
        if (filter_matches(evaluator->filter, evaluator->subject, &budget))
            cJSON_AddItemToArray(ids, cJSON_CreateString(id));
        if (budget.is_spent)
            wrong = "the filter's regular expressions are too expensive for this session";
    }
    cJSON_Delete(line);
    return wrong;
}

/* Reads all lines, and skips blank ones. Returns the exit code. */
static int match_lines(struct evaluator *evaluator, FILE *file, const char *name, cJSON *ids,
                       uint64_t *read)
{
    char *text = NULL;
    size_t room = 0;
    uint64_t number = 0;
    int code = EXIT_COMPLETE;
    while (code == EXIT_COMPLETE) {
        ssize_t bytes = getline(&text, &room, file);
        if (bytes < 0)
            break;
        const char *encoding = NULL;
        size_t mark = number++ == 0 ? text_file_bom_bytes(text, (size_t)bytes, &encoding) : 0;
        if (encoding != NULL) {
            code = output_error_report("INVALID_ARGUMENT", "%s %s", name, encoding);
            break;
        }
        if (strspn(text + mark, " \t\r\n") == (size_t)bytes - mark)
            continue;
        const char *wrong = match_line(evaluator, text + mark, (size_t)bytes - mark, ids);
        (*read)++;
        if (wrong != NULL)
            code = output_error_report("INVALID_ARGUMENT", "%s:%llu: %s", name,
                                       (unsigned long long)number, wrong);
    }
    if (code == EXIT_COMPLETE && ferror(file))
        code = output_error_report("INVALID_ARGUMENT", "%s: %s", name, strerror(errno));
    free(text);
    return code;
}

static int match_file(struct evaluator *evaluator, const char *name, cJSON *ids, uint64_t *read)
{
    bool is_input = strcmp(name, "-") == 0;
    FILE *file = is_input ? stdin : fopen(name, "re");
    if (file == NULL)
        return output_error_report("INVALID_ARGUMENT", "%s: %s", name, strerror(errno));
    int code = match_lines(evaluator, file, is_input ? "standard input" : name, ids, read);
    if (!is_input)
        (void)fclose(file);
    return code;
}

int cmd_filter_match(struct ctl *ctl)
{
    struct evaluator evaluator;
    const char *name = ctl_flag(ctl, FLAG_SESSIONS);
    uint64_t read = 0;
    if (name == NULL)
        return output_error_usage("filter match needs --sessions FILE, with one session per line");
    int code = evaluator_init(&evaluator, ctl);
    if (code != EXIT_COMPLETE)
        return code;
    cJSON *document = cJSON_CreateObject();
    cJSON *ids = cJSON_AddArrayToObject(document, "ids");
    code = match_file(&evaluator, name, ids, &read);
    evaluator_clear(&evaluator);
    if (code != EXIT_COMPLETE) {
        cJSON_Delete(document);
        return code;
    }
    cJSON_AddNumberToObject(document, "read", (double)read);
    bool is_empty = cJSON_GetArraySize(ids) == 0;
    code = write_result(ctl, document, ids);
    return code == EXIT_COMPLETE && is_empty ? EXIT_NOTHING : code;
}
