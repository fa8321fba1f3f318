// `acl.check_retained_source`: a retained message is replayed only while its publisher may publish to its topic.
import type { AuthenticationResult, Authorizer, Permissions } from "../../../security/authentication/mod.ts";
import { localName, tenantOf } from "../../../foundation/protocol/mod.ts";
import { decodeAuthor, decodeSender, encodeAuthor, type Publication } from "../../../storage/store/mod.ts";
import type { Connection } from "../connection.ts";

/** Publishers whose permissions one replay keeps. A full cache is emptied. */
const cachedPublishersMax = 64;

/** Describes the publishers of retained messages. The messages of a connection share one string. */
export class RetainedAuthors {
  readonly #known = new WeakMap<Connection, { readonly identity: AuthenticationResult; readonly text: string }>();

  /** Returns null for a client with rights from its credentials or a backend, which end with its connection. */
  of(connection: Connection): string | null {
    const { identity } = connection;
    if (identity.acl !== undefined || identity.externalAccess !== undefined) return null;
    const known = this.#known.get(connection);
    if (known?.identity === identity) return known.text;
    const { userName, groups = [] } = identity;
    const { address } = connection.channel.peer;
    const text = encodeAuthor({ listener: connection.listener.name, userName, address, groups });
    this.#known.set(connection, { identity, text });
    return text;
  }
}

/** Checks the publishers of the retained messages of one replay against the current access rules. */
export class RetainedSourceCheck {
  readonly #authorizer: Authorizer;
  readonly #permissions = new Map<string, Permissions | null>();

  constructor(authorizer: Authorizer) {
    this.#authorizer = authorizer;
  }

  /** Returns false if the message must be withheld. A message without an author is not checked. */
  allows({ author: stored, publisherId, topic }: Pick<Publication, "author" | "publisherId" | "topic">): boolean {
    // A node of an older release retains a will without removing its TLS credential.
    const author = stored?.includes("\n") === true ? decodeSender(stored).author : stored;
    if (author === null) return true;
    const key = author + publisherId;
    let permissions = this.#permissions.get(key);
    if (permissions === undefined) {
      const decoded = decodeAuthor(author);
      if (decoded === null) return false;
      const { listener, userName, address, groups } = decoded;
      const peer = { address, port: 0, proxy: null, tls: null, certificate: null, identity: null };
      const clientId = localName(publisherId);
      const tenant = tenantOf(publisherId);
      permissions = this.#authorizer.permissionsOf({
        clientId,
        identity: { userName, groups },
        peer,
        listener,
        tenant,
      });
      if (this.#permissions.size >= cachedPublishersMax) this.#permissions.clear();
      this.#permissions.set(key, permissions);
    }
    if (permissions === null) return true;
    const decision = permissions.mayPublish(localName(topic.name));
    return !(decision instanceof Promise) && decision.allowed;
  }
}
