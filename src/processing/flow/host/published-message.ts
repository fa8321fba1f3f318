import { decodeForwardedProperties } from "../../../foundation/codec/mod.ts";
import { localName, type Properties, type Qos, tenantField } from "../../../foundation/protocol/mod.ts";
import type { Publication } from "../../../storage/store/mod.ts";
import type { FlowDefinition } from "../definition/flow-definition.ts";

/** A message that a flow publishes on this broker. */
export interface PublishedMessage {
  readonly topic: string;
  readonly tenant?: string;
  readonly payload: Uint8Array;
  readonly qos: Qos;
  readonly retain: boolean;
  readonly properties: Readonly<Properties>;
  readonly publisherId: string;
  readonly userName?: string;
}

export function publishedMessageOf(publication: Publication): PublishedMessage {
  const { topic, payload, qos, retain, publisherId, userName, messageExpiryInterval: expiry } = publication;
  const { bytes, propertiesStart, propertiesEnd } = publication;
  const forwarded = decodeForwardedProperties(bytes, propertiesStart, propertiesEnd);
  const properties = expiry < 0 ? forwarded : { ...forwarded, messageExpiryInterval: expiry };
  return {
    topic: localName(topic.name),
    ...tenantField(topic.name),
    payload,
    qos,
    retain,
    properties,
    publisherId: localName(publisherId),
    ...(userName === null ? {} : { userName }),
  };
}

/** False if the flow publishes in one fixed tenant, so that waiting for that tenant delays no other. */
export function servesSeveralTenants(definition: FlowDefinition): boolean {
  const { tenant } = definition.target as { readonly tenant?: unknown };
  return typeof tenant !== "string" || !/^\s*(["'])[\w.-]*\1\s*$/.test(tenant);
}
