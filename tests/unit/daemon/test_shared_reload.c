/* test_shared_reload.c - documents are judged with the node's own files: hashes, keys, and who
 * would be locked out; and what the own files say without effect. */
#include "daemon/shared_reload.h"
#include "proto/shared.h"

#include <criterion/criterion.h>
#include <sodium.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#define GOOD                                                                                       \
    "$argon2id$v=19$m=65536,t=2,p=1$DEfqS88buLT+DJ5cYbH1uA$"                                       \
    "ypshXzVhnKehcnPaHRvnJD1e//P19FGHdvkcMD7i6uQ"
#define KEY "rq:rM>}U?@Lns47E1%kR.o@n%FcmmsL/@{H8]yf8"

static struct memory memory;
static struct config config;
static struct users users;
static struct keyfile client;
static struct keyring keyring;
static struct shared_files files;
static struct shared_error fault;
static uint8_t group[8192];

static void begin(void)
{
    struct config_error error;
    cr_assert_geq(sodium_init(), 0);
    for (int kind = 0; kind < MEMORY_KINDS; kind++)
        memory.limit[kind] = UINT64_MAX;
    config_defaults(&config);
    cr_assert(config_set_named(&config, "auth.chain", "curve,users", CONFIG_FILE, &error));
    cr_assert(config_set_named(&config, "permissions",
                               "{\"admin\":[\"*\"],\"guest\":[\"view_mesh\"]}", CONFIG_FILE,
                               &error));
    config_apply_reloadable(&config);
    files = (struct shared_files){.config = &config, .users = &users, .keyring = &keyring};
    users = (struct users){.count = 0};
    keyring = (struct keyring){.accepts_any_client = false};
}

TestSuite(shared_reload, .init = begin);

/* Returns a document with that text, as a group. */
static struct span document(const char *text)
{
    struct writer writer;
    struct shared_document one = {.version = UINT64_C(1) << 32, .text = span_text(text)};
    writer_init(&writer, group, sizeof group);
    schema_group_encode(&shared_document_schema, &one, &writer);
    cr_assert_not(writer.is_bad);
    return span_of(group, sizeof group - writer.left);
}

static struct shared_acl *derive(const char *text)
{
    return shared_reload_build_acl(&memory, document(text), &files, &fault);
}

static void refused(const char *text, uint32_t line, const char *errmsg)
{
    cr_assert_null(derive(text), "%s", text);
    fault.message.text[fault.message.bytes] = '\0';
    cr_assert_eq(fault.line, line, "%u: %s", fault.line, fault.message.text);
    cr_assert_not_null(strstr(fault.message.text, errmsg), "%s", fault.message.text);
}

Test(shared_reload, what_the_core_does_not_know_is_checked_here)
{
    struct shared_acl *acl = derive("user ada " GOOD " desk\nkey " KEY " ana trader\n");
    cr_assert_not_null(acl);
    shared_reload_destroy_acl(&memory, &acl);
    cr_assert_null(acl);
    refused("role x view_mesh\nuser ada "
            "$argon2id$v=19$m=65536,t=2,p=1$DEfqS88buLT+DJ5cYbH1uA$short desk",
            2, "damaged");
    refused("user ada $argon2id$v=19$m=99999999,t=2,p=1$DEfqS88buLT$ypsh", 1,
            "too expensive to verify");
    refused("key rq:rM>}U?@Lns47E1%kR.o@n%FcmmsL/@{H8]yf7 ana", 1, "libzmq's manual");
    refused("\nkey " KEY " a/b", 2, "owner's name");
    refused("key " KEY " ana a/b", 1, "roles");
}

Test(shared_reload, passwords_come_from_the_document_before_the_file)
{
    struct user row = {.principal = span_text("ada"), .hash = "local", .roles = "own"};
    struct users_login login;
    users = (struct users){.rows = &row, .count = 1, .decoy = "decoy"};
    struct shared_acl *acl = derive("user ada " GOOD " desk\nuser bob\n");
    cr_assert(users_login(&users, acl, span_text("ada"), &login));
    cr_assert_str_eq(login.hash, GOOD);
    cr_assert_str_eq(login.roles, "desk");
    cr_assert_not(users_login(&users, acl, span_text("bob"), &login));
    cr_assert_str_eq(login.hash, "decoy", "a check costs the same as for others");
    cr_assert_not(users_login(&users, acl, span_text("eve"), &login));
    cr_assert(users_login(&users, NULL, span_text("ada"), &login));
    cr_assert_str_eq(login.hash, "local");
    shared_reload_destroy_acl(&memory, &acl);
}

Test(shared_reload, a_key_that_the_document_takes_away_is_refused_even_if_any_is_accepted)
{
    const struct keyfile *owner = NULL;
    struct keyring *copy = keyring_copy(&keyring);
    cr_assert_not_null(copy);
    copy->accepts_any_client = true;
    cr_assert(keyring_accepts(copy, CHANNEL_CLIENT, KEY, &owner));
    struct shared_acl *acl = derive("key " KEY);
    cr_assert(keyring_set_shared_clients(copy, acl));
    cr_assert_not(keyring_accepts(copy, CHANNEL_CLIENT, KEY, &owner));
    cr_assert_null(owner);
    shared_reload_destroy_acl(&memory, &acl);
    acl = derive("key " KEY " ana trader");
    cr_assert(keyring_set_shared_clients(copy, acl));
    cr_assert(keyring_accepts(copy, CHANNEL_CLIENT, KEY, &owner));
    cr_assert_str_eq(owner->name, "ana");
    cr_assert_str_eq(owner->roles, "trader");
    cr_assert_not(keyring_accepts(copy, CHANNEL_GOSSIP, KEY, &owner), "it is no node's");
    shared_reload_destroy_acl(&memory, &acl);
    keyring_destroy(&copy);
}

static bool locks_out(const char *principal, const char *before, const char *after)
{
    struct shared_acl *old = derive(before), *fresh = derive(after);
    bool is_out = shared_reload_locks_out(&files, span_text(principal), old, fresh);
    shared_reload_destroy_acl(&memory, &old);
    shared_reload_destroy_acl(&memory, &fresh);
    return is_out;
}

Test(shared_reload, an_author_keeps_a_login_that_may_configure)
{
    struct user row = {.principal = span_text("ben"), .hash = GOOD, .roles = "admin"};
    users = (struct users){.rows = &row, .count = 1};
    cr_assert(locks_out("ben", "", "user ben"));
    cr_assert(locks_out("ben", "", "user ben " GOOD " guest"), "without the role");
    cr_assert_not(locks_out("ben", "", "role admin view_mesh"), "no document takes `configure`");
    cr_assert_not(locks_out("ben", "", "user eva"));
    cr_assert_not(locks_out("", "", "user ben"), "anonymous");
    cr_assert_not(locks_out("ben", "user ben", "user ben"), "it was over before");
    cr_assert(locks_out("ada", "user ada " GOOD " admin", ""), "it was the document's");
    cr_assert_not(locks_out("ada", "user ada " GOOD " guest", ""), "it could not push with that");
    cr_assert_not(locks_out("ada", "user ada " GOOD " admin", "key " KEY " ada admin"));
}

Test(shared_reload, keys_of_files_are_logins_too)
{
    snprintf(client.public_key, sizeof client.public_key, "%s", KEY);
    snprintf(client.name, sizeof client.name, "ana");
    snprintf(client.roles, sizeof client.roles, "admin");
    keyring.clients = (struct keystore){.list = &client, .count = 1};
    cr_assert(locks_out("ana", "", "key " KEY));
    cr_assert(locks_out("ana", "", "key " KEY " eva admin"));
    cr_assert_not(locks_out("ana", "", "user eva"));
}

Test(shared_reload, what_own_files_say_in_vain_is_named)
{
    static struct config fresh;
    struct config_error error;
    struct user old = {.principal = span_text("ada"), .hash = "a", .roles = ""}, now = old;
    struct users after = {.rows = &now, .count = 1};
    const struct shared_files later = {.config = &fresh, .users = &after, .keyring = &keyring};
    char list[NAME_LIST_BYTES] = "";
    const char *text = "role guest read:a\nuser ada\nuser eve\nkey " KEY;
    users = (struct users){.rows = &old, .count = 1};
    config_defaults(&fresh);
    cr_assert(config_set_named(&fresh, "permissions",
                               "{\"guest\":[\"configure\",\"view_mesh\"],\"admin\":[]}",
                               CONFIG_FILE, &error));
    shared_reload_find_overridden(document(text), &files, &later, list);
    cr_assert_str_eq(list, "", "`configure` is theirs, and no document names admin");
    cr_assert(config_set_named(&fresh, "permissions", "{\"guest\":[]}", CONFIG_FILE, &error));
    now.hash = "b";
    shared_reload_find_overridden(document(text), &files, &later, list);
    cr_assert_str_eq(list, "role guest,user ada");
}
