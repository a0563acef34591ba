#include "client/ctl/cmd_config.h"

#include <cjson/cJSON.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "client/ctl/config_exchange.h"
#include "client/ctl/values.h"
#include "client/weft_nodes.h"
#include "common/keystore.h"
#include "common/password_line.h"
#include "common/text_file.h"
#include "mesh/shared_config/shared_text.h"
#include "mesh/shared_config/shared_versions.h"
#include "proto/shared.h"

enum {
    FILE_BYTES_MAX = 1 << 20
}; /* far more than a node takes, so that the node names its limit */

/* ---- config pull ---- */

/* Writes a text as it is into a file; on a terminal, control characters are escaped. */
static void write_plain(const char *text)
{
    if (isatty(STDOUT_FILENO) == 0) {
        (void)fputs(text, stdout);
        return;
    }
    while (*text != '\0') {
        size_t bytes = strcspn(text, "\n");
        char *line = strndup(text, bytes);
        values_show(stdout, line == NULL ? "" : line);
        (void)fputc('\n', stdout);
        free(line);
        text += bytes + (text[bytes] == '\n');
    }
}

/* Makes the document: the versions, the text, and its lines one by one. */
static cJSON *document_of(const struct config_pulled *pulled, const char *text)
{
    char printed[SHARED_VERSION_PRINTED_BYTES];
    cJSON *document = cJSON_CreateObject();
    cJSON *versions = cJSON_AddArrayToObject(document, "versions");
    for (size_t i = 0; i < pulled->count; i++)
        cJSON_AddItemToArray(versions, cJSON_CreateString(shared_versions_print(
                                           pulled->configs[i].version, printed)));
    cJSON *lines = cJSON_AddArrayToObject(document, "lines");
    struct span rest = span_text(text);
    struct shared_line line = {.number = 0};
    while (shared_text_next(&rest, &line)) {
        cJSON *entry = line.kind == SHARED_LINE_NOTHING ? NULL : cJSON_CreateObject();
        if (entry == NULL)
            continue;
        values_add_text(entry, "line",
                        (struct weft_text){(const char *)line.whole.data, line.whole.bytes});
        cJSON_AddItemToArray(lines, entry);
    }
    values_add_text(document, "text", values_text(text));
    return document;
}

static int write_pulled(const struct ctl *ctl, const struct config_pulled *pulled)
{
    static const struct output_column columns[] = {{"line", "LINE", NULL, OUTPUT_TEXT, false}};
    static const struct output_view view = {
        .list = "lines", .columns = columns, .columns_count = 1};
    char *text = config_text_join(pulled->configs, pulled->count);
    int code = EXIT_COMPLETE;
    if (text == NULL)
        return output_error_report("INTERNAL", "out of memory");
    if (ctl->output.format == OUTPUT_TABLE || ctl->output.format == OUTPUT_WIDE)
        write_plain(text);
    else
        code = output_finish(&ctl->output, document_of(pulled, text), &view);
    free(text);
    return code;
}

/* Connects, and gets all current versions as config_exchange_pull_current does. */
static int pull_all(struct ctl *ctl, struct config_pulled *pulled)
{
    int code = ctl_connect(ctl);
    return code == EXIT_COMPLETE ? config_exchange_pull_current(ctl, true, pulled) : code;
}

int cmd_config_pull(struct ctl *ctl)
{
    struct config_pulled pulled;
    int code = pull_all(ctl, &pulled);
    if (code != EXIT_COMPLETE)
        return code;
    if (pulled.count == 0)
        output_error_note("NOTE", "there is no shared configuration yet: each node uses its local "
                                  "files. `weftctl config import` creates one from them");
    if (pulled.count > 1)
        output_error_note("CONFLICT",
                          "%zu versions conflict, and only what all of them grant applies. Lines "
                          "marked with ! differ: keep the correct ones, remove the mark, then push",
                          pulled.count);
    code = write_pulled(ctl, &pulled);
    config_exchange_clear(&pulled);
    return code;
}

/* ---- config push ---- */

/* Returns the first line that is not UTF-8, from 1; 0: there is none. */
static uint32_t find_invalid_utf8(const char *text)
{
    struct span rest = span_text(text);
    struct shared_line line = {.number = 0};
    while (shared_text_next(&rest, &line))
        if (!span_is_text(line.whole))
            return line.number;
    return 0;
}

/* Reads and normalizes a file, or standard input for `-`. Returns NULL after reporting the
 * error. */
static char *read_normalized(const char *path)
{
    struct text_file file;
    char errmsg[TEXT_FILE_ERRMSG_BYTES];
    bool is_input = strcmp(path, "-") == 0;
    if (!(is_input ? text_file_read(STDIN_FILENO, "standard input", FILE_BYTES_MAX, &file, errmsg)
                   : text_file_load(path, FILE_BYTES_MAX, &file, errmsg))) {
        (void)output_error_usage("%s", errmsg);
        return NULL;
    }
    char *text = config_text_normalize((struct weft_text){file.text, file.bytes});
    text_file_clear(&file);
    uint32_t foreign = text == NULL ? 0 : find_invalid_utf8(text);
    if (text == NULL)
        (void)output_error_report("INTERNAL", "out of memory");
    if (foreign == 0)
        return text;
    (void)output_error_usage("%s:%u: this is not valid UTF-8; save the file as UTF-8",
                             is_input ? "standard input" : path, foreign);
    free(text);
    return NULL;
}

/* Checks what the node cannot: that conflicts are resolved, which versions the text replaces, and
 * that it is not accidentally empty, like the output of a failed program. */
static int check_base(const char *file, const char *text, const struct config_base *base,
                      bool is_forced)
{
    if (base->line == 0 && text[strspn(text, "\n")] == '\0')
        return output_error_usage("%s is empty and would clear the shared configuration. To do "
                                  "that, put a comment in it: # nothing is shared",
                                  file);
    uint32_t mark = config_text_find_mark(text);
    mark += mark > 0 && base->line > 0 && mark >= base->line;
    if (mark > 0)
        return output_error_report(
            "INVALID_ARGUMENT",
            "%s:%u: unresolved conflict mark: remove the mark, or remove the line", file, mark);
    if (base->line == 0 && !is_forced)
        return output_error_usage("%s does not state which version it replaces: start from "
                                  "`weftctl config pull`, or replace any version with --force",
                                  file);
    return EXIT_COMPLETE;
}

/* Replaces the current versions unconditionally, including concurrent pushes. */
static int push_forced(struct ctl *ctl, const struct config_change *wanted)
{
    struct config_base any = *wanted->base;
    struct config_change change = *wanted;
    int code = -1;
    change.base = &any;
    for (int i = 1; code < 0; i++) {
        struct config_pulled pulled;
        code = config_exchange_pull_current(ctl, false, &pulled);
        if (code != EXIT_COMPLETE)
            return code;
        any.count = weft_config_versions(ctl->client, any.versions);
        config_exchange_clear(&pulled);
        code = config_exchange_push_text(ctl, &change, i < CONFIG_TRIES);
    }
    return code;
}

int cmd_config_push(struct ctl *ctl)
{
    const char *file = strcmp(ctl->words[0], "-") == 0 ? "standard input" : ctl->words[0];
    bool is_forced = ctl_flag(ctl, FLAG_FORCE) != NULL;
    struct config_base base;
    char *text = read_normalized(ctl->words[0]);
    if (text == NULL)
        return EXIT_USAGE;
    int code = EXIT_COMPLETE;
    if (!config_text_take_base(text, &base) && !is_forced)
        code = output_error_usage(
            "%s:%u: expected `# version V`, as `weftctl config pull` writes it", file, base.line);
    if (code == EXIT_COMPLETE)
        code = check_base(file, text, &base, is_forced);
    if (code == EXIT_COMPLETE)
        code = ctl_connect(ctl);
    if (code == EXIT_COMPLETE)
        code = config_exchange_check_deletions(ctl, text);
    struct config_change change = {.text = text, .base = &base, .file = file};
    if (code == EXIT_COMPLETE)
        code =
            is_forced ? push_forced(ctl, &change) : config_exchange_push_text(ctl, &change, false);
    free(text);
    return code;
}

/* ---- config set ---- */

static bool sets_password(const struct shared_line *line)
{
    return line->kind == SHARED_LINE_USER && line->proof.bytes > 0 &&
           !span_equal(line->proof, span_text("=")) &&
           !span_equal(line->proof, span_text(SHARED_TEXT_DELETED));
}

/* Checks a line's beginning, and that no hash was on the command line, where other users of the
 * machine can read it. */
static int check_lines(const char *text, bool is_input)
{
    struct span rest = span_text(text);
    struct shared_line line = {.number = 0};
    bool is_present = false;
    while (shared_text_next(&rest, &line)) {
        if (line.kind == SHARED_LINE_NOTHING) {
            struct span words = line.whole;
            is_present = is_present || span_equal(shared_text_word(&words), span_text("#+"));
            continue;
        }
        if (line.kind == SHARED_LINE_UNKNOWN || line.name.bytes == 0)
            return output_error_usage("a line must be `role NAME ..`, `user NAME ..` or `key KEY "
                                      "..`; see `weftctl config set --help`");
        if (!is_input && sets_password(&line)) {
            /* Unless they follow a hash, the other words may belong to a password. */
            struct span roles =
                line.proof.data[0] == '$' && line.rest.bytes > 0 ? line.rest : span_text("ROLE,..");
            return output_error_usage(
                "the user's name must be followed by = to keep the password. Pass a new one on "
                "standard input, with all of the user's roles: "
                "(printf 'user '; weftctl passwd %.*s --role %.*s) | weftctl config set -",
                (int)line.name.bytes, line.name.data, (int)roles.bytes, roles.data);
        }
        is_present = true;
    }
    return is_present ? EXIT_COMPLETE
                      : output_error_usage("config set needs a line, such as 'user ada'");
}

/* Joins the words of the command line by spaces, as nodes get them. Returns NULL if out of
 * memory. */
static char *join_words(const struct ctl *ctl)
{
    char *line = NULL, *normalized = NULL;
    size_t bytes = 0;
    FILE *out = open_memstream(&line, &bytes);
    if (out == NULL)
        return NULL;
    for (size_t i = 0; i < ctl->words_count; i++)
        (void)fprintf(out, "%s%s", i > 0 ? " " : "", ctl->words[i]);
    if (fclose(out) == 0)
        normalized = config_text_normalize(values_text(line));
    free(line);
    return normalized;
}

/* Warns of each user whose new password came without the roles that the old text had. */
static void warn_lost_roles(const char *old, const char *lines)
{
    struct shared_line line = {.number = 0}, was = {.number = 0};
    for (struct span rest = span_text(lines); shared_text_next(&rest, &line);) {
        struct span before = span_text(sets_password(&line) && line.rest.bytes == 0 ? old : "");
        while (shared_text_next(&before, &was)) {
            if (was.kind == line.kind && span_equal(was.name, line.name) && was.rest.bytes > 0)
                output_error_note("NOTE",
                                  "the new line has no roles; to restore the user's previous ones, "
                                  "run: weftctl config set '%.*s'",
                                  (int)was.whole.bytes, was.whole.data);
        }
    }
}

int cmd_config_set_lines(struct ctl *ctl, const char *lines)
{
    int code = -1;
    for (int i = 1; code < 0; i++) {
        struct config_pulled pulled;
        struct config_base base;
        code = config_exchange_pull_current(ctl, false, &pulled);
        if (code != EXIT_COMPLETE)
            return code;
        char *old = config_exchange_copy_highest(&pulled, &base);
        char *text = old == NULL ? NULL : config_text_put(old, lines);
        struct config_change change = {.text = text, .base = &base, .typed = lines};
        code = text == NULL ? output_error_report("INTERNAL", "out of memory")
                            : config_exchange_push_text(ctl, &change, i < CONFIG_TRIES);
        if (code == EXIT_COMPLETE || code == EXIT_PARTIAL)
            warn_lost_roles(old, lines);
        free(text);
        free(old);
        config_exchange_clear(&pulled);
    }
    return code;
}

int cmd_config_set(struct ctl *ctl)
{
    bool is_input = ctl->words_count == 1 && strcmp(ctl->words[0], "-") == 0;
    char *lines = is_input ? read_normalized("-") : join_words(ctl);
    if (lines == NULL)
        return is_input ? EXIT_USAGE : output_error_report("INTERNAL", "out of memory");
    int code = check_lines(lines, is_input);
    if (code == EXIT_COMPLETE)
        code = ctl_connect(ctl);
    if (code == EXIT_COMPLETE)
        code = cmd_config_set_lines(ctl, lines);
    free(lines);
    return code;
}

/* ---- config log ---- */

/* Takes the newest change that is left in any of the current versions. Changes from before they
 * parted are in all of them, and are taken once. Returns false at the end. */
static bool next_change(struct config_pulled *pulled, struct weft_config_change_row *newest)
{
    struct weft_config_change_row row;
    bool is_present = false;
    for (size_t i = 0; i < pulled->count; i++) {
        struct weft_rows rows = pulled->configs[i].changes;
        if (weft_next_config_change(&rows, &row) &&
            (!is_present || row.version > newest->version)) {
            *newest = row;
            is_present = true;
        }
    }
    for (size_t i = 0; i < pulled->count; i++) {
        struct weft_rows rows = pulled->configs[i].changes;
        if (weft_next_config_change(&rows, &row) && row.version == newest->version)
            pulled->configs[i].changes = rows;
    }
    return is_present;
}

static void add_change(cJSON *changes, const struct weft_config_change_row *row)
{
    char printed[SHARED_VERSION_PRINTED_BYTES];
    cJSON *entry = cJSON_CreateObject();
    cJSON_AddStringToObject(entry, "version", shared_versions_print(row->version, printed));
    values_add_time(entry, "time", row->at_ms);
    values_add_text(entry, "principal", row->principal);
    values_add_text(entry, "node", row->node);
    values_add_text(entry, "comment", row->comment);
    char *change = calloc(1, row->lines.bytes + 1);
    if (change != NULL)
        (void)shared_text_diff_join(span_of(row->lines.data, row->lines.bytes), change);
    values_add_text(entry, "change", values_text(change == NULL ? "" : change));
    free(change);
    cJSON_AddItemToArray(changes, entry);
}

int cmd_config_log(struct ctl *ctl)
{
    static const struct output_column columns[] = {
        {"version", "VERSION", NULL, OUTPUT_TEXT, false},
        {"time", "TIME", NULL, OUTPUT_TEXT, false},
        {"principal", "BY", NULL, OUTPUT_TEXT, false},
        {"node", "NODE", NULL, OUTPUT_TEXT, false},
        {"comment", "COMMENT", NULL, OUTPUT_TEXT, false},
        {"change", "CHANGE", NULL, OUTPUT_TEXT, false},
    };
    static const struct output_view view = {
        .list = "changes", .columns = columns, .columns_count = sizeof columns / sizeof columns[0]};
    struct config_pulled pulled;
    int code = pull_all(ctl, &pulled);
    if (code != EXIT_COMPLETE)
        return code;
    cJSON *document = cJSON_CreateObject();
    cJSON *changes = cJSON_AddArrayToObject(document, "changes");
    struct weft_config_change_row row = {0};
    while (next_change(&pulled, &row))
        add_change(changes, &row);
    config_exchange_clear(&pulled);
    return output_finish(&ctl->output, document, &view);
}

/* config import: the node reports its permissions and the paths of its user and key files. The
 * files are read locally, because a node never discloses hashes. Names already in the shared
 * configuration keep their lines, so an import never restores revoked permissions. */

enum { CONFIG_IMPORT_FILE_BYTES_MAX = 32 << 20 }; /* a node reads no larger file of users */

/* A node's settings; "": not set. */
struct settings {
    char *permissions, *users, *clients;
};

static void settings_clear(struct settings *settings)
{
    free(settings->permissions);
    free(settings->users);
    free(settings->clients);
}

/* ---- the node's settings ---- */

/* Keeps a setting that was set, and ends it with a NUL. */
static void copy_setting(char **kept, const struct weft_setting_row *row, const char *name)
{
    bool is_it =
        row->name.bytes == strlen(name) && memcmp(row->name.data, name, row->name.bytes) == 0;
    bool is_default = row->from.bytes == 7 && memcmp(row->from.data, "default", 7) == 0;
    if (is_it && !is_default && row->value.bytes > 0 && *kept == NULL)
        *kept = strndup(row->value.data, row->value.bytes);
}

static int read_settings(struct ctl *ctl, struct settings *settings)
{
    const struct weft_result *result =
        weft_settings_wait(ctl->client, weft_node(ctl->client), ctl->timeout_ms);
    struct weft_rows nodes = result->nodes;
    struct weft_node_answer answer;
    struct weft_setting_row row;
    if (result->error != WEFT_OK)
        return output_error_result(result);
    if (!weft_next_node(&nodes, &answer) || answer.error != WEFT_OK)
        return output_error_report("INTERNAL", "the node did not return its settings");
    while (weft_next_setting(&answer.rows, &row)) {
        copy_setting(&settings->permissions, &row, "permissions");
        copy_setting(&settings->users, &row, "auth.users_file");
        copy_setting(&settings->clients, &row, "curve.clients");
    }
    return EXIT_COMPLETE;
}

/* ---- lines ---- */

/* Writes a role's line. `configure` stays with the node's own files, because only they can give it.
 * So do roles with a space in their name or in a path: a line can't have that. */
static void write_role(FILE *out, const cJSON *role)
{
    const cJSON *entry = NULL;
    bool has_blank = strpbrk(role->string, " \t") != NULL, is_for_operators = false;
    cJSON_ArrayForEach(entry, role)
    {
        has_blank = has_blank || strpbrk(entry->valuestring, " \t") != NULL;
        is_for_operators = is_for_operators || strcmp(entry->valuestring, "configure") == 0;
    }
    if (has_blank) {
        output_error_note("PARTIAL",
                          "the role %s stays in the nodes' local files: it contains a space",
                          role->string);
        return;
    }
    if (is_for_operators && cJSON_GetArraySize(role) == 1)
        return;
    (void)fprintf(out, "role %s", role->string);
    cJSON_ArrayForEach(entry, role)
    {
        if (strcmp(entry->valuestring, "configure") != 0)
            (void)fprintf(out, " %s", entry->valuestring);
    }
    (void)fputc('\n', out);
}

static void write_roles(FILE *out, const char *permissions)
{
    const cJSON *role = NULL;
    cJSON *roles = permissions == NULL ? NULL : cJSON_Parse(permissions);
    unsigned users = 0;
    if (permissions != NULL && roles == NULL)
        output_error_note("PARTIAL",
                          "the permissions stay in the nodes' local files: they exceed 32 KiB");
    cJSON_ArrayForEach(role, roles)
    {
        if (strncmp(role->string, "user ", strlen("user ")) == 0)
            users++;
        else
            write_role(out, role);
    }
    if (users > 0)
        output_error_note("PARTIAL",
                          "the permissions of %u single users stay in the nodes' local files: only "
                          "roles can be shared",
                          users);
    cJSON_Delete(roles);
}

/* Prints a hint if a file that the node names is not readable here. */
static int report_unreadable(const char *errmsg, const char *option)
{
    return output_error_usage("%s. The node uses that path: run this on its machine, in weftd's "
                              "working directory, or specify a copy with %s",
                              errmsg, option);
}

static int write_users(FILE *out, const char *path, bool is_named)
{
    struct text_file file;
    char errmsg[TEXT_FILE_ERRMSG_BYTES];
    if (path == NULL)
        return EXIT_COMPLETE;
    if (!text_file_load(path, CONFIG_IMPORT_FILE_BYTES_MAX, &file, errmsg))
        return is_named ? output_error_usage("%s", errmsg)
                        : report_unreadable(errmsg, "--users FILE");
    char *text = config_text_normalize((struct weft_text){file.text, file.bytes});
    int code = EXIT_COMPLETE;
    unsigned number = 1, local = 0;
    text_file_clear(&file);
    if (text == NULL)
        return output_error_report("INTERNAL", "out of memory");
    for (char *line = text, *next = NULL; code == EXIT_COMPLETE && *line != '\0'; line = next) {
        size_t bytes = strcspn(line, "\n");
        next = line + bytes + (line[bytes] == '\n');
        line[bytes] = '\0';
        char *name, *hash;
        if (*line != '#' && password_line_split(line, &name, &hash))
            local++;
        else if (bytes > 0 && *line != '#' && strchr(line, ' ') == NULL)
            code = output_error_usage("%s:%u: expected PRINCIPAL HASH [ROLE,ROLE..]", path, number);
        else if (bytes > 0 && *line != '#')
            (void)fprintf(out, "user %s\n", line);
        number++;
    }
    if (local > 0)
        output_error_note(
            "PARTIAL",
            "%u users stay in the nodes' local files: lines in mosquitto's form cannot be shared",
            local);
    free(text);
    return code;
}

static int write_keys(FILE *out, const char *folder, bool is_named)
{
    struct keystore store;
    char errmsg[KEYSTORE_ERRMSG_BYTES];
    if (folder == NULL || strcmp(folder, "any") == 0)
        return EXIT_COMPLETE;
    if (!keystore_read_directory(&store, folder, errmsg))
        return is_named ? output_error_usage("%s", errmsg)
                        : report_unreadable(errmsg, "--clients FOLDER");
    for (size_t i = 0; i < store.count; i++)
        (void)fprintf(out, "key %s %s%s%s\n", store.list[i].public_key, store.list[i].name,
                      store.list[i].roles[0] == '\0' ? "" : " ", store.list[i].roles);
    keystore_clear(&store);
    return EXIT_COMPLETE;
}

/* Makes the lines of all files. Returns EXIT_COMPLETE with *lines to free(). */
static int make_lines(const struct ctl *ctl, const struct settings *settings, char **lines)
{
    const char *users = ctl_flag(ctl, FLAG_USERS), *clients = ctl_flag(ctl, FLAG_CLIENTS);
    size_t bytes = 0;
    FILE *out = open_memstream(lines, &bytes);
    if (out == NULL)
        return output_error_report("INTERNAL", "out of memory");
    write_roles(out, settings->permissions);
    int code = write_users(out, users == NULL ? settings->users : users, users != NULL);
    if (code == EXIT_COMPLETE)
        code = write_keys(out, clients == NULL ? settings->clients : clients, clients != NULL);
    if (fclose(out) != 0 && code == EXIT_COMPLETE)
        code = output_error_report("INTERNAL", "out of memory");
    if (code != EXIT_COMPLETE)
        free(*lines);
    return code;
}

/* ---- what would change ---- */

/* Shows on stderr what would be added. Returns false if out of memory. */
static bool show_additions(const char *missing, size_t there)
{
    uint8_t *hidden = malloc(strlen(missing) + 1);
    if (hidden == NULL)
        return false;
    struct span rest = shared_text_hashes_hide(span_text(missing), hidden);
    struct shared_line line = {.number = 0};
    while (shared_text_next(&rest, &line)) {
        char *text = strndup((const char *)line.whole.data, line.whole.bytes);
        if (line.whole.bytes > 0 && text != NULL) {
            (void)fputc('+', stderr);
            values_show(stderr, text);
            (void)fputc('\n', stderr);
        }
        free(text);
    }
    free(hidden);
    if (there > 0)
        (void)fprintf(stderr,
                      "%zu name%s there already, and stay%s as in the shared configuration\n",
                      there, there == 1 ? " is" : "s are", there == 1 ? "s" : "");
    return true;
}

/* Adds the lines whose names are missing, after confirmation on a terminal. */
static int add_lines(struct ctl *ctl, const struct config_pulled *pulled, const char *lines)
{
    struct config_base base;
    char comment[sizeof "import from " + 128];
    size_t there = 0;
    char *old = config_exchange_copy_highest(pulled, &base);
    char *missing = old == NULL ? NULL : config_text_missing(old, lines, &there);
    char *text = missing == NULL ? NULL : config_text_put(old, missing);
    (void)snprintf(comment, sizeof comment, "import from %s", weft_node(ctl->client));
    const struct config_change change = {.text = text, .base = &base, .comment = comment};
    int code = EXIT_COMPLETE;
    if (text == NULL || !show_additions(missing, there))
        code = output_error_report("INTERNAL", "out of memory");
    else if (*missing == '\0')
        (void)fprintf(stderr, "There is nothing to add.\n");
    else if (ctl_flag(ctl, FLAG_DRY_RUN) == NULL)
        code = ctl_needs_confirmation(ctl) && !ctl_confirm()
                   ? EXIT_ERROR
                   : config_exchange_push_text(ctl, &change, false);
    free(old);
    free(missing);
    free(text);
    return code;
}

int cmd_config_import(struct ctl *ctl)
{
    struct settings settings = {NULL, NULL, NULL};
    struct config_pulled pulled;
    char *lines = NULL;
    int code = ctl_connect(ctl);
    if (code == EXIT_COMPLETE)
        code = read_settings(ctl, &settings);
    if (code == EXIT_COMPLETE)
        code = make_lines(ctl, &settings, &lines);
    settings_clear(&settings);
    if (code != EXIT_COMPLETE)
        return code;
    code = config_exchange_pull_current(ctl, true, &pulled);
    if (code == EXIT_COMPLETE) {
        code = pulled.count > 1
                   ? output_error_report("CONFLICT",
                                         "%zu versions conflict: pull, merge and push first",
                                         pulled.count)
                   : add_lines(ctl, &pulled, lines);
        config_exchange_clear(&pulled);
    }
    free(lines);
    return code;
}

/* config revert: works from the change log, which has a push's removed and added lines with `=` for
 * a password and only the prefix of a key. It therefore cannot restore keys or replaced passwords,
 * and reports that. The node fills in the password of a deleted user. */

enum { EDITS_MAX = SHARED_LINES_BYTES_MAX / 8, ERRMSG_BYTES = 256 }; /* `+role x` and its end */

/* What a push did to one name. */
struct edit {
    struct shared_line old, new; /* NOTHING: there was none, or there is none now */
    bool is_undone;
};

struct edits {
    struct edit list[EDITS_MAX];
    size_t count;
    char errmsg[ERRMSG_BYTES]; /* why it cannot be reverted */
};

static bool fail(struct edits *edits, const char *what, const struct shared_line *line)
{
    if (edits->errmsg[0] == '\0')
        (void)snprintf(edits->errmsg, sizeof edits->errmsg, "%.*s: %s", (int)line->whole.bytes,
                       (const char *)line->whole.data, what);
    return false;
}

/* Returns whether both are about the same name. The log has a key as its beginning and `..`. */
static bool is_same_name(const struct shared_line *logged, const struct shared_line *line)
{
    size_t bytes = logged->name.bytes;
    if (logged->kind != line->kind)
        return false;
    if (logged->kind != SHARED_LINE_KEY)
        return span_equal(logged->name, line->name);
    return bytes > 2 && line->name.bytes >= bytes - 2 &&
           memcmp(logged->name.data, line->name.data, bytes - 2) == 0;
}

static bool is_same(const struct shared_line *logged, const struct shared_line *line)
{
    return is_same_name(logged, line) && span_equal(logged->proof, line->proof) &&
           span_equal(logged->rest, line->rest);
}

/* Reads the next line as shared_text_next does, but gives a directive a kind, and its whole text as
 * its name. Revert then treats it like any other line. */
static bool next_line(struct span *rest, struct shared_line *line)
{
    if (!shared_text_next(rest, line))
        return false;
    if (shared_text_is_directive(line->whole)) {
        line->kind = SHARED_LINE_UNKNOWN;
        line->name = line->whole;
    }
    return true;
}

/* Reads the lines of a change: `-old` and `+new` of one name follow each other. */
static bool read_edits(struct edits *edits, struct weft_text lines)
{
    struct span rest = span_of(lines.data, lines.bytes);
    struct shared_line marked = {.number = 0};
    *edits = (struct edits){.count = 0};
    while (shared_text_next(&rest, &marked)) {
        if (span_equal(marked.whole, span_text("."))) /* directives follow */
            continue;
        struct span whole = span_of(marked.whole.data + 1, marked.whole.bytes - 1);
        struct shared_line line = {.number = 0};
        bool is_new = marked.whole.bytes > 0 && marked.whole.data[0] == '+';
        struct edit *last = edits->count == 0 ? NULL : &edits->list[edits->count - 1];
        if (marked.whole.bytes < 2 || marked.whole.data[0] == '.' || !next_line(&whole, &line) ||
            edits->count == EDITS_MAX)
            return fail(edits, "the log does not have all lines of that push", &marked);
        if (is_new && last != NULL &&
            last->new.kind == SHARED_LINE_NOTHING &&is_same_name(&last->old, &line))
            last->new = line;
        else if (is_new)
            edits->list[edits->count++] = (struct edit){.new = line};
        else
            edits->list[edits->count++] = (struct edit){.old = line};
    }
    if (edits->count == 0)
        (void)snprintf(edits->errmsg, sizeof edits->errmsg,
                       "the log lists no changed line; it omits comments. Use `weftctl config "
                       "pull` and `push`");
    return edits->count > 0;
}

/* Returns whether the log has all of the old line. `now`: the line that replaced it, or NULL. */
static bool is_known(struct edits *edits, const struct edit *edit, const struct shared_line *now)
{
    const struct shared_line *old = &edit->old;
    if (old->kind == SHARED_LINE_KEY && now == NULL)
        return fail(edits, "the log does not store complete keys; push it again", old);
    if (old->kind == SHARED_LINE_USER && old->proof.bytes > 0 && now != NULL &&
        (now->proof.bytes == 0 || is_same(old, &edit->new)))
        return fail(edits, "the log does not store passwords; set a new one with weftctl passwd",
                    old);
    return true;
}

static void write_line(FILE *out, const struct shared_line *old, struct span name)
{
    static const char *const words[] = {[SHARED_LINE_ROLE] = "role ",
                                        [SHARED_LINE_USER] = "user ",
                                        [SHARED_LINE_KEY] = "key ",
                                        [SHARED_LINE_UNKNOWN] = ""};
    const struct span parts[] = {old->proof, old->rest};
    (void)fprintf(out, "%s%.*s", words[old->kind], (int)name.bytes, (const char *)name.data);
    for (size_t i = 0; i < sizeof parts / sizeof parts[0]; i++)
        if (parts[i].bytes > 0)
            (void)fprintf(out, " %.*s", (int)parts[i].bytes, (const char *)parts[i].data);
    (void)fputc('\n', out);
}

/* Writes what the current line was before the push: itself, another one, or nothing. */
static bool undo_line(FILE *out, struct edits *edits, const struct shared_line *line)
{
    for (size_t i = 0; i < edits->count && line->name.bytes > 0; i++) {
        struct edit *edit = &edits->list[i];
        bool is_present = edit->new.kind != SHARED_LINE_NOTHING;
        if (!is_same_name(is_present ? &edit->new : &edit->old, line))
            continue;
        if (!is_present || !is_same(&edit->new, line))
            return fail(edits, "this line has changed since", line);
        edit->is_undone = true;
        if (edit->old.kind == SHARED_LINE_NOTHING)
            return true;
        if (!is_known(edits, edit, line))
            return false;
        write_line(out, &edit->old, line->name);
        return true;
    }
    struct span setting = config_text_setting(line);
    for (size_t i = 0; i < edits->count && setting.bytes > 0; i++)
        if (span_equal(config_text_setting(&edits->list[i].old), setting))
            return fail(edits, "this line has changed since", line);
    (void)fprintf(out, "%.*s\n", (int)line->whole.bytes, (const char *)line->whole.data);
    return true;
}

/* Returns the text without the push (caller frees). NULL: see edits->errmsg, else out of memory. */
static char *undo_push(const char *text, struct edits *edits)
{
    struct span rest = span_text(text);
    struct shared_line line = {.number = 0};
    char *undone = NULL;
    size_t bytes = 0;
    FILE *out = open_memstream(&undone, &bytes);
    bool is_valid = out != NULL;
    while (is_valid && next_line(&rest, &line))
        is_valid = undo_line(out, edits, &line);
    for (size_t i = 0; is_valid && i < edits->count; i++) {
        struct edit *edit = &edits->list[i];
        if (edit->is_undone)
            continue;
        if (edit->old.kind == SHARED_LINE_USER && edit->old.proof.bytes > 0)
            edit->old.proof = span_text(SHARED_TEXT_DELETED);
        if (edit->new.kind != SHARED_LINE_NOTHING)
            is_valid = fail(edits, "this line has changed since", &edit->new);
        else if ((is_valid = is_known(edits, edit, NULL)))
            write_line(out, &edit->old, edit->old.name);
    }
    if (out != NULL && fclose(out) != 0)
        is_valid = false;
    if (!is_valid) {
        free(undone);
        undone = NULL;
    }
    return undone;
}

/* Finds what a push has changed. */
static bool find_change(const struct config_pulled *pulled, uint64_t version,
                        struct weft_config_change_row *change)
{
    for (size_t i = 0; i < pulled->count; i++) {
        struct weft_rows rows = pulled->configs[i].changes;
        while (weft_next_config_change(&rows, change))
            if (change->version == version)
                return true;
    }
    return false;
}

/* Reverts the push in the highest version. Returns -1 if another push came first. */
static int revert_once(struct ctl *ctl, uint64_t version, struct edits *edits, bool may_retry)
{
    struct config_pulled pulled;
    struct config_base base;
    struct weft_config_change_row change;
    char comment[64];
    int code = config_exchange_pull_current(ctl, false, &pulled);
    if (code != EXIT_COMPLETE)
        return code;
    char *text = NULL, *old = config_exchange_copy_highest(&pulled, &base);
    if (!find_change(&pulled, version, &change))
        code = output_error_report(
            "NOT_FOUND", "the log has no version %s; see `weftctl config log`", ctl->words[0]);
    else if (old != NULL && read_edits(edits, change.lines))
        text = undo_push(old, edits);
    (void)snprintf(comment, sizeof comment, "revert %s", ctl->words[0]);
    const struct config_change wanted = {.text = text, .base = &base, .comment = comment};
    if (code == EXIT_COMPLETE && text != NULL)
        code = config_exchange_push_text(ctl, &wanted, may_retry);
    else if (code == EXIT_COMPLETE && edits->errmsg[0] != '\0')
        code = output_error_report("UNSATISFIED_CONSTRAINT", "%s can't be reverted: %s",
                                   ctl->words[0], edits->errmsg);
    else if (code == EXIT_COMPLETE)
        code = output_error_report("INTERNAL", "out of memory");
    free(text);
    free(old);
    config_exchange_clear(&pulled);
    return code;
}

int cmd_config_revert(struct ctl *ctl)
{
    uint64_t version = 0;
    if (!shared_versions_read(span_text(ctl->words[0]), &version) || version == 0)
        return output_error_usage(
            "invalid version '%s'; `weftctl config log` lists versions, such as 17-9c41aa02",
            ctl->words[0]);
    int code = ctl_connect(ctl);
    struct edits *edits = code == EXIT_COMPLETE ? calloc(1, sizeof *edits) : NULL;
    if (code == EXIT_COMPLETE && edits == NULL)
        return output_error_report("INTERNAL", "out of memory");
    for (int i = 1; edits != NULL && (i == 1 || code < 0); i++)
        code = revert_once(ctl, version, edits, i < CONFIG_TRIES);
    free(edits);
    return code;
}
