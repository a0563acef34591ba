/* test_jwt_verifier.c - tokens are judged in a thread, and keys change while the node runs. */
#include "daemon/auth/jwt_verifier.h"

#include <criterion/criterion.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include "tests/unit/daemon/auth/vectors.h"
#include "tests/unit/daemon/world.h"

static struct config config;
static struct users users;
static char path[64];

static void write_keys(const char *text)
{
    FILE *file = fopen(path, "w");
    cr_assert_not_null(file);
    cr_assert_geq(fputs(text, file), 0);
    cr_assert_eq(fclose(file), 0);
}

static void begin(void)
{
    struct config_error error;
    struct jwt_policy *rules;
    world_open();
    snprintf(path, sizeof path, "/tmp/weft-jwt-%d", (int)getpid());
    write_keys(VECTOR_RSA_PEM);
    config_defaults(&config);
    snprintf(config.jwt_keys, sizeof config.jwt_keys, "%s", path);
    config_apply_reloadable(&config);
    users = (struct users){.count = 0};
    world.jwt_others = (struct jwt_local_principals){.users = &users};
    cr_assert(jwt_verifier_open(&world.jwt, &world.poller, &world.logger));
    cr_assert(jwt_verifier_read(&config, (struct span){0}, &rules, &error), "%s", error.text);
    jwt_verifier_set(&world.jwt, rules);
}

static void end(void)
{
    cr_assert(jwt_verifier_clear(&world.jwt));
    world_close();
    cr_assert_eq(unlink(path), 0);
}

TestSuite(jwt_verifier, .init = begin, .fini = end);

static void ask(uint64_t number, const char *token)
{
    const struct mesh_output order = {
        .type = MESH_CHECK_TOKEN, .number = number, .credentials = span_text(token)};
    world.core.wall_ms = VECTORS_NOW_MS;
    jwt_verifier_submit(&world.jwt, &world.core, &world.batch, &world.jwt_others, &order);
}

static enum mesh_password answer(uint64_t number, const char *token)
{
    unsigned told = fake_core_told(MESH_TOKEN_CHECKED);
    ask(number, token);
    cr_assert(world_until_told(MESH_TOKEN_CHECKED, told + 1));
    const struct fake_input *fact = fake_core_last(MESH_TOKEN_CHECKED);
    cr_assert_eq(fact->input.number, number);
    return fact->input.password;
}

static bool look(uint64_t minute)
{
    return jwt_verifier_poll_file(&world.jwt, &config, (struct span){0}, minute * 60 * CLOCK_S_NS);
}

Test(jwt_verifier, as_many_as_are_ordered_at_once_are_all_told)
{
    for (uint64_t i = 0; i < MESH_TOKENS_AT_ONCE; i++)
        ask(i, i % 2 == 0 ? VECTOR_RSA_TOKEN : VECTOR_OTHER_RSA_TOKEN);
    cr_assert(world_until_told(MESH_TOKEN_CHECKED, MESH_TOKENS_AT_ONCE));
    cr_expect_eq(answer(70, VECTOR_RSA_TOKEN), MESH_PASSWORD_VALID);
    cr_expect_eq((int64_t)fake_core_last(MESH_TOKEN_CHECKED)->input.amount, 60000);
}

Test(jwt_verifier, new_keys_are_found_each_minute_and_bad_ones_change_nothing)
{
    look(1);
    write_keys(VECTOR_ED25519_PEM);
    look(1);
    cr_expect_eq(answer(1, VECTOR_RSA_TOKEN), MESH_PASSWORD_VALID, "it is not time yet");
    cr_expect(look(2));
    cr_expect_eq(answer(2, VECTOR_RSA_TOKEN), MESH_PASSWORD_WRONG);
    cr_expect_eq(answer(3, VECTOR_ED25519_TOKEN), MESH_PASSWORD_VALID);
    write_keys("-----BEGIN PUBLIC KEY-----\nMCow");
    cr_expect_not(look(3));
    cr_expect_not_null(strstr(world.jwt.refused.text, "truncated"));
    cr_expect_eq(answer(4, VECTOR_ED25519_TOKEN), MESH_PASSWORD_VALID);
    write_keys(VECTOR_ED25519_PEM);
    cr_expect_not(look(4), "the keys are the same");
    cr_expect_str_eq(world.jwt.refused.text, "");
}

Test(jwt_verifier, keys_may_change_while_a_token_is_judged)
{
    for (uint64_t i = 1; i < 20; i++) {
        ask(i, VECTOR_RSA_TOKEN);
        write_keys(i % 2 == 0 ? VECTOR_RSA_PEM : VECTOR_RSA_PEM VECTOR_ED25519_PEM);
        look(i);
    }
    cr_assert(world_until_told(MESH_TOKEN_CHECKED, 19));
    cr_expect_eq(fake_core_last(MESH_TOKEN_CHECKED)->input.password, MESH_PASSWORD_VALID);
}

Test(jwt_verifier, names_with_a_password_are_not_for_tokens)
{
    struct user rows[] = {{.principal = span_text("ada"), .hash = "$argon2id$", .roles = "admin"}};
    users = (struct users){.rows = rows, .count = 1};
    cr_expect_eq(answer(1, VECTOR_RSA_TOKEN), MESH_PASSWORD_WRONG);
    cr_expect_not_null(
        strstr(fake_core_last(MESH_TOKEN_CHECKED)->text, "has a password or key on this node"));
    users.count = 0;
    cr_expect_eq(answer(2, VECTOR_RSA_TOKEN), MESH_PASSWORD_VALID);
}
