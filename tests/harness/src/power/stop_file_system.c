// stop-file-system FOLDER IMAGE: stops the ext4 file system at FOLDER, so that it loses everything that was not synced.
//
// On any other disk this would stop the whole machine. So it refuses unless FOLDER is on the loop device of IMAGE.

#include <fcntl.h>
#include <limits.h>
#include <stdint.h>
#include <stdio.h>
#include <string.h>
#include <sys/ioctl.h>
#include <sys/stat.h>
#include <sys/sysmacros.h>

// From linux/ext4.h, which the headers of kernels before 6.4 lack.
#define EXT4_IOC_SHUTDOWN _IOR('X', 125, uint32_t)
#define EXT4_GOING_FLAGS_NOLOGFLUSH 2

static int is_on_image(int folder, const char *image) {
    struct stat opened, found, expected;
    char name[PATH_MAX], backing[PATH_MAX];
    if (fstat(folder, &opened) != 0) return 0;
    snprintf(name, sizeof name, "/sys/dev/block/%u:%u/loop/backing_file", major(opened.st_dev), minor(opened.st_dev));
    FILE *file = fopen(name, "r");
    if (!file || !fgets(backing, sizeof backing, file)) return 0;
    backing[strcspn(backing, "\n")] = 0;
    if (stat(backing, &found) != 0 || stat(image, &expected) != 0) return 0;
    return found.st_dev == expected.st_dev && found.st_ino == expected.st_ino;
}

int main(int count, char **arguments) {
    if (count != 3) {
        fputs("usage: stop-file-system FOLDER IMAGE\n", stderr);
        return 2;
    }
    // The check and the call use the same descriptor, so that no change of mounts can come between them.
    int folder = open(arguments[1], O_RDONLY | O_DIRECTORY);
    if (folder < 0 || !is_on_image(folder, arguments[2])) {
        fprintf(stderr, "%s is not on the loop device of %s\n", arguments[1], arguments[2]);
        return 1;
    }
    uint32_t flags = EXT4_GOING_FLAGS_NOLOGFLUSH;
    if (ioctl(folder, EXT4_IOC_SHUTDOWN, &flags) != 0) {
        perror("cannot stop the file system");
        return 1;
    }
    return 0;
}
