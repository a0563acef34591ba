#include "client/ctl/command_line.h"

#include <argp.h>
#include <ctype.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "client/ctl/cmd_req.h"
#include "client/ctl/cmd_topic.h"
#include "client/ctl/output.h"
#include "client/ctl/subcommands.h"
#include "client/ctl/values.h"

/* argp runs twice: up to the subcommand, then over the rest with the subcommand's options. It
 * reports nothing itself (ARGP_NO_ERRS), so that all errors have one format; report_bad_option
 * determines what it rejected. */

enum common_key {
    KEY_SERVER = 's',
    KEY_OUTPUT = 'o',
    KEY_WATCH = 'w',
    KEY_TIMEOUT = 't',
    KEY_HELP = '?',
    KEY_VERSION = 'V',
    KEY_USER = 0x100,
    KEY_PASSWORD,
    KEY_KEY,
    KEY_SERVER_KEY,
    KEY_CA,
    KEY_PROP,
    KEY_COUNT,
    KEY_FOR,
    KEY_NO_COLOR,
};

/* argp's flags that keep it from writing and exiting. */
#define READ_ONLY_FLAGS (ARGP_NO_ERRS | ARGP_NO_HELP | ARGP_NO_EXIT)

static const struct argp_option common_options[] = {
    {NULL, 0, NULL, 0, "Global options:", 1},
    {"server", KEY_SERVER, "LIST", 0,
     "nodes to try in order: [tcp://]HOST[:7310],.. (default WEFT_SERVER, 127.0.0.1; :7320 is "
     "127.0.0.1:7320); also wss://HOST[:PORT][/PATH], and ws:// for a plain web port",
     1},
    {"key", KEY_KEY, "FILE", 0,
     "your secret key file, created by `weftctl key new` (default WEFT_KEY, else a new key each "
     "time)",
     1},
    {"server-key", KEY_SERVER_KEY, "KEY,..", 0,
     "the nodes' public keys: files, directories or keys (default WEFT_SERVER_KEY; none: no "
     "encryption)",
     1},
    {"ca", KEY_CA, "FILE", 0,
     "CA certificates (PEM) for wss:// servers (default SSL_CERT_FILE, else the system's)", 1},
    {"timeout", KEY_TIMEOUT, "TIME", 0,
     "timeout for connecting and for each response: 500ms, 10s, 5m (default 10s)", 1},
    {"output", KEY_OUTPUT, "FORM", 0, "table (default), wide, json, jsonl or csv", 1},
    {"raw", FLAG_RAW, NULL, 0,
     "with csv, do not neutralize spreadsheet formulas; otherwise, with `req` and `topic get`, "
     "write the value's bytes, without a newline",
     1},
    {"watch", KEY_WATCH, "TIME", OPTION_ARG_OPTIONAL, "repeat a listing (every 1s; -w2s)", 1},
    {"count", KEY_COUNT, "N", 0, "stop a stream or a repeated listing after N", 1},
    {"for", KEY_FOR, "TIME", 0, "stop it after this time; a stream that never began fails", 1},
    {"prop", KEY_PROP, "K=V", 0, "a property of this session", 1},
    {"user", KEY_USER, "NAME", 0, "principal to log in as (default WEFT_USER, anonymous)", 1},
    {"password-file", KEY_PASSWORD, "FILE", 0,
     "file whose first line is the password or token; reread at each login; - is standard input "
     "(default WEFT_PASSWORD_FILE)",
     1},
    {"no-color", KEY_NO_COLOR, NULL, 0, "no colours on a terminal (also: NO_COLOR)", 1},
    {"help", KEY_HELP, NULL, 0, "show this help; after a subcommand, its help", 1},
    {"version", KEY_VERSION, NULL, 0, "the version", 1},
    {0},
};

/* ---- one option at a time ---- */

struct parser {
    struct ctl *ctl;
    int subcommand_at; /* the first word that is no option; 0: none yet */
    int next;          /* where argp stopped at what it can't read */
    int code;          /* EXIT_USAGE once an error was reported */
};

static bool read_duration(const char *text, const char *name, uint64_t max, uint64_t *ms)
{
    if (values_parse_duration(text, ms) && *ms > 0 && *ms <= max)
        return true;
    (void)output_error_usage("%s takes a time such as 500ms, 10s or 5m%s, not '%s'", name,
                             max == CTL_TIMEOUT_MS_MAX ? ", which is the maximum" : "", text);
    return false;
}

static bool read_property(struct ctl *ctl, const char *text)
{
    /* NOLINTNEXTLINE(clang-analyzer-core.NonNullParamChecker): argp requires the argument */
    const char *equals = strchr(text, '=');
    if (equals == NULL || equals == text) {
        (void)output_error_usage("--prop takes KEY=VALUE, not '%s'", text);
        return false;
    }
    if (ctl->properties_count == CTL_PROPERTIES_MAX) {
        (void)output_error_usage("a session has at most %d properties", CTL_PROPERTIES_MAX);
        return false;
    }
    char *copy = strdup(text);
    if (copy == NULL)
        return false;
    size_t key_bytes = (size_t)(equals - text);
    copy[key_bytes] = '\0';
    ctl->properties[ctl->properties_count] = (struct weft_property){copy, copy + key_bytes + 1};
    ctl->property_texts[ctl->properties_count++] = copy;
    return true;
}

static bool read_repeated(struct ctl *ctl, int key, char *text)
{
    if (ctl->repeated_count == CTL_REPEATED_MAX) {
        (void)output_error_usage("%s can be given at most %d times",
                                 key == FLAG_CLAIM ? "--claim" : "--header", CTL_REPEATED_MAX);
        return false;
    }
    ctl->repeated[ctl->repeated_count++] = text;
    return true;
}

static bool read_timing(struct ctl *ctl, int key, const char *text)
{
    uint64_t ms = 1000;
    switch (key) {
    case KEY_TIMEOUT:
        if (!read_duration(text, "--timeout", CTL_TIMEOUT_MS_MAX, &ms))
            return false;
        ctl->timeout_ms = (uint32_t)ms;
        return true;
    case KEY_WATCH:
        if (text != NULL &&
            !read_duration(text[0] == '=' ? text + 1 : text, "--watch", INT32_MAX, &ms))
            return false;
        ctl->watch_ms = ms;
        return true;
    case KEY_FOR:
        return read_duration(text, "--for", UINT64_MAX, &ctl->for_ms);
    case KEY_COUNT:
        if (values_parse_count(text, 1, UINT32_MAX, &ctl->count))
            return true;
        (void)output_error_usage("--count takes a positive number, not '%s'", text);
        return false;
    default: /* not called for another key */
        return false;
    }
}

static bool read_output(struct ctl *ctl, const char *text)
{
    if (output_parse_format(text, &ctl->output.format)) {
        output_error_use_json(output_is_json(&ctl->output));
        return true;
    }
    (void)output_error_usage("--output takes table, wide, json, jsonl or csv, not '%s'", text);
    return false;
}

/* Sets an option once. A second one is an error, because it would silently replace the first. */
static bool read_flag(struct ctl *ctl, enum ctl_flag flag, const char *text)
{
    if (ctl->flags[flag - FLAG_ALL] != NULL) {
        (void)output_error_usage(
            "an option is given twice, the second time with '%s'; use a comma-separated list"
            " if it takes several values",
            text == NULL ? "" : text);
        return false;
    }
    ctl->flags[flag - FLAG_ALL] = text == NULL ? "" : text;
    return true;
}

/* Returns whether an option takes a list: its help then shows a value such as `K,..`. */
static bool is_list(const struct argp_option *options, int key)
{
    for (const struct argp_option *o = options; o != NULL && (o->name != NULL || o->doc != NULL);
         o++)
        if (o->key == key && o->arg != NULL && strstr(o->arg, ",..") != NULL)
            return true;
    return false;
}

/* Removes the spaces around each entry, which users often type after commas. */
static void trim_list(char *text)
{
    char *to = text;
    for (const char *from = text; *from != '\0'; from++) {
        const char *next = from + strspn(from, " \t");
        if (next > from && (*next == ',' || *next == '\0' || to == text || to[-1] == ','))
            from = next;
        if (*from == '\0')
            break;
        *to++ = *from;
    }
    *to = '\0';
}

static error_t read_option(struct parser *parser, int key, char *text)
{
    struct ctl *ctl = parser->ctl;
    bool is_read = true;
    if (text != NULL && (is_list(common_options, key) ||
                         (ctl->subcommand != NULL && is_list(ctl->subcommand->options, key))))
        trim_list(text);
    switch (key) {
    case KEY_SERVER:
        ctl->servers = text;
        break;
    case KEY_USER:
        ctl->user = text;
        break;
    case KEY_PASSWORD:
        ctl->password_file = text;
        break;
    case KEY_KEY:
        ctl->key_file = text;
        break;
    case KEY_SERVER_KEY:
        ctl->server_keys = text;
        break;
    case KEY_CA:
        ctl->ca_file = text;
        break;
    case KEY_OUTPUT:
        is_read = read_output(ctl, text);
        break;
    case KEY_PROP:
        is_read = read_property(ctl, text);
        break;
    case KEY_TIMEOUT:
    case KEY_WATCH:
    case KEY_FOR:
    case KEY_COUNT:
        is_read = read_timing(ctl, key, text);
        break;
    case KEY_NO_COLOR:
        ctl->output.is_plain = true;
        break;
    case KEY_HELP:
        ctl->wants_help = true;
        break;
    case KEY_VERSION:
        ctl->wants_version = true;
        break;
    case 'f':
    case 'm':
        is_read = read_flag(ctl, key == 'f' ? FLAG_FILTER : FLAG_MESSAGE, text);
        break;
    case 'H':
    case FLAG_CLAIM:
        is_read = read_repeated(ctl, key, text);
        break;
    default: /* argp's own keys, and the subcommand's */
        if (key < FLAG_ALL || key >= FLAG_END)
            return ARGP_ERR_UNKNOWN;
        is_read = read_flag(ctl, (enum ctl_flag)key, text);
    }
    if (!is_read)
        parser->code = EXIT_USAGE;
    return is_read ? 0 : EINVAL;
}

static error_t read_word(struct parser *parser, char *text, struct argp_state *state)
{
    struct ctl *ctl = parser->ctl;
    if (ctl->subcommand == NULL) { /* the subcommand begins: the rest is read with its options */
        parser->subcommand_at = state->next - 1;
        state->next = state->argc;
        return 0;
    }
    if (ctl->words_count == ctl->subcommand->words_max) {
        parser->code =
            output_error_usage("unexpected argument '%s'%s; see `weftctl %s%s%s --help`", text,
                               ctl_has_bare_share(ctl) ? CTL_SHARE_HINT : "", ctl->subcommand->noun,
                               ctl->subcommand->name == NULL ? "" : " ",
                               ctl->subcommand->name == NULL ? "" : ctl->subcommand->name);
        return EINVAL;
    }
    ctl->words[ctl->words_count++] = text;
    return 0;
}

/* Returns the next word, and skips it, if it ends with a percent sign. argp itself takes an
 * optional value only after an equals sign. */
static char *take_percentage(struct argp_state *state)
{
    char *word = state->next < state->argc ? state->argv[state->next] : nullptr;
    if (word == nullptr || *word == '\0' || word[strlen(word) - 1] != '%' ||
        strncmp(word, "--", 2) == 0)
        return nullptr;
    state->next++;
    return word;
}

static error_t parse_common(int key, char *text, struct argp_state *state)
{
    if (key == FLAG_SHARE && text != nullptr && *text == '\0') { /* such as --share=$UNSET */
        ((struct parser *)state->input)->code =
            output_error_usage("--share= lacks its percentage, such as 10%%");
        return EINVAL;
    }
    if (key == FLAG_SHARE && text == nullptr)
        text = take_percentage(state);
    if (key == ARGP_KEY_ARG)
        return read_word(state->input, text, state);
    if (key == ARGP_KEY_ERROR)
        ((struct parser *)state->input)->next = state->next;
    return read_option(state->input, key, text);
}

static error_t parse_subcommand(int key, char *text, struct argp_state *state)
{
    if (key == ARGP_KEY_INIT)
        state->child_inputs[0] = state->input;
    return parse_common(key, text, state);
}

static const struct argp common_argp = {.options = common_options, .parser = parse_common};

/* ---- what argp did not understand ---- */

static const struct argp_option *find_option(const struct argp_option *options, const char *name,
                                             size_t bytes)
{
    for (const struct argp_option *o = options;
         o != NULL && (o->name != NULL || o->key != 0 || o->doc != NULL); o++) {
        bool is_long = name[0] == '-' && name[1] == '-' && o->name != NULL &&
                       strncmp(o->name, name + 2, bytes - 2) == 0;
        bool is_short = name[1] != '-' && o->key == name[1];
        if (is_long || is_short)
            return o;
    }
    return NULL;
}

enum {
    WORD_BYTES_MAX = 15,     /* longer words are no mistyped subcommands */
    SUGGESTIONS_MAX = 20,    /* no noun has more */
    SUGGESTIONS_BYTES = 512, /* for their names */
};

/* First words of other tools, or second ones without their first. */
static const struct {
    const char *word, *noun, *name;
} foreign[] = {
    {"pub", "topic", "publish"}, {"publish", "topic", "publish"}, {"put", "topic", "set"},
    {"sub", "topic", "sub"},     {"subscribe", "topic", "sub"},   {"watch", "topic", "sub"},
    {"request", "req", NULL},    {"call", "req", NULL},           {"send", "req", NULL},
    {"serve", "reply", NULL},    {"respond", "reply", NULL},      {"status", "cluster", "status"},
    {"members", "node", "ls"},   {"clients", "session", "ls"},    {"password", "passwd", NULL},
    {"keygen", "key", "new"},    {"emit", "topic", "emit"},
};

/* Second words, and what they are called here, in the order to try. */
static const struct {
    const char *word, *name;
} renamed[] = {
    {"list", "ls"},        {"show", "get"},          {"read", "get"},     {"info", "get"},
    {"info", "status"},    {"show", "ls"},           {"delete", "rm"},    {"del", "rm"},
    {"delete", "close"},   {"remove", "rm"},         {"remove", "close"}, {"rm", "close"},
    {"kill", "close"},     {"pub", "publish"},       {"put", "set"},      {"update", "set"},
    {"create", "set"},     {"create", "new"},        {"watch", "sub"},    {"subscribe", "sub"},
    {"sub", "subscribe"},  {"unsub", "unsubscribe"}, {"generate", "new"}, {"explain", "why"},
    {"counters", "stats"}, {"edit", "replace"},      {"redact", "erase"},
};

/* Returns the edit distance from a to b, counting adjacent transpositions as one edit. */
static size_t edit_distance(const char *a, const char *b)
{
    size_t rows[3][WORD_BYTES_MAX + 1] = {{0}}, letters = strlen(a), columns = strlen(b);
    if (letters > WORD_BYTES_MAX || columns > WORD_BYTES_MAX)
        return WORD_BYTES_MAX;
    for (size_t j = 0; j <= columns; j++)
        rows[0][j] = j;
    for (size_t i = 1; i <= letters; i++) {
        size_t *row = rows[i % 3], *above = rows[(i + 2) % 3], *second = rows[(i + 1) % 3];
        row[0] = i;
        for (size_t j = 1; j <= columns; j++) {
            bool is_swapped = i > 1 && j > 1 && a[i - 1] == b[j - 2] && a[i - 2] == b[j - 1];
            size_t shorter = (above[j] < row[j - 1] ? above[j] : row[j - 1]) + 1;
            row[j] = above[j - 1] + (a[i - 1] != b[j - 1]);
            if (shorter < row[j])
                row[j] = shorter;
            if (is_swapped && second[j - 2] + 1 < row[j])
                row[j] = second[j - 2] + 1;
        }
    }
    return rows[letters % 3][columns];
}

/* Returns whether the word may be a typo of `name`: one edit, or two in a long word. */
static bool command_line_is_typo(const char *word, const char *name)
{
    return name != NULL && strlen(name) > 2 &&
           edit_distance(word, name) <= (strlen(name) > 5 ? 2 : 1);
}

/* Returns the long option that is probably meant by a word such as `--roles`, or NULL. */
static const char *suggest_option(const struct argp_option *options, const char *word, size_t bytes)
{
    char name[32];
    if (bytes < 3 || word[1] != '-')
        return NULL;
    (void)snprintf(name, sizeof name, "%.*s", (int)bytes - 2, word + 2);
    for (const struct argp_option *o = options;
         o != NULL && (o->name != NULL || o->key != 0 || o->doc != NULL); o++)
        if (command_line_is_typo(name, o->name))
            return o->name;
    return NULL;
}

/* Returns whether the word is a run of short options that begins with an unknown one. */
static bool is_bad_run(const char *word, const struct subcommand *subcommand)
{
    char option[] = "-x";
    if (word[0] != '-' || word[1] == '-' || word[1] == '\0')
        return false;
    option[1] = word[1];
    return find_option(subcommand == NULL ? NULL : subcommand->options, option, 2) == NULL &&
           find_option(common_options, option, 2) == NULL;
}

/* Reports the option that argp could not read: the last word read, or the next if that is a run of
 * short options. */
static int report_bad_option(char **words, int count, int next, const struct subcommand *subcommand)
{
    bool is_next = next < count && is_bad_run(words[next], subcommand);
    const char *word = is_next ? words[next] : words[next > 0 ? next - 1 : 0];
    size_t bytes = strcspn(word, "=");
    const struct argp_option *option =
        find_option(subcommand == NULL ? NULL : subcommand->options, word, bytes);
    if (option == NULL)
        option = find_option(common_options, word, bytes);
    const char *suggestions =
        suggest_option(subcommand == NULL ? NULL : subcommand->options, word, bytes);
    if (suggestions == NULL)
        suggestions = suggest_option(common_options, word, bytes);
    if (option == NULL && suggestions != NULL)
        return output_error_usage("%.*s is not an option here; did you mean --%s?", (int)bytes,
                                  word, suggestions);
    const char *noun = subcommand == NULL ? "" : subcommand->noun;
    const char *name = subcommand == NULL || subcommand->name == NULL ? "" : subcommand->name;
    bool is_number = word[0] == '-' && word[1] >= '0' && word[1] <= '9';
    const char *what = is_number ? "is read as an option; put -- before it to use it as a value"
                       : option == NULL      ? "is not an option here"
                       : option->arg == NULL ? "takes no value"
                       : word[bytes] == '\0' ? "needs a value, or is ambiguous"
                                             : "is ambiguous";
    return output_error_usage("%.*s %s; see `weftctl %s%s%s%s--help`", (int)bytes, word, what, noun,
                              *noun == '\0' ? "" : " ", name, *name == '\0' ? "" : " ");
}

static int read_with(const struct argp *argp, int count, char **words, unsigned flags,
                     struct parser *parser)
{
    error_t error = argp_parse(argp, count, words, flags | READ_ONLY_FLAGS, NULL, parser);
    if (parser->code == EXIT_COMPLETE && error != 0)
        parser->code = report_bad_option(words, count, parser->next, parser->ctl->subcommand);
    return parser->code;
}

/* ---- the whole command line ---- */

/* Returns whether a noun's help is requested: `topic --help` or `help topic`. */
static bool is_help_of_noun(const struct ctl *ctl, char **words, int count)
{
    bool is_alone = count == 1 && ctl->wants_help;
    return subcommands_is_noun(words[0]) &&
           (is_alone ||
            (count > 1 && (strcmp(words[1], "--help") == 0 || strcmp(words[1], "-?") == 0)));
}

static int check_together(const struct ctl *ctl)
{
    const struct subcommand *subcommand = ctl->subcommand;
    const char *name = subcommand->name == NULL ? "" : subcommand->name,
               *blank = *name == '\0' ? "" : " ";
    bool is_repeated = ctl->watch_ms > 0 || subcommand->kind == SUBCOMMAND_STREAM;
    if (ctl->words_count < subcommand->words_min)
        return output_error_usage("%s%s%s needs %s; see `weftctl %s%s%s --help`", subcommand->noun,
                                  blank, name, subcommand->args, subcommand->noun, blank, name);
    if (ctl->watch_ms > 0 && subcommand->kind != SUBCOMMAND_LISTING)
        return output_error_usage("--watch repeats a listing; %s is not one", subcommand->noun);
    bool is_raw_value = ctl->output.is_raw && ctl->output.format != OUTPUT_CSV;
    if (is_raw_value && subcommand->run != cmd_req_run && subcommand->run != cmd_topic_get)
        return output_error_usage("--raw needs --output csv, except with `req` and `topic get`");
    if (is_raw_value && ctl->output.format != OUTPUT_TABLE)
        return output_error_usage("--raw writes only the value: omit --output");
    if ((ctl->count > 0 || ctl->for_ms > 0) && !is_repeated)
        return output_error_usage("--count and --for apply only to a stream or a repeated listing");
    return EXIT_COMPLETE;
}

static const char *read_environment(const char *name, const char *fallback)
{
    const char *value = getenv(name);
    return value == NULL || *value == '\0' ? fallback : value;
}

int command_line_read(int count, char **words, struct ctl *ctl)
{
    struct parser parser = {.ctl = ctl};
    ctl->servers = read_environment("WEFT_SERVER", "127.0.0.1:7310");
    ctl->user = read_environment("WEFT_USER", NULL);
    ctl->password_file = read_environment("WEFT_PASSWORD_FILE", NULL);
    ctl->key_file = read_environment("WEFT_KEY", NULL);
    ctl->server_keys = read_environment("WEFT_SERVER_KEY", NULL);
    ctl->output.is_plain = read_environment("NO_COLOR", NULL) != NULL;
    ctl->timeout_ms = 10000;
    if (read_with(&common_argp, count, words, ARGP_IN_ORDER, &parser) != EXIT_COMPLETE)
        return parser.code;
    if (parser.subcommand_at == 0)
        return ctl->wants_help || ctl->wants_version
                   ? EXIT_COMPLETE
                   : output_error_usage("missing subcommand; see `weftctl --help`");
    words += parser.subcommand_at;
    count -= parser.subcommand_at;
    if (strcmp(words[0], "help") == 0) { /* as if --help followed the other words */
        ctl->wants_help = true;
        words++;
        if (--count == 0)
            return EXIT_COMPLETE;
    }
    size_t used = 0;
    ctl->subcommand = subcommands_find(words, (size_t)count, &used);
    if (ctl->subcommand == NULL && is_help_of_noun(ctl, words, count)) {
        ctl->wants_help = true;
        ctl->noun = words[0];
        return EXIT_COMPLETE;
    }
    if (ctl->subcommand == NULL)
        return command_line_suggest(words, (size_t)count);
    const struct argp_child children[] = {{&common_argp, 0, NULL, 0}, {0}};
    const struct argp argp = {
        .options = ctl->subcommand->options, .parser = parse_subcommand, .children = children};
    if (read_with(&argp, count - (int)used + 1, words + used - 1, 0, &parser) != EXIT_COMPLETE)
        return parser.code;
    if (ctl->wants_help || ctl->wants_version)
        return EXIT_COMPLETE;
    ctl->output.is_raw = ctl_flag(ctl, FLAG_RAW) != NULL;
    return check_together(ctl);
}

/* ---- help ---- */

static void print_subcommand_help(const struct subcommand *subcommand, FILE *file)
{
    char *name = NULL, *doc = NULL;
    const struct argp_child children[] = {{&common_argp, 0, NULL, 0}, {0}};
    if (asprintf(&name, "weftctl %s%s%s", subcommand->noun, subcommand->name == NULL ? "" : " ",
                 subcommand->name == NULL ? "" : subcommand->name) < 0 ||
        asprintf(&doc, "%c%s.\vExamples:\n%s", toupper((unsigned char)subcommand->summary[0]),
                 subcommand->summary + 1, subcommand->examples) < 0)
        return;
    const struct argp argp = {.options = subcommand->options,
                              .parser = parse_subcommand,
                              .args_doc = subcommand->args,
                              .doc = doc,
                              .children = children};
    argp_help(&argp, file, ARGP_HELP_SHORT_USAGE | ARGP_HELP_LONG | ARGP_HELP_DOC, name);
    free(name);
    free(doc);
}

/* Lists the subcommands with that first word; NULL: all. */
static void list_subcommands(const char *noun, FILE *file)
{
    size_t count = 0;
    const struct subcommand *subcommands = subcommands_list(&count);
    for (size_t i = 0; i < count; i++)
        if (noun == NULL || strcmp(subcommands[i].noun, noun) == 0)
            fprintf(file, "  %s%s%-*s  %s\n", subcommands[i].noun,
                    subcommands[i].name == NULL ? "" : " ",
                    19 - (int)strlen(subcommands[i].noun) - (subcommands[i].name == NULL ? 0 : 1),
                    subcommands[i].name == NULL ? "" : subcommands[i].name, subcommands[i].summary);
}

static void print_program_help(FILE *file)
{
    char name[] = "weftctl";
    fputs("Usage: weftctl [OPTION...] SUBCOMMAND [OPTION...] [ARG...]\n"
          "Inspects and controls a weft cluster through any of its nodes.\n\n"
          " Subcommands:\n",
          file);
    list_subcommands(NULL, file);
    (void)fputc('\n', file);
    argp_help(&common_argp, file, ARGP_HELP_LONG, name);
    fputs(
        "\nExamples:\n"
        "  weftctl node ls                              list the cluster's nodes\n"
        "  weftctl reply hello 'hi there' &             serve requests to the path hello\n"
        "  weftctl -s :7320 req --wait 5s hello         send one, through another node\n"
        "  weftctl session ls -o json | jq .total       for scripts\n\n"
        "`weftctl SUBCOMMAND --help` describes a subcommand. Exit: 0 complete, 1 error, 2 usage,\n"
        "3 nothing matched, 4 partial (a node did not respond, or a session did not take a\n"
        "change). Results go to stdout, errors to stderr, one line each: weftctl: CODE: "
        "sentence.\n",
        file);
}

void command_line_help(const struct subcommand *subcommand, FILE *file)
{
    (void)setenv("ARGP_HELP_FMT", "no-dup-args-note,rmargin=100", 0);
    if (subcommand == NULL)
        print_program_help(file);
    else
        print_subcommand_help(subcommand, file);
}

void command_line_help_noun(const char *noun, FILE *file)
{
    fprintf(file, "Usage: weftctl [OPTION...] %s VERB [OPTION...] [WORD...]\n\n Verbs:\n", noun);
    list_subcommands(noun, file);
    fprintf(file, "\n`weftctl %s SUBCOMMAND --help` describes a subcommand.\n", noun);
}

/* ---- suggestions ---- */

/* Candidate subcommands. */
struct suggestions {
    const struct subcommand *subcommands[SUGGESTIONS_MAX];
    size_t count;
};

/* Adds the subcommands with that first word and that second one. NULL: any. */
static bool add_suggestions(struct suggestions *suggestions, const char *noun, const char *name)
{
    size_t count = 0, before = suggestions->count;
    const struct subcommand *subcommands = subcommands_list(&count);
    for (size_t i = 0; i < count && suggestions->count < SUGGESTIONS_MAX; i++) {
        bool is_named =
            subcommands[i].name != NULL && name != NULL && strcmp(subcommands[i].name, name) == 0;
        if ((noun == NULL || strcmp(subcommands[i].noun, noun) == 0) && (name == NULL || is_named))
            suggestions->subcommands[suggestions->count++] = &subcommands[i];
    }
    return suggestions->count > before;
}

/* Returns the first word of a subcommand that is meant by `word`, or NULL. */
static const char *find_noun(const char *word)
{
    size_t count = 0;
    const struct subcommand *subcommands = subcommands_list(&count);
    if (subcommands_is_noun(word))
        return word;
    for (size_t i = 0; i < count; i++)
        if (command_line_is_typo(word, subcommands[i].noun))
            return subcommands[i].noun;
    return NULL;
}

/* Adds the noun's subcommand that is meant by `word`. */
static bool add_by_name(struct suggestions *suggestions, const char *noun, const char *word)
{
    size_t count = 0;
    const struct subcommand *subcommands = subcommands_list(&count);
    if (add_suggestions(suggestions, noun, word))
        return true;
    for (size_t i = 0; i < sizeof renamed / sizeof renamed[0]; i++)
        if (strcmp(renamed[i].word, word) == 0 &&
            add_suggestions(suggestions, noun, renamed[i].name))
            return true;
    for (size_t i = 0; i < count; i++)
        if (noun != NULL && strcmp(subcommands[i].noun, noun) == 0 &&
            command_line_is_typo(word, subcommands[i].name))
            return add_suggestions(suggestions, noun, subcommands[i].name);
    return false;
}

/* Finds what the words mean. Returns the first word of the subcommand, or NULL. */
static const char *find_suggestions(struct suggestions *suggestions, const char *first,
                                    const char *second)
{
    for (size_t i = 0; i < sizeof foreign / sizeof foreign[0]; i++) {
        if (strcmp(foreign[i].word, first) == 0) {
            (void)add_suggestions(suggestions, foreign[i].noun, foreign[i].name);
            return foreign[i].noun;
        }
    }
    const char *noun = find_noun(first);
    if (noun != NULL && second == NULL)
        (void)add_suggestions(suggestions, noun, NULL);
    else /* without a noun: a second word without its first */
        (void)add_by_name(suggestions, noun, noun == NULL ? first : second);
    return noun;
}

/* Writes "`a b`, `c d` or `e`". */
static void write_suggestions(const struct suggestions *suggestions, char text[SUGGESTIONS_BYTES])
{
    size_t bytes = 0;
    text[0] = '\0';
    for (size_t i = 0; i < suggestions->count && bytes < SUGGESTIONS_BYTES; i++) {
        const struct subcommand *subcommand = suggestions->subcommands[i];
        const char *before = i == 0 ? "" : i + 1 == suggestions->count ? " or " : ", ";
        int written = snprintf(text + bytes, SUGGESTIONS_BYTES - bytes, "%s`%s%s%s`", before,
                               subcommand->noun, subcommand->name == NULL ? "" : " ",
                               subcommand->name == NULL ? "" : subcommand->name);
        bytes += written < 0 ? SUGGESTIONS_BYTES : (size_t)written;
    }
}

int command_line_suggest(char **words, size_t count)
{
    struct suggestions suggestions = {.count = 0};
    char names[SUGGESTIONS_BYTES];
    const char *second = count > 1 && words[1][0] != '-' ? words[1] : NULL;
    bool is_noun = subcommands_is_noun(words[0]);
    const char *noun = find_suggestions(&suggestions, words[0], second);
    write_suggestions(&suggestions, names);
    if (is_noun && second == NULL)
        return output_error_usage("'%s' needs a subcommand: %s", words[0], names);
    const char *before = is_noun ? " " : "", *last = is_noun ? second : "";
    if (suggestions.count == 0)
        return output_error_usage("'%s%s%s' is not a verb of weftctl; see `weftctl %s%s--help`",
                                  words[0], before, last, noun == NULL ? "" : noun,
                                  noun == NULL ? "" : " ");
    return output_error_usage("'%s%s%s' is not a verb of weftctl; did you mean %s?", words[0],
                              before, last, names);
}
