import { computed, effect, signal } from "@preact/signals";
import { readPreference, writePreference } from "./preferences.ts";

export const themes = ["system", "light", "dark"] as const;

/** One of {@link themes}. */
export type Theme = (typeof themes)[number];

/** The selected theme. */
export const theme = signal<Theme>(themes.find((name) => name === readPreference("theme")) ?? "system");

const darkSystem = matchMedia("(prefers-color-scheme: dark)");
const isSystemDark = signal(darkSystem.matches);
darkSystem.addEventListener("change", ({ matches }) => (isSystemDark.value = matches));

/** True while the page is dark. A canvas must be redrawn when the value changes. */
export const isDark = computed(() => (theme.value === "system" ? isSystemDark.value : theme.value === "dark"));

export function chooseTheme(next: Theme): void {
  writePreference("theme", next);
  theme.value = next;
}

effect(() => {
  document.documentElement.dataset["theme"] = theme.value;
});
