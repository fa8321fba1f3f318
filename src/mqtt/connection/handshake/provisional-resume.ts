// `afterConnect` hooks may subscribe a client to filters that the client itself may not use, and these filters may
// depend on its user. A session with such subscriptions is therefore resumed provisionally: CONNACK and all deliveries
// wait for the hooks, and the session is kept only if they make each denied subscription again. The same user
// loses only the subscriptions that they do not make. Because the hooks see a new session, they also reveal which
// subscriptions of unknown origin are theirs.
import { timedOut, within } from "../../../foundation/base/mod.ts";
import {
  clientFields,
  type ConnackPacket,
  PacketType,
  parseFilter,
  qualified,
  type SubscribeEntry,
} from "../../../foundation/protocol/mod.ts";
import { encodeLastConnection } from "../../../storage/store/mod.ts";
import type { Arrival, DeniedFilter, OpenRequest, Session } from "../../session/mod.ts";
import { dropWithdrawn, inheritedMessagesOf } from "../access/resume-rights.ts";
import { guarded } from "../close.ts";
import type { Connection } from "../connection.ts";
import { describeConnection } from "../connection-record.ts";
import { sendPacket } from "../output/send-packet.ts";
import { Hold } from "../state.ts";
import { unsubscribe } from "../subscribe/handle-unsubscribe.ts";
import { resumeReplays } from "../subscribe/lasting-replays.ts";
import { settleOrigins } from "../subscribe/login-subscriptions.ts";
import { subscribe } from "../subscribe/subscribe.ts";
import type { ConnectHooks } from "./hooked-connect.ts";
import { LoginMessages } from "./login-messages.ts";

/** The interval at which unfinished hooks are checked for having made all subscriptions. */
const checkMilliseconds = 5000;

/** A resumed session that has subscriptions which its new client may not make. */
export class ProvisionalResume {
  readonly #connection: Connection;
  readonly #request: OpenRequest;
  readonly #denied: readonly DeniedFilter[];
  /** The commit that CONNACK waits for; infinite until the decision. */
  #ticket = Infinity;
  #isKept = false;
  /** Null unless the session may still be replaced, and the hooks have made a subscription. */
  #messages: LoginMessages | null = null;

  /** Holds back the CONNACK, and with it all other input and output. */
  constructor(connection: Connection, request: OpenRequest, denied: readonly DeniedFilter[], connack: ConnackPacket) {
    this.#connection = connection;
    this.#request = request;
    this.#denied = denied;
    const ticketOf = (): number => this.#ticket;
    const write = (): void => {
      sendPacket(connection, { ...connack, sessionPresent: connack.sessionPresent && this.#isKept });
      connection.input.release(Hold.connack);
      connection.pumpLater();
    };
    connection.input.hold(Hold.connack);
    connection.respond({
      get ticket() {
        return ticketOf();
      },
      type: PacketType.connack,
      packetId: 0,
      reasonCode: 0,
      write,
      next: null,
    });
  }

  /** Keeps the messages of the hooks' latest subscription for as long as the session may be replaced. */
  readonly onSubscribed = (subscriptions: readonly SubscribeEntry[]): void => {
    const { session, namespace } = this.#connection;
    if (session === null || this.#ticket !== Infinity) return;
    if (this.#missing({ subscriptions }).every(({ withdrawal }) => withdrawal !== undefined))
      return void this.#takeMessages();
    const target = parseFilter(subscriptions.at(-1)?.filter ?? "");
    // The messages of a shared subscription belong to its group.
    if (target?.shareName !== null) return;
    const subscription = session.subscriptions.get({ ...target, filter: qualified(namespace?.tenant, target.filter) });
    if (subscription !== null) (this.#messages ??= new LoginMessages(session)).follow(subscription);
  };

  #takeMessages(): readonly Arrival[] {
    const messages = this.#messages?.close() ?? [];
    this.#messages = null;
    return messages;
  }

  /** Keeps or replaces the session once the hooks have finished. If the connection ends first, the next one decides. */
  async decideAfter(hooks: ConnectHooks, session: Session): Promise<void> {
    const connection = this.#connection;
    const { loop, journal } = connection.context.dependencies;
    const haveSucceeded = await this.#awaitHooks(hooks, session);
    const messages = this.#takeMessages();
    if (connection.session !== session) return;
    loop.wake();
    guarded(connection, () => {
      // A `sessionCreated` hook may make subscriptions too, and is not called again.
      const { modules } = connection.context.dependencies.hooks;
      if (haveSucceeded && journal.canCommit && modules.every((each) => each.hooks.sessionCreated === undefined))
        settleOrigins(connection);
      const all = this.#missing(hooks);
      const missing = all.find(({ withdrawal }) => withdrawal === undefined);
      this.#isKept = missing === undefined;
      if (missing === undefined) this.#keep(session, all);
      else this.#replace(session, hooks, missing, messages);
      // [MQTT-3.1.2-7] A returning client is accepted even while the store is failing.
      this.#ticket = journal.canCommit ? journal.pending : 0;
      connection.context.releaseAcksOf(connection);
    });
  }

  #missing({ subscriptions }: Pick<ConnectHooks, "subscriptions">): DeniedFilter[] {
    const made = new Set(subscriptions.map(({ filter }) => filter));
    return this.#denied.filter(({ filter }) => !made.has(filter));
  }

  /**
   * A slow hook may still make a missing subscription, so only its end can decide against the session.
   * @returns true if all hooks have finished without an error
   */
  async #awaitHooks(hooks: ConnectHooks, session: Session): Promise<boolean> {
    const connection = this.#connection;
    const { loop, logger } = connection.context.dependencies;
    for (let checks = 0; (await within(loop, checkMilliseconds, hooks.finished)) === timedOut; checks++) {
      if (connection.session !== session || this.#missing(hooks).length === 0) return false;
      if (checks === 0) logger.warn("CONNACK waits for a slow afterConnect hook", clientFields(connection.clientId));
    }
    return hooks.finished;
  }

  #keep(session: Session, missing: readonly DeniedFilter[]): void {
    const connection = this.#connection;
    const withdrawn: DeniedFilter[] = [];
    for (const denied of missing) {
      const { filter, withdrawal } = denied;
      // The broker may have made a subscription whose origin is still unknown, so it is only reported.
      if (withdrawal !== undefined && connection.origins?.get(filter) === "unknown")
        connection.context.statistics.refusedSubscriptions.report(session, filter, withdrawal);
      else withdrawn.push(denied);
    }
    connection.inherited = inheritedMessagesOf(connection, session, withdrawn);
    dropWithdrawn(connection, session, withdrawn);
    connection.context.streams?.resumed(connection, session);
    resumeReplays(connection, session);
  }

  #replace(
    session: Session,
    { subscriptions }: ConnectHooks,
    missing: DeniedFilter,
    messages: readonly Arrival[],
  ): void {
    const connection = this.#connection;
    for (const { filter } of subscriptions) unsubscribe(connection, session, filter);
    connection.live?.leave(session);
    connection.live = null;
    connection.inherited = null;
    const lastConnection = session.persistent ? encodeLastConnection(describeConnection(connection)) : "";
    const renewed = connection.context.dependencies.sessions.renew(session, {
      ...this.#request,
      denied: missing,
      lastConnection,
    });
    connection.open(renewed);
    for (const entry of subscriptions) subscribe(connection, renewed, entry, 0);
    for (const { publication, subscription, retain } of messages)
      renewed.deliver(publication, { ...subscription, subscriber: renewed }, retain);
    connection.consumers?.start();
  }
}
