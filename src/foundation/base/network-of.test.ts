import assert from "node:assert/strict";
import { test } from "node:test";
import { networkOf } from "./network-of.ts";

for (const [address, network] of [
  ["192.0.2.7", "192.0.2.7"],
  ["unix", "unix"],
  ["2001:db8::5", "2001:db8:0:0::/64"],
  ["2001:db8:0:0:1:2:3:4", "2001:db8:0:0::/64"],
  ["2001:0DB8:0:1::", "2001:db8:0:1::/64"],
  ["::1", "0:0:0:0::/64"],
] as const) {
  test(`${address} counts as ${network}`, () => assert.equal(networkOf(address), network));
}
