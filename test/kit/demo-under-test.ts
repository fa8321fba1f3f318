import { type Demo, type DemoOptions, startDemo } from "../../demo/mod.ts";
import { shardsUnderTest } from "./shards-under-test.ts";

/** Starts the small demo on free ports, with the number of shards that the test run asks for. */
export function startTestDemo(options: DemoOptions = {}): Promise<Demo> {
  return startDemo({ scale: "small", ...options, settings: { shards: shardsUnderTest(), ...options.settings } });
}
