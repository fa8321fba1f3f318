import { useEffect, useState } from "preact/hooks";
import type { ApiSchemas } from "../../../src/http/api-types.ts";
import { Problem } from "../../ui/problem.tsx";
import { useRequest } from "../../api/request.ts";
import { account, call, inTenant, mayOperate, nameInPath, readText, writeText } from "../../api/client.ts";
import { draftOf, dropDraft, keepDraft, savedDraft } from "../../editor/drafts.ts";
import { Explain } from "../clients/explain.tsx";
import { fieldsOf } from "../../ui/form.ts";
import { duration } from "../../ui/format.ts";
import { useList } from "../../api/list.ts";
import { type Node, useNode } from "../../api/node.ts";
import { texts } from "./texts.ts";

type Ban = ApiSchemas["Ban"];

/** The Access page: bans, users and access rules. */
export function Access() {
  const [node, problem] = useNode();
  const isAdmin = account.value?.role === "admin";
  return (
    <>
      <Explain />
      <Bans />
      {isAdmin && (node === null ? <Problem text={problem} /> : <Files features={node.features} />)}
    </>
  );
}

/** Shows the users and access rules, if their files are configured. */
function Files({ features }: Pick<Node, "features">) {
  const labels = texts();
  return (
    <>
      {features.includes("users") ? <Users /> : <Missing title={labels.users} hint={labels.noUserFile} />}
      {features.includes("access") ? <Rules /> : <Missing title={labels.accessRules} hint={labels.noRuleFile} />}
    </>
  );
}

const kinds = ["client", "user", "address"] as const;

function Bans() {
  const labels = texts();
  const list = useList<Ban>();
  const [, refusal, ask] = useRequest<void>();
  const show = (): void => list.load("bans");
  useEffect(show, []);
  const add = async (event: SubmitEvent): Promise<void> => {
    const { cause, name, minutes = "" } = fieldsOf(event);
    const endsInSeconds = minutes === "" ? null : Math.ceil(Number(minutes) * 60);
    await call("bans", "PUT", { cause, name, endsInSeconds });
    show();
  };
  const end = async ({ name, cause, tenant }: Ban): Promise<void> => {
    await call(inTenant(`bans?${new URLSearchParams({ name, cause })}`, tenant ?? null), "DELETE");
    show();
  };
  return (
    <section class="card">
      <h2>{labels.bans}</h2>
      {mayOperate() && (
        <form class="row" onSubmit={(event) => ask(add(event))}>
          <label>
            {labels.ban}
            <select name="cause">
              {kinds.map((kind) => (
                <option key={kind} value={kind}>
                  {labels[kind === "client" ? "clientId" : kind]}
                </option>
              ))}
            </select>
          </label>
          <label>
            {labels.name}
            <input name="name" required />
          </label>
          <label>
            {labels.minutes}
            <input name="minutes" type="number" min="1" placeholder={labels.permanent} />
          </label>
          <button type="submit">{labels.addBan}</button>
        </form>
      )}
      <Problem text={list.problem ?? refusal} />
      {list.items?.length === 0 && <p class="quiet">{labels.noBans}</p>}
      {list.items !== null && list.items.length > 0 && (
        <div class="wide">
          <table>
            <thead>
              <tr>
                <th scope="col">{labels.name}</th>
                <th scope="col">{labels.reason}</th>
                <th scope="col">{labels.endsIn}</th>
                {mayOperate() && <td />}
              </tr>
            </thead>
            <tbody>
              {list.items.map((ban) => (
                <tr key={`${ban.cause} ${ban.tenant ?? ""} ${ban.name}`}>
                  <th scope="row">{ban.tenant === undefined ? ban.name : `${ban.name} (${ban.tenant})`}</th>
                  <td>{ban.cause}</td>
                  <td>{ban.endsInSeconds === null ? labels.permanent : duration(ban.endsInSeconds)}</td>
                  {mayOperate() && (
                    <td>
                      <button type="button" aria-label={`${labels.unban} ${ban.name}`} onClick={() => ask(end(ban))}>
                        {labels.unban}
                      </button>
                    </td>
                  )}
                </tr>
              ))}
            </tbody>
          </table>
        </div>
      )}
      {list.hasMore && (
        <button type="button" onClick={list.more}>
          {labels.more}
        </button>
      )}
    </section>
  );
}

function Users() {
  const labels = texts();
  const list = useList<{ readonly userName: string }>();
  const [, refusal, ask] = useRequest<void>();
  const show = (): void => list.load("users?limit=1000");
  useEffect(show, []);
  const put = async (event: SubmitEvent): Promise<void> => {
    const { userName = "", password } = fieldsOf(event);
    await call(`users/${nameInPath(userName)}`, "PUT", { password });
    show();
  };
  const remove = async (userName: string): Promise<void> => {
    await call(`users/${nameInPath(userName)}`, "DELETE");
    show();
  };
  return (
    <section class="card">
      <h2>{labels.users}</h2>
      <form class="row" onSubmit={(event) => ask(put(event))}>
        <label>
          {labels.user}
          <input name="userName" required autocomplete="off" />
        </label>
        <label>
          {labels.password}
          <input name="password" type="password" required autocomplete="new-password" />
        </label>
        <button type="submit">{labels.save}</button>
      </form>
      <Problem text={list.problem ?? refusal} />
      <ul class="names">
        {list.items?.map(({ userName }) => (
          <li key={userName}>
            {userName}{" "}
            <button
              type="button"
              aria-label={`${labels.remove} ${userName}`}
              onClick={() => {
                if (confirm(`${labels.reallyRemove}\n${userName}`)) ask(remove(userName));
              }}
            >
              {labels.remove}
            </button>
          </li>
        ))}
      </ul>
      {list.hasMore && (
        <button type="button" onClick={list.more}>
          {labels.more}
        </button>
      )}
    </section>
  );
}

/** A placeholder for a feature that is not configured. */
function Missing({ title, hint }: { title: string; hint: string }) {
  return (
    <section class="card">
      <h2>{title}</h2>
      <p class="quiet">{hint}</p>
    </section>
  );
}

/** Edits the access rules. The ETag prevents overwriting a concurrent change. */
function Rules() {
  const labels = texts();
  const [text, setText] = useState("");
  const [isSaved, setSaved] = useState(false);
  const [tag, setTag] = useState("");
  const [, problem, ask] = useRequest<void>();
  const read = async (): Promise<void> => {
    const found = draftOf("access") ?? (await readText("access"));
    setText(found.text);
    setTag(found.tag);
  };
  const save = async (): Promise<void> => {
    const saved = await writeText("access", { text, tag });
    setTag(saved);
    setSaved(savedDraft("access", { text, tag: saved }));
  };
  useEffect(() => ask(read()), []);
  return (
    <form
      class="card"
      onSubmit={(event) => {
        event.preventDefault();
        setSaved(false);
        ask(save());
      }}
    >
      <h2>{labels.accessRules}</h2>
      <label>
        {labels.accessRulesHelp}
        <textarea
          rows={14}
          spellcheck={false}
          disabled={tag === ""}
          value={text}
          onInput={({ currentTarget }) => {
            setSaved(false);
            setText(currentTarget.value);
            keepDraft("access", { text: currentTarget.value, tag });
          }}
        />
      </label>
      <Problem text={problem} />
      <div class="row">
        <button type="submit" disabled={tag === ""}>
          {labels.save}
        </button>
        <button
          type="button"
          onClick={() => {
            dropDraft("access");
            ask(read());
          }}
        >
          {labels.reload}
        </button>
        <span role="status">{isSaved && problem === null ? labels.saved : ""}</span>
      </div>
    </form>
  );
}
