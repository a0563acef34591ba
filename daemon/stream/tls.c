/* OpenSSL's own memory BIOs would copy each byte once more and keep two buffers per connection, so
 * this file defines a BIO that works on the caller's memory. */
#include "daemon/stream/tls.h"

#include <openssl/err.h>
#include <openssl/ssl.h>
#include <pthread.h>
#include <stdlib.h>

struct tls {
    SSL *ssl;
    BIO *bio; /* belongs to `ssl` */
    struct span input;
    tls_output *output;
    void *user;
    bool has_failed;
    int handshake_error; /* OpenSSL's reason code; 0: none */
};

static BIO_METHOD *bio_method; /* lives as long as the process */

static int read_bio(BIO *bio, char *to, size_t space, size_t *bytes)
{
    struct tls *tls = BIO_get_data(bio);
    *bytes = space < tls->input.bytes ? space : tls->input.bytes;
    BIO_clear_retry_flags(bio);
    if (*bytes == 0) {
        BIO_set_retry_read(bio);
        return 0;
    }
    memcpy(to, tls->input.data, *bytes);
    tls->input = span_of(tls->input.data + *bytes, tls->input.bytes - *bytes);
    return 1;
}

static int write_bio(BIO *bio, const char *data, size_t bytes, size_t *written)
{
    const struct tls *tls = BIO_get_data(bio);
    tls->output(tls->user, span_of(data, bytes));
    *written = bytes;
    return 1;
}

static long control_bio(BIO *bio, int command, long number, void *pointer)
{
    (void)bio;
    (void)number;
    (void)pointer;
    return command == BIO_CTRL_FLUSH;
}

static void create_bio_method(void)
{
    bio_method = BIO_meth_new(BIO_get_new_index() | BIO_TYPE_SOURCE_SINK, "weft stream");
    if (bio_method == NULL)
        return;
    BIO_meth_set_read_ex(bio_method, read_bio);
    BIO_meth_set_write_ex(bio_method, write_bio);
    BIO_meth_set_ctrl(bio_method, control_bio);
}

struct tls *tls_new(SSL_CTX *context, tls_output *output, void *user)
{
    static pthread_once_t once = PTHREAD_ONCE_INIT;
    pthread_once(&once, create_bio_method);
    struct tls *tls = bio_method == NULL ? NULL : malloc(sizeof(*tls));
    if (tls == NULL)
        return NULL;
    *tls = (struct tls){.ssl = SSL_new(context), .output = output, .user = user};
    BIO *bio = tls->ssl == NULL ? NULL : BIO_new(bio_method);
    if (bio == NULL) {
        ERR_clear_error();
        tls_destroy(&tls);
        return NULL;
    }
    tls->bio = bio;
    BIO_set_data(bio, tls);
    BIO_set_init(bio, 1);
    SSL_set_bio(tls->ssl, bio, bio);
    SSL_set_accept_state(tls->ssl);
    return tls;
}

void tls_destroy(struct tls **tls)
{
    if (*tls != NULL)
        SSL_free((*tls)->ssl);
    free(*tls);
    *tls = NULL;
}

void tls_feed(struct tls *tls, struct span ciphertext)
{
    tls->input = ciphertext;
}

ssize_t tls_read(struct tls *tls, uint8_t *plaintext, size_t space)
{
    size_t bytes = 0;
    if (tls->has_failed)
        return -1;
    if (tls->input.bytes == 0 && SSL_pending(tls->ssl) == 0)
        return 0;
    ERR_clear_error(); /* SSL_get_error reads the thread's error queue */
    bool is_handshake = !SSL_is_init_finished(tls->ssl);
    if (SSL_read_ex(tls->ssl, plaintext, space, &bytes) == 1)
        return (ssize_t)bytes;
    int error = SSL_get_error(tls->ssl, 0);
    if (error == SSL_ERROR_WANT_READ)
        return 0;
    tls->has_failed = error != SSL_ERROR_ZERO_RETURN;
    if (is_handshake)
        tls->handshake_error = ERR_GET_REASON(ERR_peek_last_error());
    ERR_clear_error();
    return -1;
}

static size_t read_common_name(const X509 *certificate, char *name, size_t space)
{
    unsigned char *text = NULL;
    if (certificate == NULL)
        return 0;
    const X509_NAME *subject = X509_get_subject_name(certificate);
    int at = X509_NAME_get_index_by_NID(subject, NID_commonName, -1);
    if (at < 0 || X509_NAME_get_index_by_NID(subject, NID_commonName, at) >= 0)
        return 0;
    int bytes =
        ASN1_STRING_to_UTF8(&text, X509_NAME_ENTRY_get_data(X509_NAME_get_entry(subject, at)));
    bool is_valid =
        bytes > 0 && (size_t)bytes <= space && span_is_text(span_of(text, (size_t)bytes));
    if (is_valid)
        memcpy(name, text, (size_t)bytes);
    OPENSSL_free(text);
    return is_valid ? (size_t)bytes : 0;
}

size_t tls_client_name(const struct tls *tls, char *name, size_t space)
{
    if (SSL_get_verify_result(tls->ssl) != X509_V_OK)
        return 0;
    return read_common_name(SSL_get0_peer_certificate(tls->ssl), name, space);
}

bool tls_describe_failure(const struct tls *tls, struct tls_failure *failure)
{
    if (tls->handshake_error == 0)
        return false;
    /* OpenSSL discards a rejected certificate, but keeps the chain that it has tried. */
    failure->name_bytes = read_common_name(sk_X509_value(SSL_get0_verified_chain(tls->ssl), 0),
                                           failure->name, sizeof(failure->name));
    long result = SSL_get_verify_result(tls->ssl);
    failure->detail = X509_verify_cert_error_string(result);
    if (result == X509_V_ERR_CERT_HAS_EXPIRED) {
        failure->reason = "certificate_expired";
        failure->detail = "the client's certificate, or that of its authority, has expired";
    } else if (result == X509_V_ERR_CRL_HAS_EXPIRED) {
        failure->reason = "revocation_list_expired";
        failure->detail = "a revocation list (CRL) in mqtt.client_ca has expired, which locks out "
                          "all clients of its authority; renew it";
    } else if (result == X509_V_ERR_UNABLE_TO_GET_CRL) {
        failure->reason = "revocation_list_missing";
    } else if (result != X509_V_OK) {
        failure->reason =
            result == X509_V_ERR_CERT_REVOKED ? "certificate_revoked" : "certificate_invalid";
    } else if (tls->handshake_error == SSL_R_PEER_DID_NOT_RETURN_A_CERTIFICATE) {
        failure->reason = "certificate_missing";
        failure->detail = "the client sent no certificate (mqtt.require_certificate)";
    } else {
        failure->reason =
            tls->handshake_error >= SSL_AD_REASON_OFFSET ? "rejected_by_client" : "protocol";
        failure->detail = ERR_reason_error_string(ERR_PACK(ERR_LIB_SSL, 0, tls->handshake_error));
    }
    return true;
}

void tls_prefetch(const struct tls *tls)
{
    enum { LINE_BYTES = 64, SSL_BYTES = 512, BIO_BYTES = 128 }; /* their most used members */
    for (size_t at = 0; at < SSL_BYTES; at += LINE_BYTES)
        __builtin_prefetch((const char *)tls->ssl + at, 1);
    for (size_t at = 0; at < BIO_BYTES; at += LINE_BYTES)
        __builtin_prefetch((const char *)tls->bio + at, 1);
}

bool tls_write(struct tls *tls, struct span plaintext)
{
    size_t written;
    if (!tls->has_failed &&
        SSL_write_ex(tls->ssl, plaintext.data, plaintext.bytes, &written) != 1) {
        tls->has_failed = true;
        ERR_clear_error();
    }
    return !tls->has_failed;
}

void tls_shutdown(struct tls *tls)
{
    if (!tls->has_failed && SSL_is_init_finished(tls->ssl) && SSL_shutdown(tls->ssl) < 0)
        ERR_clear_error();
}
