#include "daemon/auth/jwt_check.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include "daemon/exit_code.h"
#include "mesh/sessions/auth_chain.h"
#include "mesh/sessions/claims.h"

enum { CHECK_ACCEPTED = 0, CHECK_DENIED = 1, FILE_BYTES_MAX = 1024 * 1024 };

/* Replaces control characters, because anyone can write a token's header. */
static void print_text(struct span text)
{
    for (size_t i = 0; i < text.bytes; i++) {
        uint8_t byte = text.data[i];
        bool is_c1 = byte == 0xc2 && i + 1 < text.bytes && text.data[i + 1] < 0xa0;
        putchar(byte < ' ' || byte == 0x7f || is_c1 ? '?' : byte);
        i += is_c1;
    }
}

static void print_line(const char *label, struct span text)
{
    printf("%-10s ", label);
    print_text(text);
    putchar('\n');
}

static int print_denial(const char *reason)
{
    printf("denied: ");
    print_text(span_text(reason));
    putchar('\n');
    return CHECK_DENIED;
}

static void print_properties(struct span groups)
{
    struct property property;
    enum error error;
    while (schema_group_next(&property_schema, &groups, &property, &error)) {
        if (span_equal(property.key, span_text("$Roles")))
            print_line("roles", property.value.bytes > 0 ? property.value : span_text("(none)"));
        if (property.is_absent || property.key.data[0] == '$')
            continue;
        printf("%-10s %.*s=", "property", (int)property.key.bytes, (const char *)property.key.data);
        print_text(property.value);
        putchar('\n');
    }
}

/* Prints the entries of jwt.claims for which the session would have no value. */
static void print_missing_claims(const struct jwt_policy *policy, struct span text)
{
    for (struct span rest = span_text(policy->claims); rest.bytes > 0;) {
        struct span entry = span_split(&rest, ','), name = span_split(&entry, '=');
        char member[CONFIG_TEXT_BYTES];
        snprintf(member, sizeof(member), "\"%.*s\":[", (int)name.bytes, (const char *)name.data);
        if (memmem(text.data, text.bytes, member, strlen(member)) == NULL)
            printf("%-10s claim.%.*s has no value, so it matches no path\n", "warning",
                   (int)name.bytes, (const char *)name.data);
    }
}

/* Applies the core's own checks to a valid token, and prints what its session would get. */
static int print_login(const struct config *config, const struct jwt_policy *policy,
                       const struct jwt_verdict *verdict)
{
    static struct claims claims;
    struct span groups = span_of(verdict->groups, verdict->bytes);
    struct span principal = span_text(verdict->principal);
    if (mesh_config_lists(config->mesh.denied, config->mesh.denied_count, principal))
        return print_denial("the shared configuration denies the principal");
    if (claims_from_groups(&claims, groups, CLAIMS_KEY_PREFIX) != ERROR_OK)
        return print_denial("the claims exceed 4 KiB");
    struct span text = span_of(claims.text, claims.bytes);
    puts("accepted");
    print_line("principal", principal);
    print_properties(groups);
    print_line("claims", text.bytes > 0 ? text : span_text("(none)"));
    printf("%-10s in %" PRId64 " s\n", "expires", verdict->left_ms / 1000);
    if (verdict->warning[0] != '\0')
        print_line("warning", span_text(verdict->warning));
    if (claims.dropped > 0)
        printf("%-10s claim.%.*s has a value that is not a path segment, and is ignored\n",
               "warning", (int)claims.dropped_name.bytes, (const char *)claims.dropped_name.data);
    print_missing_claims(policy, text);
    return CHECK_ACCEPTED;
}

static int check_token(struct span token, const struct config *config,
                       const struct jwt_policy *policy, const struct jwt_local_principals *locals)
{
    static struct jwt_verdict verdict;
    static struct jwt_keys fetched;
    char errmsg[JWKS_FETCH_ERRMSG_BYTES];
    if (token.bytes > CREDENTIALS_BYTES_MAX)
        return print_denial("the token is longer than 16 KiB");
    jwt_verify(policy, NULL, token, (struct span){0}, clock_wall_ms(), &verdict);
    if (verdict.needs_key) {
        fetched.algorithms = policy->keys.algorithms;
        bool is_fetched = jwks_fetch_keys(&policy->source, &fetched, errmsg);
        if (is_fetched)
            jwt_verify(policy, &fetched, token, (struct span){0}, clock_wall_ms(), &verdict);
        jwt_keys_clear(&fetched);
        if (!is_fetched) {
            fprintf(stderr, "weftd: jwt.jwks_url: cannot fetch %s: %s\n", policy->source.url,
                    errmsg);
            return EXIT_USAGE;
        }
    }
    jwt_verifier_deny_local(locals, &verdict);
    if (verdict.result == MESH_PASSWORD_VALID)
        return print_login(config, policy, &verdict);
    return print_denial(verdict.result == MESH_PASSWORD_UNKNOWN
                            ? "the text is not a well-formed JWT; it may be an opaque or "
                              "encrypted token, or a whole JSON response"
                            : verdict.errmsg);
}

int jwt_check_file(const char *path, const struct config *config, const struct jwt_policy *policy,
                   const struct jwt_local_principals *locals)
{
    char errmsg[TEXT_FILE_ERRMSG_BYTES] = "auth.chain has no step jwt; name the node's "
                                          "configuration with -c";
    struct text_file file;
    if (strncmp(path, "eyJ", 3) == 0 && access(path, F_OK) != 0) {
        fprintf(stderr, "weftd: --check-token takes a file, or - for standard input, because other "
                        "users can see a token on the command line\n");
        return EXIT_USAGE;
    }
    bool is_read = policy != NULL &&
                   (strcmp(path, "-") == 0 ? text_file_read(STDIN_FILENO, "standard input",
                                                            FILE_BYTES_MAX, &file, errmsg)
                                           : text_file_load(path, FILE_BYTES_MAX, &file, errmsg));
    if (!is_read) {
        fprintf(stderr, "weftd: --check-token: %s\n", errmsg);
        return EXIT_USAGE;
    }
    int status =
        check_token(auth_chain_token(span_of(file.text, file.bytes)), config, policy, locals);
    text_file_clear(&file);
    return fflush(stdout) == 0 ? status : EXIT_USAGE;
}
