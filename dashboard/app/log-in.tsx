import { CloudOff } from "lucide-preact";
import type { ComponentChildren } from "preact";
import { useEffect, useLayoutEffect, useRef, useState } from "preact/hooks";
import { hasLogins, linkProblem, logIn } from "../api/client.ts";
import { type Failure, failureOf } from "../api/request.ts";
import icon from "../icon.svg";
import { Button } from "../ui/button.tsx";
import { Code } from "../ui/code.tsx";
import { EmptyState } from "../ui/empty-state.tsx";
import { Field } from "../ui/field.tsx";
import { fieldsOf } from "../ui/form.ts";
import { Problem } from "../ui/problem.tsx";
import { LanguageButton, ThemeSwitch } from "./preference-buttons.tsx";
import { texts } from "./texts.ts";

/** The frame of the pages that need no account. */
function Entrance({ title, children }: { title: string; children: ComponentChildren }) {
  useEffect(() => {
    document.title = `${title} · Akasa`;
  }, [title]);
  return (
    <main class="entrance">
      <div class="entrance-brand">
        <img src={icon} alt="" width="48" height="48" />
        <h1>Akasa</h1>
        <p class="quiet">{texts().tagline}</p>
      </div>
      <div class="card">{children}</div>
      <div class="actions">
        <ThemeSwitch />
        <LanguageButton />
      </div>
    </main>
  );
}

/** Shown until the broker responds to the first request. */
export function Unreachable() {
  const labels = texts();
  return (
    <Entrance title={labels.unreachable}>
      <EmptyState icon={CloudOff} title={labels.unreachable}>
        {labels.unreachableHelp}
      </EmptyState>
    </Entrance>
  );
}

/** The login form, for an API key or a user name and password. */
export function LogIn() {
  const labels = texts();
  const form = useRef<HTMLFormElement>(null);
  const [hasPassword, setHasPassword] = useState(hasLogins.peek());
  const [isBusy, setBusy] = useState(false);
  const [refusal, setRefusal] = useState<Failure | null>(null);
  useLayoutEffect(() => {
    setRefusal(null);
    form.current?.querySelector("input")?.focus();
  }, [hasPassword]);
  const submit = async (event: SubmitEvent): Promise<void> => {
    const { userName, secret = "" } = fieldsOf(event);
    setBusy(true);
    const credentials =
      userName === undefined ? { key: secret.trim() } : { userName: userName.trim(), password: secret };
    await logIn(credentials).catch((error: unknown) => setRefusal(failureOf(error)));
    setBusy(false);
  };
  const problem = linkProblem.value === null ? null : { text: linkProblem.value, isHint: false };
  return (
    <Entrance title={labels.logIn}>
      <form ref={form} class="stack" onSubmit={(event) => void submit(event)}>
        {hasPassword && (
          <Field label={labels.user}>
            <input name="userName" autocomplete="username" autocapitalize="none" required />
          </Field>
        )}
        <Field key={hasPassword} label={hasPassword ? labels.password : labels.key}>
          <input name="secret" type="password" autocomplete="current-password" required />
        </Field>
        <Problem text={refusal ?? problem} />
        <div class="entrance-buttons">
          <Button type="submit" variant="primary" isBusy={isBusy}>
            {labels.logIn}
          </Button>
          <Button onClick={() => setHasPassword(!hasPassword)}>
            {hasPassword ? labels.withKey : labels.withPassword}
          </Button>
        </div>
        {hasPassword && (
          <div class="entrance-help">
            <p>
              {labels.passwordHelp} <Code>akasa dashboard</Code>
            </p>
          </div>
        )}
        {!hasPassword && (
          <div class="entrance-help">
            <p>
              {labels.keyHelp} <Code>akasa api-keys create NAME --role admin</Code>
            </p>
            <p>
              {labels.linkHelp} <Code>akasa dashboard</Code>
            </p>
          </div>
        )}
      </form>
    </Entrance>
  );
}
