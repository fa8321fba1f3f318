/** One of these messages is broadcast between the tabs of a browser. */
type Message<Batch> =
  /** A new tab asks for the current state. */
  | { readonly type: "hello"; readonly from: number }
  | { readonly type: "snapshot"; readonly from: number; readonly to: number; readonly batch: Batch }
  /** From the leader. Without a batch, it is a claim or a heartbeat. */
  | { readonly type: "lead"; readonly from: number; readonly term: number; readonly batch: Batch | null }
  | { readonly type: "resign"; readonly from: number };

/** The stream that {@link shareStream} shares. */
export interface StreamOptions<Batch> {
  /** Tabs with the same name share one stream. */
  readonly name: string;
  /** Opens the stream, and returns a function that closes it. Called only in the leader. */
  readonly open: (emit: (batch: Batch) => void) => () => void;
  /** Receives each batch, in every tab. */
  readonly apply: (batch: Batch) => void;
  /** Returns the leader's state, which a new tab passes to `restore`. */
  readonly snapshot: () => Batch;
  readonly restore: (snapshot: Batch) => void;
}

const tickMilliseconds = 1000;
/** A follower replaces a leader that was silent for this many ticks: the leader's tab has crashed or hangs. */
const silentTicksMax = 4;
/** The time that a new tab waits for a leader, and that a claim waits for competing claims. */
const settleMilliseconds = 100;

/**
 * Shares one stream between all tabs, because a browser allows only six HTTP/1.1 connections per host. One tab, the
 * leader, holds the connection and broadcasts its data. The election uses only BroadcastChannel, because Web Locks are
 * missing on plain HTTP. The claim with the highest term wins, and the higher tab ID breaks a tie.
 *
 * @returns a function that leaves the group
 */
export function shareStream<Batch>({ name, open, apply, snapshot, restore }: StreamOptions<Batch>): () => void {
  const id = Math.random();
  const channel = new BroadcastChannel(name);
  const send = (message: Message<Batch>): void => channel.postMessage(message);
  let role: "starting" | "follower" | "leader" | "suspended" = "starting";
  let term = 0;
  let silentTicks = 0;
  let closeStream: (() => void) | null = null;
  let pending: ReturnType<typeof setTimeout> | undefined;

  const lead = (batch: Batch | null): void => send({ type: "lead", from: id, term, batch });
  const become = (next: typeof role): void => {
    role = next;
    silentTicks = 0;
    clearTimeout(pending);
    closeStream?.();
    closeStream = null;
  };
  const claim = (): void => {
    become("leader");
    term++;
    lead(null);
    pending = setTimeout(() => {
      closeStream = open((batch) => {
        apply(batch);
        lead(batch);
      });
    }, settleMilliseconds);
  };
  const join = (): void => {
    if (role === "leader" || role === "follower") return;
    become("starting");
    send({ type: "hello", from: id });
    pending = setTimeout(claim, settleMilliseconds);
  };
  const suspend = (): void => {
    if (role === "leader") send({ type: "resign", from: id });
    become("suspended");
  };
  const receive = (message: Message<Batch>): void => {
    if (role === "suspended") return;
    switch (message.type) {
      case "hello":
        if (role !== "leader") return;
        send({ type: "snapshot", from: id, to: message.from, batch: snapshot() });
        return lead(null);
      case "snapshot":
        return message.to === id ? restore(message.batch) : undefined;
      case "resign":
        return role === "leader" ? undefined : claim();
      case "lead": {
        const isOutranked = message.term > term || (message.term === term && message.from > id);
        if (role === "leader" && !isOutranked) return lead(null);
        // The last batches of a replaced leader would repeat the events of its successor.
        if (role === "follower" && message.term < term) return;
        term = message.term;
        become("follower");
        if (message.batch !== null) apply(message.batch);
      }
    }
  };

  // Counting ticks instead of time keeps a tab that was itself blocked or throttled from replacing a healthy leader.
  const ticker = setInterval(() => {
    if (role === "leader") lead(null);
    else if (role === "follower" && ++silentTicks >= silentTicksMax) claim();
  }, tickMilliseconds);
  const listeners = new AbortController();
  const { signal } = listeners;
  channel.addEventListener("message", ({ data }: MessageEvent<Message<Batch>>) => receive(data));
  // A frozen or cached page runs no code, but would keep its connection.
  addEventListener("pagehide", suspend, { signal });
  document.addEventListener("freeze", suspend, { signal });
  addEventListener("pageshow", ({ persisted }) => persisted && join(), { signal });
  document.addEventListener("resume", join, { signal });
  join();
  return () => {
    suspend();
    clearInterval(ticker);
    listeners.abort();
    channel.close();
  };
}
