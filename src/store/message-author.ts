/** What access rules need to know about the publisher of a retained message, besides its client identifier. */
export interface MessageAuthor {
  /** Name of the listener. */
  readonly listener: string;
  readonly userName: string | null;
  readonly address: string;
  readonly groups: readonly string[];
}

/** Returns the value for `Publication.author`. */
export function encodeAuthor({ listener, userName, address, groups }: MessageAuthor): string {
  return JSON.stringify([listener, userName, address, ...groups]);
}

/** Returns null if the text is not a result of {@link encodeAuthor}, which is possible in an edited export. */
export function decodeAuthor(text: string): MessageAuthor | null {
  let fields: unknown;
  try {
    fields = JSON.parse(text);
  } catch {
    // The result reports the error.
    return null;
  }
  if (!Array.isArray(fields)) return null;
  const [listener, userName, address, ...groups]: unknown[] = fields;
  if (!isText(listener) || !isText(address) || !groups.every(isText)) return null;
  return userName === null || isText(userName) ? { listener, userName, address, groups } : null;
}

function isText(value: unknown): value is string {
  return typeof value === "string";
}
