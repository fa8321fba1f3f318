import {
  Braces,
  Building2,
  Gauge,
  History,
  KeyRound,
  LayoutDashboard,
  ListTree,
  MonitorSmartphone,
  ScrollText,
  Send,
  Server,
  Settings,
  ShieldCheck,
  Workflow,
  type LucideIcon,
} from "lucide-preact";
import type { ComponentType } from "preact";
import type { Language } from "../ui/i18n.ts";

/** The sections of the sidebar. */
export const pageGroups = ["monitor", "process", "manage"] as const;

/** A page of the dashboard. */
export interface PageEntry {
  /** The first segment of the page's URLs. */
  readonly name: string;
  /** Another first segment that leads to the page. */
  readonly alias?: string;
  readonly title: Readonly<Record<Language, string>>;
  readonly icon: LucideIcon;
  readonly group: (typeof pageGroups)[number];
  /**
   * Set if a login that is limited to a tenant can use the page. With "selectable", other logins get the tenant
   * selector.
   */
  readonly tenants?: "own" | "selectable";
  /** True if the sidebar shows the page only to the admin role. */
  readonly isForAdmins?: boolean;
  readonly load: () => Promise<ComponentType>;
}

/** All pages, in the order of the sidebar. */
export const pages: readonly PageEntry[] = [
  {
    name: "overview",
    title: { en: "Overview", zh: "概览" },
    icon: LayoutDashboard,
    group: "monitor",
    tenants: "own",
    load: async () => (await import("../pages/overview/page.tsx")).OverviewPage,
  },
  {
    name: "clients",
    title: { en: "Clients", zh: "客户端" },
    icon: MonitorSmartphone,
    group: "monitor",
    tenants: "selectable",
    load: async () => (await import("../pages/clients/page.tsx")).ClientsPage,
  },
  {
    name: "topics",
    title: { en: "Topics", zh: "主题" },
    icon: ListTree,
    group: "monitor",
    tenants: "selectable",
    load: async () => (await import("../pages/topics/page.tsx")).TopicsPage,
  },
  {
    name: "messages",
    title: { en: "Messages", zh: "消息" },
    icon: Send,
    group: "monitor",
    tenants: "selectable",
    load: async () => (await import("../pages/messages/page.tsx")).MessagesPage,
  },
  {
    name: "events",
    title: { en: "Events", zh: "事件" },
    icon: ScrollText,
    group: "monitor",
    tenants: "own",
    load: async () => (await import("../pages/events/page.tsx")).EventsPage,
  },
  {
    name: "streams",
    alias: "queues",
    title: { en: "Streams and queues", zh: "消息流与队列" },
    icon: History,
    group: "process",
    tenants: "selectable",
    load: async () => (await import("../pages/streams/page.tsx")).StreamsPage,
  },
  {
    name: "flows",
    title: { en: "Flows", zh: "数据流" },
    icon: Workflow,
    group: "process",
    load: async () => (await import("../pages/flows/page.tsx")).FlowsPage,
  },
  {
    name: "rules",
    title: { en: "Rules", zh: "规则" },
    icon: Braces,
    group: "process",
    load: async () => (await import("../pages/rules/page.tsx")).RulesPage,
  },
  {
    name: "access",
    title: { en: "Access", zh: "访问控制" },
    icon: ShieldCheck,
    group: "manage",
    load: async () => (await import("../pages/access/page.tsx")).AccessPage,
  },
  {
    name: "tenants",
    title: { en: "Tenants", zh: "租户" },
    icon: Building2,
    group: "manage",
    load: async () => (await import("../pages/tenants/page.tsx")).TenantsPage,
  },
  {
    name: "limits",
    title: { en: "Limits", zh: "限速" },
    icon: Gauge,
    group: "manage",
    load: async () => (await import("../pages/limits/page.tsx")).LimitsPage,
  },
  {
    name: "nodes",
    title: { en: "Nodes", zh: "节点" },
    icon: Server,
    group: "manage",
    load: async () => (await import("../pages/nodes/page.tsx")).NodesPage,
  },
  {
    name: "administration",
    title: { en: "Administration", zh: "系统管理" },
    icon: KeyRound,
    group: "manage",
    isForAdmins: true,
    load: async () => (await import("../pages/administration/page.tsx")).AdministrationPage,
  },
  {
    name: "settings",
    title: { en: "Settings", zh: "设置" },
    icon: Settings,
    group: "manage",
    isForAdmins: true,
    load: async () => (await import("../pages/settings/page.tsx")).SettingsPage,
  },
];

/** Returns the page for the first segment of a URL. */
export function pageAt(segment: string): PageEntry | undefined {
  return pages.find(({ name, alias }) => name === segment || alias === segment);
}
