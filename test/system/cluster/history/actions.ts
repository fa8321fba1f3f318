// The actions of clients, each with the promise that the cluster makes by confirming it. No action knows the fault.
import assert from "node:assert/strict";
import type { IClientOptions } from "mqtt";
import { cleanSession } from "./clients.ts";
import { Refusal, type Scene } from "./scene.ts";

/** Runs after the cluster has recovered, and throws if the promise is broken. */
export type Check = () => Promise<void>;

/** Connects its clients, waits for its cue, and acts. @throws Refusal if the cluster has promised nothing */
export type Action = (scene: Scene) => Promise<Check>;

/** For actions whose effects the history checks in every round. */
const checkedByHistory: Check = () => Promise.resolve();

function subscribes(prefix: string): Action {
  return async (scene) => {
    const [device, publisher] = [await scene.connect(scene.here), await scene.connectOther(scene.there)];
    await scene.cue();
    await scene.subscribe(device, prefix + scene.topic);
    await scene.publish(publisher, "after SUBACK");
    return () => scene.receives("after SUBACK");
  };
}

function replacesRetained(text: string): Action {
  return async (scene) => {
    const [first, second] = [await scene.connectOther(scene.here), await scene.connectOther(scene.there)];
    await scene.cue();
    await scene.publish(first, "first", { retain: true });
    await scene.publish(second, text, { retain: true });
    return () => scene.isRetained(text);
  };
}

function withWill({ topic }: Scene): IClientOptions {
  return { will: { topic, payload: Buffer.from("offline"), qos: 1, retain: true } };
}

async function isUnsubscribed(scene: Scene): Promise<void> {
  await scene.probe("unwanted");
  assert.ok(!scene.received.includes("unwanted"), "a subscription that has ended delivers a message");
}

/** All actions, by name. */
export const actions: Readonly<Record<string, Action>> = {
  subscribe: subscribes(""),
  "join-group": subscribes("$share/group/"),
  async unsubscribe(scene) {
    const device = await scene.connect(scene.here);
    await scene.subscribe(device);
    await scene.cue();
    await scene.unsubscribe(device);
    return () => isUnsubscribed(scene);
  },
  async "take-over"(scene) {
    const older = await scene.connect(scene.here);
    await scene.subscribe(older);
    await scene.cue();
    const newer = await scene.connect(scene.there);
    assert.ok(newer.isSessionPresent, "the session is lost");
    await scene.publish(newer, "moved");
    return async () => {
      await scene.stage.changes.until(
        () => older.state === "closed",
        () => "the older connection ends",
      );
      await scene.receives("moved");
    };
  },
  async "clean-start"(scene) {
    await scene.subscribe(await scene.connect(scene.here));
    await scene.cue();
    await scene.connect(scene.there, { clean: true });
    return () => isUnsubscribed(scene);
  },
  retain: replacesRetained("second"),
  "delete-retained": replacesRetained(""),
  async "drop-connection"(scene) {
    await scene.subscribe(await scene.connect(scene.there));
    const options = { ...withWill(scene), clientId: `${scene.name}-dropped`, properties: { sessionExpiryInterval: 1 } };
    const dropped = await scene.connect(scene.here, options);
    await scene.cue();
    dropped.cut();
    return () => scene.receives("offline");
  },
  async "report-online"(scene) {
    await scene.connect(scene.here, { ...cleanSession, ...withWill(scene) });
    await scene.cue();
    await scene.publish(await scene.connect(scene.there, cleanSession), "online", { retain: true });
    return () => scene.isRetained("online");
  },
  async "move-under-load"(scene) {
    await scene.cue();
    scene.stage.moveClient();
    return checkedByHistory;
  },
  async "deny-topic"(scene) {
    await scene.cue();
    if (!(await scene.stage.configuration.deny(scene.topic, scene.here))) throw new Refusal();
    return checkedByHistory;
  },
  async "use-denied-topics"(scene) {
    await scene.cue();
    if (!(await scene.stage.configuration.staysClosed(scene.here))) throw new Refusal();
    return checkedByHistory;
  },
};
