import { Languages, LogOut, Menu } from "lucide-preact";
import { useEffect, useState } from "preact/hooks";
import { type Account, logOut, selectedTenant, unappliedNodes } from "../api/client.ts";
import { dropAllDrafts } from "../editor/drafts.ts";
import icon from "../icon.svg";
import { Button } from "../ui/button.tsx";
import { chooseLanguage, language, languages } from "../ui/i18n.ts";
import { Notice } from "../ui/problem.tsx";
import { perform } from "../ui/toast.tsx";
import { NotFound, PageOutlet } from "./page-outlet.tsx";
import { pageGroups, type PageEntry, pages } from "./pages.ts";
import { hrefOf, route } from "./router.ts";
import { TenantSelect } from "./tenant-select.tsx";
import { texts } from "./texts.ts";

/** The sidebar, the top bar and the current page. */
export function Layout({ account }: { account: Account }) {
  const labels = texts();
  const [isMenuOpen, setMenuOpen] = useState(false);
  const available = pages.filter(({ tenants }) => account.tenant === undefined || tenants !== undefined);
  const page = available.find(({ name }) => name === route.value.page);
  const other = language.value === "en" ? "zh" : "en";
  useEffect(() => setMenuOpen(false), [route.value]);
  return (
    <div class="shell" data-menu={isMenuOpen ? "open" : undefined}>
      <div class="shell-scrim" onClick={() => setMenuOpen(false)} />
      <Sidebar pages={available.filter(({ isForAdmins }) => isForAdmins !== true || account.role === "admin")} />
      <header class="shell-bar">
        <Button class="shell-menu" variant="ghost" icon={Menu} label={labels.menu} onClick={() => setMenuOpen(true)} />
        <span class="spacer" />
        {(account.tenant !== undefined || page?.tenants === "selectable") && <TenantSelect />}
        <Button variant="ghost" icon={Languages} lang={other} onClick={() => chooseLanguage(other)}>
          {languages[other]}
        </Button>
        {account.viaProxy !== true && (
          <Button
            variant="ghost"
            icon={LogOut}
            label={labels.logOut}
            onClick={() => perform(logOut().then(dropAllDrafts))}
          />
        )}
      </header>
      <main class="shell-main">
        {unappliedNodes.value !== null && (
          <Notice tone="warning" role="status">
            {labels.unapplied} {unappliedNodes.value}
          </Notice>
        )}
        {page === undefined ? <NotFound /> : <PageOutlet key={`${page.name} ${selectedTenant.value}`} page={page} />}
      </main>
    </div>
  );
}

function Sidebar({ pages: listed }: { pages: readonly PageEntry[] }) {
  return (
    <nav class="shell-sidebar" aria-label={texts().menu}>
      <div class="shell-brand">
        <img src={icon} alt="" width="28" height="28" /> Akasa
      </div>
      {pageGroups.map((group) => {
        const members = listed.filter((page) => page.group === group);
        return (
          members.length > 0 && (
            <div key={group} class="shell-group">
              <p>{texts().groups[group]}</p>
              {members.map(({ name, title, icon: Icon }) => (
                <a key={name} href={hrefOf([name])} aria-current={name === route.value.page ? "page" : undefined}>
                  <Icon /> {title[language.value]}
                </a>
              ))}
            </div>
          )
        );
      })}
    </nav>
  );
}
