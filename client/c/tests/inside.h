/* A clock that can be frozen. Include test.h first. */
#include <sys/syscall.h>
#include <time.h>

static int frozen;

/* Replaces the function of the C library, as test libraries do. */
int clock_gettime(clockid_t clock, struct timespec *time) {
    if (!frozen) return (int)syscall(SYS_clock_gettime, clock, time);
    *time = (struct timespec){1, 0};
    return 0;
}
