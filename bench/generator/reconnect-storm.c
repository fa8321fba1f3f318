/* A fleet after a network outage: `count` devices lose their connections, reconnect and subscribe again, in rounds.
 * After the last round each device must receive one message, which proves that its subscription works.
 * With `retain`, each subscription also fetches the device's retained configuration. */
#include <stdio.h>
#include <stdlib.h>

#include "load.h"
#include "measure.h"
#include "workloads.h"

enum { DELIVERY_SECONDS = 20 };

static struct {
  struct connection *devices;
  bool resumes; /* the broker must report an existing session */
  uint64_t received;
  uint64_t configured; /* retained messages received */
  struct load load;
} fleet;

static void on_packet(struct connection *connection, const struct packet *packet) {
  char filter[64];
  if (packet->type == PUBLISH && packet->flags & 1) fleet.configured++;
  else if (packet->type == PUBLISH) fleet.received++;
  if (packet->type != CONNACK) return;
  if (fleet.resumes && !(packet->body[0] & 1)) fatal("the session of device %u was lost", connection->index);
  snprintf(filter, sizeof filter, "fleet/%u/commands", connection->index);
  connection_subscribe(connection, filter, 1);
}

/* Returns the number of connections that were made. */
static uint64_t reconnect_until(uint64_t end, const struct options *options) {
  struct connect_plan plan = {"device", (uint32_t)options->count, options->clean};
  uint64_t before = loop.subscribed;
  do {
    uint64_t goal = loop.subscribed + plan.count;
    for (uint32_t i = 0; i < plan.count; i++) connection_close(&fleet.devices[i]);
    connection_open_all(fleet.devices, &plan);
    loop_until(&loop.subscribed, goal, "subscriptions");
    if (options->retain) loop_until(&fleet.configured, goal, "configurations");
    fleet.resumes = !options->clean;
  } while (clock_now() < end);
  return loop.subscribed - before;
}

static void send_commands(uint64_t count) {
  struct load_plan plan = {.topic = "fleet/%u/commands", .count = count, .window = 500, .payload = 64, .qos = 1};
  uint64_t deadline = clock_now() + DELIVERY_SECONDS * 1000000000ull;
  load_start(&fleet.load, &plan);
  while (fleet.received < count && clock_now() < deadline) loop_turn(10000000);
}

/* The configurations have QoS 0, so that a session has nothing to redeliver. The last PUBACK follows them all. */
static void retain_configurations(uint64_t count) {
  struct load_plan plan = {
      .topic = "fleet/%u/commands", .count = count, .window = (uint32_t)count, .payload = 64, .retain = true};
  load_start(&fleet.load, &plan);
  loop_until(&fleet.load.sent, count, "configurations");
  load_start(&fleet.load, &(struct load_plan){.topic = "end/%u", .count = 1, .window = 1, .payload = 64, .qos = 1});
  loop_until(&fleet.load.done, 1, "configurations");
}

void reconnect_storm_run(const struct options *options) {
  uint64_t count = (uint64_t)options->count;
  fleet.devices = calloc(count, sizeof *fleet.devices);
  if (!fleet.devices) fatal("out of memory");
  for (uint64_t i = 0; i < count; i++) fleet.devices[i].on_packet = on_packet;
  if (options->retain) retain_configurations(count);
  reconnect_until(clock_now() + (uint64_t)options->warmup * 1000000, options);
  measure_mark("begin");
  struct usage from = measure_usage();
  uint64_t connections = reconnect_until(from.now + (uint64_t)options->milliseconds * 1000000, options);
  struct usage to = measure_usage();
  measure_mark("end");
  send_commands(count);
  result_begin();
  result_number("delivered", (double)connections);
  result_number("lost", fleet.received < count ? (double)(count - fleet.received) : 0);
  result_number("duplicates", fleet.received > count ? (double)(fleet.received - count) : 0);
  result_usage(&from, &to);
  result_end();
}
