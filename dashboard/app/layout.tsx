import { CircleUser, LogOut, Menu, X } from "lucide-preact";
import { useEffect, useLayoutEffect, useRef, useState } from "preact/hooks";
import { type Account, logOut, selectedTenant, unappliedNodes } from "../api/client.ts";
import { outage } from "../api/live.ts";
import { dropAllDrafts } from "../editor/drafts.ts";
import icon from "../icon.svg";
import { Button } from "../ui/button.tsx";
import { language } from "../ui/i18n.ts";
import { Notice } from "../ui/problem.tsx";
import { commonTexts } from "../ui/texts.ts";
import { perform } from "../ui/toast.tsx";
import { Jump } from "./jump.tsx";
import { NotFound, PageOutlet } from "./page-outlet.tsx";
import { pageAt, pageGroups, type PageEntry, pages } from "./pages.ts";
import { LanguageButton, ThemeSwitch } from "./preference-buttons.tsx";
import { hrefOf, route } from "./router.ts";
import { TenantSelect } from "./tenant-select.tsx";
import { texts } from "./texts.ts";

/** Below this width, the sidebar is a drawer. layout.css has the same value. */
const narrowScreen = matchMedia("(width < 52rem)");

/** The sidebar, the top bar and the current page. */
export function Layout({ account }: { account: Account }) {
  const labels = texts();
  const main = useRef<HTMLElement>(null);
  const [isMenuOpen, setMenuOpen] = useState(false);
  const available = pages.filter(({ tenants }) => account.tenant === undefined || tenants !== undefined);
  const listed = available.filter(({ isForAdmins }) => isForAdmins !== true || account.role === "admin");
  const page = available.find((entry) => entry === pageAt(route.value.page));
  const shownPage = useRef(route.value.page);
  useEffect(() => {
    const close = (): void => setMenuOpen(false);
    narrowScreen.addEventListener("change", close);
    return () => narrowScreen.removeEventListener("change", close);
  }, []);
  useLayoutEffect(() => {
    if (shownPage.current === route.value.page) return;
    shownPage.current = route.value.page;
    setMenuOpen(false);
    scrollTo(0, 0);
    // Keyboard and screen reader users continue at the new content.
    if (main.current?.contains(document.activeElement) === false) main.current.focus({ preventScroll: true });
  }, [route.value.page]);
  return (
    <div class="shell" data-menu={isMenuOpen ? "open" : undefined}>
      <div class="shell-scrim" onClick={() => setMenuOpen(false)} />
      <Sidebar
        account={account}
        pages={listed}
        isOpen={isMenuOpen}
        onClose={() => setMenuOpen(false)}
        onSkip={() => main.current?.focus()}
      />
      <header class="shell-bar" inert={isMenuOpen}>
        <Button
          class="shell-menu"
          variant="ghost"
          icon={Menu}
          label={labels.menu}
          isExpanded={isMenuOpen}
          onClick={() => setMenuOpen(true)}
        />
        <Jump pages={listed} />
        <span class="spacer" />
        {(account.tenant !== undefined || page?.tenants === "selectable") && <TenantSelect />}
        <LanguageButton />
        {account.viaProxy !== true && (
          <Button
            variant="ghost"
            icon={LogOut}
            label={labels.logOut}
            onClick={() => perform(logOut().then(dropAllDrafts))}
          />
        )}
      </header>
      <main ref={main} class="shell-main" tabIndex={-1} inert={isMenuOpen}>
        <Warnings />
        {page === undefined ? <NotFound /> : <PageOutlet key={`${page.name} ${selectedTenant.value}`} page={page} />}
      </main>
    </div>
  );
}

/** The problems that affect every page. */
function Warnings() {
  const labels = texts();
  return (
    <>
      {outage.value !== null && (
        <Notice tone={outage.value === "unreachable" ? "danger" : "warning"} role="alert">
          {labels.outages[outage.value]}
        </Notice>
      )}
      {unappliedNodes.value !== null && (
        <Notice tone="warning" role="status">
          {labels.unapplied} {unappliedNodes.value}
        </Notice>
      )}
    </>
  );
}

interface SidebarProps {
  readonly account: Account;
  readonly pages: readonly PageEntry[];
  /** True while the sidebar is open as a drawer. */
  readonly isOpen: boolean;
  readonly onClose: () => void;
  readonly onSkip: () => void;
}

function Sidebar({ account, pages: listed, isOpen, onClose, onSkip }: SidebarProps) {
  const labels = texts();
  const sidebar = useRef<HTMLElement>(null);
  useEffect(() => {
    if (!isOpen) return undefined;
    const openedOn = route.peek().page;
    (sidebar.current?.querySelector<HTMLElement>("[aria-current]") ?? sidebar.current?.querySelector("a"))?.focus();
    return () => {
      if (route.peek().page === openedOn) document.querySelector<HTMLElement>(".shell-menu")?.focus();
    };
  }, [isOpen]);
  return (
    <nav
      ref={sidebar}
      class="shell-sidebar"
      aria-label={labels.menu}
      onKeyDown={({ key }) => key === "Escape" && onClose()}
    >
      <Button class="shell-skip" variant="primary" onClick={onSkip}>
        {labels.skip}
      </Button>
      <div class="shell-brand">
        <img src={icon} alt="" width="28" height="28" /> Akasa
        {isOpen && <Button variant="ghost" icon={X} label={commonTexts().close} onClick={onClose} />}
      </div>
      {pageGroups.map((group) => {
        const members = listed.filter((page) => page.group === group);
        return (
          members.length > 0 && (
            <div key={group} class="shell-group">
              <p>{labels.groups[group]}</p>
              {members.map(({ name, title, icon: Icon }) => (
                <a
                  key={name}
                  href={hrefOf([name])}
                  aria-current={name === pageAt(route.value.page)?.name ? "page" : undefined}
                  onClick={onClose}
                >
                  <Icon /> {title[language.value]}
                </a>
              ))}
            </div>
          )
        );
      })}
      <div class="shell-footer">
        <div class="shell-account">
          <CircleUser />
          <span class="truncate" title={account.name}>
            {account.name}
          </span>
          <small>{labels.roles[account.role]}</small>
        </div>
        <ThemeSwitch />
      </div>
    </nav>
  );
}
