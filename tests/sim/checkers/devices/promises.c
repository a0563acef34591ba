#include "tests/sim/checkers/devices/promises.h"

#include <inttypes.h>
#include <stdio.h>

#define NAME_TEXT(name, text) text,

const char *promises_name(enum promise promise)
{
    static const char *const names[] = {PROMISE_LIST(NAME_TEXT)};
    return names[promise];
}

const char *promises_waiver_name(enum waiver waiver)
{
    static const char *const names[] = {WAIVER_LIST(NAME_TEXT)};
    return names[waiver];
}

const char *promises_defect_name(enum defect defect)
{
    static const char *const names[] = {DEFECT_LIST(NAME_TEXT)};
    return names[defect];
}

void promises_add(struct promises *sum, const struct promises *promises)
{
    for (int defect = 0; defect < DEFECTS; defect++) {
        sum->defects[defect] += promises->defects[defect];
        sum->defective_runs[defect] += promises->defects[defect] > 0;
    }
    for (int promise = 0; promise < PROMISES; promise++) {
        sum->checked[promise] += promises->checked[promise];
        for (int waiver = 0; waiver < WAIVERS; waiver++) {
            sum->kept[promise][waiver] += promises->kept[promise][waiver];
            sum->excused[promise][waiver] += promises->excused[promise][waiver];
        }
    }
}

static uint64_t sum_waivers(const uint64_t counts[WAIVERS])
{
    uint64_t sum = 0;
    for (int waiver = 0; waiver < WAIVERS; waiver++)
        sum += counts[waiver];
    return sum;
}

static void print_waivers(const uint64_t counts[WAIVERS])
{
    for (int waiver = 0; waiver < WAIVERS; waiver++)
        if (counts[waiver] > 0)
            printf(" (%s: %" PRIu64 ")", promises_waiver_name((enum waiver)waiver), counts[waiver]);
    putchar('\n');
}

void promises_report(const struct promises *promises)
{
    for (int promise = 0; promise < PROMISES; promise++) {
        const char *name = promises_name((enum promise)promise);
        uint64_t kept = sum_waivers(promises->kept[promise]);
        uint64_t excused = sum_waivers(promises->excused[promise]);
        if (promises->checked[promise] + kept + excused == 0)
            continue;
        printf("obligations: %-9s checked=%" PRIu64 " waived_but_kept=%" PRIu64 " excused=%" PRIu64,
               name, promises->checked[promise], kept, excused);
        print_waivers(promises->excused[promise]);
        if (kept == 0)
            continue;
        printf("       kept: %-9s", name);
        print_waivers(promises->kept[promise]);
    }
    for (int defect = 0; defect < DEFECTS; defect++)
        if (promises->defects[defect] > 0)
            printf("known defect: %s: runs=%" PRIu64 " obligations=%" PRIu64 "\n",
                   promises_defect_name((enum defect)defect), promises->defective_runs[defect],
                   promises->defects[defect]);
}
