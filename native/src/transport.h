// Code shared by both backends: the connection table, events for JavaScript, output queues and graceful close.
//
// JavaScript and the addon communicate through shared arrays (see NativeOptions in
// src/network/transport/native-addon.ts), so a wake-up costs one call in each direction, however many events it has.
// The addon knows nothing about MQTT and has no global state: each thread has its own transports.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "connection.h"
#include "pace.h"
#include "socket.h"

namespace akasa {

enum class EventKind : int32_t {
  accepted = 1,  // offset: the listener
  received = 2,  // bytes [offset, offset + length) of the receive area
  held = 3,      // fetch the bytes that arrived while paused with takeHeld
  ended = 4,
  drained = 5,
  closed = 6,  // offset: errno, or 0 for a clean close
};

struct SharedMemory {
  uint8_t* area = nullptr;
  size_t areaSize = 0;
  int32_t* events = nullptr;
  size_t eventsMax = 0;
  int32_t* sends = nullptr;
  // Unsent bytes per slot.
  int32_t* pending = nullptr;
  size_t slots = 0;
};

struct Options {
  SharedMemory memory;
  // A drain is reported only if more than this many bytes were pending.
  size_t drainReportedAbove = 64 * 1024;
  // Approximate time to wait for more input under load; 0 disables batching.
  int gatherMicroseconds = 0;
  // io_uring only. The event loop's backend descriptor.
  int loopFd = -1;
  uint32_t ringEntries = 4096;
  uint32_t receiveBuffers = 64;
  bool incrementalBuffers = true;
  // If false, the loop waits instead of the transport.
  bool deferredWork = true;
};

class Transport {
 public:
  // Hands `count` events to JavaScript.
  using Deliver = std::function<void(size_t count)>;

  Transport(const Options& options, Deliver deliver);
  virtual ~Transport();
  Transport(const Transport&) = delete;
  Transport& operator=(const Transport&) = delete;

  // The descriptor that becomes readable when there is work. -1 if there is none, in which case `wait` must be used.
  virtual int pollFd() const = 0;

  // One wake-up: collects and delivers events. Afterwards, `wantsRun` is true if more are pending.
  void run();
  // True under load, when the caller must alternate `wait` and `run` regardless of pollFd(). Other event sources run
  // between the two calls, so that their earlier events are handled before the input that `run` delivers.
  bool busy() const { return pace_.busy(); }
  // Waits until `run` or the loop has work, for at most `milliseconds` (-1: no limit). Under load, waits until enough
  // input has arrived. Returns false if the loop must run before `run`.
  bool wait(int milliseconds);
  // Microseconds spent in `wait`.
  uint64_t waited() const { return waited_; }
  // True if events are pending without new input.
  bool wantsRun() const { return !delivering_ && (!closed_.empty() || !attention_.empty() || leftovers()); }
  // True while any connection or listener is open.
  bool active() const { return used() > 0 || openListeners_ > 0; }

  int listen(const ListenAddress& address);
  std::string listenerAddress(int listener) const { return localAddress(listeners_[listener]); }
  void closeListener(int listener);

  // Registers a chunk that records refer to. Chunks are 64 KB, so the high bits of an offset are the chunk's index.
  void setChunk(size_t index, const uint8_t* bytes);
  // Sends what JavaScript wrote to `sends`: {slot, first record, total} each; records are {start, end, next, patch}.
  // A patch is a position in the record and the two bytes that this connection gets there, 16 bits each; 0: none.
  void flush(size_t count, const int32_t* records);
  void write(int slot, const uint8_t* bytes, size_t length);
  void widenSendBuffer(int slot);
  void pause(int slot);
  void resume(int slot);
  // If the slot has been paused since its `ended` event, defers that event until resume and returns true.
  bool putOffEnd(int slot);
  void end(int slot);
  void destroy(int slot);
  std::string peer(int slot) const { return textOf(connections_[slot].peer); }
  std::unique_ptr<ByteQueue> takeHeld(int slot) { return std::move(connections_[slot].held); }
  bool valid(int slot) const {
    return slot >= 0 && static_cast<size_t>(slot) < connections_.size() && connections_[slot].used;
  }
  // Closes everything immediately, without events.
  virtual void shutDown();

 protected:
  // Backend: collects events until the event array is full.
  virtual void collect() = 0;
  // Backend: called after a delivery, when the received bytes have been consumed.
  virtual void afterDelivery() = 0;
  // Backend: true if `collect` would find events without a system call.
  virtual bool leftovers() const { return false; }
  // Backend: waits for `enough` events if the backend can count them, otherwise for about `microseconds`.
  virtual void gather(int enough, int microseconds) = 0;
  // Backend without a pollFd(): waits until something arrives or the loop's descriptor is readable.
  virtual void sleep(int) {}
  // Backend without a pollFd(): true if the loop's descriptor was readable when it last waited.
  virtual bool loopCalls() const { return true; }
  // Backend: the busy period has ended, so pollFd() must signal again, including for earlier events.
  virtual void rest() {}
  virtual void watchListener(int listener) = 0;
  virtual void unwatchListener(int listener) = 0;
  virtual void adopted(int slot) = 0;
  virtual void send(int slot, const uint8_t* bytes, size_t length) = 0;
  // Backend: returns when all bytes passed to `send` have been sent or copied.
  virtual void finishSends() = 0;
  // Backend: true if bytes passed to `send` must stay unchanged until `finishSends`.
  virtual bool sendsLater() const = 0;
  virtual void receiveOff(int slot) = 0;
  virtual void receiveOn(int slot) = 0;
  // Backend: if output is pending, calls drain(slot) once the socket is writable.
  virtual void watchWritable(int slot) = 0;
  // Backend: calls released(), immediately or when the kernel has finished with the descriptor.
  virtual void letGo(int slot) = 0;

  bool roomForEvents(size_t count) const { return eventCount_ + count <= options_.memory.eventsMax; }
  void push(EventKind kind, int slot, int32_t offset = 0, int32_t length = 0);
  // Returns the new slot. If none is free, closes the socket and returns -1.
  int adopt(int fd, int listener);
  void received(int slot, size_t offset, size_t length);
  void peerEnded(int slot);
  // The stream is broken.
  void fail(int slot, int error);
  // Handles the result of a send: the number of bytes sent, or -errno.
  void afterSend(int slot, const uint8_t* bytes, size_t length, long result);
  void sendDirectly(int slot, const uint8_t* bytes, size_t length);
  // Sends pending output when the socket has become writable.
  void drain(int slot);
  // Closes the descriptor, once no kernel request refers to the slot.
  void released(int slot);
  void enqueue(int slot, const uint8_t* bytes, size_t length);
  Connection& at(int slot) { return connections_[slot]; }

  Options options_;
  std::vector<Connection> connections_;
  // Descriptors, -1 where closed.
  std::vector<int> listeners_;
  int spare_ = -1;
  bool delivering_ = false;

 private:
  void deliverEvents();
  void reportAttention();
  void attend(int slot);
  void reportClosed();
  void flushOne(int slot, int32_t first, size_t total, const int32_t* records);
  void sendRecord(int slot, const uint8_t* bytes, size_t size, int32_t patch);
  void die(int slot, int error);
  void shutIfDone(int slot);
  void writeFailed(int slot, int error);
  void noteArrival(Connection& connection);
  const uint8_t* stretch(int32_t start) const;
  size_t used() const { return connections_.size() - freeSlots_.size(); }

  Deliver deliver_;
  size_t eventCount_ = 0;
  std::vector<int> freeSlots_;
  // Slots whose `closed` event is pending, and slots whose event has been delivered.
  std::vector<int> closed_;
  std::vector<int> reported_;
  // Slots with pending events that the kernel will not signal.
  std::vector<int> attention_;
  std::vector<const uint8_t*> chunks_;
  // Buffer in which a connection's records are concatenated.
  std::unique_ptr<uint8_t[]> scratch_;
  size_t scratchUsed_ = 0;
  size_t openListeners_ = 0;
  uint64_t waited_ = 0;
  // End of the last wait, in microseconds; 0 if there was no wait since the last wake-up.
  uint64_t wokenAt_ = 0;
  // Microseconds at which this wake-up began.
  uint64_t runAt_ = 0;
  Pace pace_;
};

}  // namespace akasa
