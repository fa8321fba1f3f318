import assert from "node:assert/strict";
import { test } from "node:test";
import { cliReference } from "./generate-cli-docs.ts";

function sectionWith(options: string): string {
  const status = { name: "status", text: "Options:\n  --url <url>  URL of the broker\n  --json  print JSON\n" };
  const page = cliReference({ general: "", commands: [status, { name: "other", text: `Options:\n${options}` }] });
  return page.slice(page.indexOf("## akasa other"));
}

test("the CLI reference links to the shared options, however their descriptions are wrapped", () => {
  const section = sectionWith("  --yes  confirm\n  --url <url>  URL of\n      the broker\n  --json  print JSON\n");
  assert.match(section, /--yes {2}confirm\n```\n\nTakes the \[API options\]/);
});

test("the CLI reference keeps an option that has another meaning in one command", () => {
  const section = sectionWith("  --url <url>  URL to save\n  --json  print JSON\n");
  assert.match(section, /URL to save\n {2}--json/);
  assert.doesNotMatch(section, /API options/);
});

test("the CLI reference describes the options of the MQTT clients once", () => {
  const [host, qos] = ["  --host <host>  the host\n", "  --qos <qos>  the QoS\n"];
  const helps = { status: "  --json  print JSON\n", pub: host + qos, sub: host + qos, "queues work": host };
  const commands = Object.entries(helps).map(([name, options]) => ({ name, text: `Options:\n${options}` }));
  const page = cliReference({ general: "", commands });
  assert.deepEqual(page.match(/--host|--qos/g), ["--host", "--qos"]);
  assert.match(page, /queues work[^]*Takes the \[MQTT connection options\]\(#mqtt-connection-options\)\.\n$/);
});

test("the CLI reference describes what subcommands share under their parent, and keeps another meaning in place", () => {
  const json = "  --json  print JSON\n";
  const subcommands = {
    add: `  --yes  confirm\n${json}`,
    remove: `  --yes  confirm\n${json}`,
    prune: "  --yes  delete\n",
  };
  const commands = [
    { name: "status", text: `Options:\n${json}` },
    { name: "bans", text: "Commands:\n  add  Add a ban.\n" },
    ...Object.entries(subcommands).map(([verb, options]) => ({
      name: `bans ${verb}`,
      text: `Usage: akasa bans ${verb} [options] <name>\n\nArguments:\n  name  the target\n\nOptions:\n${options}`,
    })),
  ];
  const [parent = "", add = "", , prune = ""] = cliReference({ general: "", commands }).split("### ");
  assert.match(
    parent,
    /name {3}the target\n {2}--yes {2}confirm\n```\n\nAll subcommands except `prune` take the \[API/,
  );
  assert.match(add, /add \[options\] \[--yes\] <name>\n```\n\n$/);
  assert.match(prune, /prune \[options\] <name>\n\nOptions:\n {2}--yes {2}delete\n/);
});
