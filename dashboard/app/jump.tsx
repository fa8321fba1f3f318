import { Hash, type LucideIcon, MonitorSmartphone, Search } from "lucide-preact";
import { useEffect, useId, useState } from "preact/hooks";
import { call, inTenant, isLimitedToTenant, type Page, withTenant } from "../api/client.ts";
import { usePoll } from "../api/poll.ts";
import { Button } from "../ui/button.tsx";
import { useDebounced } from "../ui/debounce.ts";
import { Dialog } from "../ui/dialog.tsx";
import { language } from "../ui/i18n.ts";
import { Problem } from "../ui/problem.tsx";
import { links } from "./links.ts";
import type { PageEntry } from "./pages.ts";
import { hrefOf, navigate } from "./router.ts";
import { texts } from "./texts.ts";

interface Target {
  readonly kind: "page" | "client" | "topic";
  readonly name: string;
  readonly href: string;
  readonly icon: LucideIcon;
}

const matchesMax = 6;
/** A search returns empty pages while it scans a long list. */
const requestsMax = 20;
const shortcut = /Mac|iPhone|iPad/.test(navigator.userAgent) ? "⌘ K" : "Ctrl K";

async function search<Item>(list: string, text: string): Promise<readonly (Item & { readonly tenant?: string })[]> {
  const query = new URLSearchParams({ text, limit: String(matchesMax) });
  for (let count = 0; count < requestsMax; count++) {
    const { items, next } = await call<Page<Item & { readonly tenant?: string }>>(inTenant(`${list}?${query}`));
    if (items.length > 0 || next === null) return items;
    query.set("after", next);
  }
  return [];
}

async function findTargets(text: string): Promise<Target[]> {
  const [clients, topics] = await Promise.all([
    search<{ readonly clientId: string }>("clients", text),
    search<{ readonly topic: string }>("topics", text),
  ]);
  const inLink = (tenant: string | undefined): string | undefined => (isLimitedToTenant() ? undefined : tenant);
  const targets = [
    ...clients.map(({ clientId, tenant }): Target => ({
      kind: "client",
      name: withTenant(clientId, tenant),
      href: links.client(clientId, inLink(tenant)),
      icon: MonitorSmartphone,
    })),
    ...topics.map(({ topic, tenant }): Target => ({
      kind: "topic",
      name: withTenant(topic, tenant),
      href: links.topic(topic, inLink(tenant)),
      icon: Hash,
    })),
  ];
  // Several shards may list the same topic.
  return [...new Map(targets.map((target) => [target.href, target])).values()];
}

/** A button and a keyboard shortcut that open a search over pages, clients and topics. */
export function Jump({ pages }: { pages: readonly PageEntry[] }) {
  const [isOpen, setOpen] = useState(false);
  useEffect(() => {
    const open = (event: KeyboardEvent): void => {
      if (!(event.ctrlKey || event.metaKey) || event.key !== "k" || event.defaultPrevented) return;
      event.preventDefault();
      if (document.querySelector("dialog[open]") === null) setOpen(true);
    };
    addEventListener("keydown", open);
    return () => removeEventListener("keydown", open);
  }, []);
  return (
    <>
      <Button class="jump-button" icon={Search} onClick={() => setOpen(true)}>
        <span>{texts().jump}</span>
        <kbd aria-hidden="true">{shortcut}</kbd>
      </Button>
      {isOpen && <JumpDialog pages={pages} onClose={() => setOpen(false)} />}
    </>
  );
}

function JumpDialog({ pages, onClose }: { pages: readonly PageEntry[]; onClose: () => void }) {
  const labels = texts();
  const id = useId();
  const [typed, setTyped] = useState("");
  const [index, setIndex] = useState(0);
  const text = typed.trim();
  const settled = useDebounced(text);
  const { data, problem } = usePoll(settled === "" ? null : () => findTargets(settled), null, [settled]);
  const found = settled === text ? data : null;
  const targets: Target[] = [
    ...pages
      .filter(({ title }) => Object.values(title).some((name) => name.toLowerCase().includes(text.toLowerCase())))
      .map(({ name, title, icon }): Target => ({
        kind: "page",
        name: title[language.value],
        href: hrefOf([name]),
        icon,
      })),
    ...(found ?? []),
  ];
  useEffect(() => {
    document.getElementById(`${id}-${index}`)?.scrollIntoView({ block: "nearest" });
  }, [index]);
  const go = (target: Target | undefined): void => {
    if (target === undefined) return;
    onClose();
    navigate(target.href);
  };
  const move = (event: KeyboardEvent): void => {
    const step = event.key === "ArrowDown" ? 1 : event.key === "ArrowUp" ? -1 : 0;
    if (step === 0 || targets.length === 0) return;
    event.preventDefault();
    setIndex((index + step + targets.length) % targets.length);
  };
  return (
    <Dialog title={labels.jump} onClose={onClose} onSubmit={() => go(targets[index])}>
      <input
        role="combobox"
        aria-label={labels.jumpHelp}
        aria-expanded={targets.length > 0}
        aria-controls={id}
        aria-activedescendant={index < targets.length ? `${id}-${index}` : undefined}
        placeholder={labels.jumpHelp}
        autocomplete="off"
        spellcheck={false}
        value={typed}
        onInput={({ currentTarget }) => {
          setTyped(currentTarget.value);
          setIndex(0);
        }}
        onKeyDown={move}
      />
      <Problem text={problem} />
      <ul id={id} class="jump-list" role="listbox" aria-label={labels.jump} hidden={targets.length === 0}>
        {targets.map((target, at) => (
          <li
            key={target.href}
            id={`${id}-${at}`}
            role="option"
            aria-selected={at === index}
            onClick={() => go(target)}
          >
            <target.icon />
            <span class={target.kind === "page" ? "truncate" : "truncate mono"}>{target.name}</span>
            <span class="quiet">{labels.jumpKinds[target.kind]}</span>
          </li>
        ))}
      </ul>
      {targets.length === 0 && found !== null && (
        <p class="quiet" role="status">
          {labels.noMatches}
        </p>
      )}
    </Dialog>
  );
}
