// Socket operations that need no event loop, such as binding and peer lookup. Negative results are -errno.
#pragma once

#include <cstdint>
#include <string>

namespace akasa {

struct ListenAddress {
  // A numeric IP address; empty for a Unix socket.
  std::string host;
  int port = 0;
  std::string path;
  // SO_REUSEPORT. Use it only when shards share a port, because it hides a leftover process on the same port.
  bool reusePort = false;
};

int openListener(const ListenAddress& address);

// A peer's address. It is captured on accept, because it is unavailable after a reset.
struct PeerName {
  uint8_t address[16] = {};
  uint16_t port = 0;
  // AF_INET, AF_INET6 or AF_UNIX; 0 if the peer had already disconnected.
  uint8_t family = 0;
};

PeerName peerOf(int fd);
// `127.0.0.1:1883`, `[::1]:1883`, `unix`, `unknown`.
std::string textOf(const PeerName& peer);
// Formats a listener's address like `textOf`. Empty for a Unix socket.
std::string localAddress(int fd);

// Lets a TCP socket fill its whole send buffer with unsent bytes.
void removeUnsentLimit(int fd);

// Enables delayed ACKs: TCP acknowledges only every second small packet, until the peer pauses.
void acknowledgeEverySecond(int fd);

// An accepted socket is reset when it is closed, so that the clients of a killed broker see an error and reconnect.
// Some TLS clients give up after a plain FIN. This call restores the orderly close, which delivers the last bytes.
void keepOutputOnClose(int fd);
// Closes an accepted socket without a reset.
void closeOrderly(int fd);

// Accepts and closes one pending connection when the process is out of descriptors, so that the peer does not hang.
// `spare` is a descriptor reserved for this purpose, or -1.
void refuseOne(int listener, int* spare);
int openSpare();

// Grows the process's descriptor table to `count` entries. Returns 0, or -errno.
int growDescriptorTable(int count);

}  // namespace akasa
