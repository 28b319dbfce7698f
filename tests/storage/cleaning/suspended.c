/* A library for LD_PRELOAD. Once the file `has-slept` exists, the clocks are as after eight hours of suspend: all have advanced but
 * CLOCK_MONOTONIC. */

#include <errno.h>
#include <sys/syscall.h>
#include <time.h>
#include <unistd.h>

int clock_gettime(clockid_t clock, struct timespec *time) {
    int saved = errno;
    int has_slept = access("has-slept", F_OK) == 0;
    errno = saved;
    int result = syscall(SYS_clock_gettime, clock, time);
    if (has_slept && (clock == CLOCK_REALTIME || clock == CLOCK_BOOTTIME))
        time->tv_sec += 8 * 3600;
    return result;
}
