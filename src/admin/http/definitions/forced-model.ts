// Each thread that runs a model compares a new file with the active version, so a forced upload is announced to all.
import { subtle } from "node:crypto";
import { type TBoolean, type TOptional, Type } from "typebox";
import type { Broker } from "../../../server/broker/mod.ts";

/** The query parameter of an upload. */
export const forceParameter: TOptional<TBoolean> = Type.Optional(
  Type.Boolean({ description: "Accept a model with other inputs or outputs than the active model." }),
);

/** Runs an upload, during which `model` need not fit the version that it replaces. */
export async function withForcedModel(broker: Broker, model: Uint8Array, upload: () => Promise<void>): Promise<void> {
  const digest = Buffer.from(await subtle.digest("SHA-256", model as Uint8Array<ArrayBuffer>)).toString("hex");
  await broker.call("forceModel", { digest, phase: "begin" });
  try {
    await upload();
  } finally {
    await broker.call("forceModel", { digest, phase: "end" });
  }
}
