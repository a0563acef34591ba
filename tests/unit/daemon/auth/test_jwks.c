/* test_jwks.c - the schedule of key fetches and the tokens that wait for them. The test sets the
 * clock, and is the provider's HTTP server on loopback. */
#include "daemon/auth/jwks.h"

#include <arpa/inet.h>
#include <criterion/criterion.h>
#include <poll.h>
#include <stdio.h>
#include <unistd.h>

#include "tests/unit/daemon/auth/vectors.h"
#include "tests/unit/daemon/world.h"

#define ONE_KEY "{\"keys\": [" VECTOR_ED25519_JWK "]}"
#define OLD_TOKEN VECTOR_ED25519_KID_TOKEN /* both sets have its key */
#define NEW_TOKEN VECTOR_P256_KID_TOKEN    /* only VECTOR_JWK_SET has */

static struct config config;
static struct users users;
static int server;
static unsigned port;
static const char *body; /* of the next responses; NULL: requests are not answered yet */
static uint64_t tokens;

static void reload(const char *path)
{
    struct config_error error;
    struct jwt_policy *policy;
    snprintf(config.jwt_jwks_url, sizeof config.jwt_jwks_url, "http://127.0.0.1:%u/%s", port, path);
    cr_assert(jwt_verifier_read(&config, (struct span){0}, &policy, &error), "%s", error.text);
    jwt_verifier_set(&world.jwt, policy);
}

static void begin(void)
{
    union socket_address address = {
        .v4 = {.sin_family = AF_INET, .sin_addr = {htonl(INADDR_LOOPBACK)}}};
    socklen_t bytes = sizeof address.v4;
    world_open();
    server = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
    cr_assert(server >= 0 && bind(server, &address.any, bytes) == 0 && listen(server, 8) == 0 &&
              getsockname(server, &address.any, &bytes) == 0);
    port = ntohs(address.v4.sin_port);
    config_defaults(&config);
    snprintf(config.auth_chain, sizeof config.auth_chain, "jwt");
    config.mesh.auth_chain = config.auth_chain;
    world.jwt = (struct jwt_verifier){.policy = NULL};
    world.jwt_others = (struct jwt_local_principals){.users = &users};
    world.core.now_ns = CLOCK_S_NS;
    world.core.wall_ms = VECTORS_NOW_MS;
    tokens = 0;
    body = ONE_KEY;
    cr_assert(jwt_verifier_open(&world.jwt, &world.poller, &world.logger));
    reload("keys");
}

static void serve(void)
{
    char request[1024];
    struct pollfd waiting = {.fd = server, .events = POLLIN};
    if (poll(&waiting, body != NULL, 1) != 1)
        return;
    int client = accept(server, NULL, NULL);
    cr_assert_geq(client, 0);
    cr_assert_gt(read(client, request, sizeof request), 0);
    cr_assert_gt(
        dprintf(client, "HTTP/1.1 200 OK\r\nContent-Length: %zu\r\n\r\n%s", strlen(body), body), 0);
    close(client);
}

/* Advances the clock, and runs until all tokens are answered or wait for an unanswered fetch. */
static void run(uint64_t ns)
{
    uint64_t until_ns = 0;
    world.core.now_ns += ns;
    do {
        cr_assert_not(world_patience_is_over(&until_ns));
        serve();
        jwt_verifier_on_complete(&world.jwt, &world.core, &world.batch, &world.jwt_others);
        core_input_batch_clear(&world.batch);
    } while (fake_core_told(MESH_TOKEN_CHECKED) + world.jwt.waiting_count < tokens ||
             (body != NULL && world.jwt.jwks.is_fetching));
}

static void end(void)
{
    body = ONE_KEY;
    run(0);
    cr_assert(jwt_verifier_clear(&world.jwt));
    close(server);
    world_close();
}

TestSuite(jwks, .init = begin, .fini = end);

static void submit(const char *token)
{
    const struct mesh_output output = {
        .type = MESH_CHECK_TOKEN, .number = tokens++, .credentials = span_text(token)};
    jwt_verifier_submit(&world.jwt, &world.core, &world.batch, &world.jwt_others, &output);
}

static enum mesh_password last_result(void)
{
    cr_assert_eq(fake_core_told(MESH_TOKEN_CHECKED), tokens);
    return fake_core_last(MESH_TOKEN_CHECKED)->input.password;
}

static enum mesh_password verify(const char *token)
{
    submit(token);
    run(0);
    return last_result();
}

static uint64_t fetches(void)
{
    return fake_core_counted(COUNTER_jwks_fetches);
}

Test(jwks, the_first_token_waits_for_the_first_fetch)
{
    cr_expect_eq(verify(OLD_TOKEN), MESH_PASSWORD_VALID);
    cr_expect_eq(fetches(), 1);
}

Test(jwks, unknown_keys_cause_one_fetch_in_ten_seconds)
{
    run(0);
    cr_expect_eq(verify(NEW_TOKEN), MESH_PASSWORD_WRONG, "a fresh set lacks it");
    cr_expect_eq(fetches(), 2);
    body = VECTOR_JWK_SET;
    for (unsigned i = 0; i < 20; i++) {
        run(JWKS_DEMAND_NS / 21);
        cr_assert_eq(verify(NEW_TOKEN), MESH_PASSWORD_NOT_READY);
    }
    cr_expect_eq(fetches(), 2);
    cr_expect_eq(fake_core_counted(COUNTER_tokens_deferred), 20);
    run(CLOCK_S_NS);
    cr_expect_eq(verify(NEW_TOKEN), MESH_PASSWORD_VALID);
    cr_expect_eq(fetches(), 3);
}

Test(jwks, tokens_that_no_new_key_can_help_are_denied_without_a_fetch)
{
    body = VECTOR_JWK_SET;
    run(0);
    cr_expect_eq(verify(VECTOR_NONE_TOKEN), MESH_PASSWORD_WRONG);
    cr_expect_eq(verify(VECTOR_CONFUSED_TOKEN), MESH_PASSWORD_WRONG);
    cr_expect_eq(verify(VECTOR_RS512_TOKEN), MESH_PASSWORD_WRONG);
    cr_expect_eq(fetches(), 1);
}

Test(jwks, bad_signatures_cause_one_fetch_and_are_never_deferred)
{
    body = VECTOR_JWK_SET;
    run(0);
    for (unsigned i = 0; i < 3; i++) {
        cr_expect_eq(verify(VECTOR_ALTERED_TOKEN), MESH_PASSWORD_WRONG);
        cr_expect_eq(verify(NEW_TOKEN "A"), MESH_PASSWORD_WRONG);
    }
    cr_expect_eq(fetches(), 2);
}

Test(jwks, a_periodic_fetch_reports_withdrawn_keys)
{
    body = VECTOR_JWK_SET;
    run(0);
    world.jwt.jwks.has_changed = false;
    run(JWKS_REFRESH_NS);
    cr_expect(fetches() == 2 && !world.jwt.jwks.has_changed);
    body = "{\"keys\": []}";
    run(JWKS_REFRESH_NS - 1);
    cr_expect_eq(verify(NEW_TOKEN), MESH_PASSWORD_VALID);
    run(1);
    cr_expect(fetches() == 3 && world.jwt.jwks.has_changed);
    cr_expect_eq(verify(NEW_TOKEN), MESH_PASSWORD_WRONG);
}

Test(jwks, cached_keys_outlast_an_outage_for_a_day)
{
    run(0);
    world.jwt.jwks.has_changed = false;
    body = "<html>Maintenance</html>";
    run(JWKS_VALID_NS - CLOCK_S_NS);
    cr_expect_eq(verify(OLD_TOKEN), MESH_PASSWORD_VALID);
    cr_expect_eq(verify(NEW_TOKEN), MESH_PASSWORD_NOT_READY);
    run(CLOCK_S_NS);
    cr_expect_eq(verify(OLD_TOKEN), MESH_PASSWORD_NOT_READY);
    cr_expect_eq(fake_core_counted(COUNTER_jwks_age_s), 86400);
    cr_expect(world.jwt.jwks.set != NULL && !world.jwt.jwks.has_changed, "nothing is revoked");
    body = ONE_KEY;
    run(60 * CLOCK_S_NS);
    cr_expect_eq(verify(OLD_TOKEN), MESH_PASSWORD_VALID);
    cr_expect_eq(fake_core_counted(COUNTER_jwks_age_s), 0);
}

Test(jwks, failed_fetches_back_off_to_a_minute)
{
    static const unsigned gaps_s[] = {1, 2, 4, 8, 16, 32, 60, 60};
    body = "{}";
    run(0);
    for (unsigned i = 0; i < sizeof gaps_s / sizeof gaps_s[0]; i++) {
        run(gaps_s[i] * CLOCK_S_NS - 1);
        cr_assert_eq(fetches(), i + 1);
        run(1);
        cr_assert_eq(fake_core_counted(COUNTER_jwks_fetches_failed), i + 2);
    }
}

Test(jwks, a_slow_provider_delays_only_tokens_with_unknown_keys)
{
    run(0);
    body = NULL;
    for (unsigned i = 0; i < JWT_VERIFIER_WAITING_MAX + 1; i++)
        submit(NEW_TOKEN);
    run(0);
    cr_assert_eq(fake_core_told(MESH_TOKEN_CHECKED), 1, "one is beyond the limit");
    submit(OLD_TOKEN);
    run(0);
    cr_expect_eq(fake_core_last(MESH_TOKEN_CHECKED)->input.password, MESH_PASSWORD_VALID);
    run(config.mesh.auth_step_timeout_ms * CLOCK_MS_NS);
    cr_expect_eq(last_result(), MESH_PASSWORD_NOT_READY);
}

Test(jwks, keys_of_a_previous_url_verify_nothing)
{
    run(0);
    body = "";
    reload("other");
    cr_expect_eq(verify(OLD_TOKEN), MESH_PASSWORD_NOT_READY);
}

Test(jwks, published_secrets_and_private_keys_are_skipped)
{
    body = "\xef\xbb\xbf{\"keys\": [" VECTOR_SECRET_JWK ", " VECTOR_ED25519_JWK
           ", {\"kty\": \"OKP\", \"crv\": \"Ed25519\", \"x\": \"AA\", \"d\": \"AA\"}]}";
    cr_expect_eq(verify(OLD_TOKEN), MESH_PASSWORD_VALID);
    cr_expect_eq(verify(VECTOR_SECRET_TOKEN), MESH_PASSWORD_WRONG);
    const struct jwks_set *set = world.jwt.jwks.set;
    cr_expect(set != NULL && set->keys.count == 1 && set->keys.left_out == 2);
}

/* Validation opens no connection. */
Test(jwks, urls_need_https_except_on_loopback)
{
    static const char *const valid[] = {"https://login.example/keys", "http://localhost:1/a",
                                        "http://[::1]:1/a",
                                        "HTTPS://login.example/jwk/a@b.example"};
    static const char *const invalid[] = {"http://login.example/keys",
                                          "http://127.0.0.1.example/",
                                          "http://127.0.0.1@a.example/",
                                          "https://a:b@login.example/",
                                          "file:///keys",
                                          "login.example/keys",
                                          "https:///keys",
                                          "http://:80/keys",
                                          "https://login.example/a b",
                                          "http://127.0.0.1\\.a.example/"};
    struct config_error error;
    for (size_t i = 0; i < sizeof valid / sizeof valid[0]; i++) {
        snprintf(config.jwt_jwks_url, sizeof config.jwt_jwks_url, "%s", valid[i]);
        cr_expect(jwks_fetch_prepare(&config, &error), "%s", valid[i]);
    }
    for (size_t i = 0; i < sizeof invalid / sizeof invalid[0]; i++) {
        snprintf(config.jwt_jwks_url, sizeof config.jwt_jwks_url, "%s", invalid[i]);
        cr_expect_not(jwks_fetch_prepare(&config, &error), "%s", invalid[i]);
    }
}
