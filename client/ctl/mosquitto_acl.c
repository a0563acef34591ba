/* mosquitto checks a user's deny rules, its other rules, the deny patterns and the other patterns,
 * in this order. A user's deny rule therefore limits patterns too, but not the reverse. */
#include "client/ctl/mosquitto_acl.h"

#include <ctype.h>
#include <stdio.h>

#include "proto/emit.h"
#include "proto/path.h"
#include "proto/request.h"
#include "proto/selector.h"
#include "proto/writer.h"

/* A parsed pattern has these in place of %u and %c, which are literal text in other rules. */
#define USER "\x01"
#define CLIENT "\x02"

enum { ACCESS_DENY = 0, ACCESS_READ = 1, ACCESS_WRITE = 2 };
enum { FILTER_BYTES = PATH_BYTES_MAX + 1 };

/* What is left of a node's limits for `permissions`. */
struct budget {
    size_t keys, entries, bytes;
};

/* These leave room for a few roles that the operator adds. */
static const struct budget for_roles = {.keys = 2, .entries = 900, .bytes = 30 * 1024};
static const struct budget for_users = {.keys = 2000, .entries = 7000, .bytes = 220 * 1024};

struct rule {
    struct rule *next;
    struct source_line line;
    const char *user; /* empty: anonymous clients; NULL: it is a pattern */
    const char *filter;
    unsigned access;
};

struct known_user {
    struct known_user *next;
    const char *name;
};

struct acl {
    struct conversion *conversion;
    const struct mosquitto_clients *clients;
    cJSON *permissions;
    struct rule *allows, **end_of_allows, *denies;
    struct known_user *users; /* those that can log in; an empty name stands for anonymous ones */
    struct budget of_roles, of_users;
    char why[128];
};

/* ---- parsing ---- */

static bool is_valid_filter(const char *filter)
{
    for (const char *at = filter; *at != '\0'; at++) {
        bool is_level = (at == filter || at[-1] == '/') && (at[1] == '\0' || at[1] == '/');
        if ((*at == '+' && !is_level) || (*at == '#' && (!is_level || at[1] != '\0')))
            return false;
    }
    return filter[0] != '\0' && strpbrk(filter, USER CLIENT) == NULL;
}

static void mark_variables(char *filter, bool uses_name_as_id)
{
    char *to = filter;
    for (const char *at = filter; *at != '\0'; at++) {
        const char *next = at;
        if (at[0] == '%' && (at[1] == 'u' || at[1] == 'c'))
            next = *++at == 'u' || uses_name_as_id ? USER : CLIENT;
        *to++ = *next;
    }
    *to = '\0';
}

static void parse_rule(struct acl *acl, const struct source_line *line, const char *user,
                       char *rest)
{
    static const char *const words[] = {"deny", "read", "write", "readwrite"}; /* by access */
    char *word = conversion_next_word(&rest), *filter = rest[0] == '\0' ? word : rest;
    unsigned access = ACCESS_READ | ACCESS_WRITE;
    while (filter != word && access > 0 && strcmp(word, words[access]) != 0)
        access--;
    if ((filter != word && strcmp(word, words[access]) != 0) || !is_valid_filter(filter)) {
        conversion_fail(acl->conversion, line,
                        "expected read, write, readwrite or deny, and a valid topic filter");
        return;
    }
    if (user == NULL)
        mark_variables(filter, acl->clients->uses_name_as_id);
    else if (user[0] == '\0' && !acl->clients->has_anonymous) {
        conversion_report(acl->conversion, line, FINDING_IGNORED,
                          "applies only to anonymous clients, which cannot connect");
        return;
    }
    struct rule *rule = conversion_allocate(acl->conversion, sizeof *rule);
    struct rule **link = access == ACCESS_DENY ? &acl->denies : acl->end_of_allows;
    *rule = (struct rule){*link, *line, user, filter, access};
    *link = rule;
    if (access != ACCESS_DENY)
        acl->end_of_allows = &rule->next;
}

static void add_user(struct acl *acl, const char *name)
{
    struct known_user *user = conversion_allocate(acl->conversion, sizeof *user);
    *user = (struct known_user){.next = acl->users, .name = name};
    acl->users = user;
}

static void parse_list(struct acl *acl, const char *file, char *text)
{
    struct source_line line = {.file = file};
    const char *user = "";
    for (char *rest; (rest = conversion_next_line(&text, &line.number)) != NULL;) {
        line.text = conversion_format(acl->conversion, "%s", rest);
        const char *keyword = conversion_next_word(&rest);
        if (!span_is_text(span_text(rest))) {
            conversion_fail(acl->conversion, &line, "this is not valid UTF-8; save it as UTF-8");
        } else if (strcmp(keyword, "topic") == 0 || strcmp(keyword, "pattern") == 0) {
            parse_rule(acl, &line, keyword[0] == 't' ? user : NULL, rest);
        } else if (strcmp(keyword, "user") == 0 && rest[0] != '\0') {
            user = rest;
            if (acl->clients->has_other_names &&
                !mosquitto_users_contain(&acl->clients->users, user))
                add_user(acl, user);
        } else {
            conversion_fail(acl->conversion, &line, "expected user NAME, topic or pattern");
        }
    }
}

/* ---- filters ---- */

/* Consumes a level, which may be empty. *rest is NULL after the last one. */
static struct span next_level(const char **rest)
{
    struct span level = span_of(*rest, strcspn(*rest, "/"));
    *rest = (*rest)[level.bytes] == '/' ? *rest + level.bytes + 1 : NULL;
    return level;
}

static bool has_mark(struct span text, const char *mark)
{
    return memchr(text.data, mark[0], text.bytes) != NULL;
}

static bool is_open_level(struct span level)
{
    return selector_is_any(level) || has_mark(level, USER) || has_mark(level, CLIENT);
}

/* Returns whether some topic might match both filters. */
static bool may_overlap(const char *allowed, const char *denied)
{
    const struct span whole = span_text(allowed);
    if ((allowed[0] == '$' && strspn(denied, "+#") > 0) ||
        (denied[0] == '$' && strspn(allowed, "+#") > 0))
        return false;
    while (allowed != NULL && denied != NULL && allowed[0] != '#' && denied[0] != '#') {
        struct span a = next_level(&allowed), d = next_level(&denied);
        /* A name with slashes spans several levels. That is harmless only if the permission has the
         * same variable, which matches nothing for such a name. */
        if ((has_mark(d, USER) && !has_mark(whole, USER)) ||
            (has_mark(d, CLIENT) && !has_mark(whole, CLIENT)))
            return true;
        if (!is_open_level(a) && !is_open_level(d) && !span_equal(a, d))
            return false;
    }
    return (allowed == NULL && denied == NULL) || (allowed != NULL && allowed[0] == '#') ||
           (denied != NULL && denied[0] == '#');
}

/* Replaces %u, unless the user is NULL. Returns false if the result is too long. */
static bool substitute_user(const char *filter, const char *user, char text[FILTER_BYTES])
{
    struct writer writer;
    writer_init(&writer, text, FILTER_BYTES);
    for (const char *at = filter; *at != '\0'; at++)
        writer_span(&writer, *at == USER[0] && user != NULL ? span_text(user) : span_of(at, 1));
    writer_u8(&writer, 0);
    return !writer.is_bad;
}

/* Returns whether mosquitto applies a pattern to this user. */
static bool pattern_applies(const struct rule *pattern, const char *user)
{
    return user[0] == '\0' ? strstr(pattern->filter, USER) == NULL
                           : strpbrk(user, "+#" USER CLIENT) == NULL;
}

/* Returns a deny rule that may limit the rule for this user; for any user if that is NULL. */
static const struct rule *find_denial(const struct acl *acl, const struct rule *rule,
                                      const char *user)
{
    char allowed[FILTER_BYTES], denied[FILTER_BYTES];
    for (const struct rule *deny = acl->denies; deny != NULL; deny = deny->next) {
        const char *whose = user != NULL ? user : deny->user;
        bool applies = deny->user != NULL
                           ? user == NULL || strcmp(deny->user, user) == 0
                           : rule->user == NULL && (user == NULL || pattern_applies(deny, user));
        if (applies &&
            (!substitute_user(rule->filter, whose, allowed) ||
             !substitute_user(deny->filter, whose, denied) || may_overlap(allowed, denied)))
            return deny;
    }
    return NULL;
}

/* Writes a level in the notation of daemon/mqtt/mqtt_topic.h. Returns NULL, or why it cannot. */
static const char *write_level(struct span level, bool is_first, struct writer *writer)
{
    const char *const special[][2] = {{"", "#e"},
                                      {USER, "$Principal"},
                                      {CLIENT, "*{name}"},
                                      {"+", is_first ? "*{unreserved}" : "+"},
                                      {"#", is_first ? "*{unreserved}/**" : "**"}};
    for (size_t i = 0; i < sizeof special / sizeof special[0]; i++) {
        if (span_equal(level, span_text(special[i][0]))) {
            writer_span(writer, span_text(special[i][1]));
            return NULL;
        }
    }
    for (size_t i = 0; i < level.bytes; i++)
        writer_span(writer, level.data[i] == '*' ? span_text("#s") : span_of(&level.data[i], 1));
    if (span_equal(level, span_text("$Principal")))
        return "the level $Principal would become a variable";
    return is_open_level(level) ? "a variable must be a whole level" : NULL;
}

static const char too_long[] = "a path has at most 1,024 bytes, and 255 per level";

static const char *write_selector(const char *filter, char selector[FILTER_BYTES])
{
    struct writer writer;
    struct span parsed;
    if (strchr(filter, USER[0]) != strrchr(filter, USER[0]) ||
        strchr(filter, CLIENT[0]) != strrchr(filter, CLIENT[0]))
        return "a variable can occur only once";
    writer_init(&writer, selector, FILTER_BYTES);
    for (const char *rest = filter; rest != NULL;) {
        bool is_first = rest == filter;
        const char *why = write_level(next_level(&rest), is_first, &writer);
        if (why != NULL)
            return why;
        writer_u8(&writer, rest == NULL ? '\0' : '/');
    }
    return writer.is_bad || path_parse(span_text(selector), &parsed) != ERROR_OK ? too_long : NULL;
}

/* ---- permissions ---- */

static bool has_control_character(const char *text)
{
    while (*text != '\0' && !iscntrl((unsigned char)*text))
        text++;
    return *text != '\0';
}

/* Returns at least the size of the text as an item of a JSON list. */
static size_t measure_json(const char *text)
{
    size_t bytes = sizeof "\"\":[],";
    for (const unsigned char *at = (const void *)text; *at != '\0'; at++)
        bytes += *at == '"' || *at == '\\' ? 2 : 1;
    return bytes;
}

/* Gives a user an entry; everyone if the user is NULL. Returns false at a node's limits. */
static bool add_entry(struct acl *acl, const char *user, const char *permission,
                      const char *selector)
{
    bool is_role = user == NULL || user[0] == '\0';
    struct budget *left = is_role ? &acl->of_roles : &acl->of_users;
    const char *key = user == NULL ? "*"
                      : is_role    ? MOSQUITTO_ANONYMOUS_ROLE
                                   : conversion_format(acl->conversion, "user %s", user);
    char entry[FILTER_BYTES + 16];
    (void)snprintf(entry, sizeof entry, "%s%s", permission, selector);
    cJSON *list = cJSON_GetObjectItemCaseSensitive(acl->permissions, key);
    for (const cJSON *at = list == NULL ? NULL : list->child; at != NULL; at = at->next) {
        if (strcmp(at->valuestring, entry) == 0)
            return true;
    }
    size_t keys = list == NULL, bytes = measure_json(entry) + keys * measure_json(key);
    if (left->keys < keys || left->entries == 0 || left->bytes < bytes)
        return false;
    *left = (struct budget){left->keys - keys, left->entries - 1, left->bytes - bytes};
    cJSON_AddItemToArray(list != NULL ? list : cJSON_AddArrayToObject(acl->permissions, key),
                         cJSON_CreateString(entry));
    return true;
}

/* Gives a user what the rule allows; everyone if the user is NULL. Returns NULL, or why not. */
static const char *grant_rule(struct acl *acl, const struct rule *rule, const char *user)
{
    static const char full[] = "the permissions have reached a node's limits";
    static const char bridges[] = "$SYS/broker/connection/";
    char filter[FILTER_BYTES], selector[FILTER_BYTES];
    bool reads = (rule->access & ACCESS_READ) != 0, writes = (rule->access & ACCESS_WRITE) != 0;
    const struct rule *deny = find_denial(acl, rule, user);
    if (!substitute_user(rule->filter, user, filter))
        return too_long;
    if (deny != NULL) {
        (void)snprintf(acl->why, sizeof acl->why,
                       "it overlaps the deny rule in line %u; list the allowed topics instead",
                       deny->line.number);
        return acl->why;
    }
    const char *why = write_selector(filter, selector);
    if (why != NULL)
        return why;
    if (has_control_character(selector) || (user != NULL && has_control_character(user)))
        return "the topic or user name contains a control character";
    if (strcmp(filter, "$SYS/#") == 0 || strcmp(filter, "$SYS/broker/#") == 0) {
        if (reads && !add_entry(acl, user, "view_stats", ""))
            return full;
        (void)snprintf(selector, sizeof selector, EMIT_BRIDGE_STATES);
    } else if (strncmp(filter, "$SYS", 4) == 0 && strncmp(filter, bridges, strlen(bridges)) != 0) {
        return "$SYS is read-only, and view_stats would permit all of $SYS/broker/#";
    }
    if (strncmp(filter, "$share", 6) == 0)
        return "a shared subscription is checked against its topic, without $share/GROUP/";
    bool fits = (!reads || add_entry(acl, user, "read:", selector)) &&
                (!writes || add_entry(acl, user, "update:", selector)) &&
                (!writes || !acl->clients->may_retain || add_entry(acl, user, "modify:", selector));
    return fits ? NULL : full;
}

/* Gives the known users their own copies of a pattern. If the role * has it, only those need one
 * whose names $Principal cannot match. Returns how many got one. */
static unsigned expand_pattern(struct acl *acl, const struct rule *rule, bool is_general)
{
    const char *first = NULL, *first_why = NULL;
    unsigned granted = 0, refused = 0;
    for (const struct known_user *user = acl->users; user != NULL; user = user->next) {
        bool is_covered = is_general && (strstr(rule->filter, USER) == NULL ||
                                         selector_is_literal(span_text(user->name)));
        if (is_covered || !pattern_applies(rule, user->name))
            continue;
        const char *why = grant_rule(acl, rule, user->name);
        granted += why == NULL;
        if (why != NULL && refused++ == 0) {
            first = user->name[0] == '\0' ? "anonymous clients" : user->name;
            first_why = conversion_format(acl->conversion, "%s", why);
        }
    }
    if (refused > 0 && (is_general || granted > 0))
        conversion_report(acl->conversion, &rule->line, FINDING_NARROWED,
                          conversion_format(acl->conversion, "not for %s (%u in all): %s", first,
                                            refused, first_why));
    return granted;
}

static void translate_pattern(struct acl *acl, const struct rule *rule)
{
    struct conversion *conversion = acl->conversion;
    bool has_other_names = acl->clients->has_other_names;
    const char *why = NULL;
    for (const struct known_user *user = acl->users; user != NULL; user = user->next) {
        if (strpbrk(user->name, "+#") != NULL)
            why = "mosquitto applies no pattern to the users with + or # in their names";
    }
    if (why == NULL && (why = grant_rule(acl, rule, NULL)) != NULL)
        why = conversion_format(conversion, "%s", why);
    if (expand_pattern(acl, rule, why == NULL) == 0 && why != NULL) {
        conversion_report(conversion, &rule->line, FINDING_OMITTED, why);
        return;
    }
    if (why != NULL)
        conversion_report(
            conversion, &rule->line, has_other_names ? FINDING_NARROWED : FINDING_NOTE,
            conversion_format(conversion, "copied for the listed users only: %s", why));
    else if (has_other_names && strstr(rule->filter, USER) != NULL)
        conversion_report(conversion, &rule->line, FINDING_NOTE,
                          "unlisted user names with / or * match nothing");
    if (strstr(rule->filter, CLIENT) != NULL)
        conversion_report(conversion, &rule->line, FINDING_NOTE,
                          "clients choose their identifiers; those with / or * match nothing");
}

void mosquitto_acl_translate(struct conversion *conversion, const struct mosquitto_clients *clients,
                             const char *file, char *text, cJSON *permissions)
{
    struct acl acl = {.conversion = conversion,
                      .clients = clients,
                      .permissions = permissions,
                      .of_roles = for_roles,
                      .of_users = for_users};
    acl.end_of_allows = &acl.allows;
    for (size_t i = clients->users.count; i > 0; i--)
        add_user(&acl, clients->users.rows[i - 1].name);
    if (clients->has_anonymous)
        add_user(&acl, "");
    parse_list(&acl, file, text);
    for (const struct rule *rule = acl.allows; rule != NULL; rule = rule->next) {
        const char *why = rule->user == NULL ? NULL : grant_rule(&acl, rule, rule->user);
        if (why != NULL)
            conversion_report(conversion, &rule->line, FINDING_OMITTED, why);
    }
    /* Copies of patterns come last, so that they cannot crowd out a user's own rules. */
    for (const struct rule *rule = acl.allows; rule != NULL; rule = rule->next) {
        if (rule->user == NULL)
            translate_pattern(&acl, rule);
    }
}
