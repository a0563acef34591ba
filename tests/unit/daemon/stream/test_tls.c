/* test_tls.c - a client's name comes only from a certificate that mqtt.client_ca vouches for. */
#include "daemon/stream/certificate.h"
#include "daemon/stream/tls.h"

#include <criterion/criterion.h>
#include <openssl/pem.h>
#include <openssl/ssl.h>
#include <openssl/x509v3.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

enum { DAY_S = 86400, IDENTITIES_MAX = 8 };

struct identity {
    X509 *certificate;
    EVP_PKEY *key;
};

static struct config config;
static struct config_error error;
static struct certificate server = {.use = CERTIFICATE_MQTT};
static struct identity identities[IDENTITIES_MAX], *authority;
static long identities_count;
static char folder[] = "/tmp/weft-tls-XXXXXX";

/* issuer: NULL for an authority. */
static struct identity *issue(const char *name, const struct identity *issuer, long days)
{
    struct identity *own = &identities[identities_count++];
    *own = (struct identity){X509_new(), EVP_EC_gen("P-256")};
    X509 *certificate = own->certificate;
    X509_EXTENSION *use = X509V3_EXT_conf_nid(NULL, NULL, NID_basic_constraints,
                                              issuer == NULL ? "CA:TRUE" : "CA:FALSE");
    issuer = issuer == NULL ? own : issuer;
    X509_set_version(certificate, X509_VERSION_3);
    ASN1_INTEGER_set(X509_get_serialNumber(certificate), identities_count);
    X509_gmtime_adj(X509_getm_notBefore(certificate), -2L * DAY_S);
    X509_gmtime_adj(X509_getm_notAfter(certificate), days * DAY_S);
    X509_NAME *subject = X509_NAME_new();
    X509_NAME_add_entry_by_txt(subject, "CN", MBSTRING_UTF8, (const unsigned char *)name, -1, -1,
                               0);
    X509_set_subject_name(certificate, subject);
    X509_NAME_free(subject);
    X509_set_issuer_name(certificate, X509_get_subject_name(issuer->certificate));
    X509_set_pubkey(certificate, own->key);
    X509_add_ext(certificate, use, -1);
    X509_EXTENSION_free(use);
    cr_assert(X509_sign(certificate, issuer->key, EVP_sha256()) > 0);
    return own;
}

static void set_up(void)
{
    cr_assert_not_null(mkdtemp(folder));
    config_defaults(&config);
    snprintf(config.mqtt_certificate, CONFIG_TEXT_BYTES, "%s/node.pem", folder);
    snprintf(config.mqtt_certificate_key, CONFIG_TEXT_BYTES, "%s/node.pem", folder);
    snprintf(config.mqtt_client_ca, CONFIG_TEXT_BYTES, "%s/ca.pem", folder);
    authority = issue("devices", NULL, 1);
    const struct identity *node = issue("node", authority, 1);
    FILE *pair = fopen(config.mqtt_certificate, "w"), *ca = fopen(config.mqtt_client_ca, "w");
    cr_assert(pair != NULL && ca != NULL && chmod(config.mqtt_certificate, 0600) == 0);
    PEM_write_X509(pair, node->certificate);
    PEM_write_PrivateKey(pair, node->key, NULL, NULL, 0, NULL, NULL);
    PEM_write_X509(ca, authority->certificate);
    fclose(pair);
    fclose(ca);
    cr_assert(certificate_read(&server, &config, &error), "%s", error.text);
}

static void tear_down(void)
{
    certificate_clear(&server);
    for (long i = 0; i < identities_count; i++) {
        X509_free(identities[i].certificate);
        EVP_PKEY_free(identities[i].key);
    }
    unlink(config.mqtt_certificate);
    unlink(config.mqtt_client_ca);
    rmdir(folder);
}

TestSuite(tls, .init = set_up, .fini = tear_down);

static void pass_to_client(void *client, struct span ciphertext)
{
    BIO_write(SSL_get_rbio(client), ciphertext.data, (int)ciphertext.bytes);
}

/* Returns the client's name, or "refused". identity: NULL for a client without a certificate. */
static const char *connect_as(const struct identity *identity)
{
    static char name[16];
    uint8_t ciphertext[8192], plaintext[16];
    SSL_CTX *context = SSL_CTX_new(TLS_client_method());
    SSL *client = SSL_new(context);
    struct tls *tls = tls_new(server.pair, pass_to_client, client);
    ssize_t result = 0;
    SSL_set_bio(client, BIO_new(BIO_s_mem()), BIO_new(BIO_s_mem()));
    SSL_set_connect_state(client);
    if (identity != NULL)
        SSL_use_cert_and_key(client, identity->certificate, identity->key, NULL, 1);
    while (result == 0) {
        (void)SSL_write(client, "x", 1);
        int bytes = BIO_read(SSL_get_wbio(client), ciphertext, sizeof(ciphertext));
        cr_assert_gt(bytes, 0);
        tls_feed(tls, span_of(ciphertext, (size_t)bytes));
        result = tls_read(tls, plaintext, sizeof(plaintext));
    }
    name[tls_client_name(tls, name, sizeof(name) - 1)] = '\0';
    tls_destroy(&tls);
    SSL_free(client);
    SSL_CTX_free(context);
    return result < 0 ? "refused" : name;
}

Test(tls, only_a_valid_certificate_names_its_client)
{
    cr_assert_str_eq(connect_as(issue("sensor-7", authority, 1)), "sensor-7");
    cr_assert_str_eq(connect_as(NULL), "");
    cr_assert_str_eq(connect_as(issue("a name that does not fit", authority, 1)), "");
    cr_assert_str_eq(connect_as(issue("expired", authority, -1)), "refused");
    cr_assert_str_eq(connect_as(issue("sensor-7", issue("devices", NULL, 1), 1)), "refused");
}

Test(tls, a_revocation_list_applies_after_a_reload)
{
    const struct identity *stolen = issue("stolen", authority, 1);
    X509_CRL *list = X509_CRL_new();
    X509_REVOKED *entry = X509_REVOKED_new();
    ASN1_TIME *yesterday = X509_gmtime_adj(NULL, -DAY_S);
    X509_REVOKED_set_serialNumber(entry, X509_get_serialNumber(stolen->certificate));
    X509_REVOKED_set_revocationDate(entry, yesterday);
    X509_CRL_add0_revoked(list, entry);
    X509_CRL_set_issuer_name(list, X509_get_subject_name(authority->certificate));
    X509_CRL_set1_lastUpdate(list, yesterday);
    cr_assert(X509_CRL_sign(list, authority->key, EVP_sha256()) > 0);
    FILE *file = fopen(config.mqtt_client_ca, "a");
    PEM_write_X509_CRL(file, list);
    fclose(file);
    X509_CRL_free(list);
    ASN1_TIME_free(yesterday);
    cr_assert_str_eq(connect_as(stolen), "stolen");
    cr_assert(certificate_read(&server, &config, &error), "%s", error.text);
    cr_assert_str_eq(connect_as(stolen), "refused");
    cr_assert_str_eq(connect_as(issue("other", authority, 1)), "other");
    cr_assert(truncate(config.mqtt_client_ca, 100) == 0);
    cr_assert_not(certificate_read(&server, &config, &error));
    cr_assert_not_null(strstr(error.text, "mqtt.client_ca"), "%s", error.text);
}
