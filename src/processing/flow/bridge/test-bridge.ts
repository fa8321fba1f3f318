import type { Clock } from "../../../foundation/base/mod.ts";
import { Dialer } from "./dialer.ts";
import { sessionOptions } from "./mqtt-link.ts";
import type { MqttSettings } from "./mqtt-settings.ts";

/**
 * Tests the settings of a bridge that is not running. The remote session is resumed, and its messages are not
 * acknowledged. The connection has no will.
 */
export async function testBridge(settings: MqttSettings, clock: Clock, signal: AbortSignal): Promise<void> {
  const { link } = await new Dialer(clock).dial({
    settings,
    signal,
    onUnanswered: () => {},
    attempt: () => ({
      options: { ...sessionOptions(settings), clientId: settings.remote_client_id ?? "" },
      prepare: (client) => {
        // The library would acknowledge QoS 2 messages without asking.
        client.on("packetreceive", (packet) => void (packet.cmd === "publish" && (packet.qos = 0)));
      },
    }),
  });
  link.close();
  await link.lost;
}
