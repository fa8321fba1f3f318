import { RefreshCw } from "lucide-preact";
import { useState } from "preact/hooks";
import type { ApiSchemas } from "../../../src/admin/http/api-types.ts";
import { call } from "../../api/client.ts";
import { type Failure, failureOf } from "../../api/request.ts";
import type { Tone } from "../../ui/badge.tsx";
import { Button } from "../../ui/button.tsx";
import { Card } from "../../ui/card.tsx";
import { Code } from "../../ui/code.tsx";
import { Notice, Problem } from "../../ui/problem.tsx";
import { texts } from "./texts.ts";

type Reloaded = ApiSchemas["Reloaded"];

/** Reloads the configuration, and shows what took effect, what needs a restart, and what is invalid. */
export function ReloadTab() {
  const labels = texts();
  const [result, setResult] = useState<Reloaded | Failure | null>(null);
  const reload = async (): Promise<void> => {
    setResult(null);
    setResult(await call<Reloaded>("reload", "POST").catch(failureOf));
  };
  const button = (
    <Button variant="primary" icon={RefreshCw} onClick={reload}>
      {labels.reloadNow}
    </Button>
  );
  return (
    <>
      <Card title={labels.reloadTitle} description={labels.reloadHelp} actions={button} />
      <div class="stack" role="status">
        {result !== null && ("applied" in result ? <Outcome {...result} /> : <Problem text={result} />)}
      </div>
    </>
  );
}

function Outcome({ applied, requiresRestart, problems = [] }: Reloaded) {
  const labels = texts();
  const list = (tone: Tone, title: string, items: readonly string[]) =>
    items.length > 0 && (
      <Notice tone={tone}>
        <p>{title}</p>
        {items.map((item) => (
          <p key={item}>
            <Code>{item}</Code>
          </p>
        ))}
      </Notice>
    );
  if (applied.length + requiresRestart.length + problems.length === 0)
    return <Notice tone="success">{labels.unchanged}</Notice>;
  return (
    <>
      {list("danger", labels.invalidFiles, problems)}
      {list("success", labels.applied, applied)}
      {list("warning", labels.requiresRestart, requiresRestart)}
    </>
  );
}
