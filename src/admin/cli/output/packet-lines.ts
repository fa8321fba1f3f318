import type { MqttClient, Packet } from "mqtt";

import { safeText } from "../safe-text.ts";

/** Logs every packet that the client sends or receives, in the format of mosquitto's commands. */
export function logPackets(client: MqttClient, log: (line: string) => void): void {
  const { clientId } = client.options;
  client.on("packetsend", (packet) => log(`Client ${clientId} sending ${described(packet)}`));
  client.on("packetreceive", (packet) => log(`Client ${clientId} received ${described(packet)}`));
}

function described(packet: Packet): string {
  const name = packet.cmd.toUpperCase();
  const details: string[] = [];
  if (packet.cmd === "publish") {
    const { dup, qos, retain, topic, payload } = packet;
    details.push(`d${dup ? 1 : 0}`, `q${qos}`, `r${retain ? 1 : 0}`, `m${packet.messageId ?? 0}`);
    details.push(`'${safeText(topic)}'`, `${Buffer.byteLength(payload)} bytes`);
  } else if (packet.messageId !== undefined) details.push(`m${packet.messageId}`);
  if (packet.cmd === "subscribe") {
    for (const { topic, qos } of packet.subscriptions) details.push(`'${safeText(topic)}' q${qos}`);
  }
  if (packet.cmd === "unsubscribe") details.push(...packet.unsubscriptions.map((topic) => `'${safeText(topic)}'`));
  const code = "reasonCode" in packet ? packet.reasonCode : "returnCode" in packet ? packet.returnCode : undefined;
  if (typeof code === "number") details.push(`code 0x${code.toString(16).padStart(2, "0")}`);
  return details.length === 0 ? name : `${name} (${details.join(", ")})`;
}
