/* rewrite.c - translates a filter's comparisons with $ClientIP for older nodes. A list of addresses
 * becomes a trie, such as 10.1.4.(?:1(?:7|8)|2), which is shorter than the list and takes few steps
 * to match. Adjacent terms are merged into one list first.
 *
 * The dots of IPv4 addresses stay unescaped to save space. That is exact: any other IPv4 address
 * would need a fourth dot, and an IPv6 address either `::` or more than four colons. */
#include "mesh/filter/rewrite.h"

#include "mesh/base/heapsort.h"
#include "mesh/filter/client_ip.h"
#include "mesh/filter/terms.h"

enum {
    TRIE_BYTES_MAX = 2000, /* leaves room for the port in a pattern of 2 KiB */
    BRANCH_BYTES = 11,     /* the most that a trie adds to an address: (?:|) and three [] */
    PATTERN_STEPS = 16,    /* to start a match, and for the port */
    BRANCH_STEPS_MAX = 60, /* the alternatives that one match tries */
    VALUE_BYTES_MIN = 4,   /* '::' */
};

struct rewriter {
    struct writer out;
    struct client_ip *hosts; /* the addresses without a port of the current terms */
    size_t count;
    uint32_t tests; /* written for the current terms */
    uint64_t steps;
};

static void write_text(struct rewriter *rewriter, const char *text)
{
    writer_span(&rewriter->out, span_text(text));
}

static void begin_test(struct rewriter *rewriter, const char *text)
{
    write_text(rewriter, rewriter->tests++ > 0 ? " or $ClientIP " : "$ClientIP ");
    write_text(rewriter, text);
}

static size_t common_bytes(const struct client_ip *a, const struct client_ip *b)
{
    size_t bytes = 0;
    while (bytes < a->bytes && bytes < b->bytes && a->text[bytes] == b->text[bytes])
        bytes++;
    return bytes;
}

/* Returns a bit for each offset, from `from` on, at which later hosts diverge from the first. */
static uint64_t find_branches(const struct client_ip *hosts, size_t count, size_t from)
{
    uint64_t branches = 0;
    for (size_t i = 1, common; i < count && (common = common_bytes(hosts, &hosts[i])) >= from; i++)
        branches |= UINT64_C(1) << common;
    return branches;
}

/* Closes the groups that begin at offset `from` or later. */
static void close_groups(struct rewriter *rewriter, uint64_t *open, size_t from)
{
    for (uint64_t closed = *open >> from; closed != 0; closed &= closed - 1)
        write_text(rewriter, ")");
    *open &= (UINT64_C(1) << from) - 1;
}

/* Writes sorted, distinct hosts. A dot that begins an alternative is escaped, so that a match never
 * follows two of them. */
static void write_trie(struct rewriter *rewriter, const struct client_ip *hosts, size_t count)
{
    uint64_t open = 0; /* a bit for each offset at which a group is open */
    for (size_t i = 0; i < count; i++) {
        const struct client_ip *host = &hosts[i];
        size_t from = i == 0 ? 0 : common_bytes(&hosts[i - 1], host);
        uint64_t branches = find_branches(host, count - i, i == 0 ? 0 : from + 1);
        close_groups(rewriter, &open, from + 1);
        write_text(rewriter, i > 0 ? "|" : "");
        open |= branches;
        for (size_t at = from; at <= host->bytes; at++) {
            write_text(rewriter, (branches >> at & 1) != 0 ? "(?:" : "");
            if (at == host->bytes)
                break;
            if (host->text[at] == '.' && (host->is_v6 || (open >> at & 1) != 0))
                write_text(rewriter, "[.]");
            else
                writer_u8(&rewriter->out, host->text[at]);
        }
    }
    close_groups(rewriter, &open, 0);
}

/* Writes a test for as many of the hosts as fit into one pattern, and returns how many. */
static size_t write_pattern(struct rewriter *rewriter, const struct client_ip *hosts, size_t count)
{
    size_t taken = 0, bytes = 0, longest = 0;
    for (; taken < count && hosts[taken].is_v6 == hosts->is_v6; taken++) {
        const struct client_ip *host = &hosts[taken];
        bytes += host->bytes - (taken == 0 ? 0 : common_bytes(host - 1, host));
        bytes += BRANCH_BYTES;
        if (bytes > TRIE_BYTES_MAX)
            break;
        longest = host->bytes > longest ? host->bytes : longest;
    }
    begin_test(rewriter, hosts->is_v6 ? "matches '[[]?" : "matches '");
    write_trie(rewriter, hosts, taken);
    write_text(rewriter, hosts->is_v6 ? "(]:\\\\d+)?'" : "(:\\\\d+)?'");
    rewriter->steps += PATTERN_STEPS + longest + longest / 4;
    return taken;
}

static int compare_hosts(const void *left, const void *right, const void *context)
{
    const struct client_ip *a = left, *b = right;
    (void)context;
    if (a->is_v6 != b->is_v6)
        return a->is_v6 ? 1 : -1;
    return span_compare(client_ip_text(a), client_ip_text(b));
}

static void write_patterns(struct rewriter *rewriter)
{
    struct client_ip *hosts = rewriter->hosts;
    size_t count = 0;
    heapsort_items(hosts, rewriter->count, sizeof *hosts, compare_hosts, NULL);
    for (size_t i = 0; i < rewriter->count; i++) {
        if (count == 0 || compare_hosts(&hosts[count - 1], &hosts[i], NULL) != 0)
            hosts[count++] = hosts[i];
    }
    if (count > 1)
        rewriter->steps += 4 * count < BRANCH_STEPS_MAX ? 4 * count : BRANCH_STEPS_MAX;
    for (size_t at = 0; at < count;)
        at += write_pattern(rewriter, &hosts[at], count - at);
}

/* Writes a test for the values that are compared exactly, and collects the others. */
static void write_list(struct rewriter *rewriter, struct span terms)
{
    struct client_ip address;
    struct span value;
    rewriter->count = rewriter->tests = 0;
    while (terms_next_value(&terms, &value)) {
        bool is_address = client_ip_parse(value, &address);
        uint8_t quote = value.data[value.bytes];
        if (is_address && !address.has_port) {
            rewriter->hosts[rewriter->count++] = address;
            continue;
        }
        if (rewriter->tests == 0)
            begin_test(rewriter, "in [");
        else
            write_text(rewriter, ",");
        writer_u8(&rewriter->out, quote);
        writer_span(&rewriter->out, is_address ? client_ip_text(&address) : value);
        writer_u8(&rewriter->out, quote);
    }
    write_text(rewriter, rewriter->tests > 0 ? "]" : "");
}

static bool compares_address(const struct term *term)
{
    return terms_compares_values(term) && subject_key_of(term->key) == KEY_CLIENT_IP;
}

/* Returns whether an older node would evaluate these terms differently. */
static bool needs_rewrite(struct span terms)
{
    struct client_ip address;
    struct span value;
    while (terms_next_value(&terms, &value)) {
        if (client_ip_parse(value, &address) &&
            (!address.has_port || !span_equal(client_ip_text(&address), value)))
            return true;
    }
    return false;
}

/* Returns whether two adjacent terms equal one with the values of both: `is` and `in` joined by
 * `or`, or `ne` joined by `and`, unless a stronger operator binds one of them. */
static bool can_merge(const struct term *left, const struct term *right)
{
    bool is_ne = left->comparison == TERM_NE;
    enum term_neighbor link = is_ne ? TERM_AND : TERM_OR;
    return compares_address(right) && (right->comparison == TERM_NE) == is_ne &&
           left->after == link && right->before == link && left->before <= link &&
           right->after <= link;
}

/* Finds the next terms to replace, and merges them into *run. Returns false at the end. */
static bool find_run(struct terms *terms, struct term *run)
{
    struct term next;
    while (terms_next(terms, run)) {
        if (!compares_address(run))
            continue;
        for (struct terms ahead = *terms; terms_next(&ahead, &next) && can_merge(run, &next);) {
            run->end = next.end;
            run->after = next.after;
            *terms = ahead;
        }
        if (needs_rewrite(span_of(terms->lexer.text.data + run->at, run->end - run->at)))
            return true;
    }
    return false;
}

/* Returns whether the text is within the limits of filters, which all releases share. */
static bool is_valid(struct filter_engine *engine, struct span text)
{
    struct diagnostics diagnostics;
    struct filter *filter;
    enum error error = filter_parse(engine, text, &filter, &diagnostics);
    filter_destroy(&filter);
    return error == ERROR_OK;
}

static bool has_patterns(struct span text)
{
    struct terms terms;
    struct term term;
    terms_start(&terms, text);
    while (terms_next(&terms, &term)) {
        if (term.comparison == TERM_MATCHES)
            return true;
    }
    return false;
}

bool rewrite_client_ip(struct filter_engine *engine, struct arena *arena, struct span text,
                       struct rewrite *rewrite)
{
    struct rewriter rewriter = {.count = 0};
    struct terms terms;
    struct term run;
    size_t copied = 0;
    *rewrite = (struct rewrite){.text = text};
    terms_start(&terms, text);
    if (!find_run(&terms, &run))
        return true;
    uint8_t *start = arena_new_writer(arena, FILTER_BYTES_MAX, &rewriter.out);
    rewriter.hosts = arena_new(arena, text.bytes / VALUE_BYTES_MIN * sizeof *rewriter.hosts);
    if (start == NULL || rewriter.hosts == NULL)
        return false;
    do {
        writer_span(&rewriter.out, span_of(text.data + copied, run.at - copied));
        write_text(&rewriter, run.comparison == TERM_NE ? "not (" : "(");
        write_list(&rewriter, span_of(text.data + run.at, run.end - run.at));
        write_patterns(&rewriter);
        write_text(&rewriter, ")");
        copied = run.end;
    } while (find_run(&terms, &run));
    writer_span(&rewriter.out, span_of(text.data + copied, text.bytes - copied));
    *rewrite = (struct rewrite){.text = span_of(start, FILTER_BYTES_MAX - rewriter.out.left),
                                .steps = rewriter.steps,
                                .has_own_patterns = has_patterns(text)};
    return !rewriter.out.is_bad && is_valid(engine, rewrite->text);
}
