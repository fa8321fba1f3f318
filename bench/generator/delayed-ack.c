#include "delayed-ack.h"

#include "measure.h"

enum { PENDING_MAX = 1 << 18 };

struct pending {
  uint64_t due;
  struct connection *connection;
  enum packet_type type;
  uint16_t packet_id;
};

static struct {
  uint64_t delay;
  uint64_t head;
  uint64_t tail;
  struct pending ring[PENDING_MAX];
} acks;

void delayed_ack_start(long milliseconds) { acks.delay = (uint64_t)milliseconds * 1000000; }

void delayed_ack(struct connection *connection, enum packet_type type, uint16_t packet_id) {
  if (acks.delay == 0) {
    connection_ack(connection, type, packet_id);
    return;
  }
  if (acks.tail - acks.head == PENDING_MAX) fatal("more than %d delayed acknowledgements", PENDING_MAX);
  acks.ring[acks.tail++ % PENDING_MAX] = (struct pending){loop.now + acks.delay, connection, type, packet_id};
}

void delayed_ack_turn(int64_t nanoseconds) {
  for (uint64_t now = clock_now(); acks.head < acks.tail; acks.head++) {
    const struct pending *next = &acks.ring[acks.head % PENDING_MAX];
    if (next->due > now) {
      if ((int64_t)(next->due - now) < nanoseconds) nanoseconds = (int64_t)(next->due - now);
      break;
    }
    connection_ack(next->connection, next->type, next->packet_id);
  }
  loop_turn(nanoseconds);
}
