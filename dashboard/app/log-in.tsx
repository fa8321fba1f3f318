import { useState } from "preact/hooks";
import { Problem } from "../ui/problem.tsx";
import { useRequest } from "../api/request.ts";
import { linkProblem, logIn } from "../api/client.ts";
import { fieldsOf } from "../ui/form.ts";
import { texts } from "./texts.ts";

/** The login form, for an API key or a user name and password. */
export function LogIn() {
  const labels = texts();
  const [hasPassword, setHasPassword] = useState(false);
  const [, refusal, ask] = useRequest<void>();
  const submit = (event: SubmitEvent): void => {
    const { userName, secret = "" } = fieldsOf(event);
    ask(logIn(userName === undefined ? { key: secret.trim() } : { userName: userName.trim(), password: secret }));
  };
  const problem = linkProblem.value === null ? null : { text: linkProblem.value, isHint: false };
  return (
    <form class="card narrow" onSubmit={submit}>
      {hasPassword && (
        <label>
          {labels.user}
          <input name="userName" autocomplete="username" required />
        </label>
      )}
      <label>
        {hasPassword ? labels.password : labels.key}
        <input name="secret" type="password" autocomplete="current-password" required />
      </label>
      {!hasPassword && (
        <p class="quiet">
          {labels.keyHelp} {labels.linkHelp}
        </p>
      )}
      <Problem text={refusal ?? problem} />
      <div class="row">
        <button type="submit">{labels.logIn}</button>
        <button type="button" onClick={() => setHasPassword(!hasPassword)}>
          {hasPassword ? labels.withKey : labels.withPassword}
        </button>
      </div>
    </form>
  );
}
