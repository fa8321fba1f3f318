/* The load of `flow queue=1`, for a RabbitMQ quorum queue, with the client library rabbitmq-c. Each publisher has `window`
 * persistent jobs in flight, and sends the next job when a job is both confirmed and delivered. Each worker prefetches
 * jobs and acknowledges them one by one. As with MQTT, a connection sends its output in one batch per read. */
#include "measure.h"
#include "workloads.h"

#ifdef WITH_AMQP
#include <amqp.h>
#include <amqp_tcp_socket.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <poll.h>
#include <string.h>

enum { CHANNEL = 1, CLIENTS_MAX = 256, WINDOW_MAX = 64, PAYLOAD_MAX = 4096, DRAIN_SECONDS = 20 };
enum { PREFETCH = 128 }; /* the default of max_inflight_client in Akasa */
enum { AWAITS_CONFIRM = 1, AWAITS_DELIVERY = 2 };

/* The start of every payload. */
struct header {
  uint64_t publisher;
  uint64_t sequence;
};

struct job {
  uint64_t sequence;
  uint64_t sent_at;
  int awaits;
};

struct client {
  amqp_connection_state_t connection;
  bool corked;
  uint64_t sent;
  uint64_t delivery_tag;       /* of the job whose body comes next */
  struct job jobs[WINDOW_MAX]; /* by sequence modulo window */
};

static struct {
  const struct options *options;
  struct client clients[CLIENTS_MAX]; /* the publishers come first */
  struct pollfd sockets[CLIENTS_MAX];
  long count;
  bool stopped;
  uint64_t sent, confirmed, delivered, duplicates;
  struct latencies latencies;
  uint8_t payload[PAYLOAD_MAX];
} queue;

static void check(int status, const char *action) {
  if (status != AMQP_STATUS_OK) fatal("cannot %s: %s", action, amqp_error_string2(status));
}

static void check_reply(amqp_rpc_reply_t reply, const char *action) {
  if (reply.reply_type != AMQP_RESPONSE_NORMAL) fatal("cannot %s", action);
}

/* The library writes each frame separately, which would make RabbitMQ read more often than the MQTT broker. */
static void cork(struct client *client, int on) {
  if (client->corked == on) return;
  client->corked = on;
  setsockopt(amqp_get_sockfd(client->connection), IPPROTO_TCP, TCP_CORK, &on, sizeof on);
}

static void open_client(long index) {
  amqp_connection_state_t connection = queue.clients[index].connection = amqp_new_connection();
  amqp_bytes_t name = amqp_cstring_bytes("jobs");
  amqp_table_entry_t type = {amqp_cstring_bytes("x-queue-type"),
                             {.kind = AMQP_FIELD_KIND_UTF8, .value.bytes = amqp_cstring_bytes("quorum")}};
  check(amqp_socket_open(amqp_tcp_socket_new(connection), "127.0.0.1", (int)queue.options->port), "connect");
  check_reply(amqp_login(connection, "/", 0, AMQP_DEFAULT_FRAME_SIZE, 0, AMQP_SASL_METHOD_PLAIN, "guest", "guest"),
              "log in");
  if (!amqp_channel_open(connection, CHANNEL)) fatal("cannot open a channel");
  if (!amqp_queue_declare(connection, CHANNEL, name, 0, 1, 0, 0, (amqp_table_t){1, &type}))
    fatal("cannot declare the quorum queue");
  if (index < queue.options->publishers) amqp_confirm_select(connection, CHANNEL);
  else if (amqp_basic_qos(connection, CHANNEL, 0, PREFETCH, 0))
    amqp_basic_consume(connection, CHANNEL, name, amqp_empty_bytes, 0, 0, 0, amqp_empty_table);
  check_reply(amqp_get_rpc_reply(connection), "set up the channel");
  queue.sockets[index] = (struct pollfd){.fd = amqp_get_sockfd(connection), .events = POLLIN};
}

static struct job *job_of(struct header header) {
  return &queue.clients[header.publisher].jobs[header.sequence % (uint64_t)queue.options->window];
}

static void fill_windows(void) {
  amqp_basic_properties_t persistent = {._flags = AMQP_BASIC_DELIVERY_MODE_FLAG,
                                        .delivery_mode = AMQP_DELIVERY_PERSISTENT};
  amqp_bytes_t name = amqp_cstring_bytes("jobs"), body = {(size_t)queue.options->payload, queue.payload};
  for (long i = 0; i < queue.options->publishers && !queue.stopped; i++) {
    struct client *client = &queue.clients[i];
    for (struct header next = {(uint64_t)i, client->sent}; !job_of(next)->awaits; next.sequence = ++client->sent) {
      *job_of(next) = (struct job){next.sequence, clock_now(), AWAITS_CONFIRM | AWAITS_DELIVERY};
      memcpy(queue.payload, &next, sizeof next);
      cork(client, true);
      check(amqp_basic_publish(client->connection, CHANNEL, amqp_empty_bytes, name, 0, 0, &persistent, body), "publish");
      queue.sent++;
    }
    cork(client, false);
  }
}

static void on_confirm(struct client *client, const amqp_basic_ack_t *ack) {
  for (struct job *job = client->jobs; job < client->jobs + queue.options->window; job++) {
    bool covered = ack->multiple ? job->sequence < ack->delivery_tag : job->sequence + 1 == ack->delivery_tag;
    if (!covered || !(job->awaits & AWAITS_CONFIRM)) continue;
    job->awaits &= ~AWAITS_CONFIRM;
    queue.confirmed++;
    histogram_record(&queue.latencies.puback, clock_now() - job->sent_at);
  }
}

static void on_body(struct client *client, amqp_bytes_t body) {
  struct header header;
  if (body.len != (size_t)queue.options->payload) fatal("unexpected payload size");
  memcpy(&header, body.bytes, sizeof header);
  if (header.publisher >= (uint64_t)queue.options->publishers) fatal("unexpected publisher");
  cork(client, true);
  check(amqp_basic_ack(client->connection, CHANNEL, client->delivery_tag, 0), "acknowledge");
  struct job *job = job_of(header);
  if (job->sequence != header.sequence || !(job->awaits & AWAITS_DELIVERY)) {
    queue.duplicates++;
    return;
  }
  job->awaits &= ~AWAITS_DELIVERY;
  queue.delivered++;
  histogram_record(&queue.latencies.delivery, clock_now() - job->sent_at);
}

static void on_method(struct client *client, amqp_method_t method) {
  if (method.id == AMQP_BASIC_ACK_METHOD) on_confirm(client, method.decoded);
  else if (method.id == AMQP_BASIC_DELIVER_METHOD)
    client->delivery_tag = ((amqp_basic_deliver_t *)method.decoded)->delivery_tag;
  else fatal("unexpected %s", amqp_method_name(method.id));
}

static void read_frames(struct client *client) {
  amqp_frame_t frame;
  do {
    int status = amqp_simple_wait_frame_noblock(client->connection, &frame, &(struct timeval){0, 0});
    if (status == AMQP_STATUS_TIMEOUT) break;
    check(status, "read");
    if (frame.frame_type == AMQP_FRAME_METHOD) on_method(client, frame.payload.method);
    if (frame.frame_type == AMQP_FRAME_BODY) on_body(client, frame.payload.body_fragment);
  } while (amqp_data_in_buffer(client->connection));
  cork(client, false);
  amqp_maybe_release_buffers(client->connection);
}

static void run_for(long milliseconds) {
  for (uint64_t end = clock_now() + (uint64_t)milliseconds * 1000000; clock_now() < end;) {
    if (queue.stopped && queue.delivered == queue.sent && queue.confirmed == queue.sent) return;
    if (poll(queue.sockets, (nfds_t)queue.count, 10) <= 0) continue;
    for (long i = 0; i < queue.count; i++) {
      if (!queue.sockets[i].revents) continue;
      read_frames(&queue.clients[i]);
      fill_windows();
    }
  }
}

void amqp_queue_run(const struct options *options) {
  queue.options = options;
  queue.count = options->publishers + options->subscribers;
  if (queue.count > CLIENTS_MAX || options->window > WINDOW_MAX || options->payload > PAYLOAD_MAX)
    fatal("at most %d clients, %d jobs in flight and %d bytes", CLIENTS_MAX, WINDOW_MAX, PAYLOAD_MAX);
  memset(queue.payload, 'x', sizeof queue.payload);
  for (long i = 0; i < queue.count; i++) open_client(i);
  fill_windows();
  run_for(options->warmup);

  steady_begin(&queue.latencies);
  uint64_t before = queue.delivered;
  struct usage from = measure_usage();
  run_for(options->milliseconds);
  struct usage to = measure_usage();
  struct latencies latencies = queue.latencies;
  uint64_t delivered = queue.delivered - before;

  queue.stopped = true;
  run_for(DRAIN_SECONDS * 1000);
  result_begin();
  result_number("delivered", (double)delivered);
  result_number("lost", (double)(queue.sent - queue.delivered));
  result_number("duplicates", (double)queue.duplicates);
  result_usage(&from, &to);
  result_latency("latency", &latencies.delivery);
  result_latency("puback", &latencies.puback);
  result_end();
}

#else

void amqp_queue_run(const struct options *options) {
  (void)options;
  fatal("built without AMQP: apt-get install librabbitmq-dev, and remove bench/.build");
}
#endif
