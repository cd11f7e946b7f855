// A library to preload into nodes. While HANGING_FOLDER names a symbolic link, the syncs of everything in the folder that
// it points to wait, and create the folder HANGING_MARKER to show that.

#define _GNU_SOURCE
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <unistd.h>

static int hangs(int file) {
    char descriptor[32], folder[PATH_MAX], path[PATH_MAX];
    ssize_t length = readlink(getenv("HANGING_FOLDER"), folder, sizeof folder);
    snprintf(descriptor, sizeof descriptor, "/proc/self/fd/%d", file);
    return length > 0 && readlink(descriptor, path, sizeof path) >= length && memcmp(path, folder, length) == 0;
}

static void wait_for_release(int file) {
    while (hangs(file)) {
        mkdir(getenv("HANGING_MARKER"), 0700);
        usleep(5000);
    }
}

int fsync(int file) {
    wait_for_release(file);
    return syscall(SYS_fsync, file);
}

int fdatasync(int file) {
    wait_for_release(file);
    return syscall(SYS_fdatasync, file);
}
