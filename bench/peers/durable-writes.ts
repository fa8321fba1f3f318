// The control for latency: 200 durable writes a second to the file in the first argument, like the commits of a store.
// It shows the delay that the machine adds to any broker on the same core. It ends when its standard input closes.
import { fdatasyncSync, openSync, unlinkSync, writeSync } from "node:fs";

const [path = ""] = process.argv.slice(2);
const block = Buffer.alloc(4096, 1);
const blocks = 256;
const file = openSync(path, "wx");
unlinkSync(path);
writeSync(file, Buffer.alloc(blocks * block.length));
let written = 0;
setInterval(() => {
  writeSync(file, block, 0, block.length, (written++ % blocks) * block.length);
  fdatasyncSync(file);
}, 5).unref();
process.stdin.resume();
