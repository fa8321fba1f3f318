import { DatabaseBackup, Download } from "lucide-preact";
import { LinkButton } from "../../ui/button.tsx";
import { Card } from "../../ui/card.tsx";
import { CodeBlock } from "../../ui/code.tsx";
import { EmptyState } from "../../ui/empty-state.tsx";
import { Notice } from "../../ui/problem.tsx";
import { toast } from "../../ui/toast.tsx";
import { texts } from "./texts.ts";

/** Offers the backup as a link, so that the browser streams it to disk and reports a truncated download. */
export function BackupTab({ isAvailable }: { isAvailable: boolean }) {
  const labels = texts();
  if (!isAvailable)
    return (
      <Card>
        <EmptyState icon={DatabaseBackup} title={labels.noBackup}>
          {labels.noBackupHelp}
        </EmptyState>
      </Card>
    );
  const file = `akasa-${new Date().toISOString().slice(0, 10)}.ndjson`;
  const download = (
    <span onClick={() => toast(labels.downloading, "info")}>
      <LinkButton variant="primary" icon={Download} href="api/v1/backup" download={file}>
        {labels.download}
      </LinkButton>
    </span>
  );
  return (
    <>
      <Card title={labels.backupTitle} description={labels.backupHelp} actions={download}>
        <Notice>{labels.backupExcludes}</Notice>
      </Card>
      <Card title={labels.restoreTitle} description={labels.restoreHelp}>
        <div class="stack">
          <CodeBlock text={`akasa import new-data < ${file}`} />
          <p class="quiet">{labels.restoreCluster}</p>
          <CodeBlock text={`akasa cluster restore --config akasa.yaml ${file}`} />
        </div>
      </Card>
    </>
  );
}
