/** Why a connection ended. The index of a name is stored, so new names go at the end. */
export const disconnectCauses = [
  "normal",
  "connection_lost",
  "keep_alive_timeout",
  "taken_over",
  "kicked",
  "not_authorized",
  "server_shutdown",
  "error",
] as const;

/** One of {@link disconnectCauses}. */
export type DisconnectCause = (typeof disconnectCauses)[number];

/** The most recent connection of a session. A field is null if its value is unknown. */
export interface LastConnection {
  /** Also null if the client had no user name. */
  readonly userName: string | null;
  readonly groups: readonly string[];
  /** Such as `192.0.2.7:51234`. */
  readonly address: string | null;
  readonly listener: string | null;
  readonly protocolVersion: number | null;
  readonly keepAliveSeconds: number | null;
  /** Milliseconds since 1970. */
  readonly connectedAt: number | null;
  /** Milliseconds since 1970. After a crash or failover, the time at which the session was restored. */
  readonly disconnectedAt: number | null;
  readonly cause: DisconnectCause | null;
  /** The reason code of the DISCONNECT from either side. */
  readonly reasonCode: number | null;
  /** Details of the cause; empty if there are none. */
  readonly reason: string;
  /** PUBLISH packets from and to the client, and their payload bytes. */
  readonly messagesIn: number;
  readonly bytesIn: number;
  readonly messagesOut: number;
  readonly bytesOut: number;
  /** Present if an operator has released the session since: its new user, or empty for any user. */
  readonly releasedTo?: string;
  /** Present if the session may have messages that were queued for another user. */
  readonly hasInherited?: true;
  /** Present if the session may have messages of a subscription whose right its user has lost. */
  readonly hasWithdrawn?: true;
  /** Present if a file or database has listed the user, on a listener that has other kinds of login too. */
  readonly isListed?: true;
  /** The filters of the subscriptions that are not the client's own. Absent in the records of 0.8.0 and earlier. */
  readonly origins?: readonly (readonly [filter: string, origin: SubscriptionOrigin])[];
}

/** `login`: an `afterConnect` hook has made the subscription. `unknown`: a release without origins has stored it. */
export type SubscriptionOrigin = "login" | "unknown";

/** The last connection of a session that an older version stored, or that was imported. */
export const unknownConnection: LastConnection = Object.freeze({
  userName: null,
  groups: [],
  address: null,
  listener: null,
  protocolVersion: null,
  keepAliveSeconds: null,
  connectedAt: null,
  disconnectedAt: null,
  cause: null,
  reasonCode: null,
  reason: "",
  messagesIn: 0,
  bytesIn: 0,
  messagesOut: 0,
  bytesOut: 0,
});

/**
 * Returns the form that sessions, the store and the mesh use: a JSON array. For an offline session, one string takes a
 * third of the memory of an object with its strings and numbers, and a restart need not parse it.
 */
export function encodeLastConnection(last: LastConnection): string {
  return JSON.stringify([
    last.userName,
    last.groups,
    last.address,
    last.listener,
    last.protocolVersion,
    last.keepAliveSeconds,
    last.connectedAt,
    last.disconnectedAt,
    last.cause === null ? null : disconnectCauses.indexOf(last.cause),
    last.reasonCode,
    last.reason,
    last.messagesIn,
    last.bytesIn,
    last.messagesOut,
    last.bytesOut,
    ...(last.releasedTo === undefined ? [] : [last.releasedTo]),
    ...(last.hasInherited === undefined ? [] : [true]),
    ...(last.isListed === undefined ? [] : [1]),
    ...(last.hasWithdrawn === undefined ? [] : [2]),
    ...(last.origins === undefined ? [] : [last.origins]),
  ]);
}

/** The owner of a session whose record is corrupt. No user has this name, so `session_ownership` admits no client. */
export const lostUser = "\0";

/** Replaces a corrupt record. */
export const lostConnection: string = encodeLastConnection({ ...unknownConnection, releasedTo: lostUser });

/** One CONNECT reads the same record for the owner, the origins and the marks of its session. */
const latest = { encoded: "", decoded: unknownConnection };

/** Reads the result of {@link encodeLastConnection}. Returns {@link unknownConnection} for an empty or invalid text. */
export function decodeLastConnection(encoded: string): LastConnection {
  if (encoded !== latest.encoded) {
    latest.decoded = decode(encoded);
    latest.encoded = encoded;
  }
  return latest.decoded;
}

function decode(encoded: string): LastConnection {
  const fields = encoded === "" ? null : parsed(encoded);
  if (!Array.isArray(fields)) return unknownConnection;
  const text = (index: number): string | null => (typeof fields[index] === "string" ? fields[index] : null);
  const number = (index: number): number | null => (typeof fields[index] === "number" ? fields[index] : null);
  const origins: unknown = fields.length > 15 ? fields.at(-1) : null;
  return {
    userName: text(0),
    groups: Array.isArray(fields[1]) ? fields[1].map(String) : [],
    address: text(2),
    listener: text(3),
    protocolVersion: number(4),
    keepAliveSeconds: number(5),
    connectedAt: number(6),
    disconnectedAt: number(7),
    cause: disconnectCauses[number(8) ?? -1] ?? null,
    reasonCode: number(9),
    reason: text(10) ?? "",
    messagesIn: number(11) ?? 0,
    bytesIn: number(12) ?? 0,
    messagesOut: number(13) ?? 0,
    bytesOut: number(14) ?? 0,
    ...(typeof fields[15] === "string" ? { releasedTo: fields[15] } : {}),
    ...(fields.includes(true, 15) ? { hasInherited: true } : {}),
    ...(fields.includes(1, 15) ? { isListed: true } : {}),
    ...(fields.includes(2, 15) ? { hasWithdrawn: true } : {}),
    ...(Array.isArray(origins) && origins.every(isOrigin) ? { origins } : {}),
  };
}

function isOrigin(entry: unknown): entry is [string, SubscriptionOrigin] {
  return Array.isArray(entry) && typeof entry[0] === "string" && (entry[1] === "login" || entry[1] === "unknown");
}

function parsed(encoded: string): unknown {
  try {
    return JSON.parse(encoded);
  } catch {
    // The session stays usable without the record.
    return null;
  }
}
