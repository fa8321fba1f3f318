import { Ban, Gauge } from "lucide-preact";
import { useState } from "preact/hooks";
import type { ApiSchemas } from "../../../src/admin/http/api-types.ts";
import { call, type Page } from "../../api/client.ts";
import { failureOf } from "../../api/request.ts";
import { Button } from "../../ui/button.tsx";
import { toast } from "../../ui/toast.tsx";
import { BanDialog } from "../access/bans.tsx";
import { LimitForm } from "../limits/limit-form.tsx";
import { pathOf, type RateLimits } from "../limits/rate-limits.ts";
import { links } from "../../app/links.ts";
import { navigate } from "../../app/router.ts";
import type { ClientName } from "./client-name.ts";
import { texts } from "./texts.ts";

type OpenDialog = { readonly kind: "ban" } | { readonly kind: "limit"; readonly limits: RateLimits | null };

/** The Ban and Limit buttons of a client, with their dialogs. */
export function RestrictClient({ name: { clientId, tenant }, onChange }: { name: ClientName; onChange: () => void }) {
  const labels = texts();
  const [dialog, setDialog] = useState<OpenDialog | null>(null);
  const target = { name: clientId, ...(tenant === undefined ? {} : { tenant }) };
  const close = (): void => setDialog(null);
  const ban = async (): Promise<void> => {
    const { bans } = await call<ApiSchemas["Capabilities"]>("capabilities");
    // The Bans tab explains the setting that is missing.
    if (bans) setDialog({ kind: "ban" });
    else navigate(links.access("bans"));
  };
  const limit = async (): Promise<void> => {
    const { items } = await call<Page<RateLimits>>("rates");
    const path = pathOf({ scope: "client", ...target });
    setDialog({ kind: "limit", limits: items.find((limits) => pathOf(limits) === path) ?? null });
  };
  const report = (error: unknown): void => toast(failureOf(error).text, "danger");
  return (
    <>
      <Button size="small" icon={Gauge} onClick={() => limit().catch(report)}>
        {labels.limit}
      </Button>
      <Button size="small" variant="danger" icon={Ban} onClick={() => ban().catch(report)}>
        {labels.ban}
      </Button>
      {dialog?.kind === "ban" && <BanDialog ban={null} proposed={target} onSaved={onChange} onClose={close} />}
      {dialog?.kind === "limit" && (
        <LimitForm edited={dialog.limits} proposed={target} existing={[]} onSaved={onChange} onClose={close} />
      )}
    </>
  );
}
