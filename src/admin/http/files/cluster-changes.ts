// Sends changes to configuration files through the cluster, and names the nodes that have not applied them.
import { AsyncLocalStorage } from "node:async_hooks";
import type { FastifyInstance, FastifyReply } from "fastify";
import type { Broker } from "../../../server/broker/mod.ts";
import { type AccountChange, loginNames } from "./account-changes.ts";
import type { ChangeName, FileThread } from "./file-thread.ts";

/** The response header that lists the nodes which have not applied a committed change, separated by commas. */
export const unappliedHeader = "akasa-unapplied-nodes";

/** The operations that only read, and therefore need no quorum. */
const reads: ReadonlySet<ChangeName> = new Set([
  "readText",
  "previewRules",
  "mayPublish",
  "hiddenRules",
  "listUsers",
  "listAccounts",
  "problemInFile",
]);

/** Returns the file that an operation changes on all nodes, or null. */
export function changedFileOf(name: ChangeName, args: object): string | null {
  return !reads.has(name) && "path" in args && typeof args.path === "string" ? args.path : null;
}

/** Adds the {@link unappliedHeader} to a response, unless the list is empty. */
export function reportUnapplied(reply: FastifyReply | undefined, nodes: readonly string[]): void {
  if (nodes.length > 0) reply?.header(unappliedHeader, nodes.join(", "));
}

/**
 * In a cluster, returns a file thread whose changes apply on all nodes. Otherwise returns `thread`. Call this before
 * the routes that use the result are registered.
 */
export function replicating(
  api: FastifyInstance,
  thread: FileThread,
  { clusterFiles: cluster = null }: Pick<Broker, "clusterFiles">,
): Pick<FileThread, "call"> {
  if (cluster === null) return thread;
  const replies = new AsyncLocalStorage<FastifyReply>();
  api.addHook("onRoute", (route) => {
    const { handler } = route;
    route.handler = function handle(request, reply) {
      return replies.run(reply, () => handler.call(this, request, reply));
    };
  });
  return {
    async call(name, args): Promise<never> {
      const file = changedFileOf(name, args);
      if (file === null || !cluster.isReplicated(file)) return thread.call(name, args) as never;
      let result: unknown;
      const unapplied = await cluster.edit(file, async (path) => {
        result = await thread.call(name, { ...args, path });
      });
      reportUnapplied(replies.getStore(), unapplied);
      // A removal elsewhere covers the name in all tenants.
      if (name === "removeUser" && result === false && "userName" in args && !("tenant" in args)) {
        const removal = await cluster.removeElsewhere(file, args.userName ?? "");
        reportUnapplied(replies.getStore(), removal.unapplied);
        result = removal.isRemoved;
      }
      if (name === "changeAccount" && result === "missing") {
        for (const entry of removedEntries(args as AccountChange)) {
          const removal = await cluster.removeElsewhere(file, entry);
          reportUnapplied(replies.getStore(), removal.unapplied);
          if (removal.isRemoved) result = "done";
        }
      }
      // The result has the type of the operation.
      return result as never;
    },
  };
}

/** The names in the file that a change removes. Another node may have them although this node does not. */
function removedEntries({ kind, name, update }: AccountChange): readonly string[] {
  if (update !== null) return [];
  return kind === "key" ? [name] : loginNames(name);
}
