import { Button } from "./button.tsx";
import { CodeBlock } from "./code.tsx";
import { Dialog } from "./dialog.tsx";
import { defineTexts } from "./i18n.ts";
import { Notice } from "./problem.tsx";

const texts = defineTexts({
  en: { once: "Copy it now. The broker stores only a hash, so it cannot be shown again.", done: "Done" },
  zh: { once: "请立即复制。服务器只保存哈希值，之后无法再次显示。", done: "完成" },
});

/** Shows a generated secret, which the API returns only once. */
export function SecretDialog({ title, secret, onClose }: { title: string; secret: string; onClose: () => void }) {
  const done = (
    <Button variant="primary" onClick={onClose}>
      {texts().done}
    </Button>
  );
  return (
    <Dialog title={title} actions={done} onClose={onClose}>
      <CodeBlock text={secret} />
      <Notice tone="warning">{texts().once}</Notice>
    </Dialog>
  );
}
