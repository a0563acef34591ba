/* tls_library.h - the subset of OpenSSL's ABI that tls.c uses, the same in versions 3 and 4. */
#ifndef WEFT_CLIENT_LIB_NET_TLS_LIBRARY_H
#define WEFT_CLIENT_LIB_NET_TLS_LIBRARY_H

#include <stddef.h>
#include <stdint.h>

/* X(result, name, arguments ..) */
#define TLS_LIBRARY(X)                                                                             \
    X(const void *, TLS_client_method, void)                                                       \
    X(void *, SSL_CTX_new, const void *method)                                                     \
    X(void, SSL_CTX_free, void *context)                                                           \
    X(long, SSL_CTX_ctrl, void *context, int command, long number, void *pointer)                  \
    X(uint64_t, SSL_CTX_set_options, void *context, uint64_t options)                              \
    X(void, SSL_CTX_set_verify, void *context, int mode, void *callback)                           \
    X(int, SSL_CTX_set_default_verify_paths, void *context)                                        \
    X(int, SSL_CTX_load_verify_locations, void *context, const char *file, const char *folder)     \
    X(void *, SSL_new, void *context)                                                              \
    X(void, SSL_free, void *ssl)                                                                   \
    X(long, SSL_ctrl, void *ssl, int command, long number, void *pointer)                          \
    X(void, SSL_set_hostflags, void *ssl, unsigned flags)                                          \
    X(void *, SSL_get0_param, void *ssl)                                                           \
    X(void, SSL_set_bio, void *ssl, void *in, void *out)                                           \
    X(void, SSL_set_connect_state, void *ssl)                                                      \
    X(int, SSL_read, void *ssl, void *data, int bytes)                                             \
    X(int, SSL_write, void *ssl, const void *data, int bytes)                                      \
    X(int, SSL_shutdown, void *ssl)                                                                \
    X(int, SSL_get_error, const void *ssl, int result)                                             \
    X(long, SSL_get_verify_result, const void *ssl)                                                \
    X(int, X509_VERIFY_PARAM_set1_host, void *parameters, const char *name, size_t bytes)          \
    X(int, X509_VERIFY_PARAM_set1_ip_asc, void *parameters, const char *address)                   \
    X(const char *, X509_verify_cert_error_string, long result)                                    \
    X(int, BIO_get_new_index, void)                                                                \
    X(void *, BIO_meth_new, int type, const char *name)                                            \
    X(int, BIO_meth_set_read, void *method, int (*read)(void *, char *, int))                      \
    X(int, BIO_meth_set_write, void *method, int (*write)(void *, const char *, int))              \
    X(int, BIO_meth_set_ctrl, void *method, long (*control)(void *, int, long, void *))            \
    X(void *, BIO_new, const void *method)                                                         \
    X(int, BIO_free, void *bio)                                                                    \
    X(void, BIO_set_data, void *bio, void *data)                                                   \
    X(void *, BIO_get_data, void *bio)                                                             \
    X(void, BIO_set_init, void *bio, int is_ready)                                                 \
    X(void, BIO_set_flags, void *bio, int flags)                                                   \
    X(void, BIO_clear_flags, void *bio, int flags)                                                 \
    X(unsigned long, ERR_peek_last_error, void)                                                    \
    X(const char *, ERR_reason_error_string, unsigned long error)                                  \
    X(void, ERR_clear_error, void)

struct tls_library {
#define TLS_LIBRARY_MEMBER(result, name, ...) result (*(name))(__VA_ARGS__);
    TLS_LIBRARY(TLS_LIBRARY_MEMBER)
#undef TLS_LIBRARY_MEMBER
};

/* OpenSSL's constants, with their original names in the comments. */
enum {
    TLS_VERIFY_PEER = 1,            /* SSL_VERIFY_PEER */
    TLS_SET_LEAST_VERSION = 123,    /* SSL_CTRL_SET_MIN_PROTO_VERSION */
    TLS_VERSION_1_2 = 0x0303,       /* TLS1_2_VERSION */
    TLS_SET_READ_AHEAD = 41,        /* SSL_CTRL_SET_READ_AHEAD: one recv for header and record */
    TLS_SET_MODE = 33,              /* SSL_CTRL_MODE */
    TLS_PART_WRITES = 1,            /* SSL_MODE_ENABLE_PARTIAL_WRITE */
    TLS_MOVING_WRITES = 2,          /* SSL_MODE_ACCEPT_MOVING_WRITE_BUFFER */
    TLS_FREES_BUFFERS = 0x10,       /* SSL_MODE_RELEASE_BUFFERS: of a quiet connection */
    TLS_WIPES = 2,                  /* SSL_OP_CLEANSE_PLAINTEXT: what passes may have credentials */
    TLS_NO_RENEGOTIATION = 1 << 30, /* SSL_OP_NO_RENEGOTIATION */
    TLS_SET_NAME = 55,              /* SSL_CTRL_SET_TLSEXT_HOSTNAME */
    TLS_NAME_OF_HOST = 0,           /* TLSEXT_NAMETYPE_host_name */
    TLS_WHOLE_LABELS = 4,           /* X509_CHECK_FLAG_NO_PARTIAL_WILDCARDS */
    TLS_BIO_SOURCE = 0x400,         /* BIO_TYPE_SOURCE_SINK */
    TLS_BIO_FLUSH = 11,             /* BIO_CTRL_FLUSH */
    TLS_BIO_READ_AGAIN = 0x9,       /* BIO_FLAGS_READ | BIO_FLAGS_SHOULD_RETRY */
    TLS_BIO_WRITE_AGAIN = 0xa,      /* BIO_FLAGS_WRITE | BIO_FLAGS_SHOULD_RETRY */
    TLS_BIO_FLAGS = 0xf,            /* BIO_FLAGS_RWS | BIO_FLAGS_SHOULD_RETRY */
    TLS_REASONS = 0x7fffff,         /* ERR_REASON_MASK */
    TLS_WRONG_VERSION = 267,        /* SSL_R_WRONG_VERSION_NUMBER */
};

enum tls_error {                       /* SSL_ERROR_.. */
                 TLS_ERROR_FATAL = 1,  /* SSL */
                 TLS_ERROR_READ = 2,   /* WANT_READ */
                 TLS_ERROR_WRITE = 3,  /* WANT_WRITE */
                 TLS_ERROR_SYSTEM = 5, /* SYSCALL */
                 TLS_ERROR_END = 6,    /* ZERO_RETURN */
};

enum tls_fault {                                /* X509_V_ERR_.. */
                 TLS_NO_ISSUER = 2,             /* UNABLE_TO_GET_ISSUER_CERT */
                 TLS_NOT_YET_VALID = 9,         /* CERT_NOT_YET_VALID */
                 TLS_EXPIRED = 10,              /* CERT_HAS_EXPIRED */
                 TLS_SELF_SIGNED = 18,          /* DEPTH_ZERO_SELF_SIGNED_CERT */
                 TLS_SELF_SIGNED_IN_CHAIN = 19, /* SELF_SIGNED_CERT_IN_CHAIN */
                 TLS_NO_ISSUER_LOCALLY = 20,    /* UNABLE_TO_GET_ISSUER_CERT_LOCALLY */
                 TLS_NO_CHAIN = 21,             /* UNABLE_TO_VERIFY_LEAF_SIGNATURE */
                 TLS_OTHER_NAME = 62,           /* HOSTNAME_MISMATCH */
                 TLS_OTHER_ADDRESS = 64,        /* IP_ADDRESS_MISMATCH */
};

#endif
