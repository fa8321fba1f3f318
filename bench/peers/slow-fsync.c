/* Preloaded into a broker, this library makes each flush take FSYNC_MICROSECONDS longer, like a slower disk. */
#define _GNU_SOURCE
#include <fcntl.h>
#include <sys/syscall.h>
#include <sys/uio.h>
#include <unistd.h>

static int slowly(long call, int file) {
  usleep(FSYNC_MICROSECONDS);
  return (int)syscall(call, file);
}

int fsync(int file) { return slowly(SYS_fsync, file); }

int fdatasync(int file) { return slowly(SYS_fdatasync, file); }

/* A write to a file that is open with O_DSYNC includes a flush. */
ssize_t pwritev64(int file, const struct iovec *parts, int count, off64_t offset) {
  if (fcntl(file, F_GETFL) & O_DSYNC) usleep(FSYNC_MICROSECONDS);
  return pwritev64v2(file, parts, count, offset, 0);
}

ssize_t pwritev(int file, const struct iovec *parts, int count, off_t offset) {
  return pwritev64(file, parts, count, offset);
}
