// Unmasks client WebSocket frames (RFC 6455 section 5.3). This is the fast path for the common case;
// src/network/listener/frame-reader.ts implements the rest of the protocol.
#pragma once

#include <cstddef>
#include <cstdint>

#include <node_api.h>

namespace akasa {

// Unmasks bytes into `to`, which must not be after `from`. The mask is big-endian.
void unmask(uint8_t* to, const uint8_t* from, size_t size, uint32_t mask);

struct Frames {
  // Start of the unread frames.
  size_t at;
  size_t end;
  // Output offset for the payloads; not greater than `at`.
  size_t to;
};

// Concatenates the payloads of unfragmented binary frames. Stops at a frame that is of another kind, larger than
// `payloadMax` or incomplete.
void readFrames(uint8_t* bytes, Frames* frames, size_t payloadMax);

// Exports both functions, as FrameCalls in src/network/transport/native-addon.ts.
void exportFrames(napi_env env, napi_value exports);

}  // namespace akasa
