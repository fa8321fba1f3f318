import { useEffect, useRef } from "preact/hooks";
import { isLimitedToTenant, selectedTenant } from "../../api/client.ts";
import { queryParameter, setQuery } from "../../app/router.ts";

/** The tenant in the URL, or else the selected tenant. Null: no tenant, or the account's own tenant. */
export function pageTenant(): string | null {
  const linked = queryParameter("tenant");
  if (isLimitedToTenant()) return null;
  return linked === "" ? selectedTenant.value : encodeURIComponent(linked);
}

/** Like {@link pageTenant}. Using the tenant selector also removes the tenant from the URL. */
export function usePageTenant(): string | null {
  const selected = selectedTenant.value;
  const previous = useRef(selected);
  useEffect(() => {
    if (previous.current !== selected) setQuery({ tenant: null }, { replace: true });
    previous.current = selected;
  }, [selected]);
  return pageTenant();
}
