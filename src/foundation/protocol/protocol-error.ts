import type { ReasonCode } from "./reason-code.ts";

/**
 * A protocol violation or forbidden request by a peer, with the reason code, the violated rule and a Reason String.
 * `connection/` catches it in one place, responds and closes the connection. It has no stack trace, because peers can
 * trigger it at will and capturing a stack costs more than handling the packet.
 */
export class ProtocolError extends Error {
  override readonly name = "ProtocolError";
  readonly reasonCode: ReasonCode;
  /** The number of the normative statement, e.g. `MQTT-3.3.1-4`, or a section such as `3.1.2.11`. */
  readonly rule: string;

  constructor(reasonCode: ReasonCode, rule: string, message: string) {
    const limit = Error.stackTraceLimit;
    Error.stackTraceLimit = 0;
    super(message);
    Error.stackTraceLimit = limit;
    this.reasonCode = reasonCode;
    this.rule = rule;
  }
}
