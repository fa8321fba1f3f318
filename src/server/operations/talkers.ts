import type { MessageTap } from "../../mqtt/session/mod.ts";
import type { Publication } from "../../storage/store/mod.ts";
import type { TenantChoice } from "../../mqtt/hooks/mod.ts";
import { localNameStart } from "../../foundation/protocol/mod.ts";
import { HeavyHitters } from "./heavy-hitters.ts";
import type { TalkersReport, TalkerSum } from "./watch-args.ts";
import { isSelected } from "./tenants.ts";

/** Counts traffic by client and topic while a `top` query is active. */
export class Talkers implements Omit<MessageTap, "routed"> {
  readonly #clients = new HeavyHitters();
  readonly #topics = new HeavyHitters();
  readonly #by: TalkerSum;
  readonly tenant: TenantChoice;

  constructor(by: TalkerSum, tenant?: TenantChoice) {
    this.tenant = tenant;
    this.#by = by;
  }

  published({ publisherId, topic, payload }: Publication): void {
    if (this.#by === "messagesIn") this.add(publisherId, topic.name, 1);
    if (this.#by === "bytesIn") this.add(publisherId, topic.name, payload.length);
  }

  sent(clientId: string, { topic, payload }: Publication): void {
    if (this.#by === "messagesOut") this.add(clientId, topic.name, 1);
    if (this.#by === "bytesOut") this.add(clientId, topic.name, payload.length);
  }

  /** Takes qualified names. */
  add(clientId: string | null, topic: string | null, amount: number): void {
    if (!isSelected(this.tenant, topic ?? clientId ?? "")) return;
    // A flow that drops a tenant's message is not a client of that tenant.
    if (clientId !== null && clientId !== "" && isSelected(this.tenant, clientId)) this.#clients.add(clientId, amount);
    // On a quiet broker, $SYS topics would crowd out the application's topics.
    if (topic !== null && !topic.startsWith("$SYS/", localNameStart(topic))) this.#topics.add(topic, amount);
  }

  report(): TalkersReport {
    const error = Math.max(this.#clients.error, this.#topics.error);
    return { clients: this.#clients.sums(), topics: this.#topics.sums(), error };
  }
}
