// The shared styles come first, so that the styles of a page override them.
import "../ui/tokens.css";
import "../ui/base.css";
import "../ui/components.css";
import "./layout.css";
import { render } from "preact";
import { useEffect } from "preact/hooks";
import { account, begin, tokenInLink } from "../api/client.ts";
import { follow, unfollow } from "../api/live.ts";
import { Confirmations } from "../ui/dialog.tsx";
import { language } from "../ui/i18n.ts";
import { Toasts } from "../ui/toast.tsx";
import { Layout } from "./layout.tsx";
import { LogIn } from "./log-in.tsx";

function App() {
  const who = account.value;
  const isLoggedIn = who !== null && who !== undefined;
  useEffect(() => {
    document.documentElement.lang = language.value;
  }, [language.value]);
  useEffect(() => {
    if (!isLoggedIn) return undefined;
    follow();
    return unfollow;
  }, [isLoggedIn]);
  return (
    <>
      {isLoggedIn && <Layout account={who} />}
      {who === null && (
        <main>
          <h1>Akasa</h1>
          <LogIn />
        </main>
      )}
      <Confirmations />
      <Toasts />
    </>
  );
}

addEventListener("hashchange", () => {
  // Pasting a login link into an open dashboard tab does not reload the page.
  if (tokenInLink() !== null) void begin();
});
render(<App />, document.getElementById("app") as HTMLElement);
void begin();
