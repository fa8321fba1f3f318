// One listener's TLS context and its client sessions, without sockets: encrypted output is left in `sealed`. Uses the
// OpenSSL inside Node.js, so nothing is linked.
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <string>
#include <vector>

#include <openssl/ssl.h>

namespace akasa {

// A listener's TLS settings. Certificates, keys and revocation lists are PEM.
struct TlsSettings {
  struct Certificate {
    std::string chain;
    std::string key;
    // For the same names, with other key types.
    std::vector<Certificate> alternatives;
  };
  // The first certificate is the default, for clients with no SNI name or an unknown one.
  std::vector<Certificate> certificates;
  // CAs for client certificates, and their revocation lists.
  std::string authorities;
  std::string revocations;
  // TLS 1.2 cipher list in OpenSSL format. TLS 1.3 ciphers are always allowed.
  std::string ciphers;
  int versionMin = 0;
  // Ask clients for a certificate.
  bool verify = false;
  // Reject clients without a certificate.
  bool required = false;
  // Servers with the same keys accept each other's session tickets. Empty: private keys.
  std::string ticketKeys;
};

// Memory that is shared with the caller.
struct TlsBuffers {
  uint8_t* plain = nullptr;
  size_t plainSize = 0;
  uint8_t* sealed = nullptr;
  size_t sealedSize = 0;
  // The plaintext sizes of the records of the next write, which add up to its length.
  const int32_t* recordSizes = nullptr;
};

// The result of a call.
struct TlsOutcome {
  enum Flag : int32_t {
    secured = 1,  // the handshake is complete
    ended = 2,    // the peer has sent close_notify
    failed = 4,   // the session has failed; `sealed` may contain an alert
    again = 8,    // a buffer is full: call once more with the rest of the input
    uncertified = 16,  // with `failed`: the client's certificate is the cause
  };
  int32_t flags = 0;
  size_t consumed = 0;
  size_t plain = 0;
  size_t sealed = 0;
};

class TlsServer {
 public:
  // True if the process's OpenSSL matches the headers.
  static bool available();

  explicit TlsServer(const TlsBuffers& buffers) : buffers_(buffers) {}
  ~TlsServer();
  TlsServer(const TlsServer&) = delete;
  TlsServer& operator=(const TlsServer&) = delete;

  // Returns false, with the cause in `reason`, if OpenSSL rejects the settings.
  bool open(const TlsSettings& settings, std::string* reason);

  // Creates a session that waits for the ClientHello. Returns -1 if out of memory.
  int add();
  bool valid(int session) const;
  void remove(int session);

  // Decrypts received bytes into `plain`.
  TlsOutcome receive(int session, const uint8_t* bytes, size_t length);
  // Encrypts bytes as the records in `recordSizes` into `sealed`, where they must fit.
  TlsOutcome write(int session, const uint8_t* bytes, size_t length);
  // Writes close_notify.
  TlsOutcome end(int session);

  // Why the last call failed.
  const std::string& reason() const { return reason_; }
  // The client certificate that failed verification in the last handshake step, or null. OpenSSL does not keep it.
  const X509* rejected() const { return rejected_.get(); }
  // The OpenSSL connection of a session, for reading the results of its handshake.
  SSL* handshake(int session) const { return sessions_[static_cast<size_t>(session)].ssl; }

 private:
  using Context = std::unique_ptr<SSL_CTX, decltype(&SSL_CTX_free)>;

  struct Session {
    SSL* ssl = nullptr;
    // The initial handshake is complete. SSL_is_init_finished() is also false during a key update.
    bool secured = false;
  };

  static int chooseCertificate(SSL* ssl, int*, void* server);
  static int takeValid(int valid, X509_STORE_CTX* store);
  static void countSteps(const SSL* ssl, int where, int);
  static int keepSession(SSL* ssl, SSL_SESSION* session);
  static SSL_SESSION* resumeSession(SSL* ssl, const unsigned char* id, int length, int* copy);
  static int readInput(BIO* bio, char* bytes, int length);
  static int writeSealed(BIO* bio, const char* bytes, int length);
  static long control(BIO*, int command, long, void*);
  static BIO_METHOD* streams();

  Context newContext(const TlsSettings& settings, const TlsSettings::Certificate& certificate);
  void begin(const uint8_t* bytes, size_t length);
  TlsOutcome finish(int32_t flags);
  TlsOutcome shakeHands(Session* session);
  // Maps the result of an OpenSSL call to outcome flags.
  int32_t explain(SSL* ssl, int answer);
  int32_t explainError(SSL* ssl);

  TlsBuffers buffers_;
  std::vector<Context> contexts_;
  std::vector<Session> sessions_;
  std::vector<int> free_;
  // The name of the ticket keys, so that a session ID is valid exactly where a ticket would be.
  std::string cacheScope_;
  std::string reason_;
  std::unique_ptr<X509, void (*)(X509*)> rejected_{nullptr, [](X509* certificate) { X509_free(certificate); }};
  // State of the current call.
  const uint8_t* input_ = nullptr;
  size_t inputLeft_ = 0;
  size_t inputLength_ = 0;
  size_t plain_ = 0;
  size_t sealed_ = 0;
  int steps_ = 0;
};

}  // namespace akasa
