import type { StoredMessage, StoredPage } from "../../../storage/store/mod.ts";
import type { ClientWriter } from "../delivery/client-writer.ts";
import type { DurableQueue } from "./durable-queue.ts";
import type { Reader } from "./read-ahead.ts";
import type { SendQueue } from "../queue/send-queue.ts";

/** Reads a queue from the store, page by page. It is separate from the queue to keep offline sessions small. */
export class QueueReader implements Reader {
  readonly #queue: DurableQueue;
  /** A client that returns during a cancelled read may have a new send queue. */
  #target: SendQueue;
  /** A reader is `waiting` for a read-ahead slot. The result of a `cancelled` read is discarded. */
  state: "idle" | "waiting" | "reading" | "cancelled" = "idle";
  #pageBytes = 0;
  /** The connection for which the last page was read. */
  #writer: ClientWriter | null = null;
  /** Messages read from the store but not yet moved to the outbox. */
  #page: StoredPage | null = null;
  /** Size of the last batch moved to the outbox. */
  lastBatchSize = 0;

  constructor(queue: DurableQueue, target: SendQueue) {
    this.#queue = queue;
    this.#target = target;
  }

  /** True while messages are being read, or have been read and not yet consumed. */
  get isAhead(): boolean {
    return this.state !== "idle" || this.#page !== null;
  }

  /** An in-process client has its own window, and holds messages for as long as its sink is down. */
  get heldBytes(): number {
    const { writer, outbox } = this.#target.mailbox;
    if (writer?.outputBytes === undefined || writer !== this.#writer) return 0;
    const { bytes, messages } = this.#queue;
    // A page has at least one message.
    const expected = Math.ceil(Math.min(bytes, Math.max(this.#pageBytes, bytes / Math.max(1, messages))));
    const pageBytes = this.state === "reading" ? expected : (this.#page?.memoryBytes ?? 0);
    return pageBytes + writer.outputBytes + (outbox === null ? 0 : outbox.sentBytes + outbox.memoryBytes);
  }

  get neededBytes(): number {
    const { writer, context } = this.#target.mailbox;
    const { bytes } = this.#queue;
    return writer?.outputBytes !== undefined && bytes > context.statistics.memory.allowanceBytes ? bytes : 0;
  }

  disconnect(): void {
    this.#writer?.closeStalled?.();
  }

  load(target: SendQueue): void {
    this.#target = target;
    if (this.state !== "idle") return;
    if (this.#page !== null) return this.#deliverPage(this.#page);
    this.state = "waiting";
    this.#target.mailbox.context.readAhead.enter(this);
  }

  onTurn(): void {
    this.state = "reading";
    this.#writer = this.#target.mailbox.writer;
    const { journal, readAhead } = this.#target.mailbox.context;
    const { committed } = journal;
    this.#pageBytes = readAhead.pageBytes;
    this.#queue.readPage(this.#pageBytes).then(
      (page) => {
        // A commit may have finished during the read. There will be no second notification, so retry.
        const isStale = this.state === "cancelled" || (page.isEmpty && committed !== journal.committed);
        this.state = "idle";
        if (!isStale) return this.#deliverPage(page);
        this.#releasePage();
        return this.#target.mailbox.writer?.pumpLater();
      },
      (error: unknown) => this.#fail(error),
    );
  }

  #fail(error: unknown): void {
    this.state = "idle";
    this.stop();
    this.#target.mailbox.context.onUnreadable(this.#target.mailbox, error);
  }

  #deliverPage(page: StoredPage): void {
    let messages: readonly StoredMessage[];
    try {
      messages = page.take(this.#pageBytes / 8);
    } catch (error) {
      return this.#fail(error);
    }
    this.#page = page;
    this.lastBatchSize = messages.length;
    const { durable, online } = this.#target.mailbox;
    if (durable === this.#queue && online) this.#target.loaded(durable, messages);
    // The messages are ignored if the client has disconnected.
    const isExhausted = page.isEmpty || this.#queue.loadedTo !== messages.at(-1)?.sequence;
    if (isExhausted && this.#page === page) this.#releasePage();
  }

  #releasePage(): void {
    this.#page = null;
    this.#target.mailbox.context.readAhead.leave(this);
  }

  stop(): void {
    this.#releasePage();
    this.lastBatchSize = 0;
    if (this.state !== "idle") this.state = this.state === "waiting" ? "idle" : "cancelled";
  }
}
