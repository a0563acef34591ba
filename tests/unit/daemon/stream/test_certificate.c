/* test_certificate.c - a renewed pair is taken if both files fit, and else the old one stays. */
#include "daemon/stream/certificate.h"

#include <criterion/criterion.h>
#include <openssl/pem.h>
#include <openssl/ssl.h>
#include <openssl/x509v3.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

enum { DAYS = 90, DAY_S = 86400 };

static struct config config;
static struct config_error error;
static char folder[] = "/tmp/weft-certificate-XXXXXX";

/* Writes one of the two files. */
static void file_write(const char *path, X509 *certificate, EVP_PKEY *key)
{
    FILE *file = fopen(path, "w");
    cr_assert_not_null(file);
    if (certificate != NULL)
        cr_assert(PEM_write_X509(file, certificate) == 1);
    if (key != NULL)
        cr_assert(PEM_write_PrivateKey(file, key, NULL, NULL, 0, NULL, NULL) == 1);
    fclose(file);
    cr_assert(chmod(path, 0600) == 0);
}

/* Makes a certificate for that name, and its key. */
static X509 *pair_new(const char *name, EVP_PKEY **key)
{
    char text[128];
    *key = EVP_EC_gen("P-256");
    X509 *certificate = X509_new();
    snprintf(text, sizeof(text), "DNS:%s", name);
    X509_EXTENSION *names = X509V3_EXT_conf_nid(NULL, NULL, NID_subject_alt_name, text);
    X509_set_version(certificate, X509_VERSION_3);
    X509_gmtime_adj(X509_getm_notBefore(certificate), 0);
    X509_gmtime_adj(X509_getm_notAfter(certificate), (long)DAYS * DAY_S);
    X509_set_pubkey(certificate, *key);
    cr_assert(X509_add_ext(certificate, names, -1) == 1);
    cr_assert(X509_sign(certificate, *key, EVP_sha256()) > 0);
    X509_EXTENSION_free(names);
    return certificate;
}

static void folder_make(void)
{
    cr_assert_not_null(mkdtemp(folder));
    config_defaults(&config);
    snprintf(config.web_certificate, sizeof(config.web_certificate), "%s/live.pem", folder);
    snprintf(config.web_certificate_key, sizeof(config.web_certificate_key), "%s/live.key", folder);
}

static void folder_remove(void)
{
    unlink(config.web_certificate);
    unlink(config.web_certificate_key);
    rmdir(folder);
}

TestSuite(certificate, .init = folder_make, .fini = folder_remove);

Test(certificate, only_a_whole_pair_replaces_another)
{
    struct certificate certificate = {.pair = NULL};
    EVP_PKEY *keys[2];
    X509 *certificates[] = {pair_new("live.example.org", &keys[0]),
                            pair_new("*.example.org", &keys[1])};
    file_write(config.web_certificate, certificates[0], NULL);
    file_write(config.web_certificate_key, NULL, keys[0]);
    cr_assert(certificate_read(&certificate, &config, &error), "%s", error.text);
    cr_assert_str_eq(certificate.names, "live.example.org");
    cr_assert(certificate.ends_s - certificate.begins_s == (uint64_t)DAYS * DAY_S);
    const SSL_CTX *first = certificate.pair;
    cr_assert(certificate_read(&certificate, &config, &error));
    cr_assert(certificate.pair == first, "the same files change nothing");
    file_write(config.web_certificate, certificates[1], NULL);
    cr_assert_not(certificate_read(&certificate, &config, &error));
    cr_assert_not_null(strstr(error.text, "use both from the same renewal"), "%s", error.text);
    cr_assert(certificate.pair == first, "the old pair stays");
    file_write(config.web_certificate_key, NULL, keys[1]);
    cr_assert(certificate_read(&certificate, &config, &error), "%s", error.text);
    cr_assert_str_eq(certificate.names, "*.example.org");
    certificate_clear(&certificate);
    for (int i = 0; i < 2; i++) {
        X509_free(certificates[i]);
        EVP_PKEY_free(keys[i]);
    }
}

/* Installs a pair that is valid between these days from now. Returns whether it was taken. */
static bool renew(struct certificate *certificate, long begins_days, long ends_days)
{
    EVP_PKEY *key;
    X509 *own = pair_new("live.example.org", &key);
    X509_gmtime_adj(X509_getm_notBefore(own), begins_days * DAY_S);
    X509_gmtime_adj(X509_getm_notAfter(own), ends_days * DAY_S);
    cr_assert(X509_sign(own, key, EVP_sha256()) > 0);
    file_write(config.web_certificate, own, NULL);
    file_write(config.web_certificate_key, NULL, key);
    X509_free(own);
    EVP_PKEY_free(key);
    return certificate_read(certificate, &config, &error);
}

Test(certificate, one_that_is_not_valid_now_does_not_replace_one_that_is)
{
    struct certificate certificate = {.pair = NULL};
    cr_assert(renew(&certificate, -9, -2), "a node starts with what it has");
    cr_assert(renew(&certificate, -9, -1), "nothing is lost by replacing that");
    cr_assert(renew(&certificate, 0, DAYS));
    const SSL_CTX *valid = certificate.pair;
    cr_assert_not(renew(&certificate, -9, -1));
    cr_assert_not_null(strstr(error.text, "has expired or is not valid yet"), "%s", error.text);
    cr_assert_not(renew(&certificate, 1, DAYS));
    cr_assert(certificate.pair == valid);
    cr_assert(renew(&certificate, -1, 1), "a shorter one may be intended");
    certificate_clear(&certificate);
}

Test(certificate, names_that_browsers_would_miss_are_found)
{
    struct certificate certificate = {.pair = NULL};
    EVP_PKEY *key;
    X509 *own = pair_new("*.example.org", &key);
    file_write(config.web_certificate, own, NULL);
    file_write(config.web_certificate_key, NULL, key);
    cr_assert(certificate_read(&certificate, &config, &error), "%s", error.text);
    cr_assert_null(certificate_lacks(&certificate, ""));
    cr_assert_null(certificate_lacks(&certificate, "a.example.org,https://b.example.org:8443"));
    cr_assert_str_eq(certificate_lacks(&certificate, "a.example.org,example.org,b"),
                     "example.org,b");
    certificate_clear(&certificate);
    X509_free(own);
    EVP_PKEY_free(key);
}

Test(certificate, is_late_when_a_renewal_has_failed_for_long)
{
    const struct certificate certificate = {.begins_s = 1000, .ends_s = 1000 + 90 * DAY_S};
    cr_assert_not(certificate_is_late(&certificate, 1000 + 60 * DAY_S), "then it is renewed");
    cr_assert(certificate_is_late(&certificate, 1000 + 76 * DAY_S));
    cr_assert(certificate_is_late(&certificate, 1000 + 91 * DAY_S));
}
