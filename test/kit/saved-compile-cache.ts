// Loaded first into a node under test, and into its threads. Node.js writes its compile cache when a process exits,
// which a killed node never does, so each start would strip the types and compile all modules again.
import { flushCompileCache } from "node:module";

for (const seconds of [0.5, 2, 5, 15]) setTimeout(flushCompileCache, seconds * 1000).unref();
