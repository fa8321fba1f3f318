import { run } from "../../kit/mod.ts";
import { scenario } from "../kit/scenario.ts";

scenario("npm start stops its broker when npm gets a stop signal", async () => {
  const settings = ["AKASA_LISTENERS_MQTT_ADDR=127.0.0.1:0", "AKASA_DURABILITY=memory"];
  const npm = run("/usr/bin/env", [...settings, "npm", "start"]);
  await npm.line(/listening/);
  npm.signal("SIGTERM");
  await npm.line(/stopped/);
  await npm.finished;
});
