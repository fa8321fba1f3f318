/** Packet identifiers of QoS 2 messages from one client that wait for their PUBREL [MQTT-4.3.3-10]. */
export class ReceivedIds {
  /** Received on this connection. */
  #current = new Set<number>();
  /** Received on earlier connections: they do not count against the client's quota (section 4.9). */
  readonly #before: Set<number>;

  /** @param before identifiers received on earlier connections */
  constructor(before: Iterable<number> = []) {
    this.#before = new Set(before);
  }

  /** Number of identifiers received on this connection. */
  get current(): number {
    return this.#current.size;
  }

  has(packetId: number): boolean {
    return this.#current.has(packetId) || this.#before.has(packetId);
  }

  add(packetId: number): void {
    this.#current.add(packetId);
  }

  /** Adds an identifier that was received before the process started. */
  addBefore(packetId: number): void {
    this.#before.add(packetId);
  }

  /** Returns false if the identifier was unknown. */
  delete(packetId: number): boolean {
    return this.#current.delete(packetId) || this.#before.delete(packetId);
  }

  /** Attributes all identifiers to earlier connections. */
  rewind(): void {
    for (const packetId of this.#current) this.#before.add(packetId);
    this.#current = new Set();
  }

  list(): number[] {
    return [...this.#current, ...this.#before];
  }
}
