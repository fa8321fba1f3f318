// The two rings shared with the kernel, and the ring of receive buffers.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <vector>

#include "uring-abi.h"

namespace akasa {

struct Completion {
  uint64_t userData;
  int32_t result;
  uint32_t flags;
};

// When the kernel processes arrived data.
enum class Work {
  // On request. A wait for many events is not woken by each one, but no descriptor signals them in time.
  deferred,
  // At the next system call of any kind. The kernel wakes the thread for it.
  cooperative,
};

class Uring {
 public:
  Uring() = default;
  Uring(const Uring&) = delete;
  Uring& operator=(const Uring&) = delete;
  ~Uring() { close(); }

  // Returns 0, or -errno with the failed operation in `step`.
  int open(uint32_t entries, Work work, std::string* step);
  void close();
  int fd() const { return fd_; }
  // Cooperative mode: readable when completions or their work are pending. Cleared by `clearSignal`.
  int signalFd() const { return signalFd_; }
  // True if there was a signal.
  bool clearSignal();
  void signal();

  // Registers one memory region as `count` equal receive buffers. Returns 0, or -errno.
  int provideBuffers(uint8_t* memory, size_t size, uint32_t count, bool incremental);
  bool incremental() const { return incremental_; }
  size_t bufferSize() const { return bufferSize_; }
  // Puts a buffer back at the end of the ring; published by publishBuffers.
  void giveBack(uint16_t buffer);
  void publishBuffers();

  // Returns a zeroed submission entry, or null if the ring is full and must be submitted first.
  io_uring_sqe* next();
  uint32_t unsubmitted() const { return queued_; }
  // Submits all queued entries. Returns 0, or -errno.
  int submit();
  // Cancels all matching requests and waits for them to end. Returns 0, or -errno.
  int cancelNow(uint64_t userData, uint32_t flags);
  // Waits for `count` completions, a timeout completion, or the time limit (-1: no limit).
  void wait(uint32_t count, long long microseconds);

  // Appends every posted completion to `into`, including those that overflowed the ring. `all` also runs deferred work,
  // for up to about 1,000 completions.
  void reap(std::vector<Completion>* into, bool all);
  // True if `reap` would find something.
  bool hasWork() const;

 private:
  void* map(size_t size, off_t offset) const;
  bool hasCompletions() const;

  int fd_ = -1;
  int signalFd_ = -1;
  void* rings_ = nullptr;
  size_t ringsSize_ = 0;
  io_uring_sqe* entries_ = nullptr;
  size_t entriesSize_ = 0;
  uint32_t* submissionHead_ = nullptr;
  uint32_t* submissionTail_ = nullptr;
  uint32_t* submissionFlags_ = nullptr;
  uint32_t submissionMask_ = 0;
  uint32_t* completionHead_ = nullptr;
  uint32_t* completionTail_ = nullptr;
  uint32_t completionMask_ = 0;
  Completion* completions_ = nullptr;
  uint32_t queued_ = 0;
  unsigned waitFlags_ = IORING_ENTER_GETEVENTS;

  uring::BufferEntry* bufferRing_ = nullptr;
  size_t bufferRingSize_ = 0;
  uint8_t* buffers_ = nullptr;
  size_t bufferSize_ = 0;
  uint32_t bufferMask_ = 0;
  uint16_t bufferTail_ = 0;
  bool incremental_ = false;
};

}  // namespace akasa
