/* private_ca.h - creates a certificate authority and a server certificate, for `weftctl init`.
 * Memory: the caller's struct, which holds secret keys. */
#ifndef WEFT_CLIENT_CTL_PRIVATE_CA_H
#define WEFT_CLIENT_CTL_PRIVATE_CA_H

enum { PRIVATE_CA_PEM_BYTES = 16 * 1024 };

struct private_ca {
    struct private_ca_pem {
        char certificate[PRIVATE_CA_PEM_BYTES], key[PRIVATE_CA_PEM_BYTES];
    } authority, server;
};

/* Generates both, with P-256 keys. names: as in "DNS:a.example.org,IP:10.0.0.11". Returns NULL, or
 * an error message. */
const char *private_ca_generate(struct private_ca *ca, const char *names);

#endif
