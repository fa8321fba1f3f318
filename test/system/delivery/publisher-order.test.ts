import { temporaryFolder } from "../../kit/mod.ts";
import { MqttJs } from "../kit/mqttjs-client.ts";
import { orderChecks } from "./publisher-order.ts";
import { startRunningBroker } from "../kit/running-broker.ts";
import { scenario } from "../kit/scenario.ts";

for (const [name, check] of Object.entries(orderChecks)) {
  scenario(`with three shards, ${name}`, async () => {
    await using broker = await startRunningBroker({
      shards: 3,
      durability: "local",
      data_dir: temporaryFolder("order"),
    });
    await check((_, options) => MqttJs.connected(broker, 5, options));
  });
}
