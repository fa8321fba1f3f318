import type { ApiSchemas } from "../../../src/admin/http/api-types.ts";
import { withTenant } from "../../api/client.ts";
import { discardCauseOf, discardTexts } from "../../api/discards.ts";
import { dropText } from "../../api/explanations.ts";
import { Code } from "../../ui/code.tsx";
import { texts } from "./texts.ts";

interface AffectedProps {
  readonly alert: ApiSchemas["Alert"];
  /** Names an access file with its directory. */
  readonly showsPath?: boolean;
}

/** Names who or what a problem affects, in the selected language. Long names wrap. */
export function Affected(props: AffectedProps) {
  const { node } = props.alert;
  return (
    <>
      <Subject {...props} /> {node !== undefined && <Code>{node}</Code>}
    </>
  );
}

function Subject({ alert: { kind, subject, tenant, about = {} }, showsPath = false }: AffectedProps) {
  const { clientId, topic, receiver, file, source = "" } = about;
  if (about["omitted"] !== undefined) return <Code>{subject}</Code>;
  if (kind === "messagesDropped") {
    const name = clientId === undefined || clientId === "" ? topic : withTenant(clientId, tenant);
    return (
      <>
        {source === "" ? subject !== "" && dropText(subject) : texts().losses.hookFails(source)}{" "}
        {name !== undefined && name !== "" && <Code>{name}</Code>}
      </>
    );
  }
  if (clientId === undefined || kind === "sessionRefused") return <Code>{[subject, file].join(" ").trim()}</Code>;
  if (topic === undefined) return <Code>{withTenant(clientId, tenant)}</Code>;
  const cause = discardCauseOf(about["cause"]);
  const decider = cause === "access" && source === "" ? texts().noAllowRule : cause && discardTexts()[cause];
  return (
    <>
      <Code>{withTenant(clientId, tenant)}</Code> → <Code>{receiver ?? topic}</Code>
      {decider !== null && ` · ${decider} `}
      {source !== "" && <Code>{cause === "access" && !showsPath ? source.split("/").at(-1) : source}</Code>}
    </>
  );
}
