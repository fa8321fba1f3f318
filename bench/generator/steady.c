#define _GNU_SOURCE
#include "steady.h"

#include <sched.h>
#include <signal.h>
#include <stdbool.h>
#include <stdio.h>
#include <sys/prctl.h>
#include <sys/wait.h>
#include <unistd.h>

#include "measure.h"

enum { CORES_MAX = 64, AWAKE_SECONDS_MAX = 600, SLICE_NANOSECONDS = 100000000 };

static struct {
  pid_t awake[CORES_MAX];
  int cores;
  struct latencies slice;
  uint64_t ends;
  unsigned long stolen;
  bool after_pause;
  uint64_t left_out;
} steady;

static void stay_awake(int core) {
  cpu_set_t only;
  CPU_ZERO(&only);
  CPU_SET(core, &only);
  struct sched_param none = {0};
  prctl(PR_SET_PDEATHSIG, SIGKILL);
  /* Without the lowest priority it would be in the way. */
  if (sched_setaffinity(0, sizeof only, &only) != 0 || sched_setscheduler(0, SCHED_IDLE, &none) != 0) _exit(0);
  alarm(AWAKE_SECONDS_MAX);
  /* Linux grants even that priority a whole tick now and then, while the broker waits. */
  for (;;) sched_yield();
}

static unsigned long read_stolen(void) {
  unsigned long stolen = 0;
  FILE *file = fopen("/proc/stat", "r");
  if (!file || fscanf(file, "cpu %*u %*u %*u %*u %*u %*u %*u %lu", &stolen) != 1) fatal("cannot read /proc/stat");
  fclose(file);
  return stolen;
}

void steady_start(void) {
  long cores = sysconf(_SC_NPROCESSORS_ONLN);
  steady.cores = cores < CORES_MAX ? (int)cores : CORES_MAX;
  for (int core = 0; core < steady.cores; core++) {
    steady.awake[core] = fork();
    if (steady.awake[core] < 0) fatal("cannot start a process that keeps a core awake");
    if (steady.awake[core] == 0) stay_awake(core);
  }
}

void steady_stop(void) {
  for (int core = 0; core < steady.cores; core++) {
    kill(steady.awake[core], SIGKILL);
    waitpid(steady.awake[core], NULL, 0);
  }
  steady.cores = 0;
}

uint64_t steady_cpu(void) {
  uint64_t sum = 0;
  for (int core = 0; core < steady.cores; core++) {
    clockid_t clock;
    struct timespec time;
    if (clock_getcpuclockid(steady.awake[core], &clock) != 0 || clock_gettime(clock, &time) != 0) continue;
    sum += (uint64_t)time.tv_sec * 1000000000u + (uint64_t)time.tv_nsec;
  }
  return sum;
}

static void reset(struct latencies *latencies) {
  histogram_reset(&latencies->delivery);
  histogram_reset(&latencies->puback);
}

void steady_begin(struct latencies *kept) {
  reset(kept);
  steady.ends = 0;
  steady.left_out = 0;
}

struct latencies *steady_slice(void) { return &steady.slice; }

void steady_tick(uint64_t now, struct latencies *kept) {
  if (now < steady.ends) return;
  unsigned long stolen = read_stolen();
  bool paused = stolen != steady.stolen;
  if (steady.ends != 0 && (paused || steady.after_pause)) steady.left_out += SLICE_NANOSECONDS;
  if (steady.ends != 0 && !paused && !steady.after_pause) {
    histogram_add(&kept->delivery, &steady.slice.delivery);
    histogram_add(&kept->puback, &steady.slice.puback);
  }
  reset(&steady.slice);
  steady.after_pause = paused;
  steady.stolen = stolen;
  steady.ends = now + SLICE_NANOSECONDS;
}

double steady_left_out(void) { return (double)steady.left_out / 1e9; }
