#define _GNU_SOURCE
#include "steady.h"

#include <sched.h>
#include <signal.h>
#include <sys/prctl.h>
#include <sys/wait.h>
#include <unistd.h>

#include "measure.h"

enum { CORES_MAX = 64, AWAKE_SECONDS_MAX = 600 };

static struct {
  pid_t awake[CORES_MAX];
  int cores;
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

void steady_begin(struct latencies *kept) {
  histogram_reset(&kept->delivery);
  histogram_reset(&kept->puback);
}
