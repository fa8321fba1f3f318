const cacheBytesMax = 4 * 1024 * 1024;
/** The key, the map entry and the string headers. */
const entryOverhead = 128;

/** The TLS 1.2 sessions that clients of node:tls can resume by session ID. Evicts the oldest sessions. */
export class TlsSessionCache {
  /** As Latin-1 strings, which take far less memory than small buffers. */
  readonly #sessions = new Map<string, string>();
  #bytes = 0;

  /** Adds a session whose ID is new. */
  add(id: Buffer, session: Buffer): void {
    this.#sessions.set(id.toString("latin1"), session.toString("latin1"));
    this.#bytes += session.length + entryOverhead;
    for (const [key, oldest] of this.#sessions) {
      if (this.#bytes <= cacheBytesMax) return;
      this.#sessions.delete(key);
      this.#bytes -= oldest.length + entryOverhead;
    }
  }

  /** Returns the session, if it is cached. OpenSSL checks whether it has expired. */
  find(id: Buffer): Buffer | undefined {
    const session = this.#sessions.get(id.toString("latin1"));
    return session === undefined ? undefined : Buffer.from(session, "latin1");
  }
}
