// The shared styles come first, so that the styles of a page override them.
import "../ui/tokens.css";
import "../ui/base.css";
import "../ui/components.css";
import "./layout.css";
import { render } from "preact";
import { useEffect, useLayoutEffect, useRef } from "preact/hooks";
import { account, begin, identityOf, isUnreachable, tokenInLink } from "../api/client.ts";
import { follow, unfollow } from "../api/live.ts";
import { dropAllDrafts } from "../editor/drafts.ts";
import { cancelConfirmation, Confirmations } from "../ui/dialog.tsx";
import { language } from "../ui/i18n.ts";
import { clearToasts, Toasts } from "../ui/toast.tsx";
import { Layout } from "./layout.tsx";
import { LogIn, Unreachable } from "./log-in.tsx";
import { followTenantInUrl } from "./tenant-select.tsx";

function App() {
  const who = account.value;
  const identity = identityOf(who);
  const draftOwner = useRef<string | null>(null);
  useEffect(() => {
    document.documentElement.lang = language.value;
  }, [language.value]);
  useLayoutEffect(() => {
    if (identity === null) return undefined;
    // Drafts survive an expired session, but not a change of account.
    if (draftOwner.current !== identity) dropAllDrafts();
    draftOwner.current = identity;
    follow();
    return () => {
      unfollow();
      cancelConfirmation();
      clearToasts();
    };
  }, [identity]);
  return (
    <>
      {who && <Layout key={identity} account={who} />}
      {who === null && <LogIn />}
      {who === undefined && isUnreachable.value && <Unreachable />}
      <Confirmations />
      <Toasts />
    </>
  );
}

addEventListener("hashchange", () => {
  // Pasting a login link into an open dashboard tab does not reload the page.
  if (tokenInLink() !== null) void begin();
});
followTenantInUrl();
render(<App />, document.getElementById("app") as HTMLElement);
void begin();
