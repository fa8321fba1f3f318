#include "akasa.h"

// The rule. Called once for each message. Rejects payloads that are not JSON objects.
void on_message(const akasa_message *message, akasa_result *result) {
  if (message->retain && message->payload.size == 0) return; // Clears a retained message.
  if (message->payload.size == 0 || message->payload.bytes[0] != '{') {
    result->kind = AKASA_REFUSED;
    result->reason_code = 0x99; // Payload format invalid
  }
}
