import { useEffect, useId, useState } from "preact/hooks";
import { call, type Page } from "../api/client.ts";
import { Field } from "./field.tsx";

interface ClientInputOptions {
  readonly name: string;
  readonly label: string;
  readonly isRequired?: boolean;
}

const suggestionsMax = 20;

/** A client ID input with autocompletion. */
export function ClientInput({ name, label, isRequired = false }: ClientInputOptions) {
  const id = useId();
  const [text, setText] = useState<string | null>(null);
  const [found, setFound] = useState<readonly string[]>([]);
  useEffect(() => {
    if (text === null) return undefined;
    const query = new URLSearchParams({ limit: String(suggestionsMax), ...(text === "" ? {} : { text }) });
    const pause = setTimeout(() => {
      call<Page<{ readonly clientId: string }>>(`clients?${query}`).then(
        ({ items }) => setFound(items.map(({ clientId }) => clientId)),
        // The input also works without suggestions.
        () => setFound([]),
      );
    }, 200);
    return () => clearTimeout(pause);
  }, [text]);
  return (
    <>
      <Field label={label}>
        <input
          class="mono"
          name={name}
          required={isRequired}
          list={id}
          autocomplete="off"
          spellcheck={false}
          onFocus={({ currentTarget }) => setText(currentTarget.value)}
          onInput={({ currentTarget }) => setText(currentTarget.value)}
        />
      </Field>
      <datalist id={id}>
        {found.map((clientId) => (
          <option key={clientId} value={clientId} />
        ))}
      </datalist>
    </>
  );
}
