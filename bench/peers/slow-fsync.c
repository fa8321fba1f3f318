/* Preloaded into a broker, this library makes each fsync take FSYNC_MICROSECONDS longer, like a slower disk. */
#define _GNU_SOURCE
#include <sys/syscall.h>
#include <unistd.h>

static int slowly(long call, int file) {
  usleep(FSYNC_MICROSECONDS);
  return (int)syscall(call, file);
}

int fsync(int file) { return slowly(SYS_fsync, file); }

int fdatasync(int file) { return slowly(SYS_fdatasync, file); }
