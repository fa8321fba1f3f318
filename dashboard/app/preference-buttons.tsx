import { Languages, Monitor, Moon, Sun } from "lucide-preact";
import { Button } from "../ui/button.tsx";
import { chooseLanguage, language, languages } from "../ui/i18n.ts";
import { chooseTheme, theme, themes } from "../ui/theme.ts";
import { texts } from "./texts.ts";

const themeIcons = { system: Monitor, light: Sun, dark: Moon } as const;

export function ThemeSwitch() {
  return (
    <div class="shell-themes">
      {themes.map((name) => (
        <Button
          key={name}
          variant="ghost"
          size="small"
          icon={themeIcons[name]}
          label={texts().themes[name]}
          isPressed={name === theme.value}
          onClick={() => chooseTheme(name)}
        />
      ))}
    </div>
  );
}

export function LanguageButton() {
  const other = language.value === "en" ? "zh" : "en";
  return (
    <Button class="shell-language" variant="ghost" icon={Languages} lang={other} onClick={() => chooseLanguage(other)}>
      <span>{languages[other]}</span>
    </Button>
  );
}
