#include "tests/sim/checkers/devices/losses.h"

#include <stdarg.h>
#include <stdio.h>

void losses_report(struct fleet *fleet, enum promise promise, struct loss loss, const char *format,
                   ...)
{
    char line[192];
    va_list arguments;
    va_start(arguments, format);
    vsnprintf(line, sizeof line, format, arguments);
    va_end(arguments);
    const char *defect = promises_defect_name(loss.defect);
    if (loss.waiver != WAIVER_NONE || loss.defect == DEFECT_NONE) {
        fleet_verify(fleet, promise, false, loss.waiver, "%s", line);
    } else if (fleet->world->is_strict || fleet->world->is_safe) {
        fleet_verify(fleet, promise, false, WAIVER_NONE, "%s (known defect: %s)", line, defect);
    } else if (!fleet->is_trial && !faults_can_forge(fleet->incidents.faults)) {
        fleet->promises.defects[loss.defect]++;
        world_note(fleet->world, "known defect (%s): %s", defect, line);
    }
}
