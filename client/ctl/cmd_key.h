/* cmd_key.h - `weftctl key new`, `passwd` and `apikey`: creates credentials without a node. */
#ifndef WEFT_CLIENT_CTL_CMD_KEY_H
#define WEFT_CLIENT_CTL_CMD_KEY_H

#include "client/ctl/ctl.h"

int cmd_key_new(struct ctl *ctl);

int cmd_key_passwd(struct ctl *ctl);

/* Generates an API key, which serves as a user's password, and prints its line as `passwd` does. */
int cmd_key_apikey(struct ctl *ctl);

enum { CMD_KEY_SECRET_BYTES = 49, CMD_KEY_HASH_BYTES = 128 };

/* Generates 192 random bits as hexadecimal digits. Returns false if libsodium fails. */
bool cmd_key_generate_secret(char digits[CMD_KEY_SECRET_BYTES]);

/* Hashes a password that contains such a secret. Nobody can guess it, so a check may cost as little
 * as Argon2id can. Returns false without memory. */
bool cmd_key_hash_secret(const char *secret, char hash[CMD_KEY_HASH_BYTES]);

#endif
