/* auth_chain.h - parses and evaluates the authentication chain (`auth.chain`).
 *
 * The first step that does not abstain decides; if all abstain, the client is denied. Steps that
 * need the users file, a JWT check or a handler are deferred to mesh/auth. */
#ifndef WEFT_MESH_SESSIONS_AUTH_CHAIN_H
#define WEFT_MESH_SESSIONS_AUTH_CHAIN_H

#include "mesh/base/strbuf.h"

enum { AUTH_CHAIN_STEPS_MAX = 16, AUTH_CHAIN_NAME_BYTES_MAX = 64 };

#define AUTH_CHAIN_CERTIFICATE_ROLE "certificate" /* the role that this step grants */

enum auth_chain_step {
    AUTH_STEP_ANONYMOUS, /* allows clients without a principal, with auth.anonymous_roles */
    AUTH_STEP_ALLOW,     /* allows every client under its claimed name, without roles */
    AUTH_STEP_DENY,
    AUTH_STEP_USERS,       /* checks clients that claim a principal against the users file */
    AUTH_STEP_CURVE,       /* allows clients whose key is in the operator's files */
    AUTH_STEP_JWT,         /* verifies a JSON Web Token */
    AUTH_STEP_CERTIFICATE, /* allows clients with a verified TLS certificate, under its name */
    AUTH_STEP_HANDLER,     /* delegates to the named authentication handler */
};

struct auth_chain_rule {
    uint8_t step; /* enum auth_chain_step */
    uint8_t name_bytes;
    char name[AUTH_CHAIN_NAME_BYTES_MAX]; /* of a handler */
};

struct auth_chain {
    uint32_t count;
    struct auth_chain_rule rules[AUTH_CHAIN_STEPS_MAX];
};

/* What a client presents. */
struct auth_chain_input {
    struct span principal, credentials;
    struct span owner; /* owner of the connection's key in the operator's files; empty: none */
    bool is_certified; /* `owner` is instead the name in its verified TLS certificate */
    bool needs_verification; /* the step `anonymous` must not ignore the credentials */
};

enum auth_chain_verdict {
    AUTH_CHAIN_ALLOWED,
    AUTH_CHAIN_DENIED,
    AUTH_CHAIN_DEFERRED, /* the rule at *at must be evaluated asynchronously */
};

/* Parses "users,handler:corporate,deny". On failure, returns false and fills errmsg. */
bool auth_chain_parse(struct auth_chain *chain, struct span text, struct strbuf *errmsg);

/* Advances *at to the first rule that does not abstain and returns its verdict, or DENIED at the
 * end of the chain. O(rules + bytes of the credentials). */
enum auth_chain_verdict auth_chain_evaluate(const struct auth_chain *chain,
                                            const struct auth_chain_input *proof, uint32_t *at);

/* Returns the credentials as the step `jwt` reads them: without surrounding white space, double
 * quotes and a `Bearer ` prefix. */
struct span auth_chain_token(struct span credentials);

/* Returns whether the chain names that handler. Only such handlers may be registered. */
bool auth_chain_has_handler(const struct auth_chain *chain, struct span name);

bool auth_chain_has(const struct auth_chain *chain, enum auth_chain_step step);

/* Formats the rule at `at`, as in "users" or "handler:corporate"; "end" after the last one. */
void auth_chain_format_step(const struct auth_chain *chain, uint32_t at, struct strbuf *step);

struct span auth_chain_name(const struct auth_chain_rule *rule);

#endif
