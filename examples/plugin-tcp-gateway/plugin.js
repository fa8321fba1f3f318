// A gateway for devices that speak a line protocol over TCP. Each device becomes an MQTT client.
//
//     LOGIN client-id [user password]    the first line
//     PUB topic payload
//     SUB filter                         messages arrive as MSG {"topic":...,"payload":...}
//
// The gateway responds to each line with OK or ERR.
import { once } from "node:events";
import { createServer } from "node:net";
import { definePlugin } from "akasa";

const lineLengthMax = 65_536;
const outputBytesMax = 1024 * 1024;

async function* linesOf(socket) {
  let rest = "";
  for await (const chunk of socket.setEncoding("utf8").iterator({ destroyOnReturn: false })) {
    const lines = (rest + chunk).split(/\r?\n/);
    if (lines.some((line) => line.length > lineLengthMax)) throw new Error("the line is too long");
    rest = lines.pop();
    yield* lines;
  }
}

async function serve(socket, connect) {
  const send = (line) => (socket.writableLength > outputBytesMax ? socket.destroy() : socket.write(`${line}\n`));
  const sendError = (error) => send(`ERR ${error.message}`);
  const respond = (request) => request.then(() => send("OK"), sendError);
  const onMessage = ({ topic, payload }) => send(`MSG ${JSON.stringify({ topic, payload: payload.toString() })}`);
  const loginTimer = setTimeout(() => socket.destroy(), 10_000);
  let client = null;
  try {
    for await (const line of linesOf(socket)) {
      const [command, name = "", ...rest] = line.split(" ");
      if (client === null) {
        if (command !== "LOGIN") throw new Error("expected LOGIN");
        clearTimeout(loginTimer);
        const login = rest.length === 0 ? {} : { userName: rest[0], password: rest.slice(1).join(" ") };
        client = await connect({ clientId: name, ...login, address: socket.remoteAddress, onMessage });
        void client.closed.then(() => socket.destroySoon());
        send("OK");
      } else if (command === "PUB") await respond(client.publish({ topic: name, payload: rest.join(" ") }));
      else if (command === "SUB") await respond(client.subscribe(name));
      else send("ERR expected PUB or SUB");
    }
  } catch (error) {
    sendError(error);
  }
  clearTimeout(loginTimer);
  socket.destroySoon();
  await client?.close();
}

/** Opens the new address before it closes the old one, so that a failed reload changes nothing. */
async function listen(gateway, { host, port }) {
  if (gateway.address === `${host}:${port}`) return;
  const server = createServer({ allowHalfOpen: true, keepAlive: true }, (socket) => {
    gateway.sockets.add(socket);
    socket.on("error", () => socket.destroy()).once("close", () => gateway.sockets.delete(socket));
    void serve(socket, gateway.connect);
  });
  server.maxConnections = 10_000;
  await once(server.listen(port, host), "listening");
  server.on("error", ({ code }) => gateway.logger.warn("tcp-gateway: accept failed", { code }));
  gateway.server?.close();
  Object.assign(gateway, { server, address: `${host}:${port}` });
}

export const plugin = definePlugin({
  name: "tcp-gateway",
  options: {
    host: { type: "string", default: "127.0.0.1", description: "The address to listen on." },
    port: { type: "integer", minimum: 1, maximum: 65_535, description: "The TCP port." },
  },
  async start({ options, connect, logger }) {
    const gateway = { connect, logger, sockets: new Set(), server: null, address: null };
    await listen(gateway, options);
    return gateway;
  },
  reload: listen,
  stop({ server, sockets }) {
    server.close();
    for (const socket of sockets) socket.destroy();
  },
  routes: [
    {
      method: "GET",
      path: "/status",
      role: "viewer",
      summary: "Get the gateway's address and number of connections",
      handle: (_request, { address, sockets }) => ({ body: { address, connections: sockets.size } }),
    },
  ],
  metrics: { connections: { type: "gauge", help: "Open TCP connections.", read: ({ sockets }) => sockets.size } },
});
