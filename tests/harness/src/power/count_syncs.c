// A library to preload into nodes. Each sync shortens the file that SYNC_COUNTDOWN names by one byte. The sync that
// empties the file never happens and never returns, and neither does any later one.

#define _GNU_SOURCE
#include <fcntl.h>
#include <stdlib.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <unistd.h>

static void count_down(void) {
    struct stat status;
    int countdown = open(getenv("SYNC_COUNTDOWN"), O_WRONLY | O_CLOEXEC);
    if (countdown < 0 || flock(countdown, LOCK_EX) != 0 || fstat(countdown, &status) != 0) abort();
    if (status.st_size > 0 && ftruncate(countdown, status.st_size - 1) != 0) abort();
    close(countdown);
    while (status.st_size <= 1) pause();
}

int fsync(int file) {
    count_down();
    return syscall(SYS_fsync, file);
}

int fdatasync(int file) {
    count_down();
    return syscall(SYS_fdatasync, file);
}
