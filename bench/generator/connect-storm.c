/* Clients that come and go: connect, CONNACK, DISCONNECT, again. `window` of them at any moment, with `rate` so many per
 * second. `sessions` does the same until `count` of them have left a session behind, with `subscribe` subscriptions
 * each. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "connection.h"
#include "measure.h"
#include "workloads.h"

struct visitor {
  struct connection connection;
  uint64_t number;
  uint64_t started;
};

static struct {
  struct visitor *visitors;
  uint32_t *leaving;
  uint32_t leaving_count;
  uint32_t *away;
  uint32_t away_count;
  uint64_t visits;
  bool clean;
  long subscriptions;
  uint64_t due;   /* the next one comes */
  uint64_t pause; /* between two */
  struct histogram latency;
} storm;

static void subscribe(struct visitor *visitor) {
  char filter[64];
  struct connection *connection = &visitor->connection;
  uint8_t *packet = connection_reserve(connection, 512);
  uint8_t *at = packet + wire_subscribe_begin(packet, connection->version);
  for (long i = 0; i < storm.subscriptions; i++) {
    snprintf(filter, sizeof filter, "visitors/%lu/%s", visitor->number, i == 0 ? "commands" : "config");
    at += wire_subscribe_filter(at, filter, 1);
  }
  connection->out_length += (uint32_t)wire_subscribe_end(packet, at, 1);
  connection_mark(connection);
}

static void on_packet(struct connection *connection, const struct packet *packet) {
  struct visitor *visitor = &storm.visitors[connection->index];
  if (packet->type == CONNACK) {
    histogram_record(&storm.latency, loop.now - visitor->started);
    if (storm.subscriptions > 0) {
      subscribe(visitor);
      return;
    }
  } else if (packet->type != SUBACK) {
    return;
  }
  memcpy(connection_reserve(connection, 2), "\xe0\x00", 2);
  connection->out_length += 2;
  connection_mark(connection);
  storm.leaving[storm.leaving_count++] = connection->index;
}

static void come(uint32_t index) {
  struct visitor *visitor = &storm.visitors[index];
  char client_id[64];
  visitor->number = storm.visits++;
  snprintf(client_id, sizeof client_id, "visitor-%lu", visitor->number);
  visitor->connection.index = index;
  visitor->connection.on_packet = on_packet;
  visitor->started = clock_now();
  connection_open(&visitor->connection, client_id, storm.clean);
}

static void turn(void) {
  loop_turn(10000000);
  while (storm.leaving_count > 0) {
    uint32_t index = storm.leaving[--storm.leaving_count];
    connection_close(&storm.visitors[index].connection);
    storm.away[storm.away_count++] = index;
  }
  while (storm.away_count > 0 && clock_now() >= storm.due) {
    come(storm.away[--storm.away_count]);
    storm.due += storm.pause;
  }
}

static void turn_until(uint64_t end) {
  while (clock_now() < end) turn();
}

static void begin(const struct options *options, bool clean) {
  storm.clean = clean;
  if (options->rate) {
    storm.due = clock_now();
    storm.pause = 1000000000u / (uint64_t)options->rate;
  }
  storm.visitors = calloc((size_t)options->window, sizeof *storm.visitors);
  storm.leaving = calloc((size_t)options->window, sizeof *storm.leaving);
  storm.away = calloc((size_t)options->window, sizeof *storm.away);
  if (!storm.visitors || !storm.leaving || !storm.away) fatal("out of memory");
  for (uint32_t i = 0; i < (uint32_t)options->window; i++) come(i);
}

void sessions_run(const struct options *options) {
  if (options->subscribe > 2) fatal("a session has at most two subscriptions");
  storm.subscriptions = options->subscribe;
  begin(options, false);
  while (storm.visits < (uint64_t)options->count) turn();
  result_begin();
  result_number("sessions", (double)storm.visits);
  result_end();
}

void connect_storm_run(const struct options *options) {
  begin(options, true);
  turn_until(clock_now() + (uint64_t)options->warmup * 1000000);
  histogram_reset(&storm.latency);
  struct usage from = measure_usage();
  turn_until(from.now + (uint64_t)options->milliseconds * 1000000);
  struct usage to = measure_usage();
  result_begin();
  result_number("delivered", (double)storm.latency.count);
  result_usage(&from, &to);
  result_latency("latency", &storm.latency);
  result_end();
}
