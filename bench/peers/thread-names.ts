// Loaded into a broker with --import: names each worker thread after its entry point. Linux shows the name in /proc.
import { syncBuiltinESMExports } from "node:module";
import { parse } from "node:path";
import threads, { type WorkerOptions } from "node:worker_threads";

class NamedWorker extends threads.Worker {
  constructor(program: string | URL, options: WorkerOptions = {}) {
    super(program, { ...options, name: parse(String(program)).name.replace(/-thread$/, "") });
  }
}

Object.assign(threads, { Worker: NamedWorker });
syncBuiltinESMExports();
