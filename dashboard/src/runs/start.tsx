// Starts a run of a definition from a form that is made from its parameters.
import { useState } from "preact/hooks";
import { useLocation } from "wouter-preact";
import { withJson, type JsonText } from "../api/json";
import { useQuery } from "../api/query";
import { queryOf, request } from "../api/request";
import type { GetDefinitionResponse, RunDefinitionResponse } from "../api/schema_types";
import type { Plan } from "../api/types";
import { Back, Form } from "../parts/form";
import { definitionPath } from "../parts/links";
import { Missing } from "../parts/page";
import { argumentsOf, editsOf, ParameterFields, type Edits } from "./parameters";

/** `given` are the arguments of an earlier run, which take the place of the defaults. */
export function StartForm({
  name,
  version,
  given,
  close,
}: {
  name: string;
  version: number;
  given?: JsonText;
  close: () => void;
}) {
  const [, go] = useLocation();
  const [chosen, setChosen] = useState(version);
  const [typed, setTyped] = useState<Edits>(new Map());
  const { data, problem } = useQuery<GetDefinitionResponse>(
    `/${definitionPath(name)}${queryOf({ version: chosen })}`,
    false,
  );
  if (!data)
    return (
      <div class="form">
        <Missing problem={problem} />
        <footer>
          <Back onClick={close} />
        </footer>
      </div>
    );
  const { parameters, versions } = data;
  const edits = new Map([...editsOf(parameters, given), ...typed]);
  const submit = async (key: string) => {
    const body = withJson({ version: chosen, idempotency_key: key }, { arguments: argumentsOf(parameters, edits) });
    go(`/plans/${(await request<RunDefinitionResponse>("POST", `/${definitionPath(name)}/runs`, body)).plan_id}`);
  };
  return (
    <Form label="Start" onSubmit={submit} buttons={<Back onClick={close} />}>
      <ParameterFields parameters={parameters} edits={edits} onEdit={setTyped} />
      {parameters.length === 0 && <p>This version has no parameters.</p>}
      {versions.length > 1 && (
        <label>
          Version to run
          <select value={chosen} onInput={(event) => setChosen(Number(event.currentTarget.value))}>
            {versions.map((one, at) => (
              <option key={one.version} value={one.version}>
                {at === 0 ? `${one.version} (newest)` : one.version}
              </option>
            ))}
          </select>
        </label>
      )}
    </Form>
  );
}

/** The form, filled in with the version and the arguments of an earlier run. */
export function RunAgainForm({ name, planId, close }: { name: string; planId: string; close: () => void }) {
  const { data, problem } = useQuery<{ plan: Plan }>(`/plans/${planId}?with_parameters=true`, false);
  if (!data) return <Missing problem={problem} />;
  return (
    <StartForm
      name={name}
      version={data.plan.spec.definition_version ?? 0}
      given={data.plan.spec.arguments}
      close={close}
    />
  );
}
