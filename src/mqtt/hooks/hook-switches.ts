import type { HookPointName } from "./hook-point.ts";

/** A configuration key from the Rust version of Akasa that enables a group of hooks. */
export type HookSwitch =
  | "enable_before_connect"
  | "enable_after_connect"
  | "enable_after_disconnect"
  | "enable_publish"
  | "enable_subscribe"
  | "enable_unsubscribe";

/** The hook points that each key under `hook` controls. */
export const hookSwitches: Readonly<Record<HookSwitch, readonly HookPointName[]>> = {
  enable_before_connect: ["beforeConnect", "authenticate"],
  enable_after_connect: ["afterConnect"],
  enable_after_disconnect: ["disconnected"],
  enable_publish: ["authorizePublish", "beforePublish", "afterPublish"],
  enable_subscribe: ["authorizeSubscribe", "beforeSubscribe", "afterSubscribe"],
  enable_unsubscribe: ["beforeUnsubscribe", "afterUnsubscribe"],
};
