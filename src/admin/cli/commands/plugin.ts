import { readdirSync, readFileSync, writeFileSync } from "node:fs";
import { basename, join, resolve } from "node:path";
import type { Command } from "commander";
import { copyTemplate } from "../copy-template.ts";

/** `akasa plugin` */
export function addPlugin(program: Command): void {
  program
    .command("plugin")
    .description("Develop plugins.")
    .command("new")
    .description("Create a plugin package with a test.")
    .argument("<folder>", "the folder to create; its name becomes the plugin's name")
    .action(createPlugin);
}

function createPlugin(folder: string): void {
  const words = basename(resolve(folder))
    .toLowerCase()
    .replaceAll(/[^a-z0-9]+/g, "-");
  const name = words.replace(/^(?:akasa-plugin-)?[^a-z]*/, "").slice(0, 40) || "my-plugin";
  for (const file of readdirSync(copyTemplate("plugin", folder))) {
    const path = join(folder, file);
    writeFileSync(path, readFileSync(path, "utf8").replaceAll("my-plugin", name));
  }
  process.stdout
    .write(`${folder}: created. To test the plugin, run in that folder, with the path of Akasa's npm package:

  npm install --no-save path/to/akasa.tgz
  npm test

To load the plugin, add it to the broker's configuration:

  plugins:
    - ${JSON.stringify(resolve(folder, "plugin.js"))}
`);
}
