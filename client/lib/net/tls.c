/* tls.c - TLS through a dynamically loaded OpenSSL 3 or 4. Building needs none of its headers;
 * test_tls.c checks tls_library.h against them. */
#include "client/lib/net/tls.h"

#include <arpa/inet.h>
#include <dlfcn.h>
#include <errno.h>
#include <pthread.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#include "client/lib/net/tls_library.h"

static struct tls_library openssl;
static void *socket_method; /* a BIO_METHOD */
static char load_errmsg[TLS_ERRMSG_BYTES];

/* ---- custom BIO: OpenSSL's socket BIO would raise SIGPIPE ---- */

struct tls {
    void *ssl;
    int fd;
    bool is_drained; /* the socket has nothing more for this tls_read */
    bool is_connected, is_open, awaits_read;
    char errmsg[TLS_ERRMSG_BYTES];
};

static int bio_read(void *bio, char *data, int bytes)
{
    struct tls *tls = openssl.BIO_get_data(bio);
    ssize_t got = -1;
    errno = EAGAIN;
    if (!tls->is_drained)
        got = TEMP_FAILURE_RETRY(recv(tls->fd, data, (size_t)bytes, 0));
    tls->is_drained = got < bytes;
    openssl.BIO_clear_flags(bio, TLS_BIO_FLAGS);
    if (got < 0 && errno == EAGAIN)
        openssl.BIO_set_flags(bio, TLS_BIO_READ_AGAIN);
    return (int)got;
}

static int bio_write(void *bio, const char *data, int bytes)
{
    struct tls *tls = openssl.BIO_get_data(bio);
    ssize_t sent = TEMP_FAILURE_RETRY(send(tls->fd, data, (size_t)bytes, MSG_NOSIGNAL));
    if (sent < 0 && (errno == EPIPE || errno == ECONNRESET) && tls->is_open)
        sent = bytes; /* as in tcp_stream.c: the peer's last frames may still be unread */
    openssl.BIO_clear_flags(bio, TLS_BIO_FLAGS);
    if (sent < 0 && errno == EAGAIN)
        openssl.BIO_set_flags(bio, TLS_BIO_WRITE_AGAIN);
    tls->is_connected = tls->is_connected || sent > 0;
    return (int)sent;
}

static long bio_control(void *bio, int command, long number, void *pointer)
{
    (void)bio;
    (void)number;
    (void)pointer;
    return command == TLS_BIO_FLUSH;
}

/* ---- certificate authorities ---- */

struct tls_ca {
    struct tls_ca *next;
    void *context; /* OpenSSL's */
    char path[];   /* "": the system's */
};

/* Finds the functions. Returns the name of the first that is missing, or NULL. */
static const char *find_functions(void *library)
{
    void *function;
#define FIND(result, name, ...)                                                                    \
    function = dlsym(library, #name);                                                              \
    if (function == NULL)                                                                          \
        return #name;                                                                              \
    memcpy(&openssl.name, &function, sizeof function);
    TLS_LIBRARY(FIND)
#undef FIND
    return NULL;
}

static void load_openssl(void)
{
    /* Where both are installed, programs keep the version that they have always used. */
    static const char *const names[] = {"libssl.so.3", "libssl.so.4"};
    const char *name = NULL;
    void *library = NULL;
    for (size_t i = 0; library == NULL && i < sizeof names / sizeof names[0]; i++) {
        name = names[i];
        library = dlopen(name, RTLD_NOW | RTLD_LOCAL);
        if (library == NULL && i == 0)
            (void)snprintf(load_errmsg, sizeof load_errmsg,
                           "wss:// needs OpenSSL 3 (libssl3) or 4, which can't be loaded: %s",
                           dlerror());
    }
    if (library == NULL)
        return;
    const char *missing = find_functions(library);
    if (missing == NULL) {
        int type = openssl.BIO_get_new_index() | TLS_BIO_SOURCE;
        socket_method = openssl.BIO_meth_new(type, "weft");
    }
    if (socket_method == NULL) {
        (void)snprintf(load_errmsg, sizeof load_errmsg, "wss:// can't use this %s: it has no %s",
                       name, missing == NULL ? "memory" : missing);
        return;
    }
    (void)openssl.BIO_meth_set_read(socket_method, bio_read);
    (void)openssl.BIO_meth_set_write(socket_method, bio_write);
    (void)openssl.BIO_meth_set_ctrl(socket_method, bio_control);
}

/* Returns the text of OpenSSL's last error. */
static const char *openssl_error(void)
{
    const char *text = openssl.ERR_reason_error_string(openssl.ERR_peek_last_error());
    return text == NULL ? "unknown reason" : text;
}

/* Returns a new SSL_CTX, or NULL with errmsg set. */
static void *context_new(const char *path, char errmsg[TLS_ERRMSG_BYTES])
{
    openssl.ERR_clear_error();
    void *context = openssl.SSL_CTX_new(openssl.TLS_client_method());
    bool is_read = false;
    if (context != NULL && path == NULL)
        is_read = openssl.SSL_CTX_set_default_verify_paths(context) == 1;
    else if (context != NULL)
        is_read = openssl.SSL_CTX_load_verify_locations(context, path, NULL) == 1;
    if (!is_read) {
        (void)snprintf(errmsg, TLS_ERRMSG_BYTES, "%.150s%s: %s", path == NULL ? "OpenSSL" : path,
                       path == NULL ? "" : " contains no readable certificates",
                       path != NULL && access(path, R_OK) != 0 ? strerror(errno) : openssl_error());
        openssl.SSL_CTX_free(context);
        openssl.ERR_clear_error();
        return NULL;
    }
    (void)openssl.SSL_CTX_ctrl(context, TLS_SET_LEAST_VERSION, TLS_VERSION_1_2, NULL);
    (void)openssl.SSL_CTX_ctrl(context, TLS_SET_READ_AHEAD, 1, NULL);
    (void)openssl.SSL_CTX_ctrl(context, TLS_SET_MODE,
                               TLS_PART_WRITES | TLS_MOVING_WRITES | TLS_FREES_BUFFERS, NULL);
    (void)openssl.SSL_CTX_set_options(context, TLS_WIPES | TLS_NO_RENEGOTIATION);
    openssl.SSL_CTX_set_verify(context, TLS_VERIFY_PEER, NULL);
    return context;
}

const struct tls_ca *tls_ca_get(struct tls_ca **list, const char *path,
                                char errmsg[TLS_ERRMSG_BYTES])
{
    static pthread_once_t once = PTHREAD_ONCE_INIT;
    const char *name = path == NULL ? "" : path;
    for (const struct tls_ca *known = *list; known != NULL; known = known->next) {
        if (strcmp(known->path, name) == 0)
            return known;
    }
    (void)pthread_once(&once, load_openssl);
    if (socket_method == NULL) {
        (void)snprintf(errmsg, TLS_ERRMSG_BYTES, "%s", load_errmsg);
        return NULL;
    }
    struct tls_ca *found = malloc(sizeof *found + strlen(name) + 1);
    void *context = found == NULL ? NULL : context_new(path, errmsg);
    if (context == NULL) {
        free(found);
        return NULL;
    }
    *found = (struct tls_ca){.next = *list, .context = context};
    memcpy(found->path, name, strlen(name) + 1);
    *list = found;
    return found;
}

void tls_ca_clear(struct tls_ca **list)
{
    while (*list != NULL) {
        struct tls_ca *first = *list;
        *list = first->next;
        openssl.SSL_CTX_free(first->context);
        free(first);
    }
}

/* ---- connections ---- */

/* Sets the name or address to verify, and SNI for a name. */
static bool set_expected_host(void *ssl, const char *host)
{
    uint8_t address[sizeof(struct in6_addr)];
    if (inet_pton(AF_INET, host, address) == 1 || inet_pton(AF_INET6, host, address) == 1)
        return openssl.X509_VERIFY_PARAM_set1_ip_asc(openssl.SSL_get0_param(ssl), host) == 1;
    void *name = (void *)(uintptr_t)host; /* it is copied */
    openssl.SSL_set_hostflags(ssl, TLS_WHOLE_LABELS);
    return openssl.X509_VERIFY_PARAM_set1_host(openssl.SSL_get0_param(ssl), host, strlen(host)) ==
               1 &&
           openssl.SSL_ctrl(ssl, TLS_SET_NAME, TLS_NAME_OF_HOST, name) == 1;
}

struct tls *tls_new(const struct tls_ca *ca, const char *host)
{
    struct tls *tls = calloc(1, sizeof *tls);
    if (tls == NULL)
        return NULL;
    tls->fd = -1;
    tls->ssl = openssl.SSL_new(ca->context);
    void *bio = tls->ssl == NULL ? NULL : openssl.BIO_new(socket_method);
    if (bio == NULL || !set_expected_host(tls->ssl, host)) {
        openssl.BIO_free(bio);
        tls_free(tls);
        return NULL;
    }
    openssl.BIO_set_data(bio, tls);
    openssl.BIO_set_init(bio, 1);
    openssl.SSL_set_bio(tls->ssl, bio, bio);
    openssl.SSL_set_connect_state(tls->ssl);
    return tls;
}

void tls_free(struct tls *tls)
{
    if (tls == NULL)
        return;
    openssl.SSL_free(tls->ssl);
    free(tls);
}

void tls_attach(struct tls *tls, int fd)
{
    tls->fd = fd;
}

/* Returns what is wrong with the server's certificate. */
static const char *describe_certificate_error(long result)
{
    switch (result) {
    case TLS_OTHER_NAME:
    case TLS_OTHER_ADDRESS:
        return "has a certificate for another name";
    case TLS_NOT_YET_VALID:
        return "has a certificate that is not valid yet, or this machine's clock is wrong";
    case TLS_EXPIRED:
        return "has a certificate that has expired, or this machine's clock is wrong";
    case TLS_SELF_SIGNED:
    case TLS_SELF_SIGNED_IN_CHAIN:
    case TLS_NO_ISSUER:
    case TLS_NO_ISSUER_LOCALLY:
    case TLS_NO_CHAIN:
        return "has a certificate from an unknown CA; specify the CA (--ca, weft_trust)";
    default:
        return NULL;
    }
}

/* Records why TLS failed, if it did. */
static void record_failure(struct tls *tls, int error)
{
    long certificate = openssl.SSL_get_verify_result(tls->ssl);
    const char *errmsg = describe_certificate_error(certificate);
    bool is_fatal = error == TLS_ERROR_FATAL;
    if (tls->errmsg[0] != '\0' || !tls->is_connected || (!is_fatal && tls->is_open))
        return;
    if (certificate == 0 && !is_fatal)
        errmsg = "closed the connection during the TLS handshake";
    else if ((openssl.ERR_peek_last_error() & TLS_REASONS) == TLS_WRONG_VERSION)
        errmsg = "does not speak TLS: should the URL be ws:// instead of wss://?";
    if (errmsg != NULL)
        (void)snprintf(tls->errmsg, sizeof tls->errmsg, "%s", errmsg);
    else if (certificate != 0)
        (void)snprintf(tls->errmsg, sizeof tls->errmsg, "has a bad certificate: %s",
                       openssl.X509_verify_cert_error_string(certificate));
    else
        (void)snprintf(tls->errmsg, sizeof tls->errmsg, "aborted TLS: %s", openssl_error());
}

/* Maps a failed SSL call to recv's result and errno. Sets *awaits_read if it needs input. */
static ssize_t pause_or_end(struct tls *tls, int result, bool *awaits_read)
{
    int error = openssl.SSL_get_error(tls->ssl, result);
    *awaits_read = error == TLS_ERROR_READ;
    errno = EAGAIN;
    if (error == TLS_ERROR_READ || error == TLS_ERROR_WRITE)
        return -1;
    record_failure(tls, error);
    openssl.ERR_clear_error(); /* the program may use OpenSSL, too */
    errno = ECONNRESET;
    return error == TLS_ERROR_END ? 0 : -1;
}

/* A record has 16 KiB at most, and each call reads or writes one. */

ssize_t tls_read(struct tls *tls, void *data, size_t bytes)
{
    size_t total = 0;
    tls->is_drained = false;
    openssl.ERR_clear_error();
    while (total < bytes) {
        int got = openssl.SSL_read(tls->ssl, (char *)data + total, (int)(bytes - total));
        if (got <= 0) {
            bool awaits_read;
            ssize_t result = pause_or_end(tls, got, &awaits_read);
            return total > 0 ? (ssize_t)total : result;
        }
        total += (size_t)got;
    }
    return (ssize_t)total;
}

ssize_t tls_write(struct tls *tls, const void *data, size_t bytes)
{
    size_t total = 0;
    tls->is_drained = tls->awaits_read = false;
    openssl.ERR_clear_error();
    while (total < bytes) {
        int sent = openssl.SSL_write(tls->ssl, (const char *)data + total, (int)(bytes - total));
        if (sent <= 0) {
            ssize_t result = pause_or_end(tls, sent, &tls->awaits_read);
            return total > 0 ? (ssize_t)total : result;
        }
        tls->is_open = true;
        total += (size_t)sent;
    }
    return (ssize_t)total;
}

bool tls_awaits_read(const struct tls *tls)
{
    return tls->awaits_read;
}

void tls_end(struct tls *tls)
{
    openssl.ERR_clear_error();
    (void)openssl.SSL_shutdown(tls->ssl);
    openssl.ERR_clear_error();
}

const char *tls_failure_reason(const struct tls *tls)
{
    return tls->errmsg[0] == '\0' ? NULL : tls->errmsg;
}
