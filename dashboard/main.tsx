import { signal } from "@preact/signals";
import { render } from "preact";
import { useEffect } from "preact/hooks";
import { Access } from "./access.tsx";
import { Problem, useRequest } from "./answer.tsx";
import { account, begin, isLimitedToTenant, logOut, selectedTenant, tokenInLink, unappliedNodes } from "./api.ts";
import { Clients } from "./clients.tsx";
import { dropAllDrafts } from "./drafts.ts";
import { Events } from "./events.tsx";
import { Flows } from "./flows.tsx";
import icon from "./icon.svg";
import { follow, unfollow } from "./live.ts";
import { LimitsPage } from "./limits.tsx";
import { LogIn } from "./log-in.tsx";
import { Messages } from "./messages.tsx";
import { Nodes } from "./nodes.tsx";
import { Overview } from "./overview.tsx";
import { Rules } from "./rules.tsx";
import { Settings } from "./settings.tsx";
import "./style.css";
import { Topics } from "./topics.tsx";
import { choose, language, languages, texts } from "./texts.ts";
import { watchTroubles } from "./troubles.ts";
import { TenantSelect } from "./tenant-select.tsx";

const pages = {
  overview: Overview,
  clients: Clients,
  topics: Topics,
  access: Access,
  limits: LimitsPage,
  messages: Messages,
  rules: Rules,
  flows: Flows,
  events: Events,
  nodes: Nodes,
  settings: Settings,
} as const;
type PageName = keyof typeof pages;
const names = Object.keys(pages) as PageName[];

/** The pages that show the clients and messages of a selected tenant. */
const selectingPages: ReadonlySet<PageName> = new Set(["clients", "topics", "messages"]);
/** The pages of an account that is limited to a tenant. */
const tenantPages: ReadonlySet<PageName> = new Set(["overview", ...selectingPages, "events"]);

const page = signal<PageName>("overview");

function show(): void {
  const wanted = location.hash.slice(1) as PageName;
  page.value = names.includes(wanted) ? wanted : "overview";
}

function App() {
  const labels = texts();
  const who = account.value;
  const isIn = who !== null && who !== undefined;
  useEffect(() => {
    document.documentElement.lang = language.value;
  }, [language.value]);
  useEffect(() => {
    if (!isIn) return undefined;
    follow();
    const stopWatching = watchTroubles();
    return () => {
      stopWatching();
      unfollow();
    };
  }, [isIn]);
  useEffect(() => {
    // On a phone, the navigation bar is wider than the screen.
    document.querySelector("nav [aria-current]")?.scrollIntoView({ block: "nearest", inline: "center" });
  }, [isIn, page.value, language.value]);
  const [, logOutProblem, request] = useRequest<void>();
  const isOffered = (name: PageName): boolean => !isLimitedToTenant() || tenantPages.has(name);
  const Page = pages[isOffered(page.value) ? page.value : "overview"];
  return (
    <>
      <header>
        <h1>
          <img src={icon} alt="" width="28" height="28" /> Akasa
        </h1>
        {isIn && (
          <nav>
            {names
              .filter(isOffered)
              .filter((name) => name !== "settings" || who.role === "admin")
              .map((name) => (
                <a key={name} href={`#${name}`} aria-current={name === page.value ? "page" : undefined}>
                  {labels[name]}
                </a>
              ))}
          </nav>
        )}
        <div class="row">
          {(Object.keys(languages) as (keyof typeof languages)[])
            .filter((one) => one !== language.value)
            .map((one) => (
              <button key={one} type="button" lang={one} onClick={() => choose(one)}>
                {languages[one]}
              </button>
            ))}
          {isIn && who.viaProxy !== true && (
            <button
              type="button"
              onClick={() => {
                dropAllDrafts();
                request(logOut());
              }}
            >
              {labels.logOut}
            </button>
          )}
        </div>
      </header>
      <Problem text={logOutProblem} />
      <main>
        {isIn && unappliedNodes.value !== null && (
          <p class="condition bad" role="status">
            {texts().unapplied} {unappliedNodes.value}
          </p>
        )}
        {isIn && (isLimitedToTenant() || selectingPages.has(page.value)) && <TenantSelect />}
        {isIn ? <Page key={selectedTenant.value} /> : who === null && <LogIn />}
      </main>
    </>
  );
}

show();
addEventListener("hashchange", () => {
  show();
  // Pasting a login link into an open dashboard tab does not reload the page.
  if (tokenInLink() !== null) void begin();
});
render(<App />, document.getElementById("app") as HTMLElement);
void begin();
