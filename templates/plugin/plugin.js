import { definePlugin } from "akasa";

/** Counts the messages that match a topic filter. */
export const plugin = definePlugin({
  name: "my-plugin",
  options: {
    filter: { type: "string", default: "sensors/#", description: "The messages to count." },
  },

  // Runs once per node. Routes and metrics receive the result.
  async start({ options, broker }) {
    const service = { count: 0 };
    await broker.subscribe(options.filter, ({ topic }) => {
      if (topic === "my-plugin/count") return;
      service.count++;
      void broker.publish({ topic: "my-plugin/count", payload: String(service.count) });
    });
    return service;
  },

  // GET /api/v1/plugins/my-plugin/count
  routes: [
    {
      method: "GET",
      path: "/count",
      role: "viewer",
      summary: "Get the number of messages",
      handle: (_request, { count }) => ({ body: { count } }),
    },
  ],

  metrics: {
    messages_total: { type: "counter", help: "Messages that matched the filter.", read: ({ count }) => count },
  },
});
