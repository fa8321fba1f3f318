import { useState } from "preact/hooks";
import type { ApiSchemas } from "../../../src/admin/http/api-types.ts";
import { call } from "../../api/client.ts";
import { useRequest } from "../../api/request.ts";
import { Button } from "../../ui/button.tsx";
import { CodeBlock } from "../../ui/code.tsx";
import { Dialog } from "../../ui/dialog.tsx";
import { Field } from "../../ui/field.tsx";
import { fieldsOf } from "../../ui/form.ts";
import { Notice, Problem } from "../../ui/problem.tsx";
import { commonTexts } from "../../ui/texts.ts";
import { texts } from "./texts.ts";

/** Adds a node to the cluster, and returns the configuration that the node needs. */
async function addNode(name: string): Promise<string> {
  const { nodes, etcd } = await call<ApiSchemas["ClusterAddresses"]>("cluster/nodes", "POST", { name });
  return [
    "cluster:",
    `  node: ${JSON.stringify(name)}`,
    `  nodes: ${JSON.stringify(nodes)}`,
    ...(etcd.length === 0 ? [] : [`  etcd: ${JSON.stringify(etcd)}`]),
  ].join("\n");
}

export function AddNode({ onClose }: { onClose: () => void }) {
  const labels = texts();
  const [configuration, problem, request] = useRequest<string>();
  const [isBusy, setBusy] = useState(false);
  if (configuration !== null) {
    return (
      <Dialog key="added" title={labels.join} onClose={onClose}>
        <Notice tone="success" role="status">
          {labels.joinHelp}
        </Notice>
        <CodeBlock text={configuration} />
      </Dialog>
    );
  }
  const submit = (event: SubmitEvent): void => {
    setBusy(true);
    request(addNode((fieldsOf(event)["node"] ?? "").trim()).finally(() => setBusy(false)));
  };
  const actions = (
    <>
      <Button onClick={onClose}>{commonTexts().cancel}</Button>
      <Button type="submit" variant="primary" isBusy={isBusy}>
        {labels.addNode}
      </Button>
    </>
  );
  return (
    <Dialog title={labels.join} onClose={onClose} onSubmit={submit} actions={actions}>
      <Field label={labels.nodeAddress} help={labels.nodeAddressHelp}>
        <input class="mono" name="node" required placeholder="mqtt-4.example.com" autocomplete="off" />
      </Field>
      <Problem text={problem} />
    </Dialog>
  );
}
