import { effect } from "@preact/signals";
import { Building2 } from "lucide-preact";
import type { ApiSchemas } from "../../src/admin/http/api-types.ts";
import { account, call, type Page, selectedTenant } from "../api/client.ts";
import { usePoll } from "../api/poll.ts";
import { Badge } from "../ui/badge.tsx";
import { pageAt } from "./pages.ts";
import { hrefWith, navigate, queryParameter, route, setQuery } from "./router.ts";
import { texts } from "./texts.ts";

/** The query parameter of the selection. The parameter `tenant` belongs to the client or topic that a page shows. */
const parameter = "inTenant";
const refreshMilliseconds = 30_000;

/** Carries the selection over to links that do not have it. */
let lastSelection: string | null = null;

/** Keeps {@link selectedTenant} and the URL in step. Pages without the selector have no selected tenant. */
export function followTenantInUrl(): void {
  effect(() => {
    const who = account.value;
    const isSelectable = pageAt(route.value.page)?.tenants === "selectable";
    if (!who || who.tenant !== undefined) lastSelection = null;
    else if (isSelectable) lastSelection = queryParameter(parameter) || lastSelection;
    const itemTenant = queryParameter("tenant");
    if (isSelectable && itemTenant !== "" && itemTenant !== lastSelection && queryParameter(parameter) === "")
      lastSelection = null;
    selectedTenant.value = isSelectable ? lastSelection : null;
    if (isSelectable && lastSelection !== null && queryParameter(parameter) === "") {
      setQuery({ [parameter]: lastSelection }, { replace: true });
    }
  });
}

function select(tenant: string): void {
  lastSelection = null;
  // The open client or topic belongs to the previous tenant.
  navigate(hrefWith({ [parameter]: tenant, tenant: null }, []));
}

/** Shows the account's tenant, or lets the user select a tenant. Hidden on a broker without tenants. */
export function TenantSelect() {
  const labels = texts();
  const own = account.value?.tenant;
  const load = own === undefined ? () => call<Page<ApiSchemas["Tenant"]>>("tenants") : null;
  const { data } = usePoll(load, refreshMilliseconds);
  if (own !== undefined) {
    return (
      <span class="shell-tenant">
        <Badge tone="info" icon={Building2}>
          <span class="truncate">{`${labels.tenant}: ${own}`}</span>
        </Badge>
      </span>
    );
  }
  const selected = selectedTenant.value;
  const names = new Set([...(data?.items ?? []).map(({ tenant }) => tenant), ...(selected === null ? [] : [selected])]);
  if (names.size === 0) return null;
  return (
    <span class="shell-tenant">
      <Building2 />
      <select
        aria-label={labels.tenant}
        value={selected ?? ""}
        onChange={({ currentTarget }) => select(currentTarget.value)}
      >
        <option value="">{labels.all}</option>
        {Array.from(names, (name) => (
          <option key={name} value={name}>
            {name}
          </option>
        ))}
      </select>
    </span>
  );
}
