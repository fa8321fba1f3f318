import assert from "node:assert/strict";
import { EventEmitter } from "node:events";
import { describe, it } from "node:test";

import { BrokerSignals } from "./broker-signals.ts";

class FakeProcess extends EventEmitter {
  readonly exits: number[] = [];
  platform: NodeJS.Platform = "linux";
  seconds = 100;

  uptime(): number {
    return this.seconds;
  }

  exit(code: number): void {
    this.exits.push(code);
  }
}

describe("the signal to stop", () => {
  for (const name of ["SIGTERM", "SIGINT"]) {
    it(`is ${name}, and does not terminate the process`, async () => {
      const source = new FakeProcess();
      const { stop } = new BrokerSignals(source);
      source.emit(name);
      assert.equal(await stop, name);
      assert.deepEqual(source.exits, []);
    });
  }

  it("ends the process with an error when it comes a second time", async () => {
    const source = new FakeProcess();
    const { stop } = new BrokerSignals(source);
    source.emit("SIGTERM");
    source.seconds++;
    source.emit("SIGINT");
    await stop;
    assert.deepEqual(source.exits, [1]);
  });

  it("counts once when npm passes on what the terminal has sent, too", async () => {
    const source = new FakeProcess();
    const { stop } = new BrokerSignals(source);
    source.emit("SIGINT");
    source.seconds += 0.1;
    source.emit("SIGINT");
    assert.equal(await stop, "SIGINT");
    assert.deepEqual(source.exits, []);
  });
});

describe("a signal that asks a broker for something", () => {
  it("waits until the broker has started, and is then done once", () => {
    const source = new FakeProcess();
    const signals = new BrokerSignals(source);
    source.emit("SIGHUP");
    source.emit("SIGHUP");
    source.emit("SIGUSR2");
    const done: string[] = [];
    signals.serve((signal) => void done.push(signal));
    assert.deepEqual(done, ["SIGHUP", "SIGUSR2"]);
    source.emit("SIGHUP");
    assert.deepEqual(done, ["SIGHUP", "SIGUSR2", "SIGHUP"]);
  });
});

describe("on Windows", () => {
  const windows = (): FakeProcess => Object.assign(new FakeProcess(), { platform: "win32" });

  for (const [what, name] of [
    ["closing the console", "SIGHUP"],
    ["Ctrl-Break", "SIGBREAK"],
  ] as const) {
    it(`${what} stops the broker without reloading it`, async () => {
      const source = windows();
      const signals = new BrokerSignals(source);
      signals.serve((signal) => assert.fail(`${signal} was handled as a request`));
      assert.ok(source.emit(name));
      assert.equal(await signals.stop, name);
    });
  }

  it("closing the console does not interrupt a shutdown", async () => {
    const source = windows();
    const { stop } = new BrokerSignals(source);
    source.emit("SIGINT");
    source.seconds++;
    source.emit("SIGHUP");
    assert.deepEqual([await stop, source.exits], ["SIGINT", []]);
  });
});
