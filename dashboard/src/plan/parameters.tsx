import { useMemo, useState } from "preact/hooks";
import { type JsonText, membersOf } from "../api/json";
import { useQuery } from "../api/query";
import type { Plan, PlanPage } from "../api/types";
import { Json, Missing } from "../parts/page";
import { bytes } from "../parts/text";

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

function LargeValue({ planId, name }: { planId: string; name: string }) {
  const { data, problem } = useQuery<PlanPage>(`/plans/${planId}?with_parameters=true`, false);
  const values = data?.plan?.spec.arguments;
  const value = useMemo(() => new Map(membersOf(values ?? "{}")).get(name), [values, name]);
  return value === undefined ? <Missing problem={problem} /> : <Json text={value} />;
}

/** The values that are too large to come with their plan. Each is read when it is opened. */
export function LargeParameters({ plan }: { plan: Plan }) {
  const [opened, setOpened] = useState<ReadonlySet<string>>(new Set());
  if (!plan.spec.large_arguments?.length) return null;
  return (
    <div class="parameters">
      <span class="quiet">Large parameters</span>
      {plan.spec.large_arguments.map(({ name = "", bytes: size }) => (
        <details key={name} onToggle={() => setOpened(new Set(opened).add(name))}>
          <summary>
            <code>
              <b>{name}</b> ({bytes(size)})
            </code>
          </summary>
          {opened.has(name) && <LargeValue planId={plan.id} name={name} />}
        </details>
      ))}
    </div>
  );
}
