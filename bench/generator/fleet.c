/* A mixed fleet: `count` devices and one backend, all with persistent sessions and QoS 1. Every tenth device is offline.
 * The other devices take turns to publish their retained state, `rate` times per second in total. The backend receives
 * all states, and sends one command per four states to the devices in turn, online or not. Only devices delay their
 * acknowledgements. After the measurement the offline devices reconnect, and every message must have arrived in order. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "delayed-ack.h"
#include "measure.h"
#include "steady.h"
#include "workloads.h"

enum { OFFLINE_EVERY = 10, STATES_PER_COMMAND = 4, OPENING_MAX = 64, DRAIN_SECONDS = 20 };

struct device {
  struct connection connection; /* first: a connection is its device */
  uint64_t acknowledged;
  uint64_t next_state; /* the sequence numbers that the receivers expect */
  uint64_t next_command;
};

/* The start of every payload. */
struct header {
  uint64_t due;
  uint64_t device;
  uint64_t sequence;
};

static struct {
  const struct options *options;
  struct device *devices; /* the online devices come first */
  struct connection backend;
  uint64_t count, online, started;
  uint64_t states, commands, acknowledged, delivered, gaps, duplicates;
  struct latencies latencies;
} fleet;

static uint64_t due_time(uint64_t state) { return fleet.started + state * 1000000000u / (uint64_t)fleet.options->rate; }

static void receive(struct connection *connection, const struct packet *packet) {
  bool is_state = connection == &fleet.backend;
  struct publication publication;
  struct header header;
  wire_publication(&publication, packet, connection->version);
  if (publication.qos != 1 || publication.payload_length != fleet.options->payload) fatal("unexpected message");
  memcpy(&header, publication.payload, sizeof header);
  if (is_state ? header.device >= fleet.online : header.device != connection->index) fatal("misrouted message");
  (is_state ? connection_ack : delayed_ack)(connection, PUBACK, publication.packet_id);
  struct device *device = &fleet.devices[header.device];
  uint64_t *expected = is_state ? &device->next_state : &device->next_command;
  if (header.sequence < *expected) {
    fleet.duplicates++;
    return;
  }
  fleet.gaps += header.sequence - *expected;
  *expected = header.sequence + 1;
  fleet.delivered++;
  /* The commands of an offline device have waited for its return. */
  if (header.device < fleet.online) histogram_record(&fleet.latencies.delivery, loop.now - header.due);
}

static void on_packet(struct connection *connection, const struct packet *packet) {
  if (packet->type == PUBLISH) receive(connection, packet);
  if (packet->type != PUBACK) return;
  fleet.acknowledged++;
  if (connection == &fleet.backend) return;
  uint64_t state = ((struct device *)connection)->acknowledged++ * fleet.online + connection->index;
  histogram_record(&fleet.latencies.puback, loop.now - due_time(state));
}

static void publish(struct connection *connection, struct header header, uint64_t sent_before) {
  bool is_state = connection != &fleet.backend;
  char topic[64];
  snprintf(topic, sizeof topic, "fleet/%lu/%s", header.device, is_state ? "state" : "commands");
  struct publish_shape shape = {.version = connection->version,
                                .qos = 1,
                                .retain = is_state,
                                .topic = topic,
                                .payload_length = (uint32_t)fleet.options->payload};
  struct template message;
  wire_template(&message, connection_reserve(connection, (uint32_t)wire_template_size(&shape)), &shape);
  wire_put16(message.bytes + message.packet_id_offset, (uint32_t)(sent_before % 65535) + 1);
  memcpy(message.bytes + message.payload_offset, &header, sizeof header);
  connection->out_length += message.length;
  connection_mark(connection);
}

/* Every tenth command is for an offline device, so that a short run has the same mix as a long run. */
static void send_command(uint64_t due) {
  uint64_t turn = fleet.commands % fleet.count, offline = turn / OFFLINE_EVERY;
  uint64_t device = (turn + 1) % OFFLINE_EVERY == 0 ? fleet.online + offline : turn - offline;
  publish(&fleet.backend, (struct header){due, device, fleet.commands / fleet.count}, fleet.commands);
  fleet.commands++;
}

static void offer_until(uint64_t end) {
  for (uint64_t now = clock_now(); now < end; now = clock_now()) {
    for (; due_time(fleet.states) <= now; fleet.states++) {
      struct header header = {due_time(fleet.states), fleet.states % fleet.online, fleet.states / fleet.online};
      publish(&fleet.devices[header.device].connection, header, header.sequence);
      if (fleet.states % STATES_PER_COMMAND == 0) send_command(header.due);
    }
    connection_flush_dirty();
    int64_t pause = (int64_t)(due_time(fleet.states) - clock_now());
    delayed_ack_turn(pause > 0 ? pause : 0);
  }
}

static void connect_devices(uint64_t first) {
  char client_id[64];
  uint64_t opened = loop.connected;
  for (uint64_t i = first; i < fleet.count; i++) {
    struct connection *connection = &fleet.devices[i].connection;
    connection->index = (uint32_t)i;
    connection->on_packet = on_packet;
    snprintf(client_id, sizeof client_id, "device-%lu", i);
    connection_open(connection, client_id, false);
    if (++opened > OPENING_MAX) loop_until(&loop.connected, opened - OPENING_MAX, "devices");
  }
  loop_until(&loop.connected, opened, "devices");
}

static void prepare(void) {
  char filter[64];
  fleet.backend.on_packet = on_packet;
  connection_open_all(&fleet.backend, &(struct connect_plan){"backend", 1, false});
  connect_devices(0);
  connection_subscribe(&fleet.backend, "fleet/+/state", 1);
  for (uint64_t i = 0; i < fleet.count; i++) {
    snprintf(filter, sizeof filter, "fleet/%lu/commands", i);
    connection_subscribe(&fleet.devices[i].connection, filter, 1);
    if (i > OPENING_MAX) loop_until(&loop.subscribed, i - OPENING_MAX, "subscriptions");
  }
  loop_until(&loop.subscribed, fleet.count + 1, "subscriptions");
  for (uint64_t i = fleet.online; i < fleet.count; i++) connection_close(&fleet.devices[i].connection);
}

void fleet_run(const struct options *options) {
  if (options->rate <= 0 || options->count <= 0) fatal("the fleet needs a rate and a count");
  fleet.options = options;
  fleet.count = (uint64_t)options->count;
  fleet.online = fleet.count - fleet.count / OFFLINE_EVERY;
  fleet.devices = calloc(fleet.count, sizeof *fleet.devices);
  if (!fleet.devices) fatal("out of memory");
  delayed_ack_start(options->ack_delay);
  steady_start(); /* before there are sockets, which it would keep open */
  prepare();
  fleet.started = clock_now();
  offer_until(fleet.started + (uint64_t)options->warmup * 1000000);

  steady_begin(&fleet.latencies);
  uint64_t before = fleet.delivered;
  measure_mark("begin");
  struct usage from = measure_usage();
  offer_until(from.now + (uint64_t)options->milliseconds * 1000000);
  struct usage to = measure_usage();
  measure_mark("end");
  steady_stop();
  uint64_t delivered = fleet.delivered - before, sent = fleet.states + fleet.commands;

  connect_devices(fleet.online);
  uint64_t deadline = clock_now() + DRAIN_SECONDS * 1000000000ull;
  while ((fleet.delivered < sent || fleet.acknowledged < sent) && clock_now() < deadline) delayed_ack_turn(10000000);
  result_begin();
  result_number("offered", (double)options->rate * (1 + (double)fleet.online / (double)fleet.count / STATES_PER_COMMAND));
  result_number("delivered", (double)delivered);
  result_number("lost", sent > fleet.delivered ? (double)(sent - fleet.delivered) : 0);
  result_number("gaps", (double)fleet.gaps);
  result_number("duplicates", (double)fleet.duplicates);
  result_usage(&from, &to);
  result_latency("latency", &fleet.latencies.delivery);
  result_latency("puback", &fleet.latencies.puback);
  result_end();
}
