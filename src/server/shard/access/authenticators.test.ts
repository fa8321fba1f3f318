import assert from "node:assert/strict";
import { test } from "node:test";

import { AuthenticationCounters, type AuthenticationRequest } from "../../../security/authentication/mod.ts";
import { type Peer, silentLogger, systemClock } from "../../../foundation/base/mod.ts";
import { clientListeners, createConfig } from "../../../foundation/config/mod.ts";
import { Authenticators } from "./authenticators.ts";

const peer: Peer = { address: "127.0.0.1", port: 1, proxy: null, tls: null, certificate: null, identity: null };
const request: AuthenticationRequest = {
  clientId: "c",
  userName: "lamp",
  password: Buffer.from("any"),
  peer,
  listener: "",
};

test("a listener admits all clients through an authenticator that it names, and no other listener does", async () => {
  const config = createConfig({
    listeners: { mqtt: [{ addr: "127.0.0.1:1", authenticators: ["anyone"] }, { addr: "127.0.0.1:2" }] },
    auth: { enable: true },
    authenticators: [{ anyone: {} }],
  });
  const services = { clock: systemClock, logger: silentLogger, counters: new AuthenticationCounters() };
  const authenticators = await Authenticators.open(config, services);
  const verdicts = clientListeners(config.listeners).map((listener) =>
    authenticators.chain(listener).authenticate(request),
  );
  assert.deepEqual(
    (await Promise.all(verdicts)).map(({ kind }) => kind),
    ["accepted", "refused"],
  );
  authenticators.close();
});
