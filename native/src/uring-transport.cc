#include "uring-transport.h"

#include <cerrno>
#include <poll.h>
#include <sys/socket.h>
#include <unistd.h>

#include "uring-probe.h"

namespace akasa {
namespace {

// The high half of a completion's user data. The low half is a slot, a listener or an index into sends_.
enum Operation : uint64_t {
  opAccept = 1,
  opReceive = 2,
  opSend = 3,
  opWritable = 4,
  opCancel = 5,
  opAlarm = 6,
  opLoop = 7,
};

constexpr uint64_t userData(Operation operation, uint64_t about) { return static_cast<uint64_t>(operation) << 32 | about; }
// On a virtual machine, arming a short timer costs more than a wake-up, so many waits share one repeating alarm.
constexpr long long alarmNanoseconds = 2000000;
constexpr int farMicroseconds = 50000;
constexpr int acceptsPerWakeUp = 64;

bool endsForNow(int result) {
  return result == -ECANCELED || result == -ENOBUFS || result == -EINTR || result == -EAGAIN;
}

}  // namespace

int UringTransport::open(std::string* step) {
  const Work work = options_.deferredWork ? Work::deferred : Work::cooperative;
  const int refused = probeUring(step);
  if (refused < 0) return refused;
  const int error = ring_.open(options_.ringEntries, work, step);
  if (error < 0) {
    ring_.close();
    return error;
  }
  *step = "registering receive buffers";
  const SharedMemory& memory = options_.memory;
  int provided = -EINVAL;
  // Incremental buffers (Linux 6.12) save memory. Without them each read takes a whole buffer, so use smaller buffers.
  if (options_.incrementalBuffers) {
    provided = ring_.provideBuffers(memory.area, memory.areaSize, options_.receiveBuffers, true);
  }
  if (provided < 0) {
    provided = ring_.provideBuffers(memory.area, memory.areaSize, options_.receiveBuffers * 8, false);
  }
  consumed_.resize(options_.receiveBuffers * 8);
  return provided;
}

void UringTransport::shutDown() {
  if (ring_.fd() >= 0) {
    submitAll();
    // Nothing may write to the receive area after this returns.
    ring_.cancelNow(0, IORING_ASYNC_CANCEL_ANY | IORING_ASYNC_CANCEL_ALL);
    reap(true);
  }
  Transport::shutDown();
  ring_.close();
  backlog_.clear();
  backlogAt_ = 0;
  for (size_t index = arrivalsAt_; index < arrivals_.size(); index++) {
    if (arrivals_[index].result >= 0) ::close(arrivals_[index].result);
  }
  arrivals_.clear();
  arrivalsAt_ = 0;
}

// --- the rings

io_uring_sqe* UringTransport::submission(uint64_t data) {
  io_uring_sqe* entry = ring_.next();
  while (entry == nullptr) {
    submitAll();
    entry = ring_.next();
  }
  entry->user_data = data;
  return entry;
}

void UringTransport::submitAll() {
  // Submission fails only while the completion queue is full (EBUSY) or memory is short.
  while (ring_.submit() < 0) ring_.reap(&reaped_, true);
}

void UringTransport::reap(bool all) {
  ring_.reap(&reaped_, all);
  if (backlogAt_ == backlog_.size()) {
    backlog_.clear();
    backlogAt_ = 0;
  }
  if (arrivalsAt_ == arrivals_.size()) {
    arrivals_.clear();
    arrivalsAt_ = 0;
  }
  // Handling a completion may append more.
  for (size_t index = 0; index < reaped_.size(); index++) {
    const Completion completion = reaped_[index];
    const uint64_t operation = completion.userData >> 32;
    if (operation == opLoop) {
      loopWatched_ = false;
      continue;
    }
    if (operation != opSend) {
      (operation == opAccept ? arrivals_ : backlog_).push_back(completion);
      continue;
    }
    const PendingSend& pending = sends_[static_cast<uint32_t>(completion.userData)];
    afterSend(pending.slot, pending.bytes, pending.length, completion.result);
  }
  reaped_.clear();
}

void UringTransport::collect() {
  if (!gathered_) reap(true);
  gathered_ = false;
  while (backlogAt_ < backlog_.size() && roomForEvents(4)) {
    const Completion completion = backlog_[backlogAt_++];
    handle(completion);
  }
  // Limit accepts per wake-up, so that a connection burst does not starve established connections.
  for (int count = 0; count < acceptsPerWakeUp && arrivalsAt_ < arrivals_.size() && roomForEvents(4); count++) {
    const Completion completion = arrivals_[arrivalsAt_++];
    accepted(static_cast<int>(static_cast<uint32_t>(completion.userData)), completion);
  }
}

void UringTransport::gather(int enough, int microseconds) {
  if (!alarmSet_ && !alarmRefused_) setAlarm();
  // Until the alarm has fired once, and always before Linux 6.4, each wait has its own timeout, long enough to
  // distinguish an unproductive wait from late events. Later waits use a cheap, distant timeout as a fallback.
  const int limit = microseconds + 2 * options_.gatherMicroseconds;
  waitInRing(static_cast<uint32_t>(enough), alarmHeard_ ? farMicroseconds : limit);
}

void UringTransport::sleep(int milliseconds) { waitInRing(1, milliseconds < 0 ? -1 : milliseconds * 1000ll); }

void UringTransport::waitInRing(uint32_t enough, long long microseconds) {
  if (options_.deferredWork && !loopWatched_) {
    loopWatched_ = true;
    io_uring_sqe* entry = submission(userData(opLoop, 0));
    entry->opcode = IORING_OP_POLL_ADD;
    entry->fd = options_.loopFd;
    entry->poll32_events = POLLIN;
  }
  ring_.wait(enough, microseconds);
  reap(false);
  gathered_ = true;
}

// The alarm repeats, so that missing one expiry cannot leave a wait unbounded.
void UringTransport::setAlarm() {
  alarmSet_ = true;
  io_uring_sqe* entry = submission(userData(opAlarm, 0));
  entry->opcode = IORING_OP_TIMEOUT;
  // Longer than the threshold for an unproductive wait, even if the wait started some time after the last expiry.
  alarm_.tv_nsec = alarmNanoseconds + options_.gatherMicroseconds * 3000ll;
  entry->addr = reinterpret_cast<uint64_t>(&alarm_);
  entry->len = 1;
  entry->timeout_flags = uring::timeoutMultishot;
}

void UringTransport::stopAlarm() {
  alarmSet_ = false;
  io_uring_sqe* entry = submission(userData(opCancel, 0));
  entry->opcode = IORING_OP_TIMEOUT_REMOVE;
  entry->addr = userData(opAlarm, 0);
  entry->flags = IOSQE_CQE_SKIP_SUCCESS;
  submitAll();
}

void UringTransport::alarmRang(const Completion& completion) {
  if ((completion.flags & IORING_CQE_F_MORE) != 0) alarmHeard_ = true;
  else if (completion.result != -ECANCELED) alarmSet_ = false;
  if (completion.result == -EINVAL) alarmRefused_ = true;
  // The alarm fired while it was being removed, so the removal did not find it.
  if (!alarmSet_ && (completion.flags & IORING_CQE_F_MORE) != 0) stopAlarm();
}

void UringTransport::rest() {
  if (alarmSet_) stopAlarm();
  if (options_.deferredWork) return;
  // Events before the clear are visible in the rings, and later events set the signal again.
  ring_.clearSignal();
  if (ring_.hasWork()) ring_.signal();
}

void UringTransport::handle(const Completion& completion) {
  const int about = static_cast<int>(static_cast<uint32_t>(completion.userData));
  switch (completion.userData >> 32) {
    case opReceive:
      receivedBy(about, completion);
      break;
    case opWritable:
      writable(about);
      break;
    case opAlarm:
      alarmRang(completion);
      break;
    default:
      break;
  }
}

void UringTransport::afterDelivery() {
  if (!usedUp_.empty()) {
    for (const uint16_t buffer : usedUp_) {
      consumed_[buffer] = 0;
      ring_.giveBack(buffer);
    }
    usedUp_.clear();
    ring_.publishBuffers();
  }
  for (const int slot : wanting_) {
    at(slot).wantsReceive = false;
    arm(slot);
  }
  wanting_.clear();
  for (const int listener : listenAgain_) watchListener(listener);
  listenAgain_.clear();
  if (ring_.unsubmitted() > 0) submitAll();
}

// --- listeners

void UringTransport::watchListener(int listener) {
  if (listeners_[listener] < 0) return;
  io_uring_sqe* entry = submission(userData(opAccept, static_cast<uint64_t>(listener)));
  entry->opcode = IORING_OP_ACCEPT;
  entry->fd = listeners_[listener];
  entry->ioprio = IORING_ACCEPT_MULTISHOT;
  entry->accept_flags = SOCK_CLOEXEC;
  if (!delivering_) submitAll();
}

void UringTransport::unwatchListener(int listener) {
  submitAll();
  ring_.cancelNow(userData(opAccept, static_cast<uint64_t>(listener)), 0);
  // The request holds the socket, and so the port, until its completion is reaped.
  reap(true);
}

void UringTransport::accepted(int listener, const Completion& completion) {
  const bool open = listeners_[listener] >= 0;
  if (completion.result >= 0) {
    if (open) adopt(completion.result, listener);
    else ::close(completion.result);
  } else if (open && (completion.result == -EMFILE || completion.result == -ENFILE)) {
    refuseOne(listeners_[listener], &spare_);
  }
  if (open && (completion.flags & IORING_CQE_F_MORE) == 0) listenAgain_.push_back(listener);
}

// --- input

void UringTransport::want(int slot) {
  if (at(slot).wantsReceive) return;
  at(slot).wantsReceive = true;
  wanting_.push_back(slot);
}

void UringTransport::arm(int slot) {
  Connection& connection = at(slot);
  if (!connection.used || connection.dying || connection.paused || connection.receiving) return;
  if (connection.ended || connection.endHeld) return;
  io_uring_sqe* entry = submission(userData(opReceive, static_cast<uint64_t>(slot)));
  entry->opcode = IORING_OP_RECV;
  entry->fd = connection.fd;
  entry->ioprio = IORING_RECV_MULTISHOT;
  entry->flags = IOSQE_BUFFER_SELECT;
  connection.receiving = true;
}

void UringTransport::receivedBy(int slot, const Completion& completion) {
  Connection& connection = at(slot);
  if ((completion.flags & IORING_CQE_F_MORE) == 0) {
    connection.receiving = false;
    connection.cancelling = false;
  }
  if ((completion.flags & IORING_CQE_F_BUFFER) != 0) useBuffer(slot, completion);
  if (completion.result == 0) peerEnded(slot);
  else if (completion.result < 0 && !endsForNow(completion.result)) fail(slot, -completion.result);
  if (connection.receiving) return;
  if (connection.dying) releaseIfIdle(slot);
  else want(slot);
}

void UringTransport::useBuffer(int slot, const Completion& completion) {
  const auto buffer = static_cast<uint16_t>(completion.flags >> IORING_CQE_BUFFER_SHIFT);
  const size_t offset = buffer * ring_.bufferSize() + consumed_[buffer];
  const bool goesOn = ring_.incremental() && (completion.flags & uring::completionBufferMore) != 0;
  if (completion.result > 0) {
    if (goesOn) consumed_[buffer] += static_cast<uint32_t>(completion.result);
    received(slot, offset, static_cast<size_t>(completion.result));
  }
  if (!goesOn && (completion.result > 0 || !ring_.incremental())) usedUp_.push_back(buffer);
}

void UringTransport::receiveOff(int slot) {
  Connection& connection = at(slot);
  if (!connection.receiving || connection.cancelling) return;
  connection.cancelling = true;
  io_uring_sqe* entry = submission(userData(opCancel, 0));
  entry->opcode = IORING_OP_ASYNC_CANCEL;
  entry->addr = userData(opReceive, static_cast<uint64_t>(slot));
  entry->flags = IOSQE_CQE_SKIP_SUCCESS;
}

// --- output

void UringTransport::send(int slot, const uint8_t* bytes, size_t length) {
  // A second send in the same submission could overtake the remainder of a partial first send.
  if (at(slot).mark == sendRound_) {
    finishSends();
    if (at(slot).output != nullptr || at(slot).failure != 0 || at(slot).dying) {
      sendDirectly(slot, bytes, length);
      return;
    }
  }
  io_uring_sqe* entry = submission(userData(opSend, sends_.size()));
  entry->opcode = IORING_OP_SEND;
  entry->fd = at(slot).fd;
  entry->addr = reinterpret_cast<uint64_t>(bytes);
  entry->len = static_cast<uint32_t>(length);
  // Non-blocking: a partial send completes immediately, and a full send produces no completion.
  entry->msg_flags = MSG_DONTWAIT | MSG_WAITALL | MSG_NOSIGNAL;
  entry->flags = IOSQE_CQE_SKIP_SUCCESS;
  at(slot).mark = sendRound_;
  sends_.push_back({slot, bytes, length});
}

void UringTransport::finishSends() {
  if (sends_.empty()) return;
  submitAll();
  // Sends never block, so each has completed by now. No completion may be left over: it would refer to a later send.
  reap(false);
  sends_.clear();
  sendRound_++;
}

void UringTransport::watchWritable(int slot) {
  Connection& connection = at(slot);
  if (connection.output == nullptr || connection.polling) return;
  connection.polling = true;
  io_uring_sqe* entry = submission(userData(opWritable, static_cast<uint64_t>(slot)));
  entry->opcode = IORING_OP_POLL_ADD;
  entry->fd = connection.fd;
  entry->poll32_events = POLLOUT;
}

void UringTransport::writable(int slot) {
  at(slot).polling = false;
  if (at(slot).dying) releaseIfIdle(slot);
  else drain(slot);
}

// --- closing

void UringTransport::letGo(int slot) {
  Connection& connection = at(slot);
  if (!connection.receiving && !connection.polling) {
    released(slot);
    return;
  }
  // The shutdown ends the in-flight requests. The slot is released when their completions arrive.
  if (::shutdown(connection.fd, SHUT_RDWR) == 0) return;
  io_uring_sqe* entry = submission(userData(opCancel, 0));
  entry->opcode = IORING_OP_ASYNC_CANCEL;
  entry->fd = connection.fd;
  entry->cancel_flags = IORING_ASYNC_CANCEL_FD | IORING_ASYNC_CANCEL_ALL;
  entry->flags = IOSQE_CQE_SKIP_SUCCESS;
}

void UringTransport::releaseIfIdle(int slot) {
  const Connection& connection = at(slot);
  if (connection.dying && !connection.receiving && !connection.polling) released(slot);
}

}  // namespace akasa
