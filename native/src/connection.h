// The state of one accepted socket. It is kept small, and its buffers are allocated on demand.
#pragma once

#include <cstdint>
#include <memory>

#include "byte-queue.h"
#include "socket.h"

namespace akasa {

// Fits in one cache line.
struct alignas(64) Connection {
  int fd = -1;
  // The slot is in use, from the accept until `closed` has been delivered.
  bool used = false;
  // The owner has paused input.
  bool paused = false;
  // The peer has sent FIN, and the owner has been notified.
  bool ended = false;
  // The peer sent FIN while input was paused. It is reported on resume.
  bool endHeld = false;
  // The owner has requested a half-close. Further input is discarded.
  bool ending = false;
  // The write side is shut down.
  bool shut = false;
  // No more events are delivered except `closed`.
  bool dying = false;
  // congested: pending output exceeded the report threshold. drained: it has been sent, and the report is due.
  bool congested = false;
  bool drained = false;
  // Queued for a report in the next run.
  bool listed = false;
  // Backend: io_uring requests in flight, and whether the receive is being cancelled.
  bool receiving : 1;
  bool cancelling : 1;
  bool polling : 1;
  bool wantsReceive : 1;
  // Backend: removed from epoll, which would otherwise report the hang-up continuously.
  bool unwatched : 1;
  // The socket has no limit on unsent bytes any more.
  bool widened : 1;
  // Number of times that the peer has paused after sending quickly.
  uint8_t pauses = 0;
  // Time of the last input in milliseconds, and the number of consecutive quick inputs.
  uint16_t receivedAt = 0;
  uint16_t quick = 0;
  PeerName peer;
  // The errno that ended the connection.
  int16_t failure = 0;
  // Backend: the registered epoll events, or the io_uring submission round of the last send.
  uint32_t mark = 0;
  std::unique_ptr<ByteQueue> output;
  // Backend: bytes that arrived while input was paused.
  std::unique_ptr<ByteQueue> held;

  Connection()
      : receiving(false), cancelling(false), polling(false), wantsReceive(false), unwatched(false), widened(false) {}
};

static_assert(sizeof(Connection) == 64);

}  // namespace akasa
