#include "tls-binding.h"

#include <memory>

#include "js-values.h"
#include "tls-server.h"

namespace akasa {
namespace {

constexpr size_t argumentsMax = 4;

struct Binding {
  std::unique_ptr<TlsServer> server;
  // Result of the last call: flags, consumed, plain, sealed.
  int32_t* outcome = nullptr;
  // Keeps the shared buffers from being garbage-collected.
  napi_ref memory = nullptr;
};

struct Call {
  napi_env env;
  napi_value self = nullptr;
  napi_value arguments[argumentsMax] = {};
  Binding* binding = nullptr;
  int session = -1;

  Call(napi_env environment, napi_callback_info info) : env(environment) {
    size_t count = argumentsMax;
    void* data = nullptr;
    napi_get_cb_info(env, info, &count, arguments, &self, &data);
    if (data == nullptr) napi_unwrap(env, self, &data);
    binding = static_cast<Binding*>(data);
    if (binding != nullptr) session = js::number(env, arguments[0]);
  }
  bool valid() const { return binding != nullptr && binding->server->valid(session); }
  napi_value report(const TlsOutcome& outcome) const {
    binding->outcome[0] = outcome.flags;
    binding->outcome[1] = static_cast<int32_t>(outcome.consumed);
    binding->outcome[2] = static_cast<int32_t>(outcome.plain);
    binding->outcome[3] = static_cast<int32_t>(outcome.sealed);
    return nullptr;
  }
  // Returns bytes[start..end) from the second to fourth arguments, or an empty range if it is out of bounds.
  js::Bytes range() const {
    const js::Bytes bytes = js::bytes(env, arguments[1]);
    const int32_t start = js::number(env, arguments[2]);
    const int32_t end = js::number(env, arguments[3]);
    if (start < 0 || end < start || static_cast<size_t>(end) > bytes.length) return {};
    return {bytes.data + start, static_cast<size_t>(end - start)};
  }
};

template <TlsOutcome (TlsServer::*method)(int, const uint8_t*, size_t)>
napi_value pass(napi_env env, napi_callback_info info) {
  const Call call(env, info);
  if (!call.valid()) return nullptr;
  const js::Bytes bytes = call.range();
  return call.report((call.binding->server.get()->*method)(call.session, bytes.data, bytes.length));
}

napi_value end(napi_env env, napi_callback_info info) {
  const Call call(env, info);
  return call.valid() ? call.report(call.binding->server->end(call.session)) : nullptr;
}

napi_value add(napi_env env, napi_callback_info info) {
  const Call call(env, info);
  return js::fromNumber(env, call.binding == nullptr ? -1 : call.binding->server->add());
}

napi_value remove(napi_env env, napi_callback_info info) {
  const Call call(env, info);
  if (call.valid()) call.binding->server->remove(call.session);
  return nullptr;
}

napi_value reason(napi_env env, napi_callback_info info) {
  const Call call(env, info);
  return js::fromText(env, call.binding == nullptr ? "" : call.binding->server->reason());
}

napi_value textOrNull(napi_env env, const char* text) {
  if (text != nullptr) return js::fromText(env, text);
  napi_value result = nullptr;
  napi_get_null(env, &result);
  return result;
}

// The certificate in DER, or null.
napi_value derOf(napi_env env, const X509* certificate) {
  const int length = certificate == nullptr ? -1 : i2d_X509(certificate, nullptr);
  if (length < 0) return textOrNull(env, nullptr);
  void* data = nullptr;
  napi_value result = nullptr;
  if (napi_create_buffer(env, static_cast<size_t>(length), &data, &result) != napi_ok) return nullptr;
  auto* bytes = static_cast<unsigned char*>(data);
  i2d_X509(certificate, &bytes);
  return result;
}

napi_value rejected(napi_env env, napi_callback_info info) {
  const Call call(env, info);
  return derOf(env, call.binding == nullptr ? nullptr : call.binding->server->rejected());
}

// The CAs above the client's certificate, in DER.
napi_value chainOf(napi_env env, const SSL* ssl) {
  napi_value result = nullptr;
  napi_create_array(env, &result);
  const STACK_OF(X509)* chain = SSL_get0_verified_chain(ssl);
  for (int index = 1; chain != nullptr && index < sk_X509_num(chain); index++) {
    napi_set_element(env, result, static_cast<uint32_t>(index - 1), derOf(env, sk_X509_value(chain, index)));
  }
  return result;
}

napi_value describe(napi_env env, napi_callback_info info) {
  const Call call(env, info);
  SSL* ssl = call.valid() ? call.binding->server->handshake(call.session) : nullptr;
  if (ssl == nullptr) return nullptr;
  const long verified = SSL_get_verify_result(ssl);
  napi_value result = nullptr;
  napi_create_object(env, &result);
  napi_set_named_property(env, result, "version", textOrNull(env, SSL_get_version(ssl)));
  napi_set_named_property(env, result, "serverName", textOrNull(env, SSL_get_servername(ssl, TLSEXT_NAMETYPE_host_name)));
  napi_set_named_property(env, result, "certificate", derOf(env, SSL_get0_peer_certificate(ssl)));
  napi_set_named_property(env, result, "chain", chainOf(env, ssl));
  napi_set_named_property(env, result, "complaint",
                          textOrNull(env, verified == X509_V_OK ? nullptr : X509_verify_cert_error_string(verified)));
  return result;
}

std::vector<TlsSettings::Certificate> certificatesOf(napi_env env, napi_value list) {
  std::vector<TlsSettings::Certificate> certificates;
  uint32_t count = 0;
  napi_get_array_length(env, list, &count);
  for (uint32_t index = 0; index < count; index++) {
    napi_value one = nullptr;
    napi_get_element(env, list, index, &one);
    certificates.push_back({js::text(env, js::property(env, one, "pem")), js::text(env, js::property(env, one, "key")),
                            certificatesOf(env, js::property(env, one, "alternatives"))});
  }
  return certificates;
}

TlsSettings settingsOf(napi_env env, napi_value options) {
  const auto text = [&](napi_value object, const char* name) { return js::text(env, js::property(env, object, name)); };
  TlsSettings settings;
  settings.certificates = certificatesOf(env, js::property(env, options, "certificates"));
  settings.authorities = text(options, "authorities");
  settings.revocations = text(options, "revocations");
  settings.ciphers = text(options, "ciphers");
  settings.versionMin = text(options, "versionMin") == "TLSv1.3" ? TLS1_3_VERSION : TLS1_2_VERSION;
  settings.verify = js::boolean(env, js::property(env, options, "verify"));
  settings.required = js::boolean(env, js::property(env, options, "required"));
  const js::Bytes keys = js::bytes(env, js::property(env, options, "ticketKeys"));
  if (keys.data != nullptr) settings.ticketKeys.assign(reinterpret_cast<char*>(keys.data), keys.length);
  return settings;
}

void finalize(napi_env env, void* data, void*) {
  auto* binding = static_cast<Binding*>(data);
  napi_delete_reference(env, binding->memory);
  delete binding;
}

napi_value construct(napi_env env, napi_callback_info info) {
  size_t count = 2;
  napi_value arguments[2] = {}, self = nullptr;
  napi_get_cb_info(env, info, &count, arguments, &self, nullptr);
  const auto [settings, memory] = arguments;
  const js::Bytes plain = js::bytes(env, js::property(env, memory, "plain"));
  const js::Bytes sealed = js::bytes(env, js::property(env, memory, "sealed"));
  const int32_t* sizes = js::numbers(env, js::property(env, memory, "recordSizes"));
  auto server = std::make_unique<TlsServer>(TlsBuffers{plain.data, plain.length, sealed.data, sealed.length, sizes});
  std::string reason;
  if (!server->open(settingsOf(env, settings), &reason)) {
    napi_throw_error(env, nullptr, reason.c_str());
    return nullptr;
  }
  auto* binding = new Binding;
  binding->server = std::move(server);
  binding->outcome = js::numbers(env, js::property(env, memory, "outcome"));
  napi_create_reference(env, memory, 1, &binding->memory);
  napi_wrap(env, self, binding, finalize, nullptr, nullptr);
  // Bind the two per-message methods, because unwrapping would cost more than the rest of the call.
  const auto bind = [&](const char* name, napi_callback callback) {
    napi_value bound = nullptr;
    napi_create_function(env, name, NAPI_AUTO_LENGTH, callback, binding, &bound);
    napi_set_named_property(env, self, name, bound);
  };
  bind("receive", pass<&TlsServer::receive>);
  bind("write", pass<&TlsServer::write>);
  return self;
}

napi_property_descriptor method(const char* name, napi_callback callback) {
  return {name, nullptr, callback, nullptr, nullptr, nullptr, napi_default_method, nullptr};
}

}  // namespace

void exportTls(napi_env env, napi_value exports) {
  if (!TlsServer::available()) return;
  const napi_property_descriptor methods[] = {
      method("add", add), method("remove", remove), method("end", end), method("describe", describe),
      method("reason", reason), method("rejected", rejected),
  };
  napi_value type = nullptr;
  napi_define_class(env, "TlsServer", NAPI_AUTO_LENGTH, construct, nullptr, sizeof methods / sizeof *methods, methods,
                    &type);
  napi_set_named_property(env, exports, "TlsServer", type);
}

}  // namespace akasa
