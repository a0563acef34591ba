/* job.h - runs a shell command for one request, feeding its input and collecting its output without
 * blocking.
 * Memory: the job owns its buffers; job_clear frees them. */
#ifndef WEFT_CTL_JOB_H
#define WEFT_CTL_JOB_H

#include <poll.h>
#include <stddef.h>
#include <stdint.h>
#include <sys/types.h>

/* A command's output is limited to the largest value that a node accepts. */
enum { JOB_OUTPUT_MAX = 1 << 20, JOB_POLLS = 3 };

struct job {
    pid_t pid;         /* 0: not running */
    int in, out, exit; /* descriptors; -1: closed */
    char *input;
    size_t input_bytes, input_sent;
    char *output;
    size_t output_bytes;
    bool is_too_long; /* it printed more than JOB_OUTPUT_MAX and was stopped */
    uint64_t kill_ms; /* when it gets KILL; 0: it was not stopped */
    int status;       /* as waitpid gives it, once it has ended */
};

/* Starts `sh -c command` in its own process group, with a copy of the input. Returns NULL, or an
 * error message; the job is then empty. */
const char *job_start(struct job *job, const char *command, const void *input, size_t bytes);

/* Fills in what to poll for. */
void job_polls(const struct job *job, struct pollfd polls[JOB_POLLS]);

/* Writes and reads as much as is possible now. Returns true once the command has ended; its output
 * and status are then complete. */
bool job_progress(struct job *job);

/* Sends TERM to the command and its process group. If it runs on for 2 s, job_progress sends KILL.
 * Call that until it has ended. */
void job_stop(struct job *job);

/* Kills the command if it still runs, waits for its end, and frees the job. */
void job_clear(struct job *job);

#endif
