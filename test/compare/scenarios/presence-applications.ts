// Devices and controllers that announce themselves, and react to each other's births and wills.
import { sleep } from "../../soak/wait.ts";
import type { Program, Received } from "../program.ts";
import { type Application, beforeAndAfter, type Stage, upTo } from "../stage.ts";

/** Returns the last payload that a program has received on a topic. */
function lastOn({ received }: Program, topic: string): string | undefined {
  return received.findLast((message) => message.topic === topic)?.text;
}

/** Plugs on bad Wi-Fi retain "Online" on the topic of their will. Half of them end without a connection. */
async function birthAndWill(stage: Stage): Promise<void> {
  const plugs = upTo(8);
  const controller = await stage.program("controller", ["+/LWT"]);
  await Promise.all(
    plugs.map(async (plug) => {
      let previous: Program | null = null;
      for (const life of upTo(4)) {
        // The broker may notice the end of a connection only at its takeover.
        if (life % 2 === 0) previous?.die();
        else previous?.fallSilent();
        const options = { lastWill: [`${plug}/LWT`, "Offline"], reconnectPeriod: 0 } as const;
        previous = await stage.program(`plug${plug}`, [], options);
        await previous.retain(`${plug}/LWT`, "Online");
      }
      if (plug % 2 === 0) previous?.die();
    }),
  );
  const isWrong = (plug: number): boolean =>
    lastOn(controller, `${plug}/LWT`) !== (plug % 2 === 0 ? "Offline" : "Online");
  await sleep(0.5);
  await stage.expectAll("current states", () => plugs.filter(isWrong).length);
}

/** Devices send their description and their state again whenever the controller announces its start. */
async function rediscovery(stage: Stage): Promise<void> {
  const devices = upTo(10);
  for (const device of devices) {
    await stage.program(`device${device}`, ["controller"], {
      onMessage({ text }, program) {
        if (!text.startsWith("online")) return;
        void program.publish(`devices/${device}/config`, text, { qos: 0 });
        void program.publish(`devices/${device}/state`, text, { qos: 0 });
      },
    });
  }
  for (const start of upTo(3)) {
    const controller = await stage.program("controller", ["devices/#"], { clean: true });
    void controller.publish("controller", `online ${start}`, { qos: 0 });
    const answers = (): Received[] => controller.received.filter(({ text }) => text === `online ${start}`);
    await stage.expectAll(`announcements ${start}`, () => 2 * devices.length - answers().length);
    controller.die();
  }
}

/** A device retains its attributes between the states `init` and `ready`. The controller reads them at `ready`. */
async function selfDescription(stage: Stage): Promise<void> {
  const [devices, attributes] = [upTo(6), upTo(12)];
  const controller = await stage.program("controller", ["+/$state"], {
    onMessage({ topic, text }, program) {
      if (text === "ready") void program.subscribe(topic.replace("$state", "node/#"));
    },
  });
  await Promise.all(
    devices.map(async (index) => {
      const device = await stage.program(`device${index}`);
      void device.retain(`${index}/$state`, "init");
      for (const attribute of attributes) void device.retain(`${index}/node/${attribute}`, "value");
      await device.retain(`${index}/$state`, "ready");
    }),
  );
  const known = (): Received[] => controller.received.filter(({ topic }) => topic.includes("/node/"));
  await stage.expectAll(
    "attributes",
    () => devices.length * attributes.length - new Set(known().map(({ topic }) => topic)).size,
  );
  stage.count("attributes that were not retained yet", known().filter(({ retain }) => !retain).length);
}

/** Edge nodes number their messages from a birth, which they send when the host is online or asks for a rebirth. */
async function numberedData(stage: Stage): Promise<void> {
  const [nodes, readings] = [upTo(4), upTo(20)];
  const expected = new Map<string, number>();
  let [gaps, complete] = [0, 0];
  for (const node of nodes) {
    await stage.program(`node${node}`, ["STATE", `NCMD/${node}`], {
      onMessage(_, program) {
        void program.publish(`data/${node}/NBIRTH`, "0", { qos: 0 });
        for (const reading of readings) void program.publish(`data/${node}/NDATA`, `${reading + 1}`, { qos: 0 });
      },
    });
  }
  const host = await stage.program("host", ["data/#"], {
    onMessage({ topic, text }, program) {
      const [, node = "", kind] = topic.split("/");
      if (kind === "NDATA" && Number(text) !== expected.get(node)) gaps++;
      expected.set(node, Number(text) + 1);
      if (Number(text) === readings.length && ++complete <= nodes.length)
        void program.publish(`NCMD/${node}`, "rebirth");
    },
  });
  await host.retain("STATE", "online");
  await stage.expectAll("series", () => 2 * nodes.length - complete);
  stage.count("gaps in the numbers", gaps);
  await host.retain("STATE", "");
}

/** A bridge confirms each `set` with a retained state, and is online again after the broker's restart. */
const bridge: Application = async (stage) => {
  await stage.program("bridge", [], {
    lastWill: ["bridge/state", "offline"],
    onConnect: (program) => void program.subscribe("lamp/set").then(() => program.retain("bridge/state", "online")),
    onMessage: ({ text }, program) => void program.retain("lamp", text),
  });
  for (const part of ["before", "after"]) {
    let level = 0;
    const dimmer = await stage.program(`dimmer-${part}`, ["bridge/state", "lamp"], {
      onMessage({ topic, text }, program) {
        if (topic === "lamp" && text === `${part} ${level}`) level++;
        else if (text !== "online") return;
        if (level < 20) void program.publish("lamp/set", `${part} ${level}`);
      },
    });
    await stage.expectAll(`levels ${part} the restart`, () => 20 - level);
    await dimmer.leave();
    if (part === "before") await stage.restart();
  }
};

export const presenceApplications: Readonly<Record<string, Application>> = {
  "birth-and-will": async (stage) => {
    await birthAndWill(stage.part("before"));
    // mosquitto does not keep the wills that its shutdown causes.
    stage.scene.ignoreRetained(`${stage.prefix}/before/`);
    await stage.restart();
    await birthAndWill(stage.part("after"));
  },
  rediscovery: beforeAndAfter(rediscovery),
  "self-description": beforeAndAfter(selfDescription),
  "numbered-data": beforeAndAfter(numberedData),
  bridge,
};
