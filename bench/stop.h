/* stop.h - records whether TERM or INT has requested a stop. */
#ifndef WEFT_BENCH_STOP_H
#define WEFT_BENCH_STOP_H

void stop_watch(void);
bool stop_is_requested(void);

/* Also resets the request, for a workload that has more to do after its first signal. */
bool stop_take_request(void);

#endif
