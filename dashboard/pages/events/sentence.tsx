import type { ComponentChildren } from "preact";
import { isIntendedDrop } from "../../../src/foundation/base/intended-drop.ts";
import { dropText } from "../../api/explanations.ts";
import type { Happening } from "../../api/live.ts";
import { links } from "../../app/links.ts";
import type { Tone } from "../../ui/badge.tsx";
import { Code } from "../../ui/code.tsx";
import { exact, reasonCode as hexadecimal } from "../../ui/format.ts";
import { language } from "../../ui/i18n.ts";
import { reasonCodeTexts } from "./reason-codes.ts";
import { texts } from "./texts.ts";

/** The values of the `kind` filter. */
export const eventKinds = ["connected", "disconnected", "denied", "dropped", "flows"] as const;

/** One of {@link eventKinds}. */
export type EventKind = (typeof eventKinds)[number];

/** An event in words. */
export interface Description {
  readonly kind: EventKind;
  readonly tone: Tone;
  /** A sentence with `{client}`, `{topic}`, `{filter}`, `{address}`, `{user}` and `{flow}` in the place of names. */
  readonly template: string;
  /** The broker's own explanation, which is in English. */
  readonly detail: string;
}

type Fields = Happening["fields"];

const protocolNames: Readonly<Record<string, string>> = { 3: "3.1", 4: "3.1.1", 5: "5.0" };

/** Describes an event in the selected language. */
export function describe({ kind, fields }: Happening): Description {
  if (kind === "dropped") return describeDrop(fields);
  if (kind === "denied") return describeDenial(fields);
  if (kind === "flows") return describeFlow(fields);
  if (fields["event"] === "disconnected") return describeDisconnect(fields);
  const { sentences } = texts();
  const version = protocolNames[String(fields["protocolVersion"])] ?? "";
  const template = (typeof fields["userName"] === "string" ? sentences.connectedAs : sentences.connected)(version);
  return { kind: "connected", tone: "success", template, detail: "" };
}

function describeDisconnect({ reasonCode, reason }: Fields): Description {
  const { sentences } = texts();
  const base = { kind: "disconnected", detail: String(reason ?? "") } as const;
  if (typeof reasonCode !== "number") return { ...base, tone: "warning", template: sentences.lost };
  if (reasonCode >= 0x80) return { ...base, tone: "warning", template: sentences.ended(causeOf(reasonCode)) };
  return {
    ...base,
    tone: "neutral",
    template: reasonCode === 0x04 ? sentences.leftWithWill : sentences.left,
    detail: "",
  };
}

function describeDenial({ action, reasonCode, reason, topic }: Fields): Description {
  const { sentences } = texts();
  const cause = typeof reasonCode === "number" ? causeOf(reasonCode) : sentences.closedEarly;
  const request = action === "subscribe" ? sentences.subscribeDenied : sentences.publishDenied;
  const sentence =
    action === "connect" ? sentences.connectDenied : typeof topic === "string" ? request : sentences.requestDenied;
  return { kind: "denied", tone: "danger", template: sentence(cause), detail: String(reason ?? "") };
}

function describeDrop({ clientId, topic, count, reason }: Fields): Description {
  const { sentences } = texts();
  const messages = sentences.messages(exact(Number(count)), typeof topic === "string");
  const sentence = typeof clientId === "string" ? sentences.notDelivered : sentences.dropped;
  const tone = isIntendedDrop(String(reason)) ? "neutral" : "danger";
  return { kind: "dropped", tone, template: sentence(messages, dropText(String(reason))), detail: "" };
}

function describeFlow({ state, almostFull, error }: Fields): Description {
  const { flowStates, sentences } = texts();
  const known: Readonly<Record<string, string>> = flowStates;
  const template = `${known[String(state)] ?? sentences.flowChanged}${almostFull === true ? sentences.almostFull : ""}`;
  const isFine = almostFull !== true && (state === "running" || state === "paused" || state === "moving");
  return { kind: "flows", tone: isFine ? "info" : "warning", template, detail: String(error ?? "") };
}

function causeOf(code: number): string {
  return reasonCodeTexts[code]?.[language.value === "zh" ? 1 : 0] ?? texts().sentences.otherCode(hexadecimal(code));
}

/** Fills in the names of a template. Names are inserted as text, so braces in a name have no effect. */
export function Sentence({ template, fields }: { template: string; fields: Fields }) {
  return <>{template.split(/\{(\w+)\}/).map((part, index) => (index % 2 === 0 ? part : nameOf(part, fields)))}</>;
}

function nameOf(placeholder: string, fields: Fields): ComponentChildren {
  const text = (name: string): string => String(fields[name] ?? "");
  const tenant = text("tenant");
  switch (placeholder) {
    case "client":
      if (text("clientId") === "") return texts().sentences.unknownClient;
      // A refused client has no session, and so no page of its own.
      if (fields["action"] === "connect")
        return <NameLink name={text("clientId")} href={links.clients({ view: "refused", q: text("clientId") })} />;
      return <NameLink name={text("clientId")} href={links.client(text("clientId"), tenant)} />;
    case "topic":
      return <NameLink name={text("topic")} href={links.topic(text("topic"), tenant)} />;
    case "filter":
      return <NameLink name={text("topic")} href={links.topics({ filter: text("topic"), tenant })} />;
    case "flow":
      return <NameLink name={text("flow")} href={links.flow(text("flow"))} />;
    default:
      return <Code>{shortened(text(placeholder === "user" ? "userName" : placeholder))}</Code>;
  }
}

/** A client, topic or flow as a link. */
export function NameLink({ name, href }: { name: string; href: string }) {
  return (
    <a href={href}>
      <Code>{shortened(name)}</Code>
    </a>
  );
}

/** A name can have 65,535 bytes. */
export function shortened(text: string, length = 160): string {
  return text.length > length ? `${text.slice(0, length).toWellFormed()}…` : text;
}
