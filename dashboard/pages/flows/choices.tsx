import type { ComponentChildren } from "preact";
import { useId } from "preact/hooks";

interface ChoicesProps {
  readonly label: string;
  readonly choices: readonly (readonly [value: string, title: ComponentChildren])[];
  readonly value: string;
  readonly onChange: (value: string) => void;
}

/** Radio buttons in a row. Unlike a `select`, they show all choices and need one click. */
export function Choices({ label, choices, value, onChange }: ChoicesProps) {
  const name = useId();
  return (
    <fieldset class="form-group">
      <legend>{label}</legend>
      <div class="actions">
        {choices.map(([choice, title]) => (
          <label key={choice} class="flows-choice">
            <input type="radio" name={name} checked={choice === value} onChange={() => onChange(choice)} />
            {title}
          </label>
        ))}
      </div>
    </fieldset>
  );
}
