/* test_auth_chain.c - the steps of the authentication chain that the node decides alone. */
#include <criterion/criterion.h>
#include <stdio.h>

#include "mesh/sessions/auth_chain.h"
#include "tests/unit/mesh/cluster.h"

TestSuite(auth_chain, .init = cluster_begin, .fini = cluster_end);

static enum auth_chain_verdict verdict_of(const char *steps, const struct auth_chain_input *proof,
                                          uint32_t *at)
{
    struct auth_chain chain;
    struct strbuf why;
    cr_assert(auth_chain_parse(&chain, span_text(steps), &why), "%s", steps);
    return auth_chain_evaluate(&chain, proof, at);
}

static enum auth_chain_verdict verdict_from(const char *steps, const char *principal, uint32_t *at)
{
    const struct auth_chain_input proof = {.principal = span_text(principal)};
    return verdict_of(steps, &proof, at);
}

static enum auth_chain_verdict verdict(const char *steps, const char *principal)
{
    uint32_t at = 0;
    return verdict_from(steps, principal, &at);
}

Test(auth_chain, is_decided_by_the_first_step_that_does_not_abstain)
{
    cr_assert_eq(verdict("anonymous", ""), AUTH_CHAIN_ALLOWED);
    cr_assert_eq(verdict("anonymous", "ada"), AUTH_CHAIN_DENIED, "all abstaining is no");
    cr_assert_eq(verdict("anonymous,allow", "ada"), AUTH_CHAIN_ALLOWED);
    cr_assert_eq(verdict("anonymous,deny,allow", "ada"), AUTH_CHAIN_DENIED);
    cr_assert_eq(verdict("anonymous,deny", ""), AUTH_CHAIN_ALLOWED);
    cr_assert_eq(verdict("allow", ""), AUTH_CHAIN_ALLOWED);
    cr_assert_eq(verdict("allow,deny", "ada"), AUTH_CHAIN_ALLOWED);
    cr_assert_eq(verdict("deny,allow", ""), AUTH_CHAIN_DENIED);
    cr_assert_eq(verdict("", ""), AUTH_CHAIN_DENIED, "no steps, nobody");
}

Test(auth_chain, certificates_and_keys_have_their_own_steps)
{
    struct auth_chain_input proof = {.owner = span_text("ada"), .is_certified = true};
    struct auth_chain chain;
    struct strbuf why;
    cr_assert_eq(verdict_of("certificate", &proof, &(uint32_t){0}), AUTH_CHAIN_ALLOWED);
    cr_assert_eq(verdict_of("curve", &proof, &(uint32_t){0}), AUTH_CHAIN_DENIED);
    proof.principal = span_text("bob");
    cr_assert_eq(verdict_of("certificate,users", &proof, &(uint32_t){0}), AUTH_CHAIN_DEFERRED);
    proof = (struct auth_chain_input){.owner = span_text("ada")};
    cr_assert_eq(verdict_of("certificate", &proof, &(uint32_t){0}), AUTH_CHAIN_DENIED);
    cr_assert_not(auth_chain_parse(&chain, span_text("users,certificate"), &why));
}

Test(auth_chain, a_key_is_proof_of_its_own_name_and_of_no_other)
{
    static const char steps[] = "curve,anonymous";
    struct span ana = span_text("ana");
    struct auth_chain_input proof = {.owner = ana};
    uint32_t at = 0;
    cr_assert_eq(verdict_of(steps, &proof, &at), AUTH_CHAIN_ALLOWED);
    proof.principal = ana;
    cr_assert_eq(verdict_of(steps, &proof, &at), AUTH_CHAIN_ALLOWED);
    cr_assert_eq(at, 0);
    proof.principal = span_text("bob");
    cr_assert_eq(verdict_of(steps, &proof, &at), AUTH_CHAIN_DENIED);
    at = 0;
    proof = (struct auth_chain_input){.principal = {0}};
    cr_assert_eq(verdict_of(steps, &proof, &at), AUTH_CHAIN_ALLOWED);
    cr_assert_eq(at, 1, "as anybody, not by a key");
}

Test(auth_chain, a_key_is_looked_at_before_anybody_is_asked)
{
    struct auth_chain chain;
    struct strbuf why;
    cr_assert(auth_chain_parse(&chain, span_text("curve,users,handler:a"), &why));
    cr_assert_not(auth_chain_parse(&chain, span_text("users,curve"), &why));
    cr_assert_not(auth_chain_parse(&chain, span_text("handler:a,curve"), &why));
    cr_assert_not(auth_chain_parse(&chain, span_text("jwt,curve"), &why));
}

Test(auth_chain, says_whom_it_has_to_ask_and_goes_on_from_there)
{
    uint32_t at = 0;
    const char *chain = "anonymous,users,handler:corporate,allow";
    cr_assert_eq(verdict_from(chain, "ada", &at), AUTH_CHAIN_DEFERRED);
    cr_assert_eq(at, 1);
    at++;
    cr_assert_eq(verdict_from(chain, "ada", &at), AUTH_CHAIN_DEFERRED);
    cr_assert_eq(at, 2);
    at++;
    cr_assert_eq(verdict_from(chain, "ada", &at), AUTH_CHAIN_ALLOWED);
    at = 0;
    cr_assert_eq(verdict_from("users,deny", "", &at), AUTH_CHAIN_DENIED, "nobody's name is empty");
    cr_assert_eq(at, 1);
}

Test(auth_chain, knows_the_names_of_handlers_that_it_asks)
{
    struct auth_chain chain;
    struct strbuf why;
    cr_assert(auth_chain_parse(&chain, span_text("handler:a,users,handler:b:c"), &why));
    cr_assert(auth_chain_has_handler(&chain, span_text("a")));
    cr_assert(auth_chain_has_handler(&chain, span_text("b:c")));
    cr_assert_not(auth_chain_has_handler(&chain, span_text("b")));
    cr_assert_not(auth_chain_has_handler(&chain, span_text("users")));
    cr_assert(auth_chain_has(&chain, AUTH_STEP_USERS));
    cr_assert_not(auth_chain_has(&chain, AUTH_STEP_ALLOW));
}

Test(auth_chain, steps_that_are_not_there_are_refused_by_name)
{
    static const char *const bad[] = {"ldap",     "anonymous,,deny", "Anonymous", "anonymous, deny",
                                      "handler:", "handler:a/b",     "handler",   "handler:a b",
                                      "users:x"};
    struct auth_chain chain;
    struct strbuf why;
    for (size_t i = 0; i < sizeof bad / sizeof bad[0]; i++)
        cr_assert_not(auth_chain_parse(&chain, span_text(bad[i]), &why), "%s", bad[i]);
    auth_chain_parse(&chain, span_text("anonymous,ldap"), &why);
    cr_assert_eq(memcmp(why.text, "step ldap: ", 11), 0);
    char many[(AUTH_CHAIN_STEPS_MAX + 1) * 5 + 1] = "";
    for (size_t i = 0; i < AUTH_CHAIN_STEPS_MAX + 1; i++)
        snprintf(many + i * 5, 6, "deny,");
    cr_assert_not(auth_chain_parse(&chain, span_text(many), &why));
    many[AUTH_CHAIN_STEPS_MAX * 5] = '\0';
    cr_assert(auth_chain_parse(&chain, span_text(many), &why));
}

/* Sends HELLO with that principal. Returns the code of REFUSED, or ERROR_OK. */
static enum error says_hello(const char *principal, const char *key, uint32_t *client)
{
    struct client_hello hello = {.version_min = 1,
                                 .version_max = 1,
                                 .client_type = span_text("c"),
                                 .principal = span_text(principal)};
    struct property property = {.key = span_text(key), .value = span_text("v")};
    struct client_refused refused;
    uint8_t group[64];
    struct writer writer;
    writer_init(&writer, group, sizeof group);
    schema_group_encode(&property_schema, &property, &writer);
    *client = cluster_connect(0);
    cluster_say(*client, KIND_HELLO, 1, &client_hello_schema, &hello,
                span_of(group, sizeof group - writer.left));
    const struct message *message = cluster_find(*client, KIND_REFUSED, 1);
    if (message == NULL)
        return cluster_find(*client, KIND_WELCOME, 1) != NULL ? ERROR_OK : ERROR_INTERNAL;
    cr_assert_eq(schema_decode(&client_refused_schema, message->fields, &refused), ERROR_OK);
    return (enum error)refused.code;
}

static struct property property_of(uint32_t asker, struct session_id session, const char *key)
{
    struct command command = {
        .verb = COMMAND_GET_PROPERTIES, .session = session, .keys = span_text(key)};
    struct property property;
    struct session_row row;
    enum error error;
    cluster_forget(asker);
    cr_assert_eq(cluster_command(asker, &command, 2).code, ERROR_OK);
    struct span rows = cluster_find(asker, KIND_RESULT, 2)->body;
    cr_assert(schema_group_next(&session_row_schema, &rows, &row, &error));
    if (!schema_group_next(&property_schema, &row.properties, &property, &error))
        property = (struct property){.is_absent = true};
    return property;
}

Test(auth_chain, a_name_taken_unproven_brings_neither_roles_nor_properties)
{
    struct mesh_config *config = &cluster_nodes[0].config;
    config->auth_chain = "allow";
    config->anonymous_roles = "guest";
    cluster_start(0);
    cluster_wait_ms(5000);
    uint32_t named, anonymous;
    cr_assert_eq(says_hello("ada", "tier", &named), ERROR_OK);
    cr_assert_eq(says_hello("", "tier", &anonymous), ERROR_OK);
    struct client_welcome welcome;
    cr_assert_eq(schema_decode(&client_welcome_schema, cluster_find(named, KIND_WELCOME, 1)->fields,
                               &welcome),
                 ERROR_OK);
    struct session_id ada = welcome.session;
    cr_assert_eq(schema_decode(&client_welcome_schema,
                               cluster_find(anonymous, KIND_WELCOME, 1)->fields, &welcome),
                 ERROR_OK);
    cr_assert(span_equal(property_of(named, ada, "$Principal").value, span_text("ada")));
    cr_assert_eq(property_of(named, ada, "$Roles").value.bytes, 0);
    cr_assert(property_of(named, ada, "tier").is_absent);
    cr_assert(
        span_equal(property_of(named, welcome.session, "$Roles").value, span_text("\"guest\"")));
    cr_assert_not(property_of(named, welcome.session, "tier").is_absent);
}

Test(auth_chain, a_new_chain_holds_for_those_who_come_next)
{
    cluster_start(0);
    cluster_wait_ms(5000);
    uint32_t first, client;
    cr_assert_eq(says_hello("", "a", &first), ERROR_OK);
    cr_assert_eq(says_hello("ada", "a", &client), ERROR_ACCESS_DENIED);
    cluster_nodes[0].config.auth_chain = "deny";
    cluster_tell(first, MESH_RECONFIGURED);
    cr_assert_eq(says_hello("", "a", &client), ERROR_ACCESS_DENIED);
    cr_assert(cluster_clients[client].is_cut);
    cr_assert_not(cluster_clients[first].is_cut, "who is in stays");
}

/* `e30` is {}. */
Test(auth_chain, only_what_looks_like_a_token_is_judged_as_one)
{
    static const char *const tokens[] = {"eyJhbGciOiJub25lIn0.e30.", "ewogIH0.e30.a-_Z9"};
    static const char *const others[] = {
        "", "e", "lovelace", "a.b.c", "eyJ.e30", "eyJ.e30.a.b", "eyJ.e30.a+b", "eyJ.e30.a b", "..",
    };
    struct auth_chain_input proof = {.principal = {0}};
    for (size_t i = 0; i < sizeof tokens / sizeof tokens[0]; i++) {
        uint32_t at = 0;
        proof.credentials = span_text(tokens[i]);
        cr_expect_eq(verdict_of("jwt,allow", &proof, &at), AUTH_CHAIN_DEFERRED, "%s", tokens[i]);
    }
    for (size_t i = 0; i < sizeof others / sizeof others[0]; i++) {
        uint32_t at = 0;
        proof.credentials = span_text(others[i]);
        cr_expect_eq(verdict_of("jwt,allow", &proof, &at), AUTH_CHAIN_ALLOWED, "%s", others[i]);
    }
}

Test(auth_chain, a_token_is_unwrapped)
{
    static const char *const wrapped[] = {
        "eyJ0.e30.c2ln\n",         " eyJ0.e30.c2ln\r\n",  "Bearer eyJ0.e30.c2ln",
        "bearer  eyJ0.e30.c2ln\n", "\"eyJ0.e30.c2ln\"\n", "\"Bearer eyJ0.e30.c2ln\"",
    };
    for (size_t i = 0; i < sizeof wrapped / sizeof wrapped[0]; i++) {
        const struct auth_chain_input proof = {.credentials = span_text(wrapped[i])};
        uint32_t at = 0;
        cr_expect_eq(verdict_of("jwt,anonymous", &proof, &at), AUTH_CHAIN_DEFERRED, "%s",
                     wrapped[i]);
        cr_expect(span_equal(auth_chain_token(proof.credentials), span_text("eyJ0.e30.c2ln")));
    }
}

Test(auth_chain, a_malformed_token_does_not_make_a_guest)
{
    static const char *const malformed[] = {"eyJ0.e30", "{\"token\":\"eyJ0.e30.c2ln\"}",
                                            "Bearer%20eyJ0.e30.c2ln", "eyJ0.e30.c2ln=="};
    struct auth_chain_input proof = {.credentials = span_text("a-session-cookie")};
    uint32_t at = 0;
    cr_expect_eq(verdict_of("jwt,anonymous", &proof, &at), AUTH_CHAIN_ALLOWED);
    for (size_t i = 0; i < sizeof malformed / sizeof malformed[0]; i++) {
        proof.credentials = span_text(malformed[i]);
        at = 0;
        cr_expect_eq(verdict_of("jwt,anonymous", &proof, &at), AUTH_CHAIN_DENIED, "%s",
                     malformed[i]);
        at = 0;
        cr_expect_eq(verdict_of("jwt,handler:a,anonymous", &proof, &at), AUTH_CHAIN_DEFERRED);
        at = 0;
        cr_expect_eq(verdict_of("anonymous", &proof, &at), AUTH_CHAIN_ALLOWED);
    }
}
