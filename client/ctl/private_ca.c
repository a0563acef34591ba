/* private_ca.c - OpenSSL is loaded on demand, because linking it would slow down every start of
 * weftctl for the sake of one subcommand. */
#include "client/ctl/private_ca.h"

#include <dlfcn.h>
#include <openssl/pem.h>
#include <openssl/x509v3.h>
#include <stdint.h>
#include <stdio.h>
#include <string.h>
#include <sys/random.h>

/* The version whose headers declare the functions below. */
#define CRYPTO_VERSION OPENSSL_MSTR(OPENSSL_SHLIB_VERSION)
#define CRYPTO_LIBRARY "libcrypto.so." CRYPTO_VERSION

enum {
    AUTHORITY_DAYS = 3650,
    SERVER_DAYS = 730,
    DAY_S = 86400, /* validity also begins that much earlier, for devices whose clocks are slow */
};

/* clang-format off */
#define CRYPTO_FUNCTIONS(X)                                                                        \
    X(ASN1_INTEGER_set_uint64) X(BIO_free) X(BIO_new) X(BIO_read) X(BIO_s_mem)                     \
    X(EVP_PKEY_Q_keygen) X(EVP_PKEY_free) X(EVP_sha256) X(PEM_write_bio_PrivateKey)                \
    X(PEM_write_bio_X509) X(X509V3_EXT_nconf) X(X509V3_set_ctx) X(X509_EXTENSION_free)             \
    X(X509_NAME_add_entry_by_txt) X(X509_NAME_free) X(X509_NAME_new) X(X509_add_ext)               \
    X(X509_free) X(X509_get_serialNumber) X(X509_set_subject_name)                                 \
    X(X509_get_subject_name) X(X509_getm_notAfter) X(X509_getm_notBefore) X(X509_gmtime_adj)       \
    X(X509_new) X(X509_set_issuer_name) X(X509_set_pubkey) X(X509_set_version) X(X509_sign)
/* clang-format on */

static struct {
#define CRYPTO_MEMBER(name) typeof(name) *(name);
    CRYPTO_FUNCTIONS(CRYPTO_MEMBER)
#undef CRYPTO_MEMBER
} crypto;

struct identity {
    EVP_PKEY *key;
    X509 *certificate;
};

static bool load_crypto(void)
{
    static const struct {
        const char *name;
        void *member;
    } functions[] = {
#define CRYPTO_ROW(name) {#name, &crypto.name},
        CRYPTO_FUNCTIONS(CRYPTO_ROW)
#undef CRYPTO_ROW
    };
    void *library = dlopen(CRYPTO_LIBRARY, RTLD_NOW | RTLD_LOCAL);
    for (size_t i = 0; library != NULL && i < sizeof functions / sizeof functions[0]; i++) {
        void *address = dlsym(library, functions[i].name);
        if (address == NULL)
            return false;
        memcpy(functions[i].member, &address, sizeof address);
    }
    return library != NULL;
}

static bool add_extension(const struct identity *subject, const struct identity *issuer,
                          const char *name, const char *value)
{
    X509V3_CTX context = {0};
    crypto.X509V3_set_ctx(&context, issuer->certificate, subject->certificate, NULL, NULL, 0);
    X509_EXTENSION *extension = crypto.X509V3_EXT_nconf(NULL, &context, name, value);
    bool is_added =
        extension != NULL && crypto.X509_add_ext(subject->certificate, extension, -1) == 1;
    crypto.X509_EXTENSION_free(extension);
    return is_added;
}

static bool set_common_name(X509 *certificate, const char *text)
{
    X509_NAME *name = crypto.X509_NAME_new();
    bool is_set = name != NULL &&
                  crypto.X509_NAME_add_entry_by_txt(name, "CN", MBSTRING_ASC,
                                                    (const unsigned char *)text, -1, -1, 0) == 1 &&
                  crypto.X509_set_subject_name(certificate, name) == 1;
    crypto.X509_NAME_free(name);
    return is_set;
}

/* Creates a key and an unsigned certificate. The issuer may be the subject. */
static bool begin_identity(struct identity *subject, const struct identity *issuer,
                           const char *role, long days)
{
    uint64_t serial = 0;
    char name[64];
    X509 *certificate = subject->certificate = crypto.X509_new();
    subject->key = crypto.EVP_PKEY_Q_keygen(NULL, NULL, "EC", "P-256");
    if (certificate == NULL || subject->key == NULL || getentropy(&serial, sizeof serial) != 0)
        return false;
    /* The number distinguishes the authorities of several clusters in one trust store. */
    (void)snprintf(name, sizeof name, "weft %s %08x", role, (unsigned)serial);
    return crypto.X509_set_version(certificate, X509_VERSION_3) == 1 &&
           crypto.ASN1_INTEGER_set_uint64(crypto.X509_get_serialNumber(certificate), serial) == 1 &&
           crypto.X509_gmtime_adj(crypto.X509_getm_notBefore(certificate), -DAY_S) != NULL &&
           crypto.X509_gmtime_adj(crypto.X509_getm_notAfter(certificate), days * DAY_S) != NULL &&
           set_common_name(certificate, name) &&
           crypto.X509_set_issuer_name(certificate,
                                       crypto.X509_get_subject_name(issuer->certificate)) == 1 &&
           crypto.X509_set_pubkey(certificate, subject->key) == 1 &&
           add_extension(subject, issuer, "subjectKeyIdentifier", "hash");
}

static bool read_pem(BIO *buffer, char text[PRIVATE_CA_PEM_BYTES])
{
    int bytes = crypto.BIO_read(buffer, text, PRIVATE_CA_PEM_BYTES);
    if (bytes <= 0 || bytes == PRIVATE_CA_PEM_BYTES)
        return false;
    text[bytes] = '\0';
    return true;
}

static bool sign_identity(const struct identity *subject, const struct identity *issuer,
                          struct private_ca_pem *pem)
{
    BIO *buffer = crypto.BIO_new(crypto.BIO_s_mem());
    bool is_done =
        buffer != NULL &&
        crypto.X509_sign(subject->certificate, issuer->key, crypto.EVP_sha256()) > 0 &&
        crypto.PEM_write_bio_X509(buffer, subject->certificate) == 1 &&
        read_pem(buffer, pem->certificate) &&
        crypto.PEM_write_bio_PrivateKey(buffer, subject->key, NULL, NULL, 0, NULL, NULL) == 1 &&
        read_pem(buffer, pem->key);
    (void)crypto.BIO_free(buffer);
    return is_done;
}

const char *private_ca_generate(struct private_ca *ca, const char *names)
{
    struct identity root = {0}, server = {0};
    if (!load_crypto())
        return "cannot load " CRYPTO_LIBRARY "; install OpenSSL " CRYPTO_VERSION;
    bool is_done = begin_identity(&root, &root, "CA", AUTHORITY_DAYS) &&
                   add_extension(&root, &root, "basicConstraints", "critical,CA:TRUE,pathlen:0") &&
                   add_extension(&root, &root, "keyUsage", "critical,keyCertSign,cRLSign") &&
                   sign_identity(&root, &root, &ca->authority) &&
                   begin_identity(&server, &root, "nodes", SERVER_DAYS) &&
                   add_extension(&server, &root, "authorityKeyIdentifier", "keyid") &&
                   add_extension(&server, &root, "basicConstraints", "critical,CA:FALSE") &&
                   add_extension(&server, &root, "keyUsage", "critical,digitalSignature") &&
                   add_extension(&server, &root, "extendedKeyUsage", "serverAuth") &&
                   add_extension(&server, &root, "subjectAltName", names) &&
                   sign_identity(&server, &root, &ca->server);
    crypto.X509_free(server.certificate);
    crypto.X509_free(root.certificate);
    crypto.EVP_PKEY_free(server.key);
    crypto.EVP_PKEY_free(root.key);
    return is_done ? NULL : "OpenSSL failed to create the certificates";
}
