// Hook files that an editor has not saved as UTF-8.
import assert from "node:assert/strict";
import { writeFileSync } from "node:fs";
import { scenario } from "../kit/scenario.ts";
import { ClosedSite } from "./closed-site.ts";

/** 工资 in GBK, as the characters of Latin-1. */
const gbk = "\xB9\xA4\xD7\xCA";
const hooks = "export const hooks = { authorizeSubscribe: ({ filter }) => filter !== closed };";

function writeLatin1(site: ClosedSite, name: string, text: string): string {
  const path = site.write(name, "");
  writeFileSync(path, text, "latin1");
  return path;
}

for (const shards of [1, 2]) {
  scenario(`a topic in GBK stops the start, and names the file and line (shards: ${shards})`, async () => {
    await using site = new ClosedSite();
    writeLatin1(site, "topics.cjs", `// Jörg\nexports.closed = "${gbk}/#";`);
    const file = site.write("guard.mjs", `import { closed } from "./topics.cjs";\n${hooks}`);
    const expected = /topics\.cjs: line 2: a character is not UTF-8; save the file as UTF-8/;
    await assert.rejects(site.open({ shards, hooks: [file] }, ["ann"]), expected);
  });

  scenario(`a Latin-1 comment is harmless, and a reload in GBK keeps the old hook (shards: ${shards})`, async () => {
    await using site = new ClosedSite();
    const file = writeLatin1(site, "guard.mjs", `// Jörg\nconst closed = "pay/#"; /* Gehälter */\n${hooks}`);
    await site.open({ shards, hooks: [file] }, ["ann"]);
    writeLatin1(site, "guard.mjs", `const closed = "${gbk}/#";\n${hooks}`);
    assert.match(await (await site.request("POST", "/reload")).text(), /guard\.mjs: line 1: a character is not UTF-8/);
    const { client } = await site.logIn("ann");
    await assert.rejects(client.subscribeAsync("pay/#"), /Not authorized/);
    await client.subscribeAsync("open");
  });
}
