import type { ApiSchemas } from "../../../src/admin/http/api-types.ts";
import { call } from "../../api/client.ts";
import { usePoll } from "../../api/poll.ts";
import { Code } from "../../ui/code.tsx";
import { defineTexts } from "../../ui/i18n.ts";
import { Notice } from "../../ui/problem.tsx";

const texts = defineTexts({
  en: {
    before: "Only programs on this machine can connect. To accept devices from the network with TLS, run",
    after: "on the broker's machine. It keeps everything that you create here.",
  },
  zh: {
    before: "目前只有本机程序可以连接。若要通过 TLS 接受网络上的设备，请在服务器所在的机器上运行",
    after: "。在此创建的所有内容都会保留。",
  },
});

/** Points to `akasa init` while the broker runs as it was installed. */
export function FirstStart() {
  const { data } = usePoll(() => call<ApiSchemas["Capabilities"]>("capabilities"), null);
  if (data?.initCommand === undefined) return null;
  return (
    <Notice tone="neutral">
      {texts().before} <Code>{data.initCommand}</Code> {texts().after}
    </Notice>
  );
}
