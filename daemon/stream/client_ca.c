/* OpenSSL checks only the client's own certificate for revocation here. Its check of whole chains
 * would demand a current list from every authority, which many offline roots never issue. It would
 * also stop at the first trusted authority, even if the root has revoked that one. */
#include "daemon/stream/client_ca.h"

#include <openssl/pem.h>
#include <openssl/ssl.h>
#include <openssl/x509v3.h>
#include <string.h>
#include <time.h>

enum { DEPTH_MAX = 16 }; /* ends the walk among authorities that have signed each other */

/* Returns whether the list is a delta, an indirect one, or limited to some reasons. OpenSSL checks
 * a certificate against a single list, which it does not combine with such supplements. */
static bool is_supplement(const X509_CRL *list)
{
    ISSUING_DIST_POINT *scope =
        X509_CRL_get_ext_d2i(list, NID_issuing_distribution_point, NULL, NULL);
    bool is_special = scope != NULL && (scope->indirectCRL > 0 || scope->onlysomereasons != NULL);
    ISSUING_DIST_POINT_free(scope);
    return is_special || X509_CRL_get_ext_by_NID(list, NID_delta_crl, -1) >= 0;
}

/* ---- handshakes ---- */

/* Returns whether any list revokes the certificate. The lists come from the operator's file, so
 * they are trusted even after their expiry. If no list is partial, OpenSSL has already checked a
 * client's own certificate against the newest one, which may have lifted a hold. */
static bool is_listed(const X509_STORE_CTX *check, X509 *certificate)
{
    X509_STORE *store = X509_STORE_CTX_get0_store(check);
    X509_REVOKED *entry;
    bool is_found = false, is_unchecked = certificate != X509_STORE_CTX_get0_cert(check);
    X509_STORE_lock(store); /* a lookup by another thread may sort the objects */
    const STACK_OF(X509_OBJECT) *all = X509_STORE_get0_objects(store);
    for (int i = 0; i < sk_X509_OBJECT_num(all); i++) {
        X509_CRL *list = X509_OBJECT_get0_X509_CRL(sk_X509_OBJECT_value(all, i));
        if (list == NULL)
            continue;
        is_found = is_found || X509_CRL_get0_by_cert(list, &entry, certificate) == 1;
        is_unchecked = is_unchecked || X509_CRL_get_ext_by_NID(list, NID_delta_crl, -1) >= 0 ||
                       X509_CRL_get_ext_by_NID(list, NID_issuing_distribution_point, -1) >= 0;
    }
    X509_STORE_unlock(store);
    return is_found && is_unchecked;
}

/* Returns whether the authority is revoked, or one above it that the file or the client has. */
static bool is_revoked(X509_STORE_CTX *check, X509 *authority)
{
    for (unsigned depth = 0; authority != NULL && depth < DEPTH_MAX; depth++) {
        X509 *issuer = NULL;
        if (X509_self_signed(authority, 0) == 1)
            return false;
        if (is_listed(check, authority))
            return true;
        if (X509_STORE_CTX_get1_issuer(&issuer, check, authority) == 1)
            X509_free(issuer); /* the store keeps its own reference */
        else
            issuer = X509_find_by_subject(X509_STORE_CTX_get0_untrusted(check),
                                          X509_get_issuer_name(authority));
        authority = issuer;
    }
    return false;
}

static int verify_chain(int is_valid, X509_STORE_CTX *check)
{
    X509 *current = X509_STORE_CTX_get_current_cert(check);
    bool is_client = X509_STORE_CTX_get_error_depth(check) == 0;
    if (!is_valid || !(is_client ? is_listed(check, current) : is_revoked(check, current)))
        return is_valid;
    X509_STORE_CTX_set_error(check, X509_V_ERR_CERT_REVOKED);
    return 0;
}

/* Also demands one common name, without which the client could choose its own user name. */
static int verify_identity(int is_valid, X509_STORE_CTX *check)
{
    const X509_NAME *subject = X509_get_subject_name(X509_STORE_CTX_get0_cert(check));
    int at = X509_NAME_get_index_by_NID(subject, NID_commonName, -1);
    if (!is_valid || (at >= 0 && X509_NAME_get_index_by_NID(subject, NID_commonName, at) < 0))
        return verify_chain(is_valid, check);
    X509_STORE_CTX_set_error(check, X509_V_ERR_CERT_REJECTED);
    return 0;
}

/* ---- the file ---- */

static void warn_about(struct client_ca *summary, const X509_NAME *authority, const char *flaw)
{
    char name[160];
    if (summary->warning[0] == '\0' && X509_NAME_oneline(authority, name, sizeof name) != NULL)
        snprintf(summary->warning, sizeof summary->warning, "mqtt.client_ca: the authority %s %s",
                 name, flaw);
}

/* Lowers *earliest_s to that time, which may be absent. Returns whether it has passed. */
static bool record_end(uint64_t *earliest_s, const ASN1_TIME *end)
{
    struct tm parts;
    if (end == NULL || ASN1_TIME_to_tm(end, &parts) != 1)
        return false;
    uint64_t end_s = (uint64_t)timegm(&parts);
    if (*earliest_s == 0 || end_s < *earliest_s)
        *earliest_s = end_s;
    return ASN1_TIME_cmp_time_t(end, time(NULL)) <= 0;
}

static void check_list_of(struct client_ca *summary, const STACK_OF(X509_INFO) * all,
                          const X509_NAME *authority)
{
    for (int i = 0; i < sk_X509_INFO_num(all); i++) {
        const X509_CRL *list = sk_X509_INFO_value(all, i)->crl;
        if (list != NULL && X509_NAME_cmp(X509_CRL_get_issuer(list), authority) == 0 &&
            !is_supplement(list))
            return;
    }
    warn_about(summary, authority,
               "has no revocation list in the file (a delta or indirect one is not enough), so the "
               "authorities below it are not checked, and its own clients are refused");
}

/* Returns the encoded scope of a list, or NULL if it has none. */
static const ASN1_OCTET_STRING *find_partition(const X509_CRL *list)
{
    int at = X509_CRL_get_ext_by_NID(list, NID_issuing_distribution_point, -1);
    return at < 0 ? NULL : X509_EXTENSION_get_data(X509_CRL_get_ext(list, at));
}

static bool is_same_partition(const X509_CRL *a, const X509_CRL *b)
{
    const ASN1_OCTET_STRING *of_a = find_partition(a), *of_b = find_partition(b);
    if (of_a == NULL || of_b == NULL)
        return of_a == of_b;
    return ASN1_STRING_cmp(of_a, of_b) == 0;
}

/* Returns whether a list of the same scope lasts longer, as after appending a new one. */
static bool is_superseded(const STACK_OF(X509_INFO) * all, const X509_CRL *list)
{
    const ASN1_TIME *end = X509_CRL_get0_nextUpdate(list);
    for (int i = 0; end != NULL && i < sk_X509_INFO_num(all); i++) {
        const X509_CRL *other = sk_X509_INFO_value(all, i)->crl;
        if (other == NULL || X509_CRL_cmp(other, list) != 0 || /* compares the issuers */
            !is_same_partition(other, list) || is_supplement(other) != is_supplement(list))
            continue;
        const ASN1_TIME *other_end = X509_CRL_get0_nextUpdate(other);
        if (other_end == NULL || ASN1_TIME_compare(other_end, end) > 0)
            return true;
    }
    return false;
}

static void inspect_entries(struct client_ca *summary, const STACK_OF(X509_INFO) * all,
                            bool has_lists)
{
    for (int i = 0; i < sk_X509_INFO_num(all); i++) {
        const X509_INFO *entry = sk_X509_INFO_value(all, i);
        if (entry->x509 != NULL &&
            record_end(&summary->authority_ends_s, X509_get0_notAfter(entry->x509)))
            warn_about(summary, X509_get_subject_name(entry->x509),
                       "has expired, so its clients are refused");
        if (entry->crl == NULL || is_superseded(all, entry->crl))
            continue;
        bool locks_out = !is_supplement(entry->crl);
        if (record_end(locks_out ? &summary->revocations_end_s : &(uint64_t){0},
                       X509_CRL_get0_nextUpdate(entry->crl)))
            warn_about(summary, X509_CRL_get_issuer(entry->crl),
                       locks_out
                           ? "has an expired revocation list, so clients that it has signed are "
                             "refused"
                           : "has an expired delta or indirect list, which lacks new revocations");
    }
    for (int i = 0; has_lists && i < sk_X509_INFO_num(all); i++) {
        const X509 *authority = sk_X509_INFO_value(all, i)->x509;
        if (authority == NULL)
            continue;
        check_list_of(summary, all, X509_get_subject_name(authority));
        check_list_of(summary, all, X509_get_issuer_name(authority));
    }
}

static int count_blocks(const char *pem)
{
    int blocks = 0;
    for (const char *at = pem; (at = strstr(at, "-BEGIN ")) != NULL; at++)
        blocks++;
    return blocks;
}

bool client_ca_load(struct client_ca *summary, SSL_CTX *context, const char *pem,
                    const struct config *config)
{
    static char password[] = ""; /* prevents OpenSSL's prompt */
    X509_STORE *store = SSL_CTX_get_cert_store(context);
    BIO *text = BIO_new_mem_buf(pem, -1);
    STACK_OF(X509_INFO) *all =
        text == NULL ? NULL : PEM_X509_INFO_read_bio(text, NULL, NULL, password);
    int authorities = 0, lists = 0;
    bool is_stored = true, is_required = config->mqtt_requires_certificate;
    *summary = (struct client_ca){.warning = ""};
    for (int i = 0; i < sk_X509_INFO_num(all) && is_stored; i++) {
        const X509_INFO *entry = sk_X509_INFO_value(all, i);
        authorities += entry->x509 != NULL;
        lists += entry->crl != NULL;
        is_stored = (entry->x509 == NULL || X509_STORE_add_cert(store, entry->x509) == 1) &&
                    (entry->crl == NULL || X509_STORE_add_crl(store, entry->crl) == 1);
    }
    if (count_blocks(pem) > authorities + lists)
        snprintf(summary->warning, sizeof summary->warning,
                 "mqtt.client_ca: %d of its PEM blocks are ignored, because they are not readable "
                 "as a certificate or revocation list",
                 count_blocks(pem) - authorities - lists);
    inspect_entries(summary, all, lists > 0);
    sk_X509_INFO_pop_free(all, X509_INFO_free);
    BIO_free(text);
    SSL_CTX_set_verify(context,
                       SSL_VERIFY_PEER | (is_required ? SSL_VERIFY_FAIL_IF_NO_PEER_CERT : 0),
                       config->mesh.prefers_certificates ? verify_identity : verify_chain);
    /* With a partial chain, an intermediate authority is enough. */
    unsigned long flags = X509_V_FLAG_PARTIAL_CHAIN | (lists > 0 ? X509_V_FLAG_CRL_CHECK : 0);
    return authorities > 0 && is_stored && X509_STORE_set_flags(store, flags) == 1;
}
