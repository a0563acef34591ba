/* test_jwt_claims.c - jwt.require, the forms of roles, and claims as variables. */
#include "daemon/auth/jwt_claims.h"

#include <criterion/criterion.h>
#include <sodium.h>
#include <stdio.h>

#include "daemon/auth/jwt.h"
#include "mesh/sessions/claims.h"
#include "tests/unit/daemon/auth/vectors.h"

static struct config config;
static struct config_error error;
static struct jwt_verdict verdict;
static struct claims claims;

static void begin(void)
{
    cr_assert_geq(sodium_init(), 0);
    config_defaults(&config);
    snprintf(config.jwt_allowed_roles, sizeof config.jwt_allowed_roles, "a,b,c");
}

TestSuite(jwt_claims, .init = begin);

static void set(enum config_key key, const char *text)
{
    cr_assert(config_set(&config, key, text, CONFIG_FLAG, &error), "%s", error.text);
}

static void append_base64(char *token, size_t capacity, const void *data, size_t bytes)
{
    size_t used = strlen(token);
    token[used++] = '.';
    sodium_bin2base64(token + used, capacity - used, data, bytes,
                      sodium_base64_VARIANT_URLSAFE_NO_PADDING);
}

/* Signs and verifies a token with these further members, in which ' stands for ". Returns the
 * reason for a denial; empty: it is valid. */
static const char *verify(const char *members)
{
    static char json[CREDENTIALS_BYTES_MAX], token[2 * CREDENTIALS_BYTES_MAX];
    uint8_t signature[crypto_auth_hmacsha256_BYTES];
    crypto_auth_hmacsha256_state state;
    char errmsg[JWT_KEYS_ERRMSG_BYTES];
    struct text_file none = {.text = NULL};
    snprintf(json, sizeof json, "{'sub':'ada','exp':9999999999,%s}", members);
    for (char *at = json; (at = strchr(at, '\'')) != NULL;)
        *at = '"';
    snprintf(token, sizeof token, "eyJhbGciOiJIUzI1NiJ9");
    append_base64(token, sizeof token, json, strlen(json));
    crypto_auth_hmacsha256_init(&state, (const uint8_t *)VECTOR_SECRET, strlen(VECTOR_SECRET));
    crypto_auth_hmacsha256_update(&state, (const uint8_t *)token, strlen(token));
    crypto_auth_hmacsha256_final(&state, signature);
    append_base64(token, sizeof token, signature, sizeof signature);
    struct jwt_policy *policy = jwt_policy_new(&config, &none, (struct span){0}, &error);
    cr_assert_not_null(policy, "%s", error.text);
    cr_assert(jwt_keys_read(&policy->keys, span_text(VECTOR_SECRET), errmsg));
    jwt_verify(policy, NULL, span_text(token), (struct span){0}, VECTORS_NOW_MS, &verdict);
    jwt_policy_release(policy);
    cr_assert_eq(verdict.result == MESH_PASSWORD_VALID, verdict.errmsg[0] == '\0');
    return verdict.errmsg;
}

static const char *property_of(const char *key)
{
    static char value[64];
    struct span groups = span_of(verdict.groups, verdict.bytes);
    struct property property;
    enum error ignored;
    value[0] = '\0';
    while (schema_group_next(&property_schema, &groups, &property, &ignored)) {
        if (span_equal(property.key, span_text(key)) && property.value.bytes > 0)
            snprintf(value, sizeof value, "%.*s", (int)property.value.bytes,
                     (const char *)property.value.data);
    }
    return value;
}

Test(jwt_claims, every_required_condition_must_hold)
{
    static const struct {
        const char *require, *members;
        bool is_valid;
    } rows[] = {
        {"token_type=access", "'token_type':'access'", true},
        {"token_type=access", "'token_type':'Access'", false},
        {"token_type=access", "'token_type':'access refresh'", false},
        {"token_type=access", "'token_type':{'access':true}", false},
        {"token_type=access", "'Token_Type':'access'", false},
        {"azp=web|mobile", "'azp':'mobile'", true},
        {"azp=web|mobile", "'azp':'web|mobile'", false},
        {"azp=web|mobile", "'azp':''", false},
        {"azp=web,email", "'azp':'web'", false},
        {"azp=web,email", "'azp':'web','email':'a@b'", true},
        {"email", "'email':null", false},
        {"email", "'email':''", false},
        {"email", "'email':[]", false},
        {"org", "'org':{'id':1}", true},
        {"amr=mfa", "'amr':['pwd','mfa']", true},
        {"amr=mfa", "'amr':['pwd',['mfa']]", false},
        {"amr.*.method=totp", "'amr':[{'method':'totp'}]", true},
        {"verified=true,org.id=7", "'verified':true,'org':{'id':7}", true},
        {"verified=true", "'verified':false", false},
        {"scope=live", "'scope':'openid live'", true},
        {"scp=live", "'scp':'openid lively'", false},
        {"hash=YQ==", "'hash':'YQ=='", true},
    };
    for (size_t i = 0; i < sizeof rows / sizeof rows[0]; i++) {
        set(CONFIG_JWT_REQUIRE, rows[i].require);
        cr_expect_eq(verify(rows[i].members)[0] == '\0', rows[i].is_valid, "%s with %s",
                     rows[i].require, rows[i].members);
    }
    set(CONFIG_JWT_REQUIRE, "azp=web");
    cr_expect_str_eq(verify("'azp':'cli'"), "jwt.require has azp=web, and the claim is \"cli\"");
    cr_expect_str_eq(verify("'a':1"), "jwt.require has azp=web, and the claim is missing");
}

Test(jwt_claims, refresh_tokens_are_denied)
{
    static const char *const marked[] = {
        "'token_type':'refresh'",
        "'typ':'Refresh'",
        "'typ':'Offline'",
        "'token_use':'refresh_token'",
        "'type':'RefreshToken'",
        "'token_type':['access','refresh']",
        "'token_type':'urn:ietf:params:oauth:token-type:refresh_token'"};
    for (size_t i = 0; i < sizeof marked / sizeof marked[0]; i++)
        cr_expect_not_null(strstr(verify(marked[i]), " marks a refresh token"), "%s", marked[i]);
    cr_expect_str_eq(verify("'token_use':'access','type':7"), "");
    cr_expect_str_eq(verify("'type':'offline_shop','scope':'offline_access'"), "");
}

Test(jwt_claims, only_a_condition_with_its_value_admits_a_refresh_token)
{
    set(CONFIG_JWT_REQUIRE, "token_type");
    cr_expect_str_eq(verify("'token_type':'refresh'"),
                     "token_type marks a refresh token; log in with an access token");
    set(CONFIG_JWT_REQUIRE, "token_type=access|refresh");
    cr_expect_str_eq(verify("'token_type':'refresh'"), "");
    cr_expect_str_eq(verify("'token_type':'refresh','typ':'Refresh'"), "");
    cr_expect_str_eq(verify("'token_type':'access','typ':'Offline'"),
                     "typ marks a refresh token; log in with an access token");
}

Test(jwt_claims, an_asterisk_opts_in_to_further_forms_of_roles)
{
    static const struct {
        const char *path, *members, *roles;
        bool is_logged;
    } rows[] = {
        {"roles.*", "'roles':{'a':{'1':'x'},'b':false,'c':{},'admin':true}", "a", false},
        {"roles", "'roles':{'a':{'1':'x'},'b':false}", "", true},
        {"roles.*", "'roles':{'a':'false','b':true,'c':0}", "b", true},
        {"roles.*", "'roles':{'a,b':true,'b c':true}", "", false},
        {"roles.*", "'roles':['c']", "c", false},
        {"roles.*", "'roles.*':['b'],'roles':{'a':true}", "b", false},
        {"roles", "'roles':['a b','c',1]", "c", true},
        {"roles", "'roles':' a,,b '", "a,b", false},
        {"roles", "'roles':null", "", false},
        {"*", "'a':true", "", false},
        {"auth.*.name", "'auth':[{'name':'b'},{'x':'c'},{'name':'a'}]", "b,a", false},
        {"auth", "'auth':[{'name':'b'}]", "", true},
        {"auth.*.name", "'auth':['a']", "", true},
        {"auth.*.name", "'auth':'a'", "", true},
        {"apps.*.roles", "'apps':{'x':{'roles':['a']},'y':{'roles':['c']}}", "a,c", false},
        {"apps.*.roles.*", "'apps':[{'roles':{'b':true}}]", "b", false},
        {"https://x.example/roles.*", "'https://x.example/roles':{'c':true}", "c", false},
    };
    for (size_t i = 0; i < sizeof rows / sizeof rows[0]; i++) {
        set(CONFIG_JWT_ROLES_CLAIM, rows[i].path);
        cr_expect_str_eq(verify(rows[i].members), "");
        cr_expect_str_eq(property_of("$Roles"), rows[i].roles, "%s", rows[i].members);
        cr_expect_eq(verdict.warning[0] != '\0', rows[i].is_logged, "%s", rows[i].members);
    }
}

Test(jwt_claims, reading_roles_leaves_the_claim_intact)
{
    set(CONFIG_JWT_ROLES_CLAIM, "scope");
    set(CONFIG_JWT_PROPERTIES, "scope");
    cr_expect_str_eq(verify("'scope':'a b'"), "");
    cr_expect_str_eq(property_of("scope"), "a b");
}

Test(jwt_claims, strings_and_integers_become_variables)
{
    static const struct {
        const char *setting, *members, *text;
        bool is_logged;
    } rows[] = {
        {"team", "'team':['acme',12]", "{\"team\":[\"12\",\"acme\"]}", false},
        {"team", "'team':'acme,beta x'", "{\"team\":[\"acme,beta x\"]}", false},
        {"team=org.id,sub", "'org':{'id':7}", "{\"sub\":[\"ada\"],\"team\":[\"7\"]}", false},
        {"team=orgs.*", "'orgs':{'acme':{'id':1}}", "{\"team\":[\"acme\"]}", false},
        {"team", "'team':[true,1.5,{},[1],9007199254740993,'a']", "{\"team\":[\"a\"]}", true},
        {"team", "'team':['+','a/b','']", "", false},
        {"team", "'other':'acme'", "", false},
        {"", "'team':'acme','$Claims.team':'acme'", "", false},
    };
    for (size_t i = 0; i < sizeof rows / sizeof rows[0]; i++) {
        set(CONFIG_JWT_CLAIMS, rows[i].setting);
        cr_expect_str_eq(verify(rows[i].members), "");
        cr_assert_eq(
            claims_from_groups(&claims, span_of(verdict.groups, verdict.bytes), CLAIMS_KEY_PREFIX),
            ERROR_OK);
        cr_expect(span_equal(span_of(claims.text, claims.bytes), span_text(rows[i].text)), "%s",
                  rows[i].members);
        cr_expect_eq(verdict.warning[0] != '\0', rows[i].is_logged, "%s", rows[i].members);
    }
}

Test(jwt_claims, too_many_values_deny_the_login)
{
    static char members[12000] = "'team':[0";
    for (unsigned i = 1, used = (unsigned)strlen(members); i < 2400; i++)
        used += (unsigned)snprintf(members + used, sizeof members - used, ",%u%s", i,
                                   i == 2399 ? "]" : "");
    set(CONFIG_JWT_CLAIMS, "team");
    cr_expect_str_eq(verify(members), "its claims for jwt.claims have too many values");
}

Test(jwt_claims, malformed_settings_are_rejected)
{
    static const char *const conditions[] = {"=a",    "a=",   "a=b|", "a=|b", "a=b||c", "a!=b",
                                             "a = b", "a==b", "!a",   "a,,b", "a=!b"};
    static const char *const entries[] = {"org.id", "=a", "a=", "a b", "a= b", "a,,b"};
    for (size_t i = 0; i < sizeof conditions / sizeof conditions[0]; i++) {
        set(CONFIG_JWT_REQUIRE, conditions[i]);
        cr_expect_not(jwt_claims_validate_settings(&config, &error), "%s", conditions[i]);
        cr_expect_not_null(strstr(error.text, "jwt.require has"));
    }
    set(CONFIG_JWT_REQUIRE, "");
    for (size_t i = 0; i < sizeof entries / sizeof entries[0]; i++) {
        set(CONFIG_JWT_CLAIMS, entries[i]);
        cr_expect_not(jwt_claims_validate_settings(&config, &error), "%s", entries[i]);
        cr_expect_not_null(strstr(error.text, "jwt.claims has"));
    }
}
