import type { Peer } from "../../foundation/base/mod.ts";
import { type Client, type ClientData, clientDataOf } from "../hooks/mod.ts";
import { localName, type ProtocolVersion } from "../../foundation/protocol/mod.ts";
import type { Connection } from "./connection.ts";

/** The view of a client that hooks receive. Created on demand, so that connections do not hold one. */
export class ConnectedClient implements Client {
  readonly id: string;
  readonly #connection: Connection;

  constructor(connection: Connection) {
    this.id = localName(connection.clientId);
    this.#connection = connection;
  }

  get tenant(): string | undefined {
    return this.#connection.namespace?.tenant;
  }

  get userName(): string | null {
    return this.#connection.identity.userName;
  }

  get groups(): readonly string[] {
    return this.#connection.identity.groups ?? [];
  }

  get data(): ClientData | undefined {
    return clientDataOf(this.#connection.identity);
  }

  get listener(): string {
    return this.#connection.listener.name;
  }

  get peer(): Peer {
    return this.#connection.channel.peer;
  }

  get remoteAddress(): string {
    return this.#connection.channel.remoteAddress;
  }

  get protocolVersion(): ProtocolVersion {
    return this.#connection.version;
  }
}
