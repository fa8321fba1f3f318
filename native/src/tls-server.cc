#include "tls-server.h"

#include <algorithm>
#include <cstring>

#include <dlfcn.h>
#include <openssl/err.h>
#include <openssl/pem.h>
#include <openssl/x509v3.h>

#include "tls-session-cache.h"

namespace akasa {
namespace {

using Bio = std::unique_ptr<BIO, decltype(&BIO_free)>;
using Certificate = std::unique_ptr<X509, decltype(&X509_free)>;
using Key = std::unique_ptr<EVP_PKEY, decltype(&EVP_PKEY_free)>;
using Revocations = std::unique_ptr<X509_CRL, decltype(&X509_CRL_free)>;

// The session id context, which excludes sessions of other servers in this process.
constexpr unsigned char sessionIds[] = "akasa";

// Maximum OpenSSL state machine steps per input. A handshake takes about 20 and a key update 5. A normal client updates
// its keys once in hours, but an attacker could fit thousands into one input and block the event loop.
constexpr int stepsMax = 64;

// Ticket keys begin with their public name.
constexpr size_t ticketKeyBytes = 80;
constexpr size_t ticketNameBytes = 16;

Bio reader(const std::string& text) { return {BIO_new_mem_buf(text.data(), static_cast<int>(text.size())), BIO_free}; }

// Fails instead of prompting for the passphrase of an encrypted key.
int noPassPhrase(char*, int, int, void*) { return -1; }

Certificate nextCertificate(BIO* from) {
  return {PEM_read_bio_X509(from, nullptr, noPassPhrase, nullptr), X509_free};
}

// Returns the first OpenSSL error and clears the error queue, which is shared with other users of OpenSSL.
std::string complaint() {
  const unsigned long error = ERR_peek_error();
  const char* text = ERR_reason_error_string(error);
  ERR_clear_error();
  return text == nullptr ? "unknown error" : text;
}

bool useCertificate(SSL_CTX* context, const TlsSettings::Certificate& certificate) {
  const Bio chain = reader(certificate.chain);
  const Certificate leaf = nextCertificate(chain.get());
  if (leaf == nullptr || SSL_CTX_use_certificate(context, leaf.get()) != 1) return false;
  while (Certificate issuer = nextCertificate(chain.get())) {
    if (SSL_CTX_add0_chain_cert(context, issuer.get()) != 1) return false;
    issuer.release();
  }
  // OpenSSL reports the end of the input as an error.
  ERR_clear_error();
  const Key key(PEM_read_bio_PrivateKey(reader(certificate.key).get(), nullptr, noPassPhrase, nullptr), EVP_PKEY_free);
  return key != nullptr && SSL_CTX_use_PrivateKey(context, key.get()) == 1 && SSL_CTX_check_private_key(context) == 1;
}

bool useAuthorities(SSL_CTX* context, const TlsSettings& settings) {
  X509_STORE* store = SSL_CTX_get_cert_store(context);
  const Bio authorities = reader(settings.authorities);
  while (const Certificate authority = nextCertificate(authorities.get())) {
    // Also advertise the CA to clients.
    if (X509_STORE_add_cert(store, authority.get()) != 1 || SSL_CTX_add_client_CA(context, authority.get()) != 1) {
      return false;
    }
  }
  const Bio lists = reader(settings.revocations);
  while (const Revocations list{PEM_read_bio_X509_CRL(lists.get(), nullptr, noPassPhrase, nullptr), X509_CRL_free}) {
    if (X509_STORE_add_crl(store, list.get()) != 1) return false;
  }
  if (!settings.revocations.empty()) X509_STORE_set_flags(store, X509_V_FLAG_CRL_CHECK | X509_V_FLAG_CRL_CHECK_ALL);
  ERR_clear_error();
  return true;
}

// Builds the chain of a lone certificate from the CAs, as node:tls does for each handshake.
void completeChain(SSL_CTX* context) {
  STACK_OF(X509)* chain = nullptr;
  SSL_CTX_get0_chain_certs(context, &chain);
  if (sk_X509_num(chain) > 0) return;
  SSL_CTX_build_cert_chain(context, SSL_BUILD_CHAIN_FLAG_NO_ROOT | SSL_BUILD_CHAIN_FLAG_IGNORE_ERROR);
  ERR_clear_error();
}

}  // namespace

// OpenSSL sends an alert for an invalid certificate itself. Clear the errors from verification, which would otherwise
// be attributed to this session's next step or to a node:tls session.
int TlsServer::takeValid(int valid, X509_STORE_CTX* store) {
  ERR_clear_error();
  X509* leaf = X509_STORE_CTX_get0_cert(store);
  if (valid == 0 && leaf != nullptr && X509_up_ref(leaf) == 1) {
    const auto* ssl = static_cast<SSL*>(X509_STORE_CTX_get_ex_data(store, SSL_get_ex_data_X509_STORE_CTX_idx()));
    static_cast<TlsServer*>(BIO_get_data(SSL_get_rbio(ssl)))->rejected_.reset(leaf);
  }
  return valid;
}

bool TlsServer::available() {
  // Use dlsym rather than a call, so that the addon still loads if the functions are missing or from another library.
  const auto major = reinterpret_cast<unsigned int (*)()>(dlsym(RTLD_DEFAULT, "OPENSSL_version_major"));
  return major != nullptr && major() == OPENSSL_VERSION_MAJOR && dlsym(RTLD_DEFAULT, "SSL_CTX_new") != nullptr;
}

TlsServer::~TlsServer() {
  for (const Session& session : sessions_) SSL_free(session.ssl);
}

bool TlsServer::open(const TlsSettings& settings, std::string* reason) {
  ERR_clear_error();
  for (const auto& certificate : settings.certificates) {
    Context context = newContext(settings, certificate);
    if (context == nullptr) {
      *reason = complaint();
      return false;
    }
    contexts_.push_back(std::move(context));
  }
  char keys[ticketKeyBytes];
  if (SSL_CTX_get_tlsext_ticket_keys(contexts_.front().get(), keys, sizeof keys) != 1) {
    *reason = complaint();
    return false;
  }
  cacheScope_.assign(keys, ticketNameBytes);
  SSL_CTX_set_tlsext_servername_callback(contexts_.front().get(), chooseCertificate);
  SSL_CTX_set_tlsext_servername_arg(contexts_.front().get(), this);
  return true;
}

// Configures a context like node:tls does, except that the ticket keys have a different length.
TlsServer::Context TlsServer::newContext(const TlsSettings& settings, const TlsSettings::Certificate& certificate) {
  Context none(nullptr, SSL_CTX_free);
  Context context(SSL_CTX_new(TLS_server_method()), SSL_CTX_free);
  if (context == nullptr) return none;
  SSL_CTX* all = context.get();
  SSL_CTX_set_options(all, SSL_OP_CIPHER_SERVER_PREFERENCE | SSL_OP_NO_RENEGOTIATION | SSL_OP_NO_COMPRESSION);
  // Idle connections hold no buffers.
  SSL_CTX_set_mode(all, SSL_MODE_RELEASE_BUFFERS | SSL_MODE_NO_AUTO_CHAIN);
  SSL_CTX_set_session_cache_mode(all, SSL_SESS_CACHE_SERVER | SSL_SESS_CACHE_NO_INTERNAL);
  SSL_CTX_sess_set_new_cb(all, keepSession);
  SSL_CTX_sess_set_get_cb(all, resumeSession);
  SSL_CTX_set_session_id_context(all, sessionIds, sizeof sessionIds - 1);
  SSL_CTX_set_info_callback(all, countSteps);
  const int demand = settings.required ? SSL_VERIFY_FAIL_IF_NO_PEER_CERT : 0;
  if (settings.verify) SSL_CTX_set_verify(all, SSL_VERIFY_PEER | demand, takeValid);
  const std::string& keys = settings.ticketKeys;
  const bool taken =
      SSL_CTX_set_min_proto_version(all, settings.versionMin) == 1 &&
      SSL_CTX_set_cipher_list(all, settings.ciphers.c_str()) == 1 && useCertificate(all, certificate) &&
      useAuthorities(all, settings) &&
      (keys.empty() || SSL_CTX_set_tlsext_ticket_keys(all, const_cast<char*>(keys.data()), keys.size()) == 1);
  if (!taken) return none;
  completeChain(all);
  X509* first = SSL_CTX_get0_certificate(all);
  for (const auto& alternative : certificate.alternatives) {
    if (!useCertificate(all, alternative)) return none;
    completeChain(all);
  }
  // chooseCertificate compares host names with the current certificate.
  SSL_CTX_select_current_cert(all, first);
  return context;
}

int TlsServer::chooseCertificate(SSL* ssl, int*, void* server) {
  const char* name = SSL_get_servername(ssl, TLSEXT_NAMETYPE_host_name);
  if (name == nullptr) return SSL_TLSEXT_ERR_NOACK;
  for (const Context& context : static_cast<TlsServer*>(server)->contexts_) {
    if (X509_check_host(SSL_CTX_get0_certificate(context.get()), name, 0, 0, nullptr) != 1) continue;
    SSL_set_SSL_CTX(ssl, context.get());
    return SSL_TLSEXT_ERR_OK;
  }
  return SSL_TLSEXT_ERR_OK;
}

BIO_METHOD* TlsServer::streams() {
  static BIO_METHOD* const method = [] {
    BIO_METHOD* made = BIO_meth_new(BIO_get_new_index() | BIO_TYPE_SOURCE_SINK, "akasa");
    BIO_meth_set_read(made, readInput);
    BIO_meth_set_write(made, writeSealed);
    BIO_meth_set_ctrl(made, control);
    return made;
  }();
  return method;
}

void TlsServer::countSteps(const SSL* ssl, int where, int) {
  if ((where & SSL_CB_LOOP) != 0) static_cast<TlsServer*>(BIO_get_data(SSL_get_rbio(ssl)))->steps_++;
}

int TlsServer::keepSession(SSL* ssl, SSL_SESSION* session) {
  const auto* server = static_cast<TlsServer*>(BIO_get_data(SSL_get_rbio(ssl)));
  // TLS 1.3 resumes only with tickets.
  if (SSL_version(ssl) < TLS1_3_VERSION) cacheSession(server->cacheScope_, session);
  // No reference to the session is kept.
  return 0;
}

SSL_SESSION* TlsServer::resumeSession(SSL* ssl, const unsigned char* id, int length, int* copy) {
  const auto* server = static_cast<TlsServer*>(BIO_get_data(SSL_get_rbio(ssl)));
  *copy = 0;
  return findSession(server->cacheScope_, id, static_cast<size_t>(length));
}

int TlsServer::readInput(BIO* bio, char* bytes, int length) {
  auto* server = static_cast<TlsServer*>(BIO_get_data(bio));
  BIO_clear_retry_flags(bio);
  const size_t count = server->steps_ > stepsMax ? 0 : std::min(static_cast<size_t>(length), server->inputLeft_);
  if (count == 0) {
    BIO_set_retry_read(bio);
    return -1;
  }
  memcpy(bytes, server->input_, count);
  server->input_ += count;
  server->inputLeft_ -= count;
  return static_cast<int>(count);
}

int TlsServer::writeSealed(BIO* bio, const char* bytes, int length) {
  auto* server = static_cast<TlsServer*>(BIO_get_data(bio));
  BIO_clear_retry_flags(bio);
  const size_t count = std::min(static_cast<size_t>(length), server->buffers_.sealedSize - server->sealed_);
  if (count == 0) {
    BIO_set_retry_write(bio);
    return -1;
  }
  memcpy(server->buffers_.sealed + server->sealed_, bytes, count);
  server->sealed_ += count;
  return static_cast<int>(count);
}

long TlsServer::control(BIO*, int command, long, void*) { return command == BIO_CTRL_FLUSH ? 1 : 0; }

int TlsServer::add() {
  SSL* ssl = SSL_new(contexts_.front().get());
  BIO* bio = ssl == nullptr ? nullptr : BIO_new(streams());
  if (bio == nullptr) {
    SSL_free(ssl);
    return -1;
  }
  BIO_set_data(bio, this);
  BIO_set_init(bio, 1);
  SSL_set_bio(ssl, bio, bio);
  SSL_set_accept_state(ssl);
  if (free_.empty()) {
    free_.push_back(static_cast<int>(sessions_.size()));
    sessions_.emplace_back();
  }
  const int number = free_.back();
  free_.pop_back();
  sessions_[static_cast<size_t>(number)].ssl = ssl;
  return number;
}

bool TlsServer::valid(int session) const {
  if (session < 0 || static_cast<size_t>(session) >= sessions_.size()) return false;
  return handshake(session) != nullptr;
}

void TlsServer::remove(int session) {
  Session& known = sessions_[static_cast<size_t>(session)];
  SSL_free(known.ssl);
  known = Session{};
  free_.push_back(session);
}

void TlsServer::begin(const uint8_t* bytes, size_t length) {
  // Clear stale errors, which would be attributed to this call.
  if (ERR_peek_error() != 0) ERR_clear_error();
  input_ = bytes;
  inputLeft_ = length;
  inputLength_ = length;
  plain_ = 0;
  sealed_ = 0;
  steps_ = 0;
}

TlsOutcome TlsServer::finish(int32_t flags) {
  TlsOutcome outcome;
  outcome.flags = flags;
  outcome.consumed = inputLength_ - inputLeft_;
  outcome.plain = plain_;
  outcome.sealed = sealed_;
  return outcome;
}

int32_t TlsServer::explain(SSL* ssl, int answer) {
  switch (SSL_get_error(ssl, answer)) {
    case SSL_ERROR_NONE:
      return 0;
    case SSL_ERROR_WANT_READ:
      if (steps_ <= stepsMax) return 0;
      reason_ = "too many handshake messages";
      return TlsOutcome::failed;
    case SSL_ERROR_WANT_WRITE:
      return TlsOutcome::again;
    case SSL_ERROR_ZERO_RETURN:
      return TlsOutcome::ended;
    default:
      return explainError(ssl);
  }
}

int32_t TlsServer::explainError(SSL* ssl) {
  const int error = ERR_GET_REASON(ERR_peek_error());
  reason_ = complaint();
  // RFC 5246 section 7.2.2: a session is not resumed after a fatal alert.
  if (const SSL_SESSION* session = SSL_get_session(ssl)) forgetSession(cacheScope_, session);
  if (error == SSL_R_PEER_DID_NOT_RETURN_A_CERTIFICATE) {
    reason_ = "the client sent no certificate";
    return TlsOutcome::failed | TlsOutcome::uncertified;
  }
  if (error != SSL_R_CERTIFICATE_VERIFY_FAILED) return TlsOutcome::failed;
  reason_ = X509_verify_cert_error_string(SSL_get_verify_result(ssl));
  return TlsOutcome::failed | TlsOutcome::uncertified;
}

TlsOutcome TlsServer::shakeHands(Session* session) {
  rejected_.reset();
  const int answer = SSL_do_handshake(session->ssl);
  if (answer != 1) return finish(explain(session->ssl, answer));
  session->secured = true;
  // Return before reading further input, because the owner has not been notified of the client yet.
  return finish(TlsOutcome::secured | TlsOutcome::again);
}

TlsOutcome TlsServer::receive(int session, const uint8_t* bytes, size_t length) {
  begin(bytes, length);
  Session& known = sessions_[static_cast<size_t>(session)];
  if (!known.secured) return shakeHands(&known);
  SSL* ssl = known.ssl;
  while (plain_ < buffers_.plainSize) {
    size_t count = 0;
    const int answer = SSL_read_ex(ssl, buffers_.plain + plain_, buffers_.plainSize - plain_, &count);
    if (answer != 1) return finish(explain(ssl, answer));
    plain_ += count;
    // Avoid a call that would find nothing.
    if (inputLeft_ == 0 && SSL_has_pending(ssl) == 0) return finish(0);
  }
  return finish(TlsOutcome::again);
}

TlsOutcome TlsServer::write(int session, const uint8_t* bytes, size_t length) {
  begin(nullptr, 0);
  SSL* ssl = handshake(session);
  int answer = 1;
  for (size_t at = 0, record = 0; at < length && answer == 1; record++) {
    const size_t size = std::min(static_cast<size_t>(buffers_.recordSizes[record]), length - at);
    // Keep OpenSSL's buffer until the last record, instead of allocating it for each.
    const bool isLast = at + size == length;
    if (record == 0 && !isLast) SSL_clear_mode(ssl, SSL_MODE_RELEASE_BUFFERS);
    if (record > 0 && isLast) SSL_set_mode(ssl, SSL_MODE_RELEASE_BUFFERS);
    size_t count = 0;
    answer = SSL_write_ex(ssl, bytes + at, size, &count);
    at += size;
  }
  if (answer == 1) return finish(0);
  // OpenSSL cannot write in the middle of a client's handshake message. Fail, or the output would have a gap.
  if (explain(ssl, answer) != TlsOutcome::failed) reason_ = "incomplete handshake message";
  return finish(TlsOutcome::failed);
}

TlsOutcome TlsServer::end(int session) {
  begin(nullptr, 0);
  SSL_shutdown(handshake(session));
  ERR_clear_error();
  return finish(0);
}

}  // namespace akasa
