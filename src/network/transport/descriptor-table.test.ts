import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { test } from "node:test";
import { nativeSkipReason } from "../../../test/contract/transport/native-wire.ts";
import { preallocateDescriptors } from "./descriptor-table.ts";

const module = new URL("descriptor-table.ts", import.meta.url).href;

/** Descriptors that the kernel has room for in a new process that did `what`. */
function roomAfter(what: string): number {
  const look = `/FDSize:\\s+(\\d+)/.exec(readFileSync("/proc/self/status", "utf8"))[1]`;
  const program = `import { readFileSync } from "node:fs";\n${what}\nprocess.stdout.write(${look});`;
  return Number(
    execFileSync(process.execPath, ["--input-type=module-typescript", "-e", program], { encoding: "utf8" }),
  );
}

test(
  "the descriptor table is preallocated for a connection burst",
  { skip: nativeSkipReason("epoll") ?? false },
  () => {
    assert.ok(roomAfter("") < 4096);
    assert.ok(
      roomAfter(`import { preallocateDescriptors } from ${JSON.stringify(module)};
    preallocateDescriptors(4096);`) >= 4096,
    );
  },
);

test("more descriptors than the process may have are no error, and neither is an addon that is not there", () => {
  preallocateDescriptors(Infinity);
  preallocateDescriptors(4096, () => ({ addon: null, reason: "not built" }));
});
