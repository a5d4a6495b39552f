import { useMemo } from "preact/hooks";
import { type JsonText, membersOf } from "../api/json";
import { Json } from "../parts/page";

const inlineCharactersMax = 80;

/** The values that a plan runs with, as JSON. A long value opens on a click. */
export function Parameters({ values = "{}" }: { values?: JsonText }) {
  const parameters = useMemo(() => membersOf(values), [values]);
  if (parameters.length === 0) return null;
  return (
    <section class="parameters" aria-label="Parameters">
      <span class="quiet">Parameters</span>
      {parameters.map(([name, value]) =>
        value.length <= inlineCharactersMax ? (
          <code key={name}>
            <b>{name}</b> = {value}
          </code>
        ) : (
          <details key={name}>
            <summary>
              <code>
                <b>{name}</b> = {value.slice(0, inlineCharactersMax / 2)}…
              </code>
            </summary>
            <Json text={value} />
          </details>
        ),
      )}
    </section>
  );
}
