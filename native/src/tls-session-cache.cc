#include "tls-session-cache.h"

#include <list>
#include <map>
#include <mutex>
#include <string_view>

namespace akasa {
namespace {

constexpr size_t cacheBytesMax = 8 * 1024 * 1024;
// The list node, the map node and the allocator's headers.
constexpr size_t entryOverhead = 192;

struct Entry {
  std::string key;
  // DER, as in a ticket. An SSL_SESSION would also hold the client's whole chain, whose size the client chooses.
  std::string session;
  size_t bytes() const { return key.size() + session.size() + entryOverhead; }
};

struct Cache {
  std::mutex mutex;
  // The least recently used entry is first.
  std::list<Entry> entries;
  std::map<std::string_view, std::list<Entry>::iterator> byKey;
  size_t bytes = 0;

  void erase(std::string_view key) {
    const auto found = byKey.find(key);
    if (found == byKey.end()) return;
    const auto entry = found->second;
    bytes -= entry->bytes();
    byKey.erase(found);
    entries.erase(entry);
  }
};

Cache cache;

std::string keyOf(const std::string& scope, const unsigned char* id, size_t length) {
  return scope + std::string(reinterpret_cast<const char*>(id), length);
}

std::string keyOf(const std::string& scope, const SSL_SESSION* session) {
  unsigned int length = 0;
  const unsigned char* id = SSL_SESSION_get_id(session, &length);
  return keyOf(scope, id, length);
}

}  // namespace

void cacheSession(const std::string& scope, SSL_SESSION* session) {
  const int length = i2d_SSL_SESSION(session, nullptr);
  if (length <= 0) return;
  Entry fresh{keyOf(scope, session), std::string(static_cast<size_t>(length), '\0')};
  auto* der = reinterpret_cast<unsigned char*>(fresh.session.data());
  i2d_SSL_SESSION(session, &der);
  const std::lock_guard<std::mutex> lock(cache.mutex);
  cache.erase(fresh.key);
  const auto entry = cache.entries.insert(cache.entries.end(), std::move(fresh));
  cache.byKey.emplace(entry->key, entry);
  cache.bytes += entry->bytes();
  while (cache.bytes > cacheBytesMax) cache.erase(cache.entries.front().key);
}

SSL_SESSION* findSession(const std::string& scope, const unsigned char* id, size_t length) {
  std::string session;
  {
    const std::lock_guard<std::mutex> lock(cache.mutex);
    const auto found = cache.byKey.find(keyOf(scope, id, length));
    if (found == cache.byKey.end()) return nullptr;
    cache.entries.splice(cache.entries.end(), cache.entries, found->second);
    session = found->second->session;
  }
  const auto* der = reinterpret_cast<const unsigned char*>(session.data());
  return d2i_SSL_SESSION(nullptr, &der, static_cast<long>(session.size()));
}

void forgetSession(const std::string& scope, const SSL_SESSION* session) {
  const std::lock_guard<std::mutex> lock(cache.mutex);
  cache.erase(keyOf(scope, session));
}

}  // namespace akasa
