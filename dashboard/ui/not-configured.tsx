import { FileCog } from "lucide-preact";
import type { ApiSchemas } from "../../src/admin/http/api-types.ts";
import { call } from "../api/client.ts";
import { usePoll } from "../api/poll.ts";
import { Card } from "./card.tsx";
import { CodeBlock } from "./code.tsx";
import { EmptyState } from "./empty-state.tsx";
import { defineTexts } from "./i18n.ts";
import { Notice } from "./problem.tsx";

type Feature = ApiSchemas["SetupAdvice"]["feature"];

const texts = defineTexts({
  en: {
    add: (section: string) => `Add this line to ${section && `the section "${section}" of `}the configuration file:`,
    change: (section: string) =>
      `Change the existing key in ${section && `the section "${section}" of `}the configuration file to:`,
    environment: (_section: string) => "Set this environment variable for the broker:",
    restart: "Then restart the broker. In a cluster, do this on every node.",
    endsAnonymous: "After the restart, clients need a user name and password.",
    askAdmin: "An administrator has to change the configuration.",
  },
  zh: {
    add: (section) => `请将下面一行加入配置文件${section && `的“${section}”部分`}：`,
    change: (section) => `请将配置文件${section && `“${section}”部分`}中已有的设置项改为：`,
    environment: () => "请为服务器设置此环境变量：",
    restart: "然后重启服务器。在集群中，请在每个节点上执行。",
    endsAnonymous: "重启后，客户端需要用户名和密码。",
    askAdmin: "需要管理员修改配置。",
  },
});

/** The changes to the configuration that a feature needs. The broker derives them from what is already set. */
export function SetupSteps({ feature }: { feature: Feature }) {
  const labels = texts();
  const { data } = usePoll(() => call<ApiSchemas["Capabilities"]>("capabilities"), null);
  if (data === null) return null;
  const advice = data.advice?.find((entry) => entry.feature === feature);
  if (advice === undefined) return <p>{labels.askAdmin}</p>;
  return (
    <div class="stack">
      {advice.steps.map(({ action, section, text }) => (
        <div key={text} class="stack">
          <p>{labels[action](section)}</p>
          <CodeBlock text={text} />
        </div>
      ))}
      <p>{labels.restart}</p>
      {advice.endsAnonymousAccess && <Notice tone="warning">{labels.endsAnonymous}</Notice>}
    </div>
  );
}

/** Takes the place of a feature that needs a setting. */
export function NotConfigured({ title, feature }: { title: string; feature: Feature }) {
  return (
    <Card>
      <EmptyState icon={FileCog} title={title}>
        <SetupSteps key={feature} feature={feature} />
      </EmptyState>
    </Card>
  );
}
