/* A pair is built aside and checked before it is used, so a file that is half written, or does not
 * fit the other one, changes nothing. */
#include "daemon/stream/certificate.h"

#include <errno.h>
#include <fcntl.h>
#include <openssl/err.h>
#include <openssl/pem.h>
#include <openssl/ssl.h>
#include <openssl/x509v3.h>
#include <sodium.h>
#include <string.h>
#include <time.h>
#include <unistd.h>

#include "common/keystore.h"
#include "common/text_file.h"

/* -- files -- */

enum { FILE_CHAIN, FILE_KEY, FILE_CLIENT_CA, FILES };

struct certificate_file {
    const char *path; /* empty: there is none */
    enum config_key key;
    struct text_file content;
};

static void certificate_name_files(const struct config *config, enum certificate_use use,
                                   struct certificate_file files[FILES])
{
    bool is_web = use != CERTIFICATE_MQTT;
    files[FILE_CHAIN] = (struct certificate_file){
        .path = is_web ? config->web_certificate : config->mqtt_certificate,
        .key = is_web ? CONFIG_WEB_CERTIFICATE : CONFIG_MQTT_CERTIFICATE};
    files[FILE_KEY] = (struct certificate_file){
        .path = is_web ? config->web_certificate_key : config->mqtt_certificate_key,
        .key = is_web ? CONFIG_WEB_CERTIFICATE_KEY : CONFIG_MQTT_CERTIFICATE_KEY};
    files[FILE_CLIENT_CA] = (struct certificate_file){.path = is_web ? "" : config->mqtt_client_ca,
                                                      .key = CONFIG_MQTT_CLIENT_CA};
}

bool certificate_is_configured(const struct config *config, enum certificate_use use)
{
    if (use == CERTIFICATE_WSS) /* the configuration is invalid without web.certificate */
        return config->mqtt_on && config->mqtt_wss_address[0] != '\0';
    return use == CERTIFICATE_WEB ? config->web_on && config->web_certificate[0] != '\0'
                                  : config->mqtt_on && config->mqtt_certificate[0] != '\0';
}

/* Removes the indentation of text that was pasted from YAML, and the byte-order marks of files that
 * were concatenated. OpenSSL would silently skip such a block, even a revocation list. */
static void certificate_unindent(struct text_file *file)
{
    size_t used = 0;
    for (size_t i = 0; i < file->bytes; i++) {
        bool is_at_start = used == 0 || file->text[used - 1] == '\n';
        if (!is_at_start || strchr(" \t\xef\xbb\xbf\xc2\xa0", file->text[i]) == NULL)
            file->text[used++] = file->text[i];
    }
    file->text[used] = '\0';
    file->bytes = used;
}

static bool certificate_load(struct certificate_file *file, enum keystore_side side,
                             struct config_error *error)
{
    char errmsg[KEYSTORE_ERRMSG_BYTES];
    const char *path = file->path;
    int fd = open(path, O_RDONLY | O_CLOEXEC | O_NOCTTY | O_NONBLOCK);
    if (fd < 0)
        return config_fail(error, "%s: cannot read %.300s: %s", config_key_name(file->key), path,
                           strerror(errno));
    bool is_read = keystore_check_permissions(fd, path, side, errmsg) &&
                   text_file_read(fd, path, CERTIFICATE_FILE_BYTES_MAX, &file->content, errmsg);
    close(fd);
    if (is_read)
        certificate_unindent(&file->content);
    return is_read || config_fail(error, "%s", errmsg);
}

static void certificate_hash(const struct certificate_file files[FILES], const char *ciphers,
                             uint8_t digest[CERTIFICATE_DIGEST_BYTES])
{
    crypto_generichash_state state;
    crypto_generichash_init(&state, NULL, 0, CERTIFICATE_DIGEST_BYTES);
    for (size_t i = 0; i < FILES && files[i].content.text != NULL; i++)
        crypto_generichash_update(&state, (const unsigned char *)files[i].content.text,
                                  files[i].content.bytes + 1);
    crypto_generichash_update(&state, (const unsigned char *)ciphers, strlen(ciphers));
    crypto_generichash_final(&state, digest, CERTIFICATE_DIGEST_BYTES);
}

/* -- parsing -- */

struct certificate_parts {
    X509 *own;
    STACK_OF(X509) * chain;
    EVP_PKEY *key;
};

static void certificate_free_parts(struct certificate_parts *parts)
{
    X509_free(parts->own);
    sk_X509_pop_free(parts->chain, X509_free);
    EVP_PKEY_free(parts->key);
    ERR_clear_error();
}

/* Replaces OpenSSL's password prompt, which would block on the terminal. */
static int certificate_no_password(char *text, int bytes, int is_writing, void *needs_password)
{
    (void)text;
    (void)bytes;
    (void)is_writing;
    *(bool *)needs_password = true;
    return -1;
}

static bool certificate_read_chain(const struct text_file *file, const char *path,
                                   struct certificate_parts *parts, struct config_error *error)
{
    BIO *text = BIO_new_mem_buf(file->text, (int)file->bytes);
    X509 *next = NULL;
    parts->chain = sk_X509_new_null();
    if (text != NULL && parts->chain != NULL)
        parts->own = PEM_read_bio_X509(text, NULL, NULL, NULL);
    while (parts->own != NULL && (next = PEM_read_bio_X509(text, NULL, NULL, NULL)) != NULL)
        (void)sk_X509_push(parts->chain, next);
    /* The last attempt finds no further beginning, or a damaged certificate. */
    bool is_whole = ERR_GET_REASON(ERR_peek_last_error()) == PEM_R_NO_START_LINE;
    BIO_free(text);
    ERR_clear_error();
    if (parts->own == NULL)
        return config_fail(
            error,
            "%.300s contains no readable certificate; expected PEM, like certbot's fullchain.pem",
            path);
    return is_whole || config_fail(error, "%.300s has a damaged certificate at its end", path);
}

static bool certificate_read_key(const struct text_file *file, const char *path,
                                 struct certificate_parts *parts, struct config_error *error)
{
    bool has_password = false;
    BIO *text = BIO_new_mem_buf(file->text, (int)file->bytes);
    if (text != NULL)
        parts->key = PEM_read_bio_PrivateKey(text, NULL, certificate_no_password, &has_password);
    BIO_free(text);
    ERR_clear_error();
    if (parts->key == NULL && has_password)
        return config_fail(error,
                           "%.300s is password-protected, which is not supported; `openssl pkey "
                           "-in FILE -out NEW` writes the key without one",
                           path);
    return parts->key != NULL ||
           config_fail(
               error,
               "%.300s contains no readable private key; expected PEM, like certbot's privkey.pem",
               path);
}

/* -- the pair -- */

/* Selects the protocol that `user` names if the client offers it; otherwise there is no ALPN. */
static int certificate_select_protocol(SSL *connection, const unsigned char **selected,
                                       unsigned char *selected_bytes, const unsigned char *offers,
                                       unsigned offers_bytes, void *user)
{
    const char *name = user;
    (void)connection;
    for (unsigned at = 0; at < offers_bytes; at += 1U + offers[at]) { /* OpenSSL has checked it */
        if (offers[at] == strlen(name) && memcmp(offers + at + 1, name, strlen(name)) == 0) {
            *selected = offers + at + 1;
            *selected_bytes = offers[at];
            return SSL_TLSEXT_ERR_OK;
        }
    }
    return SSL_TLSEXT_ERR_NOACK;
}

/* Allows TLS from 1.2 on, with forward secrecy. The expensive part of each handshake is then the
 * response to the ClientHello, which the acceptor schedules. Returns false without memory. */
static bool certificate_set_rules(SSL_CTX *tls, enum certificate_use use)
{
    static char http[] = "http/1.1", mqtt[] = "mqtt";
    SSL_CTX_set_alpn_select_cb(tls, certificate_select_protocol,
                               use == CERTIFICATE_MQTT ? mqtt : http);
    SSL_CTX_set_session_cache_mode(tls, SSL_SESS_CACHE_OFF);
    SSL_CTX_set_options(tls, SSL_OP_NO_TICKET);
    /* Phones without instructions for AES prefer another cipher. */
    SSL_CTX_clear_options(tls, SSL_OP_CIPHER_SERVER_PREFERENCE);
    SSL_CTX_set_mode(tls, SSL_MODE_RELEASE_BUFFERS);
    return SSL_CTX_set_min_proto_version(tls, TLS1_2_VERSION) == 1 &&
           SSL_CTX_set_num_tickets(tls, 0) == 1 &&
           SSL_CTX_set_cipher_list(tls, "ECDHE+AESGCM:ECDHE+CHACHA20") == 1;
}

/* Applies mqtt.ciphers, except for suites without encryption or authentication, which lists such as
 * HIGH contain. Returns false if none remains that works with the key. */
static bool certificate_set_ciphers(SSL_CTX *pair, const char *ciphers, const EVP_PKEY *key)
{
    char list[CONFIG_LIST_BYTES + 32];
    bool is_rsa = EVP_PKEY_is_a(key, "RSA") || EVP_PKEY_is_a(key, "RSA-PSS"), fits = false;
    if (ciphers[0] == '\0')
        return true;
    if (strcmp(ciphers, "none") == 0)
        return SSL_CTX_set_min_proto_version(pair, TLS1_3_VERSION) == 1;
    snprintf(list, sizeof(list), "%s:!eNULL:!aNULL:!PSK:!SRP", ciphers);
    if (SSL_CTX_set_cipher_list(pair, list) != 1 || SSL_CTX_set_dh_auto(pair, 1) != 1)
        return false;
    const STACK_OF(SSL_CIPHER) *all = SSL_CTX_get_ciphers(pair);
    for (int i = 0; i < sk_SSL_CIPHER_num(all) && !fits; i++)
        fits = SSL_CIPHER_get_auth_nid(sk_SSL_CIPHER_value(all, i)) ==
               (is_rsa ? NID_auth_rsa : NID_auth_ecdsa);
    return fits;
}

/* Returns the pair, ready for use; NULL with an error. */
static SSL_CTX *certificate_join(const struct certificate_parts *parts, enum certificate_use use,
                                 const struct certificate_file files[FILES], const char *ciphers,
                                 struct config_error *error)
{
    if (X509_check_private_key(parts->own, parts->key) != 1) {
        (void)config_fail(error,
                          "%.300s is not the key of the first certificate in %.300s; use both from "
                          "the same renewal",
                          files[FILE_KEY].path, files[FILE_CHAIN].path);
        return NULL;
    }
    SSL_CTX *pair = SSL_CTX_new(TLS_server_method());
    if (pair == NULL || !certificate_set_rules(pair, use) ||
        SSL_CTX_use_cert_and_key(pair, parts->own, parts->key, parts->chain, 1) != 1) {
        const char *reason = ERR_reason_error_string(ERR_peek_last_error());
        (void)config_fail(error, "OpenSSL refuses %.300s: %s", files[FILE_CHAIN].path,
                          reason == NULL ? "no memory" : reason);
    } else if (!certificate_set_ciphers(pair, ciphers, parts->key)) {
        (void)config_fail(error,
                          "mqtt.ciphers is '%.100s', which has no usable TLS 1.2 suite for the key "
                          "in %.200s; `openssl ciphers -v DEFAULT` lists the names",
                          ciphers, files[FILE_KEY].path);
    } else {
        return pair;
    }
    SSL_CTX_free(pair);
    return NULL;
}

static uint64_t certificate_seconds(const ASN1_TIME *time)
{
    struct tm parts;
    return ASN1_TIME_to_tm(time, &parts) == 1 ? (uint64_t)timegm(&parts) : 0;
}

/* Lists the names that a browser compares. */
static void certificate_list_names(X509 *own, char names[CERTIFICATE_NAMES_BYTES])
{
    GENERAL_NAMES *all = X509_get_ext_d2i(own, NID_subject_alt_name, NULL, NULL);
    size_t used = 0;
    names[0] = '\0';
    for (int i = 0; i < sk_GENERAL_NAME_num(all); i++) {
        const GENERAL_NAME *name = sk_GENERAL_NAME_value(all, i);
        size_t bytes = name->type == GEN_DNS ? (size_t)ASN1_STRING_length(name->d.dNSName) : 0;
        if (bytes == 0 || used + bytes + 2 > CERTIFICATE_NAMES_BYTES)
            continue;
        if (used > 0)
            names[used++] = ',';
        memcpy(names + used, ASN1_STRING_get0_data(name->d.dNSName), bytes);
        used += bytes;
        names[used] = '\0';
    }
    GENERAL_NAMES_free(all);
}

static bool certificate_is_current(const X509 *own)
{
    time_t now = time(NULL);
    int start = ASN1_TIME_cmp_time_t(X509_get0_notBefore(own), now); /* -2 if it is malformed */
    return (start == -1 || start == 0) && ASN1_TIME_cmp_time_t(X509_get0_notAfter(own), now) > 0;
}

/* Refuses to replace a certificate that clients accept with one that they would not. */
static bool certificate_check_dates(const struct certificate *old, const X509 *own,
                                    const char *path, struct config_error *error)
{
    return old->pair == NULL || certificate_is_current(own) ||
           !certificate_is_current(SSL_CTX_get0_certificate(old->pair)) ||
           config_fail(error, "the certificate in %.300s has expired or is not valid yet", path);
}

static bool certificate_take(struct certificate *certificate, const struct config *config,
                             const struct certificate_file files[FILES], const char *ciphers,
                             struct config_error *error)
{
    const struct certificate_file *chain = &files[FILE_CHAIN], *key = &files[FILE_KEY];
    struct certificate_parts parts = {.own = NULL};
    SSL_CTX *pair = certificate_read_chain(&chain->content, chain->path, &parts, error) &&
                            certificate_check_dates(certificate, parts.own, chain->path, error) &&
                            certificate_read_key(&key->content, key->path, &parts, error)
                        ? certificate_join(&parts, certificate->use, files, ciphers, error)
                        : NULL;
    const struct certificate_file *authorities = &files[FILE_CLIENT_CA];
    struct client_ca client_ca = {.warning = ""};
    if (pair != NULL && authorities->path[0] != '\0' &&
        !client_ca_load(&client_ca, pair, authorities->content.text, config)) {
        (void)config_fail(error, "%s: %.300s is damaged or contains no certificate; expected PEM",
                          config_key_name(authorities->key), authorities->path);
        SSL_CTX_free(pair);
        pair = NULL;
    }
    if (pair != NULL) {
        certificate_clear(certificate);
        certificate->client_ca = client_ca;
        certificate->pair = pair;
        certificate->begins_s = certificate_seconds(X509_get0_notBefore(parts.own));
        certificate->ends_s = certificate_seconds(X509_get0_notAfter(parts.own));
        certificate_list_names(parts.own, certificate->names);
        certificate_hash(files, ciphers, certificate->digest);
    }
    certificate_free_parts(&parts);
    return pair != NULL;
}

bool certificate_read(struct certificate *certificate, const struct config *config,
                      struct config_error *error)
{
    struct certificate_file files[FILES];
    uint8_t digest[CERTIFICATE_DIGEST_BYTES];
    enum keystore_side side =
        config->curve_group_reads_key ? KEYSTORE_GROUP_SECRET : KEYSTORE_SECRET;
    certificate_name_files(config, certificate->use, files);
    bool is_valid = certificate_load(&files[FILE_CHAIN], KEYSTORE_PUBLIC, error) &&
                    certificate_load(&files[FILE_KEY], side, error) &&
                    (files[FILE_CLIENT_CA].path[0] == '\0' ||
                     certificate_load(&files[FILE_CLIENT_CA], KEYSTORE_PUBLIC, error));
    const char *ciphers = certificate->use == CERTIFICATE_WEB ? "" : config->mqtt_ciphers;
    certificate_hash(files, ciphers, digest);
    bool is_known =
        certificate->pair != NULL && memcmp(digest, certificate->digest, sizeof(digest)) == 0;
    is_valid =
        is_valid && (is_known || certificate_take(certificate, config, files, ciphers, error));
    for (size_t i = 0; i < FILES; i++)
        text_file_clear(&files[i].content);
    return is_valid;
}

void certificate_clear(struct certificate *certificate)
{
    SSL_CTX_free(certificate->pair);
    *certificate = (struct certificate){.use = certificate->use};
}

const char *certificate_lacks(const struct certificate *certificate, const char *names)
{
    X509 *own = SSL_CTX_get0_certificate(certificate->pair);
    while (*names != '\0') {
        size_t bytes = strcspn(names, ",");
        struct address name;
        char text[CONFIG_TEXT_BYTES];
        const char *scheme = memmem(names, bytes, "://", 3);
        const char *host = scheme == NULL ? names : scheme + 3;
        snprintf(text, sizeof(text), "%.*s", (int)(names + bytes - host), host);
        if (address_parse(text, 0, &name) && X509_check_host(own, name.host, 0, 0, NULL) != 1 &&
            X509_check_ip_asc(own, name.host, 0) != 1)
            return names;
        names += bytes + (names[bytes] == ',');
    }
    return NULL;
}

bool certificate_is_late(const struct certificate *certificate, uint64_t now_s)
{
    uint64_t lasts_s = certificate->ends_s - certificate->begins_s;
    return now_s + lasts_s / 6 > certificate->ends_s;
}
