// A library to preload into tests and their programs. For two seconds in every five, all syncs wait, as on a busy disk.

#define _GNU_SOURCE
#include <errno.h>
#include <sys/syscall.h>
#include <time.h>
#include <unistd.h>

enum { PERIOD_SECONDS = 5, STALL_SECONDS = 2 };

// All processes follow one clock, so they stall together. System calls reach that clock even in tests that fake the time.
static void wait_for_disk(void) {
    struct timespec now;
    syscall(SYS_clock_gettime, CLOCK_MONOTONIC, &now);
    struct timespec end = {.tv_sec = now.tv_sec - now.tv_sec % PERIOD_SECONDS + STALL_SECONDS};
    while (syscall(SYS_clock_nanosleep, CLOCK_MONOTONIC, TIMER_ABSTIME, &end, NULL) != 0 && errno == EINTR) {
    }
}

int fsync(int file) {
    wait_for_disk();
    return syscall(SYS_fsync, file);
}

int fdatasync(int file) {
    wait_for_disk();
    return syscall(SYS_fdatasync, file);
}
