/* fuzz_jwt.c - reads any bytes as a file of keys, as a published key set, as a token, and as a
 * line of settings followed by claims. Keys that were read can be used, and no token is valid. */
#include "daemon/auth/jwt.h"

#include <sodium.h>
#include <stdio.h>
#include <stdlib.h>

#include "daemon/auth/jwt_claims.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

/* An Ed25519 key whose secret part nobody has. */
static const char key[] = "MCowBQYDK2VwAyEAGb9ECWmEzf6FQbrBZ9w7lshQhqowtrbLDFw4rXAxZuE=";

static void need(bool holds)
{
    if (!holds)
        abort();
}

static struct jwt_policy *rules_new(void)
{
    static struct config config;
    struct config_error error;
    struct text_file none = {.text = NULL};
    char why[JWT_KEYS_ERRMSG_BYTES];
    need(sodium_init() >= 0);
    config_defaults(&config);
    struct jwt_policy *rules = jwt_policy_new(&config, &none, (struct span){0}, &error);
    need(rules != NULL && jwt_keys_add_base64(&rules->keys, (struct span){0}, span_text(key), why));
    return rules;
}

static bool format_value(void *sink, const cJSON *value, bool is_element)
{
    char number[JWT_CLAIMS_NUMBER_BYTES];
    (void)sink;
    need(value != NULL && (is_element || !cJSON_IsArray(value)));
    return jwt_claims_text(value, number) != NULL;
}

static void read_claims(const char *text)
{
    static struct config config;
    struct config_error error;
    struct span line = span_of(text, strcspn(text, "\n"));
    snprintf(config.jwt_require, sizeof config.jwt_require, "%.*s", (int)line.bytes, text);
    snprintf(config.jwt_claims, sizeof config.jwt_claims, "%.*s", (int)line.bytes, text);
    (void)jwt_claims_validate_settings(&config, &error);
    cJSON *claims = cJSON_Parse(text + line.bytes);
    (void)jwt_claims_each(claims, line, format_value, NULL);
    need(!jwt_claims_meet(claims, line) || cJSON_IsObject(claims));
    need(jwt_claims_refresh_marker(claims, claims, line) == NULL || cJSON_IsObject(claims));
    cJSON_Delete(claims);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    static struct jwt_policy *rules;
    static struct jwt_keys keys = {.algorithms = JWT_ALGORITHMS_ALL};
    static struct jwt_verdict verdict;
    char why[JWT_KEYS_ERRMSG_BYTES];
    if (rules == NULL)
        rules = rules_new();
    if (size > CREDENTIALS_BYTES_MAX)
        return 0;
    char *text = malloc(size + 1);
    need(text != NULL);
    if (size > 0)
        memcpy(text, data, size);
    text[size] = '\0';
    bool is_good = jwt_keys_read(&keys, span_of(text, size), why);
    need(is_good == (keys.count > 0) || !is_good);
    for (uint32_t i = 0; i < keys.count; i++)
        need((keys.list[i].secret == NULL) != (keys.list[i].public_key == NULL));
    jwt_keys_clear(&keys);
    jwt_verify(rules, NULL, span_of(text, size), (struct span){0}, 0, &verdict);
    need(verdict.result == MESH_PASSWORD_UNKNOWN || verdict.result == MESH_PASSWORD_WRONG);
    read_claims(text);
    (void)jwt_keys_read_published(&keys, text, size, why);
    need(!jwt_keys_have_secret(&keys));
    jwt_keys_clear(&keys);
    free(text);
    return 0;
}
