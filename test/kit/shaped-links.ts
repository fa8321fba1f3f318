import { systemClock } from "../../src/foundation/base/mod.ts";
import type { MachineSite } from "./cluster-machines.ts";
import { ShapedProxy } from "./shaped-proxy.ts";

/** The nodes listen here, and the proxies on the advertised addresses, like the port forwarding of a NAT router. */
export const bindAddress = "127.0.0.2";

/** A proxy in front of each cluster port of loopback machines that run their own etcd members. */
export class ShapedLinks implements AsyncDisposable {
  /** The proxies for the mesh, by machine. A link passes the proxy of the node with the higher number. */
  readonly mesh: ShapedProxy[] = [];
  /** Including the proxies for etcd. */
  readonly all: ShapedProxy[] = [];

  static async start({ machines }: MachineSite): Promise<ShapedLinks> {
    const links = new ShapedLinks();
    for (const { node, etcd, etcdPeer } of machines) {
      for (const address of [node, etcd, etcdPeer]) {
        const port = Number(address.split(":")[1]);
        const proxy = await ShapedProxy.start(systemClock, { host: bindAddress, port }, port);
        links.all.push(proxy);
        if (address === node) links.mesh.push(proxy);
      }
    }
    return links;
  }

  /** Sets the properties of all links. Omitted properties are reset. */
  shape({
    megabits = Infinity,
    roundTripMilliseconds = 0,
  }: {
    megabits?: number;
    roundTripMilliseconds?: number;
  }): void {
    for (const proxy of this.all) {
      proxy.bytesPerSecond = megabits * 125_000;
      proxy.delayMilliseconds = roundTripMilliseconds / 2;
    }
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await Promise.all(this.all.map((proxy) => proxy[Symbol.asyncDispose]()));
  }
}
