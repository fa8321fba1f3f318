import { FileCog } from "lucide-preact";
import { Card } from "./card.tsx";
import { CodeBlock } from "./code.tsx";
import { EmptyState } from "./empty-state.tsx";
import { defineTexts } from "./i18n.ts";

const texts = defineTexts({
  en: { advice: (setting: string) => `Set ${setting} in the configuration, and restart the broker.` },
  zh: { advice: (setting) => `请在配置中设置 ${setting}，然后重启服务器。` },
});

/** Takes the place of a feature that needs a setting. `example` is YAML. */
export function NotConfigured({ title, setting, example }: { title: string; setting: string; example: string }) {
  return (
    <Card>
      <EmptyState icon={FileCog} title={title}>
        <div class="stack">
          <p>{texts().advice(setting)}</p>
          <CodeBlock text={example} />
        </div>
      </EmptyState>
    </Card>
  );
}
