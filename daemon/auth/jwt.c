/* Invariants:
 *
 * (JW1) the type of a key decides the family of algorithms that it is used with
 * (JW2) no claim is read before the signature is verified
 * (JW3) a token is valid only if every check passes */
#include "daemon/auth/jwt.h"

#include <cjson/cJSON.h>
#include <math.h>
#include <sodium.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>

#include "common/base64.h"
#include "common/json_scan.h"
#include "daemon/auth/jwt_claims.h"
#include "mesh/sessions/claims.h"
#include "proto/selector.h"
#include "proto/writer.h"

__attribute__((format(printf, 2, 3))) static bool deny(struct jwt_verdict *verdict,
                                                       const char *format, ...)
{
    va_list arguments;
    va_start(arguments, format);
    vsnprintf(verdict->errmsg, sizeof(verdict->errmsg), format, arguments);
    va_end(arguments);
    verdict->result = MESH_PASSWORD_WRONG;
    return false;
}

/* -- parts -- */

/* The parts between the dots, as they came. */
struct parts {
    struct span header, claims, signature, signed_text;
};

static struct parts parts_of(struct span token)
{
    struct parts parts;
    struct span rest = token;
    parts.header = span_split(&rest, '.');
    parts.claims = span_split(&rest, '.');
    parts.signature = rest;
    parts.signed_text = span_of(token.data, parts.header.bytes + 1 + parts.claims.bytes);
    return parts;
}

/* Decodes a part. Returns its length; 0 if it is malformed. */
static size_t part_decode(struct span part, uint8_t *data, size_t capacity)
{
    size_t bytes = 0;
    bool is_valid = base64_decode(data, capacity, (const char *)part.data, part.bytes, NULL, &bytes,
                                  NULL, sodium_base64_VARIANT_URLSAFE_NO_PADDING) == 0;
    return is_valid ? bytes : 0;
}

/* Parses a part as a JSON object. Returns NULL if it is not one. */
static cJSON *part_object(struct span part)
{
    char *text = calloc(1, part.bytes + 1);
    size_t bytes = text == NULL ? 0 : part_decode(part, (uint8_t *)text, part.bytes);
    struct json_scan *scan = calloc(1, sizeof(*scan));
    cJSON *object = NULL;
    if (scan != NULL && bytes > 0 && json_scan(text, bytes, scan))
        object = cJSON_ParseWithLength(text, bytes);
    free(scan);
    free(text);
    if (cJSON_IsObject(object))
        return object;
    cJSON_Delete(object);
    return NULL;
}

/* -- the signature -- */

enum { SIGNATURE_BYTES_MAX = JWT_KEYS_RSA_BITS_MAX / 8 };

static const char *text_of(const cJSON *object, const char *name)
{
    const char *text = cJSON_GetStringValue(cJSON_GetObjectItemCaseSensitive(object, name));
    return text == NULL ? "" : text;
}

struct key_search {
    enum jwt_algorithm algorithm;
    const char *kid; /* empty: the token has none */
    struct span text, signature;
    bool has_tried, has_found_kid;
};

/* Returns the key that has signed the token, or NULL. A key without a kid is tried for each kid. */
static const struct jwt_key *find_signer(const struct jwt_keys *keys, struct key_search *search)
{
    for (uint32_t i = 0; keys != NULL && i < keys->count; i++) {
        const struct jwt_key *key = &keys->list[i];
        bool are_named = search->kid[0] != '\0' && key->kid[0] != '\0';
        if (are_named && strcmp(search->kid, key->kid) != 0)
            continue;
        search->has_found_kid = search->has_found_kid || are_named;
        if ((key->algorithms >> search->algorithm & 1) == 0)
            continue;
        search->has_tried = true;
        struct span secret = span_of(key->secret, key->secret_bytes);
        if (key->secret != NULL ? jwt_algorithm_verify_hmac(search->algorithm, secret, search->text,
                                                            search->signature)
                                : jwt_algorithm_verify(search->algorithm, key->public_key,
                                                       search->text, search->signature))
            return key;
    }
    return NULL;
}

/* Returns whether the provider may have a key that this node lacks. Some replace a key and keep its
 * kid, or use none, so any bad signature can mean that. */
static bool may_lack_key(const struct jwt_policy *policy, const struct key_search *search)
{
    bool is_symmetric = (jwt_algorithm_set_of(JWT_SECRET) >> search->algorithm & 1) != 0;
    return policy->source.url[0] != '\0' && !is_symmetric;
}

/* The header only chooses among the keys: URLs and keys in it are ignored. */
static bool verify_signature(const struct jwt_policy *policy, const struct jwt_keys *fetched,
                             const cJSON *header, const struct parts *parts,
                             struct jwt_verdict *verdict)
{
    uint8_t data[SIGNATURE_BYTES_MAX];
    const char *name = text_of(header, "alg"), *kid = text_of(header, "kid");
    struct key_search search = {
        .algorithm = jwt_algorithm_find(span_text(name)),
        .kid = kid,
        .text = parts->signed_text,
        .signature = {data, part_decode(parts->signature, data, sizeof(data))},
    };
    if (search.algorithm == JWT_ALGORITHMS)
        return deny(verdict, "no key for alg %.16s", name);
    if ((policy->keys.algorithms >> search.algorithm & 1) == 0)
        return deny(verdict, "no key for alg %.16s, which is not in jwt.algorithms", name);
    const struct jwt_key *key = find_signer(&policy->keys, &search);
    if (key == NULL)
        key = find_signer(fetched, &search);
    if (key != NULL) {
        verdict->fingerprint = key->fingerprint;
        return true;
    }
    verdict->needs_key = may_lack_key(policy, &search);
    verdict->is_key_known =
        search.has_found_kid || (kid[0] == '\0' && search.has_tried && fetched != NULL);
    if (search.has_tried)
        return deny(verdict, "signature");
    if (kid[0] == '\0')
        return deny(verdict, "no key for alg %.16s", name);
    return deny(verdict, "no key for alg %.16s and kid %.64s", name, kid);
}

/* -- claims -- */

/* Returns whether the list a,b has the text. */
static bool is_listed(const char *list, struct span text)
{
    for (struct span rest = span_text(list); rest.bytes > 0;) {
        if (span_equal(span_split(&rest, ','), text))
            return true;
    }
    return false;
}

/* Returns whether the claim, a string or an array of strings, has a value from the list. */
static bool claim_is_in(const cJSON *claim, const char *list)
{
    const cJSON *item = NULL;
    if (cJSON_IsString(claim))
        return is_listed(list, span_text(claim->valuestring));
    cJSON_ArrayForEach(item, claim)
    {
        if (cJSON_IsArray(claim) && cJSON_IsString(item) &&
            is_listed(list, span_text(item->valuestring)))
            return true;
    }
    return false;
}

static bool verify_audience_and_issuer(const struct jwt_policy *policy, const cJSON *claims,
                                       struct jwt_verdict *verdict)
{
    const cJSON *audience = cJSON_GetObjectItemCaseSensitive(claims, "aud");
    const cJSON *issuer = cJSON_GetObjectItemCaseSensitive(claims, "iss");
    char shown[JWT_CLAIMS_SHOWN_BYTES];
    if (policy->audience[0] != '\0' && !claim_is_in(audience, policy->audience))
        return deny(verdict, "audience: aud is %s, and jwt.audience has %.80s",
                    jwt_claims_show(audience, shown), policy->audience);
    if (policy->issuer[0] != '\0' && !claim_is_in(issuer, policy->issuer))
        return deny(verdict, "issuer: iss is %s, and jwt.issuer has %.80s",
                    jwt_claims_show(issuer, shown), policy->issuer);
    return true;
}

static bool verify_required(const struct jwt_policy *policy, const cJSON *claims,
                            struct jwt_verdict *verdict)
{
    char shown[JWT_CLAIMS_SHOWN_BYTES];
    for (struct span rest = span_text(policy->require); rest.bytes > 0;) {
        struct span condition = span_split(&rest, ','), allowed = condition;
        if (!jwt_claims_meet(claims, condition))
            return deny(verdict, "jwt.require has %.*s, and the claim is %s",
                        condition.bytes < 100 ? (int)condition.bytes : 100,
                        (const char *)condition.data,
                        jwt_claims_show(jwt_claims_find(claims, span_split(&allowed, '=')), shown));
    }
    return true;
}

/* A refresh token lasts for weeks, and only its issuer knows whether the user has logged out. */
static bool verify_type(const struct jwt_policy *policy, const cJSON *header, const cJSON *claims,
                        struct jwt_verdict *verdict)
{
    const char *marker = jwt_claims_refresh_marker(header, claims, span_text(policy->require));
    return marker == nullptr ||
           deny(verdict, "%s marks a refresh token; log in with an access token", marker);
}

static const double time_max_s = 1e11; /* the year 5138 */

/* Computes the milliseconds from now to a claim's time. Returns false if it is not a time. */
static bool time_read(const cJSON *claims, const char *name, uint64_t wall_ms, int64_t *left_ms)
{
    const cJSON *claim = cJSON_GetObjectItemCaseSensitive(claims, name);
    if (!cJSON_IsNumber(claim) || !(claim->valuedouble >= 0))
        return false;
    double at_s = claim->valuedouble < time_max_s ? claim->valuedouble : time_max_s;
    *left_ms = (int64_t)(at_s * 1000) - (int64_t)wall_ms;
    return true;
}

static bool verify_times(const struct jwt_policy *policy, const cJSON *claims, uint64_t wall_ms,
                         struct jwt_verdict *verdict)
{
    static const char *const begins[] = {"nbf", "iat"};
    int64_t grace_ms = (int64_t)policy->grace_ms, to_begin_ms = 0;
    for (size_t i = 0; i < 2; i++) {
        if (!cJSON_HasObjectItem(claims, begins[i]))
            continue;
        if (!time_read(claims, begins[i], wall_ms, &to_begin_ms))
            return deny(verdict, "%s is not a timestamp", begins[i]);
        if (to_begin_ms > grace_ms)
            return deny(verdict, "%s is %lld s ahead of this node's clock", begins[i],
                        (long long)to_begin_ms / 1000);
    }
    if (!time_read(claims, "exp", wall_ms, &verdict->left_ms))
        return deny(verdict, "exp is missing, or not a timestamp");
    if (verdict->left_ms + grace_ms > 0)
        return true;
    (void)deny(verdict, "expired %lld s ago", (long long)-verdict->left_ms / 1000);
    verdict->result = MESH_PASSWORD_EXPIRED;
    return false;
}

/* -- the grant -- */

/* value: NULL removes the property. */
static void group_add(struct writer *writer, struct span key, const char *value)
{
    const struct property property = {
        .key = key, .value = span_text(value == NULL ? "" : value), .is_absent = value == NULL};
    schema_group_encode(&property_schema, &property, writer);
}

struct role_list {
    const char *allowed;
    char text[CONFIG_LIST_BYTES]; /* a,b */
};

/* Adds a role, if the operator allows it. */
static void role_add(struct role_list *roles, struct span role)
{
    size_t used = strlen(roles->text);
    if (role.bytes > 0 && is_listed(roles->allowed, role) && !is_listed(roles->text, role) &&
        used + role.bytes + 2 <= sizeof(roles->text))
        snprintf(roles->text + used, sizeof(roles->text) - used, "%s%.*s", used > 0 ? "," : "",
                 (int)role.bytes, (const char *)role.data);
}

/* A claim that is one string has roles separated by spaces, as `scope` has, or by commas. */
static bool add_role_value(void *roles, const cJSON *value, bool is_element)
{
    const char *text = cJSON_GetStringValue(value);
    while (text != NULL && *text != '\0') {
        size_t bytes = strcspn(text, is_element ? "" : " ,");
        role_add(roles, span_of(text, bytes));
        text += bytes + (text[bytes] != '\0');
    }
    return text != NULL;
}

static void roles_add(const struct jwt_policy *policy, const cJSON *claims, struct writer *writer,
                      struct jwt_verdict *verdict)
{
    struct role_list roles = {.allowed = policy->allowed_roles};
    snprintf(roles.text, sizeof(roles.text), "%s", policy->default_roles);
    if (roles.allowed[0] != '\0' &&
        !jwt_claims_each(claims, span_text(policy->roles_claim), add_role_value, &roles))
        snprintf(verdict->warning, sizeof(verdict->warning),
                 "jwt.roles_claim: %.70s has values that are not role names; append .* to read "
                 "an object's keys, or .*.NAME for a list of objects",
                 policy->roles_claim);
    group_add(writer, span_text("$Roles"), roles.text);
}

/* Adds the claims that become properties. */
static void properties_add(const struct jwt_policy *policy, const cJSON *claims,
                           struct writer *writer)
{
    char number[JWT_CLAIMS_NUMBER_BYTES];
    for (struct span rest = span_text(policy->properties); rest.bytes > 0;) {
        struct span name = span_split(&rest, ',');
        group_add(writer, name, jwt_claims_text(jwt_claims_find(claims, name), number));
    }
}

struct variable {
    struct writer *writer;
    char key[sizeof(CLAIMS_KEY_PREFIX) + SELECTOR_VARIABLE_NAME_BYTES_MAX];
};

/* Accepts strings and integers. The core drops those that are not path segments. */
static bool add_variable_value(void *variable_in, const cJSON *value, bool is_element)
{
    const struct variable *variable = variable_in;
    char number[JWT_CLAIMS_NUMBER_BYTES];
    const char *text = jwt_claims_text(value, number);
    bool is_integer = cJSON_IsNumber(value) && floor(value->valuedouble) == value->valuedouble;
    (void)is_element;
    if (text == NULL || !(is_integer || cJSON_IsString(value)) ||
        strlen(text) > PROPERTY_VALUE_BYTES_MAX)
        return false;
    group_add(variable->writer, span_text(variable->key), text);
    return true;
}

/* Adds the claims that permissions use as variables. */
static void variables_add(const struct jwt_policy *policy, const cJSON *claims,
                          struct writer *writer, struct jwt_verdict *verdict)
{
    struct variable variable = {.writer = writer};
    for (struct span rest = span_text(policy->claims); rest.bytes > 0;) {
        struct span path = span_split(&rest, ','), name = span_split(&path, '=');
        snprintf(variable.key, sizeof(variable.key), CLAIMS_KEY_PREFIX "%.*s", (int)name.bytes,
                 (const char *)name.data);
        if (!jwt_claims_each(claims, path.bytes > 0 ? path : name, add_variable_value, &variable))
            snprintf(verdict->warning, sizeof(verdict->warning),
                     "jwt.claims: %.*s has values that are neither short strings nor integers "
                     "below 2^53; they are ignored",
                     (int)name.bytes, (const char *)name.data);
    }
}

static bool grant_write(const struct jwt_policy *policy, const cJSON *claims, struct span claimed,
                        struct jwt_verdict *verdict)
{
    char number[JWT_CLAIMS_NUMBER_BYTES];
    const cJSON *claim = jwt_claims_find(claims, span_text(policy->principal_claim));
    const char *principal = cJSON_IsBool(claim) ? NULL : jwt_claims_text(claim, number);
    if (principal == NULL || principal[0] == '\0')
        return deny(verdict, "%.80s, which names the principal, is missing",
                    policy->principal_claim);
    if (strlen(principal) > PRINCIPAL_BYTES_MAX)
        return deny(verdict, "%.80s has more than 256 bytes", policy->principal_claim);
    if (claimed.bytes > 0 && !span_equal(claimed, span_text(principal)))
        return deny(verdict, "the client's principal differs from the token's");
    struct writer writer;
    writer_init(&writer, verdict->groups, sizeof(verdict->groups));
    snprintf(verdict->principal, sizeof(verdict->principal), "%s", principal);
    group_add(&writer, span_text("$Principal"), principal);
    roles_add(policy, claims, &writer, verdict);
    properties_add(policy, claims, &writer);
    if (writer.is_bad)
        return deny(verdict, "its properties are too long");
    variables_add(policy, claims, &writer, verdict);
    verdict->bytes = sizeof(verdict->groups) - writer.left;
    return !writer.is_bad || deny(verdict, "its claims for jwt.claims have too many values");
}

void jwt_verify(const struct jwt_policy *policy, const struct jwt_keys *fetched, struct span token,
                struct span claimed, uint64_t wall_ms, struct jwt_verdict *verdict)
{
    const struct parts parts = parts_of(token);
    cJSON *header = part_object(parts.header), *claims = NULL;
    memset(verdict, 0, offsetof(struct jwt_verdict, groups));
    verdict->result = MESH_PASSWORD_UNKNOWN;
    if (header == NULL)
        return;
    bool is_valid = !cJSON_HasObjectItem(header, "crit") ||
                    deny(verdict, "crit lists extensions, and this node supports none");
    is_valid = is_valid && verify_signature(policy, fetched, header, &parts, verdict);
    if (is_valid) {
        claims = part_object(parts.claims);
        is_valid = claims != NULL || deny(verdict, "its claims are not a JSON object");
    }
    if (is_valid && verify_audience_and_issuer(policy, claims, verdict) &&
        verify_required(policy, claims, verdict) && verify_type(policy, header, claims, verdict) &&
        grant_write(policy, claims, claimed, verdict) &&
        verify_times(policy, claims, wall_ms, verdict))
        verdict->result = MESH_PASSWORD_VALID;
    cJSON_Delete(header);
    cJSON_Delete(claims);
}
