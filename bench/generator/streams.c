/* Stream readers and queue workers. They consume the messages of durable-write, which has `topics` topics and numbers
 * the messages of each topic. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "connection.h"
#include "measure.h"
#include "workloads.h"

enum { TURN_NANOSECONDS = 10000000 };

struct reader {
  struct connection connection; /* first: a connection is its reader */
  uint64_t offset;              /* of the next message */
  uint64_t *expected;           /* by topic: the next number, or 0 before the first message */
};

static struct {
  const struct options *options;
  struct reader *readers;
  bool *seen; /* queue: by number and topic */
  uint64_t received;
  uint64_t gaps;
  uint64_t duplicates;
} streams;

static void *allocate(size_t count, size_t size) {
  void *memory = calloc(count, size);
  if (!memory) fatal("out of memory");
  return memory;
}

/* Acknowledges a PUBLISH, stores its number and returns the index of its topic. */
static uint64_t consume(struct connection *connection, const struct packet *packet, uint64_t *number) {
  struct publication publication;
  uint64_t topic = 0;
  wire_publication(&publication, packet, connection->version);
  if (publication.qos == 1) connection_ack(connection, PUBACK, publication.packet_id);
  if (publication.payload_length != streams.options->payload) fatal("unexpected payload size");
  memcpy(number, publication.payload, sizeof *number);
  for (const uint8_t *at = packet->body + 2 + strlen("durable/device-"); *at >= '0' && *at <= '9'; at++)
    topic = topic * 10 + (uint64_t)(*at - '0');
  if (topic >= (uint64_t)streams.options->topics) fatal("unexpected topic");
  return topic;
}

static void on_reader_packet(struct connection *connection, const struct packet *packet) {
  struct reader *reader = (struct reader *)connection;
  if (packet->type == CONNACK) {
    char filter[64];
    snprintf(filter, sizeof filter, "$stream/history@offset:%lu", reader->offset);
    connection_subscribe(connection, filter, streams.options->qos);
  }
  if (packet->type != PUBLISH) return;
  uint64_t number;
  uint64_t *expected = &reader->expected[consume(connection, packet, &number)];
  if (number < *expected) streams.duplicates++;
  else if (*expected > 0) streams.gaps += number - *expected;
  *expected = number + 1;
  reader->offset++;
  streams.received++;
}

static void open_reader(struct reader *reader, uint64_t offset) {
  char client_id[64];
  snprintf(client_id, sizeof client_id, "reader-%u", reader->connection.index);
  memset(reader->expected, 0, (size_t)streams.options->topics * sizeof *reader->expected);
  reader->offset = offset;
  connection_close(&reader->connection);
  connection_open(&reader->connection, client_id, true);
}

static void read_for(long milliseconds) {
  for (uint64_t end = clock_now() + (uint64_t)milliseconds * 1000000; clock_now() < end;) {
    loop_turn(TURN_NANOSECONDS);
    for (long i = 0; i < streams.options->subscribers; i++)
      if (streams.readers[i].offset >= (uint64_t)streams.options->count) open_reader(&streams.readers[i], 0);
  }
}

static void report(const struct usage *from, const struct usage *to, uint64_t messages) {
  if (messages == 0) fatal("no message arrived");
  result_begin();
  result_number("delivered", (double)messages);
  result_number("gaps", (double)streams.gaps);
  result_number("duplicates", (double)streams.duplicates);
  result_usage(from, to);
  result_end();
}

/* The readers start at evenly spaced offsets, so that they share no reads. At the end, a reader starts over. */
void stream_read_run(const struct options *options) {
  streams.options = options;
  streams.readers = allocate((size_t)options->subscribers, sizeof *streams.readers);
  for (long i = 0; i < options->subscribers; i++) {
    struct reader *reader = &streams.readers[i];
    reader->connection.index = (uint32_t)i;
    reader->connection.on_packet = on_reader_packet;
    reader->expected = allocate((size_t)options->topics, sizeof *reader->expected);
    open_reader(reader, (uint64_t)(options->count / options->subscribers * i));
  }
  read_for(options->warmup);
  uint64_t before = streams.received;
  struct usage from = measure_usage();
  read_for(options->milliseconds);
  struct usage to = measure_usage();
  uint64_t messages = streams.received - before;
  read_for(options->linger);
  report(&from, &to, messages);
}

static void on_worker_packet(struct connection *connection, const struct packet *packet) {
  if (packet->type != PUBLISH) return;
  uint64_t number, topic = consume(connection, packet, &number);
  uint64_t index = number * (uint64_t)streams.options->topics + topic;
  if (index >= (uint64_t)streams.options->count) fatal("unexpected message number");
  if (streams.seen[index]) streams.duplicates++;
  else streams.received++;
  streams.seen[index] = true;
}

/* The workers drain a queue of `count` messages. */
void queue_read_run(const struct options *options) {
  struct connect_plan plan = {"worker", (uint32_t)options->subscribers, true};
  struct connection *workers = allocate(plan.count, sizeof *workers);
  streams.options = options;
  streams.seen = allocate((size_t)options->count, sizeof *streams.seen);
  for (uint32_t i = 0; i < plan.count; i++) workers[i].on_packet = on_worker_packet;
  connection_open_all(workers, &plan);
  struct usage from = measure_usage();
  for (uint32_t i = 0; i < plan.count; i++) connection_subscribe(&workers[i], "$queue/jobs", 1);
  loop_until(&streams.received, (uint64_t)options->count, "the messages of the queue");
  struct usage to = measure_usage();
  report(&from, &to, streams.received);
}
