import type { ApiSchemas } from "../../../src/admin/http/api-types.ts";
import { call, inTenant, nameInPath } from "../../api/client.ts";
import { failureOf } from "../../api/request.ts";
import { toast } from "../../ui/toast.tsx";
import type { Message } from "./message-content.ts";
import { bytesOf } from "./payload.ts";
import { saveFile } from "../../ui/save-file.ts";
import { texts } from "./texts.ts";

/** Saves the bytes that the explorer has. The name of the file shows if they are only the beginning. */
export function downloadRecorded(message: Message): void {
  saveFile(message.truncated ? "payload.truncated.bin" : "payload.bin", bytesOf(message));
}

/** Saves the whole payload of a topic's retained message, unless another message has replaced it. */
export async function downloadRetained(message: Message, topic: string, tenant: string | null): Promise<void> {
  try {
    const stored = await call<ApiSchemas["WaitingMessage"]>(inTenant(`retained/${nameInPath(topic)}`, tenant));
    const whole = bytesOf(stored);
    const isSame = whole.length === message.payloadBytes && bytesOf(message).every((byte, at) => byte === whole[at]);
    if (isSame) saveFile("payload.bin", whole);
    else toast(texts().retainedReplaced, "warning");
  } catch (error) {
    toast(failureOf(error).text, "danger");
  }
}
