// Labelled fields of a form whose state is a record of texts.
import { useId, useState } from "preact/hooks";

export interface Binding {
  value: string;
  onInput: (event: { currentTarget: { value: string } }) => void;
}

/** The texts of a form, and a function that connects a field to one of them. */
export function useTexts<Name extends string>(
  initial: Record<Name, string>,
): [Record<Name, string>, (name: Name) => Binding] {
  const [texts, setTexts] = useState(initial);
  return [
    texts,
    (name) => ({
      value: texts[name],
      onInput: ({ currentTarget: { value } }) => setTexts((known) => ({ ...known, [name]: value })),
    }),
  ];
}

interface TextProps extends Binding {
  label: string;
  placeholder?: string;
  required?: boolean;
  /** Makes it a field of several lines. */
  rows?: number;
  suggestions?: string[];
}

export function TextField({ label, rows, suggestions, ...rest }: TextProps) {
  const id = useId();
  // A phone must not correct names or JSON.
  const shared = { ...rest, id, spellcheck: false, autocapitalize: "off", autocomplete: "off" } as const;
  return (
    <div class="field">
      <label for={id}>{label}</label>
      {rows ? <textarea rows={rows} {...shared} /> : <input list={suggestions && `${id}-list`} {...shared} />}
      {suggestions && (
        <datalist id={`${id}-list`}>
          {[...new Set(suggestions)].map((one) => (
            <option key={one} value={one} />
          ))}
        </datalist>
      )}
    </div>
  );
}

/** `choices` has the text for each value. */
export function ChoiceField({
  label,
  choices,
  ...binding
}: Binding & { label: string; choices: Record<string, string> }) {
  const id = useId();
  return (
    <div class="field">
      <label for={id}>{label}</label>
      <select id={id} {...binding}>
        {Object.entries(choices).map(([value, text]) => (
          <option key={value} value={value}>
            {text}
          </option>
        ))}
      </select>
    </div>
  );
}
