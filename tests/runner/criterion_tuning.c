/* criterion_tuning.c - reduces the cost of the process that Criterion starts for each test. */
#include <malloc.h>

/* Keeps a node's large tables in fresh mappings, as runner.c does. Unless a parameter is set, glibc
 * moves them to the heap after the first is freed, and calloc must then clear megabytes. */
__attribute__((constructor)) static void tune_allocator(void)
{
    (void)mallopt(M_TOP_PAD, 0);
}

/* Replaces a function of Mbed TLS, which weft does not use. Criterion initializes libgit2 to print
 * diffs, and Debian 12's libgit2 would parse all CA certificates, which outlasts most tests. */
__attribute__((visibility("default"))) int mbedtls_x509_crt_parse_file(void *chain,
                                                                       const char *path);

int mbedtls_x509_crt_parse_file(void *chain, const char *path)
{
    (void)chain;
    (void)path;
    return 0;
}
