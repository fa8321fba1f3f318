import { useEffect, useState } from "preact/hooks";
import type { ApiSchemas } from "../../src/http/api-types.ts";
import { account, call, selectedTenant } from "../api/client.ts";
import { texts } from "./texts.ts";

/** Shows the account's tenant, or lets the user select a tenant. Hidden on a broker without tenants. */
export function TenantSelect() {
  const labels = texts();
  const own = account.value?.tenant;
  const [names, setNames] = useState<readonly string[]>([]);
  useEffect(() => {
    if (own !== undefined) {
      selectedTenant.value = null;
      return;
    }
    call<{ readonly items: readonly ApiSchemas["Tenant"][] }>("tenants").then(
      ({ items }) => setNames(items.map(({ tenant }) => tenant)),
      // The page also works without the list.
      () => {},
    );
  }, [own]);
  if (own !== undefined) return <p class="quiet">{`${labels.tenant}: ${own}`}</p>;
  if (names.length === 0) return null;
  return (
    <label>
      {labels.tenant}
      <select
        value={selectedTenant.value ?? ""}
        onChange={({ currentTarget: { value } }) => (selectedTenant.value = value === "" ? null : value)}
      >
        <option value="">{labels.all}</option>
        {names.map((name) => (
          <option key={name}>{name}</option>
        ))}
      </select>
    </label>
  );
}
