/* test_permissions.c - what the operator's permissions allow each role. */
#include <criterion/criterion.h>
#include <stdio.h>

#include "mesh/sessions/permissions.h"

static struct permissions permissions;

#define COMPILE(...)                                                                               \
    compile((struct mesh_permission[]){__VA_ARGS__},                                               \
            sizeof(struct mesh_permission[]){__VA_ARGS__} / sizeof(struct mesh_permission))

static void compile(const struct mesh_permission *entries, size_t count)
{
    struct strbuf why;
    cr_assert(permissions_validate(entries, (uint32_t)count, &why), "%.*s", (int)why.bytes,
              why.text);
    permissions_compile(&permissions, 7, entries, (uint32_t)count);
}

static bool may(const char *roles, enum permission permission, const char *path)
{
    struct permission_set rights =
        permissions_resolve(&permissions, span_text(roles), (struct span){0});
    return permissions_allow(&permissions, &rights, permission, span_text(path));
}

static bool are_same(const struct permissions *a, const struct permission_set *set_a,
                     const struct permissions *b, const struct permission_set *set_b,
                     enum permission permission)
{
    return permissions_compare(a, set_a, b, set_b, permission) == PERMISSIONS_SAME;
}

Test(permissions, that_nobody_was_given_are_denied)
{
    permissions_compile(&permissions, 7, NULL, 0);
    for (unsigned permission = 0; permission < PERMISSIONS; permission++)
        cr_assert_not(may("\"admin\"", (enum permission)permission, "a/b"));
    cr_assert(may("", PERMISSION_NONE, ""), "what needs no permission needs none");
}

Test(permissions, of_the_star_are_all_of_them_for_everybody)
{
    COMPILE({"*", "*"});
    for (unsigned permission = 0; permission < PERMISSIONS; permission++)
        cr_assert(may("", (enum permission)permission, "a/b"));
}

Test(permissions, are_given_by_role)
{
    COMPILE({"admin", "*"}, {"viewer", "view_session"}, {"viewer", "view_mesh"});
    cr_assert(may("\"admin\"", PERMISSION_MODIFY_SESSION, ""));
    cr_assert(may("\"other\",\"viewer\"", PERMISSION_VIEW_SESSION, ""));
    cr_assert_not(may("\"viewer\"", PERMISSION_MODIFY_SESSION, ""));
    cr_assert_not(may("\"view\"", PERMISSION_VIEW_SESSION, ""));
    cr_assert_not(may("", PERMISSION_VIEW_SESSION, ""));
}

Test(permissions, with_a_selector_hold_where_it_matches)
{
    COMPILE({"*", "send_to_handler:public/**"}, {"trader", "send_to_handler:orders/+/new"},
            {"feeder", "update:prices/**"}, {"feeder", "send_to_handler"});
    cr_assert(may("", PERMISSION_SEND_TO_HANDLER, "public/x/y"));
    cr_assert_not(may("", PERMISSION_SEND_TO_HANDLER, "orders/7/new"));
    cr_assert(may("\"trader\"", PERMISSION_SEND_TO_HANDLER, "orders/7/new"));
    cr_assert(may("\"trader\"", PERMISSION_SEND_TO_HANDLER, "public"), "everybody's too");
    cr_assert_not(may("\"trader\"", PERMISSION_SEND_TO_HANDLER, "orders/7/old"));
    cr_assert_not(may("\"trader\"", PERMISSION_SEND_TO_SESSION, "orders/7/new"));
    cr_assert(may("\"feeder\"", PERMISSION_UPDATE_TOPIC, "prices/a"));
    cr_assert_not(may("\"feeder\"", PERMISSION_UPDATE_TOPIC, "price"));
    cr_assert(may("\"feeder\",\"trader\"", PERMISSION_SEND_TO_HANDLER, "any/where"));
}

/* Each permission given alone allows itself and nothing else: the matrix has no other cell. */
Test(permissions, allow_exactly_what_they_name)
{
    for (unsigned given = 0; given < PERMISSIONS; given++) {
        const char *name = permissions_name((enum permission)given);
        COMPILE({"r", name});
        for (unsigned asked = 0; asked < PERMISSIONS; asked++) {
            cr_assert_eq(may("\"r\"", (enum permission)asked, "a"), asked == given, "%s, %s", name,
                         permissions_name((enum permission)asked));
            cr_assert_not(may("\"s\"", (enum permission)asked, "a"));
        }
    }
}

static void refused(const char *role, const char *entry, const char *says)
{
    struct mesh_permission bad = {role, entry};
    struct strbuf why;
    char text[STRBUF_BYTES + 1];
    cr_assert_not(permissions_validate(&bad, 1, &why), "%s: %s", role, entry);
    snprintf(text, sizeof text, "%.*s", (int)why.bytes, why.text);
    cr_assert_not_null(strstr(text, says), "%s", text);
    cr_assert_not_null(strstr(text, role), "%s", text);
}

Test(permissions, that_cannot_be_understood_are_refused_with_role_and_entry)
{
    refused("trader", "fly", "entry fly: unknown permission; valid ones are *, read_topic");
    refused("trader", "", "unknown permission");
    refused("trader", "View_session", "unknown permission");
    refused("trader", ":a/b", "unknown permission");
    refused("trader", "view_session:a", "takes no selector");
    refused("trader", "view_session:", "takes no selector");
    refused("trader", "update:prices/*", "entry update:prices/*: the selector must be");
    refused("trader", "update_topic:", "the selector must be");
    refused("trader", "*:a", "unknown permission");
    refused("two words", "*", "a role is * or");
}

/* A naive judge: reads the operator's entries anew for each question, segment by segment. */
static bool segment_fits(const char *wanted, size_t wanted_bytes, const char *found,
                         size_t found_bytes)
{
    return (wanted_bytes == 1 && wanted[0] == '+') ||
           (wanted_bytes == found_bytes && memcmp(wanted, found, found_bytes) == 0);
}

static bool naive_match(const char *selector, const char *path)
{
    for (;;) {
        size_t wanted = strcspn(selector, "/"), found = strcspn(path, "/");
        if (strcmp(selector, "**") == 0)
            return true;
        if (*path == '\0' || *selector == '\0')
            return *path == *selector;
        if (!segment_fits(selector, wanted, path, found))
            return false;
        selector += wanted + (selector[wanted] == '/');
        path += found + (path[found] == '/');
    }
}

static bool naive_may(const struct mesh_permission *entries, size_t count, unsigned roles_held,
                      const char *permission, const char *path)
{
    for (size_t i = 0; i < count; i++) {
        const char *colon = strchr(entries[i].entry, ':');
        size_t name_bytes =
            colon == NULL ? strlen(entries[i].entry) : (size_t)(colon - entries[i].entry);
        bool is_held = entries[i].role[0] == '*' || (roles_held >> (entries[i].role[0] - 'a') & 1);
        bool is_named = strcmp(entries[i].entry, "*") == 0 ||
                        (name_bytes == strlen(permission) &&
                         memcmp(entries[i].entry, permission, name_bytes) == 0);
        if (is_held && is_named && (colon == NULL || naive_match(colon + 1, path)))
            return true;
    }
    return false;
}

/* xorshift: the same questions in every run. */
static uint64_t dice(uint64_t *state, uint64_t below)
{
    *state ^= *state << 13;
    *state ^= *state >> 7;
    *state ^= *state << 17;
    return *state % below;
}

Test(permissions, agree_with_a_naive_judge)
{
    static const char *const roles[] = {"*", "a", "b", "c"};
    static const char *const given[] = {"*",
                                        "view_session",
                                        "send_to_handler",
                                        "send_to_handler:x/**",
                                        "send_to_handler:+/y",
                                        "send_to_handler:x",
                                        "send_to_handler:**",
                                        "send_to_handler:+/+/**",
                                        "read_topic:x/y",
                                        "modify_session",
                                        "register_handler:x/+/y",
                                        "register_handler:y/**"};
    static const char *const asked[] = {"view_session",   "send_to_handler",  "read_topic",
                                        "modify_session", "register_handler", "view_mesh"};
    static const enum permission numbers[] = {
        PERMISSION_VIEW_SESSION,   PERMISSION_SEND_TO_HANDLER,  PERMISSION_READ_TOPIC,
        PERMISSION_MODIFY_SESSION, PERMISSION_REGISTER_HANDLER, PERMISSION_VIEW_MESH};
    static const char *const held[] = {"",      "\"a\"",       "\"b\"",       "\"a\",\"b\"",
                                       "\"c\"", "\"a\",\"c\"", "\"b\",\"c\"", "\"a\",\"b\",\"c\""};
    static const char *const paths[] = {"x", "y", "x/y", "x/x", "x/x/y", "y/x/y/x", "xy", "+"};
    uint64_t state = 88172645463325252u;
    size_t allowed = 0, questions = 0;
    for (int round = 0; round < 2000; round++) {
        struct mesh_permission entries[6];
        size_t count = dice(&state, 7);
        for (size_t i = 0; i < count; i++)
            entries[i] = (struct mesh_permission){roles[dice(&state, 4)], given[dice(&state, 12)]};
        permissions_compile(&permissions, 7, entries, (uint32_t)count);
        for (int question = 0; question < 50; question++, questions++) {
            unsigned roles_held = (unsigned)dice(&state, 8);
            size_t what = dice(&state, 6);
            const char *path = paths[dice(&state, 8)];
            bool is_allowed = may(held[roles_held], numbers[what], path);
            cr_assert_eq(is_allowed, naive_may(entries, count, roles_held, asked[what], path),
                         "%s at %s for %s", asked[what], path, held[roles_held]);
            allowed += is_allowed;
        }
    }
    cr_assert(allowed > questions / 10 && allowed < questions * 9 / 10, "%zu of %zu", allowed,
              questions);
}

Test(permissions, have_limits)
{
    static struct mesh_permission entries[PERMISSIONS_RULES_MAX + 1];
    static char roles[PERMISSIONS_ROLES_MAX][8];
    struct strbuf why;
    for (size_t i = 0; i <= PERMISSIONS_RULES_MAX; i++)
        entries[i] = (struct mesh_permission){"a", "send_to_handler:a/b"};
    cr_assert(permissions_validate(entries, PERMISSIONS_RULES_MAX, &why));
    permissions_compile(&permissions, 7, entries, PERMISSIONS_RULES_MAX);
    cr_assert(may("\"a\"", PERMISSION_SEND_TO_HANDLER, "a/b"));
    cr_assert_not(permissions_validate(entries, PERMISSIONS_RULES_MAX + 1, &why));
    for (size_t i = 0; i < PERMISSIONS_ROLES_MAX; i++) {
        snprintf(roles[i], sizeof roles[i], "r%zu", i);
        entries[i].role = roles[i];
    }
    cr_assert_not(permissions_validate(entries, PERMISSIONS_ROLES_MAX, &why), "and everybody");
    entries[0].role = "*";
    cr_assert(permissions_validate(entries, PERMISSIONS_ROLES_MAX, &why));
    permissions_compile(&permissions, 7, entries, PERMISSIONS_ROLES_MAX);
    cr_assert(may("\"r63\"", PERMISSION_SEND_TO_HANDLER, "a/b"));
}

/* Whether what roles may read stays the same when `before` becomes `after`. */
static bool is_same_reading(const char *const before[2][2], const char *roles_before,
                            const char *const after[2][2], const char *roles_after)
{
    static struct permissions was, is;
    struct mesh_permission entries[2];
    for (int i = 0; i < 2; i++)
        entries[i] = (struct mesh_permission){before[i][0], before[i][1]};
    permissions_compile(&was, 7, entries, 2);
    for (int i = 0; i < 2; i++)
        entries[i] = (struct mesh_permission){after[i][0], after[i][1]};
    permissions_compile(&is, 7, entries, 2);
    struct permission_set had =
        permissions_resolve(&was, span_text(roles_before), (struct span){0});
    struct permission_set has = permissions_resolve(&is, span_text(roles_after), (struct span){0});
    return are_same(&was, &had, &is, &has, PERMISSION_READ_TOPIC);
}

Test(permissions, are_compared_by_what_they_give)
{
    const char *const places[2][2] = {{"*", "read:a/**"}, {"x", "read:b/**"}};
    const char *const others[2][2] = {{"y", "read:c/**"}, {"*", "read:a/**"}};
    const char *const all[2][2] = {{"*", "read"}, {"x", "read:b/**"}};
    const char *const none[2][2] = {{"*", "view_mesh"}, {"x", "update:a/**"}};
    cr_assert(is_same_reading(places, "", places, ""), "nothing was changed");
    cr_assert(is_same_reading(places, "", places, "\"other\""), "a role that gives nothing");
    cr_assert(is_same_reading(places, "", others, ""), "rules of roles it has not, other numbers");
    cr_assert_not(is_same_reading(places, "", places, "\"x\""));
    cr_assert_not(is_same_reading(places, "\"x\"", places, ""));
    cr_assert_not(is_same_reading(places, "\"x\"", others, "\"y\""), "as many, and others");
    cr_assert(is_same_reading(all, "", all, "\"x\""), "more than everywhere there is not");
    cr_assert_not(is_same_reading(all, "", places, ""));
    cr_assert_not(is_same_reading(none, "", all, ""));
    cr_assert(is_same_reading(none, "", none, "\"x\""), "neither may read");
}

static struct permission_set rights_of(const char *principal)
{
    return permissions_resolve(&permissions, (struct span){0}, span_text(principal));
}

static bool may_read(const char *principal, const char *path)
{
    struct permission_set rights = rights_of(principal);
    return permissions_allow(&permissions, &rights, PERMISSION_READ_TOPIC, span_text(path));
}

Test(permissions, of_each_principal_hold_for_its_own_name)
{
    COMPILE({"*", "read:users/$Principal/**"}, {"*", "update:users/$Principal"});
    cr_expect(may_read("ada", "users/ada"));
    cr_expect(may_read("ada", "users/ada/cart"));
    cr_expect_not(may_read("ada", "users/bob/cart"));
    cr_expect_not(may_read("ada", "users"));
    cr_expect_not(may_read("ada", "users/adam/cart"));
    cr_expect_not(may_read("ada", "users/$Principal/cart"));
    struct permission_set ada = rights_of("ada");
    cr_expect(
        permissions_allow(&permissions, &ada, PERMISSION_UPDATE_TOPIC, span_text("users/ada")));
    cr_expect_not(
        permissions_allow(&permissions, &ada, PERMISSION_UPDATE_TOPIC, span_text("users/ada/x")));
}

Test(permissions, of_a_name_that_is_no_segment_are_none)
{
    static const char *const names[] = {"", "+", "*", "**", "a/b", "/", "a*"};
    static const char *const paths[] = {"users",     "users/+", "users/*/x",  "users/**",
                                        "users/a/b", "users/a", "users/a*/x", "users/ada/cart"};
    COMPILE({"*", "read:users/$Principal/**"});
    for (size_t i = 0; i < sizeof names / sizeof names[0]; i++) {
        struct permission_set rights = rights_of(names[i]);
        for (size_t j = 0; j < sizeof paths / sizeof paths[0]; j++)
            cr_expect_not(may_read(names[i], paths[j]), "%s: %s", names[i], paths[j]);
        cr_expect_not(permissions_allow_within(&permissions, &rights, PERMISSION_READ_TOPIC,
                                               span_text("users/**")));
    }
}

Test(permissions, of_each_principal_are_part_of_what_selectors_match)
{
    COMPILE({"*", "read:users/$Principal/**"});
    static const struct {
        const char *selector;
        bool meets, is_covered;
    } cases[] = {
        {"users/+/cart", true, false},  {"users/**", true, false},   {"**", true, false},
        {"users/ada/**", true, true},   {"users/ada/+", true, true}, {"users/ada", true, true},
        {"users/bob/**", false, false}, {"users/+", true, false},    {"users", false, false},
        {"shops/+/cart", false, false},
    };
    struct permission_set ada = rights_of("ada");
    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        struct span selector = span_text(cases[i].selector);
        cr_expect_eq(permissions_allow_within(&permissions, &ada, PERMISSION_READ_TOPIC, selector),
                     cases[i].meets, "%s", cases[i].selector);
        cr_expect_eq(permissions_cover(&permissions, &ada, PERMISSION_READ_TOPIC, selector),
                     cases[i].is_covered, "%s", cases[i].selector);
    }
}

Test(permissions, change_with_the_name_only_if_a_rule_has_it)
{
    COMPILE({"*", "read:users/$Principal"}, {"*", "update:prices/**"});
    struct permission_set ada = rights_of("ada"), bob = rights_of("bob");
    cr_expect(are_same(&permissions, &ada, &permissions, &ada, PERMISSION_READ_TOPIC));
    cr_expect_not(are_same(&permissions, &ada, &permissions, &bob, PERMISSION_READ_TOPIC));
    cr_expect(are_same(&permissions, &ada, &permissions, &bob, PERMISSION_UPDATE_TOPIC));
}

Test(permissions, take_the_name_once_in_a_selector)
{
    const struct mesh_permission twice = {"*", "read:$Principal/$Principal"};
    struct strbuf why;
    cr_expect_not(permissions_validate(&twice, 1, &why));
    COMPILE({"*", "read:$Principal"}, {"*", "read:my$Principal/x"});
    cr_expect(may_read("ada", "ada"));
    cr_expect(may_read("ada", "my$Principal/x"), "a part of a segment is a plain text");
    cr_expect_not(may_read("ada", "myada/x"));
}

static bool may_read_as(const char *principal, const char *name, const char *path)
{
    struct permission_set set =
        permissions_resolve(&permissions, span_text(""), span_text(principal));
    permissions_set_name(&permissions, &set, span_text(name));
    return permissions_allow(&permissions, &set, PERMISSION_READ_TOPIC, span_text(path));
}

Test(permissions, entries_of_a_user_apply_to_nobody_else)
{
    COMPILE({"user ada", "read:a"}, {"user b/c d", "read:b"}, {"*", "read:all"},
            {"user ada", "update:c"}, {"user ada", "read:d"}, {"user root", "read"});
    cr_assert(may_read_as("ada", "", "a") && may_read_as("ada", "", "d"));
    cr_assert(may_read_as("ada", "", "all") && may_read_as("root", "", "c"));
    cr_assert(may_read_as("b/c d", "", "b"));
    cr_assert_not(may_read_as("ada", "", "b") || may_read_as("ada", "", "c"));
    cr_assert_not(may_read_as("", "ada", "a") || may("\"ada\"", PERMISSION_READ_TOPIC, "a"));
}

Test(permissions, users_are_limited)
{
    static struct mesh_permission entries[PERMISSIONS_USERS_MAX + 1];
    static char users[PERMISSIONS_USERS_MAX + 1][16];
    struct strbuf why;
    for (unsigned i = 0; i <= PERMISSIONS_USERS_MAX; i++) {
        snprintf(users[i], sizeof users[i], "user %u", i);
        entries[i] = (struct mesh_permission){users[i], "read:a"};
    }
    cr_assert_not(permissions_validate(entries, PERMISSIONS_USERS_MAX + 1, &why));
    compile(entries, PERMISSIONS_USERS_MAX);
    cr_assert(may_read_as("2047", "", "a") && !may_read_as("2048", "", "a"));
}

Test(permissions, names_are_neither_wildcards_nor_the_empty_level)
{
    static const char *const odd[] = {"", "+", "#", "**", "#e", "x/y", "x#s"};
    COMPILE({"*", "read:c/*{name}/**"}, {"*", "read:$Principal/u"});
    cr_assert(may_read_as("ada", "x", "c/x/y"));
    for (size_t i = 0; i < sizeof odd / sizeof odd[0]; i++)
        cr_assert_not(may_read_as("x", odd[i], "c/x/y") || may_read_as("x", odd[i], "c/#e") ||
                      may_read_as("x", odd[i], "c/x#s"));
    cr_assert_not(may_read_as("#e", "", "#e/u"));
}

Test(permissions, unreserved_excludes_dollar_topics)
{
    COMPILE({"*", "read:*{unreserved}/**"});
    const struct permission_set set =
        permissions_resolve(&permissions, span_text(""), span_text(""));
    cr_assert(may_read_as("", "", "a") && may_read_as("", "", "#e/$a"));
    cr_assert_not(may_read_as("", "", "$a/b"));
    cr_assert(permissions_cover_emitted(&permissions, &set, span_text("**")));
    cr_assert_not(permissions_cover_emitted(&permissions, &set, span_text("$a/**")));
    cr_assert_not(permissions_cover(&permissions, &set, PERMISSION_READ_TOPIC, span_text("+/b")));
}
