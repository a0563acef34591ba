#include "daemon/base/signals.h"

#include <signal.h>
#include <sys/signalfd.h>
#include <unistd.h>

int signals_open(void)
{
    sigset_t all;
    sigemptyset(&all);
    sigaddset(&all, SIGTERM);
    sigaddset(&all, SIGINT);
    sigaddset(&all, SIGHUP);
    sigaddset(&all, SIGUSR1);
    sigaddset(&all, SIGUSR2);
    sigaddset(&all, SIGALRM); /* from process.h */
    sigaddset(&all, SIGPIPE); /* blocked and never read: a write without a reader fails by errno, */
    sigaddset(&all, SIGXFSZ); /* and so does a write to a log that has reached its size limit */
    if (sigprocmask(SIG_BLOCK, &all, NULL) != 0)
        return -1;
    sigdelset(&all, SIGPIPE);
    sigdelset(&all, SIGXFSZ);
    return signalfd(-1, &all, SFD_NONBLOCK | SFD_CLOEXEC);
}

void signals_close(int fd)
{
    if (fd >= 0)
        close(fd);
}

static const char *signals_name(uint32_t number)
{
    if (number == SIGHUP)
        return "HUP";
    if (number == SIGINT)
        return "INT";
    return number == SIGTERM ? "TERM" : "";
}

enum signals_request signals_next(int fd, struct signals_sender *sender)
{
    struct signalfd_siginfo signal;
    if (read(fd, &signal, sizeof(signal)) != (ssize_t)sizeof(signal))
        return SIGNALS_NONE;
    *sender = (struct signals_sender){
        .signal = signals_name(signal.ssi_signo), .uid = signal.ssi_uid, .pid = signal.ssi_pid};
    if (signal.ssi_signo == SIGHUP)
        return SIGNALS_RELOAD;
    if (signal.ssi_signo == SIGALRM)
        return SIGNALS_CPU_TIME;
    if (signal.ssi_signo == SIGINT)
        return SIGNALS_INTERRUPT;
    bool is_free = signal.ssi_signo == SIGUSR1 || signal.ssi_signo == SIGUSR2;
    return is_free ? SIGNALS_UNUSED : SIGNALS_STOP;
}
