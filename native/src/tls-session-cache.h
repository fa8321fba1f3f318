// Lets TLS 1.2 clients without session tickets resume by session ID. All threads share one cache of bounded size,
// because a client may reach another shard when it reconnects.
#pragma once

#include <string>

#include <openssl/ssl.h>

namespace akasa {

// Only servers with the same scope find each other's sessions. Evicts the least recently used sessions.
void cacheSession(const std::string& scope, SSL_SESSION* session);

// Returns a session that the caller owns, or null. OpenSSL checks whether it has expired.
SSL_SESSION* findSession(const std::string& scope, const unsigned char* id, size_t length);

void forgetSession(const std::string& scope, const SSL_SESSION* session);

}  // namespace akasa
