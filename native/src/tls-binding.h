// The JavaScript class `TlsServer`. Its types are in src/network/transport/native-addon.ts.
#pragma once

#include <node_api.h>

namespace akasa {

// Exports the class if this Node.js has a compatible OpenSSL.
void exportTls(napi_env env, napi_value exports);

}  // namespace akasa
