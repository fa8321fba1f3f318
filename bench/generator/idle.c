/* What an idle connection keeps in memory: growth of the broker's resident memory while `count` of them come. With
 * `before` others that are there already, start-up, warm code and the first growth of a heap are left out. */
#include <stdio.h>
#include <stdlib.h>

#include "connection.h"
#include "measure.h"
#include "workloads.h"

/* Whoever asks the broker for more at the marks has this long. */
enum { HELD_MILLISECONDS = 500 };

static void settle(uint64_t milliseconds) {
  uint64_t end = clock_now() + milliseconds * 1000000;
  while (clock_now() < end) loop_turn(10000000);
}

static void add(struct connection *connections, const char *name, const struct options *options, uint32_t count) {
  struct connect_plan plan = {name, count, options->clean};
  char filter[64];
  uint64_t goal = loop.subscribed;
  connection_open_all(connections, &plan);
  for (uint32_t i = 0; options->subscribe && i < count; i++) {
    snprintf(filter, sizeof filter, "home/%s/%u/commands", name, i);
    connection_subscribe(&connections[i], filter, options->qos);
    loop_until(&loop.subscribed, ++goal - (i % 64), "subscriptions");
  }
  loop_until(&loop.subscribed, goal, "subscriptions");
  settle((uint64_t)options->milliseconds);
}

/* CPU time and wake-ups of a broker whose `count` clients send nothing. */
void quiet_run(const struct options *options) {
  struct options warmup = *options;
  struct connection *connections = calloc((size_t)options->count, sizeof *connections);
  if (!connections) fatal("out of memory");
  warmup.milliseconds = options->warmup;
  add(connections, "quiet", &warmup, (uint32_t)options->count);
  struct usage from = measure_usage();
  settle((uint64_t)options->milliseconds);
  struct usage to = measure_usage();
  result_begin();
  result_usage(&from, &to);
  result_end();
}

void idle_run(const struct options *options) {
  uint32_t count = (uint32_t)options->count, others = (uint32_t)options->before;
  struct connection *connections = calloc(count + others, sizeof *connections);
  if (!connections) fatal("out of memory");
  add(connections, "base", options, others);
  double before = (double)measure_rss_bytes();
  measure_mark("begin");
  settle(HELD_MILLISECONDS);
  struct usage from = measure_usage();
  add(connections + others, "idle", options, count);
  struct usage to = measure_usage();
  double after = (double)measure_rss_bytes();
  measure_mark("end");
  settle(HELD_MILLISECONDS);
  result_begin();
  result_number("connections", count);
  result_number("bytes_per_connection", (after - before) / count);
  result_usage(&from, &to);
  result_end();
}
