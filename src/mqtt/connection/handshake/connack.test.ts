import assert from "node:assert/strict";
import { describe, it } from "node:test";
import type { ClientLimits } from "../../../security/authentication/mod.ts";
import { accept, type Hooks, refuse } from "../../hooks/mod.ts";
import { type ConnackPacket, ReasonCode } from "../../../foundation/protocol/mod.ts";
import { MemoryBroker } from "../../../../test/fixtures/shard/memory-broker.ts";

type Settings = ConstructorParameters<typeof MemoryBroker>[0];

async function connackOf(settings: Settings, hooks: Hooks = {}, clientId = "c"): Promise<ConnackPacket> {
  await using broker = new MemoryBroker(settings, { hooks });
  const client = broker.stream();
  client.connect(clientId, { keepAlive: 60 });
  await broker.settled();
  const [connack] = client.take();
  assert.ok(connack?.type === "connack", "no CONNACK");
  return connack;
}

function withLimits(limits: ClientLimits): Hooks {
  return { authenticate: () => accept({ limits }) };
}

it("the numbers in the default CONNACK stay positive for a client that reads them as signed", async () => {
  const { receiveMaximum, topicAliasMaximum, maximumPacketSize, ...others } = (await connackOf({})).properties;
  for (const value of [receiveMaximum, topicAliasMaximum]) assert.ok(Number(value) < 2 ** 15, String(value));
  assert.ok(Number(maximumPacketSize) < 2 ** 31);
  assert.deepEqual(others, {});
});

describe("Maximum Packet Size in CONNACK", () => {
  for (const [limit, announced] of [
    [268_435_455, 268_435_455],
    [268_435_456, 268_435_455],
    [268_435_459, 268_435_455],
    [268_435_460, undefined],
    [4_294_967_295, undefined],
  ] as const) {
    it(`is ${announced ?? "omitted"} for a limit of ${limit}, from the configuration or from authentication`, async () => {
      const configured = await connackOf({ max_packet_size_server: limit });
      const granted = await connackOf({}, withLimits({ packetSizeMax: limit }));
      assert.equal(configured.properties.maximumPacketSize, announced);
      assert.equal(granted.properties.maximumPacketSize, announced);
    });
  }
});

describe("limits from authentication that CONNACK cannot carry", () => {
  const settings = { max_packet_size_server: 5000, max_inflight_server: 7 };
  for (const [limit, expected] of [
    [0, [5000, 7]],
    [-1, [5000, 7]],
    [0.5, [5000, 7]],
    [Number.NaN, [5000, 7]],
    [100.5, [100, 100]],
    [2 ** 40, [undefined, undefined]],
    [Infinity, [undefined, undefined]],
  ] as const) {
    it(`are replaced by valid values: ${limit}`, async () => {
      const { properties } = await connackOf(settings, withLimits({ packetSizeMax: limit, inflightMax: limit }));
      assert.deepEqual([properties.maximumPacketSize, properties.receiveMaximum], expected);
    });
  }
});

describe("values from hooks that CONNACK cannot carry", () => {
  for (const [seconds, expected] of [
    [-1, [undefined, undefined]],
    [Number.NaN, [undefined, undefined]],
    [0.5, [1, 1]],
    [Infinity, [65_535, 2_592_000]],
  ] as const) {
    it(`a Keep Alive and Session Expiry Interval of ${seconds} are replaced by valid values`, async () => {
      const { properties } = await connackOf(
        {},
        {
          beforeConnect: (attempt) =>
            void Object.assign(attempt, { keepAlive: seconds, sessionExpirySeconds: seconds }),
        },
      );
      assert.deepEqual([properties.serverKeepAlive, properties.sessionExpiryInterval], expected);
    });
  }

  it("an assigned client identifier with U+0000 is refused", async () => {
    const connack = await connackOf({}, { beforeConnect: (attempt) => void (attempt.clientId = "a\0b") }, "");
    assert.equal(connack.reasonCode, ReasonCode.clientIdentifierNotValid);
  });

  it("a Reason String with U+0000 or more than 65,535 bytes is omitted", async () => {
    for (const reason of ["a\0b", "ä".repeat(40_000)]) {
      const { reasonCode, properties } = await connackOf(
        {},
        { beforeConnect: () => refuse(ReasonCode.banned, reason) },
      );
      assert.deepEqual([reasonCode, properties.reasonString], [ReasonCode.banned, undefined]);
    }
  });
});
